// Package cleaning reads and rewrites the sealed segments of a log for one run of the log cleaner.
// Package compaction decides what is kept.
package cleaning

import (
	"fmt"
	"io"

	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// maxUncheckedRead bounds the memory that a batch's damaged length can make the cleaner take.
const maxUncheckedRead = 8 << 20

// passLog is what a pass needs of its log.
type passLog interface {
	// Retained returns the log start offset, and the batches that keep each producer's sequence number.
	Retained() (start int64, lastBatch func(producerID int64) (compaction.LastBatch, bool))
	// CheckGapAfter returns an error if records are missing between a segment and the next.
	CheckGapAfter(s *segment.Segment, bound int64) error
	// Interrupted returns an error once the pass's work cannot be used.
	Interrupted() error
	// SwapIn replaces segments with a finished copy, or else discards that.
	SwapIn(old []*segment.Segment, out *segment.Output, purged compaction.Purged) error
}

// Pass is the state of one compaction run (a cleaning) over one log.
type Pass struct {
	MaxMessageBytes, SegmentBytes, SegmentIndexBytes, IndexInterval, DeleteRetentionMs int64

	MarkerRetentionMs int64 // as in compaction.Filter
	KeepsTombstones   bool  // and markers, however old they are

	Log                 passLog
	Limits              record.Limits
	Scope               compaction.Scope
	NowMs, StampMs, End int64              // as in compaction.Filter
	List                []*segment.Segment // the sealed segments below scope.Bound
	Aborted             []fileformat.AbortedTxn
	keys                *compaction.OffsetMap
	Buffer              int                 // size of the read and write buffers, in bytes
	Pace                func(n int64) error // waits for the throttler; an error aborts the cleaning
	Stats               compaction.Stats
	UpTo                int64 // after run, the log is clean below this offset
}

// Run cleans the segments, with an offset map of the given size and load factor.
func (p *Pass) Run(bytes int64, load float64) error {
	p.keys = compaction.NewOffsetMap(bytes, load, p.Scope.Bound-p.Scope.Dirty)
	if err := p.buildOffsetMap(); err != nil {
		return err
	}
	p.UpTo = p.keys.Latest + 1
	if p.UpTo <= p.Scope.Dirty {
		return fmt.Errorf("log.cleaner.dedupe.buffer.size is too small for the keys of the batch at offset %d", p.Scope.Dirty)
	}
	return p.copyAll()
}

// boundOf returns the base offset of the segment after s.
func (p *Pass) boundOf(s *segment.Segment) int64 {
	if i := segment.Floor(p.List, s.Base); i+1 < len(p.List) {
		return p.List[i+1].Base
	}
	return p.Scope.Bound
}

// each passes a segment's entries to take, starting near the one that contains offset from.
func (p *Pass) each(s *segment.Segment, from int64, take func(e fileformat.Entry, whole []byte) (more bool, err error)) error {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer s.File.Release()
	pos, err := s.Lookup(f, from)
	if err != nil {
		return err
	}
	bound := p.boundOf(s)
	// Check the segment for damage before copying it. A rewritten batch gets a new checksum and
	// merged segments no longer show a gap between them, so damage could not be detected
	// afterwards.
	if err := p.Log.CheckGapAfter(s, bound); err != nil {
		return err
	}
	sc := s.ValidatingScanner(segment.NewScanner(f, pos, s.Size.Load(), p.Buffer), bound)
	sc.WholeUpTo = max(int64(p.Buffer), min(p.MaxMessageBytes, maxUncheckedRead))
	paced := pos
	for {
		e, pos, err := sc.Next()
		if err == io.EOF {
			return p.Pace(sc.Pos - paced)
		}
		if err != nil {
			return err
		}
		whole, err := sc.EntryBytes(pos, e.Size)
		if err != nil {
			return err
		}
		more, err := take(e, whole)
		if err != nil {
			return fmt.Errorf("%s at byte %d: %w", s.Files.PathOf(fileformat.FileName(s.Base, fileformat.LogSuffix)), pos, err)
		}
		if !more {
			return nil
		}
		if sc.Pos-paced >= int64(p.Buffer) {
			if err := p.Log.Interrupted(); err != nil {
				return err
			}
			if err := p.Pace(sc.Pos - paced); err != nil {
				return err
			}
			paced = sc.Pos
		}
	}
}

// buildOffsetMap builds the offset map from the dirty section, until the map is full.
func (p *Pass) buildOffsetMap() error {
	f := compaction.Filter{Keys: p.keys, Retainer: record.Retainer{Limits: p.Limits}}
	first := segment.Floor(p.List, p.Scope.Dirty)
	// The scan starts at the first dirty offset, so it sees no marker below that offset.
	f.Txns = compaction.NewTxnTracker(p.Aborted, p.Scope.Dirty)
	full := false
	for i := first; i < len(p.List) && !full; i++ {
		err := p.each(p.List[i], p.Scope.Dirty, func(e fileformat.Entry, whole []byte) (bool, error) {
			if e.Last < p.Scope.Dirty {
				return true, nil
			}
			more, err := f.Fill(whole, e.Last, p.Scope.Dirty)
			full = !more
			return more, err
		})
		if err != nil {
			return err
		}
		if !full {
			next := p.Scope.Bound
			if i+1 < len(p.List) {
				next = p.List[i+1].Base
			}
			// The offset map covers everything up to the next segment, even if this segment's last
			// offsets have no records.
			p.keys.Latest = max(p.keys.Latest, next-1)
		}
	}
	return nil
}

// copyAll copies the segments that the offset map covers, group by group, and replaces them with
// the copies.
func (p *Pass) copyAll() error {
	list := p.List
	for len(list) > 0 && list[len(list)-1].Base >= p.UpTo {
		list = list[:len(list)-1]
	}
	facts := make([]compaction.SegmentSizes, len(list))
	for i, s := range list {
		offsets, err := s.View(&s.Offsets)
		if err != nil {
			return err
		}
		times, err := s.View(&s.Times)
		if err != nil {
			return err
		}
		facts[i] = compaction.SegmentSizes{
			Base: s.Base, Size: s.Size.Load(),
			Offsets: int64(offsets.Entries(segmentindex.OffsetEntryBytes)) * segmentindex.OffsetEntryBytes,
			Times:   int64(times.Entries(segmentindex.TimeEntryBytes)) * segmentindex.TimeEntryBytes,
		}
	}
	f := compaction.Filter{
		Keys: p.keys, Txns: compaction.NewTxnTracker(p.Aborted, list[0].Base), NowMs: p.NowMs, StampMs: p.StampMs, End: p.End,
		DeleteRetentionMs: p.DeleteRetentionMs, MarkerRetentionMs: p.MarkerRetentionMs,
		Retainer: record.Retainer{Limits: p.Limits},
	}
	if !p.KeepsTombstones {
		// The records that these apply to were gone before the pass, so no reader gets one of them and
		// then misses its tombstone or marker.
		f.PurgeBelow = p.Scope.Dirty
	}
	// Legacy tombstones expire in segments that are older than horizon, which is
	// delete.retention.ms before the modification time of the last clean segment.
	horizon := int64(0)
	for _, s := range list {
		if s.Base < p.Scope.Dirty {
			horizon = min(s.Modified, p.NowMs) - p.DeleteRetentionMs
		}
	}
	for _, n := range compaction.GroupSegments(facts, p.Scope.Bound, p.SegmentBytes, p.SegmentIndexBytes) {
		if err := p.copyGroup(list[:n], &f, horizon); err != nil {
			return err
		}
		list = list[n:]
	}
	p.Stats.BytesRead += f.Stats.BytesRead
	p.Stats.BytesWritten += f.Stats.BytesWritten
	p.Stats.RecordsRead += f.Stats.RecordsRead
	p.Stats.RecordsWritten += f.Stats.RecordsWritten
	return nil
}

// copyGroup merges a group of segments into one.
func (p *Pass) copyGroup(run []*segment.Segment, f *compaction.Filter, horizon int64) error {
	f.Start, f.LastBatch = p.Log.Retained()
	out := &segment.Output{
		Files: run[0].Files, Oldest: run[0], Modified: run[len(run)-1].Modified, Interval: p.IndexInterval,
		Buffer: p.Buffer, Pace: p.Pace, Next: run[0].Base,
	}
	err := out.Begin(run[0].Base)
	for _, s := range run {
		if err != nil {
			break
		}
		f.LegacyTombstones = s.Modified > horizon
		err = p.each(s, s.Base, func(e fileformat.Entry, whole []byte) (bool, error) {
			f.Stats.BytesRead += e.Size
			left, err := f.Entry(whole)
			if err != nil {
				return false, err
			}
			if left == nil {
				return true, nil
			}
			f.Stats.BytesWritten += int64(len(left))
			if e, err = fileformat.ParseEntry(left[:min(len(left), fileformat.PeekBytes)]); err != nil {
				return false, err
			}
			// Add the marker before its transaction index entry: adding it may start a new segment.
			err = out.Add(left, e)
			if f.KeptAborted != nil {
				out.Aborted = append(out.Aborted, *f.KeptAborted)
			}
			return true, err
		})
	}
	if err == nil {
		err = out.Finish()
	}
	if err != nil {
		out.Discard()
		return err
	}
	return p.Log.SwapIn(run, out, f.Purged)
}
