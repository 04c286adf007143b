package commitlog

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Deriving imported leader epochs and the producer state again while the log is in use.

// rebuildStaleProducers rebuilds a stale producer state, once no batch is missing for that.
func (rw *rewriter) rebuildStaleProducers() error {
	if list := rw.l.damage.List(); list.Stale && !list.Lacks(list.StaleFrom, never) {
		return rw.fail(rw.deriveProducers(list.StaleFrom))
	}
	return nil
}

// deriveProducers rebuilds the producer state by replaying the log from the segment that contains
// offset from. It blocks appends meanwhile.
func (rw *rewriter) deriveProducers(from int64) error {
	l := rw.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	list := l.segmentList()
	list = list[segment.Floor(list, from):]
	for n := len(l.mu.snapshots); n > 0 && l.mu.snapshots[n-1] > list[0].Base; n-- {
		if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(l.mu.snapshots[n-1], fileformat.SnapshotSuffix)); err != nil {
			return err
		}
		l.mu.snapshots = l.mu.snapshots[:n-1]
	}
	l.dropResumePointAbove(list[0].Base)
	current := l.mu.producers
	l.mu.producers = producerstate.State{}
	p, err := l.producersBefore(list[0].Base)
	l.mu.producers = current
	if err != nil {
		return err
	}
	for _, s := range list {
		aborted, err := l.replaySegment(s, &p, math.MaxInt64)
		if err == nil {
			err = s.ReplaceAborted(aborted)
		}
		if err != nil {
			return err
		}
		s.SetAborted(aborted)
		p.Committed(l.HighWatermark())
	}
	if err := l.env.fs.SyncDir(l.Dir()); err != nil {
		return err
	}
	p.End, p.Verifications = l.EndOffset(), current.Verifications
	l.mu.producers = p
	l.updateUnstableLocked()
	rw.l.damage.Change(func(d *damagelist.List) { d.Stale = d.Lacks(d.StaleFrom, never) })
	return nil
}

// importEpochsAgain rebuilds the imported leader epochs from the batch headers.
func (l *Log) importEpochsAgain() error {
	truncations, h := l.truncations.Load(), l.history()
	runs, err := l.scanEpochs(max(l.LocalStartOffset(), h.Restart), h.Imported, h)
	if err != nil {
		return err
	}
	return l.correctEpochs(truncations, func(list leaderepoch.List) leaderepoch.List {
		list, restart := list.Import(runs, never, l.EndOffset())
		l.ledger.Edit(func(s *ledger.State) { s.Restart = max(s.Restart, restart) })
		return list
	})
}

// correctEpochs durably replaces the leader epochs, unless the log has been truncated.
func (l *Log) correctEpochs(truncations int64, correct func(leaderepoch.List) leaderepoch.List) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	if l.Err() != nil || l.truncations.Load() != truncations {
		l.mu.Unlock()
		return errLogChanged
	}
	next, _ := correct(l.epochList()).TruncateStart(l.StartOffset())
	changed := !slices.Equal(next, l.epochList())
	l.setEpochs(next, changed)
	l.mu.Unlock()
	if changed {
		l.damage.ReportRebuilt("the leader epoch cache", fmt.Errorf("%s does not match the log", l.files.PathOf(fileformat.EpochFile)))
	}
	return l.syncLedgerLocked()
}

// scanEpochs compares the headers of the batches in [from, to) with h. It leaves out the rest of a
// damaged segment, which is examined later.
func (l *Log) scanEpochs(from, to int64, h *leaderepoch.History) (runs leaderepoch.Runs, _ error) {
	end, list := l.EndPosition(), l.segmentList()
	add := func(_ *segment.Scanner, e fileformat.Entry, _ int64) error { runs.Add(e, h); return nil }
	for i := segment.Floor(list, from); i < len(list) && max(from, list[i].Base) < to; i++ {
		err := list[i].Scan(from, to, l.readableSize(list[i], end), boundOfSegment(list, i, end), segment.SeekWindow, add)
		if err = cmp.Or(l.rewriter.stopIfClosed(0), err); err != nil && !l.damage.ScheduleScan(err) {
			return nil, err
		}
	}
	return runs, nil
}

// Checking the files that are derived from a segment's batches.

// checkIndexesAndSnapshot checks the derived files of an examined segment whose batches are good,
// and rebuilds those that are wrong.
func (in inspector) checkIndexesAndSnapshot(x *examinedSegment, a *inspect.Audit) error {
	l := in.l
	in.checkEnd(x)
	if err := in.checkEpochs(x); err != nil {
		return err
	}
	for _, bounds := range a.SuspectOffsetRanges {
		l.damage.MarkMismatch(bounds, x.path, "a batch's offsets differ from those in the offset index")
	}
	if x.GapsInDoubt.Swap(false) || l.damage.ListLost.Load() {
		in.markInnerGapsDamaged(x)
	}
	s := x.State
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.rewriter.segmentChanged(s) {
		return errLogChanged
	}
	if fault := a.Finish(s.Active); fault != nil {
		l.damage.ReportRebuilt("the indexes of "+x.path, fault)
		if err := in.rebuildIndexes(s.Segment); err != nil {
			return l.rewriter.fail(err)
		}
	}
	if err := in.checkSnapshot(s.Base); err != nil {
		return l.parent.Fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rewriter.fail(in.checkAbortedFileLocked(x, a))
}

// ensureTimeIndexed rebuilds the indexes of s if recovery has kept a time index that hides records
// with timestamp ts or later. The caller does not hold the log's lock.
func (in inspector) ensureTimeIndexed(s *segment.Segment, ts int64) error {
	hides, err := s.TimeIndexHides(ts)
	if err != nil || !hides {
		return err
	}
	fault := fileformat.CorruptAt(in.l.segmentPath(s.Base, fileformat.TimeIndexSuffix), -1, "it lacks its last entries")
	in.l.damage.ReportRebuilt("the indexes of "+in.l.segmentPath(s.Base, fileformat.LogSuffix), fault)
	return in.rebuildIndexes(s)
}

func (in inspector) rebuildIndexes(s *segment.Segment) error {
	if s == in.l.active() { // blocks appends during the rebuild
		in.l.mu.Lock()
		defer in.l.mu.Unlock()
	}
	return s.RebuildBothIndexes(nil)
}

// checkSnapshot removes the snapshot at offset, if there is one and it is corrupt. Appends continue
// while it is read. The caller holds flushMu.
func (in inspector) checkSnapshot(offset int64) error {
	l := in.l
	truncations := l.truncations.Load()
	if !l.hasSnapshot(offset) {
		return nil
	}
	err := segment.CheckSnapshot(l.env.fs, l.Dir(), offset)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncations.Load() != truncations || !l.hasSnapshotLocked(offset) {
		return nil // it was deleted meanwhile
	}
	if !fileformat.IsCorruption(err) {
		return err
	}
	l.damage.ReportRebuilt("producer state from the log when it is needed", err)
	l.mu.snapshots = slices.DeleteFunc(slices.Clone(l.mu.snapshots), func(o int64) bool { return o == offset })
	if p := l.resumePoint.Load(); p != nil && p.Offset == offset {
		l.dropResumePointAbove(0)
	}
	l.tier.snapshotSeen.CompareAndSwap(offset, 0) // LacksFirstSnapshot must notice the removal
	l.dirNeedsSync.Store(true)
	return logdir.RemoveIfExists(l.env.fs, l.segmentPath(offset, fileformat.SnapshotSuffix))
}

func (in inspector) checkAbortedFileLocked(x *examinedSegment, a *inspect.Audit) error {
	s, d := x.Segment, in.l.damage.List()
	if d.Stale || d.Lacks(s.Base, x.State.Bound) {
		return nil // the transaction index is rebuilt after the repair
	}
	path := in.l.segmentPath(s.Base, fileformat.TxnIndexSuffix)
	data, fault := logdir.ReadFile(in.l.env.fs, path, segment.MaxAbortedBytes)
	var have []fileformat.AbortedTxn
	if fault == nil {
		have, fault = segment.ParseAborted(path, data, s.Base)
	}
	if loaded := s.Aborted.Load(); fault == nil && loaded != nil && !slices.Equal(have, *loaded) {
		fault = fileformat.CorruptAt(path, -1, "it has changed on disk")
	}
	if fault == nil && !s.AbortedRebuilt.Load() {
		compacted := x.Sparse || len(d.Accepted) > 0 || in.l.mayBeCompacted()
		fault = a.CheckTxnIndexEntries(path, have, x.State.Bound, compacted)
	}
	if !fileformat.IsCorruption(fault) {
		return fault
	}
	return in.l.txnCheck.rebuildAbortedLocked(s, fault)
}

// checkEpochs lists the batches that contradict the leader epochs. Imported epochs are rebuilt first.
func (in inspector) checkEpochs(x *examinedSegment) error {
	l := in.l
	isNew := func(r leaderepoch.Run) bool {
		return r.Lacked && l.history().Contradicts(r.Entry) && !l.damage.List().Knows(max(r.Base, l.StartOffset()), r.Last+1)
	}
	if i := slices.IndexFunc(x.Epochs, isNew); i >= 0 && x.Epochs[i].Base < l.history().Imported {
		if err := l.importEpochsAgain(); err != nil {
			return l.rewriter.fail(err)
		}
	}
	for _, r := range x.Epochs {
		if isNew(r) {
			l.damage.MarkMismatch(OffsetRange{From: r.Base, To: r.Last + 1}, x.path, damagelist.WrongEpoch)
		}
	}
	return nil
}

// markInnerGapsDamaged adds every offset gap inside the segment to the damage list. It is used
// after the damage file was lost, when any gap may have been a damaged range.
func (in inspector) markInnerGapsDamaged(x *examinedSegment) {
	for _, gap := range x.Gaps {
		gap.From = max(gap.From, in.l.StartOffset())
		if in.l.Config().CleanupCompact {
			in.l.damage.MarkUnverified(gap)
		} else if gap.From < gap.To && !in.l.damage.List().Knows(gap.From, gap.To) {
			d := Damage{From: gap.From, To: gap.To, File: x.path, Cause: "the offsets are missing", Since: in.l.env.now()}
			in.l.damage.Change(func(list *damagelist.List) {
				list.Add(damagelist.Range{Damage: d, Kind: damagelist.Gap, Presumed: true})
			})
		}
	}
}
