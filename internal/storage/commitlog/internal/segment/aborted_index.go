package segment

import (
	"iter"
	"slices"
	"sync"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// AbortedIndex remembers which segments of a log may have aborted transactions. The marker of a
// transaction can be in any later segment, so without it each read_committed fetch would visit all
// segments up to the log's end.
type AbortedIndex struct {
	mu      sync.Mutex
	list    []*Segment // the list that indexes is about
	indexes []int
}

// fewSegments are visited without the index, so that readers near the log's end take no lock.
const fewSegments = 8

// From yields the segments of list, from the i'th on, except some that have no aborted transaction.
func (x *AbortedIndex) From(list []*Segment, i int) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		if len(list)-i <= fewSegments {
			slices.Values(list[i:])(yield)
			return
		}
		indexes := x.indexesOf(list)
		first, _ := slices.BinarySearch(indexes, i)
		for _, at := range indexes[first:] {
			if !yield(list[at]) {
				return
			}
		}
	}
}

func (x *AbortedIndex) indexesOf(list []*Segment) []int {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.list) == len(list) && &x.list[0] == &list[0] {
		return x.indexes
	}
	x.list = list
	x.indexes = nil
	for i, s := range list {
		// A file that is not loaded may have entries, and the active segment may get some.
		if entries := s.Aborted.Load(); entries == nil || len(*entries) > 0 || i == len(list)-1 {
			x.indexes = append(x.indexes, i)
		}
	}
	return x.indexes
}

// Forget releases the remembered list.
func (x *AbortedIndex) Forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list = nil
}

// SetAborted replaces the entries in memory of a segment that readers may know.
func (s *Segment) SetAborted(entries []fileformat.AbortedTxn) {
	x := &s.Files.Aborted
	x.mu.Lock()
	defer x.mu.Unlock()
	s.Aborted.Store(&entries)
	x.list = nil
}
