package commitlog

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// Log recovery. Package recovery makes the decisions.

// recover checks the segments from index first on and rebuilds the files derived from them.
func (ld *loader) recover(first int) error {
	l := ld.l
	list := l.segmentList()
	committed := max(ld.c.recoveryPoint, ld.c.highWatermark)
	l.recovered = Recovery{Ran: true, KnownCommitted: committed}
	if err := ld.dropTornSnapshots(ld.c.recoveryPoint); err != nil {
		return err
	}
	var p producerstate.State
	var from int64 // the offset from which batches are checked
	for i := first; i < len(list); i++ {
		s := list[i]
		ld.progress.SetRemainingSegments(len(list) - i)
		known := ld.c.knownEndOffset()
		if i+1 < len(list) {
			known = list[i+1].Base
		}
		w := segmentWalk{
			from: s.Base, order: inspect.BatchOrder{Base: s.Base, Next: s.Base}, known: known, committed: ld.c.committed(),
			producers: p, ld: ld, endsLog: i == len(list)-1, knownDamage: l.damage.List(),
			density: inspect.Density{Compact: l.Config().CleanupCompact, Sparse: l.damage.List().Lacks(s.Base, never)},
			index:   segmentindex.NewBuilder(s.Base, int64(l.Config().IndexInterval), 0),
			late:    unflushedArrivals{recoveryPoint: ld.c.recoveryPoint, modifiedMs: s.Modified},
		}
		walk := ld.walkSegment
		if i == first {
			walk = ld.walkFirstSegment
		}
		if err := walk(s, &w); err != nil {
			return err
		}
		if !ld.c.clean && w.late.span.To > 0 {
			ld.presumed = append(ld.presumed, w.late.span)
		}
		if i == first {
			from = w.from
			l.txnCheck.below.Store(from)
		}
		if w.bad == nil && i+1 < len(list) && w.order.Next < list[i+1].Base && s.End.Load() == noOffset {
			torn, err := ld.isGapFromPowerFailure(list[i+1].Base)
			if err != nil {
				return err
			}
			if torn {
				w.damage = recovery.BadBatch{Offset: w.order.Next}
				w.bad = fileformat.CorruptAt(l.segmentPath(s.Base, fileformat.LogSuffix), w.pos,
					"ends before offset %d, the next segment begins at %d",
					w.order.Next, list[i+1].Base)
			}
		}
		if w.bad != nil {
			w.damage.More = w.damage.More || ld.anyStartsWithGoodBatch(list[i+1:])
			if recovery.Decide(w.damage, ld.c.recoveryPoint) == recovery.Fail {
				return w.bad
			}
			l.warnf("Truncating to offset %d during log recovery: %v", w.order.Next, w.bad)
			if w.order.Next < ld.c.recoveryPoint {
				l.damage.ReportFound(Damage{
					From: w.order.Next, To: ld.c.recoveryPoint, File: w.bad.File, Cause: w.bad.Cause,
				}, "the log ends before them")
			}
			if w.damage.More || w.unrecorded || w.damage.Framed && w.order.Next < committed {
				l.quarantine.KeepTail(list[i:], w.pos, w.order.Next)
			}
			if err := ld.truncateAt(i, w.pos); err != nil {
				return err
			}
		}
		if err := s.InstallIndexes(&w.index, w.aborted); err != nil {
			return err
		}
		// A snapshot inside the scanned part becomes a resume point when the recovery point reaches
		// it, whichever flush moves that. So the indexes below it must be synced now.
		if ld.hasSnapshotIn(w.from, min(w.order.Next, boundOfSegment(list, i, offsetOnly(never))-1)) {
			if err := s.SyncAll(); err != nil {
				return err
			}
		}
		if w.bad == nil {
			l.inspector.markStaleIfGapFollows(s, &w.producers, never)
		}
		p = w.producers
		if w.bad != nil || i == len(list)-1 {
			l.end.Store(&Position{w.order.Next, s.Base, s.Size.Load()})
			// Keep the producer state if alignProducers would replay the same batches. A newer
			// snapshot takes precedence: it also covers batches that were compacted or lost.
			if w.bad == nil && !ld.hasSnapshotIn(from, never) {
				l.mu.producers = p
			}
			break
		}
		if list[i+1].Base <= ld.c.recoveryPoint {
			// Sync the segment now: its indexes were just rebuilt, and later flushes skip segments
			// below the recovery point.
			if err := s.SyncAll(); err != nil {
				return err
			}
		}
	}
	l.recoveryPoint.Store(min(ld.c.recoveryPoint, l.EndOffset()))
	l.recovered.EndOffset, l.recoveredPoint = l.EndOffset(), ld.c.recoveryPoint
	if l.recovered.LostCommitted() {
		ld.rememberLoss()
		l.env.log.WithField("partition", l.tp.String()).Errorf(
			"Data loss: after recovery the log ends at offset %d, but it held committed records up to %d", l.EndOffset(), committed)
	}
	return nil
}

// dropTornSnapshots removes the snapshots above the recovery point that a crash has torn.
func (ld *loader) dropTornSnapshots(from int64) error {
	l := ld.l
	keep := l.mu.snapshots[:0]
	for _, o := range l.mu.snapshots {
		if o >= from {
			err := segment.CheckSnapshot(l.env.fs, l.Dir(), o)
			if corrupt := (*CorruptionError)(nil); errors.As(err, &corrupt) {
				// This does not count as damage: a power failure can tear a snapshot.
				l.warnf("Rebuilding producer state from the log: %v", err)
				l.dirNeedsSync.Store(true)
				if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(o, fileformat.SnapshotSuffix)); err != nil {
					return err
				}
				continue
			}
			if err != nil {
				return err
			}
		}
		keep = append(keep, o)
	}
	l.mu.snapshots = keep
	return nil
}

// producersBefore is the producer state at the start of a segment.
func (l *Log) producersBefore(base int64) (producerstate.State, error) {
	saved := slices.Clone(l.mu.snapshots)
	kept := l.mu.snapshots[:0]
	var later []int64
	for _, o := range saved {
		if o <= base {
			kept = append(kept, o)
		} else {
			later = append(later, o)
		}
	}
	l.mu.snapshots = kept
	err := l.loadProducersLocked(base)
	p := l.mu.producers
	l.mu.producers = producerstate.State{}
	l.mu.snapshots = append(l.mu.snapshots, later...)
	return p, err
}

// walkFirstSegment is walkSegment for the segment at which recovery begins. It finds the producer
// state to start with: that of the resume point, or else that at the segment's base.
func (ld *loader) walkFirstSegment(s *segment.Segment, w *segmentWalk) (err error) {
	whole := *w
	if ld.resume(s, w) {
		if err := ld.walkSegment(s, w); err != errNeedsWholeSegment {
			return err
		}
		*w = whole
		ld.runs = nil
		ld.l.resumePoint.Store(nil)
	}
	if w.producers, err = ld.l.producersBefore(s.Base); err != nil {
		return err
	}
	ld.l.damage.MarkStaleIfBatchesMissing(&w.producers, never)
	return ld.walkSegment(s, w)
}

func (ld *loader) walkSegment(s *segment.Segment, w *segmentWalk) error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	return w.run(f, s.Base, s.Size.Load())
}

// anyStartsWithGoodBatch reports whether one of the segments begins with a good batch.
func (ld *loader) anyStartsWithGoodBatch(list []*segment.Segment) bool {
	for _, s := range list {
		f, err := s.Open()
		if err != nil {
			continue
		}
		sc := segment.NewScanner(f, 0, s.Size.Load(), segment.WalkWindow)
		e, pos, err := sc.Next()
		good := false
		if err == nil {
			whole, err := sc.EntryBytes(pos, e.Size)
			good = err == nil && fileformat.CheckEntry(whole) == nil
		}
		s.File.Release()
		if good {
			return true
		}
	}
	return false
}

// truncateAt truncates the log at a byte position of the i'th segment.
func (ld *loader) truncateAt(i int, pos int64) error {
	list := ld.l.segmentList()
	s := list[i]
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	ld.l.recovered.Truncated = s.Size.Load() - pos
	for _, later := range list[i+1:] {
		ld.l.recovered.Truncated += later.Size.Load()
	}
	s.Size.Store(pos)
	s.End.Store(noOffset)
	if err := f.Truncate(pos); err != nil {
		return err
	}
	// The modification time stands in for arrivals again if another crash comes before a flush. Only
	// the file's owner may set it. The time of the truncation serves too, unless the clock is behind.
	_ = ld.l.env.fs.SetModified(ld.l.segmentPath(s.Base, fileformat.LogSuffix), time.UnixMilli(s.Modified))
	if err := f.Sync(); err != nil {
		return err
	}
	shorter := list[: i+1 : i+1]
	ld.l.segments.Store(&shorter)
	return ld.l.discardLocked(segment.NewestFirst(list[i+1:]))
}

// LacksCommitted reports whether the log ends below what it had committed before a crash, unless
// this loss has been accepted.
func (l *Log) LacksCommitted() bool {
	return l.recovered.LostCommitted() && l.EndOffset() < l.recovered.KnownCommitted && !l.lossAccepted.Load()
}

// ForgetLoss accepts the loss of committed records in a crash. The next checkpoints record that.
func (l *Log) ForgetLoss() {
	l.lossAccepted.Store(true)
	l.clearCommittedBeforeLoss()
}

// AcceptLoss accepts the loss of records in a crash, like ForgetLoss. It also lowers the
// checkpoints immediately, so that recovery after another crash does not treat new records at these
// offsets as flushed or committed.
func (l *Log) AcceptLoss() error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.ForgetLoss()
	return l.env.checkpointLowered(l)
}

// Recovery describes the result of recovering a log after an unclean shutdown.
type Recovery struct {
	Ran            bool
	Truncated      int64 // bytes truncated from the end
	KnownCommitted int64 // the checkpoints show that all offsets below it were committed or synced
	EndOffset      int64 // the log end offset after recovery
}

// LostCommitted reports whether recovery ended below an offset that is known to have been committed
// or synced (H20, dirty restart).
func (r Recovery) LostCommitted() bool { return r.Ran && r.EndOffset < r.KnownCommitted }

// Recovery returns the result of the log's recovery at load time.
func (l *Log) Recovery() Recovery { return l.recovered }

// segmentWalk scans one segment during recovery. It checks every batch, and rebuilds the derived
// state on the way.
type segmentWalk struct {
	from        int64 // the offset at which the scan begins: the segment's base, or its resume point
	order       inspect.BatchOrder
	density     inspect.Density
	ld          *loader
	endsLog     bool  // the segment is the last one
	unrecorded  bool  // see isUnrecorded
	committed   int64 // the checkpointed high watermark, if it is above the log start offset
	knownDamage *damagelist.List
	known       int64 // the log is known to have had all offsets below this one
	index       segmentindex.Builder
	producers   producerstate.State
	aborted     []fileformat.AbortedTxn
	late        unflushedArrivals
	bad         *CorruptionError
	damage      recovery.BadBatch
	pos         int64 // the byte position after the last good batch
}

// committedIn reports whether the checkpointed high watermark lies inside batch e or in the offset
// gap before it. The high watermark is always at the end of a batch, so that is a sign of a damaged
// base offset. A gap that is already in the damage list does not count.
func (w *segmentWalk) committedIn(e fileformat.Entry) bool {
	return w.order.Next < w.committed && w.committed <= e.Last && !w.knownDamage.Knows(w.order.Next, e.Base)
}

// run scans the segment up to its end or the first damage.
func (w *segmentWalk) run(f vfs.File, base, size int64) error {
	sc := segment.NewScanner(f, w.pos, size, segment.WalkWindow)
	for {
		e, pos, err := sc.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = w.checkBatch(sc, e, pos, base)
		}
		if err == nil {
			w.pos = pos + e.Size
			w.ld.l.recoveredBytes += e.Size
			w.ld.progress.AddChecked(e.Size)
			continue
		}
		bad, ok := err.(*CorruptionError)
		if !ok {
			return err
		}
		w.bad = bad
		w.damage.Offset, w.damage.Framed = w.order.Next, e.Size > 0
		w.damage.More, err = inspect.BatchFollows(f, pos+1, size, w.order.Next)
		return err
	}
}

func (w *segmentWalk) checkBatch(sc *segment.Scanner, e fileformat.Entry, pos, base int64) error {
	// Synced batches below the recovery point are checked too: they have to be read for the indexes
	// anyway. The CRC does not cover the base offset, so a torn one is detected by the order of
	// offsets.
	whole, err := sc.EntryBytes(pos, e.Size)
	if err != nil {
		return err
	}
	if e.Header != nil {
		e.Header = record.Batch(whole) // the scanner may have moved its buffer
	}
	if err = fileformat.CheckEntry(whole); err != nil {
		w.damage.Written = !recovery.LacksSector(whole, pos)
	} else {
		err = w.order.CheckOffsets(e)
	}
	if errors.Is(err, inspect.ErrOverflow) && e.Last < w.known {
		// The log is known to have had these offsets, so the overflow is not damage. Keep the
		// batch; it has no index entry until compaction splits the segment.
		err = nil
	}
	if (err == nil || errors.Is(err, inspect.ErrOverflow)) && e.Base > w.order.Next {
		// The gap before this batch may come from a damaged base offset. If so, the next batch
		// overlaps this one.
		unconfirmed := sc.Pos == sc.Limit && e.Header != nil && e.Last >= w.known
		if unconfirmed && w.from > base && !w.density.Sparse {
			return errNeedsWholeSegment // an earlier gap in the segment would explain this one
		}
		if following, ok := sc.Peek(); ok && following.FirstInOrder() <= e.Last && following.Base >= w.order.Next {
			err = fmt.Errorf("offsets %d to %d are followed by offset %d", e.Base, e.Last, following.Base)
		} else if unconfirmed && (w.density.RulesOutGap() || w.committedIn(e)) {
			err = errors.New(inspect.LastBatchGapCause(e, w.order.Next))
		}
		w.density.Sparse = true
	}
	if err == nil && w.endsLog && sc.Pos == sc.Limit && w.ld.isUnrecorded(e) {
		w.unrecorded, err = true, fmt.Errorf("the ledger does not have leader epoch %d of the last batch", e.Epoch)
	}
	w.density.Batches++
	if err != nil {
		w.damage.Overflow = errors.Is(err, inspect.ErrOverflow)
		return fileformat.CorruptAt(sc.Name, pos, "%v", err)
	}
	aborted, err := inspect.ReplayBatch(&w.producers, sc, e, pos, base)
	if err != nil {
		return err
	}
	w.aborted = append(w.aborted, aborted...)
	w.order.Next = e.Last + 1
	w.index.Add(e, pos)
	w.late.add(e)
	w.ld.runs.Add(e, &w.ld.state.History)
	w.ld.last = e
	return nil
}
