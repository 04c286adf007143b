package recovery

import (
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/zkstate/brokerstate"
)

// lastDrained returns the drained brokers according to the broker that ran last. One that stopped
// earlier may have missed a change, and one without the file, such as Kafka, knows nothing.
func lastDrained(reports []Report) []int32 {
	var last Report
	for _, r := range reports {
		if r.Drained != nil && (last.Drained == nil || r.StampedMs > last.StampedMs) {
			last = r
		}
	}
	return last.Drained
}

// planDrained adds the drained marks that ZooKeeper lacks. Otherwise a broker that is about to be
// removed would get new partitions.
func (p *planner) planDrained() {
	stored := brokerstate.IDs(p.tree[brokerstate.DrainedRoot].Children)
	lost := slices.DeleteFunc(slices.Clone(lastDrained(p.reports)), func(id int32) bool { return slices.Contains(stored, id) })
	for _, id := range lost {
		p.create(brokerstate.Mark(id, p.reports[0].ScannedMs))
	}
	if len(lost) > 0 {
		p.note("The drained mark is set again for %s, as the log directories have it.", phrase.Brokers(lost))
	}
}
