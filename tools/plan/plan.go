package plan

import (
	"maps"
	"slices"
	"sort"
)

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

// Changes returns the part of an assignment that differs from the current one.
func (c Cluster) Changes(to Assignment) Assignment {
	out := Assignment{}
	for _, p := range c.Partitions {
		if replicas, planned := to[p.Partition]; planned && !slices.Equal(replicas, p.Replicas) {
			out[p.Partition] = replicas
		}
	}
	return out
}

// StepDown takes the preferred leadership away from the leaving brokers without moving data, by
// putting them last in the replica lists. The new preferred leader is the one that to plans, if
// that broker already has a replica, or else the first replica that stays. Partitions with replicas
// only on leaving brokers are unchanged.
func (c Cluster) StepDown(leaving []int32, to Assignment) Assignment {
	out := Assignment{}
	for _, p := range c.Partitions {
		target, changes := to[p.Partition]
		kept := Without(p.Replicas, leaving)
		if !changes || !c.selects(p.Partition) || len(kept) == 0 || !slices.Contains(leaving, p.Replicas[0]) {
			continue
		}
		leader := kept[0]
		if slices.Contains(kept, target[0]) {
			leader = target[0]
		}
		out[p.Partition] = slices.Concat([]int32{leader}, Without(kept, []int32{leader}), Without(p.Replicas, kept))
	}
	return out
}
