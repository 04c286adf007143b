package plan

import (
	"maps"
	"slices"
	"sort"

	"barnabas/tools/plan/placement"
)

// Partition names a partition by its Topic and ID.
type Partition = placement.Partition

// Placed is a Partition with its Replicas in their order, the preferred leader first, and the Bytes
// that a new replica has to copy; 0 where that is not known.
type Placed = placement.Placed

// Broker has the ID of a broker that may hold replicas. Its Rack is "" when racks are ignored.
type Broker = placement.Broker

// TooFewBrokersError tells that a Partition has more Replicas than there are Brokers to hold them.
type TooFewBrokersError = placement.TooFewBrokersError

// ErrRacks means that only some brokers have a rack, so no rack-aware plan is possible.
var ErrRacks = placement.ErrRacks

// Assignment is what a plan proposes: the replicas of each partition.
type Assignment map[Partition][]int32

// Summary says how many replicas, bytes and leaders a plan moves.
type Summary struct {
	Replicas, Moved         int // replicas in all, and those that have to be copied to another broker
	Bytes, MovedBytes       int64
	Leaders, LeadersChanged int // partitions, and those whose preferred leader changes
}

// Summarize compares a plan with the current assignment.
func Summarize(partitions []Placed, to Assignment) Summary {
	var s Summary
	for _, p := range partitions {
		target := to[p.Partition]
		s.Leaders++
		s.Replicas += len(target)
		s.Bytes += p.Bytes * int64(len(target))
		for _, id := range target {
			if !slices.Contains(p.Replicas, id) {
				s.Moved++
				s.MovedBytes += p.Bytes
			}
		}
		if len(p.Replicas) == 0 || len(target) == 0 || target[0] != p.Replicas[0] {
			s.LeadersChanged++
		}
	}
	return s
}

// Partitions lists an assignment's partitions in order.
func (a Assignment) Partitions() []Partition {
	list := slices.Collect(maps.Keys(a))
	sort.Slice(list, func(i, j int) bool { return list[i].Compare(list[j]) < 0 })
	return list
}

// Without returns the ids in list that are not in other.
func Without(list, other []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(other, id) })
}
