package core

import (
	"context"
	"math"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
)

// BytesOutRate is what consumers fetch per second. Only Barnabas's brokers report it.
type BytesOutRate struct {
	PerSecond        float64
	known, isPartial bool // it has at least one broker's rate; it lacks at least one
}

// Text is such as "1.2 MB/s", "≥ 1.2 MB/s" or "not available".
func (r BytesOutRate) Text() string {
	text := cluster.ByteCount(int64(math.Round(r.PerSecond))) + "/s"
	switch {
	case !r.known:
		return "not available"
	case r.isPartial:
		return "≥ " + text
	}
	return text
}

// Known is for templates.
func (r BytesOutRate) Known() bool { return r.known }

func (r BytesOutRate) plus(other BytesOutRate) BytesOutRate {
	return BytesOutRate{r.PerSecond + other.PerSecond, r.known || other.known, r.isPartial || other.isPartial || !other.known}
}

// bytesOutMeter holds the brokers' previous counters.
type bytesOutMeter map[int32]cluster.BytesOut

// rate is unknown without two readings of one process, or if the counter began again with a new
// replica.
func (m bytesOutMeter) rate(now map[int32]cluster.BytesOut, broker int32, counter func(cluster.BytesOut) int64) BytesOutRate {
	a, hadOne := m[broker]
	b, hasOne := now[broker]
	if !hadOne || !hasOne || b.Uptime <= a.Uptime || b.Total < a.Total || counter(b) < counter(a) {
		return BytesOutRate{}
	}
	return BytesOutRate{PerSecond: float64(counter(b)-counter(a)) / (b.Uptime - a.Uptime).Seconds(), known: true}
}

// read adds bytes out to the rates and series of a sample. A partial sum is shown but not recorded.
func (m *bytesOutMeter) read(s *cluster.Snapshot, now map[int32]cluster.BytesOut, rates *Rates, series map[history.Key]history.Values) {
	record := func(key history.Key, r BytesOutRate) {
		if v, ok := series[key]; ok && r.known && !r.isPartial {
			v[history.ByteOutRate] = int64(math.Round(r.PerSecond))
			series[key] = v
		}
	}
	live := map[int32]bool{}
	for _, b := range s.Brokers {
		live[b.ID] = true
		r := rates.Brokers[b.ID]
		r.Out = m.rate(now, b.ID, func(c cluster.BytesOut) int64 { return c.Total })
		rates.Brokers[b.ID], rates.Total.Out = r, rates.Total.Out.plus(r.Out)
		record(BrokerSeries(b.ID), r.Out)
	}
	record(history.Key{Kind: history.Cluster}, rates.Total.Out)
	for _, t := range s.Topics {
		r := rates.Topics[t.Name]
		for _, id := range t.ReplicaBrokers() { // consumers may fetch from followers
			if live[id] {
				r.Out = r.Out.plus(m.rate(now, id, func(c cluster.BytesOut) int64 { return c.Topics[t.Name] }))
			}
		}
		rates.Topics[t.Name] = r
		record(history.Key{Kind: history.Topic, Name: t.Name}, r.Out)
	}
	*m = now
}

func (r *Recorder) readBytesOut(ctx context.Context, s *cluster.Snapshot) map[int32]cluster.BytesOut {
	if len(s.Liveness) == 0 { // no broker is Barnabas
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recorderStepTimeout)
	defer cancel()
	return r.Console.Cluster.BytesOut(ctx, s.Answering())
}
