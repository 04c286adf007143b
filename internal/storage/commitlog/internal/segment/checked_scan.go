package segment

import (
	"io"

	"barnabas/internal/host/pagecache"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
)

// CheckedScan is a scanner that returns only entries with a good CRC and offsets in order.
type CheckedScan struct {
	*Scanner
	Low   int64  // the lowest valid offset for the next batch
	Bound int64  // all offsets of the segment are below it
	files *Files // nil if the batches are not compared with the damage list
	begun bool   // Low is the end of the previous batch
}

// ValidatingScanner wraps sc, a scanner of this segment, so that it checks each batch's CRC and
// offsets. bound is the next segment's base offset, or the log end offset.
func (s *Segment) ValidatingScanner(sc *Scanner, bound int64) *CheckedScan {
	return &CheckedScan{Scanner: sc, Low: s.Base, Bound: bound, files: s.Files}
}

// NextHeader is like Next, but does not check the CRC.
func (c *CheckedScan) NextHeader() (fileformat.Entry, int64, error) {
	e, pos, err := c.Scanner.Next()
	if err != nil {
		return e, pos, err
	}
	if e.FirstInOrder() < c.Low || e.Last >= c.Bound {
		return e, pos, fileformat.CorruptAt(c.Name, pos, "offsets %d to %d where %d to %d may come", e.Base, e.Last, c.Low, c.Bound-1)
	}
	if e.Base > c.Low {
		if following, ok := c.Peek(); ok && following.FirstInOrder() <= e.Last {
			return e, pos, fileformat.CorruptAt(c.Name, pos, "offsets %d to %d are followed by offset %d", e.Base, e.Last, following.Base)
		}
	}
	if c.files != nil && len(c.files.Damage.List().Ranges) > 0 {
		between := c.Between(e, c.Low, c.Bound)
		if !c.begun && pos > 0 {
			between.From = e.Base
		}
		if c.files.MovedIntoListed(e, between) {
			return e, pos, fileformat.CorruptAt(c.Name, pos, "offsets %d to %d are among the missing ones", e.Base, e.Last)
		}
	}
	c.Low, c.begun = e.Last+1, true
	return e, pos, nil
}

// Between returns the offsets between the neighbours of the current entry e, as far as headers show
// them. from is the end of the previous one, and bound that of the segment.
func (s *Scanner) Between(e fileformat.Entry, from, bound int64) damagelist.Span {
	following, more := s.Peek()
	switch {
	case e.Magic < 2:
		return damagelist.Span{From: e.Base, To: e.Last + 1}
	case more && following.Magic == 2:
		bound = following.Base
	case s.Pos < s.Limit || bound == millis.Never:
		bound = e.Last + 1
	}
	return damagelist.Span{From: from, To: bound}
}

// Next returns the next entry, with a header that is valid until the next step.
func (c *CheckedScan) Next() (fileformat.Entry, int64, error) {
	e, pos, err := c.NextHeader()
	if err != nil {
		return e, pos, err
	}
	e.Header = c.KeepHeader(e)
	return e, pos, c.CheckCRC(e, pos)
}

// Scan passes the entries with an offset in [from, to) to take, without checking their CRCs. size and
// bound are those of the segment.
func (s *Segment) Scan(from, to, size, bound int64, window int, take func(sc *Scanner, e fileformat.Entry, pos int64) error) error {
	if size == 0 {
		return nil
	}
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	if c := pagecache.Of(f); c != nil && c.DropCopies != nil {
		c.DropCopies() // the last appends are kept in memory, and would hide damage in the file
	}
	pos, err := s.Lookup(f, from)
	for sc := s.ValidatingScanner(NewScanner(f, pos, size, window), bound); err == nil; {
		var e fileformat.Entry
		if e, pos, err = sc.NextHeader(); err == io.EOF || err == nil && e.Base >= to {
			return nil
		}
		if err == nil && e.Last >= from {
			err = take(sc.Scanner, e, pos)
		}
	}
	return err
}

// MovedIntoListed reports whether a damaged base offset has put a batch among missing offsets, where
// it overlaps no neighbour. It then leaves a gap between the neighbours. In a compacted log, the index
// shows that instead.
func (f *Files) MovedIntoListed(e fileformat.Entry, between damagelist.Span) bool {
	return f.Damage.List().Lacks(e.Base, e.Last+1) && (f.IsUnexplainedGap(between.From, e.Base) || f.IsUnexplainedGap(e.Last+1, between.To))
}

// IsUnexplainedGap reports whether neither compaction, deletion nor the damage list accounts for a gap.
func (f *Files) IsUnexplainedGap(from, to int64) bool {
	return from < to && !f.Log.MayBeCompacted() && !f.Damage.List().Knows(max(from, f.Log.StartOffset()), to)
}

// MayFollowGap reports whether the batch at pos may follow an offset gap that is not listed. Compaction
// makes those, and so does a repair that drops the batches below the log start offset.
func (f *Files) MayFollowGap(pos int64) bool { return pos == 0 || f.Log.MayBeCompacted() }
