// Package segmentlist is the record of which sealed segments a log has, and its file "segments".
// Each entry has its own checksum and is true by itself. So the file is appended to without a sync:
// a lost entry leaves one segment unlisted, and never causes a finding.
package segmentlist

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
)

const version = 1

// Entry describes a sealed segment that is on disk.
type Entry struct {
	Base int64
	End  int64 // the offset after its last batch
	Next int64 // the base offset of the following segment; no record is between End and Next
	Size int64
}

// List is sorted by base offset, and its entries do not overlap.
type List []Entry

// Encode returns the lines of the file.
func (l List) Encode() (out []byte) {
	for _, e := range l {
		line := fmt.Appendf(nil, "%d %d %d %d %d", version, e.Base, e.End, e.Next, e.Size)
		out = fmt.Appendf(out, "%s %08x\n", line, crc32.Checksum(line, fileformat.Castagnoli))
	}
	return out
}

// Parse returns the valid entries of a file, and whether it has nothing else.
func Parse(data []byte) (l List, intact bool) {
	intact = true
	for line := range bytes.Lines(data) {
		var numbers [5]int64
		field := 0
		for _, c := range line {
			if c != ' ' {
				numbers[field] = 10*numbers[field] + int64(c-'0')
			} else if field++; field == len(numbers) {
				break
			}
		}
		// Encoding the entry again checks its version, its digits and its checksum.
		e := Entry{Base: numbers[1], End: numbers[2], Next: numbers[3], Size: numbers[4]}
		if bytes.Equal(line, List{e}.Encode()) && e.Base <= e.End && e.End <= e.Next && e.Base < e.Next {
			l = append(l, e)
		} else {
			intact = false
		}
	}
	l = List{}.With(l)
	for i := 1; i < len(l); i++ {
		if l[i].Base < l[i-1].Next {
			return nil, false
		}
	}
	return l, intact
}

// At returns the entry of the segment with a base offset.
func (l List) At(base int64) (Entry, bool) {
	i, found := slices.BinarySearchFunc(l, base, func(e Entry, base int64) int { return cmp.Compare(e.Base, base) })
	if !found {
		return Entry{}, false
	}
	return l[i], true
}

// With returns a copy of the list with more entries.
func (l List) With(more List) List {
	return slices.SortedFunc(slices.Values(slices.Concat(l, more)), func(a, b Entry) int { return cmp.Compare(a.Base, b.Base) })
}

// Without returns a copy of the list without the entries that have an offset in [from, to).
func (l List) Without(from, to int64) List {
	return slices.DeleteFunc(slices.Clone(l), func(e Entry) bool { return e.Next > from && e.Base < to })
}

// Loss is a run of missing segments.
type Loss struct {
	damagelist.Span
	Bytes int64 // 0 if unknown
}

// Surrounds reports whether an offset is within a listed segment, after its base. A .deleted file
// with such a name was left by a truncation or a merge, and is no sign of retention.
func (l List) Surrounds(offset int64) bool {
	return slices.ContainsFunc(l, func(e Entry) bool { return e.Base < offset && offset < e.Next })
}

// Missing returns the listed segments from offset start on that are not among have, the sorted base
// offsets of the existing ones. It leaves out those after the last one: such a log is short.
func (l List) Missing(have []int64, start int64) (lost []Loss) {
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
func (l List) Foreign(have []int64, sizeOf func(i int) int64) (foreign []int64) {
	for i, base := range have {
		if e, listed := l.At(base); listed && e.Size == sizeOf(i) {
			if next, exists := slices.BinarySearch(have, e.Next); exists {
				foreign = append(foreign, have[i+1:next]...)
			}
		}
	}
	return foreign
}
