package ledger

import (
	"cmp"
	"slices"
	"sort"

	"barnabas/internal/storage/commitlog/internal/damagelist"
)

// Segment describes a sealed segment that is on disk.
type Segment struct {
	Base int64
	End  int64 // the offset after its last batch
	Next int64 // the base offset of the following segment; no record is between End and Next
	Size int64
}

// Segments is sorted by base offset, and its entries do not overlap.
type Segments []Segment

// At returns the entry of the segment with a base offset.
func (l Segments) At(base int64) (Segment, bool) {
	i, found := slices.BinarySearchFunc(l, base, func(e Segment, base int64) int { return cmp.Compare(e.Base, base) })
	if !found {
		return Segment{}, false
	}
	return l[i], true
}

// With returns a copy of the list with more entries.
func (l Segments) With(more Segments) Segments {
	return slices.SortedFunc(slices.Values(slices.Concat(l, more)), func(a, b Segment) int { return cmp.Compare(a.Base, b.Base) })
}

// extended is like With, but appends in place if the entries follow the list, as they do after a roll.
// Readers of an earlier list use only its length.
func (l Segments) extended(more Segments) Segments {
	for i, e := range more {
		if len(l) > 0 && e.Base <= l[len(l)-1].Base {
			return l.With(more[i:])
		}
		l = append(l, e)
	}
	return l
}

// From returns the entries that have an offset at or after the given one.
func (l Segments) From(offset int64) Segments {
	return l[sort.Search(len(l), func(i int) bool { return l[i].Next > offset }):]
}

// overlaps reports whether an entry has an offset in [from, to).
func (l Segments) overlaps(from, to int64) bool {
	rest := l.From(from)
	return len(rest) > 0 && rest[0].Base < to
}

// Without returns a copy of the list without the entries that have an offset in [from, to).
func (l Segments) Without(from, to int64) Segments {
	return slices.DeleteFunc(slices.Clone(l), func(e Segment) bool { return e.Next > from && e.Base < to })
}

// Loss is a run of missing segments.
type Loss struct {
	damagelist.Span
	Bytes int64 // 0 if unknown
}

// Surrounds reports whether an offset is within a listed segment, after its base. A .deleted file
// with such a name was left by a truncation or a merge, and is no sign of retention.
func (l Segments) Surrounds(offset int64) bool {
	return l.overlaps(offset, offset)
}

// Missing returns the listed segments from offset start on that are not among have, the sorted base
// offsets of the existing ones. It leaves out those after the last one: such a log is short.
func (l Segments) Missing(have []int64, start int64) (lost []Loss) {
	add := func(base, bytes int64) {
		i, exists := slices.BinarySearch(have, base)
		switch n := len(lost); {
		case exists || i == len(have) || have[i] <= start:
		case n > 0 && lost[n-1].To == have[i]:
			lost[n-1].Bytes += bytes
		default:
			lost = append(lost, Loss{damagelist.Span{From: max(base, start), To: have[i]}, bytes})
		}
	}
	for _, e := range l {
		if e.Size > 0 && e.End > start {
			add(e.Base, e.Size)
		}
		if _, listed := l.At(e.Next); !listed {
			add(e.Next, 0)
		}
	}
	return lost
}

// Foreign returns the existing segments that lie between an unchanged segment and its successor, as
// does a copy from before a merge.
func (l Segments) Foreign(have []int64, sizeOf func(i int) int64) (foreign []int64) {
	for i, base := range have {
		if e, listed := l.At(base); listed && e.Size == sizeOf(i) {
			if next, exists := slices.BinarySearch(have, e.Next); exists {
				foreign = append(foreign, have[i+1:next]...)
			}
		}
	}
	return foreign
}
