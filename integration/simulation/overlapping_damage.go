package simulation

import (
	"bytes"
	"errors"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// This file decides when damage may meet other damage, a reassignment, a disk fault or a crash:
// whenever each committed record keeps a good copy.

// damagedRecords is the damage to one segment.
type damagedRecords struct {
	from, to int64 // offsets
	file     string
	after    []byte // the file's content after the damage
}

// offsetsIn returns the offsets that are lost with a range of a segment's bytes, and with the gaps
// before and after them, which the broker can no longer tell from records.
func offsetsIn(t damageTarget, at, size int) (from, to int64) {
	from, err := strconv.ParseInt(strings.TrimSuffix(path.Base(t.name), ".log"), 10, 64)
	must(err)
	for rest := t.data; len(t.data)-len(rest) < at+size; {
		b, after, err := record.Next(rest)
		must(err)
		if rest, to = after, b.NextOffset(); len(t.data)-len(rest) <= at {
			from = to
		} else if following, _, err := record.Next(rest); err == nil {
			to = following.BaseOffset()
		}
	}
	return from, to
}

// isStillDamaged reports whether a segment has not been written anew since it was damaged. Its
// offsets then cannot be told from its bytes.
func (n *node) isStillDamaged(tp topicref.TopicPartition, file string, data []byte) bool {
	return slices.ContainsFunc(n.damagedRecords[tp], func(d damagedRecords) bool { return d.file == file && bytes.HasPrefix(data, d.after) })
}

// hasUnnoticedDamage reports whether a replica has damaged records that its broker does not know of.
func (n *node) hasUnnoticedDamage(tp topicref.TopicPartition) bool {
	if len(n.damagedRecords[tp]) == 0 || n.broker.logs == nil {
		return false
	}
	log := n.broker.logs.Get(tp)
	return log != nil && !log.NeedsRepair()
}

// keepGoodCopy returns what forbids damage to a range of offsets. Otherwise it makes sure that no
// power cut takes another replica's copy, as the kernel's writeback does within seconds.
func (s *Sim) keepGoodCopy(n *node, tp topicref.TopicPartition, from, to int64) restriction {
	for _, o := range s.nodes {
		if o != n && slices.ContainsFunc(o.damagedRecords[tp], func(d damagedRecords) bool { return d.from < to && from < d.to }) {
			return lastGoodRecord
		}
	}
	log := n.broker.logs.Get(tp)
	if log == nil {
		return noTarget
	}
	for _, o := range s.nodes {
		if s.offsetServedBy(o, n, log) < to {
			continue
		}
		if s.flush == partition.FlushThinISR {
			o.writeBack(log.Dir())
		}
		return permitted
	}
	return lastGoodRecord
}

// followDamage aims a second fault at a damaged partition. By chance alone, few would come before the
// repair has ended.
func (s *Sim) followDamage(n *node, tp topicref.TopicPartition) {
	other := pick(s.w, s.nodes)
	switch s.w.rand.IntN(4) {
	case 0:
		s.duringFaults(s.w.between(0, scrubEvery), func() { s.inject(crash, pick(s.w, []*node{n, other})) })
	case 1:
		if _, exists := s.exists(s.incarnation(tp)); exists {
			s.alterReassignment(tp, s.replicasFor(tp.Topic))
		}
		fallthrough
	default:
		for _, o := range []*node{n, other, pick(s.w, s.nodes)} {
			if o.up && o.broker.logs != nil && o.broker.logs.Get(tp) != nil {
				if r := s.damageFileOf(o, o.broker.logs.Get(tp)); r != permitted {
					s.avoid(r)
				}
			}
		}
	}
}

func (s *Sim) countOverlaps(tp topicref.TopicPartition) {
	if slices.ContainsFunc(s.nodes, func(n *node) bool { return len(n.damagedRecords[tp]) > 0 }) {
		s.Done.DamagedTwice++
	}
	if a, _, _ := s.topicNode(tp.Topic); a.Partitions[tp.Partition].Reassigning() {
		s.Done.DamagedInReassignment++
	}
}

func (n *node) writeBack(dir string) {
	for _, name := range filesOf(n.disk, dir, "") {
		f, err := n.disk.OpenFile(name, os.O_RDWR, 0)
		must(err)
		must(errors.Join(f.Sync(), f.Close()))
	}
	must(errors.Join(n.disk.SyncDir(dir), n.disk.SyncDir(dataDir)))
}

// stopWithDamage is called before a node's damaged logs are loaded again. Recovery takes damage
// above the recovery point for a torn write, and truncates the log there. That counts as a loss of
// files, and has its restrictions. Where they forbid it, the broker finds the damage before it stops.
func (n *node) stopWithDamage() {
	s, b := n.s, n.broker
	for _, log := range b.sortedLogs() {
		if !n.damaged[log.TP()] {
			continue
		}
		in := s.incarnation(log.TP())
		n.incompleteLogs[in] = max(n.incompleteLogs[in], tornTail) // a damaged checkpoint can look like a torn tail
		delete(n.checkpointedWatermarks, in)
		switch {
		case len(n.damagedRecords[log.TP()]) == 0:
		case n.recoversAllOf(log):
			s.Done.StoppedDamaged++
		case !s.filesAreLost() && s.restrictionOnLoss(n, in, n.logEnds != nil && !s.only.containers) == permitted:
			s.Done.StoppedDamaged++
			s.recordLoss(n, []incarnation{in}, "may lose the end of "+log.TP().String())
		case b.failed || b.closed || n.undoneOps > 0:
			s.endAtLimit(scrubBeforeStop)
		default:
			s.avoid(scrubBeforeStop)
			if n.scrub(func(l *commitlog.Log) bool { return l == log }); !n.recoversAllOf(log) {
				s.endAtLimit(scrubBeforeStop) // the disk is full, or reads fail
			}
		}
	}
}

// recoversAllOf reports whether a log would keep its end if the node started now.
func (n *node) recoversAllOf(log *commitlog.Log) bool {
	loaded := n.logsOnDisk().Get(log.TP())
	return loaded != nil && loaded.Err() == nil && loaded.EndOffset() >= log.EndOffset()
}
