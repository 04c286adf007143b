package simulation

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// crashKind says what a crash does to data that was not synced.
type crashKind vfstest.Adversary

const processCrash = crashKind(vfstest.Everything)

// maxDiskFault is the longest time for which a disk fails or is full.
const maxDiskFault = 4 * time.Second

var errDisk = errors.New("input/output error")

// powerCuts lists the ways in which a power cut may lose data that was not synced.
var powerCuts = slices.DeleteFunc(slices.Clone(vfstest.Adversaries), func(a vfstest.Adversary) bool { return a == vfstest.Everything })

// powerCut crashes a node and loses its unsynced data. losses.go says which records that may cost.
func (s *Sim) powerCut(n *node) restriction {
	if s.flush == partition.FlushAsKafka {
		return kafkaFlushPolicy
	}
	if !n.up {
		return noTarget
	}
	if s.flush == partition.FlushThinISR {
		n = s.lastISRMember(n)
	}
	if r := s.restrictionOnLosingWrites(n); r != permitted {
		return r
	}
	s.Done.PowerCuts++
	how := pick(s.w, powerCuts)
	s.w.tracef("node %d: loses its power (%s)", n.id, how)
	s.beginLosingWrites(n)
	s.tookEffectWhile(powerCut, n.untilRegistered())
	n.crash(crashKind(how))
	s.duringFaults(s.w.between(50*time.Millisecond, 4*time.Second), n.startAgain)
	return permitted
}

// restrictionOnLosingWrites returns what forbids the node to lose unsynced writes now.
func (s *Sim) restrictionOnLosingWrites(n *node) restriction {
	if s.flush == partition.FlushThinISR && !s.only.overlaps && s.filesAreDamaged() {
		return diskFaultBesideDamage
	}
	return permitted
}

// beginLosingWrites is called when a node loses unsynced writes, or is about to.
func (s *Sim) beginLosingWrites(n *node) {
	if s.flush != partition.FlushThinISR {
		return
	}
	n.powerLost = s.w.now
	s.allowSingleReplicaLoss(n)
	for _, in := range s.replicasOn(n) {
		s.history(in).lostWrites = true
	}
}

// allowSingleReplicaLoss allows the node's partitions with replication factor 1 to lose records,
// because the policy FlushThinISR does not protect them. The history drops the lost records when
// the replica becomes leader again.
func (s *Sim) allowSingleReplicaLoss(n *node) {
	for _, name := range s.topicNames() {
		a, _, _ := s.topicNode(name)
		for p := range int32(len(a.Partitions)) {
			tp := topicref.TopicPartition{Topic: name, Partition: p}
			status, _ := n.broker.status(tp)
			if onlyReplica(a.Partitions[p], n.id) || slices.Equal(status.Replicas, []int32{n.id}) {
				h := s.history(s.incarnation(tp))
				h.lossAllowed, h.lossy = true, true
				s.avoid(singleReplica)
			}
		}
	}
}

// onlyReplica reports whether id is the partition's only replica, apart from adding replicas.
func onlyReplica(a zkstate.ReplicaAssignment, id int32) bool {
	settled := slices.DeleteFunc(slices.Clone(a.Replicas), func(id int32) bool { return slices.Contains(a.Adding, id) })
	return slices.Equal(settled, []int32{id})
}

// lastISRMember returns a node that is the only ISR member of a replicated partition, which is the
// risky case. If there is none, it returns n.
func (s *Sim) lastISRMember(n *node) *node {
	for _, path := range slices.Sorted(maps.Keys(s.facts.states)) {
		state := s.facts.states[path]
		if len(state.ISR) != 1 || state.Leader != state.ISR[0] {
			continue
		}
		for _, p := range s.nodes[state.Leader-1].broker.everyPartition() {
			if st := p.Status(); st.IsLeader && len(st.ISR) == 1 && len(st.Replicas) > 1 {
				return s.nodes[state.Leader-1]
			}
		}
	}
	return n
}

// recoversFromPowerCut reports whether a node may still be in an ISR although it lost records,
// because the controller has not noticed its restart.
func (s *Sim) recoversFromPowerCut(n *node) bool {
	return s.flush != partition.FlushAlways && n.powerLost > 0 && s.w.now-n.powerLost < 12*time.Second
}

// mayLackUnsynced reports whether a node's replica may have lost records that it had not synced.
func (s *Sim) mayLackUnsynced(n *node, in incarnation) bool {
	return s.recoversFromPowerCut(n) || n.powerLost > 0 && n.incompleteLogs[in] >= tornTail
}

// breakDisk makes one of a node's next disk operations fail. The broker exits and restarts on a
// copy of the disk.
func (s *Sim) breakDisk(n *node) restriction {
	if r := s.restrictionOnDiskFault(n); r != permitted {
		return r
	}
	s.Done.DiskErrors++
	s.w.tracef("node %d: its disk is about to fail", n.id)
	n.diskFailsUntil = s.w.now + maxDiskFault + time.Millisecond
	left := s.w.rand.IntN(20)
	kinds := pick(s.w, [][]vfstest.OpKind{{vfstest.OpSync}, {vfstest.OpWrite}, {vfstest.OpSync, vfstest.OpWrite, vfstest.OpCreate, vfstest.OpRename, vfstest.OpTruncate, vfstest.OpSyncDir}})
	if s.flush == partition.FlushAsKafka {
		// Fail only writes, because a failed sync loses pages as a power cut does.
		s.avoid(kafkaFlushPolicy)
		kinds = []vfstest.OpKind{vfstest.OpWrite}
	}
	if !s.only.skips && slices.Equal(kinds, []vfstest.OpKind{vfstest.OpSync}) {
		left /= 5 // syncs are rare, and the fault would often end before one fails
	}
	n.failDisk(breakDisk, kinds, left, errDisk, maxDiskFault)
	return permitted
}

// fillDisk fills a node's disk, or all disks, for a while. Either the free space runs low, or writes
// fail without a warning, as with a quota, and the replicas are offline until there is space again.
func (s *Sim) fillDisk(n *node) restriction {
	if r := s.restrictionOnDiskFault(n); r != permitted {
		return r
	}
	s.Done.DiskErrors++
	left, long := s.w.rand.IntN(20), s.w.between(500*time.Millisecond, maxDiskFault)
	if left%2 == 0 && !n.volume.limited {
		for _, o := range s.nodes {
			if o == n || left%3 == 0 && !o.volume.limited {
				s.runLowOnSpace(o, long)
			}
		}
		return permitted
	}
	s.w.tracef("node %d: its disk is about to be full", n.id)
	n.diskFailsUntil = s.w.now + maxDiskFault + time.Millisecond
	n.failDisk(fillDisk, []vfstest.OpKind{vfstest.OpWrite, vfstest.OpCreate}, left, syscall.ENOSPC, long)
	return permitted
}

func (s *Sim) restrictionOnDiskFault(n *node) restriction {
	switch {
	case !n.up || n.broker.failed:
		return noTarget
	case !s.only.overlaps && s.filesAreDamaged():
		return diskFaultBesideDamage
	}
	return permitted
}

// failDisk lets the given number of operations of some kinds succeed, and fails the rest for a
// while. If no operation has failed by then, the fault starts again.
func (n *node) failDisk(fault faultKind, kinds []vfstest.OpKind, succeed int, err error, long time.Duration) {
	s, disk := n.s, n.disk
	disk.Inject(func(o vfstest.Op) error {
		if !slices.Contains(kinds, o.Kind) {
			return nil
		}
		succeed--
		if succeed >= 0 {
			return nil
		}
		if o.Kind == vfstest.OpSync {
			s.beginLosingWrites(n)
		}
		if succeed == -1 {
			s.tookEffectWhile(fault, func() bool { return n.broker.failed || n.broker.epoch == 0 })
		}
		return err
	})
	s.duringFaults(long, func() {
		disk.Inject(nil)
		if succeed >= 0 {
			s.postpone(fault, n, noTarget)
		}
	})
}

// planOperatorCheck models an operator. It restarts a broker that lacked the space to contain damage,
// and deletes a replica that has the id of a deleted topic.
func (s *Sim) planOperatorCheck() {
	s.w.schedule(2*time.Second, func() {
		for _, n := range s.nodes {
			if n.up && !n.paused && !n.broker.failed && (s.faultsOver || !s.filesAreLost()) {
				s.replaceDamaged(n)
			}
		}
		s.planOperatorCheck()
	})
}

func (s *Sim) replaceDamaged(n *node) {
	for _, log := range n.broker.logs.All() {
		if lackedSpaceAtStart(log) {
			if s.w.now <= n.diskFailsUntil {
				continue
			}
			s.avoid(operatorRestartsOffline)
			n.crash(processCrash)
			n.start()
			return
		}
		if !s.belongsToDeletedTopic(n, log) {
			continue
		}
		s.Done.Damaged++
		s.avoid(operatorRemovesOldTopic)
		s.w.tracef("node %d: the operator removes the damaged replica of %s", n.id, log.TP())
		dir := log.Dir()
		in := s.incarnation(log.TP())
		n.incompleteLogs[in] = lostFiles
		s.history(in).forgetFlushed(n)
		n.crash(processCrash)
		if err := n.disk.RemoveAll(dir); err != nil {
			panic(err)
		}
		n.start()
		return
	}
}

// lackedSpaceAtStart reports whether a log is offline because its start found damage, and had no disk
// space to write the segment anew. The error keeps that cause only as text.
func lackedSpaceAtStart(log *commitlog.Log) bool {
	return log.Err() != nil && strings.Contains(log.Err().Error(), "it cannot be contained")
}

// belongsToDeletedTopic reports whether a log belongs to a deleted topic whose name was reused, and
// the broker has reported the topic id mismatch. The broker itself cannot tell a recreated topic
// from a corrupted topic id.
func (s *Sim) belongsToDeletedTopic(n *node, log *commitlog.Log) bool {
	if !slices.Contains(n.broker.topicIDMismatches, log) {
		return false
	}
	present, _, _ := s.topicNode(log.TP().Topic)
	return log.TopicID() != present.ID
}

// jumpClock moves a node's clock. This affects timestamps, but not timeouts.
func (s *Sim) jumpClock(n *node) restriction {
	if s.expiry != nil {
		n = s.nodes[s.expiry.wrong%len(s.nodes)]
	}
	offset := pick(s.w, []time.Duration{0, -time.Hour, time.Hour, 365 * 24 * time.Hour})
	if offset == n.clockOffset {
		return noTarget
	}
	s.Done.ClockJumps++
	n.clockOffset = offset
	if n.up {
		n.broker.informSlowClock()
	}
	s.tookEffectWhile(jumpClock, func() bool { return n.clockOffset != 0 })
	s.w.tracef("node %d: its clock is off by %v", n.id, n.clockOffset)
	return permitted
}

func (n *node) clock() time.Time { return n.s.wallClock().Add(n.clockOffset) }
