package reassignment

import (
	"fmt"
	"slices"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// State is what the cluster shows of one partition's reassignment.
type State int8

// Only Complete is a success. The end of a reassignment alone says nothing, since the controller also
// stops listing one that was cancelled.
const (
	Running     State = iota
	Replaced          // a reassignment to other replicas is running
	Unconfirmed       // the target replicas are listed, but may be those of a cancelled reassignment
	Complete
	Reverted // the earlier replicas, in any order
	Changed  // other replicas
	Deleted
)

// Seen is what was read about a partition. Target must be read before Replicas.
type Seen struct {
	Target   []int32 // of the running reassignment; nil if there is none
	Replicas []int32 // nil if the partition does not exist
	ISR      []int32 // needed only if the reassignment Grows
	Settled  bool    // the brokers have had time to learn of a cancellation
}

// Judge returns the state of a reassignment. from is nil if the earlier replicas are unknown.
func Judge(from, to []int32, seen Seen) State {
	switch {
	case slices.Equal(seen.Target, to):
		return Running
	case seen.Target != nil:
		return Replaced
	case seen.Replicas == nil:
		return Deleted
	case len(seen.Replicas) == len(from) && len(plan.Without(from, seen.Replicas)) == 0 && !slices.Equal(seen.Replicas, to):
		return Reverted
	case !slices.Equal(seen.Replicas, to):
		return Changed
	case Grows(from, to) && !seen.Settled && len(plan.Without(to, slices.Concat(from, seen.ISR))) > 0:
		return Unconfirmed
	}
	return Complete
}

// Grows reports whether a reassignment only adds replicas. Metadata then lists the target from the
// start, and for a moment after a cancellation.
func Grows(from, to []int32) bool {
	return len(to) > len(from) && len(plan.Without(from, to)) == 0
}

// Result is the state of one partition of a plan.
type Result struct {
	Partition        plan.Partition
	Target, Replicas []int32
	State            State
}

// Results are the read-back of a plan, sorted by partition.
type Results []Result

// Compare judges a plan by the running reassignments and by replicas that are taken as settled.
func Compare(targets plan.Assignment, running cluster.Moves, now plan.Assignment) (results Results) {
	for _, at := range targets.Partitions() {
		seen := Seen{Replicas: now[at], Settled: true}
		if m, moving := running[at]; moving {
			seen.Target = append([]int32{}, m.Target()...) // not nil, even if the listing has no replicas
		}
		results = append(results, Result{at, targets[at], now[at], Judge(nil, targets[at], seen)})
	}
	return results
}

// Moving reports whether the partition is being reassigned, by this plan or by another.
func (r Result) Moving() bool { return r.State == Running || r.State == Replaced }

// Err explains the first partition that is not complete. It is nil if the plan was carried out.
func (rs Results) Err() error {
	for _, r := range rs {
		switch {
		case r.State == Complete:
		case r.Moving():
			return fmt.Errorf("partition %v is still being reassigned", r.Partition)
		case r.State == Deleted:
			return fmt.Errorf("partition %v does not exist: its topic was deleted", r.Partition)
		default:
			return fmt.Errorf("partition %v has replicas %s instead of %s: another client cancelled or replaced its reassignment",
				r.Partition, textfile.List(r.Replicas, ","), textfile.List(r.Target, ","))
		}
	}
	return nil
}

// WithoutDeleted leaves out the partitions of deleted topics, which a drain no longer has to move.
func (rs Results) WithoutDeleted() Results {
	return slices.DeleteFunc(slices.Clone(rs), func(r Result) bool { return r.State == Deleted })
}

// NewPreferredLeaders returns the partitions that need an election, given the cluster before the plan.
// A reassignment that was running then did not show the earlier preferred leader, so it counts too.
func (rs Results) NewPreferredLeaders(before *cluster.World) (list []plan.Partition) {
	from := Replicas(before)
	for _, r := range rs {
		_, moving := before.Moving[r.Partition]
		if moving || slices.Index(from[r.Partition], r.Target[0]) != 0 {
			list = append(list, r.Partition)
		}
	}
	return list
}
