package queues

import (
	"slices"

	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/plan"
)

// A program of release 1.2.0 reaches these names through cluster.GroupPartition.

// Cause is the index of a sharestate.Stall in causes.
type Cause int8

var causes = []sharestate.Stall{
	sharestate.NotStuck, sharestate.StateMissing, sharestate.Failing, sharestate.WindowFull, sharestate.NotFetched, sharestate.LocksExpire,
}

// Stuck is like Stall, but cannot name the members that have the partition.
//
// Deprecated: Use Stall.
func (p *Partition) Stuck() (Cause, string) {
	cause, why := p.Stall(plan.Partition{})
	return Cause(slices.Index(causes, cause)), why
}
