package delivery

import (
	"iter"
	"slices"
	"sort"

	"barnabas/internal/protocol/sharestate"
)

// window holds the state of every offset from the start offset to the last one that was delivered.
// It has ranges, since compaction can leave millions of offsets between two records.
type window struct {
	start int64
	spans []span // sorted, without holes
}

// span is a run of offsets that have been treated alike.
type span struct {
	sharestate.Range
	unit     unit   // zero if the offsets were never part of one
	member   string // set while they are acquired
	expiryMs int64
	changed  Version
	rejected bool
}

// unit is a range of offsets that was first acquired as one. It is redelivered as one too.
type unit struct{ first, end int64 }

func (w *window) end() int64 {
	if n := len(w.spans); n > 0 {
		return w.spans[n-1].Last + 1
	}
	return w.start
}

// find returns the index of the first span that ends at or after offset.
func (w *window) find(offset int64) int {
	return sort.Search(len(w.spans), func(i int) bool { return w.spans[i].Last >= offset })
}

// extend adds undelivered offsets up to last.
func (w *window) extend(last int64) {
	if end := w.end(); last >= end {
		w.spans = append(w.spans, span{Range: sharestate.Range{First: end, Last: last}})
	}
}

// split makes a span begin at offset.
func (w *window) split(offset int64) {
	if i := w.find(offset); i < len(w.spans) && w.spans[i].First < offset {
		w.spans = slices.Insert(w.spans, i, w.spans[i])
		w.spans[i].Last, w.spans[i+1].First = offset-1, offset
	}
}

// overlapping yields the spans that have offsets from first to last.
func (w *window) overlapping(first, last int64) iter.Seq[*span] {
	return func(yield func(*span) bool) {
		for i := w.find(first); first <= last && i < len(w.spans) && w.spans[i].First <= last; i++ {
			if !yield(&w.spans[i]) {
				return
			}
		}
	}
}

// isolate is like overlapping, but first extends and splits the spans to fit the range exactly.
func (w *window) isolate(first, last int64) iter.Seq[*span] {
	if first <= last {
		w.extend(last)
		w.split(first)
		w.split(last + 1)
	}
	return w.overlapping(first, last)
}

// advance moves the start offset over finished records.
func (w *window) advance() {
	n := 0
	for ; n < len(w.spans) && w.spans[n].State.Finished(); n++ {
		w.start = w.spans[n].Last + 1
	}
	w.spans = slices.Delete(w.spans, 0, n)
}
