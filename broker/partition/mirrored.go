package partition

// This file is the interface through which a mirror writes to the partitions that this broker leads.
// mirror_rules.go says how those partitions differ from ordinary ones.

import (
	"errors"
	"fmt"

	"barnabas/broker/diskspace"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// MirroredLeader is a mirrored partition in one leader epoch in which this broker leads it. Its
// methods return ErrStale after that epoch. Only one goroutine at a time may change the log.
type MirroredLeader struct {
	p     *Partition
	Log   *commitlog.Log
	Epoch int32
	Topic *mirrorstate.Topic
}

// MirroredLeader returns nil unless the partition is mirrored and this broker leads it.
func (m *Manager) MirroredLeader(tp topicref.TopicPartition) *MirroredLeader {
	p := m.lookup(tp)
	if p == nil {
		return nil
	}
	p.role.RLock()
	defer p.role.RUnlock()
	log, err := p.localLog(None, true)
	if err != nil || p.role.mirrorRules.mirror == nil {
		return nil
	}
	return &MirroredLeader{p: p, Log: log, Epoch: p.state.leaderEpoch, Topic: p.role.mirrorRules.mirror}
}

// Append appends whole batches of the source, whose leader epochs must be below l.Epoch.
func (l *MirroredLeader) Append(batches []byte) error { return l.AppendFetched(batches, 0) }

// AppendFetched is Append for batches that come with the source's FetchResult.ArrivedMs.
func (l *MirroredLeader) AppendFetched(batches []byte, arrivedMs int64) error {
	p, size := l.p, int64(len(batches))
	// The first batch of an empty log may begin below the log start offset.
	return l.change(l.Log.StartOffset() == l.Log.EndOffset(), func() error {
		dir, err := p.admitBytes(l.Log, size, diskspace.Records)
		if err != nil {
			return err
		}
		defer dir.Done(size)
		info, err := l.Log.AppendFetched(batches, arrivedMs)
		p.countAppend(info.Bytes, info.Count, err)
		return err
	})
}

// deleteMirroredRecords deletes all records, which may have diverged from those that the leader
// or source has deleted. The end offset never falls meanwhile, or followers would truncate. The last
// leader epoch stays, to show a later truncation at the source, unless a transaction has to be
// forgotten: no marker may follow for it. The caller holds truncating.
func deleteMirroredRecords(log *commitlog.Log) error {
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

// SetSourceDeleted notes whether the source has responded that it has no such topic, which lets
// retention apply. A change of role resets that.
func (l *MirroredLeader) SetSourceDeleted(deleted bool) {
	l.Log.ChangePolicy(func(p *commitlog.Policy) { p.SourceDeleted = deleted })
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
			return deleteMirroredRecords(l.Log)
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
	if log, err := p.localLog(l.Epoch, true); err != nil || log != l.Log || l.Topic.StateAt(l.Epoch) != mirrorstate.Following {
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
