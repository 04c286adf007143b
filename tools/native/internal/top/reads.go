package top

import (
	"maps"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
)

// topSample is a reading with the brokers' counters of bytes fetched by consumers.
type topSample struct {
	*cluster.Reading
	out map[int32]cluster.BytesOut
}

func sample(c *command.Call) (*topSample, error) {
	r, err := c.Cluster.Reading(c.Ctx, time.Now)
	if err != nil {
		return nil, err
	}
	return &topSample{r, c.Cluster.BytesOut(c.Ctx, slices.Sorted(maps.Keys(r.Sizes)))}, nil
}

// bytesOut is the bytes per second that consumers fetch, by broker and topic.
type bytesOut map[int32]map[string]float64

// countedBytesOut is nil unless every leader has counted from one sample to the other.
func countedBytesOut(before, after *topSample) bytesOut {
	rates := bytesOut{}
	for id, now := range after.out {
		if was, known := before.out[id]; known && now.Uptime > was.Uptime && now.Total >= was.Total {
			rates[id] = map[string]float64{}
			for topic, n := range now.Topics {
				rates[id][topic] = float64(max(n-was.Topics[topic], 0)) / (now.Uptime - was.Uptime).Seconds()
			}
		}
	}
	for _, leader := range after.Leaders {
		if rates[leader] == nil {
			return nil
		}
	}
	return rates
}

// of returns the rate of a broker or a topic. Without counters it is the estimate from commits, in
// which 0 may only mean that no commit fell between the samples.
func (b bytesOut) of(t cluster.Traffic, isBroker bool) (r cluster.Rate) {
	if b == nil {
		return cluster.Rate{PerSecond: t.BytesOut.PerSecond, Known: t.BytesOut.PerSecond > 0}
	}
	if isBroker {
		for _, rate := range b[t.Broker] {
			r.PerSecond += rate
		}
		r.Known = b[t.Broker] != nil
		return r
	}
	for _, topics := range b {
		r.PerSecond += topics[t.Name]
	}
	r.Known = r.PerSecond > 0 || t.Unknown == 0
	return r
}

// partitionTraffic divides what a leader has counted for a topic among its partitions, by their
// writes and commits.
func partitionTraffic(before, after *topSample) []cluster.PartitionTraffic {
	list, counted := cluster.PartitionRates(before.Reading, after.Reading), countedBytesOut(before, after)
	type share struct {
		topic  string
		leader int32
	}
	weight := func(t cluster.PartitionTraffic) float64 { return t.BytesIn.PerSecond + t.BytesOut.PerSecond }
	weights, partitions := map[share]float64{}, map[share]int{}
	for _, t := range list {
		weights[share{t.Name, t.Broker}] += weight(t)
		partitions[share{t.Name, t.Broker}]++
	}
	for i, t := range list {
		key, rate := share{t.Name, t.Broker}, counted[t.Broker][t.Name]
		switch {
		case counted[t.Broker] == nil:
			list[i].BytesOut.Known = t.BytesOut.PerSecond > 0
		case rate == 0 || partitions[key] == 1:
			list[i].BytesOut = cluster.Rate{PerSecond: rate, Known: true}
		case weights[key] > 0:
			list[i].BytesOut = cluster.Rate{PerSecond: rate * weight(t) / weights[key], Known: true}
		default:
			list[i].BytesOut = cluster.Rate{}
		}
	}
	return list
}
