package partition

// This file is the replica's side of a mirror. The leader of a mirrored partition appends the source's
// batches as a follower would, with their offsets and leader epochs, and refuses other writes. Its
// own leader epoch is above all of those and appears in no batch. promotion.go ends that.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
	"barnabas/internal/base/topicref"
	"barnabas/internal/engine/diskspace"
	"barnabas/internal/mirrors"
)

// errMirrored refuses a write. Kafka refuses writes to its internal topics with this code, so no client
// retries it.
var errMirrored = fmt.Errorf("%.0wthe topic is a mirror of another cluster's, and read-only until it is promoted", kerr.InvalidTopicException)

// mirrorIn returns the znode of a request's mirrored topic, or nil.
func (m *Manager) mirrorIn(req *LeaderAndISR, o *LeaderAndISRPartition) *mirrors.Topic {
	if req.Mirrored == nil && m.cfg.MayBeMirrored != nil && m.cfg.MayBeMirrored(o.Topic) {
		return &mirrors.Topic{} // neither copied nor written to
	}
	if t := req.Mirrored[o.Topic]; t != nil && t.AppliesTo(topicref.TopicID(o.TopicID)) {
		return t
	}
	return nil
}

// isCopy reports whether the log may have only the source's batches in a leader epoch.
func isCopy(t *mirrors.Topic, leaderEpoch int32) bool {
	return t != nil && t.StateAt(leaderEpoch) != mirrors.Promoting
}

// refuseIfMirrored returns the error for a write or a deletion of records. The caller holds role.
func (p *Partition) refuseIfMirrored() error {
	switch {
	case !isCopy(p.role.mirror, p.state.leaderEpoch):
		return nil
	case p.role.mirror.State == mirrors.Promoting:
		return kerr.NotLeaderForPartition // until the controller has raised the leader epoch
	}
	return errMirrored
}

// endOffsetForEpoch is the log's, except that the leader of a copy also responds for the epochs up to
// its own, which the log lacks. Followers and consumers would take no result for a truncation.
func endOffsetForEpoch(log *commitlog.Log, epoch, copiedIn int32) (found int32, end int64, err error) {
	end = log.EndOffset() // read first: an append may start the requested epoch
	if latest, known := log.LatestEpoch(); epoch > copiedIn || known && epoch <= latest {
		return log.ServedEndOffsetForEpoch(epoch)
	} else if known {
		return latest, end, nil
	}
	return epoch, end, nil
}

// copiedIn returns the leader epoch if this replica leads a copy, or a former one without new batches,
// or else None. The caller holds role.
func (p *Partition) copiedIn() int32 {
	if p.state.role == roleLeader && (isCopy(p.role.mirror, p.state.leaderEpoch) || awaitsFirstBatch(p.role.log, p.state.leaderEpoch)) {
		return p.state.leaderEpoch
	}
	return None
}

// refusedFetch is a fetch after which the follower truncates its log.
type refusedFetch struct {
	connection uint64
	offset     int64
}

// isLateFetch reports whether a fetch from a copy is an earlier attempt of one that was refused. The
// leader may have copied those records since, with the same leader epoch, so the fetch looks valid,
// although the follower no longer has them. The caller holds role.
func (p *Partition) isLateFetch(req *FetchRequest, in *FetchPartition, refused bool) bool {
	p.state.Lock()
	defer p.state.Unlock()
	i := findRemote(p.state.remotes, req.ReplicaID)
	if i < 0 {
		return false
	}
	last := &p.state.remotes[i].refused
	if refused && req.Connection > last.connection {
		*last = refusedFetch{req.Connection, in.FetchOffset}
	}
	return req.Connection < last.connection && in.FetchOffset == last.offset
}

// realign gives up the records that a realignment names, before the replica leads. It follows
// meanwhile, so that nothing relies on what its followers had. The caller holds io for writing.
func (p *Partition) realign(log *commitlog.Log, o *LeaderAndISRPartition) error {
	latest, _ := log.LatestEpoch()
	end := log.EndOffset()
	r, found := o.Mirror.FindRealignment(o.Partition, end, latest)
	if !found || o.Mirror.StateAt(o.LeaderEpoch) != mirrors.Following {
		return nil
	}
	p.follow(o)
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	entry := p.m.cfg.Log.WithField("partition", p.tp.String())
	from, to := log.StartOffset(), r.To
	if r.Discard && to > end {
		entry.Infof("The copy ended at offset %d, and goes on at %d: the source has deleted the records before that, which no group needed", end, to)
		return log.TruncateFullyAndStartAt(to, None)
	}
	if to < end {
		from = beforeCompaction(log, to)
	}
	local := max(from, log.LocalStartOffset())
	kept, err := log.SetAside(from)
	if kept != "" && local < end {
		entry.Warnf("Keeping offsets %d to %d, which the source may not have, in %s; read them with 'barnabas log dump --records'", local, end-1, kept)
	}
	if err == nil && to < end && max(from, log.StartOffset()) < local {
		entry.Warnf("Offsets %d to %d, which the source may not have, are only in remote storage. Their objects stay until retention.ms has passed; "+
			"read those with 'barnabas log dump --records'. The partition is copied again from offset %d", from, local-1, log.StartOffset())
	}
	if err != nil {
		// The partition stops again, and the next realignment is another attempt.
		entry.WithError(err).Warnf("Cannot truncate the copy to offset %d", from)
	}
	if err != nil || to < end {
		return log.Err()
	}
	entry.Warnf("The copy ended at offset %d, and starts anew at %d: the source has deleted the records before that", end, to)
	return log.TruncateFullyAndStartAt(to, None)
}

// setAsideBeforeRestart keeps a follower's records if its leader has kept its own before it skipped
// deleted ones. Otherwise the last copy would have no replica. The caller holds truncating.
func (p *Partition) setAsideBeforeRestart(log *commitlog.Log) error {
	start, end := log.StartOffset(), log.EndOffset()
	if p.role.mirror == nil || start == end || log.Err() != nil {
		return nil
	}
	if !slices.ContainsFunc(p.role.mirror.Realignments, func(r mirrors.Realignment) bool {
		return r.Partition == p.tp.Partition && !r.Discard && end <= r.End && r.End < r.To
	}) {
		return nil
	}
	kept, err := log.SetAside(start)
	if kept != "" {
		p.m.cfg.Log.WithField("partition", p.tp.String()).Warnf(
			"Keeping offsets %d to %d, which the source has deleted, in %s; read them with 'barnabas log dump --records'", start, end-1, kept)
	}
	if commitlog.IsDamage(err) {
		return nil // no replica is left to repair from, so a retry would never end
	}
	return err
}

// missedRealignment reports whether a follower is truncated to offset because its leader gave up records.
// Only that takes committed ones. The checkpoints may lag after a crash, and the znode forgets it later.
func (p *Partition) missedRealignment(log *commitlog.Log, offset int64, leaderEpoch int32) bool {
	t, end := p.role.mirror, log.EndOffset()
	last, _ := log.LatestEpoch()
	if offset >= end || t == nil && !mirrors.PredatesPromotion(last, leaderEpoch) {
		return false
	}
	return offset < max(log.PresumedHighWatermark(), log.CleanedOffset()) || t != nil && slices.ContainsFunc(t.Realignments, func(r mirrors.Realignment) bool {
		return r.Partition == p.tp.Partition && r.To < min(r.End, end) && last <= r.Epoch
	})
}

// beforeCompaction returns where a copy is truncated that diverges at offset. For a compacted log
// that is its start. A cleaner may have replaced earlier records by the divergent ones, and their keys
// would have no value. The log cannot tell: it may have been fetched after another replica's cleaning.
func beforeCompaction(log *commitlog.Log, offset int64) int64 {
	if log.Config().CleanupCompact {
		return min(offset, log.StartOffset())
	}
	return offset
}

// MirroredLeader is a mirrored partition in one leader epoch in which this broker leads it. Its
// methods return ErrStale after that epoch. Only one goroutine at a time may change the log.
type MirroredLeader struct {
	p     *Partition
	Log   *commitlog.Log
	Epoch int32
	Topic *mirrors.Topic
}

// MirroredLeader returns nil unless the partition is mirrored and this broker leads it.
func (m *Manager) MirroredLeader(tp commitlog.TopicPartition) *MirroredLeader {
	p := m.lookup(tp)
	if p == nil {
		return nil
	}
	p.role.RLock()
	defer p.role.RUnlock()
	log, err := p.localLog(None, true)
	if err != nil || p.role.mirror == nil {
		return nil
	}
	return &MirroredLeader{p: p, Log: log, Epoch: p.state.leaderEpoch, Topic: p.role.mirror}
}

// Append appends whole batches of the source, whose leader epochs must be below l.Epoch.
func (l *MirroredLeader) Append(batches []byte) error {
	p, size := l.p, int64(len(batches))
	// The first batch of an empty log may begin below the log start offset.
	return l.change(l.Log.StartOffset() == l.Log.EndOffset(), func() error {
		dir, err := p.admitBytes(l.Log, size, diskspace.Records)
		if err != nil {
			return err
		}
		defer dir.Done(size)
		info, err := l.Log.AppendAsFollower(batches)
		p.countAppend(info.Bytes, info.Count, err)
		return err
	})
}

// deleteCopiedRecords deletes all records of a copy, which may have diverged from those that its leader
// or source has deleted. The end offset never falls meanwhile, or followers would truncate. The last
// leader epoch stays, to show a later truncation at the source, unless a transaction has to be
// forgotten: no marker may follow for it. The caller holds truncating.
func deleteCopiedRecords(log *commitlog.Log) error {
	end := log.EndOffset()
	log.SetHighWatermark(end)
	if _, err := log.AdvanceStartOffset(end, "the source's log start offset"); err != nil {
		return err
	}
	if err := log.CheckpointStartOffset(); err != nil || !hasOpenTransaction(log) {
		return err
	}
	return log.TruncateFullyAndStartAt(end, None)
}

func hasOpenTransaction(log *commitlog.Log) bool {
	return len(log.OpenTransactions()) > 0
}

// IsBlank reports whether the log has no record, and no open transaction of deleted ones.
func (l *MirroredLeader) IsBlank() bool {
	return l.Log.StartOffset() == l.Log.EndOffset() && !hasOpenTransaction(l.Log)
}

// StartAt empties the log and moves it to the source's log start offset. A log with records must be
// committed, and end there.
func (l *MirroredLeader) StartAt(offset int64) error {
	return l.change(true, func() error {
		if end := l.Log.EndOffset(); offset < end || l.Log.StartOffset() < end && (offset > end || l.Log.HighWatermark() < end) {
			return fmt.Errorf("the log of %s ends at offset %d, and cannot start at %d", l.p.tp, end, offset)
		}
		l.p.role.truncating.Lock()
		defer l.p.role.truncating.Unlock()
		if offset == l.Log.EndOffset() {
			return deleteCopiedRecords(l.Log)
		}
		return l.Log.TruncateFullyAndStartAt(offset, None)
	})
}

// DropEmptyEpoch forgets a leader epoch without records, which this cluster began before a failback.
func (l *MirroredLeader) DropEmptyEpoch() error {
	if epochs := l.Log.Epochs(); len(epochs) == 0 || epochs[len(epochs)-1].Start < l.Log.EndOffset() {
		return nil
	}
	return l.change(false, func() error { return l.Log.TruncateTo(l.Log.EndOffset()) })
}

// AdvanceStart raises the log start offset to the source's, or as far as the records are committed.
func (l *MirroredLeader) AdvanceStart(offset int64) error {
	return l.change(false, func() error {
		_, err := l.Log.AdvanceStartOffset(min(offset, l.Log.HighWatermark()), "the source's log start offset")
		return err
	})
}

// change runs an operation on the log, and tells followers and consumers. restarts means that it may
// set all of the log's offsets, one after the other.
func (l *MirroredLeader) change(restarts bool, operation func() error) error {
	p := l.p
	p.io.RLock()
	s, err := l.changeLocked(restarts, operation)
	p.io.RUnlock()
	if errors.Is(err, ErrStale) {
		return err
	}
	p.sessions.followers.markChanged()
	p.wakeFollowers()
	p.performActions(s)
	return err
}

func (l *MirroredLeader) changeLocked(restarts bool, operation func() error) (s actions, err error) {
	p := l.p
	if log, err := p.localLog(l.Epoch, true); err != nil || log != l.Log || l.Topic.StateAt(l.Epoch) != mirrors.Following {
		return s, ErrStale
	}
	if restarts {
		p.state.Lock()
		p.state.restarting = true
		p.state.Unlock()
	}
	err = operation()
	high := l.Log.HighWatermark()
	p.state.Lock()
	defer p.state.Unlock()
	if p.state.restarting = false; high > p.state.hw.Offset {
		p.state.hw, s.highWatermark = commitlog.Position{Offset: high, SegmentBase: -1}, true
	}
	s.highWatermark = p.state.maybeRaiseHighWatermark(p.m.cfg.Now(), l.Log.EndPosition(), l.Log.Config().MinInsync) || s.highWatermark
	p.applyStep(l.Log, &s)
	return s, err
}
