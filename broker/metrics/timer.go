package metrics

import (
	"slices"
	"sync"
	"time"
)

// Timer is the distribution of some durations, as one of Kafka's histograms. The zero value is ready.
type Timer struct {
	latency latency
	mu      sync.Mutex
	window  window
}

// Add counts one duration.
func (t *Timer) Add(took time.Duration) { t.latency.add(took) }

// Collect sets the quantiles of about the last five minutes, in milliseconds, and the count.
func (t *Timer) Collect(s *Scrape, now time.Time, times, count *Family) {
	t.collectQuantiles(s, now, times)
	s.Set(count, float64(t.latency.count.Load()))
}

// quantiles as the JMX exporter writes them: the digits of the percentile behind a point.
var quantiles = []struct {
	label string
	share float64
}{{"0.50", 0.50}, {"0.75", 0.75}, {"0.95", 0.95}, {"0.98", 0.98}, {"0.99", 0.99}, {"0.999", 0.999}}

func (t *Timer) collectQuantiles(s *Scrape, now time.Time, times *Family, labels ...Label) {
	t.mu.Lock()
	recent := t.window.since(now, t.latency.load())
	t.mu.Unlock()
	for _, q := range quantiles {
		s.With(append(slices.Clone(labels), Label{"quantile", q.label})...).Set(times, recent.quantile(q.share))
	}
}

// IdleShare turns a growing total of busy time into the idle share of about the last minute.
type IdleShare struct {
	mu   sync.Mutex
	kept []busyReading // the oldest first
}

type busyReading struct {
	at   time.Time
	busy time.Duration
}

const idleWindow = time.Minute

// Read takes the total busy time of some threads, and returns their idle share from 0 to 1. The
// first call has nothing to compare with, and returns false.
func (i *IdleShare) Read(now time.Time, busy time.Duration, threads int) (float64, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for len(i.kept) > 1 && now.Sub(i.kept[1].at) >= idleWindow {
		i.kept = i.kept[1:]
	}
	if n := len(i.kept); n == 0 || now.Sub(i.kept[n-1].at) >= time.Second {
		i.kept = append(i.kept, busyReading{now, busy})
	}
	available := now.Sub(i.kept[0].at).Seconds() * float64(threads)
	if available <= 0 {
		return 0, false
	}
	return max(0, 1-(busy-i.kept[0].busy).Seconds()/available), true
}
