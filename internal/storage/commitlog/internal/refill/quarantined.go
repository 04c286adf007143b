package refill

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/quarantine"
	"barnabas/internal/storage/commitlog/internal/replica"
	"barnabas/internal/storage/commitlog/internal/segment"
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

// Quarantined repairs one log from its quarantine.
type Quarantined struct {
	Log  Log
	Dir  *quarantine.Dir
	Pace func(bytes int) error
	// Repair has fill supply the parts, one segment after the other, and swaps each copy in.
	Repair func(parts []damagelist.Range, fill func(*Ranges) error) error

	rereads map[string]*reread // by Damage.KeptFile
}

// Restore reads the files of the damaged ranges that are due. compact is the cleanup policy.
func (q *Quarantined) Restore(damaged []damagelist.Range, compact bool) error {
	open := map[string][]damagelist.Range{}
	for _, r := range damaged {
		if r.Kind == damagelist.Lost && r.KeptFile == "" && r.Unreadable() {
			r = q.withGuessedFile(r)
		}
		if r.Kind == damagelist.Lost && r.KeptFile != "" {
			open[r.KeptFile] = append(open[r.KeptFile], r)
		}
	}
	maps.DeleteFunc(q.rereads, func(file string, _ *reread) bool { return open[file] == nil })
	var errs []error
	for _, file := range slices.Sorted(maps.Keys(open)) {
		errs = append(errs, q.restoreIfDue(file, open[file], compact))
	}
	return errors.Join(errs...)
}

// withGuessedFile finds the file of a range that 1.0.0 listed: the first copy of its segment since.
func (q *Quarantined) withGuessedFile(r damagelist.Range) damagelist.Range {
	files, _, _ := q.Dir.List()
	for _, f := range files {
		name := filepath.Base(f.Path)
		if f.Cause == eviction.Damaged && name == filepath.Base(r.File) && !f.Since.Before(r.Since.Truncate(time.Second)) {
			r.KeptFile, r.KeptBytes = filepath.Join(filepath.Base(filepath.Dir(f.Path)), name), f.Bytes
			r.KeptBound = q.Log.EndOffset()
			list := q.Log.SegmentList()
			if next := segment.Floor(list, r.From) + 1; next < len(list) {
				r.KeptBound = list[next].Base
			}
			break
		}
	}
	return r
}

func (q *Quarantined) restoreIfDue(file string, ranges []damagelist.Range, compact bool) error {
	l, path, now := q.Log, q.Dir.PathOf(file), q.Log.Now()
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
	info, err := l.FS().Stat(path)
	inLog := errors.Is(err, fs.ErrNotExist) && ranges[0].Unreadable()
	if inLog {
		// A crash or a full disk may have prevented the rewrite, so that the segment is still whole.
		path = l.PathOf(filepath.Base(file))
		info, err = l.FS().Stat(path)
	}
	if err != nil {
		return nil
	}
	if version := [2]int64{info.Size(), info.ModTime().UnixNano()}; version != try.version {
		try.version, try.pause = version, firstRereadPause
		q.Dir.NoteChange()
	} else if waited < try.pause {
		return nil
	}
	longest := lastRereadPause
	f, err := l.FS().OpenFile(path, os.O_RDONLY, 0)
	if err == nil {
		c := &keptCopy{l: l, f: f, inLog: inLog, reader: &inspect.TolerantReader{F: f, Pace: q.Pace}}
		var parts *damagelist.List
		if parts, err = c.examine(ranges, compact); err == nil {
			err = q.Repair(parts.Ranges, c.fill)
		}
		if err == nil && !c.reader.Unreadable() {
			longest = unchangedRereadPause
		}
		_ = f.Close()
	}
	// A dying disk takes seconds for each bad block, and the repair of other logs waits meanwhile.
	try.last = l.Now()
	try.pause = max(min(2*try.pause, longest), min(10*try.last.Sub(now), unchangedRereadPause))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// keptCopy is a quarantined file that is being read again.
type keptCopy struct {
	l      Log
	f      vfs.File
	inLog  bool // the file is still the log's segment
	reader *inspect.TolerantReader
	x      *inspect.Examination
}

// fill is the source of one segment's repair.
func (c *keptCopy) fill(r *Ranges) error {
	// A range that is gone was truncated, skipped or deleted meanwhile.
	if slices.ContainsFunc(r.todo, func(part damagelist.Range) bool { return !r.copy.Damage.List().IsLost(part.From, part.To) }) {
		return replica.ErrChanged
	}
	endPartsBelow := func(offset int64) {
		for len(r.todo) > 0 && r.todo[0].To <= offset {
			r.advance(r.todo[0].To, copied, c.f.Name(), false)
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
	endPartsBelow(millis.Never)
	return err
}

// examine returns the parts of ranges for which the file has all batches that the log had.
func (c *keptCopy) examine(ranges []damagelist.Range, compact bool) (*damagelist.List, error) {
	l, kept := c.l, ranges[0]
	base, _, _ := fileformat.ParseFileName(filepath.Base(kept.KeptFile))
	// In a file of the segment's size, an offset gap is one that the segment had too. Any other
	// copy may be incomplete, or compacted differently.
	same := c.f.Size() == kept.KeptBytes && !slices.ContainsFunc(ranges, func(r damagelist.Range) bool { return r.KeptBytes != kept.KeptBytes })
	if !same && l.MayBeCompacted() {
		if c.inLog {
			return &damagelist.List{}, nil
		}
		return nil, fmt.Errorf("a compacted log needs an exact copy of the segment, with %d bytes", kept.KeptBytes)
	}
	c.x = &inspect.Examination{
		Sc: &segment.Scanner{F: c.reader, Name: c.f.Name(), Limit: c.f.Size(), Window: segment.WalkWindow}, Base: base, Bound: kept.KeptBound, History: *l.History(),
		Density: inspect.Density{Compact: compact}, Indexed: func(int64) bool { return false },
	}
	if !same {
		c.x.Bound = millis.Never // another replica's segment may end later
	}
	if err := c.x.Run(); err != nil {
		return nil, err
	}
	parts := &damagelist.List{Ranges: slices.Clone(ranges)}
	var lacking []damagelist.Span
	for _, r := range c.x.Epochs {
		switch {
		case c.x.History.Admits(r.Entry, l.MayBeCompacted()):
		case r.Batches > 1:
			return nil, errors.New("its leader epochs are not those of this log")
		default:
			lacking = append(lacking, damagelist.Span{From: r.Base, To: r.Last + 1})
		}
	}
	for _, bad := range c.x.Bad {
		lacking = append(lacking, bad.Span)
	}
	// In bytes that could be read before, a gap may be the very damage: a batch has moved.
	hadGaps := same && (l.MayBeCompacted() || kept.Unreadable())
	if !hadGaps {
		lacking = append(lacking, c.x.Gaps...)
	}
	if !hadGaps || kept.KeptBound == millis.Never {
		lacking = append(lacking, damagelist.Span{From: c.x.Next, To: millis.Never})
	}
	for _, span := range lacking {
		if span.From < span.To {
			parts.Remove(span.From, span.To)
		}
	}
	return parts, nil
}
