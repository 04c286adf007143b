package metrics

import (
	"strings"
	"time"
)

// rateWindow is the shortest time that Kafka's -rate attributes cover.
const rateWindow = 30 * time.Second

// scrapeRates computes the -rate attributes that Confluent's rules export, from the counts at
// earlier scrapes. It is indexed by family and labels, which are only listeners.
type scrapeRates map[meterKey][]countAt

// read returns a counter's rate since the last scrape that is at least rateWindow ago, or else since
// the start of the process.
func (r scrapeRates) read(key meterKey, count float64, now time.Time) float64 {
	counts := r[key]
	if len(counts) == 0 {
		counts = []countAt{{at: started}}
	} else if last := counts[len(counts)-1]; count < last.count { // the listener was opened again
		counts = []countAt{{at: last.at}}
	}
	for len(counts) > 1 && now.Sub(counts[1].at) >= rateWindow {
		counts = counts[1:]
	}
	if now.Sub(counts[len(counts)-1].at) >= tickInterval {
		counts = append(counts, countAt{now, count})
	}
	r[key] = counts
	return (count - counts[0].count) / max(now.Sub(counts[0].at), tickInterval).Seconds()
}

// setRate adds the rate of a counter of socket-server-metrics.
func (l Labelled) setRate(f *Family, count float64) {
	rate := Family{Name: "kafka_server_socket_server_metrics_" + strings.ReplaceAll(f.bean.rate, "-", "_"), Help: "Per second: " + f.Help}
	l.Set(&rate, l.scrape.rates.read(meterKey{f, string(l.labels)}, count, time.Now()))
}
