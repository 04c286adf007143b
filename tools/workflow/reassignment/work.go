package reassignment

import (
	"maps"
	"slices"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Work is what a plan needs of the controller. A command that is repeated, as after an interrupt,
// finds its reassignments running, and joins them.
type Work struct {
	Start  plan.Assignment
	Joined plan.Assignment // running already, with these targets
	Others int             // the running reassignments that do not belong to the plan
	Drains bool            // the plan is a round of a drain, for which a deleted topic is no failure
}

// WorkOf divides targets by whether they are running. A running reassignment for which own is true
// is joined too, or replaced if targets has another replica list for the partition.
func WorkOf(running cluster.Moves, targets plan.Assignment, own func(plan.Partition, cluster.Move) bool) Work {
	k := Work{Start: maps.Clone(targets), Joined: plan.Assignment{}}
	//purecore:anyorder the results are sets and a count.
	for p, m := range running {
		target, planned := targets[p]
		switch {
		case slices.Equal(target, m.Target()), !planned && own(p, m):
			k.Joined[p] = m.Target()
			delete(k.Start, p)
		case !own(p, m):
			k.Others++
		}
	}
	return k
}

// All returns the targets that are started or joined.
func (k Work) All() plan.Assignment {
	all := plan.Assignment{}
	maps.Copy(all, k.Start)
	maps.Copy(all, k.Joined)
	return all
}

// Among returns the running reassignments of the partitions in a plan.
func Among(running cluster.Moves, partitions plan.Assignment) cluster.Moves {
	found := cluster.Moves{}
	for _, at := range partitions.Partitions() {
		if m, moving := running[at]; moving {
			found[at] = m
		}
	}
	return found
}

// MoveOf returns a reassignment as the controller will list it, apart from the order of replicas.
func MoveOf(from, to []int32) cluster.Move {
	added := plan.Without(to, from)
	return cluster.Move{Replicas: slices.Concat(from, added), Adding: added, Removing: plan.Without(from, to)}
}
