// Package leaderepoch is the leader epoch cache as a value: which leader epoch starts at which
// offset. Followers truncate by it (KIP-101, KIP-279). Invariants:
//
//   - Epochs and start offsets both increase strictly from entry to entry.
//   - No entry starts at or after the log end offset, except that of a leader that has not written
//     yet.
//   - A list is replaced, never modified, so readers need no lock.
package leaderepoch

import (
	"slices"
	"sort"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// Undefined stands for no leader epoch.
const Undefined = -1

// Entry is a leader epoch and its start offset.
type Entry struct {
	Epoch int32
	Start int64
}

// List is a sorted list of entries. Methods do not modify the receiver; those that return a
// new list also report whether it differs.
type List []Entry

// Assign returns the list with an entry for epoch at offset start. It drops the entries that
// contradict the new one: those with the same or a later epoch, and those that start at or after
// start.
func (e List) Assign(epoch int32, start int64) (List, bool) {
	if n := len(e); n > 0 && e[n-1].Epoch == epoch && e[n-1].Start <= start {
		return e, false
	}
	if before, _ := e.TruncateEnd(start); len(before) > 0 && before[len(before)-1].Epoch == epoch {
		return before, true // the epoch goes on, after one without records
	}
	keep := len(e)
	for keep > 0 && (e[keep-1].Epoch >= epoch || e[keep-1].Start >= start) {
		keep--
	}
	return append(e[:keep:keep], Entry{epoch, start}), true
}

// Follow is like Assign, but for a batch that already has its offsets. A batch before the last
// entry changes nothing. The batch's epoch may be lower than the latest, in two cases: a leader
// that wrote nothing left an entry at its log end (H06), or the epochs restarted because the topic
// was created again over its old logs, as after a loss of ZooKeeper's data.
func (e List) Follow(epoch int32, base int64) (List, bool) {
	if epoch < 0 || len(e) > 0 && base < e[len(e)-1].Start {
		return e, false
	}
	return e.Assign(epoch, base)
}

// RestartedAfter reports whether an entry that starts after offset has an epoch that is not above
// the given one. That means that the epochs started again from a lower value, which removed the
// original entry for epoch.
func (e List) RestartedAfter(epoch int32, offset int64) bool {
	return slices.ContainsFunc(e, func(s Entry) bool { return s.Start > offset && s.Epoch <= epoch })
}

// TruncateEnd drops the entries that start at or after end.
func (e List) TruncateEnd(end int64) (List, bool) {
	keep := len(e)
	for keep > 0 && e[keep-1].Start >= end {
		keep--
	}
	return e[:keep:keep], keep < len(e)
}

// TruncateStart drops the entries that end before start, and moves the start of the entry that
// contains it up to start.
func (e List) TruncateStart(start int64) (List, bool) {
	first := sort.Search(len(e), func(i int) bool { return e[i].Start > start })
	if first == 0 || first == 1 && e[0].Start == start {
		return e, false
	}
	return append(List{{e[first-1].Epoch, start}}, e[first:]...), true
}

// EndOf implements OffsetsForLeaderEpoch (KIP-279). It returns the largest epoch that is at most
// the requested one, and the start offset of the next epoch.
func (e List) EndOf(epoch int32, logEnd int64) (int32, int64) {
	if epoch == Undefined || len(e) == 0 {
		return Undefined, -1
	}
	if e[len(e)-1].Epoch == epoch {
		return epoch, logEnd
	}
	higher := sort.Search(len(e), func(i int) bool { return e[i].Epoch > epoch })
	switch higher {
	case len(e):
		return Undefined, -1
	case 0:
		// All records of the requested epoch are deleted: the follower may continue from the first
		// remaining epoch.
		return epoch, e[0].Start
	}
	return e[higher-1].Epoch, e[higher].Start
}

// At returns the leader epoch of the record at offset.
func (e List) At(offset int64) (int32, bool) {
	next := sort.Search(len(e), func(i int) bool { return e[i].Start > offset })
	if next == 0 {
		return Undefined, false
	}
	return e[next-1].Epoch, true
}

// StartsInside reports whether the list has an epoch start in the middle of batch b. A batch has
// only one leader epoch, so such a list entry is wrong. The first entry is exempt: it starts at the
// log start offset, which may be inside a batch.
func (e List) StartsInside(b fileformat.Entry) bool {
	next := max(1, sort.Search(len(e), func(i int) bool { return e[i].Start > b.Base }))
	return b.Epoch != Undefined && next < len(e) && e[next].Start <= b.Last
}

// Latest returns the last epoch, or false if the list is empty.
func (e List) Latest() (int32, bool) {
	if len(e) == 0 {
		return Undefined, false
	}
	return e[len(e)-1].Epoch, true
}

// AgreeUntil returns the first offset in [from, to) at which the two lists have different epochs,
// or to. Records that have no epoch in either list count as equal.
func (e List) AgreeUntil(other List, from, to int64) int64 {
	for at := from; at < to; {
		mine, _ := e.At(at)
		theirs, _ := other.At(at)
		if mine != theirs {
			return at
		}
		at = min(e.nextEpochStart(at, to), other.nextEpochStart(at, to))
	}
	return to
}

// nextEpochStart returns the first epoch start offset above offset, or to if that is lower.
func (e List) nextEpochStart(offset, to int64) int64 {
	if i := sort.Search(len(e), func(i int) bool { return e[i].Start > offset }); i < len(e) {
		return min(e[i].Start, to)
	}
	return to
}

// Agrees returns the list's leader epoch at the base offset of batch b, and reports whether the
// epoch in the batch's header is consistent with it.
func (e List) Agrees(b fileformat.Entry) (int32, bool) {
	cached, known := e.At(b.Base)
	if !known && b.Last > b.Base {
		cached, known = e.At(b.Last) // the log start offset may be inside the batch
	}
	return cached, !known || b.Epoch == Undefined || b.Epoch == cached
}
