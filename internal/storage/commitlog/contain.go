package commitlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Containing damage means replacing a segment that has corrupt bytes with a copy of its good
// batches. The missing offsets are first written to the damage list, and the corrupt file is moved
// to the partition's "quarantine" directory.

// inspector examines the files of a log, for the scrubber and after a failed read, and contains
// the damage that it finds.
type inspector struct{ l *Log }

// Contain examines the suspected segments and rewrites the damaged ones, and restores what the
// quarantine has. Once missing batches are repaired, it also rebuilds the state that was derived
// without them.
func (l *Log) Contain() error {
	if !l.NeedsRepair() {
		return nil
	}
	if !l.rewriter.mu.TryLock() {
		// The cleaner holds the lock. It will notice the damage and abort, so a retry can succeed.
		return errLogChanged
	}
	defer l.rewriter.mu.Unlock()
	bases := l.damage.DueSuspects()
	if len(bases) > 0 {
		if err := l.inspector.restoreDir(); err != nil {
			return err
		}
	}
	for _, base := range bases {
		list, rebuilt := l.damage.List(), l.env.damage.Rebuilt.Load()
		settled, err := l.inspector.isolateDamage(base, "")
		if err != nil {
			return err
		}
		l.damage.Examined(base, settled, list != l.damage.List() || rebuilt != l.env.damage.Rebuilt.Load())
	}
	if err := l.rewriter.restoreFromQuarantine(); err != nil {
		return err
	}
	if err := l.rewriter.rebuildStaleProducers(); err != nil {
		return err
	}
	return l.saveDamage()
}

// restoreDir makes the partition's directory again if it was removed under the running broker.
func (in inspector) restoreDir() error {
	l := in.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	if _, err := l.env.fs.Stat(l.Dir()); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, ok := l.damage.FileOf(&fs.PathError{Path: l.Dir(), Err: fs.ErrNotExist}); !ok {
		return l.parent.Fail(fmt.Errorf("%s: %w", l.Dir(), fs.ErrNotExist))
	}
	l.damage.ReportRebuilt("the partition's directory", fmt.Errorf("%s is missing", l.Dir()))
	if err := errors.Join(l.env.fs.MkdirAll(l.Dir(), 0o750), l.env.fs.SyncDir(l.parent.Path)); err != nil {
		return l.parent.Fail(err)
	}
	for _, s := range l.segmentList() {
		l.damage.Suspect(s.Base)
	}
	return in.checkSmallFilesLocked()
}

// examinedSegment is a segment with the result of its examination.
type examinedSegment struct {
	segment.State
	*inspect.Examination
	reader *inspect.TolerantReader
	path   string
	// A problem with the file as a whole, such as a wrong size or a read error; "" if there is
	// none.
	fault string
}

func (x *examinedSegment) damaged() bool { return len(x.Bad) > 0 || x.fault != "" }

// fileFault returns a description of the problem if a segment's file is missing or has the wrong
// size, and "" otherwise.
func (in inspector) fileFault(s segment.State) (string, error) {
	switch info, err := in.l.env.fs.Stat(in.l.segmentPath(s.Base, fileformat.LogSuffix)); {
	case errors.Is(err, fs.ErrNotExist):
		return damagelist.FileMissing, nil
	case err != nil:
		return "", err
	case info.Size() < s.Size || info.Size() > s.Size && !s.Active:
		return fmt.Sprintf("the file has %d bytes instead of %d", info.Size(), s.Size), nil
	}
	return "", nil
}

// scanSegment scans a segment for damage through r, whose file is nil if it is gone. fault is the
// result of fileFault.
func (in inspector) scanSegment(s segment.State, r *inspect.TolerantReader, fault string, audit *inspect.Audit) (*examinedSegment, error) {
	if r.F == nil {
		r.F = bytes.NewReader(nil)
	}
	x := &examinedSegment{
		State: s, reader: r,
		path: in.l.segmentPath(s.Segment.Base, fileformat.LogSuffix), fault: fault,
	}
	size := s.Size
	// The file is missing or has the wrong size, but the open descriptor may still reach all of its
	// data. Find out how much is readable.
	if x.fault != "" {
		var last [1]byte
		for size > 0 {
			if n, err := r.F.ReadAt(last[:], size-1); n == 1 || err != io.EOF {
				break
			}
			size = (size - 1) / inspect.DiskBlock * inspect.DiskBlock
		}
		size = min(s.Size, size+inspect.DiskBlock)
	}
	x.Examination = &inspect.Examination{
		Sc:   &segment.Scanner{F: x.reader, Name: x.path, Limit: size, Window: segment.WalkWindow},
		Base: s.Segment.Base, Bound: s.Bound, KnownEndOffset: in.l.recovered.KnownCommitted, Committed: s.Committed, History: *in.l.history(),
		Density: inspect.Density{Compact: in.l.Config().CleanupCompact}, Files: s.Files,
		Indexed: func(pos int64) bool { _, at := s.IndexedUpTo(pos); return at == pos },
	}
	if audit != nil {
		x.Visit = audit.Visit
	}
	if err := x.Run(); r.Strict && r.Unreadable() {
		return nil, unreadableError{&damage.ReadFailure{File: x.path, Pos: 0, Err: r.Failed}}
	} else if err != nil {
		return nil, err
	}
	if size < s.Size && (len(x.Bad) == 0 || x.Bad[len(x.Bad)-1].To < s.Bound) {
		x.Bad = append(x.Bad, inspect.BadRun{Span: damagelist.Span{From: x.Next, To: s.Bound}, Cause: x.fault})
	}
	if x.fault == "" && x.reader.Failed != nil {
		x.fault = x.reader.Failed.Error()
	}
	return x, nil
}

// scanOpenSegment examines a segment through the file handle that the log uses for it. The
// file stays open until the caller calls release. A read error ends the scan with an unreadableError,
// unless s.unreadable is set or the log is loading: a start waits for read errors in package vfs.
func (in inspector) scanOpenSegment(s segment.State, audit *inspect.Audit) (x *examinedSegment, release func(), err error) {
	fault, err := in.fileFault(s)
	if err != nil {
		return nil, nil, err
	}
	_ = s.LoadIndexes() // errors are ignored: the index only helps to find batches after damage
	r := &inspect.TolerantReader{Pace: in.l.rewriter.stopIfClosed, Strict: !s.Unreadable && !s.Loading}
	release = func() {}
	if fault == damagelist.FileMissing && in.wasDeletedByHand(s) {
		r.F = nil // it is not restored from the open file
	} else if file, err := s.Open(); err == nil {
		r.F, release = file, s.File.Release
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	if x, err = in.scanSegment(s, r, fault, audit); err != nil {
		release()
	}
	return x, release, err
}

// isolateDamage examines the segment at base. It rewrites the segment if it is damaged, and
// otherwise checks its indexes. fault describes damage that the scrubber saw on disk, which this
// examination may miss because the page cache still has good data. settled is false if the segment
// has read errors that may still end. The caller holds rewriter.mu.
func (in inspector) isolateDamage(base int64, fault string) (settled bool, err error) {
	rw := &in.l.rewriter
	err = in.examineAndRewrite(base, fault, rw.readErrors[base].lasted(in.l.env.now(), readErrorPatience))
	if cause, is := errors.AsType[unreadableError](err); is {
		rw.noteReadError(base, cause)
		return false, nil
	}
	if err == nil {
		delete(rw.readErrors, base)
	}
	return err == nil, err
}

func (in inspector) examineAndRewrite(base int64, fault string, unreadable bool) error {
	for {
		s := in.l.rewriter.segmentStateAt(base)
		if s.Base != base || s.NotCreated.Load() {
			return nil
		}
		s.Unreadable = unreadable
		audit := inspect.NewAudit(s)
		x, release, err := in.scanOpenSegment(s, audit)
		if _, is := err.(unreadableError); is {
			return err // not through fail, whose signal would start the next try at once
		}
		if err != nil {
			return in.l.rewriter.fail(err)
		}
		if x.fault == "" {
			x.fault = fault
		}
		again := false
		switch {
		case in.l.rewriter.segmentChanged(s):
			err = errLogChanged
		case !x.damaged():
			err = in.checkIndexesAndSnapshot(x, audit)
		case s.Active && s.Bound > base:
			err, again = in.l.rewriter.rollForRepair(s), true
		default:
			err = in.rewriteWithoutDamage(x)
		}
		release()
		if err != nil || !again {
			return err
		}
	}
}

// rewriteWithoutDamage adds the offsets of the bad bytes to the damage list, and replaces the
// segment with a copy of its good batches.
func (in inspector) rewriteWithoutDamage(x *examinedSegment) error {
	l := in.l
	if x.Active && !x.Loading { // the active segment is empty, and its file is gone
		l.mu.Lock()
		defer l.mu.Unlock()
		if x.Segment.Size.Load() > 0 || l.active() != x.Segment {
			return errLogChanged
		}
		l.damage.ReportRebuilt("an empty segment", fmt.Errorf("%s: %s", x.path, x.fault))
		x.File.Discard(&l.files.Dir, fileformat.FileName(x.Base, fileformat.LogSuffix))
		x.DiscardIndexFiles()
		l.dirNeedsSync.Store(true)
		return l.parent.Fail(x.CreateFiles())
	}
	cause, end := eviction.Damaged, int64(0)
	if n := len(x.Bad); n > 0 && x.Bad[n-1].To == never {
		cause = eviction.Recovery // the log will end before some of the file's records
		if x.reader.Unreadable() && x.State.Committed > x.Bad[n-1].From {
			// The committed ones may become readable again, so their offsets must not be reused.
			x.Bad[n-1].To, end = x.State.Committed, x.State.Committed
		}
	}
	kept, err := l.quarantine.FileFor(x.State, cause)
	if err != nil {
		return l.rewriter.fail(err)
	}
	l.quarantine.SyncSegment(x.Segment.Base) // before the damage list relies on the file
	found := in.unlisted(x, kept)
	if len(found) > 0 {
		l.damage.Change(func(list *damagelist.List) {
			for _, r := range found {
				if x.fault == damagelist.FileMissing {
					r.MissingBytes = max(x.Size, 1)
				}
				list.Add(r)
			}
		})
		for _, r := range found {
			l.damage.ReportFound(r.Damage, "keeping the file in "+l.files.PathOf(QuarantineDir)+" and fetching these offsets from another replica")
		}
	}
	if !x.Loading {
		in.checkEnd(x)
	}
	if err := l.saveDamage(); err != nil {
		return err
	}
	if err := in.keepGoodBatches(x, filepath.Dir(kept)); err != nil {
		return err
	}
	if end > 0 {
		s, err := segment.Create(&l.files, end, l.env.nowMs())
		if err != nil {
			return err
		}
		s.CloseWhenIdle()
		return l.env.fs.SyncDir(l.Dir())
	}
	if len(found) == 0 && !l.damage.List().Lacks(x.Segment.Base, x.State.Bound) {
		in.reportRewritten(x)
	}
	return nil
}

// keepGoodBatches replaces a segment with its good batches, and moves its file to the quarantine.
func (in inspector) keepGoodBatches(x *examinedSegment, keepIn string) error {
	empty := len(x.Good) == 0 && x.fault == damagelist.FileMissing
	if err := in.l.rewriter.requireFreeSpace(x.Size); err != nil && !empty {
		return err
	}
	c := in.l.rewriter.copyOf(x.State, "")
	defer c.Close()
	c.KeepOld, c.keepIn = true, keepIn
	if err := c.failed(x.EachGood(c.Write)); err != nil {
		return err
	}
	return c.swapIn()
}

// unlisted returns the ranges for the bad bytes of a segment that is going to the quarantine as
// kept. It leaves out what the segment already lacked, which that file does not have.
func (in inspector) unlisted(x *examinedSegment, kept string) []damagelist.Range {
	var found damagelist.List
	for _, bad := range x.Bad {
		d := Damage{
			From: max(bad.From, in.l.StartOffset()), To: bad.To, File: x.path, Cause: cmp.Or(x.fault, bad.Cause),
			Since: in.l.env.now(), KeptFile: kept,
		}
		if d.From < d.To && d.To != never {
			found.Add(damagelist.Range{
				Damage: d, Kind: damagelist.Lost, Presumed: true, Reported: true, KeptBytes: x.State.Size, KeptBound: x.State.Bound,
			})
		}
	}
	for _, r := range in.l.damage.List().Ranges {
		if r.Kind == damagelist.Lost || r.Kind == damagelist.Gap && r.Presumed && x.reader.Unreadable() {
			found.Remove(r.From, r.To)
		}
	}
	return found.Ranges
}

// reportRewritten logs damage that the rewrite removed without losing any offset.
func (in inspector) reportRewritten(x *examinedSegment) {
	d := Damage{File: x.path, Cause: x.fault}
	if len(x.Bad) > 0 && d.Cause == "" {
		d.Cause = x.Bad[0].Cause
	}
	if n := len(x.Bad); n > 0 && x.Bad[n-1].To == never {
		d.From, d.To = x.Next, max(x.Next+1, x.KnownEndOffset)
		in.l.damage.ReportFound(d, "the log ends before them, and the file is kept in "+in.l.files.PathOf(QuarantineDir))
		return
	}
	in.l.damage.ReportFound(d, "writing the segment again from its good batches")
	in.l.env.damage.Repaired.Add(1)
	in.l.warnf("Repaired %s without another replica", x.path)
}

// checkEnd compares the end of an examined, sealed segment with the ledger.
func (in inspector) checkEnd(x *examinedSegment) {
	l := in.l
	from, to := max(x.Next, l.StartOffset()), x.State.Bound
	listed, known := l.ledger.Segments().At(x.Segment.Base)
	if x.Active || l.rewriter.segmentChanged(x.State) { // the entry may be that of the cleaner's copy
		return
	}
	explained := l.inspector.gapExplained(x.Segment, from, to)
	if r := l.damage.List().First(from, to); r != nil {
		to = r.From // r is a lost segment
	}
	switch cause := inspect.GapCause(x.Next, x.State.Bound); {
	case !explained && x.End.Load() != noOffset:
		l.damage.MarkLost(OffsetRange{From: from, To: to}, x.path, cause)
	case !explained && !x.Sparse && from < to:
		d := Damage{From: from, To: to, File: x.path, Cause: cause, Since: l.env.now()}
		l.damage.Change(func(list *damagelist.List) {
			list.Add(damagelist.Range{Damage: d, Kind: damagelist.Gap, Presumed: !l.lacksCheckpoints})
		})
	case x.damaged():
	case known && listed.Size != x.Size:
		// No offset is missing at the end, but the file may be a copy from before a compaction.
		if l.mayBeCompacted() {
			l.damage.MarkMismatch(OffsetRange{From: x.Segment.Base, To: to}, x.path, fmt.Sprintf("the file has %d bytes instead of %d", x.Size, listed.Size))
		}
		if l.saveDamage() == nil {
			x.End.Store(x.Next)
			_ = l.fail(l.ledger.Forget(listed.Base, listed.Next))
		}
	default:
		l.adoptEnd(x.Segment, x.Next, x.State.Bound)
	}
}

// IsInterrupted reports whether a repair step was aborted because the log changed or the broker is
// stopping. The step can be retried.
func IsInterrupted(err error) bool {
	return errors.Is(err, errLogChanged) || errors.Is(err, compaction.ErrStopping)
}
