package commitlog

import (
	"errors"
	"slices"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/recovery"
	"barnabas/broker/commitlog/internal/segmentindex"
)

// Log recovery. Package recovery makes the decisions, and recover_scan.go scans one segment.

// recover checks the segments from index first on and rebuilds the files derived from them. If
// fresh is set, leader epochs are derived from the batches alone.
func (ld *loader) recover(first int, epochs leaderepoch.List, fresh bool) error {
	l := ld.l
	list := l.segmentList()
	committed := max(ld.c.recoveryPoint, ld.c.highWatermark)
	l.recovered = Recovery{Ran: true, KnownCommitted: committed}
	l.txnCheck.below.Store(list[first].base)
	from := ld.c.recoveryPoint
	if ld.c.clean {
		// Recovery after a clean shutdown means that damage was found, so the whole segment is
		// checked and none of it is trusted.
		from = list[first].base
	}
	if err := ld.dropTornSnapshots(ld.c.recoveryPoint); err != nil {
		return err
	}
	asRead := epochs
	if !fresh {
		epochs, _ = epochs.TruncateEnd(max(from, list[first].base))
	}
	p, err := l.producersBefore(list[first].base)
	if err != nil {
		return err
	}
	l.damage.markStaleIfBatchesMissing(&p, never)
	for i := first; i < len(list); i++ {
		s := list[i]
		known := ld.c.knownEndOffset()
		if i+1 < len(list) {
			known = list[i+1].base
		}
		w := segmentWalk{
			order: batchOrder{base: s.base, next: s.base}, known: known, committed: ld.c.committed(),
			producers: p, epochs: epochs, checkpoint: asRead, knownDamage: l.damage.list(),
			density: density{compact: l.Config().CleanupCompact, sparse: l.damage.list().Lacks(s.base, never)},
			index:   segmentindex.NewBuilder(s.base, int64(l.Config().IndexInterval), 0),
		}
		if err := ld.walkSegment(s, &w); err != nil {
			return err
		}
		if w.bad == nil && i+1 < len(list) && w.order.next < list[i+1].base && s.end.Load() == noOffset {
			torn, err := ld.isGapFromPowerFailure(list[i+1].base)
			if err != nil {
				return err
			}
			if torn {
				w.damage = recovery.BadBatch{Offset: w.order.next}
				w.bad = corruptAt(l.segmentPath(s.base, fileformat.LogSuffix), w.pos,
					"ends before offset %d, the next segment begins at %d",
					w.order.next, list[i+1].base)
			}
		}
		if w.bad != nil {
			w.damage.More = w.damage.More || ld.anyStartsWithGoodBatch(list[i+1:])
			if recovery.Decide(w.damage, ld.c.recoveryPoint) == recovery.Fail {
				return w.bad
			}
			l.warnf("Truncating to offset %d during log recovery: %v", w.order.next, w.bad)
			if w.order.next < ld.c.recoveryPoint {
				l.damage.reportFound(Damage{
					From: w.order.next, To: ld.c.recoveryPoint, File: w.bad.File, Cause: w.bad.Cause,
				}, "the log ends before them")
			}
			if w.damage.More || w.damage.Framed && w.order.next < committed {
				l.quarantine.keepTail(i, w.pos, w.order.next)
			}
			if err := ld.truncateAt(i, w.pos); err != nil {
				return err
			}
		}
		if err := s.installIndexes(&w); err != nil {
			return err
		}
		if w.bad == nil {
			l.damage.markStaleIfGapFollows(s, &w.producers, never)
		}
		if w.epochMismatches {
			l.damage.suspect(s.base)
		}
		p, epochs = w.producers, w.epochs
		if w.bad != nil || i == len(list)-1 {
			l.end.Store(&Position{w.order.next, s.base, s.size.Load()})
			// Keep the producer state if alignProducers would replay the same batches. A newer
			// snapshot takes precedence: it also covers batches that were compacted or lost.
			newer := slices.ContainsFunc(l.mu.snapshots, func(o int64) bool { return o > list[first].base })
			if w.bad == nil && !newer {
				l.mu.producers = p
			}
			break
		}
		if list[i+1].base <= ld.c.recoveryPoint {
			// Sync the segment now: its indexes were just rebuilt, and later flushes skip segments
			// below the recovery point.
			if err := s.syncAll(); err != nil {
				return err
			}
		}
	}
	kept, _ := asRead.TruncateEnd(l.EndOffset())
	if d := l.damage.list(); len(d.Ranges) > 0 {
		epochs = withUnseenEpochs(epochs, kept, d, never)
	}
	l.epochs.set(epochs, true)
	l.epochs.dirty.Store(fresh || !slices.Equal(kept, epochs))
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
			_, err := readSnapshot(l.env.fs, l.Dir(), o)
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

func (ld *loader) walkSegment(s *segment, w *segmentWalk) error {
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	return w.run(f, s.base, s.size.Load())
}

// anyStartsWithGoodBatch reports whether one of the segments begins with a good batch.
func (ld *loader) anyStartsWithGoodBatch(list []*segment) bool {
	for _, s := range list {
		f, err := s.open()
		if err != nil {
			continue
		}
		sc := newScanner(f, 0, s.size.Load(), walkWindow)
		e, pos, err := sc.next()
		good := false
		if err == nil {
			whole, err := sc.entryBytes(pos, e.Size)
			good = err == nil && fileformat.CheckEntry(whole) == nil
		}
		s.file.Release()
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
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	ld.l.recovered.Truncated = s.size.Load() - pos
	for _, later := range list[i+1:] {
		ld.l.recovered.Truncated += later.size.Load()
	}
	s.size.Store(pos)
	s.end.Store(noOffset)
	if err := f.Truncate(pos); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	shorter := list[: i+1 : i+1]
	ld.l.segments.Store(&shorter)
	return ld.l.discardLocked(newestFirst(list[i+1:]))
}

// installIndexes replaces the segment's indexes with those that a recovery scan built.
func (s *segment) installIndexes(w *segmentWalk) error {
	s.indexSynced.Store(false)
	s.mu.Lock()
	err := s.installIndexesLocked(&w.index)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err := s.replaceAborted(w.aborted); err != nil {
		return err
	}
	list := slices.Clone(w.aborted)
	s.aborted.Store(&list)
	return nil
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
