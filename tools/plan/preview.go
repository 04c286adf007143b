package plan

import (
	"cmp"
	"maps"
	"slices"
)

// Change is what a plan does to one partition.
type Change struct {
	Partition
	From, To []int32
	Adds     []int32 // brokers that get a replica
	Removes  []int32 // brokers that lose theirs
	Bytes    int64   // bytes to copy
}

// Share is a broker's load before and after a plan.
type Share struct {
	Broker
	Replicas, ReplicasAfter int
	Leaders, LeadersAfter   int // partitions with this broker as the preferred leader
	Bytes, BytesAfter       int64
	In, Out                 int64 // bytes that are copied to it and removed from it
}

// Preview is the effect of a plan.
type Preview struct {
	Summary
	Changes []Change // by partition
	Shares  []Share  // by broker, including dead brokers with replicas
	// Crowded and CrowdedAfter count the partitions with more replicas in one rack than necessary,
	// before and after the plan.
	Crowded, CrowdedAfter int
	// SmallestISR is the smallest ISR size that a changed partition has while the plan runs, and
	// SmallestISRAt is that partition. The size is -1 if it is unknown or nothing changes.
	SmallestISR   int
	SmallestISRAt Partition
}

// PreviewOf computes the effect of an assignment. inSync is each partition's current ISR size. The
// ISR does not shrink during a reassignment, since replicas are removed only after the added ones
// are in sync.
func PreviewOf(cluster Cluster, to Assignment, inSync map[Partition]int) Preview {
	var changed []Placed
	preview := Preview{SmallestISR: -1}
	shares, racks := map[int32]*Share{}, RacksOf(cluster.Brokers)
	share := func(id int32) *Share {
		if shares[id] == nil {
			shares[id] = &Share{Broker: Broker{ID: id}}
		}
		return shares[id]
	}
	for _, b := range cluster.Brokers {
		share(b.ID).Rack = b.Rack
	}
	for _, p := range cluster.Partitions {
		after := p.Replicas
		if target, changes := to[p.Partition]; changes {
			after = target
			c := Change{Partition: p.Partition, From: p.Replicas, To: target, Adds: Without(target, p.Replicas), Removes: Without(p.Replicas, target)}
			c.Bytes = p.Bytes * int64(len(c.Adds))
			preview.Changes, changed = append(preview.Changes, c), append(changed, p)
			if n, known := inSync[p.Partition]; known {
				n = min(n, len(target))
				if preview.SmallestISR < 0 || n < preview.SmallestISR {
					preview.SmallestISR, preview.SmallestISRAt = n, p.Partition
				}
			}
			for _, id := range c.Adds {
				share(id).In += p.Bytes
			}
			for _, id := range c.Removes {
				share(id).Out += p.Bytes
			}
		}
		for i, id := range p.Replicas {
			share(id).Replicas++
			share(id).Bytes += p.Bytes
			if i == 0 {
				share(id).Leaders++
			}
		}
		for i, id := range after {
			share(id).ReplicasAfter++
			share(id).BytesAfter += p.Bytes
			if i == 0 {
				share(id).LeadersAfter++
			}
		}
		if racks.Crowded(p.Replicas) {
			preview.Crowded++
		}
		if racks.Crowded(after) {
			preview.CrowdedAfter++
		}
	}
	preview.Summary = Summarize(changed, to)
	slices.SortFunc(preview.Changes, func(a, b Change) int { return a.Compare(b.Partition) })
	for _, id := range slices.SortedFunc(maps.Keys(shares), cmp.Compare) {
		preview.Shares = append(preview.Shares, *shares[id])
	}
	return preview
}
