package simulation

import (
	"errors"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

// This file decides which committed records a new leader may lack. Its election must have left a
// finding, and no replica's disk may have the first such record, apart from the replicas for which
// the election stopped waiting. Without those, a replica must also have lost unsynced writes under
// thin-isr, and no only ISR member may have committed the record.

// shortElectionWait is barnabas.election.wait.ms in the runs in which it ends during the faults.
const shortElectionWait = 1500 * time.Millisecond

// errGroupTopicLost ends a run without a violation; see groupsEndAtLoss.
var errGroupTopicLost = errors.New("a topic of the groups has lost committed records")

// recordedElection is one or more elections with a finding whose leader has not been seen yet.
type recordedElection struct {
	epoch  int32
	absent []int32
}

// findingOf returns the loss that the controller has recorded for a leader epoch.
func (s *Sim) findingOf(in incarnation, epoch int32) (extension.Loss, bool) {
	if znode := s.zk.leader.nodes[losses.Path(in.tp.Topic)]; znode != nil {
		for _, l := range losses.Decode(in.tp.Topic, znode.data).Losses {
			if l.Partition == in.tp.Partition && l.LeaderEpoch == epoch {
				return l, true
			}
		}
	}
	return extension.Loss{}, false
}

// timedOut tells whether the election of a state stopped waiting for a replica.
func (s *Sim) timedOut(in incarnation, state zkstate.PartitionState, id int32) bool {
	l, found := s.findingOf(in, state.LeaderEpoch)
	return found && l.Cause == extension.LossTimed && slices.Contains(l.Absent, id)
}

// regainsLostRecords tells whether a new leader has records that an earlier election lost or a
// realignment gave up, or the first of a copy, and all that an ISR member has: nothing was written
// before the replica with those records returned.
func (s *Sim) regainsLostRecords(in incarnation, member, leader int32) bool {
	a, exists := s.exists(in)
	h := s.history(in)
	lost := h.lossy || h.realignedIn > 0 || h.recorded != nil && slices.Contains(h.recorded.absent, leader)
	if copyBegins := s.site != nil && s.site.copies[in.tp.Topic] != nil && h.end == 0; !exists || leader < 0 || !lost && !copyBegins {
		return false
	}
	shorter, longer := s.nodes[member-1].logOnDisk(in, a), s.nodes[leader-1].logOnDisk(in, a)
	if shorter == nil || longer == nil || shorter.EndOffset() >= longer.EndOffset() {
		return false
	}
	epoch, hasRecords := shorter.EpochAt(shorter.EndOffset() - 1)
	emptied := h.realigning && shorter.StartOffset() == shorter.EndOffset()
	return shorter.EndOffset() == 0 || emptied || hasRecords && loadedEnd{shorter.EndOffset(), epoch}.isIn(longer)
}

// noteElection is called for each change of a partition's state.
func (s *Sim) noteElection(in incarnation, before, now zkstate.PartitionState, eligible bool) {
	h := s.history(in)
	if now.Leader < 0 && before.Leader >= 0 {
		h.leaderlessSince = s.w.now
	}
	if now.Leader < 0 || now.LeaderEpoch == before.LeaderEpoch {
		return
	}
	l, found := s.findingOf(in, now.LeaderEpoch)
	s.check(found || eligible || slices.Contains(before.ISR, now.Leader), "H22: %s has leader %d from outside the ISR %v, and no finding", in.tp, now.Leader, before.ISR)
	if !found || l.Leader != now.Leader {
		return
	}
	if l.Cause == extension.LossTimed {
		s.Done.TimedElections++
		s.check(s.w.now-h.leaderlessSince >= s.electionWait, "H20: %s stops waiting for %v after %v", in.tp, l.Absent, s.w.now-h.leaderlessSince)
	}
	s.check(len(l.Absent) == 0 || l.Cause == extension.LossTimed || s.unclean || s.uncleanRequested, "H22: %s does not wait for %v: %v", in.tp, l.Absent, l)
	if h.recorded == nil {
		h.recorded = &recordedElection{}
	}
	h.recorded.epoch, h.recorded.absent = now.LeaderEpoch, append(h.recorded.absent, l.Absent...)
}

// acceptRecordedLoss drops from the history what the first leader after a recorded election lacks, if
// the guarantees allow that loss. Otherwise checkLeaderLog fails.
func (s *Sim) acceptRecordedLoss(n *node, in incarnation, a zkstate.TopicAssignment, log *commitlog.Log) {
	h, e := s.history(in), s.history(in).recorded
	h.recorded = nil
	defer s.acceptLossOfLoaded(n, in, a, log, e)
	if !h.lostWrites && len(e.absent) == 0 {
		return
	}
	kept := log.EndOffset()
	if !n.awaitsRepair(log) {
		r, _ := n.broker.read(log) // checkLeaderLog reports errors
		kept = s.modelOf(in.tp).divergence(r.entries, h.divergence(r.entries, kept))
	}
	if kept >= max(h.end, h.maxHighWatermark) {
		return
	}
	r := a.Partitions[in.tp.Partition]
	if i := slices.IndexFunc(sortedOffsets(h.committed), func(offset int64) bool { return offset >= kept }); i >= 0 {
		first := sortedOffsets(h.committed)[i]
		for _, id := range r.Replicas {
			if o := s.nodes[id-1]; o != n && !slices.Contains(e.absent, id) && o.diskHas(in, a, first) {
				s.check(false, "I1: leader %d lacks %s offset %d, which is committed and on the disk of node %d", n.id, in.tp, first, id)
			}
		}
	}
	if by := h.flushedBy; by != nil && kept < h.flushedEnd && slices.Contains(r.Replicas, by.id) && !slices.Contains(e.absent, by.id) {
		s.check(false, "I1: %s ends at %d, and node %d committed up to %d as the only ISR member", in.tp, kept, by.id, h.flushedEnd)
	}
	s.w.tracef("%s loses its committed records from offset %d on", in.tp, kept)
	s.Done.Losses++
	h.dropCommittedFrom(kept)
	h.forgetDeletedOfOtherEpochs(log, s.firstRequired(log))
	h.lossy, h.uncleanEpoch, h.maxHighWatermark, h.flushedBy = true, e.epoch, kept, nil
	if mustLoseNoRecords(in.tp.Topic) && !isShareGroupTopic(in.tp.Topic) { // I31 holds after a loss too
		s.endAtGroupTopicLoss()
	}
}

func (s *Sim) endAtGroupTopicLoss() {
	if s.broken == nil {
		s.avoid(groupsEndAtLoss)
		s.broken = errGroupTopicLost
	}
}

// loadedEnd identifies a log's records up to an offset, by the leader epoch of the last one.
type loadedEnd struct {
	offset int64
	epoch  int32
}

func (e loadedEnd) isIn(log *commitlog.Log) bool {
	epoch, _ := log.EpochAt(e.offset - 1)
	return log.EndOffset() >= e.offset && epoch == e.epoch
}

// noteLoad is called when a coordinator begins to serve a log up to end.
func (s *Sim) noteLoad(by *shard, log *commitlog.Log, end int64) {
	if epoch, known := log.EpochAt(end - 1); known && s.leadsNow(by.b.n, s.incarnation(by.tp)) {
		s.history(s.incarnation(by.tp)).loaded = loadedEnd{end, epoch}
	}
}

// acceptLossOfLoaded ends the run if a recorded election has lost uncommitted records that a group
// coordinator has served. Below min.insync.replicas it serves what the ISR has, as Kafka's does, and
// that may be one copy. As for committed records, no replica for which the election waited may have them.
func (s *Sim) acceptLossOfLoaded(n *node, in incarnation, a zkstate.TopicAssignment, log *commitlog.Log, e *recordedElection) {
	h := s.history(in)
	if h.loaded.offset <= max(h.end, h.maxHighWatermark) || in.tp.Topic != offsetsTopic || h.loaded.isIn(log) {
		return
	}
	for _, id := range a.Partitions[in.tp.Partition].Replicas {
		if o := s.nodes[id-1]; o != n && !slices.Contains(e.absent, id) {
			if theirs := o.logOnDisk(in, a); theirs != nil && h.loaded.isIn(theirs) {
				return
			}
		}
	}
	s.w.tracef("%s loses uncommitted records below offset %d, which a coordinator has served", in.tp, h.loaded.offset)
	s.endAtGroupTopicLoss()
}

// logOnDisk returns the log that the node would have if it started now, or nil.
func (n *node) logOnDisk(in incarnation, a zkstate.TopicAssignment) *commitlog.Log {
	return (&broker{logs: n.logsOnDisk()}).logOf(in.tp, a.ID)
}

func (n *node) logsOnDisk() *commitlog.Driven {
	s := n.s
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{dataDir}, FS: n.disk.Image(n.disk.Ops()-n.undoneOps, vfstest.Everything, 0),
		Default:     s.topicConfig(offsetsTopic),
		TopicConfig: s.topicConfig, Now: n.clock, Log: s.logger(n)}, s.wallClock())
	must(err)
	return logs
}

// diskHas reports whether the node would have a committed record if it started now.
func (n *node) diskHas(in incarnation, a zkstate.TopicAssignment, offset int64) bool {
	s, log := n.s, n.logOnDisk(in, a)
	if log == nil || offset < log.LocalStartOffset() || offset >= log.EndOffset() {
		return false
	}
	got, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: log.EndOffset()})
	if err != nil || got.Bytes == 0 {
		return false
	}
	defer got.Range.Release()
	raw := make([]byte, got.Range.Length)
	must(got.Range.ReadInto(raw))
	entries, _, _ := appendEntries(nil, raw, offset)
	return slices.ContainsFunc(entries, func(e entry) bool { return e.offset == offset && e.value == s.history(in).committed[offset] })
}

// noteCommitByOnlyMember is called when a replica's high watermark has advanced. If the replica leads
// alone, thin-isr promises that it has flushed up to there.
func (s *Sim) noteCommitByOnlyMember(n *node, p *partition.Partition, in incarnation) {
	if st := p.Status(); s.flush == partition.FlushThinISR && st.IsLeader && len(st.ISR) == 1 && len(st.Replicas) > 1 {
		h := s.history(in)
		h.flushedBy, h.flushedEnd = n, st.HighWatermark
	}
}

// forgetFlushed is called when a node's replica is deleted or loses files.
func (h *history) forgetFlushed(n *node) {
	if h.flushedBy == n {
		h.flushedBy = nil
	}
}
