package core

import (
	"slices"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// replacedISR reports whether an ISR has none of its former members, and no reassignment removed
// them. An unclean election does that, and so can two restarts between the snapshots.
func replacedISR(was, is cluster.Partition) bool {
	anyIn := func(ids []int32) bool {
		return slices.ContainsFunc(was.ISR, func(id int32) bool { return slices.Contains(ids, id) })
	}
	return !anyIn(is.ISR) && anyIn(is.Replicas)
}

// recordsLosses reports whether the controller records its unclean elections. Kafka's does not.
func (d *difference) recordsLosses() bool {
	return d.after.Losses != nil && d.after.Damage[d.after.Controller] != nil
}

type election struct {
	partition plan.Partition
	epoch     int32
}

func lossyElections(s *cluster.Snapshot) map[election]bool {
	all := map[election]bool{}
	if s.Losses != nil {
		for _, t := range s.Losses.Topics {
			for _, l := range t.Losses {
				all[election{plan.Partition{Topic: t.Topic, ID: l.Partition}, l.LeaderEpoch}] = true
			}
		}
	}
	return all
}

// losses reports the elections that lost committed records or may have: one event for each leader
// and cause.
func (d *difference) losses() {
	type kind struct {
		leader        int32
		cause         extension.LossCause
		known, agreed bool
	}
	if d.after.Losses == nil {
		return
	}
	seen := lossyElections(d.before)
	var first []extension.Loss
	partitions := map[kind][]string{}
	for _, t := range d.after.Losses.Topics {
		for _, l := range t.Losses {
			p := plan.Partition{Topic: t.Topic, ID: l.Partition}
			if seen[election{p, l.LeaderEpoch}] || d.before.Losses == nil && l.Time < d.before.Taken.UnixMilli() {
				continue
			}
			k := kind{l.Leader, l.Cause, l.Known(), l.Agreed()}
			if partitions[k] == nil {
				first = append(first, l)
			}
			partitions[k] = append(partitions[k], p.String())
		}
	}
	for _, l := range first {
		names, others := partitions[kind{l.Leader, l.Cause, l.Known(), l.Agreed()}], ""
		if len(names) > 1 {
			others = "; likewise " + few(names[1:])
		}
		d.add("leader", !l.Agreed(), "%s: %v%s", names[0], l, others)
	}
}
