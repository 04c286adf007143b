package commitlog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Truncating a log: at its end (a follower that diverged), at its start (DeleteRecords, retention),
// or fully.
//
// All derived state is truncated with it: indexes, leader epochs, producer state (from the newest
// remaining snapshot and a replay), high watermark and recovery point. log start offset <= high
// watermark <= log end offset holds at every step (H09).

// TruncateTo removes every batch that holds an offset at or above offset. If offset is below the
// local segments of a tiered log, the log restarts empty at its log start offset.
func (l *Log) TruncateTo(offset int64) error {
	_, err := l.truncateTo(offset, 0, eviction.Truncated)
	return err
}

// truncateTo truncates the log at offset. If it removes records below keepBelow, it saves all
// removed records in a quarantine directory and returns that path.
func (l *Log) truncateTo(offset int64, keepBelow int64, cause eviction.Cause) (kept string, err error) {
	defer func() {
		if l.truncatingTo.Swap(nil) != nil {
			l.queueForAllTasks() // the high watermark's checkpoint may rise again
		}
	}()
	if kept, err = l.truncateFiles(offset, keepBelow, cause); err != nil {
		return kept, err
	}
	return kept, l.checkpointAboveGaps()
}

// truncateFiles is truncateTo, except that a new offset gap at the log's end is not durable yet.
func (l *Log) truncateFiles(offset int64, keepBelow int64, cause eviction.Cause) (kept string, err error) {
	if err := l.Err(); err != nil {
		return "", err
	}
	if offset < 0 {
		return "", fmt.Errorf("%w: cannot truncate %s to offset %d", kerr.OffsetOutOfRange, l.tp, offset)
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return "", err
	}
	// After a crash, the log may end with the last batch that is left, and so below a compacted offset.
	// Recovery would report a loss if a checkpoint were above that batch.
	var batchesEnd int64
	if offset < l.EndOffset() {
		var base int64
		base, batchesEnd, err = l.truncationPoint(offset)
		if err == nil {
			err = l.segmentList()[segment.Floor(l.segmentList(), offset)].LoadForAppend()
		}
		if err != nil {
			return "", l.fail(err)
		}
		if max(base, l.StartOffset()) < keepBelow {
			if kept, err = l.rewriter.keepTruncated(base, cause); err != nil {
				return "", err
			}
		}
		if err := l.saveArrivalsIfClockIsBehind(l.env.nowMs()); err != nil {
			return kept, l.fail(err)
		}
		if kept == "" { // else the high watermark must make a retry after a crash keep the records too
			l.truncatingTo.Store(&batchesEnd)
		}
		if err := l.lowerRecoveryPoint(batchesEnd); err != nil {
			return kept, err
		}
	}
	before := l.truncations.Load()
	l.mu.Lock()
	err = l.truncateLocked(offset, kept)
	l.mu.Unlock()
	if l.truncations.Load() == before {
		return kept, l.fail(err)
	}
	if err != nil {
		return kept, l.parent.Fail(err)
	}
	l.truncatingTo.Store(&batchesEnd)
	if err := l.syncTruncation(); err != nil {
		return kept, err
	}
	return kept, l.rollInGap()
}

// truncationPoint returns the first offset of the batch that holds offset, or offset when there is none.
// batchesEnd is lower if an offset gap precedes that: it is where the gap begins in that segment.
func (l *Log) truncationPoint(offset int64) (base, batchesEnd int64, err error) {
	logEnd, list := *l.end.Load(), l.segmentList()
	i := segment.Floor(list, offset)
	s := list[i]
	f, err := s.Open()
	if err != nil {
		return 0, 0, err
	}
	defer s.File.Release()
	r := l.readOf(list, i, f, offset, logEnd)
	e, pos, err := s.Locate(f, offset, r.size)
	found := err == nil
	if !found && err != io.EOF {
		return 0, 0, err
	}
	// Check the batches up to here: a damaged base offset must not decide where the log ends.
	if batchesEnd, err = r.checkBefore(min(pos+e.Size, r.size)); err != nil || !found {
		return offset, min(offset, batchesEnd), err
	}
	first, err := s.FirstOffset(f, e, pos, l.env.storedLimits)
	if err != nil {
		return 0, 0, err
	}
	base = min(offset, first)
	batchesEnd, err = r.checkBefore(pos)
	return base, min(base, batchesEnd), err
}

// lowerRecoveryPoint lowers and checkpoints the recovery point before a truncation: a power failure
// during it leaves unsynced indexes, which recovery must check.
func (l *Log) lowerRecoveryPoint(offset int64) error {
	l.offsetsMu.Lock()
	l.recoveryPoint.Store(min(l.RecoveryPoint(), offset))
	l.offsetsMu.Unlock()
	l.dropResumePointAbove(offset)
	l.queueForAllTasks()
	return l.env.checkpointLowered(l)
}

// truncateLocked truncates the log at offset. Segments that are removed whole are moved to the
// directory kept, unless that is "".
func (l *Log) truncateLocked(offset int64, kept string) error {
	if offset >= l.EndOffset() {
		// No batch is removed, but a leader that wrote nothing may have left a leader epoch entry
		// at the log end. Drop it, since it would contradict the next leader's batches (H06).
		l.setEpochs(l.epochList().TruncateEnd(l.EndOffset()))
		return nil
	}
	defer l.queueForAllTasks()
	list := l.segmentList()
	if offset < list[0].Base {
		l.truncations.Add(1)
		if err := errors.Join(l.ledger.Forget(0, never), l.quarantine.Move(segment.NewestFirst(list), kept)); err != nil {
			return err
		}
		if l.tiered() {
			// The producer state at offset is unknown, and the log start offset must not rise. The
			// follower fetches from that start offset, and so restarts from remote storage.
			offset = min(offset, l.StartOffset())
		}
		return l.truncateFullyLocked(offset, offset)
	}
	keep := list[:segment.Floor(list, offset)+1]
	last := keep[len(keep)-1]
	if err := l.loadAbortedLocked(last); err != nil {
		return err
	}
	f, err := last.Open()
	if err != nil {
		return err
	}
	defer last.File.Release()
	first := offset
	e, pos, err := last.Locate(f, offset, last.Size.Load())
	switch {
	case err == io.EOF:
		// The offset is in a gap at the segment's end, so none of its batches is removed.
		pos = last.Size.Load()
	case err != nil:
		return err
	default:
		if first, err = last.FirstOffset(f, e, pos, l.env.storedLimits); err != nil {
			return err
		}
	}
	end := min(offset, max(first, last.Base))
	if err := l.ledger.Forget(last.Base, never); err != nil {
		return err
	}
	l.truncations.Add(1)
	l.lowerEndOffset(Position{end, last.Base, pos})
	if len(keep) < len(list) {
		rest := list[len(keep):]
		shorter := keep[:len(keep):len(keep)]
		l.setSegments(shorter)
		if err := l.quarantine.Move(segment.NewestFirst(rest), kept); err != nil {
			return err
		}
		if err := l.discardLocked(segment.NewestFirst(rest)); err != nil {
			return err
		}
	}
	if err := last.Truncate(end, pos, l.env.nowMs()); err != nil {
		return err
	}
	lastEpoch, _ := l.LatestEpoch()
	l.setEpochs(l.epochList().TruncateEnd(end))
	l.damage.Clip(l.LocalStartOffset(), l.EndOffset())
	if err := l.reloadProducersLocked(end, lastEpoch); l.damage.ScheduleScan(err) {
		l.damage.MarkProducerStateStale(&l.mu.producers)
		l.mu.producers.End = end
	} else if err != nil {
		return err
	}
	l.updateUnstableLocked()
	return nil
}

// lowerEndOffset lowers the log end, and every offset that must not exceed it.
func (l *Log) lowerEndOffset(end Position) {
	l.offsetsMu.Lock()
	defer l.offsetsMu.Unlock()
	if l.start.Load() > end.Offset {
		l.setStart(end.Offset)
	}
	if l.highWatermarkPos.Load().Offset >= end.Offset {
		l.highWatermarkPos.Store(&end)
	}
	l.presumedHigh.Store(min(l.presumedHigh.Load(), end.Offset))
	l.tier.remoteEnd.Store(min(l.RemoteEnd(), end.Offset))
	l.txnCheck.trustFrom(end.Offset)
	l.end.Store(&end)
	l.readCursors.clear()
	l.recent.Store(nil)
	if l.RecoveryPoint() > end.Offset {
		l.recoveryPoint.Store(end.Offset)
	}
	l.cleanerCheckpoint.Store(min(l.cleanerCheckpoint.Load(), end.Offset))
}

// syncTruncation makes a truncation durable before the next append. It first checkpoints the
// lowered offsets, because the records that replace the truncated ones are unsynced and must be
// checked after a crash. It then syncs the leader epochs and the shortened file, so that a power
// failure cannot restore the truncated records. The caller holds flushMu.
func (l *Log) syncTruncation() error {
	if err := l.env.checkpointLowered(l); err != nil {
		return err
	}
	if err := l.syncTruncatedLedger(); err != nil {
		return err
	}
	if err := l.saveDamageLocked(); err != nil {
		return err
	}
	return l.parent.Fail(errors.Join(l.active().Sync(), l.env.fs.SyncDir(l.Dir())))
}

// syncTruncatedLedger also removes the truncated epochs from Kafka's checkpoint.
func (l *Log) syncTruncatedLedger() error {
	if !l.ledger.Unsynced(never) {
		return l.fail(l.ledger.Write())
	}
	return l.fail(l.ledger.Sync())
}

// TruncateFullyAndStartAt removes all records; the next one gets newOffset. The log start offset
// becomes logStart, or newOffset if logStart is negative. This also makes a corrupt log usable
// again, so that it can be fetched from scratch.
func (l *Log) TruncateFullyAndStartAt(newOffset int64, logStart int64) error {
	damaged := l.corrupt.Load()
	if err := l.Err(); err != nil && (damaged == nil || l.parent.Err() != nil) {
		return err
	}
	if logStart < 0 || logStart > newOffset {
		logStart = newOffset
	}
	if newOffset < 0 {
		return fmt.Errorf("%w: cannot start %s at offset %d", kerr.OffsetOutOfRange, l.tp, newOffset)
	}
	if start := l.StartOffset(); logStart > start {
		// A log that is tiered, or becomes so, cannot derive its start offset from its first segment:
		// after a crash, the skipped offsets would look like remote records. So the new start offset
		// is checkpointed first. The log is emptied before that, since its leader epochs would
		// contradict the checkpoint.
		if err := l.TruncateFullyAndStartAt(start, start); err != nil {
			return err
		}
		l.recordStart(logStart)
		defer func() { l.recordStart(l.StartOffset()) }()
		l.queueForAllTasks()
		if err := l.CheckpointStartOffset(); err != nil {
			return err
		}
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.parent.Err(); err != nil {
		return err
	}
	if err := l.lowerRecoveryPoint(min(newOffset, l.segmentList()[0].Base)); err != nil {
		return err
	}
	l.mu.Lock()
	err := l.truncateFullyLocked(newOffset, logStart)
	l.mu.Unlock()
	if err != nil {
		return l.parent.Fail(err)
	}
	l.cleaning.failed.Store(nil)
	if damaged != nil {
		l.corrupt.CompareAndSwap(damaged, nil)
	}
	l.queueForAllTasks()
	return l.syncTruncation()
}

// truncateFullyLocked empties the log and sets its end offset to offset.
func (l *Log) truncateFullyLocked(offset, start int64) error {
	l.truncations.Add(1)
	for _, s := range l.segmentList() {
		s.CloseWhenIdle()
	}
	if err := l.removeAllLocked(); err != nil {
		return err
	}
	s, err := segment.Create(&l.files, offset, l.env.nowMs())
	if err != nil {
		return err
	}
	c := l.Config()
	s.Jitter = jitter(l.tp, offset, c)
	l.dirNeedsSync.Store(true)
	list := []*segment.Segment{s}
	end := Position{offset, offset, 0}
	l.offsetsMu.Lock()
	l.setSegments(list)
	l.tier.remoteEnd.Store(0)
	l.txnCheck.trustFrom(0)
	l.end.Store(&end)
	l.setStart(start)
	l.highWatermarkPos.Store(&end)
	l.presumedHigh.Store(0)
	l.readCursors.clear()
	l.recoveryPoint.Store(min(l.RecoveryPoint(), offset))
	l.cleanerCheckpoint.Store(noOffset)
	l.offsetsMu.Unlock()
	l.setEpochs(nil, true)
	l.mu.producers = producerstate.State{End: offset}
	l.mu.snapshots, l.mu.unsynced = nil, nil
	l.resumePoint.Store(nil)
	if !l.damage.List().Empty() {
		l.damage.Change(func(d *damagelist.List) { *d = damagelist.List{} })
	}
	l.updateUnstableLocked()
	return nil
}

// removeAllLocked deletes the files of all segments and snapshots, the last segments first: a crash
// in between leaves a log that ends early, not one with a hole.
func (l *Log) removeAllLocked() error {
	if err := l.ledger.Forget(0, never); err != nil {
		return err
	}
	names, err := l.fileNames()
	if err != nil {
		return err
	}
	slices.Sort(names)
	slices.Reverse(names)
	for _, name := range names {
		if _, _, ok := fileformat.ParseFileName(name); !ok || strings.HasSuffix(name, fileformat.DeletedSuffix) {
			continue
		}
		if err := logdir.RemoveIfExists(l.env.fs, l.files.PathOf(name)); err != nil {
			return err
		}
	}
	return nil
}

// AdvanceStartOffset increases the log start offset. It returns OFFSET_OUT_OF_RANGE above the high
// watermark, and false if the start offset is already that high. reason is for the broker's log.
func (l *Log) AdvanceStartOffset(offset int64, reason string) (bool, error) {
	if err := l.Err(); err != nil {
		return false, err
	}
	l.mu.Lock()
	moved, err := l.advanceStartLocked(offset)
	l.mu.Unlock()
	if moved {
		l.env.log.WithField("partition", l.tp.String()).Debugf("Incremented log start offset to %d: %s", offset, reason)
	}
	return moved, err
}

func (l *Log) advanceStartLocked(offset int64) (bool, error) {
	l.offsetsMu.Lock()
	high := l.highWatermarkPos.Load().Offset
	if offset > high {
		l.offsetsMu.Unlock()
		return false, fmt.Errorf("%w: %s cannot start at offset %d, its high watermark is %d",
			kerr.OffsetOutOfRange, l.tp, offset, high)
	}
	if offset <= l.start.Load() {
		l.offsetsMu.Unlock()
		return false, nil
	}
	l.setStart(offset)
	// Unlike in Kafka, the recovery point does not advance with the log start offset. The recovery
	// point checkpoint may reach the disk before the start offset checkpoint. After a crash in
	// between, unsynced records below this offset would be trusted and served.
	l.offsetsMu.Unlock()
	l.setEpochs(l.epochList().TruncateStart(offset))
	l.updateUnstableLocked()
	if l.damage.List().First(0, offset) != nil {
		l.damageBelowStart.Store(true)
		defer l.env.flushSoon(l) // lists the segment that the damage has kept out of the list
	}
	l.damage.Clip(l.LocalStartOffset(), l.EndOffset())
	l.parent.startMoved.Store(true)
	return true, nil
}
