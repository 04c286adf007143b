package commitlog

import (
	"sort"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/segmentindex"
)

// mayHaveWrongBaseOffset reports whether batch e may have a damaged base offset: it is next to an
// offset gap and disagrees with indexed, the offset in its index entry. bounds is the offset range
// between its neighbours. Two kinds of entries are no disagreement: old Kafka releases index a
// batch's first offset, and Kafka's followers index the last offset of a later batch.
func mayHaveWrongBaseOffset(e fileformat.Entry, indexed int64, bounds damagelist.Span) bool {
	return e.Header != nil && (e.Base > bounds.From || e.Last+1 < bounds.To) &&
		indexed != e.Last && indexed != e.Base && bounds.From <= indexed && indexed < bounds.To
}

// entriesIn returns the entries of the offset index with positions in [from, to).
func (s *segment) entriesIn(from, to int64) ([]byte, error) {
	x := &s.offsets
	v, err := s.view(x)
	if err != nil || v.OnDisk == 0 {
		return v.TailOrNil(), err
	}
	f, err := x.Acquire(&s.files.Dir, fileformat.FileName(s.base, fileformat.IndexSuffix))
	if err != nil {
		return nil, err
	}
	defer x.Release()
	var buf [segmentindex.OffsetEntryBytes]byte
	search := func(pos int64) int {
		return sort.Search(v.OnDisk, func(i int) bool {
			if failed := x.ReadAt(f, i, buf[:]); failed != nil {
				err = failed
			}
			_, at := segmentindex.OffsetEntry(buf[:], s.base)
			return at >= pos
		})
	}
	first, end := search(from), search(to)
	entries := make([]byte, max(0, end-first)*segmentindex.OffsetEntryBytes)
	if err == nil {
		err = x.ReadAt(f, first, entries)
	}
	if end == v.OnDisk {
		entries = append(entries, v.Tail...)
	}
	return entries, err
}

// checkAgainstIndex compares a batch next to a gap with its index entry. low is the offset after
// the previous batch, if this read has seen that batch.
func (r *segmentRead) checkAgainstIndex(c *checkedScan, e fileformat.Entry, pos, low, end int64) (err error) {
	bounds := damagelist.Span{From: low, To: r.bound}
	if following, ok := c.peek(); ok {
		bounds.To = following.Base
	}
	if !r.l.mayBeCompacted() || e.Base <= low && e.Last+1 >= bounds.To {
		return nil
	}
	if !r.indexRead {
		if r.entries, err = r.s.entriesIn(pos, end); err != nil {
			r.l.damage.suspect(r.s.base)
			return err
		}
		r.indexRead = true
	}
	for ; len(r.entries) > 0; r.entries = r.entries[segmentindex.OffsetEntryBytes:] {
		offset, at := segmentindex.OffsetEntry(r.entries, r.s.base)
		if at > pos {
			break
		}
		if at == pos && mayHaveWrongBaseOffset(e, offset, bounds) && !r.l.damage.list().Knows(e.Base, e.Last+1) {
			return corruptAt(c.name, pos, "the batch ends with offset %d, by the index with %d", e.Last, offset)
		}
	}
	return nil
}

func (l *Log) mayBeCompacted() bool {
	return l.Config().CleanupCompact || l.cleanerCheckpoint.Load() >= 0
}

// gapIndexBytes returns the index size up to which batches next to gaps are indexed. That is half
// of the maximum index size; the other half is left for regular entries.
func (l *Log) gapIndexBytes() int64 {
	if !l.mayBeCompacted() {
		return 0
	}
	return int64(l.Config().SegmentIndexBytes) / 2
}
