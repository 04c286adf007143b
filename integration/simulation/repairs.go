package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/damage/repair"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// This file runs the real log repair code on the simulated network, and models the scrubber.

const scrubEvery = 2 * time.Second

func (b *broker) newRepairer() *repair.Repairer {
	return repair.New(repair.Config{
		BrokerID: b.n.id, Logs: b.logs.Manager, Log: b.n.s.logger(b.n),
		Replicas: func(tp topicref.TopicPartition) []int32 { return b.metadata[tp].Replicas },
		HandOver: func(log *commitlog.Log) {
			if b.n.zk.connected {
				b.replicas.HandOver(log)
			}
		},
	})
}

// repair sends the next request of a repair, if one is due. The broker's tick calls it.
func (b *broker) repair() {
	n, s := b.n, b.n.s
	if b.repairing || b.failed {
		return
	}
	before := n.disk.Ops()
	id, req, _ := b.repairer.Next(s.wallClock())
	b.afterStep()
	if b.diesInRepair(before) || req == nil {
		return
	}
	b.repairing = true
	target := s.nodes[id-1]
	call(n, target, fetchTimeout, func(target *node, respond func(kmsg.Response)) {
		target.broker.serve(req, 0, func() {}, respond)
	}, func(resp kmsg.Response) {
		var err error
		if resp == nil && target.up {
			err = context.DeadlineExceeded
		} else if resp == nil {
			err = errNoResponse
		}
		b.repairing = false
		s.bugInjector.alterRepairResponse(resp)
		before := n.disk.Ops()
		b.repairer.Respond(s.wallClock(), resp, err)
		if !b.diesInRepair(before) {
			b.repair()
		}
	})
}

// diesInRepair may end the process during the disk operations that a repair has just done.
func (b *broker) diesInRepair(first int) bool {
	if b.n.s.only.overlaps {
		b.n.mayDieSince(first, 0.1)
	}
	return b.dead
}

// planScrub periodically scrubs a node's damaged logs and one of its other logs.
func (n *node) planScrub() {
	n.later(n.s.w.between(scrubEvery/2, scrubEvery), func() {
		n.planScrub()
		n.listsAreVoid = false // they have been written again by now
		if logs := n.broker.sortedLogs(); len(logs) > 0 && !n.broker.failed {
			other := pick(n.s.w, logs)
			n.scrub(func(log *commitlog.Log) bool { return log == other || n.damaged[log.TP()] })
		}
	})
}

// scrub checks the checkpoints and the selected logs. A log without findings counts as repaired,
// and the invariants read it again.
func (n *node) scrub(which func(*commitlog.Log) bool) {
	b := n.broker
	err := b.logs.ScrubCheckpoints()
	for _, log := range b.sortedLogs() {
		if !which(log) || lackedSpaceAtStart(log) {
			continue
		}
		before := b.logs.DamageCounts()
		for next, done := int64(0), false; !done && err == nil; {
			next, done, err = log.Scrub(next, nil, nil)
		}
		if errors.Is(err, syscall.EIO) && len(n.badBlocks) > 0 || errors.Is(err, syscall.ENOSPC) && n.diskFailsUntil > 0 {
			err = nil // the scrub is incomplete, and the next one tries again
			continue
		}
		if err == nil && !log.NeedsRepair() && b.logs.DamageCounts() == before && !b.mayLackRemoteState(log) && !n.readsFail(log) {
			n.forgetDamage(log.TP())
		}
	}
	n.s.check(err == nil || b.failed || n.s.w.now < n.diskFailsUntil, "H47: node %d cannot scrub: %v", n.id, err)
	for tp := range n.damaged {
		mayReturn := func(k commitlog.KeptLog) bool { return k.Topic == tp.Topic && k.Partition == tp.Partition }
		if b.logs.Get(tp) == nil && !slices.ContainsFunc(b.logs.Kept(), mayReturn) {
			n.forgetDamage(tp)
		}
	}
	b.afterStep()
}

func (n *node) forgetDamage(tp topicref.TopicPartition) {
	delete(n.damaged, tp)
	delete(n.damagedRecords, tp)
}

// awaitsRepair reports whether a log is damaged, so that the invariant checks must not read it:
// they would fail, or would find the damage before the broker does. The records that clients fetch
// from the log are still checked.
func (n *node) awaitsRepair(log *commitlog.Log) bool {
	return n.damaged[log.TP()] || n.filesWereDamaged && log.NeedsRepair()
}

func (b *broker) sortedLogs() []*commitlog.Log {
	if b.logs == nil {
		return nil
	}
	return slices.SortedFunc(slices.Values(b.logs.All()), func(x, y *commitlog.Log) int { return x.TP().Compare(y.TP()) })
}

// countRepairs adds a process's repairs to the tally. Damage found on a node whose files were not
// damaged is a false alarm.
func (b *broker) countRepairs() {
	if b.logs == nil {
		return
	}
	n, counts := b.n, b.logs.DamageCounts()
	n.s.Done.Repaired += int(counts.Repaired - b.countedDamage.Repaired)
	n.s.check(n.filesWereDamaged || counts.Found+counts.Repaired == 0, "H47: node %d finds damage in files that have none: %+v", n.id, counts)
	b.countedDamage = counts
}

// allRepaired scrubs everything at the end of a run.
func (s *Sim) allRepaired() error {
	for _, n := range s.nodes {
		b := n.broker
		for _, log := range b.sortedLogs() {
			if a, exists := s.exists(s.incarnation(log.TP())); !exists || !slices.Contains(a.Partitions[log.TP().Partition].Replicas, n.id) {
				continue // a stray log is never served
			}
			if n.damaged[log.TP()] || log.NeedsRepair() {
				return fmt.Errorf("H47: the log of %s at node %d is not whole: %+v", log.TP(), n.id, log.Damage())
			}
			before := b.logs.DamageCounts()
			n.scrub(func(l *commitlog.Log) bool { return l == log })
			if after := b.logs.DamageCounts(); after != before {
				s.check(n.filesWereDamaged || after.Rebuilt == before.Rebuilt || n.lostWrites, "H47: a scrub of node %d rebuilds files of %s that have no damage", n.id, log.TP())
				return fmt.Errorf("H47: a scrub of %s at node %d has findings", log.TP(), n.id)
			}
		}
		b.countRepairs()
	}
	s.compareAllReplicas()
	return s.broken
}
