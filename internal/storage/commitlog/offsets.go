package commitlog

import (
	"time"

	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// A log's offsets: log start offset, last stable offset, high watermark, log end offset and
// recovery point.

// StartOffset is the first offset that may be read. In a tiered log it may be in remote storage;
// see LocalStartOffset.
func (l *Log) StartOffset() int64 { return l.start.Load() }

func (l *Log) setStart(offset int64) {
	l.start.Store(offset)
	l.recordStart(offset)
	l.queueForAllTasks()
	if owner := l.Policy().Owner; owner != nil {
		owner.StartMoved()
	}
}

func (l *Log) recordStart(offset int64) {
	l.ledger.Edit(func(s *ledger.State) {
		s.Start = offset
		s.Epochs, _ = s.Epochs.TruncateStart(offset)
	})
}

// EndOffset is the offset that the next record will get.
func (l *Log) EndOffset() int64 { return l.end.Load().Offset }

// EndPosition returns the position of EndOffset.
func (l *Log) EndPosition() Position { return *l.end.Load() }

// LastModified is when the active segment was last written to.
func (l *Log) LastModified() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.UnixMilli(l.active().Modified)
}

// HighWatermark is the offset below which everything is committed, as far as this replica knows.
func (l *Log) HighWatermark() int64 { return l.highWatermarkPos.Load().Offset }

// PresumedHighWatermark is HighWatermark, except for a compacted log that ended below its
// checkpointed high watermark when it was loaded. Such a log is committed up to its end after a power
// failure, but not if the checkpoint is damaged or the log is an older copy. So the cleaner and
// consumers wait for a leader's high watermark, while elections and the quarantine use this one.
func (l *Log) PresumedHighWatermark() int64 { return max(l.HighWatermark(), l.presumedHigh.Load()) }

// HighWatermarkPosition returns the position of HighWatermark, looking it up if necessary.
func (l *Log) HighWatermarkPosition() Position { return l.resolvePosition(&l.highWatermarkPos) }

// retainedHighWatermark is HighWatermark, without the offsets that a truncation under way may remove.
func (l *Log) retainedHighWatermark() int64 {
	if end := l.truncatingTo.Load(); end != nil {
		return min(l.HighWatermark(), *end)
	}
	return l.HighWatermark()
}

// highWatermarkToCheckpoint returns the high watermark to write to the checkpoint.
func (l *Log) highWatermarkToCheckpoint() int64 {
	high := l.retainedHighWatermark()
	// A start takes a committed batch for damaged if the ledger lacks its leader epoch.
	if s, synced := l.ledger.State(), l.ledger.Synced(); s != synced {
		high = s.Epochs.AgreeUntil(synced.Epochs, max(s.Start, s.Restart, synced.Start), high)
	}
	if l.EndOffset() != l.recovered.EndOffset {
		// The log was appended to or truncated since its recovery, so the checkpoint need not
		// preserve the high watermark from before the crash.
		return high
	}
	return max(high, l.committedBeforeLoss.Load())
}

// SetHighWatermark sets the high watermark, clamped to LocalStartOffset and EndOffset, and returns
// the new value.
func (l *Log) SetHighWatermark(offset int64) int64 {
	return l.SetHighWatermarkPosition(offsetOnly(offset))
}

// SetHighWatermarkPosition is like SetHighWatermark, but with a known position, which saves readers
// a lookup.
func (l *Log) SetHighWatermarkPosition(p Position) int64 {
	l.clearCommittedBeforeLoss()
	l.offsetsMu.Lock()
	if p.SegmentBase != l.end.Load().SegmentBase {
		// The caller may have kept p while its segment was rewritten, as after damage. Consumers would
		// then read up to a byte that is beyond the high watermark.
		p = offsetOnly(p.Offset)
	}
	l.setHighWatermarkLocked(p)
	l.presumedHigh.Store(0)
	high := l.highWatermarkPos.Load().Offset
	l.offsetsMu.Unlock()
	if l.hasUnreplicatedTxns.Load() {
		l.mu.Lock()
		l.updateUnstableLocked()
		l.mu.Unlock()
	}
	return high
}

func (l *Log) clearCommittedBeforeLoss() {
	if l.committedBeforeLoss.Load() != 0 {
		l.committedBeforeLoss.Store(0)
		l.queueForAllTasks()
	}
}

func (l *Log) setHighWatermarkLocked(p Position) {
	if end := l.end.Load(); p.Offset >= end.Offset {
		p = *end
	} else if start := l.LocalStartOffset(); p.Offset < start {
		p = offsetOnly(start)
	}
	if old := l.highWatermarkPos.Load(); old == nil || *old != p && (old.Offset != p.Offset || p.SegmentBase >= 0) {
		l.highWatermarkPos.Store(&p)
		l.queueForAllTasks()
	}
}

// LastStableOffset is the offset below which every transaction is complete and everything is
// committed.
func (l *Log) LastStableOffset() int64 {
	// Read the high watermark first: a transaction that starts afterwards has offsets above it.
	high := l.HighWatermark()
	if u := l.firstUnstable.Load(); u != nil && u.Offset < high {
		return u.Offset
	}
	return high
}

// LastStablePosition returns the position of LastStableOffset.
func (l *Log) LastStablePosition() Position {
	high := l.HighWatermarkPosition()
	if u := l.firstUnstable.Load(); u != nil && u.Offset < high.Offset {
		return l.resolvePosition(&l.firstUnstable)
	}
	return high
}

// updateUnstableLocked brings the first unstable offset up to date with the producers and the high
// watermark.
func (l *Log) updateUnstableLocked() {
	defer l.queueForAllTasks()
	l.publishProducerUsageLocked() // all code that replaces the producer state ends here
	p := &l.mu.producers
	p.Committed(l.HighWatermark())
	l.hasUnreplicatedTxns.Store(len(p.Unreplicated) > 0)
	oldest, ok := p.FirstUnstable()
	if !ok {
		l.firstUnstable.Store(nil)
		return
	}
	first := Position(oldest)
	if start := l.start.Load(); first.Offset < start {
		first = offsetOnly(start)
	}
	if old := l.firstUnstable.Load(); old == nil || *old != first && (old.Offset != first.Offset || first.SegmentBase >= 0) {
		l.firstUnstable.Store(&first)
	}
}

// RecoveryPoint is the offset below which everything is known to be on disk.
func (l *Log) RecoveryPoint() int64 { return l.recoveryPoint.Load() }

// recoveryPointToCheckpoint returns the recovery point to write to the checkpoint. Recovery checks
// the segment that contains that offset and trusts all earlier segments, including their indexes.
// Flush syncs the active segment's batches but not its indexes. So the result stays below a
// segment's end offset until its indexes are synced. Otherwise, after a roll and a power failure,
// recovery would trust indexes that were never synced.
func (l *Log) recoveryPointToCheckpoint() int64 {
	point := l.RecoveryPoint()
	if point == l.recoveredPoint && point < l.recovered.EndOffset && l.truncations.Load() == 0 {
		return point // it was checkpointed as it is, and must not fall with each restart
	}
	if p := l.resumePoint.Load(); p != nil && p.Offset == point {
		return point // the indexes are synced as a roll at this offset would leave them
	}
	list := l.segmentList()
	s := list[segment.Floor(list, point-1)]
	// An empty segment has no indexes. If it stands in for a lost one, a recovery point inside it
	// would make recovery truncate the log there.
	if s.Base < point && s.Size.Load() > 0 && !s.IndexSynced.Load() {
		return point - 1
	}
	return point
}
