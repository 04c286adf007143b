package reassignment

import (
	"slices"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Origin returns the rollback of a plan that is about to start: the replicas that the partitions had
// before any running reassignment.
func Origin(w *cluster.World, targets plan.Assignment) plan.Assignment {
	origin := plan.Assignment{}
	for _, p := range w.Partitions {
		if _, planned := targets[p.Partition]; !planned {
			continue
		}
		origin[p.Partition] = p.Replicas
		if m, moving := w.Moving[p.Partition]; moving {
			origin[p.Partition] = m.Origin()
		}
	}
	return origin
}

// Rollback returns the rollback of a plan that has ended. It leaves out the partitions that have
// their earlier replicas, and lists in changed those that something else has changed or deleted.
func Rollback(w *cluster.World, from, to plan.Assignment) (back plan.Assignment, changed []plan.Partition) {
	now, back := Replicas(w), plan.Assignment{}
	for _, at := range to.Partitions() {
		state := Judge(from[at], to[at], Seen{Replicas: now[at], Settled: true})
		switch {
		case slices.Equal(now[at], from[at]):
		case state == Complete, state == Reverted: // a cancellation can change the order
			back[at] = from[at]
		default:
			changed = append(changed, at)
		}
	}
	return back, changed
}

// CancellationNote names the partitions that a cancellation leaves with another preferred leader, or
// is "" if there are none. The controller does not keep the earlier order of replicas, so the current
// leader stands for the earlier preferred one.
func CancellationNote(cancelled cluster.Moves, topics []cluster.Topic) string {
	var changed []plan.Partition
	for _, t := range topics {
		for _, p := range t.Partitions {
			at := plan.Partition{Topic: t.Name, ID: p.ID}
			origin := cancelled[at].Origin()
			if slices.Index(origin, p.Leader) > 0 {
				changed = append(changed, at)
			}
		}
	}
	if len(changed) == 0 {
		return ""
	}
	return "The cancellation leaves " + textfile.List(changed, ", ") + " with another preferred leader than the current leader, " +
		"because the replicas keep the order of the reassignment. The rollback plan restores the earlier order."
}
