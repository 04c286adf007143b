package commitlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/vfs"
)

// Repairing a log from its quarantine: read errors can end, and an operator can replace the file
// with a good copy.
//
// A range is restored only from the file that it was lost with. That file is this replica's own
// history, since compaction waits while a range is open and a truncation removes the range. An older
// copy of the segment could bring back truncated records or deleted keys.

// The pause between two reads of a file doubles up to a limit. A file that was read without an error
// gives the same result until it is replaced, which also ends the pause.
const (
	firstRereadPause     = 2 * time.Second
	lastRereadPause      = time.Minute
	unchangedRereadPause = time.Hour
)

// reread is when a quarantined file is read again.
type reread struct {
	last    time.Time
	pause   time.Duration
	version [2]int64 // the file's size and modification time at the last read
}

// restore reads the files of the open ranges that are due, and puts their good batches back into
// the log. The caller holds rewriter.mu.
func (q *quarantine) restore() error {
	open := map[string][]damagelist.Range{}
	for _, r := range q.l.damage.list().Ranges {
		if r.Kind == damagelist.Lost && r.KeptFile == "" && r.Unreadable() {
			r = q.withGuessedFile(r)
		}
		if r.Kind == damagelist.Lost && r.KeptFile != "" {
			open[r.KeptFile] = append(open[r.KeptFile], r)
		}
	}
	maps.DeleteFunc(q.rereads, func(file string, _ *reread) bool { return open[file] == nil })
	for _, file := range slices.Sorted(maps.Keys(open)) {
		if err := q.restoreIfDue(file, open[file]); err != nil {
			return err
		}
	}
	return nil
}

// withGuessedFile finds the file of a range that 1.0.0 listed: the first copy of its segment since.
func (q *quarantine) withGuessedFile(r damagelist.Range) damagelist.Range {
	files, _, _ := q.list()
	for _, f := range files {
		name := filepath.Base(f.Path)
		if f.Cause == eviction.Damaged && name == filepath.Base(r.File) && !f.Since.Before(r.Since.Truncate(time.Second)) {
			r.KeptFile, r.KeptBytes = filepath.Join(filepath.Base(filepath.Dir(f.Path)), name), f.Bytes
			r.KeptBound = q.l.rewriter.segmentStateAt(r.From).bound
			break
		}
	}
	return r
}

func (q *quarantine) restoreIfDue(file string, ranges []damagelist.Range) error {
	l, path, now := q.l, q.pathOf(file), q.l.env.now()
	try := q.rereads[file]
	if try == nil {
		// Other replicas usually repair the range before the first pause ends.
		if q.rereads == nil {
			q.rereads = map[string]*reread{}
		}
		q.rereads[file] = &reread{last: now, pause: firstRereadPause}
		return nil
	}
	waited := now.Sub(try.last).Abs()
	if waited < firstRereadPause {
		return nil
	}
	info, err := l.env.fs.Stat(path)
	inLog := errors.Is(err, fs.ErrNotExist) && ranges[0].Unreadable()
	if inLog {
		// A crash or a full disk may have prevented the rewrite, so that the segment is still whole.
		path = l.files.PathOf(filepath.Base(file))
		info, err = l.env.fs.Stat(path)
	}
	if err != nil {
		return nil
	}
	if version := [2]int64{info.Size(), info.ModTime().UnixNano()}; version != try.version {
		try.version, try.pause = version, firstRereadPause
		q.noteChange()
	} else if waited < try.pause {
		return nil
	}
	longest := lastRereadPause
	f, err := l.env.fs.OpenFile(path, os.O_RDONLY, 0)
	if err == nil {
		c := &keptCopy{l: l, f: f, inLog: inLog, reader: &tolerantReader{f: f, pace: l.rewriter.stopIfClosed}}
		if err = c.restore(ranges); err == nil && !c.reader.unreadable() {
			longest = unchangedRereadPause
		}
		_ = f.Close()
	}
	// A dying disk takes seconds for each bad block, and the repair of other logs waits meanwhile.
	try.last = l.env.now()
	try.pause = max(min(2*try.pause, longest), min(10*try.last.Sub(now), unchangedRereadPause))
	if err != nil && l.Err() == nil && !IsInterrupted(err) {
		l.warnf("Cannot repair the log from %s: %v", path, err)
		return nil // the repair from other replicas goes on
	}
	return err
}

// keptCopy is a quarantined file that is being read again.
type keptCopy struct {
	l      *Log
	f      vfs.File
	inLog  bool // the file is still the log's segment
	reader *tolerantReader
	x      *examination
}

// restore repairs the parts of ranges that the file has.
func (c *keptCopy) restore(ranges []damagelist.Range) error {
	l := c.l
	parts, err := c.examine(ranges)
	for err == nil && len(parts.Ranges) > 0 {
		s := l.rewriter.segmentStateAt(parts.Ranges[0].From)
		if s.active && !c.inLog {
			if err := l.rewriter.rollForRepair(s); err != nil {
				return err
			}
			s = l.rewriter.segmentStateAt(parts.Ranges[0].From)
		}
		here := *parts
		here.Remove(s.bound, never)
		parts.Remove(0, s.bound)
		// A range that is gone was truncated, skipped or deleted meanwhile.
		gone := func(r damagelist.Range) bool { return !l.damage.list().IsLost(r.From, r.To) }
		if len(here.Ranges) == 0 || s.active && !c.inLog || slices.ContainsFunc(here.Ranges, gone) {
			return errLogChanged
		}
		if !c.inLog {
			err = c.merge(s, &here)
		}
		if err == nil {
			err = c.finish(s, here.Ranges)
		}
	}
	return err
}

// examine returns the parts of ranges for which the file has all batches that the log had.
func (c *keptCopy) examine(ranges []damagelist.Range) (*damagelist.List, error) {
	l, kept := c.l, ranges[0]
	base, _, _ := fileformat.ParseFileName(filepath.Base(kept.KeptFile))
	// In a file of the segment's size, an offset gap is one that the segment had too. Any other
	// copy may be incomplete, or compacted differently.
	same := c.f.Size() == kept.KeptBytes && !slices.ContainsFunc(ranges, func(r damagelist.Range) bool { return r.KeptBytes != kept.KeptBytes })
	if !same && l.mayBeCompacted() {
		if c.inLog {
			return &damagelist.List{}, nil
		}
		return nil, fmt.Errorf("a compacted log needs an exact copy of the segment, with %d bytes", kept.KeptBytes)
	}
	c.x = &examination{
		sc: c.scan(0, c.f.Size()), base: base, bound: kept.KeptBound, epochs: l.epochs.load(),
		density: density{compact: l.Config().CleanupCompact}, indexed: func(int64) bool { return false },
	}
	if !same {
		c.x.bound = never // another replica's segment may end later
	}
	if err := c.x.run(); err != nil {
		return nil, err
	}
	// A leader epoch cache that was rebuilt without these batches lacks their epochs. Read errors
	// may have caused that in an earlier process too.
	rebuilt := l.damage.epochCacheWasRebuilt() || l.recovered.Ran
	if c.x.badEpochs && !(same && (rebuilt || kept.Unreadable())) {
		return nil, errors.New("its leader epochs are not those of this log")
	}
	_, known := l.epochs.load().At(kept.From)
	c.x.badEpochs = c.x.badEpochs || rebuilt || !known
	parts, lacking := &damagelist.List{Ranges: slices.Clone(ranges)}, c.x.epochMismatches
	if same && rebuilt && kept.Unreadable() {
		lacking = nil
	}
	for _, bad := range c.x.bad {
		lacking = append(lacking, bad.Span)
	}
	if !same {
		lacking = append(lacking, c.x.gaps...)
	}
	if !same || kept.KeptBound == never {
		lacking = append(lacking, damagelist.Span{From: c.x.next, To: never})
	}
	for _, span := range lacking {
		if span.From < span.To {
			parts.Remove(span.From, span.To)
		}
	}
	return parts, nil
}

func (c *keptCopy) scan(from, to int64) *scanner {
	return &scanner{f: c.reader, name: c.f.Name(), pos: from, limit: to, window: walkWindow}
}

// merge replaces segment s with one that also has the file's batches in parts.
func (c *keptCopy) merge(s segmentState, parts *damagelist.List) error {
	l := c.l
	f, err := s.open()
	if err != nil {
		return l.rewriter.fail(err)
	}
	defer s.file.Release()
	if err := l.rewriter.requireFreeSpace(max(s.size, c.f.Size())); err != nil {
		return err
	}
	start := l.StartOffset()
	return l.rewriter.rewrite(s, rewriteOptions{}, func(take func(fileformat.Entry, []byte) error) error {
		own := s.validatingScanner(newScanner(f, 0, s.size, walkWindow), s.bound)
		head, pos, headErr := own.next()
		takeOwn := func(below int64) error {
			for ; headErr == nil && head.Last < below; head, pos, headErr = own.next() {
				if parts.First(head.Last, head.Last+1) != nil {
					continue // an earlier restore was interrupted before it closed the range
				}
				whole, err := own.entryBytes(pos, head.Size)
				if err == nil {
					err = take(head, whole)
				}
				if err != nil {
					return err
				}
			}
			if headErr == io.EOF {
				return nil
			}
			return headErr
		}
		for _, run := range c.x.good {
			// The file is read again, so its CRCs are checked again.
			sc := c.scan(run.pos, run.end)
			err := (&checkedScan{scanner: sc, bound: c.x.bound}).each(func(e fileformat.Entry, whole []byte) error {
				r := parts.First(e.Base, e.Last+1)
				if r == nil {
					return nil
				}
				if e.Last >= r.To || e.Base < s.base || e.Base < r.From && r.From > start || fileformat.CheckEntry(whole) != nil {
					return corruptAt(sc.name, -1, "the batch at offset %d does not fit", e.Base)
				}
				if err := takeOwn(e.Base); err != nil {
					return err
				}
				return take(e, whole)
			})
			if err != nil {
				return err
			}
		}
		return takeOwn(math.MaxInt64)
	})
}

// finish takes the restored parts of segment s out of the damage list.
func (c *keptCopy) finish(s segmentState, parts []damagelist.Range) error {
	l := c.l
	l.txnCheck.forgetScans()
	if err := c.closeRanges(s, parts); err != nil {
		return err
	}
	for _, r := range parts {
		l.env.damage.repaired.Add(1)
		l.warnf("Repaired offsets %d to %d of %s from %s", r.From, r.To-1, r.File, c.f.Name())
	}
	// Examine the segment like any other, now that all of it can be seen.
	l.damage.suspect(s.base)
	if c.x.badEpochs {
		l.damage.with(func(d *damageState) { d.epochsNeedRebuild = true })
	}
	return l.damage.save()
}

func (c *keptCopy) closeRanges(s segmentState, parts []damagelist.Range) error {
	l := c.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.truncations.Load() != s.truncations {
		return errLogChanged
	}
	without := func(d *damagelist.List) {
		for _, r := range parts {
			d.Remove(r.From, r.To)
		}
	}
	left, list := *l.damage.list(), l.segmentList()
	without(&left)
	// The transaction index may have been rebuilt without these batches. While others are missing,
	// a rebuild would find fewer entries than it has.
	if now := list[floorSegmentIndex(list, s.base)]; !c.inLog && now.base == s.base && !left.Lacks(0, s.bound) {
		if err := l.txnCheck.deriveAbortedLocked(now, false); err != nil {
			return l.rewriter.fail(err)
		}
	}
	l.damage.change(without)
	return nil
}
