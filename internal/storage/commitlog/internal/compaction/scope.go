// Package compaction makes the log cleaner's decisions: how far a log is cleaned, which segments
// are merged (this file), and which batches and records are retained (filter.go, transactions.go).
// It touches no file. Package commitlog runs the cleaner threads and rewrites the segments.
//
// A log has a clean section, in which each key occurs at most once, and a dirty section after it.
// One cleaning:
//
//  1. reads keys and offsets of the dirty section into an offset map of bounded size, until the map
//     is full;
//  2. copies all segments up to that offset, omitting records for which the map has a later offset;
//  3. replaces the segments with the copies (swap.go in package commitlog);
//  4. writes that offset to cleaner-offset-checkpoint.
//
// Guarantees:
//
//   - The last record of each key is retained at its offset, however often a cleaning is
//     interrupted.
//   - A tombstone or transaction marker is retained delete.retention.ms longer than the records
//     that it applies to, so that a consumer that has seen those records also sees it.
//   - The last batch of each producer is retained, if necessary without records, to preserve its
//     sequence number (H50).
//   - The active segment, offsets from the last stable offset on, and records younger than
//     min.compaction.lag.ms are not cleaned.
//   - Truncating, deleting or closing a log never waits for a cleaning. The cleaning notices the
//     change and aborts; nothing has to be resumed afterwards (H10).
package compaction

import (
	"math"

	"barnabas/internal/storage/commitlog/internal/millis"
)

// Segment describes a sealed segment.
type Segment struct {
	Base, Size int64
	// Newest is the largest timestamp in ms, or the file's modification time. It is set only with
	// min.compaction.lag.ms.
	Newest int64
	// The largest timestamp of the first batch, in ms. It is set only if max.compaction.lag.ms is
	// configured.
	Oldest int64
}

// Facts is the input for deciding whether a log is cleaned, and how far.
type Facts struct {
	Sealed        []Segment
	Active        int64 // base offset of the active segment
	Dirty         int64 // first offset that is not clean
	Stable        int64 // last stable offset
	NowMs         int64
	LagMs         int64   // min.compaction.lag.ms
	MaxLagMs      int64   // max.compaction.lag.ms
	MinDirtyRatio float64 // min.cleanable.dirty.ratio
}

// Scope is the part of a log that can be cleaned.
type Scope struct {
	// The cleaner reads the offsets from Dirty up to Bound into the offset map. Bound is a
	// segment's base offset.
	Dirty, Bound int64
	Ratio        float64 // the dirty ratio: dirty bytes divided by all bytes below Bound
	Ready        bool
}

// FirstDirty returns the first dirty offset: the checkpoint, or the log start offset if the
// checkpoint is outside the log.
func FirstDirty(checkpoint, start, end int64) int64 {
	if checkpoint < start || checkpoint > end {
		return start
	}
	return checkpoint
}

// segmentOf returns the index of the sealed segment that contains offset, or len(f.Sealed) if
// offset is in the active segment.
func (f *Facts) segmentOf(offset int64) int {
	if offset >= f.Active {
		return len(f.Sealed)
	}
	i := len(f.Sealed) - 1
	for i > 0 && f.Sealed[i].Base > offset {
		i--
	}
	return i
}

func (f *Facts) base(i int) int64 {
	if i >= len(f.Sealed) {
		return f.Active
	}
	return f.Sealed[i].Base
}

// Scope decides how far the log can be cleaned, and whether it is due: its dirty ratio is above
// min.cleanable.dirty.ratio, or a record has waited for max.compaction.lag.ms.
func (f *Facts) Scope() Scope {
	first := f.segmentOf(f.Dirty)
	bound := min(f.Stable, f.Active)
	overdue := false
	for _, s := range f.Sealed[first:] {
		if f.LagMs > 0 && s.Newest > f.NowMs-f.LagMs {
			bound = min(bound, s.Base)
			break
		}
		overdue = overdue || s.Oldest > 0 && s.Oldest < f.NowMs-f.MaxLagMs
	}
	sc := Scope{Dirty: f.Dirty, Bound: f.base(f.segmentOf(max(bound, f.Dirty)))}
	var cleanBytes, dirtyBytes int64
	for i, s := range f.Sealed {
		if s.Base < f.Dirty {
			cleanBytes += s.Size
		}
		if i >= first && s.Base < sc.Bound {
			dirtyBytes += s.Size
		}
	}
	if dirtyBytes > 0 {
		sc.Ratio = float64(dirtyBytes) / float64(cleanBytes+dirtyBytes)
		sc.Ready = overdue || sc.Ratio > f.MinDirtyRatio
	}
	return sc
}

// Due returns the next time at which a dirty segment becomes older than min.compaction.lag.ms or
// max.compaction.lag.ms.
func (f *Facts) Due() int64 {
	due := millis.Never
	for _, s := range f.Sealed[f.segmentOf(f.Dirty):] {
		if at := millis.After(s.Newest, f.LagMs); f.LagMs > 0 && at > f.NowMs {
			due = min(due, at)
		}
		if at := millis.After(s.Oldest, f.MaxLagMs); s.Oldest > 0 && at >= f.NowMs {
			due = min(due, at)
		}
	}
	return due
}

// SegmentSizes is the input for deciding whether a segment is merged with others.
type SegmentSizes struct {
	Base, Size     int64
	Offsets, Times int64 // sizes of the offset index and the time index, in bytes
}

// GroupSegments divides the segments into groups that are merged into one segment each, and returns
// the number of segments per group. A group must not exceed the segment size or the index size, and
// its last offset must fit into 31 bits relative to its base. bound is the base offset after the
// last segment.
func GroupSegments(list []SegmentSizes, bound int64, maxBytes, maxIndexBytes int64) []int {
	var runs []int
	for i := 0; i < len(list); {
		first, sum := list[i].Base, list[i]
		n := 1
		for ; i+n < len(list); n++ {
			s := list[i+n]
			end := bound
			if i+n+1 < len(list) {
				end = list[i+n+1].Base
			}
			if sum.Size+s.Size > maxBytes || sum.Offsets+s.Offsets > maxIndexBytes || sum.Times+s.Times > maxIndexBytes ||
				s.Size > 0 && end-1-first > math.MaxInt32 {
				break
			}
			sum.Size, sum.Offsets, sum.Times = sum.Size+s.Size, sum.Offsets+s.Offsets, sum.Times+s.Times
		}
		runs = append(runs, n)
		i += n
	}
	return runs
}
