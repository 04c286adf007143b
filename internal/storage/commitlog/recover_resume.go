package commitlog

import (
	"errors"
	"slices"

	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Beginning recovery at a resume point (resume_point.go). The batches below it are trusted as after a
// clean shutdown: reads and the scrubber check them. On any doubt the whole segment is scanned.

// errNeedsWholeSegment ends a resumed scan at a decision that depends on the batches before it.
var errNeedsWholeSegment = errors.New("an offset gap precedes the last batch")

// resumeOffset returns the offset of the snapshot at which recovery may begin, or 0. Kafka rewrites
// indexes without syncing them, so a log that it may have loaded has none: such a log has no ledger.
func (ld *loader) resumeOffset(snapshots, segments []int64, hasLedger bool) int64 {
	if ld.c.clean || !hasLedger || ld.wholeSegments {
		return 0
	}
	return recovery.ResumeOffset(snapshots, segments, ld.c.recoveryPoint)
}

// resume moves the start of w to the resume point of segment s, and reports whether it could.
func (ld *loader) resume(s *segment.Segment, w *segmentWalk) bool {
	l := ld.l
	offset := ld.resumeOffset(l.mu.snapshots, []int64{s.Base}, ld.stored.State != nil)
	if offset == 0 || !l.mayResume() || l.damage.IsSuspected(s.Base) {
		return false
	}
	if err := ld.resumeAt(s, w, offset); err != nil {
		// The scan finds out whether this is damage, a failing disk or a torn index entry.
		l.env.log.WithField("partition", l.tp.String()).Infof("Recovering all of segment %d instead of from offset %d: %v", s.Base, offset, err)
		return false
	}
	return true
}

func (ld *loader) resumeAt(s *segment.Segment, w *segmentWalk, offset int64) error {
	l := ld.l
	prefix, err := s.PrefixBelow(offset, int64(l.Config().IndexInterval))
	if err != nil {
		return err
	}
	resumed := *w
	if err := segment.LoadSnapshot(l.env.fs, l.Dir(), offset, &resumed.producers, l.producerExpiry()); err != nil {
		return err
	}
	resumed.from = offset
	resumed.order.Next = offset
	resumed.pos = prefix.Size
	resumed.index = prefix.Index
	resumed.aborted = prefix.Aborted
	*w = resumed
	ld.last = prefix.Last
	ld.runs.Add(prefix.Last, &ld.state.History)
	l.resumePoint.Store(&Position{offset, s.Base, prefix.Size})
	return nil
}

// hasSnapshotIn reports whether the log has a snapshot with an offset in (from, to].
func (ld *loader) hasSnapshotIn(from, to int64) bool {
	snapshots := ld.l.mu.snapshots
	i, _ := slices.BinarySearch(snapshots, from+1)
	return i < len(snapshots) && snapshots[i] <= to
}

// noteCleanResumePoint takes the end of a cleanly closed log for its resume point, if a recovery would.
func (ld *loader) noteCleanResumePoint() {
	l := ld.l
	end := l.EndPosition()
	if ld.c.clean && ld.stored.State != nil && ld.c.recoveryPoint == end.Offset && slices.Contains(l.mu.snapshots, end.Offset) {
		l.resumePoint.Store(&end)
	}
}
