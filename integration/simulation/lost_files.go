package simulation

import (
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"barnabas/broker/partition"
	"barnabas/broker/partition/logends"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// With the faults in this file, a stopped broker loses its disk or the end of a log, or is restored
// from an older copy. The run must still lose no committed record, so the faults stay within
// docs/guarantees.md: they hit one broker at a time, and only while another replica has the
// committed records.

// diskCopy is a copy of a node's disk, taken while it ran.
type diskCopy struct {
	disk       *vfstest.CrashFS
	generation int64
	ends       map[topicref.TopicPartition]int64
}

// lossReason is why a replica may have fewer records than its ISR membership implies. It lasts
// until the replica leads or follows again.
type lossReason int8

const (
	unverified lossReason = iota + 1 // the broker was killed while the ISR had other members
	tornTail                         // a power cut or a failed write may have cut off the log's end
	lostFiles
)

// enableFileLossFaults adds the faults that lose files to a run.
func (s *Sim) enableFileLossFaults() {
	s.losesFiles = true
	s.faults.kinds = append(slices.Clone(s.faults.kinds), copyDisk, copyDisk, loseFiles, loseFiles, damageFile, damageFile, damageFile)
}

func (s *Sim) copyDisk(n *node) restriction {
	if !n.up || n.broker.failed {
		return noTarget
	}
	if len(n.damaged) > 0 {
		return oneDamagedReplica
	}
	n.olderDiskCopy = &diskCopy{disk: imageOf(n.disk), generation: n.generation, ends: map[topicref.TopicPartition]int64{}}
	for _, log := range n.broker.logs.All() {
		n.olderDiskCopy.ends[log.TP()] = log.EndOffset()
	}
	return permitted
}

func imageOf(disk *vfstest.CrashFS) *vfstest.CrashFS {
	return disk.Image(disk.Ops(), vfstest.Everything, 0)
}

// loseFiles stops a node and damages its files. The node stops alone, or after all other nodes, or
// at the same time as they do.
func (s *Sim) loseFiles(n *node) restriction {
	if n.paused || n.broker.failed {
		return noTarget
	}
	if !n.up {
		return noTarget
	}
	if s.only.restoresOlderDisksOnly && (n.olderDiskCopy == nil || slices.ContainsFunc(s.nodes, func(o *node) bool { return !o.up })) {
		return noTarget
	}
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(o *node) bool { return o == n })
	var lastAfter time.Duration
	switch how := s.w.rand.IntN(3); {
	case how == 0 && !s.only.restoresOlderDisksOnly:
		others = nil
	case how == 1 || s.only.restoresOlderDisksOnly:
		lastAfter = sessionTimeout + time.Second // it becomes the last ISR member
	}
	for _, o := range others {
		s.kill(o)
		s.duringFaults(lastAfter+s.w.between(time.Second, 3*sessionTimeout), o.startAgain)
	}
	processID := n.processID
	s.duringFaults(lastAfter, func() {
		if n.processID != processID || n.paused || n.broker.failed {
			s.postpone(loseFiles, n, noTarget)
			return
		}
		clean := s.w.chance(0.5) && n.stopCleanly()
		s.kill(n)
		processID = n.processID
		s.duringFaults(s.w.between(50*time.Millisecond, 2*sessionTimeout), func() {
			r := noTarget
			if n.processID == processID {
				r = s.damageFiles(n, clean)
				n.start()
			}
			if r != permitted {
				s.postpone(loseFiles, n, r)
			}
		})
	})
	return permitted
}

// damageFiles damages a stopped node's files in one of the ways that docs/guarantees.md covers. It
// draws several ways until one is permitted, and else returns what forbade the last.
func (s *Sim) damageFiles(n *node, clean bool) restriction {
	damage, draws := s.loseSomeFiles, 4
	if s.only.damagesOnly || !s.only.restoresOlderDisksOnly && s.w.chance(0.3) {
		damage, draws = s.damageStoppedBroker, 3
	}
	r := damage(n, clean)
	for ; r != permitted && draws > 1; draws-- {
		s.avoid(r)
		r = damage(n, clean)
	}
	return r
}

func (s *Sim) loseSomeFiles(n *node, clean bool) restriction {
	logs, all := n.broker.sortedLogs(), s.replicasOn(n)
	kind, r := s.w.rand.IntN(5), noTarget
	if s.only.restoresOlderDisksOnly {
		kind = 1
	}
	switch {
	case kind == 0:
		r = s.loseReplicas(n, all, true, "its disk is replaced", func() { n.replaceDisk(vfstest.NewCrashFS()) })
	case kind == 1 && n.olderDiskCopy != nil:
		r = s.loseReplicas(n, all, n.olderDiskCopy.generation < n.generationInZK, "an older copy of its disk is put back", func() {
			n.replaceDisk(imageOf(n.olderDiskCopy.disk))
		})
	case kind > 1 && len(logs) > 0:
		r = s.damageLog(n, pick(s.w, logs), kind, clean)
		if r == permitted {
			n.disk = imageOf(n.disk) // make the damage durable, so that a crash cannot undo it
		}
	}
	return r
}

func (n *node) replaceDisk(disk *vfstest.CrashFS) {
	n.disk, n.lostGeneration, n.badBlocks = disk, true, nil
	n.logEndsCopy.Remove()
}

// copyLacksCommitted reports whether the node's next process would rely on a copy of the log ends
// that is from before a partition's last committed record.
func (n *node) copyLacksCommitted(in incarnation) bool {
	next := logends.New(&logends.Heap{})
	next.UseCopy(&n.logEndsCopy)
	end, known := next.Previous().End(n.generation, in.tp.Topic, in.tp.Partition)
	return known && end < n.s.history(in).maxHighWatermark
}

func (s *Sim) damageLog(n *node, log *commitlog.Log, kind int, clean bool) restriction {
	tp := log.TP()
	one := []incarnation{s.incarnation(tp)}
	segments := filesOf(n.disk, log.Dir(), ".log")
	switch {
	case len(segments) == 0:
	case kind == 2:
		return s.loseReplicas(n, one, clean, "the directory of "+tp.String()+" is removed", func() { must(n.disk.RemoveAll(log.Dir())) })
	case kind == 3 && n.olderDiskCopy != nil && n.olderDiskCopy.ends[tp] < log.EndOffset():
		return s.loseReplicas(n, one, clean, "an older copy of "+tp.String()+" is put back", func() {
			must(n.disk.RemoveAll(log.Dir()))
			must(n.disk.MkdirAll(log.Dir(), 0o755))
			for _, name := range filesOf(n.olderDiskCopy.disk, log.Dir(), "") {
				writeFile(n.disk, name, readFile(n.olderDiskCopy.disk, name))
			}
		})
	case kind == 4:
		last := segments[len(segments)-1]
		return s.loseReplicas(n, one, clean, last+" is truncated or removed", func() {
			if data := readFile(n.disk, last); len(data) == 0 || s.w.chance(0.3) {
				must(n.disk.Remove(last))
			} else {
				writeFile(n.disk, last, data[:s.w.rand.IntN(len(data))])
			}
		})
	}
	return noTarget
}

// loseReplicas calls lose, unless a committed record could be lost with the stopped node's replicas
// of the given partitions. detectable means that the broker can detect the damage at startup.
func (s *Sim) loseReplicas(n *node, of []incarnation, detectable bool, what string, lose func()) restriction {
	if s.filesAreLost() {
		return oneLossAtATime
	}
	for _, in := range of {
		if r := s.restrictionOnLoss(n, in, detectable); r != permitted {
			return r
		}
	}
	s.recordLoss(n, of, what)
	lose()
	return permitted
}

func (s *Sim) recordLoss(n *node, of []incarnation, what string) {
	s.w.tracef("node %d: %s", n.id, what)
	s.Done.FilesLost++
	s.tookEffectWhile(loseFiles, func() bool {
		return slices.ContainsFunc(of, func(in incarnation) bool {
			_, exists := s.exists(in)
			return exists && n.incompleteLogs[in] == lostFiles
		})
	})
	n.filesWereDamaged = true
	for _, in := range of {
		n.incompleteLogs[in] = lostFiles
		s.history(in).forgetFlushed(n)
		if _, exists := s.exists(in); !exists {
			// A topic that is being deleted may lose its last copy, and then be undeleted.
			s.history(in).lostWrites = true
		}
		delete(n.checkpointedWatermarks, in)
		if slices.Equal(s.stateOf(in).ISR, []int32{n.id}) {
			s.Done.LastCopiesLost++
		}
	}
}

// allowTornTails records that every log of a node may end in an incomplete write.
func (s *Sim) allowTornTails(n *node) {
	n.lostWrites = true
	for _, in := range s.replicasOn(n) {
		n.incompleteLogs[in] = max(n.incompleteLogs[in], tornTail)
	}
}

func (s *Sim) stateOf(in incarnation) zkstate.PartitionState {
	return s.facts.states[s.statePath(in.tp.Topic, in.tp.Partition)]
}

func (s *Sim) replicasOn(n *node) (found []incarnation) {
	for _, name := range s.topicNames() {
		a, _, _ := s.topicNode(name)
		for p := range int32(len(a.Partitions)) {
			if slices.Contains(a.Partitions[p].Replicas, n.id) {
				found = append(found, s.incarnation(topicref.TopicPartition{Topic: name, Partition: p}))
			}
		}
	}
	return found
}

// filesAreLost reports whether some ISR still contains a replica that has lost files.
func (s *Sim) filesAreLost() bool {
	return s.losesFiles && slices.ContainsFunc(s.nodes, func(n *node) bool {
		return slices.ContainsFunc(s.replicasOn(n), func(in incarnation) bool {
			return n.incompleteLogs[in] == lostFiles && slices.Contains(s.stateOf(in).ISR, n.id)
		})
	})
}

func (s *Sim) restrictionOnLoss(n *node, in incarnation, detectable bool) restriction {
	a, exists := s.exists(in)
	damaged := slices.ContainsFunc(s.nodes, func(o *node) bool {
		return o.damaged[in.tp] && !(o == n && n.up)
	})
	// The deletion of a topic waits for its reassignments, which need a good copy of each record.
	if !exists && !(damaged && a.Partitions[in.tp.Partition].Reassigning()) {
		return permitted
	}
	r, isr, h := a.Partitions[in.tp.Partition], s.stateOf(in).ISR, s.history(in)
	others := slices.DeleteFunc(slices.Clone(r.Replicas), func(id int32) bool { return id == n.id || slices.Contains(r.Adding, id) })
	// Until the controller has seen the broker's registration disappear, it can still make the
	// broker the last ISR member.
	noticed := s.zk.leader.nodes[zkstate.BrokerIDPath(n.id)] == nil && !n.up && s.w.now-n.stopped > sessionTimeout+time.Second &&
		!slices.ContainsFunc(s.nodes, func(o *node) bool { return o.up && o.queues[n.id] != nil })
	checkpointed, known := n.checkpointedWatermarks[in]
	inISR, last := slices.Contains(isr, n.id), !slices.ContainsFunc(others, func(id int32) bool { return slices.Contains(isr, id) })
	switch {
	case len(others) < 2:
		return threeReplicas
	case slices.ContainsFunc(others, func(id int32) bool { return s.nodes[id-1].incompleteLogs[in] != 0 }), damaged:
		return oneLossAtATime
	case inISR && !detectable && (s.flush == partition.FlushAlways || n.copyLacksCommitted(in)) && n.logEnds == nil && !last:
		return unnoticedLoss
	case !inISR, !last && noticed:
		return permitted
	case !detectable && !(last && known && checkpointed >= h.maxHighWatermark):
		return unnoticedLoss
	case !s.othersHaveCommittedRecords(n, in, a, others):
		return lastCopy
	}
	return permitted
}

// othersHaveCommittedRecords reports whether another replica has all of n's committed records, and
// no replica has different records of a later leader epoch at those offsets. If one had, the
// cluster could not tell without n's log which of the records are the committed ones.
func (s *Sim) othersHaveCommittedRecords(n *node, in incarnation, a zkstate.TopicAssignment, others []int32) bool {
	high := s.history(in).maxHighWatermark
	own := n.broker.logOf(in.tp, a.ID)
	if high == 0 || own == nil {
		return high == 0
	}
	epoch, _ := own.EpochAt(high - 1)
	held := false
	for _, id := range a.Partitions[in.tp.Partition].Replicas {
		log := s.nodes[id-1].broker.logOf(in.tp, a.ID)
		if id == n.id || log == nil {
			continue
		}
		at := min(high, log.EndOffset()) - 1
		theirs, _ := log.EpochAt(at)
		ours, _ := own.EpochAt(at)
		if last, _ := log.EpochAt(log.EndOffset() - 1); theirs != ours && last >= epoch {
			return false
		}
		held = held || at == high-1 && theirs == ours && log.Err() == nil && slices.Contains(others, id)
	}
	return held
}

// noteHighWatermark adds a log's high watermark to its partition's history. It returns false if the
// log belongs to no existing partition.
func (s *Sim) noteHighWatermark(n *node, log *commitlog.Log) bool {
	in := s.incarnation(log.TP())
	if a, exists := s.exists(in); exists && n.broker.logOf(in.tp, a.ID) == log {
		h := s.history(in)
		h.maxHighWatermark = max(h.maxHighWatermark, log.HighWatermark())
		return true
	}
	return false
}

// soleISRWatermarks returns the high watermark of each partition of which the broker is the leader
// and only ISR member. If the broker advances its log directory's generation (see generations.go)
// now, it must checkpoint these offsets.
func (b *broker) soleISRWatermarks() map[incarnation]int64 {
	s := b.n.s
	if !s.losesFiles {
		return nil
	}
	alone := map[incarnation]int64{}
	for _, p := range b.everyPartition() {
		in := s.incarnation(p.TP())
		if st := p.Status(); st.IsLeader && len(st.ISR) == 1 {
			alone[in] = st.HighWatermark
		}
	}
	return alone
}

func filesOf(disk vfs.FS, dir, suffix string) (names []string) {
	entries, _ := disk.ReadDir(dir)
	for _, e := range entries {
		if !e.IsDir() && strings.HasSuffix(e.Name(), suffix) {
			names = append(names, path.Join(dir, e.Name()))
		}
	}
	slices.Sort(names)
	return names
}

func readFile(disk vfs.FS, name string) []byte {
	f, err := disk.OpenFile(name, os.O_RDONLY, 0)
	must(err)
	data := make([]byte, f.Size())
	_, _ = f.ReadAt(data, 0)
	must(f.Close())
	return data
}

func writeFile(disk vfs.FS, name string, data []byte) {
	f, err := disk.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	must(err)
	must(f.Append(data))
	must(f.Close())
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
