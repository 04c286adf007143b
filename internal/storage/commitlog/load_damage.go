package commitlog

import (
	"errors"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/recovery"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Damage that startup can detect without reading old segments.

// applySegmentList compares the segments with their list. A segment with another size is examined,
// and one that is not part of the log goes to the quarantine.
func (ld *loader) applySegmentList(plan *recovery.FilePlan) error {
	l := ld.l
	if err := ld.openLedger(*plan); err != nil {
		return err
	}
	entries, list := ld.stored.Segments, l.segmentList()
	for _, base := range entries.Foreign(plan.Segments, func(i int) int64 { return list[i].Size.Load() }) {
		i := segment.Floor(list, base)
		if err := l.inspector.quarantineForeign(base); err != nil {
			return err
		}
		if err := l.discardLocked(list[i : i+1]); err != nil {
			return err
		}
		list, plan.Segments = slices.Delete(list, i, i+1), slices.Delete(plan.Segments, i, i+1)
		l.setSegments(list)
	}
	for _, s := range list[:len(list)-1] {
		if e, listed := entries.At(s.Base); listed {
			if s.End.Store(e.End); e.Size != s.Size.Load() {
				l.damage.Suspect(s.Base)
			}
		}
	}
	if !plan.HasDamageFile && l.quarantine.Changed.Load() {
		ld.suspectUnrepairedSegments()
	}
	return nil
}

// suspectUnrepairedSegments notices that the damage file was deleted. A segment that has a damaged
// copy in the quarantine is listed again only once it is repaired.
func (ld *loader) suspectUnrepairedSegments() {
	files, _, _ := ld.l.quarantine.List()
	list := ld.l.segmentList()
	for _, f := range files {
		if i := segment.Floor(list, f.Base); f.Cause == eviction.Damaged && list[i].Base == f.Base && i+1 < len(list) && list[i].End.Load() == noOffset {
			list[i].GapsInDoubt.Store(true)
			ld.l.damage.Suspect(f.Base)
		}
	}
}

// markLostSegmentsDamaged adds lost segments to the damage list. It replaces lost first segments
// with an empty one, so that the log start offset does not move.
func (ld *loader) markLostSegmentsDamaged(plan *recovery.FilePlan, epochs leaderepoch.List) error {
	l := ld.l
	start, first := ld.c.start, l.segmentList()[0]
	if l.tiered() {
		// Only the remote segments show whether a first local segment was lost (ReportMissing).
		start = max(start, first.Base)
	}
	// A roll writes a snapshot, and a full truncation does not.
	reachedFirst := max(ld.c.highWatermark, ld.c.recoveryPoint) >= first.Base || slices.Contains(plan.Snapshots, first.Base)
	if !ld.c.clean && l.Size() == 0 && len(plan.Orphans) == 0 && !reachedFirst {
		epochs = nil // a follower crashed during a full truncation, so the epochs are stale
	}
	plan.Deleted = slices.DeleteFunc(plan.Deleted, l.ledger.Segments().Surrounds)
	mark := func(lost ledger.Loss, kind damagelist.Kind, presumed bool) {
		if lost.From >= lost.To || l.damage.List().Knows(lost.From, lost.To) {
			return
		}
		// First segments are reported later, since the other replicas may have deleted them too.
		r := damagelist.Range{Kind: kind, Presumed: presumed, MissingBytes: max(lost.Bytes, 1), Reported: kind == damagelist.Lost && lost.To != first.Base}
		r.Damage = Damage{
			From: lost.From, To: lost.To, File: l.segmentPath(lost.From, fileformat.LogSuffix), Cause: damagelist.FileMissing, Since: l.env.now(),
		}
		if l.damage.Change(func(list *damagelist.List) { list.Add(r) }); r.Reported {
			l.damage.ReportFound(r.Damage, "fetching these offsets from another replica")
		}
	}
	for _, lost := range l.ledger.Segments().Missing(plan.Segments, plan.DeletedUpTo(start, epochs)) {
		mark(lost, damagelist.Lost, true)
	}
	for _, gap := range recovery.LostUnlisted(*plan, start, epochs) {
		if before := l.segmentList()[segment.Floor(l.segmentList(), gap.From)]; gap.To == first.Base {
			// The leader epoch checkpoint alone may simply be out of date.
			presumed := start > 0 || len(plan.Orphans) > 0 && plan.Orphans[0] < gap.To || l.mayBeCompacted()
			mark(ledger.Loss{Span: gap, Bytes: first.Size.Load()}, damagelist.Gap, presumed)
		} else if end, err := before.FindEnd(); before.End.Load() == noOffset {
			if err == nil {
				gap.From = max(gap.From, end) // the index may be left over from a merge of segments
			}
			mark(ledger.Loss{Span: gap}, damagelist.Gap, true)
		}
	}
	if err := l.saveDamageLocked(); err != nil {
		return err
	}
	list := l.segmentList()
	r := l.damage.List().First(start, list[0].Base)
	if r == nil || start >= list[0].Base {
		return nil
	}
	plan.Segments = slices.Insert(plan.Segments, 0, r.From)
	s, err := segment.Create(&l.files, r.From, l.env.nowMs())
	if err != nil {
		return err
	}
	l.dirNeedsSync.Store(true)
	l.setSegments(append([]*segment.Segment{s}, list...))
	return nil
}

// loadOrSalvage loads a log. If a damaged segment stops the load, it isolates the damage and loads
// again.
func loadOrSalvage(fresh func() *Log, c checkpoints, progress *ThreadProgress) (*Log, error) {
	salvaged, dropped := map[string]bool{}, int64(0)
	for {
		l := fresh()
		err := (&loader{l: l, c: c, progress: progress, wholeSegments: len(salvaged) > 0}).load()
		file, damaged := l.damage.FileOf(err)
		if !damaged || salvaged[file] {
			if l.recovered.Ran {
				l.recovered.Truncated += dropped
			}
			return l, err
		}
		salvaged[file] = true
		for _, s := range l.segmentList() {
			s.CloseWhenIdle()
		}
		unloaded := fresh()
		salvageErr := (&loader{l: unloaded, c: c}).salvage(err)
		unloaded.markClosed()
		dropped += unloaded.recovered.Truncated
		if errors.Is(salvageErr, errNotSalvaged) && logdir.IsUnreadable(err) {
			salvageErr = nil // the read error has ended
		}
		if errors.Is(salvageErr, errNotSalvaged) {
			return l, err
		}
		if logdir.IsFull(salvageErr) {
			// A corruption error takes only this replica offline, not its log directory.
			return l, fileformat.CorruptAt(file, -1, "%v; it cannot be contained: %v", err, salvageErr)
		}
		if salvageErr != nil {
			return l, salvageErr
		}
		l.markClosed()
	}
}

// errNotSalvaged means that loading failed for a reason that rewriting a segment cannot fix.
var errNotSalvaged = errors.New("no damaged segment was found")

// salvage rewrites the segment whose damage made loading fail, keeping only its good batches (see
// contain.go). l is the log that failed to load.
func (ld *loader) salvage(cause error) error {
	l := ld.l
	file, _ := l.damage.FileOf(cause)
	base, suffix, ok := fileformat.ParseFileName(filepath.Base(file))
	if !ok || suffix != fileformat.LogSuffix {
		return errNotSalvaged
	}
	plan, err := ld.arrangeFiles()
	if err == nil {
		err = l.damage.Load(plan)
	}
	if err == nil {
		err = ld.openSegments(plan)
	}
	if err == nil {
		err = ld.applySegmentList(&plan)
	}
	if err != nil {
		return err
	}
	checkpointed, _ := logdir.ReadEpochs(l.env.fs, l.Dir())
	l.start.Store(min(ld.stored.StartOffset(ld.c.start, checkpointed), ld.c.highWatermark))
	l.recovered.KnownCommitted = ld.c.knownEndOffset()
	s := l.rewriter.segmentStateAt(base)
	if s.Active {
		s.Bound = never
	}
	s.Loading, s.Committed = true, ld.c.committed()
	x, release, err := l.inspector.scanOpenSegment(s, nil)
	if err != nil {
		return err
	}
	defer release()
	if !x.damaged() {
		return errNotSalvaged
	}
	err = l.inspector.rewriteWithoutDamage(x)
	// No damage list shows a lost end, and it may have been committed after the last checkpoint.
	if n := len(x.Bad); err == nil && n > 0 && x.Bad[n-1].To == never {
		l.recovered.Truncated = x.State.Size
		if n := len(x.Good); n > 0 {
			l.recovered.Truncated -= x.Good[n-1].End
		}
	}
	return err
}
