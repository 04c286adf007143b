package simulation

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
)

// incarnation identifies a partition of one particular topic. If a topic is deleted and recreated
// under the same name, its partitions are new incarnations.
type incarnation struct {
	tp            topicref.TopicPartition
	topicCreation int
}

// history records what clients were told about a partition. A record counts as committed once it
// was acknowledged with acks=all or returned to a consumer.
type history struct {
	committed           map[int64]string
	leaderEpochByOffset map[int64]int32 // leader epoch of each committed offset, if an in-sync replica had it
	end                 int64           // the offset after the last committed record
	maxHighWatermark    int64           // the highest high watermark of any replica
	deleted             int64           // the highest offset that DeleteRecords or remote retention has requested
	latestOffsetByEpoch map[int32]int64
	sent                map[string]bool
	idempotentValues    map[string]bool // values from idempotent producers, which must be stored only once
	dropCount           int             // the number of calls to forget
	// lossAllowed is set while records may be lost: the partition's only replica lost power, or an
	// unclean leader's log has not been inspected yet.
	lossAllowed bool
	lossy       bool // loss was allowed at least once
	// uncleanEpoch is the leader epoch of the last unclean election. Records of earlier epochs may
	// be lost.
	uncleanEpoch        int32
	uncleanLeaderUnseen bool // an unclean leader was elected, and its log was not seen yet
	// outsiderEpoch is the leader epoch of the last election from outside the ISR that was not unclean.
	outsiderEpoch int32

	// realigning is set while the replicas of a copy may give up committed records, which they were last
	// allowed to from the leader epoch realignedIn on.
	realigning  bool
	realignedIn int32

	acksOne []string // the values that were acknowledged with acks=1, if scenario.plannedOnly is set

	limit       *elr.Limit // the commit limit in the partition's state
	limitPassed bool       // an acks=1 write beyond it was acknowledged, so no controller may keep it

	// The rest is for losses.go.
	recorded        *recordedElection
	leaderlessSince time.Duration
	lastLed         time.Duration // when a broker last took up the current leader epoch
	lostWrites      bool          // a replica may have lost unsynced writes under thin-isr
	flushedBy       *node         // it committed up to flushedEnd as the only ISR member, and still has its files
	flushedEnd      int64
	loaded          loadedEnd // what a coordinator has last loaded and served, committed or not
}

func (s *Sim) incarnation(tp topicref.TopicPartition) incarnation {
	return incarnation{tp, s.facts.topicCreations[tp.Topic]}
}

func (s *Sim) history(in incarnation) *history {
	h := s.histories[in]
	if h == nil {
		h = &history{committed: map[int64]string{}, leaderEpochByOffset: map[int64]int32{}, latestOffsetByEpoch: map[int32]int64{}, sent: map[string]bool{}, idempotentValues: map[string]bool{}}
		s.histories[in] = h
	}
	return h
}

// exists returns the assignment of a partition's topic, and whether the partition exists and is not
// about to be deleted.
func (s *Sim) exists(in incarnation) (zkstate.TopicAssignment, bool) {
	a, _, ok := s.topicNode(in.tp.Topic)
	_, has := a.Partitions[in.tp.Partition]
	return a, ok && has && s.facts.topicCreations[in.tp.Topic] == in.topicCreation && !s.zk.leader.nodes[zkstate.DeleteTopicsPath].children[in.tp.Topic]
}

// epochAt returns a partition's leader epoch as this node knows it.
func (n *node) epochAt(tp topicref.TopicPartition) int32 {
	status, _ := n.broker.status(tp)
	return status.LeaderEpoch
}

// recordCommitted records a committed record, and checks that every in-sync replica has it (I1,
// I6).
func (s *Sim) recordCommitted(in incarnation, epoch int32, offset int64, value, how string) {
	a, ok := s.exists(in)
	h := s.history(in)
	if !ok || epoch < h.uncleanEpoch || h.realigning {
		return
	}
	if before, known := h.committed[offset]; known {
		if before != value {
			s.check(false, "I1: %s offset %d is committed as %q and, %s, as %q", in.tp, offset, before, how, value)
		}
		return
	}
	s.Done.Committed++
	h.committed[offset] = value
	if offset < h.end {
		return
	}
	h.end = offset + 1
	state := s.facts.states[s.statePath(in.tp.Topic, in.tp.Partition)]
	for _, id := range state.ISR {
		n := s.nodes[id-1]
		if !n.up || n.broker.failed || s.mayLackUnsynced(n, in) || h.recorded != nil || n.incompleteLogs[in] == lostFiles {
			continue
		}
		log := n.storedLog(in.tp, a.ID)
		if log != nil && lackedSpaceAtStart(log) {
			continue // the previous process fetched the record, and this one has not loaded the log
		}
		if log == nil || log.EndOffset() <= offset {
			s.check(false, "I6: %s offset %d is committed (%s) and in-sync replica %d does not have it: %s", in.tp, offset, how, id, logOffsets{log})
		} else if written, known := log.EpochAt(offset); known && !n.awaitsRepair(log) {
			h.leaderEpochByOffset[offset] = written
		}
	}
}

// checkJoiningFollower checks that a follower that joins the ISR has all committed records, unless
// it has yet to report a loss or be repaired (I6, H59).
func (s *Sim) checkJoiningFollower(n *node, in incarnation) {
	a, ok := s.exists(in)
	h := s.history(in)
	if !ok || h.lossy || !n.up || n.broker.failed || n.incompleteLogs[in] != 0 || n.filesWereDamaged && s.Done.FilesDamaged > 0 {
		return
	}
	log := n.storedLog(in.tp, a.ID)
	s.check(h.end == 0 || log != nil && log.EndOffset() >= h.end,
		"I6: replica %d joins the ISR of %s, and committed is all up to %d: %s", n.id, in.tp, h.end, logOffsets{log})
}

// logOffsets formats a log's start offset, end offset and high watermark, but only when a message
// is printed.
type logOffsets struct{ *commitlog.Log }

func (e logOffsets) String() string {
	if e.Log == nil {
		return "it has no log"
	}
	return fmt.Sprintf("its log is %d to %d, local from %d, high watermark %d", e.StartOffset(), e.EndOffset(), e.LocalStartOffset(), e.HighWatermark())
}

// checkNewLeader checks that the log of a new leader has all committed records (I1).
func (s *Sim) checkNewLeader(n *node, tp topicref.TopicPartition, log *commitlog.Log, epoch int32) {
	in := s.incarnation(tp)
	a, ok := s.exists(in)
	if h := s.history(in); ok && h.uncleanLeaderUnseen && epoch >= h.uncleanEpoch && n.broker.logOf(in.tp, a.ID) == log {
		r, _ := n.broker.read(log) // checkLeaderLog reports errors
		h.dropCommittedFrom(h.divergence(r.entries, log.EndOffset()))
		h.forgetDeletedOfOtherEpochs(log, s.firstRequired(log))
		h.uncleanLeaderUnseen = false
	}
	if e := s.history(in).recorded; ok && e != nil && epoch >= e.epoch && n.broker.logOf(in.tp, a.ID) == log {
		s.acceptRecordedLoss(n, in, a, log)
	}
	if !ok && onlyReplica(a.Partitions[tp.Partition], n.id) && n.broker.logOf(in.tp, a.ID) == log {
		// The topic is marked for deletion. This leader may still write at the offsets that it has
		// lost, and an undelete continues the history.
		s.applyAllowedLoss(n, s.history(in), log)
	}
	state := s.facts.states[s.statePath(tp.Topic, tp.Partition)]
	if !ok || n.broker.logOf(in.tp, a.ID) != log || state.Leader != n.id && !onlyReplica(a.Partitions[tp.Partition], n.id) {
		return
	}
	if state.LeaderEpoch != epoch {
		// ZooKeeper has a later leader epoch, perhaps without a leader, but this one accepts writes
		// before it learns of that.
		s.applyAllowedLoss(n, s.history(in), log)
		return
	}
	s.checkOneLeaderPerEpoch(zkstate.PartitionStatePath(tp.Topic, tp.Partition), tp.Topic, epoch, n.id)
	s.Done.Leads++
	h := s.history(in)
	// An election can come long after the power cut. The broker must then know of the loss itself.
	lostPower := s.recoversFromPowerCut(n) || n.powerLost > h.lastLed && log.Recovery().LostCommitted()
	if h.lastLed = s.w.now; lostPower && onlyReplica(a.Partitions[tp.Partition], n.id) {
		// Allow lost records, as allowSingleReplicaLoss does. A reassignment may have made this the
		// only replica before the controller noticed the power cut.
		h.lossAllowed, h.lossy = true, true
	}
	s.checkLeaderLog(n, in, log)
}

// applyAllowedLoss forgets the records that a partition's only replica lost in a power cut.
func (s *Sim) applyAllowedLoss(n *node, h *history, log *commitlog.Log) {
	if h.lossAllowed {
		end := log.EndOffset()
		if (s.site != nil || wasRenamed(log)) && !n.awaitsRepair(log) { // the markers of a promotion or an undelete may follow
			r, _ := n.broker.read(log) // checkLeaderLog reports errors
			end = h.divergence(r.entries, end)
		}
		h.dropCommittedFrom(end)
		h.lossAllowed = s.recoversFromPowerCut(n)
	}
}

func (s *Sim) checkLeaderLog(n *node, in incarnation, log *commitlog.Log) *logCache {
	h := s.history(in)
	s.applyAllowedLoss(n, h, log)
	if log.StartOffset() > h.deleted {
		h.deleted = max(h.deleted, s.modelOf(in.tp).firstKept())
	}
	if n.awaitsRepair(log) {
		s.check(log.StartOffset() <= h.deleted && log.EndOffset() >= h.end,
			"I1: node %d leads %s, of which offsets %d to %d are committed: %s", n.id, in.tp, h.deleted, h.end, logOffsets{log})
		return &logCache{}
	}
	r, err := n.broker.read(log)
	if log.Err() != nil || n.broker.failed {
		return &logCache{}
	}
	if err != nil || log.StartOffset() > h.deleted || log.EndOffset() < h.end {
		s.check(err == nil, "I17: node %d cannot read its log of %s: %v", n.id, in.tp, err)
		s.check(log.StartOffset() <= h.deleted,
			"I1: node %d begins its log of %s at %d, and only what is below %d may be deleted", n.id, in.tp, log.StartOffset(), h.deleted)
		s.check(log.EndOffset() >= h.end, "I1: node %d leads %s with a log that ends at %d; committed is all up to %d", n.id, in.tp, log.EndOffset(), h.end)
	}
	c := r.progress(h)
	have := c.committed
	for i := c.committed; i < len(r.entries); i++ {
		e := &r.entries[i]
		value, committed := h.committed[e.offset]
		if !committed {
			continue
		}
		have++
		if value != e.value {
			s.check(false, "I1: %s offset %d is committed as %q, and leader %d has %q", in.tp, e.offset, value, n.id, e.value)
		} else if i == c.committed {
			c.committed++
		}
	}
	// inspectPartition compares a compacted log with its model instead.
	if !s.isCompacted(in.tp.Topic) && have < len(h.committed) && have < h.committedFrom(s.firstRequired(log)) {
		for _, offset := range sortedOffsets(h.committed) {
			if offset >= s.firstRequired(log) && !slices.ContainsFunc(r.entries, func(e entry) bool { return e.offset == offset }) {
				s.check(false, "I1: leader %d lost %s offset %d, committed as %q", n.id, in.tp, offset, h.committed[offset])
			}
		}
	}
	return r
}

// committedFrom counts the committed records at or after an offset.
func (h *history) committedFrom(start int64) (n int) {
	for offset := range h.committed {
		if offset >= start {
			n++
		}
	}
	return n
}

// divergence returns the offset up to which an uncleanly elected leader's log matches the committed
// records. That is the first offset at which the log has a record of another leader epoch than the
// committed one, or else the log's end. Such records exist if the replica went offline before it
// could truncate them. Records of the same epoch must be equal in all logs, so a difference between
// those does not count as divergence, and fails the run.
func (h *history) divergence(entries []entry, end int64) int64 {
	for _, e := range entries {
		value, committed := h.committed[e.offset]
		written, known := h.leaderEpochByOffset[e.offset]
		if committed && value != e.value && !(known && written == e.epoch) {
			return e.offset
		}
	}
	return end
}

// forgetDeletedOfOtherEpochs is the part of an unclean election that divergence cannot see. The
// offsets below first are deleted and are not read, but a leader whose log start offset lags still
// serves its own records there. They must be the committed ones only if they have the same epoch.
func (h *history) forgetDeletedOfOtherEpochs(log *commitlog.Log, first int64) {
	for offset := range h.committed {
		written, known := h.leaderEpochByOffset[offset]
		if epoch, has := log.EpochAt(offset); offset < min(first, h.deleted) && !(known && has && epoch == written) {
			delete(h.committed, offset)
			delete(h.leaderEpochByOffset, offset)
		}
	}
}

// dropCommittedFrom drops the committed records at and after an offset, once their loss is
// accepted.
func (h *history) dropCommittedFrom(end int64) {
	for _, offset := range sortedOffsets(h.committed) {
		if offset >= end {
			delete(h.committed, offset)
			delete(h.leaderEpochByOffset, offset)
		}
	}
	h.end, h.lossAllowed = min(h.end, end), false
	h.dropCount++
	clear(h.latestOffsetByEpoch)
}

func sortedOffsets(m map[int64]string) []int64 {
	out := make([]int64, 0, len(m))
	for o := range m {
		out = append(out, o)
	}
	slices.Sort(out)
	return out
}

// inspected holds the offsets of a log when the invariants last looked at it.
type inspected struct{ start, local, end, high int64 }

// checkReplicas checks the offsets of each replica after a step (I2), and compares a partition's
// replicas when one has changed. Logs change only when their node runs.
func (s *Sim) checkReplicas() {
	for _, n := range s.nodes {
		if !n.needsCheck || !n.up || n.broker.logs == nil || n.broker.failed {
			continue
		}
		n.needsCheck = false
		for _, p := range n.broker.replicas.All() {
			log := p.Log()
			if log == nil {
				continue
			}
			start, local, hw, end := log.StartOffset(), log.LocalStartOffset(), log.HighWatermark(), log.EndOffset()
			if start > local || local > hw || hw > end || log.LastStableOffset() > hw {
				s.check(false, "I2: node %d, %s: %s, last stable %d", n.id, p.TP(), logOffsets{log}, log.LastStableOffset())
			}
			last := n.broker.inspectedOffsets[log]
			if last == nil {
				last = &inspected{high: -1}
				n.broker.inspectedOffsets[log] = last
			}
			model, seen := s.modelOf(p.TP()), last.high >= 0
			if model != nil {
				model.commit(n, log)
			}
			if hw > last.high && s.noteHighWatermark(n, log) {
				if seen {
					s.noteCommitByOnlyMember(n, p, s.incarnation(p.TP()))
				}
				last.high = hw
			}
			if start != last.start || local != last.local || end != last.end {
				last.start, last.local, last.end = start, local, end
				s.inspectPartition(s.incarnation(p.TP()))
			}
		}
	}
}

// planInspection schedules a periodic check of all logs.
func (s *Sim) planInspection() {
	s.w.schedule(700e6, func() {
		s.compareAllReplicas()
		s.planInspection()
	})
}

// compareAllReplicas compares the replicas of every partition with each other and with the history
// (I1, I4, I10 to I12).
func (s *Sim) compareAllReplicas() {
	s.rereads = true
	defer func() { s.rereads = false }()
	s.txns.read()
	for _, name := range s.topicNames() {
		a, _, ok := s.topicNode(name)
		if !ok {
			continue
		}
		for p := range int32(len(a.Partitions)) {
			s.inspectPartition(s.incarnation(topicref.TopicPartition{Topic: name, Partition: p}))
		}
	}
}

func (s *Sim) inspectPartition(in incarnation) {
	a, ok := s.exists(in)
	if !ok {
		return
	}
	state := s.facts.states[s.statePath(in.tp.Topic, in.tp.Partition)]
	internal := isCoordinatorTopic(in.tp.Topic)
	h, model := s.history(in), s.modelOf(in.tp)
	var first []entry
	var whose int32
	for _, n := range s.nodes {
		if !n.up || n.broker.failed {
			continue
		}
		log := n.broker.logOf(in.tp, a.ID)
		if log == nil || log.Err() != nil {
			continue
		}
		status, hosted := n.broker.status(in.tp)
		// A damaged replica is read seldom, so that the broker's own reads find most damage.
		if model != nil && s.rereads && hosted && !n.paused && (!n.awaitsRepair(log) || s.w.chance(0.2)) {
			model.checkKeys(n, log)
		}
		var r *logCache
		var err error
		if hosted && status.IsLeader && state.Leader == n.id && state.LeaderEpoch == status.LeaderEpoch {
			r = s.checkLeaderLog(n, in, log)
			s.checkNoDuplicates(n, in, r)
			if s.only.plannedOnly && s.rereads {
				s.checkAcksOneKept(n, in, r.entries)
			}
		} else if !n.awaitsRepair(log) {
			r, err = n.broker.read(log)
		}
		if n.awaitsRepair(log) {
			continue
		}
		entries := r.entries
		if model != nil && s.rereads && !n.broker.failed {
			s.check(err == nil, "I17: node %d cannot read its log of %s: %v", n.id, in.tp, err)
			model.checkRecords(n, entries, 0, log.HighWatermark())
		}
		for c := r.progress(h); c.sent < len(entries); c.sent++ {
			if e := &entries[c.sent]; !internal && !e.control && !h.sent[e.value] {
				s.check(false, "I18: node %d has %q at offset %d of %s, and no producer sent it to this topic", n.id, e.value, e.offset, in.tp)
			}
		}
		s.checkEpochs(n, in, log, entries)
		s.checkProducerState(n, in, log, entries)
		if first != nil {
			s.checkLogsMatch(in, whose, first, n.id, entries)
		}
		if len(entries) >= len(first) {
			first, whose = entries, n.id
		}
	}
}

// checkLogsMatch checks that two logs with the same leader epoch at an offset are equal up to it
// (I4).
func (s *Sim) checkLogsMatch(in incarnation, x int32, xs []entry, y int32, ys []entry) {
	i, j := len(xs)-1, len(ys)-1
	same := false
	for i >= 0 && j >= 0 {
		switch {
		case xs[i].offset > ys[j].offset:
			i--
			continue
		case xs[i].offset < ys[j].offset:
			j--
			continue
		}
		same = same || xs[i].epoch == ys[j].epoch
		if same && !xs[i].equals(&ys[j]) {
			s.check(false, "I4: %s offset %d is %v at %d and %v at %d, and they agree further on", in.tp, xs[i].offset, xs[i], x, ys[j], y)
		}
		i, j = i-1, j-1
	}
}

// checkNoDuplicates checks that no record of an idempotent producer is stored twice (I12).
func (s *Sim) checkNoDuplicates(n *node, in incarnation, r *logCache) {
	h := s.history(in)
	for c := r.progress(h); c.once < len(r.entries); c.once++ {
		e := &r.entries[c.once]
		if !h.idempotentValues[e.value] {
			continue
		}
		if before, twice := c.offsets[e.value]; twice {
			s.check(false, "I12: %s has %q at offsets %d and %d of leader %d", in.tp, e.value, before, e.offset, n.id)
		}
		c.offsets[e.value] = e.offset
	}
}

// checkEpochs checks that leader epochs never decrease, and that the leader epoch cache has their
// end offsets (I10).
func (s *Sim) checkEpochs(n *node, in incarnation, log *commitlog.Log, entries []entry) {
	for i := range entries {
		e := &entries[i]
		last := i == len(entries)-1
		if i > 0 && e.epoch < entries[i-1].epoch {
			s.check(false, "I10: node %d, %s: epoch %d follows epoch %d at offset %d", n.id, in.tp, e.epoch, entries[i-1].epoch, e.offset)
		}
		if !last && entries[i+1].epoch == e.epoch {
			continue
		}
		want := log.EndOffset()
		if !last {
			want = entries[i+1].offset
		}
		found, end := log.EndOffsetForEpoch(e.epoch)
		if s.isCompacted(in.tp.Topic) && end > e.offset {
			want = min(want, end) // the offsets in between may be of any epoch
		}
		if found != e.epoch || end != want {
			s.check(false, "I10: node %d, %s: epoch %d ends at %d, the cache says epoch %d ends at %d", n.id, in.tp, e.epoch, want, found, end)
		}
	}
}

// checkProducerState checks that a log's producer state matches each producer's last batch (I11).
func (s *Sim) checkProducerState(n *node, in incarnation, log *commitlog.Log, entries []entry) {
	states, model := log.ProducerStates(), s.modelOf(in.tp)
	seen := append(make([]int64, 0, 16), record.NoProducerID)
	for at := len(entries) - 1; at >= 0; at-- {
		e := &entries[at]
		if e.isProducerReset() {
			return
		}
		if slices.Contains(seen, e.by.id) {
			continue
		}
		seen = append(seen, e.by.id)
		if s.isCompacted(in.tp.Topic) && (model == nil || e.offset < model.lastOf[e.by.id]) {
			continue // compaction may have removed the producer's later records
		}
		i := slices.IndexFunc(states, func(p commitlog.ProducerState) bool { return p.ProducerID == e.by.id })
		if i < 0 || states[i].Epoch != e.by.epoch || states[i].TxnStartOffset >= 0 != e.by.inTransaction ||
			!e.control && states[i].LastSequence != e.by.lastSequence {
			s.check(false, "I11: node %d, %s: %+v is the last of its producer, and the log remembers %+v", n.id, in.tp, *e, states)
		}
	}
}
