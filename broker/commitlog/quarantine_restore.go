package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/inspect"
	"barnabas/broker/commitlog/internal/segment"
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

// restoreFromQuarantine reads the files of the open ranges that are due, and puts their good batches back into
// the log. The caller holds rewriter.mu.
func (rw *rewriter) restoreFromQuarantine() error {
	open := map[string][]damagelist.Range{}
	for _, r := range rw.l.damage.List().Ranges {
		if r.Kind == damagelist.Lost && r.KeptFile == "" && r.Unreadable() {
			r = rw.withGuessedFile(r)
		}
		if r.Kind == damagelist.Lost && r.KeptFile != "" {
			open[r.KeptFile] = append(open[r.KeptFile], r)
		}
	}
	maps.DeleteFunc(rw.rereads, func(file string, _ *reread) bool { return open[file] == nil })
	for _, file := range slices.Sorted(maps.Keys(open)) {
		if err := rw.restoreIfDue(file, open[file]); err != nil {
			return err
		}
	}
	return nil
}

// withGuessedFile finds the file of a range that 1.0.0 listed: the first copy of its segment since.
func (rw *rewriter) withGuessedFile(r damagelist.Range) damagelist.Range {
	files, _, _ := rw.l.quarantine.List()
	for _, f := range files {
		name := filepath.Base(f.Path)
		if f.Cause == eviction.Damaged && name == filepath.Base(r.File) && !f.Since.Before(r.Since.Truncate(time.Second)) {
			r.KeptFile, r.KeptBytes = filepath.Join(filepath.Base(filepath.Dir(f.Path)), name), f.Bytes
			r.KeptBound = rw.segmentStateAt(r.From).Bound
			break
		}
	}
	return r
}

func (rw *rewriter) restoreIfDue(file string, ranges []damagelist.Range) error {
	l, path, now := rw.l, rw.l.quarantine.PathOf(file), rw.l.env.now()
	try := rw.rereads[file]
	if try == nil {
		// Other replicas usually repair the range before the first pause ends.
		if rw.rereads == nil {
			rw.rereads = map[string]*reread{}
		}
		rw.rereads[file] = &reread{last: now, pause: firstRereadPause}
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
		rw.l.quarantine.NoteChange()
	} else if waited < try.pause {
		return nil
	}
	longest := lastRereadPause
	f, err := l.env.fs.OpenFile(path, os.O_RDONLY, 0)
	if err == nil {
		c := &keptCopy{l: l, f: f, inLog: inLog, reader: &inspect.TolerantReader{F: f, Pace: l.rewriter.stopIfClosed}}
		if err = c.restore(ranges); err == nil && !c.reader.Unreadable() {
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
	reader *inspect.TolerantReader
	x      *inspect.Examination
}

// restore repairs the parts of ranges that the file has.
func (c *keptCopy) restore(ranges []damagelist.Range) error {
	parts, err := c.examine(ranges)
	for offset := int64(0); err == nil; {
		var r *Refill
		if r, err = c.l.beginRefill(parts.Ranges, offset, ""); r == nil {
			break
		}
		offset, err = r.End(), c.refill(r)
	}
	return err
}

// refill is the source of one segment's repair.
func (c *keptCopy) refill(r *Refill) error {
	defer r.Close()
	// A range that is gone was truncated, skipped or deleted meanwhile.
	if slices.ContainsFunc(r.todo, func(part damagelist.Range) bool { return !c.l.damage.List().IsLost(part.From, part.To) }) {
		return errLogChanged
	}
	endPartsBelow := func(offset int64) {
		for len(r.todo) > 0 && r.todo[0].To <= offset {
			r.advance(r.todo[0].To, refillCopied, c.f.Name(), false)
		}
	}
	err := c.x.EachGood(func(e fileformat.Entry, whole []byte) error {
		endPartsBelow(e.Base)
		from, to, wanted := r.Wanted()
		if !wanted || e.Last < from || c.inLog {
			return nil
		}
		if err := r.copy.admit(e, from, to); err != nil {
			return fmt.Errorf("%w: %w", ErrBadCopy, err)
		}
		return r.supply([][]byte{whole}, e.Last+1, c.f.Name())
	})
	if err != nil {
		return r.copy.failed(err)
	}
	endPartsBelow(never)
	defer c.l.damage.Suspect(r.s.Base) // it is examined like any other, now that all of it can be seen
	c.l.txnCheck.forgetScans()
	return r.commitLocked()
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
	c.x = &inspect.Examination{
		Sc: &segment.Scanner{F: c.reader, Name: c.f.Name(), Limit: c.f.Size(), Window: segment.WalkWindow}, Base: base, Bound: kept.KeptBound, History: *l.history(),
		Density: inspect.Density{Compact: l.Config().CleanupCompact}, Indexed: func(int64) bool { return false },
	}
	if !same {
		c.x.Bound = never // another replica's segment may end later
	}
	if err := c.x.Run(); err != nil {
		return nil, err
	}
	parts := &damagelist.List{Ranges: slices.Clone(ranges)}
	var lacking []damagelist.Span
	for _, r := range c.x.Epochs {
		switch {
		case c.x.History.Admits(r.Entry, l.mayBeCompacted()):
		case r.Batches > 1:
			return nil, errors.New("its leader epochs are not those of this log")
		default:
			lacking = append(lacking, damagelist.Span{From: r.Base, To: r.Last + 1})
		}
	}
	for _, bad := range c.x.Bad {
		lacking = append(lacking, bad.Span)
	}
	if !same {
		lacking = append(lacking, c.x.Gaps...)
	}
	if !same || kept.KeptBound == never {
		lacking = append(lacking, damagelist.Span{From: c.x.Next, To: never})
	}
	for _, span := range lacking {
		if span.From < span.To {
			parts.Remove(span.From, span.To)
		}
	}
	return parts, nil
}
