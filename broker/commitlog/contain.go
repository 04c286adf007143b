package commitlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"barnabas/broker/commitlog/internal/compaction"
	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
)

// Containing damage means replacing a segment that has corrupt bytes with a copy of its good
// batches. The missing offsets are first written to the damage list, and the corrupt file is moved
// to the partition's "quarantine" directory.

// inspector examines the files of a log, for the scrubber and after a failed read, and contains
// the damage that it finds.
type inspector struct{ l *Log }

// reexamineAfterMs is the minimum time between two examinations of a suspected segment that was
// found intact or could not be read. Without this pause, each failed read would cause an
// examination.
const reexamineAfterMs = 2000

// Contain examines the suspected segments and rewrites the damaged ones, and restores what the
// quarantine has. Once missing batches are repaired, it also rebuilds the state that was derived
// without them.
func (l *Log) Contain() error {
	d := l.damage.state.Load()
	if d == nil {
		return nil
	}
	if !l.rewriter.mu.TryLock() {
		// The cleaner holds the lock. It will notice the damage and abort, so a retry can succeed.
		return errLogChanged
	}
	defer l.rewriter.mu.Unlock()
	d.mu.Lock()
	now := l.env.nowMs()
	maps.DeleteFunc(d.foundIntactMs, func(_, ms int64) bool { return uint64(now-ms) > reexamineAfterMs })
	bases := slices.DeleteFunc(slices.Sorted(maps.Keys(d.suspects)), func(base int64) bool { return d.foundIntactMs[base] != 0 })
	d.mu.Unlock()
	if len(bases) > 0 {
		if err := l.inspector.restoreDir(); err != nil {
			return err
		}
	}
	for _, base := range bases {
		list, rebuilt := d.list.Load(), l.env.damage.rebuilt.Load()
		settled, err := l.inspector.isolateDamage(base, "")
		if err != nil {
			return err
		}
		d.mu.Lock()
		if settled {
			delete(d.suspects, base)
		}
		if !settled || list == d.list.Load() && rebuilt == l.env.damage.rebuilt.Load() {
			d.foundIntactMs[base] = l.env.nowMs()
		}
		d.mu.Unlock()
	}
	if err := l.quarantine.restore(); err != nil {
		return err
	}
	if err := l.damage.rebuildEpochsAndProducers(); err != nil {
		return err
	}
	return l.damage.save()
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
	if _, ok := l.damage.fileOf(&fs.PathError{Path: l.Dir(), Err: fs.ErrNotExist}); !ok {
		return l.parent.Fail(fmt.Errorf("%s: %w", l.Dir(), fs.ErrNotExist))
	}
	l.damage.reportRebuilt("the partition's directory", fmt.Errorf("%s is missing", l.Dir()))
	if err := errors.Join(l.env.fs.MkdirAll(l.Dir(), 0o755), l.env.fs.SyncDir(l.parent.Path)); err != nil {
		return l.parent.Fail(err)
	}
	for _, s := range l.segmentList() {
		l.damage.suspect(s.base)
	}
	return in.checkSmallFilesLocked()
}

// examinedSegment is a segment with the result of its examination.
type examinedSegment struct {
	segmentState
	*examination
	reader *tolerantReader
	path   string
	// A problem with the file as a whole, such as a wrong size or a read error; "" if there is
	// none.
	fault string
}

func (x *examinedSegment) damaged() bool { return len(x.bad) > 0 || x.fault != "" }

// fileFault returns a description of the problem if a segment's file is missing or has the wrong
// size, and "" otherwise.
func (in inspector) fileFault(s segmentState) (string, error) {
	switch info, err := in.l.env.fs.Stat(in.l.segmentPath(s.base, fileformat.LogSuffix)); {
	case errors.Is(err, fs.ErrNotExist):
		return damagelist.FileMissing, nil
	case err != nil:
		return "", err
	case info.Size() < s.size || info.Size() > s.size && !s.active:
		return fmt.Sprintf("the file has %d bytes instead of %d", info.Size(), s.size), nil
	}
	return "", nil
}

// scanSegment scans a segment for damage through r, whose file is nil if it is gone. fault is the
// result of fileFault.
func (in inspector) scanSegment(s segmentState, r *tolerantReader, fault string, audit *indexAudit) (*examinedSegment, error) {
	if r.f == nil {
		r.f = bytes.NewReader(nil)
	}
	x := &examinedSegment{
		segmentState: s, reader: r,
		path: in.l.segmentPath(s.segment.base, fileformat.LogSuffix), fault: fault,
	}
	size := s.size
	// The file is missing or has the wrong size, but the open descriptor may still reach all of its
	// data. Find out how much is readable.
	if x.fault != "" {
		var last [1]byte
		for size > 0 {
			if n, err := r.f.ReadAt(last[:], size-1); n == 1 || err != io.EOF {
				break
			}
			size = (size - 1) / diskBlock * diskBlock
		}
		size = min(s.size, size+diskBlock)
	}
	x.examination = &examination{
		sc:   &scanner{f: x.reader, name: x.path, limit: size, window: walkWindow},
		base: s.segment.base, bound: s.bound, knownEndOffset: in.l.recovered.KnownCommitted, committed: s.committed, epochs: in.l.epochs.load(),
		density: density{compact: in.l.Config().CleanupCompact},
		indexed: func(pos int64) bool { _, at := s.indexedUpTo(pos); return at == pos },
	}
	if audit != nil {
		x.visit = audit.visit
	}
	if err := x.run(); r.strict && r.unreadable() {
		return nil, unreadableError{&readFailure{x.path, 0, r.failed}}
	} else if err != nil {
		return nil, err
	}
	if size < s.size && (len(x.bad) == 0 || x.bad[len(x.bad)-1].To < s.bound) {
		x.bad = append(x.bad, badRun{damagelist.Span{From: x.next, To: s.bound}, x.fault})
	}
	if x.fault == "" && x.reader.failed != nil {
		x.fault = x.reader.failed.Error()
	}
	return x, nil
}

// scanOpenSegment examines a segment through the file handle that the log uses for it. The
// file stays open until the caller calls release. A read error ends the scan with an unreadableError,
// unless s.unreadable is set or the log is loading: a start waits for read errors in package vfs.
func (in inspector) scanOpenSegment(s segmentState, audit *indexAudit) (x *examinedSegment, release func(), err error) {
	fault, err := in.fileFault(s)
	if err != nil {
		return nil, nil, err
	}
	_ = s.loadIndexes() // errors are ignored: the index only helps to find batches after damage
	r := &tolerantReader{pace: in.l.rewriter.stopIfClosed, strict: !s.unreadable && !s.loading}
	release = func() {}
	if fault == damagelist.FileMissing && in.wasDeletedByHand(s) {
		r.f = nil // it is not restored from the open file
	} else if file, err := s.open(); err == nil {
		r.f, release = file, s.file.Release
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
		if s.base != base || s.notCreated.Load() {
			return nil
		}
		s.unreadable = unreadable
		audit := in.newAudit(s)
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
		case s.active && s.bound > base:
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
	if x.active && !x.loading { // the active segment is empty, and its file is gone
		l.mu.Lock()
		defer l.mu.Unlock()
		if x.segment.size.Load() > 0 || l.active() != x.segment {
			return errLogChanged
		}
		l.damage.reportRebuilt("an empty segment", fmt.Errorf("%s: %s", x.path, x.fault))
		x.file.Discard(&l.files.Dir, fileformat.FileName(x.base, fileformat.LogSuffix))
		x.discardIndexFiles()
		l.dirNeedsSync.Store(true)
		return l.parent.Fail(x.createFiles())
	}
	cause, end := eviction.Damaged, int64(0)
	if n := len(x.bad); n > 0 && x.bad[n-1].To == never {
		cause = eviction.Recovery // the log will end before some of the file's records
		if x.reader.unreadable() && x.segmentState.committed > x.bad[n-1].From {
			// The committed ones may become readable again, so their offsets must not be reused.
			x.bad[n-1].To, end = x.segmentState.committed, x.segmentState.committed
		}
	}
	kept, err := l.quarantine.fileFor(x.segmentState, cause)
	if err != nil {
		return l.rewriter.fail(err)
	}
	l.quarantine.syncSegment(x.segment.base) // before the damage list relies on the file
	found := in.unlisted(x, kept)
	if len(found) > 0 {
		l.damage.change(func(list *damagelist.List) {
			for _, r := range found {
				if x.fault == damagelist.FileMissing {
					r.MissingBytes = max(x.size, 1)
				}
				list.Add(r)
			}
		})
		for _, r := range found {
			l.damage.reportFound(r.Damage, "keeping the file in "+l.files.PathOf(QuarantineDir)+" and fetching these offsets from another replica")
		}
	}
	if !x.loading {
		in.checkEnd(x)
	}
	if err := l.damage.save(); err != nil {
		return err
	}
	if err := l.rewriter.rewrite(x.segmentState, rewriteOptions{empty: len(x.good) == 0 && x.fault == damagelist.FileMissing, keep: true, keepIn: filepath.Dir(kept)}, x.eachGood); err != nil {
		return err
	}
	if end > 0 {
		s, err := createSegment(&l.files, end, l.env.nowMs())
		if err != nil {
			return err
		}
		s.closeWhenIdle()
		return l.env.fs.SyncDir(l.Dir())
	}
	if len(found) == 0 && !l.damage.list().Lacks(x.segment.base, x.segmentState.bound) {
		in.reportRewritten(x)
	}
	return nil
}

// unlisted returns the ranges for the bad bytes of a segment that is going to the quarantine as
// kept. It leaves out what the segment already lacked, which that file does not have.
func (in inspector) unlisted(x *examinedSegment, kept string) []damagelist.Range {
	var found damagelist.List
	for _, bad := range x.bad {
		d := Damage{
			From: max(bad.From, in.l.StartOffset()), To: bad.To, File: x.path, Cause: cmp.Or(x.fault, bad.cause),
			Since: in.l.env.now(), KeptFile: kept,
		}
		if d.From < d.To && d.To != never {
			found.Add(damagelist.Range{
				Damage: d, Kind: damagelist.Lost, Presumed: true, Reported: true, KeptBytes: x.segmentState.size, KeptBound: x.segmentState.bound,
			})
		}
	}
	for _, r := range in.l.damage.list().Ranges {
		if r.Kind == damagelist.Lost || r.Kind == damagelist.Gap && r.Presumed && x.reader.unreadable() {
			found.Remove(r.From, r.To)
		}
	}
	return found.Ranges
}

// reportRewritten logs damage that the rewrite removed without losing any offset.
func (in inspector) reportRewritten(x *examinedSegment) {
	d := Damage{File: x.path, Cause: x.fault}
	if len(x.bad) > 0 && d.Cause == "" {
		d.Cause = x.bad[0].cause
	}
	if n := len(x.bad); n > 0 && x.bad[n-1].To == never {
		d.From, d.To = x.next, max(x.next+1, x.knownEndOffset)
		in.l.damage.reportFound(d, "the log ends before them, and the file is kept in "+in.l.files.PathOf(QuarantineDir))
		return
	}
	in.l.damage.reportFound(d, "writing the segment again from its good batches")
	in.l.env.damage.repaired.Add(1)
	in.l.warnf("Repaired %s without another replica", x.path)
}

// eachGood passes the good batches to take. It reads them again, so it also checks them again.
func (x *examinedSegment) eachGood(take func(e fileformat.Entry, whole []byte) error) error {
	for _, run := range x.good {
		sc := &scanner{f: x.reader, name: x.path, pos: run.pos, limit: run.end, window: walkWindow}
		if err := x.validatingScanner(sc, x.segmentState.bound).each(take); err != nil {
			return err
		}
	}
	return nil
}

// each passes all remaining entries to take.
func (c *checkedScan) each(take func(e fileformat.Entry, whole []byte) error) error {
	for {
		e, pos, err := c.next()
		if err == io.EOF {
			return nil
		}
		var whole []byte
		if err == nil {
			whole, err = c.entryBytes(pos, e.Size)
		}
		if err == nil {
			err = take(e, whole)
		}
		if err != nil {
			return err
		}
	}
}

// checkEnd compares the end of an examined, sealed segment with the list of segments.
func (in inspector) checkEnd(x *examinedSegment) {
	l := in.l
	from, to := max(x.next, l.StartOffset()), x.segmentState.bound
	listed, known := l.listed.at(x.segment.base)
	if x.active || l.rewriter.segmentChanged(x.segmentState) { // the entry may be that of the cleaner's copy
		return
	}
	explained := l.damage.gapExplained(x.segment, from, to)
	if r := l.damage.list().First(from, to); r != nil {
		to = r.From // r is a lost segment
	}
	switch cause := gapCause(x.next, x.segmentState.bound); {
	case !explained && x.end.Load() != noOffset:
		l.damage.markLost(OffsetRange{From: from, To: to}, x.path, cause)
	case !explained && !x.sparse && from < to:
		d := Damage{From: from, To: to, File: x.path, Cause: cause, Since: l.env.now()}
		l.damage.change(func(list *damagelist.List) {
			list.Add(damagelist.Range{Damage: d, Kind: damagelist.Gap, Presumed: !l.lacksCheckpoints})
		})
	case x.damaged():
	case known && listed.Size != x.size:
		// No offset is missing at the end, but the file may be a copy from before a compaction.
		if l.mayBeCompacted() {
			l.damage.markMismatch(OffsetRange{From: x.segment.base, To: to}, x.path, fmt.Sprintf("the file has %d bytes instead of %d", x.size, listed.Size))
		}
		if l.damage.save() == nil {
			x.end.Store(x.next)
			_ = l.fail(l.listed.forget(listed.Base, listed.Next))
		}
	default:
		l.listed.adopt(x.segment, x.next, x.segmentState.bound)
	}
}

// IsInterrupted reports whether a repair step was aborted because the log changed or the broker is
// stopping. The step can be retried.
func IsInterrupted(err error) bool {
	return errors.Is(err, errLogChanged) || errors.Is(err, compaction.ErrStopping)
}
