package impact

import (
	"slices"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Transition is the moment at which a reassignment starts, is replaced or is cancelled. The
// partition's assignment changes at once, while new replicas still have to join the ISR.
type Transition struct {
	Before, After []int32 // all replicas, including those being added and removed
	ISR           []int32
}

// OfCancel returns the transition of cancelling a partition's reassignment.
func OfCancel(p cluster.Partition, m cluster.Move) Transition {
	return Transition{Before: m.Replicas, After: m.Origin(), ISR: p.ISR}
}

// OfStart returns the transition of reassigning a partition. It replaces a running reassignment, and
// drops the replicas that only this one needed.
func OfStart(w *cluster.World, p plan.Placed, target []int32) Transition {
	t := Transition{Before: p.Replicas, ISR: w.ISR[p.Partition]}
	origin := p.Replicas
	if m, moving := w.Moving[p.Partition]; moving {
		t.Before = m.Replicas
		origin = m.Origin()
	}
	t.After = slices.Concat(target, plan.Without(origin, target))
	return t
}

func (t Transition) keptISR() int { return len(t.ISR) - len(plan.Without(t.ISR, t.After)) }

// StopsWrites reports whether the partition accepts acks=all before the transition, and not after it.
// Brokers cap min.insync.replicas at the number of replicas, so a new replica can raise the requirement.
func (t Transition) StopsWrites(minISR int) bool {
	accepted := len(t.ISR) >= plan.RequiredISR(minISR, len(t.Before))
	return accepted && t.keptISR() < plan.RequiredISR(minISR, len(t.After))
}

// LosesInSyncReplica reports whether an ISR member is deleted although a remaining replica is not in
// sync, so that the records have fewer copies than before.
func (t Transition) LosesInSyncReplica() bool {
	return t.keptISR() < len(t.ISR) && t.keptISR() < len(t.After)
}
