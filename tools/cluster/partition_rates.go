package cluster

import (
	"maps"
	"slices"

	"barnabas/tools/plan"
)

// PartitionTraffic is the Traffic of one partition. Name is the partition's topic, Broker is its
// leader or -1, and Size is the size of the leader's replica.
type PartitionTraffic struct {
	Traffic
	Partition int32
}

// PartitionRates is like Rates, but returns the throughput of each partition, sorted by partition.
func PartitionRates(before, after *Reading) []PartitionTraffic {
	b, out := deltasBetween(before, after), map[plan.Partition]Rate{}
	for group := range after.Committed {
		for p, rate := range b.consumeRates(group) {
			if mean, known := b.mean[p]; known {
				out[p] = Rate{out[p].PerSecond + rate*mean, true}
			}
		}
	}
	all := slices.AppendSeq(slices.Collect(maps.Keys(after.Leaders)), maps.Keys(after.Offline))
	slices.SortFunc(all, plan.Partition.Compare)
	list := make([]PartitionTraffic, 0, len(all))
	for _, p := range all {
		t := Traffic{Name: p.Topic, Broker: -1, BytesOut: out[p], Size: -1, Lag: -1}
		t.Messages.PerSecond, t.Messages.Known = b.messages[p]
		t.BytesIn.PerSecond, t.BytesIn.Known = b.bytes[p]
		if leader, led := after.Leaders[p]; led {
			t.Broker = leader
			if size, known := after.Sizes[leader][p]; known {
				t.Size = size
			}
		}
		list = append(list, PartitionTraffic{t, p.ID})
	}
	return list
}
