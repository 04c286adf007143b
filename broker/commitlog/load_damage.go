package commitlog

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/recovery"
	"barnabas/broker/commitlog/internal/segmentlist"
)

// Damage that startup can detect without reading old segments: missing files, and checkpoints that
// contradict each other.

// loadDamage reads the damage list. If that file is corrupt itself, every segment is examined.
func (ld *loader) loadDamage(plan recovery.FilePlan) error {
	l := ld.l
	if !plan.HasDamageFile {
		return nil
	}
	list, err := readDamage(l.env.fs, l.Dir())
	if isCorruption(err) {
		l.damage.reportRebuilt("the list of damaged offsets", err)
		l.damage.listLost.Store(true)
		for _, base := range plan.Segments {
			l.damage.suspect(base)
		}
		list, err = &damagelist.List{}, nil
	}
	l.damage.with(func(d *damageState) {
		d.list.Store(list)
		d.saved.Store(list)
		if l.damage.listLost.Load() {
			d.saved.Store(nil)
		}
	})
	return err
}

// applySegmentList compares the segments with their list. A segment with another size is examined,
// and one that is not part of the log goes to the quarantine.
func (ld *loader) applySegmentList(plan *recovery.FilePlan) error {
	l := ld.l
	entries, intact, err := readSegmentList(l.env.fs, l.Dir(), *plan)
	if err != nil {
		return err
	}
	l.listed.entries, l.listed.outdated, l.listed.marked = entries, !intact, plan.HasSegmentList
	if !intact && ld.c.clean { // a power failure can tear the last entry
		l.damage.reportRebuilt("the list of segments", changedOnDisk(l.files.PathOf(fileformat.SegmentListFile), nil))
	}
	list := l.segmentList()
	for _, base := range entries.Foreign(plan.Segments, func(i int) int64 { return list[i].size.Load() }) {
		i := floorSegmentIndex(list, base)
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
		if e, listed := entries.At(s.base); listed {
			if s.end.Store(e.End); e.Size != s.size.Load() {
				l.damage.suspect(s.base)
			}
		}
	}
	if !plan.HasDamageFile && l.quarantine.changed.Load() {
		ld.suspectUnrepairedSegments()
	}
	return nil
}

// suspectUnrepairedSegments notices that the damage file was deleted. A segment that has a damaged
// copy in the quarantine is listed again only once it is repaired.
func (ld *loader) suspectUnrepairedSegments() {
	files, _, _ := ld.l.quarantine.list()
	list := ld.l.segmentList()
	for _, f := range files {
		if i := floorSegmentIndex(list, f.Base); f.Cause == eviction.Damaged && list[i].base == f.Base && i+1 < len(list) && list[i].end.Load() == noOffset {
			list[i].gapsInDoubt.Store(true)
			ld.l.damage.suspect(f.Base)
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
		start = max(start, first.base)
	}
	// A roll writes a snapshot, and a full truncation does not.
	reachedFirst := max(ld.c.highWatermark, ld.c.recoveryPoint) >= first.base || slices.Contains(plan.Snapshots, first.base)
	if !ld.c.clean && l.Size() == 0 && len(plan.Orphans) == 0 && !reachedFirst {
		epochs = nil // a follower crashed during a full truncation, so the epochs are stale
	}
	plan.Deleted = slices.DeleteFunc(plan.Deleted, l.listed.entries.Surrounds)
	mark := func(lost segmentlist.Loss, kind damagelist.Kind, presumed bool) {
		if lost.From >= lost.To || l.damage.list().Knows(lost.From, lost.To) {
			return
		}
		// First segments are reported later, since the other replicas may have deleted them too.
		r := damagelist.Range{Kind: kind, Presumed: presumed, MissingBytes: max(lost.Bytes, 1), Reported: kind == damagelist.Lost && lost.To != first.base}
		r.Damage = Damage{
			From: lost.From, To: lost.To, File: l.segmentPath(lost.From, fileformat.LogSuffix), Cause: damagelist.FileMissing, Since: l.env.now(),
		}
		if l.damage.change(func(list *damagelist.List) { list.Add(r) }); r.Reported {
			l.damage.reportFound(r.Damage, "fetching these offsets from another replica")
		}
	}
	for _, lost := range l.listed.entries.Missing(plan.Segments, plan.DeletedUpTo(start, epochs)) {
		mark(lost, damagelist.Lost, true)
	}
	for _, gap := range recovery.LostUnlisted(*plan, start, epochs) {
		if before := l.segmentList()[floorSegmentIndex(l.segmentList(), gap.From)]; gap.To == first.base {
			// The leader epoch checkpoint alone may simply be out of date.
			presumed := start > 0 || len(plan.Orphans) > 0 && plan.Orphans[0] < gap.To || l.mayBeCompacted()
			mark(segmentlist.Loss{Span: gap, Bytes: first.size.Load()}, damagelist.Gap, presumed)
		} else if end, err := before.findEnd(); before.end.Load() == noOffset {
			if err == nil {
				gap.From = max(gap.From, end) // the index may be left over from a merge of segments
			}
			mark(segmentlist.Loss{Span: gap}, damagelist.Gap, true)
		}
	}
	if err := l.damage.saveLocked(); err != nil {
		return err
	}
	list := l.segmentList()
	r := l.damage.list().First(start, list[0].base)
	if r == nil || r.Kind == damagelist.Start || start >= list[0].base {
		return nil
	}
	plan.Segments = slices.Insert(plan.Segments, 0, r.From)
	s, err := createSegment(&l.files, r.From, l.env.nowMs())
	if err != nil {
		return err
	}
	l.dirNeedsSync.Store(true)
	l.setSegments(append([]*segment{s}, list...))
	return nil
}

// checkStartOffset returns the log start offset to begin with, given the checkpointed one. The
// leader epoch checkpoint is trimmed before the start offset is checkpointed, so a start offset
// above its first entry may be corrupt. Such a value is not used until another replica confirms it:
// a leader would pass it on, and its followers would delete good records.
func (ld *loader) checkStartOffset(epochs leaderepoch.List) int64 {
	l := ld.l
	start := ld.c.start
	if len(epochs) == 0 {
		// An empty log would restart there, and then seem more complete than other replicas' logs.
		if end := l.active().base; l.Size() == 0 && start > max(end, ld.c.highWatermark, ld.c.recoveryPoint) {
			l.warnf("Ignoring offset %d in %s: no other file shows that the log has reached it", start, fileformat.StartOffsetFile)
			return end
		}
		return start
	}
	first := l.segmentList()[0].base
	byAnotherBroker := !l.listed.marked && l.active().base > 0 // a log that has rolled here has a list
	if !ld.c.clean && byAnotherBroker && !l.tiered() && (start < epochs[0].Start || epochs[0].Start < first) {
		l.damage.with(func(d *damageState) { d.startLags = true })
	}
	low := max(epochs[0].Start, first)
	if l.tiered() && l.tier.markedTiered() {
		low = epochs[0].Start
	}
	if start <= low {
		return start
	}
	d := Damage{
		From: low, To: start, File: filepath.Join(l.parent.Path, fileformat.StartOffsetFile), Since: l.env.now(),
		Cause: fmt.Sprintf("the log start offset is %d, by %s it is %d", start, fileformat.EpochFile, low),
	}
	if l.damage.list().First(low, start) != nil {
		// These offsets are already in the damage list. The leader's log start offset will show
		// whether they were deleted.
		return low
	}
	l.damage.change(func(list *damagelist.List) {
		list.Add(damagelist.Range{Damage: d, Kind: damagelist.Start, Presumed: true})
	})
	return low
}

// StartInDoubt reports whether two files disagree on the log start offset, and returns the value in
// the start offset checkpoint. withheld means that this value is above StartOffset, and that the
// offsets in between are neither served nor deleted until SettleStart.
func (l *Log) StartInDoubt() (checkpointed int64, withheld, doubt bool) {
	d := l.damage.state.Load()
	if d == nil {
		return 0, false, false
	}
	for _, r := range d.list.Load().Ranges {
		if r.Kind == damagelist.Start {
			return r.To, true, true
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return l.StartOffset(), false, d.startOffsetFromEpochs > 0
}

// SettleStart resolves the disagreement that StartInDoubt reports. highest is the highest log start
// offset that the other replicas reported, responded is how many of them responded, and replicas is
// how many there are.
func (l *Log) SettleStart(highest int64, responded, replicas int) error {
	d := l.damage.state.Load()
	checkpointed, withheld, doubt := l.StartInDoubt()
	if !doubt {
		return nil
	}
	d.mu.Lock()
	hint, lags := d.startOffsetFromEpochs, d.startLags
	d.mu.Unlock()
	var listed damagelist.Range
	if withheld {
		if r := l.damage.list().First(checkpointed-1, checkpointed); r != nil {
			listed = *r
		}
		hint = checkpointed
	}
	switch {
	case replicas == 0:
		// With no other replica that could delete good records, trust the checkpoint.
		highest = checkpointed
	case responded == 0:
		if withheld && !listed.Reported && l.env.now().Sub(listed.Since) > time.Minute {
			listed.Reported = true
			l.damage.change(func(d *damagelist.List) { d.Add(listed) })
			l.damage.reportFound(listed.Damage, "waiting for another replica to tell whether these offsets were deleted")
		}
		return nil
	}
	start := max(l.StartOffset(), min(highest, hint))
	if start > l.HighWatermark() {
		// Only committed records are ever deleted, so the offsets below start were committed.
		l.SetHighWatermark(start)
	}
	if _, err := l.AdvanceStartOffset(min(start, l.HighWatermark()), "confirmed by another replica"); err != nil {
		return err
	}
	wrong := l.files.PathOf(fileformat.EpochFile)
	if start != checkpointed {
		wrong = filepath.Join(l.parent.Path, fileformat.StartOffsetFile)
	}
	if !lags || withheld && start != checkpointed {
		l.damage.reportRebuilt("the log start offset", fmt.Errorf("it is %d, unlike in %s", start, wrong))
	}
	l.damage.with(func(d *damageState) { d.startOffsetFromEpochs = 0 })
	l.damage.change(func(d *damagelist.List) {
		d.Ranges = slices.DeleteFunc(d.Ranges, func(r damagelist.Range) bool { return r.Kind == damagelist.Start })
	})
	if err := l.env.checkpointStart(l); err != nil {
		return err
	}
	return l.listed.update() // saves the damage list, and lists the segment that was in doubt
}

// loadOrSalvage loads a log. If a damaged segment stops the load, it isolates the damage and loads
// again.
func loadOrSalvage(fresh func() *Log, c checkpoints) (*Log, error) {
	salvaged, dropped := map[string]bool{}, int64(0)
	for {
		l := fresh()
		err := (&loader{l, c}).load()
		file, damaged := l.damage.fileOf(err)
		if !damaged || salvaged[file] {
			if l.recovered.Ran {
				l.recovered.Truncated += dropped
			}
			return l, err
		}
		salvaged[file] = true
		for _, s := range l.segmentList() {
			s.closeWhenIdle()
		}
		unloaded := fresh()
		salvageErr := (&loader{unloaded, c}).salvage(err)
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
			return l, corruptAt(file, -1, "%v; it cannot be contained: %v", err, salvageErr)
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
	file, _ := l.damage.fileOf(cause)
	base, suffix, ok := fileformat.ParseFileName(filepath.Base(file))
	if !ok || suffix != fileformat.LogSuffix {
		return errNotSalvaged
	}
	plan, err := ld.arrangeFiles()
	if err == nil {
		err = ld.loadDamage(plan)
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
	l.start.Store(min(ld.c.start, ld.c.highWatermark))
	l.recovered.KnownCommitted = ld.c.knownEndOffset()
	s := l.rewriter.segmentStateAt(base)
	if s.active {
		s.bound = never
	}
	s.loading, s.committed = true, ld.c.committed()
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
	if n := len(x.bad); err == nil && n > 0 && x.bad[n-1].To == never {
		l.recovered.Truncated = x.segmentState.size
		if n := len(x.good); n > 0 {
			l.recovered.Truncated -= x.good[n-1].end
		}
	}
	return err
}
