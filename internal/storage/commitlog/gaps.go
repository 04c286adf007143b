package commitlog

import (
	"errors"
	"io/fs"
	"math"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
)

// Offset gaps after unlisted segments. Above the recovery point, such a gap means that a power failure
// lost whole batches at the end of a segment. A follower of a compacted log also gets gaps from its
// leader, so it makes sure that they are inside a segment or below the recovery point.
//
// A log gets a line in the recovery point checkpoint before its first roll. If a log has several
// segments and no line, it was copied by hand or the checkpoint was deleted. Its gaps may be years
// old, and recovery keeps them.

// nextBase returns the base offset for a new segment that will hold entries. That is the log end
// offset, unless the entries' offsets relative to it would overflow 31 bits.
func nextBase(end int64, entries []segment.AppendEntry) int64 {
	lowest := entries[len(entries)-1].Last - math.MaxInt32
	if lowest <= end {
		return end
	}
	return max(entries[0].FirstOffsetOrZero(), min(lowest, entries[0].Base))
}

// rollInGap rolls the log if a truncation left its end offset beyond its last batch, and has the
// resulting gap between segments flushed. An ordinary roll later would leave that gap above the
// recovery point, where recovery takes it for lost data. An emptied segment is rolled too: only the
// name of the next one tells a restart where the log ends.
func (l *Log) rollInGap() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	end, err := s.FindEnd()
	if err != nil || end >= l.EndOffset() {
		return l.readError(err)
	}
	l.unflushedGaps.Store(true)
	s.End.Store(end)
	return l.rollLocked(l.EndOffset())
}

// checkpointAboveGaps flushes the log and checkpoints a recovery point above any new gap that
// recovery would not keep.
func (l *Log) checkpointAboveGaps() error {
	if !l.unflushedGaps.Swap(false) {
		return nil
	}
	return l.flushAndCheckpoint()
}

// mayBeTorn reports whether a power failure can have caused gaps above the recovery point.
func (c checkpoints) mayBeTorn() bool { return c.listed && !c.clean }

// checkpointAboveLoadedGaps is the last step of loading a log. It moves the recovery point above
// the offset gaps that this load accepted, so that the next recovery does not truncate the log at
// them. This cannot be postponed: the next write of the recovery point checkpoint gives every log a
// line, and recovery keeps such gaps only in a log without one.
func (ld *loader) checkpointAboveLoadedGaps() error {
	if ld.c.mayBeTorn() || ld.l.Segments() == 1 || ld.l.active().Base <= ld.c.recoveryPoint {
		return nil
	}
	ld.l.unflushedGaps.Store(true)
	ld.l.lacksCheckpoints = true
	return ld.l.flushSealed()
}

// isGapFromPowerFailure reports whether recovery attributes the gap before the segment at base to a
// power failure.
//
// Kafka's followers leave compaction gaps between segments, which look the same as a lost segment
// end. So a compacted log that Kafka was writing keeps its gaps, as it would with Kafka. Such a log
// is recognized by its preallocated last index.
func (ld *loader) isGapFromPowerFailure(base int64) (bool, error) {
	if !ld.c.mayBeTorn() || base <= max(ld.c.recoveryPoint, ld.c.cleaned) {
		return false, nil
	}
	// Either a repair removed damaged batches here (contain.go), or a segment is missing that had been
	// synced in part.
	if r := ld.l.damage.List().First(base-1, base); r != nil && (r.Kind == damagelist.Lost || r.Kind == damagelist.Gap && r.From < ld.c.recoveryPoint) {
		return false, nil
	}
	cfg, last := ld.l.Config(), ld.l.active()
	if !cfg.CleanupCompact {
		return true, nil
	}
	f, err := last.Offsets.Acquire(&ld.l.files.Dir, fileformat.FileName(last.Base, fileformat.IndexSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer last.Offsets.Release()
	capacity := int(f.Size() / segmentindex.OffsetEntryBytes)
	used, err := last.Offsets.TrimZeros(f, capacity)
	if err != nil || used == capacity || capacity != int(cfg.SegmentIndexBytes)/segmentindex.OffsetEntryBytes {
		return true, err
	}
	// Recovery trims the preallocated index, so the next recovery could not tell that Kafka wrote
	// the log. Have the recovery point moved above the gap.
	ld.l.unflushedGaps.Store(true)
	return false, nil
}
