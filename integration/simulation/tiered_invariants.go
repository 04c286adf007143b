package simulation

import (
	"fmt"
	"slices"
	"time"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// The invariants of tiered storage (I21, I22). A replica's reading (reading.go) begins with its
// remote records, so the invariants on committed records, leader epochs and producer state cover
// these too.

func (p *remotePartition) tp() topicref.TopicPartition {
	return topicref.TopicPartition{Topic: p.id.Topic, Partition: p.id.Index}
}

func (t *tiers) topicIsGone(p *remotePartition) bool {
	a, _, ok := t.s.topicNode(p.id.Topic)
	return !ok || a.ID != p.id.TopicID
}

// isEmpty reports whether a partition has no objects, and all its segments are recorded as deleted.
func (p *remotePartition) isEmpty() bool {
	for _, state := range p.states {
		if state != tier.DeleteFinished {
			return false
		}
	}
	return len(p.objects) == 0
}

// reinspect checks a partition's replicas after remote storage has lost a segment.
func (t *tiers) reinspect(p *remotePartition) {
	t.s.rereads = true
	t.s.inspectPartition(t.s.incarnation(p.tp()))
	t.s.rereads = false
}

// batches returns the batches from offset from to offset to that one finished segment has
// with the log's leader epochs. It returns nil if no segment has offset from.
func (p *remotePartition) batches(log *commitlog.Log, from, to int64) (found []byte) {
	for _, o := range p.objects {
		if o.batches[0].base > from || o.batches[len(o.batches)-1].next <= from || o.indexes == nil || p.states[o.id] != tier.CopyFinished {
			continue
		}
		first := slices.IndexFunc(o.batches, func(b batchInfo) bool { return b.next > from })
		for _, b := range o.batches[first:] {
			if epoch, _ := log.EpochAt(b.next - 1); b.next > to || epoch != b.epoch {
				break
			}
			if batches := o.records[o.batches[first].pos:b.end]; len(batches) > len(found) {
				found = batches
			}
		}
	}
	return found
}

// firstRequired returns the first offset that a log must have, locally or remotely. A replica's log
// start offset may lag behind that of a leader, which has then deleted the remote records between.
func (s *Sim) firstRequired(log *commitlog.Log) int64 {
	start, local := log.StartOffset(), log.LocalStartOffset()
	if local == start {
		return start
	}
	return max(start, min(local, s.history(s.incarnation(log.TP())).deleted))
}

// readRemote returns the next batches of a log below its local start offset, which must exist
// (I21).
func (b *broker) readRemote(log *commitlog.Log, at int64) ([]byte, error) {
	s, id := b.n.s, partitionOf(log)
	if log.TopicID().IsZero() { // after damage, until the next LeaderAndIsr request restores it
		id.TopicID = b.n.idsBeforeDamage[log.TP()]
	}
	if batches := s.tiers.partition(id).batches(log, at, log.LocalStartOffset()); batches != nil {
		return batches, nil
	}
	s.check(b.n.awaitsRepair(log), "I21: node %d has offset %d of %s neither locally nor in remote storage: %s, leader epochs %v",
		b.n.id, at, log.TP(), logOffsets{log}, log.Epochs())
	return nil, errNoObject
}

// mayLackRemoteState reports whether a tiered log has not been compared with remote storage yet. Only
// then does a broker notice that the first segment or the earliest leader epochs were lost. It is
// also true while the first producer snapshot is being restored from there.
func (b *broker) mayLackRemoteState(log *commitlog.Log) bool {
	_, noSnapshot := log.LacksFirstSnapshot()
	return log.Config().Tiered && (b.tiering.tasks[log] == nil || !b.tiering.tasks[log].followed || noSnapshot)
}

// checkRetention checks that retention.ms or retention.bytes allows a leader to advance the log
// start offset (I22), and adds the deletion to the partition's history.
func (k *tierTask) checkRetention(l tier.Log, start, now int64) {
	if k.topicIsGone(k.remote) {
		return
	}
	h := k.s.history(k.s.incarnation(k.remote.tp()))
	var left, newest int64
	for at := max(l.Start, h.deleted); at < l.End; {
		batches := k.remote.batches(k.log, at, l.End)
		if batches == nil {
			for _, local := range l.Sealed {
				if local.End > max(at, start) {
					left += local.Size
				} else if local.End > at {
					newest = max(newest, local.MaxTimestamp)
				}
			}
			k.s.check(at >= start || l.CopyDisabled, "I22: node %d deletes offset %d of %s, which remote storage does not have", k.b.n.id, at, k.remote.id)
			break
		}
		for len(batches) > 0 {
			var b record.Batch
			if b, batches, _ = record.Next(batches); b.BaseOffset() < start {
				newest = max(newest, b.MaxTimestamp())
			} else {
				left += int64(len(b))
			}
			at = b.NextOffset()
		}
	}
	// The size of a segment that is partly below the start offset or partly abandoned is an
	// estimate.
	tooBig := l.RetentionBytes >= 0 && left+l.ActiveBytes+int64(k.plain.SegmentBytes) >= l.RetentionBytes
	outlastsRun := l.RetentionMs == simRetention.Milliseconds() && !(l.CopyDisabled && k.b.space.Full(dataDir))
	k.s.check(start <= h.deleted || tooBig || l.RetentionMs >= 0 && newest <= now-l.RetentionMs && !outlastsRun,
		"I22: node %d deletes the offsets of %s below %d, of which the newest is %d ms old, and keeps %d bytes",
		k.b.n.id, k.remote.id, start, now-newest, left+l.ActiveBytes)
	h.deleted = max(h.deleted, start)
}

// allowAbandonedExpiry accepts that retention.ms deletes a segment that an unclean election has
// abandoned, although a replica that has yet to truncate its log still counts on it.
func (k *tierTask) allowAbandonedExpiry(l tier.Log, s tier.Segment, now int64) {
	h := k.s.history(k.s.incarnation(k.remote.tp()))
	if h.lossy && !k.topicIsGone(k.remote) && l.RetentionMs >= 0 && s.MaxTimestamp <= now-l.RetentionMs {
		h.deleted = max(h.deleted, s.End)
	}
}

// planBacklogRead makes a consumer read the remote records of a random replica.
func (s *Sim) planBacklogRead() {
	if s.tiers == nil || s.faultsOver {
		return
	}
	s.w.schedule(s.w.between(100*time.Millisecond, 500*time.Millisecond), func() {
		s.planBacklogRead()
		tp, ok := s.somePartition()
		in, n := s.incarnation(tp), pick(s.w, s.nodes)
		a, exists := s.exists(in)
		log := n.broker.logOf(tp, a.ID)
		if !ok || !exists || log == nil || log.LocalStartOffset() == log.StartOffset() {
			return
		}
		c := &consumer{s: s, at: map[incarnation]int64{in: log.StartOffset() + s.w.rand.Int64N(log.LocalStartOffset()-log.StartOffset())}}
		for i := range time.Duration(6) {
			n.later(i*25*time.Millisecond, func() {
				if _, exists := s.exists(in); exists && n.broker.epoch != 0 && !n.broker.failed && n.broker.logOf(tp, a.ID) == log {
					c.fetch(n, in)
				}
			})
		}
	})
}

// converged returns an error unless remote storage has what the leaders need and nothing else
// (I22), and a consumer can read every tiered replica from its start to its end (I21).
func (t *tiers) converged() error {
	if t == nil {
		return nil
	}
	for _, p := range t.partitions {
		if err := t.leftOver(p); err != nil {
			return err
		}
	}
	for _, p := range t.partitions {
		in := t.s.incarnation(p.tp())
		a, _ := t.s.exists(in)
		for _, id := range a.Partitions[p.id.Index].Replicas {
			if t.topicIsGone(p) {
				break
			}
			n := t.s.nodes[id-1]
			log := n.broker.logOf(in.tp, a.ID)
			c := &consumer{s: t.s, at: map[incarnation]int64{in: log.StartOffset()}}
			for c.at[in] < log.EndOffset() {
				before := c.at[in]
				if c.fetch(n, in); c.at[in] == before && !n.broker.tiering.download() {
					return fmt.Errorf("I21: node %d does not serve offset %d of %s: %s", id, before, p.id, logOffsets{log})
				}
			}
		}
	}
	return t.s.broken
}

func (t *tiers) leftOver(p *remotePartition) error {
	if t.topicIsGone(p) {
		if !p.isEmpty() {
			return fmt.Errorf("I22: %s is deleted, and has %d objects or live segments", p.id, len(p.objects))
		}
		return nil
	}
	_, log := t.s.leaderOf(p.tp())
	if log == nil {
		return fmt.Errorf("%s has no leader", p.id)
	}
	c := log.Config()
	if c.RemoteDropped && !p.isEmpty() {
		return fmt.Errorf("I22: %s is no longer tiered, and has %d objects or live segments", p.id, len(p.objects))
	}
	// The segments of a history that an unclean election has abandoned stay until they expire.
	abandoned := func(o *object) bool {
		last := o.batches[len(o.batches)-1]
		epoch, _ := log.EpochAt(max(last.next-1, log.StartOffset()))
		return t.s.history(t.s.incarnation(p.tp())).lossy && (epoch != last.epoch || last.next > log.EndOffset())
	}
	facts := log.TierFacts()
	for _, o := range p.objects {
		state, end := p.states[o.id], o.batches[len(o.batches)-1].next
		// An earlier leader's unfinished upload stays until finished segments cover it. Replicas roll at
		// different offsets, so this leader may still have its last records in the active segment.
		waits := end > max(facts.Active.Base, facts.Start) || c.CopyDisabled && end > facts.Start
		if state == tier.CopyStarted && waits && t.partition(partitionOf(log)).batches(log, end-1, end) == nil {
			continue
		}
		if state > tier.CopyFinished || (state == tier.CopyStarted || end <= log.StartOffset()) && !abandoned(o) {
			return fmt.Errorf("I22: segment %s of %s, which ends at %d, is left over in state %d: %s", o.id, p.id, end, state, logOffsets{log})
		}
	}
	for _, sealed := range facts.Sealed {
		if c.Tiered && !c.CopyDisabled && t.partition(partitionOf(log)).batches(log, sealed.Next-1, sealed.Next) == nil {
			return fmt.Errorf("I22: the segment of %s at offset %d is not uploaded: %s", p.id, sealed.Base, logOffsets{log})
		}
	}
	return nil
}
