package simulation

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// The faults in this file damage one file of a running or stopped broker: they flip a bit, zero a
// block or make it unreadable, truncate or delete the file, or delete a segment with its indexes.
// Records are damaged only while another replica has them below its high watermark.

// unverifiedWindow is a little longer than the time for which a broker serves newly appended
// batches without verifying them.
const unverifiedWindow = 600 * time.Millisecond

const ledgerFile = "ledger"

var (
	partitionFiles = []string{".log", ".log", ".log", ".log", ".log", ".index", ".timeindex", ".txnindex", ".snapshot",
		"leader-epoch-checkpoint", "partition.metadata"}
	directoryFiles = []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint", "log-start-offset-checkpoint", "barnabas-replica-state"}
)

// damageTarget is a file chosen for damage. Only its leading bytes, those in data, may be damaged.
type damageTarget struct {
	name string
	data []byte                    // the part of the file that may be damaged
	logs []topicref.TopicPartition // the logs that depend on the file
	id   topicref.TopicID          // the topic id in the file, if it is partition.metadata
}

// damageFile damages a file of a running broker.
func (s *Sim) damageFile(n *node) restriction { return s.damageFileOf(n, nil) }

// damageFileOf damages a segment of the given log, or any file if that is nil.
func (s *Sim) damageFileOf(n *node, log *commitlog.Log) restriction {
	usable := func() restriction {
		if n.broker.failed || s.w.now <= n.diskFailsUntil {
			return diskFaultBesideDamage
		}
		if !n.up {
			return noTarget
		}
		return permitted
	}
	if r := usable(); r != permitted {
		return r
	}
	t, r := s.pickTarget(n, log)
	if r != permitted {
		return r
	}
	processID := n.processID
	s.duringFaults(unverifiedWindow, func() {
		r := cmp.Or(usable(), s.restrictionOnDamage(n, t.logs))
		if r == permitted && (n.processID != processID || !n.stillHas(t)) {
			r = damageAfterAppend
		}
		if r == permitted {
			r = s.applyDamage(n, t)
		}
		if r == permitted && s.only.overlaps && len(t.logs) == 1 && s.w.chance(0.5) {
			s.followDamage(n, t.logs[0])
		}
		if r != permitted {
			s.postpone(damageFile, n, r)
		}
	})
	return permitted
}

// stillHas reports whether the bytes chosen for damage are unchanged.
func (n *node) stillHas(t damageTarget) bool {
	_, err := n.disk.Stat(t.name)
	return err == nil && bytes.HasPrefix(readFile(n.disk, t.name), t.data)
}

// damageStoppedBroker damages a file of a stopped broker.
func (s *Sim) damageStoppedBroker(n *node, clean bool) restriction {
	t, r := s.pickTarget(n, nil)
	switch r = cmp.Or(r, s.restrictionOnDamage(n, t.logs)); {
	case r != permitted:
		return r
	case s.w.now < n.diskFailsUntil:
		return diskFaultBesideDamage
	}
	var of []incarnation
	for _, tp := range t.logs {
		of = append(of, s.incarnation(tp))
	}
	if strings.HasSuffix(t.name, ".log") {
		// Recovery may truncate the log at the damaged position.
		if r := s.loseReplicas(n, of, clean, "may lose the end of a log", func() {}); r != permitted {
			return r
		}
	}
	for _, in := range of {
		n.incompleteLogs[in] = max(n.incompleteLogs[in], tornTail) // a damaged checkpoint can look like a torn tail
		delete(n.checkpointedWatermarks, in)
	}
	n.lostGeneration = n.lostGeneration || strings.HasSuffix(t.name, "barnabas-replica-state")
	return s.applyDamage(n, t)
}

func (s *Sim) pickTarget(n *node, segmentOf *commitlog.Log) (t damageTarget, _ restriction) {
	logs := n.broker.sortedLogs()
	if len(logs) == 0 {
		return t, noTarget
	}
	var names []string
	log := pick(s.w, logs)
	if table := slices.DeleteFunc(slices.Clone(logs), func(l *commitlog.Log) bool { return l.TP().Topic != tableTopic }); len(table) > 0 && s.w.chance(0.4) {
		log = pick(s.w, table)
	}
	if segmentOf != nil {
		log = segmentOf
		names, t.logs = filesOf(n.disk, log.Dir(), ".log"), []topicref.TopicPartition{log.TP()}
	} else if s.only.aims {
		names, t.logs = s.aimedFiles(n, log)
	} else if s.w.chance(0.15) {
		names = filesOf(n.disk, dataDir, pick(s.w, directoryFiles))
		for _, l := range logs {
			t.logs = append(t.logs, l.TP())
		}
	} else {
		suffix := pick(s.w, partitionFiles)
		if s.only.overlaps && s.w.chance(0.1) {
			suffix = ledgerFile
		}
		names, t.logs = filesOf(n.disk, log.Dir(), suffix), []topicref.TopicPartition{log.TP()}
	}
	if len(names) == 0 {
		return t, noTarget
	}
	t.name = pick(s.w, names)
	t.data = readFile(n.disk, t.name)
	if len(t.data) == 0 || n.isStillDamaged(log.TP(), t.name, t.data) {
		return t, noTarget
	}
	if strings.HasSuffix(t.name, ".log") {
		var bound int64
		for _, o := range s.nodes {
			bound = max(bound, s.offsetServedBy(o, n, log))
		}
		t.data = batchesBelow(t.data, bound)
	}
	if path.Base(t.name) == "partition.metadata" {
		t.id = log.TopicID()
	}
	if len(t.data) == 0 {
		return t, lastGoodRecord
	}
	return t, permitted
}

// offsetServedBy is the offset below which another node can serve the records of a node's log.
func (s *Sim) offsetServedBy(o, n *node, log *commitlog.Log) int64 {
	in := s.incarnation(log.TP())
	a, exists := s.exists(in)
	r, other := a.Partitions[in.tp.Partition], o.broker.logOf(in.tp, a.ID)
	switch {
	case !exists || o == n || n.broker.logOf(in.tp, a.ID) != log || other == nil || other.StartOffset() > log.StartOffset():
		return 0
	case !slices.Contains(r.Replicas, o.id) || slices.Contains(r.Adding, o.id):
		return 0
	case !s.only.overlaps && r.Reassigning():
		return 0
	case s.only.overlaps && (len(r.Replicas)-len(r.Removing) < 2 || o.incompleteLogs[in] > unverified || o.broker.failed || s.w.now <= o.diskFailsUntil):
		return 0
	}
	return min(other.HighWatermark(), log.HighWatermark())
}

func batchesBelow(segment []byte, bound int64) []byte {
	for rest := segment; ; {
		b, after, err := record.Next(rest)
		if err != nil || b.NextOffset() > bound {
			return segment[:len(segment)-len(rest)]
		}
		rest = after
	}
}

// restrictionOnDamage forbids damage while a replica of the partitions has lost files or, in a run
// without overlaps, has any fault.
func (s *Sim) restrictionOnDamage(n *node, tps []topicref.TopicPartition) restriction {
	for _, tp := range tps {
		in := s.incarnation(tp)
		for _, o := range s.nodes {
			if s.only.overlaps {
				if o.incompleteLogs[in] == lostFiles {
					return oneLossAtATime
				}
				continue
			}
			if o.damaged[tp] || o.incompleteLogs[in] > unverified {
				return oneDamagedReplica
			}
			if o != n && s.w.now < o.diskFailsUntil {
				return diskFaultBesideDamage
			}
		}
	}
	return permitted
}

// filesAreDamaged reports whether some replica is not yet known to be repaired.
func (s *Sim) filesAreDamaged() bool {
	return slices.ContainsFunc(s.nodes, func(n *node) bool { return len(n.damaged) > 0 })
}

// damageKind is a way in which a file is damaged.
type damageKind int8

const (
	flipBit damageKind = iota
	zeroBytes
	truncateFile
	deleteFile
	deleteSegment
	unreadableBlock
)

func (s *Sim) damageKindsFor(n *node, t damageTarget) []damageKind {
	kinds, segment := []damageKind{flipBit, zeroBytes}, strings.HasSuffix(t.name, ".log")
	if len(readFile(n.disk, t.name)) > len(t.data) {
		return kinds // only a part of the file may be damaged
	}
	kinds = append(kinds, truncateFile, deleteFile)
	if segment && s.only.overlaps {
		kinds = append(kinds, deleteSegment, deleteSegment)
	}
	if s.only.readErrors && (segment || strings.HasSuffix(t.name, "index")) {
		kinds = append(kinds, unreadableBlock)
	}
	return kinds
}

func (s *Sim) applyDamage(n *node, t damageTarget) restriction {
	at, size := s.w.rand.IntN(len(t.data)), 1
	kind := pick(s.w, s.damageKindsFor(n, t))
	if s.only.aims {
		kind, at = flipBit, s.aimedByte(t, at)
	}
	switch kind {
	case unreadableBlock:
		at -= at % blockBytes
		size = min(len(t.data)-at, blockBytes)
	case zeroBytes:
		size = min(len(t.data)-at, 1+s.w.rand.IntN(512))
	case truncateFile:
		size = len(t.data) - at
	case deleteFile, deleteSegment:
		at, size = 0, len(t.data)
	}
	var records *damagedRecords
	if s.only.overlaps && strings.HasSuffix(t.name, ".log") {
		records = &damagedRecords{file: t.name}
		records.from, records.to = offsetsIn(t, at, size)
		if r := s.keepGoodCopy(n, t.logs[0], records.from, records.to); r != permitted {
			return r
		}
		s.countOverlaps(t.logs[0])
	}
	s.w.tracef("node %d: %s %s", n.id, t.name, n.damageBytes(t, kind, at, size))
	if records != nil {
		if _, err := n.disk.Stat(t.name); err == nil {
			records.after = readFile(n.disk, t.name)
		}
		n.damagedRecords[t.logs[0]] = append(n.damagedRecords[t.logs[0]], *records)
	}
	s.Done.FilesDamaged++
	s.tookEffectWhile(damageFile, func() bool { return len(n.damaged) > 0 })
	n.filesWereDamaged = true
	n.lostGeneration = n.lostGeneration || s.only.overlaps && strings.HasSuffix(t.name, "barnabas-replica-state")
	for _, tp := range t.logs {
		n.damaged[tp] = true
		if !t.id.IsZero() {
			n.idsBeforeDamage[tp] = t.id
		}
	}
	return permitted
}

func (n *node) damageBytes(t damageTarget, kind damageKind, at, size int) (what string) {
	f, err := n.disk.OpenFile(t.name, os.O_RDWR, 0)
	must(err)
	switch kind {
	case flipBit:
		bit := n.s.w.rand.IntN(8)
		if n.s.only.aims && n.s.w.chance(0.8) {
			bit %= 3 // a small change is the hardest to notice, and most digits stay digits
		}
		what = fmt.Sprintf("gets bit %d of byte %d flipped", bit, at)
		_, err = f.WriteAt([]byte{t.data[at] ^ 1<<bit}, int64(at))
	case zeroBytes:
		what = fmt.Sprintf("gets %d zeros at byte %d", size, at)
		_, err = f.WriteAt(make([]byte, size), int64(at))
	case truncateFile:
		what, err = fmt.Sprintf("is truncated to %d bytes", at), f.Truncate(int64(at))
	case deleteFile:
		what, err = "is deleted", n.disk.Remove(t.name)
	case deleteSegment:
		what = "is lost with its indexes"
		for _, suffix := range []string{".log", ".index", ".timeindex", ".txnindex"} {
			err = cmp.Or(err, n.disk.RemoveAll(strings.TrimSuffix(t.name, ".log")+suffix))
		}
	case unreadableBlock:
		what = fmt.Sprintf("cannot be read in the block at byte %d", at)
		n.badBlocks = append(n.badBlocks, badBlock{t.name, int64(at), int64(at + blockBytes), forGood})
	}
	must(err)
	must(f.Sync())
	must(f.Close())
	must(n.disk.SyncDir(path.Dir(t.name)))
	return what
}

// storedLog is logOf, but also finds a log that was loaded with a damaged topic id. The broker
// restores that id only at the next LeaderAndIsr request.
func (n *node) storedLog(tp topicref.TopicPartition, id topicref.TopicID) *commitlog.Log {
	before, damaged := n.idsBeforeDamage[tp]
	if damaged && before == id && n.broker.logs != nil {
		return n.broker.logs.Get(tp)
	}
	return n.broker.logOf(tp, id)
}
