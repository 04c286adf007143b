package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// ProducerReplay derives the producer state inside a remote segment, from the snapshot at the end
// of the previous one.
type ProducerReplay struct{ state producerstate.State }

// NewProducerReplay starts from a producer snapshot, or without producers if snapshot is nil.
func NewProducerReplay(snapshot []byte) (*ProducerReplay, error) {
	r := &ProducerReplay{}
	if snapshot == nil {
		return r, nil
	}
	if err := r.state.Load(producerstate.InMemory(snapshot), 0, producerstate.KeepAll); err != nil {
		return nil, fmt.Errorf("producer snapshot: %w", err)
	}
	return r, nil
}

// Apply replays the next batch, which is whole, verified and in format v2.
func (r *ProducerReplay) Apply(b record.Batch) error {
	var c producerstate.Change
	if err := r.state.Plan(&c, b, producerstate.Position(offsetOnly(b.BaseOffset())), producerstate.Replication); err != nil {
		return err
	}
	r.state.Apply(&c, b.NextOffset())
	r.state.Committed(b.NextOffset())
	return nil
}

// FirstOpen returns the first offset of the oldest open transaction.
func (r *ProducerReplay) FirstOpen() (int64, bool) {
	first, open := r.state.FirstUnstable()
	return first.Offset, open
}

// OpenOffsets returns the first offset of each open transaction, in the order of the producer ids.
func (r *ProducerReplay) OpenOffsets() (offsets []int64) {
	for _, p := range r.state.InTransaction() {
		offsets = append(offsets, p.TxnStart)
	}
	return offsets
}

// Snapshot returns the state as a producer snapshot.
func (r *ProducerReplay) Snapshot() []byte { return r.state.View().Snapshot() }

// RestartFromRemote removes all records and lets a tiered log continue at offset next, the end of a
// remote segment. start is the leader's log start offset. epochCheckpoint and producerSnapshot are
// the remote segment's; if one is invalid, the log does not change. The caller prevents appends.
//
// The log is first emptied at start. Then the epochs and the snapshot are written, and one rename
// moves the empty segment to next. So a crash never leaves a log at next without that state.
func (l *Log) RestartFromRemote(next, start int64, epochCheckpoint, producerSnapshot []byte) error {
	if !l.tiered() || start < 0 {
		return fmt.Errorf("cannot restart %s from remote storage with log start offset %d and remote.storage.enable=%t",
			l.tp, start, l.Config().Tiered)
	}
	epochs, err := leaderepoch.Parse(epochCheckpoint)
	if err != nil {
		return fmt.Errorf("the remote leader epoch checkpoint of %s at offset %d: %w", l.tp, next, err)
	}
	var producers producerstate.State
	if err := producers.Load(producerstate.InMemory(producerSnapshot), next, producerstate.KeepAll); err != nil {
		return fmt.Errorf("the remote producer snapshot of %s at offset %d: %w", l.tp, next, err)
	}
	if err := l.TruncateFullyAndStartAt(start, noOffset); err != nil || next <= start {
		return err
	}
	if err := errors.Join(l.syncCreation(), l.CheckpointStartOffset()); err != nil {
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.EndOffset() != start {
		return errors.Join(l.Err(), errLogChanged)
	}
	if producers.Len() > 0 {
		if err := l.presumeRemoteArrivalsLocked(next); err != nil {
			return l.parent.Fail(err)
		}
	}
	epochs, _ = epochs.TruncateEnd(next)
	epochs, _ = epochs.TruncateStart(start)
	l.epochs.Store(&epochs)
	l.recordEpochs(epochs, next)
	err = errors.Join(l.tier.markTiered(), l.ledger.Sync(),
		logdir.ReplaceFile(l.env.fs, l.Dir(), snapshotName(next), producerSnapshot))
	if err == nil {
		err = l.tier.moveEmptySegmentLocked(next)
	}
	if err != nil {
		return l.parent.Fail(err)
	}
	l.mu.snapshots = []int64{next}
	producers.Verifications = l.mu.producers.Verifications
	l.mu.producers = producers
	l.updateUnstableLocked()
	return nil
}

// moveEmptySegmentLocked durably gives the log's only segment, which is empty, a new base offset.
func (lt *localTier) moveEmptySegmentLocked(base int64) error {
	l := lt.l
	old := l.active()
	old.CloseWhenIdle()
	if err := l.env.fs.Rename(l.segmentPath(old.Base, fileformat.LogSuffix), l.segmentPath(base, fileformat.LogSuffix)); err != nil {
		return err
	}
	s, err := segment.Create(&l.files, base, l.env.nowMs())
	if err != nil {
		return err
	}
	s.Jitter = jitter(l.tp, base, l.Config())
	for _, suffix := range fileformat.SegmentSuffixes {
		if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(old.Base, suffix)); err != nil {
			return err
		}
	}
	if err := l.env.fs.SyncDir(l.Dir()); err != nil {
		return err
	}
	end := Position{base, base, 0}
	l.truncations.Add(1)
	l.offsetsMu.Lock()
	defer l.offsetsMu.Unlock()
	l.setSegments([]*segment.Segment{s})
	l.end.Store(&end)
	l.highWatermarkPos.Store(&end)
	return nil
}

// LacksFirstSnapshot returns the base offset of the first local segment, and whether the producer
// snapshot there is lost although earlier records are in remote storage. The local batches do not
// show which transactions were open at that offset, so the transaction indexes may lack aborts.
// Until RestoreFirstSnapshot, the log neither lists these aborts nor uploads, deletes or copies a
// segment.
func (l *Log) LacksFirstSnapshot() (base int64, lost bool) {
	base = l.segmentList()[0].Base
	if !l.Config().Tiered || base <= l.StartOffset() || l.tier.snapshotSeen.Load() == base {
		return base, false
	}
	if err := segment.CheckSnapshot(l.env.fs, l.Dir(), base); err != nil {
		return base, true
	}
	l.tier.snapshotSeen.Store(base)
	return base, false
}

// checkFirstSnapshot returns a retriable error while LacksFirstSnapshot is true.
func (lt *localTier) checkFirstSnapshot() error {
	if base, lost := lt.l.LacksFirstSnapshot(); lost {
		return lt.l.damage.Retriable(fmt.Errorf("the producer snapshot at offset %d is lost, and is being restored from remote storage", base))
	}
	return nil
}

// RestoreFirstSnapshot writes the snapshot at base that LacksFirstSnapshot has reported. If it has
// open transactions, or producers that the log has forgotten, the producer state and the
// transaction indexes are then derived again.
func (l *Log) RestoreFirstSnapshot(f TierFacts, base int64, snapshot []byte) error {
	replay, err := NewProducerReplay(snapshot)
	if err != nil {
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if first, lost := l.LacksFirstSnapshot(); !lost || first != base || !l.tier.describesLocked(f) {
		return nil
	}
	forgotten := false
	for p := range replay.state.View().All() {
		_, known := l.mu.producers.Get(p.ID)
		forgotten = forgotten || !known
	}
	if _, open := replay.FirstOpen(); open || forgotten {
		l.damage.MarkProducerStateStale(&producerstate.State{End: l.StartOffset()})
		if err := l.saveDamageLocked(); err != nil {
			return err
		}
	}
	if err := logdir.ReplaceFile(l.env.fs, l.Dir(), snapshotName(base), snapshot); err != nil {
		return l.fail(err)
	}
	if !slices.Contains(l.mu.snapshots, base) {
		l.mu.snapshots = slices.Insert(l.mu.snapshots, 0, base)
	}
	l.env.log.WithField("partition", l.tp.String()).Warnf("Restored the lost producer snapshot at offset %d from remote storage", base)
	l.queueForAllTasks()
	return nil
}

// restart empties a future log and lets it begin where the local part of the current log does.
func (f logMove) restart() error {
	l, current := f.l, f.current
	start, local := current.StartOffset(), current.LocalStartOffset()
	if local <= start {
		return l.TruncateFullyAndStartAt(start, noOffset)
	}
	if err := current.tier.checkFirstSnapshot(); err != nil {
		return fmt.Errorf("waiting for a repair: %v", err) // a wrapped storage error would abort the move
	}
	l.tier.wasTiered.Store(true)
	current.flushMu.Lock() // keeps retention from deleting the snapshot
	local = current.segmentList()[0].Base
	snapshot, err := current.tier.snapshotAt(local)
	current.flushMu.Unlock()
	if err != nil {
		return current.readError(err)
	}
	return l.RestartFromRemote(local, start, current.epochList().Encode(), snapshot)
}
