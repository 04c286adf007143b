// Package inspect finds what is wrong in the files of a log, and changes nothing. An Examination tells
// good batches from bad bytes, an Audit compares indexes with batches, and Verify checks a closed log.
package inspect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// This file scans one segment to find out which of its bytes are good batches, and which offsets
// the corrupt bytes held.

// goodRun is the byte range of consecutive good batches in a segment.
type goodRun struct{ pos, End int64 }

// BadRun is the range of offsets that a stretch of corrupt bytes held. The stretch lies between two
// goodRuns, or at the start or end of the segment.
type BadRun struct {
	damagelist.Span
	Cause string
}

// Examination scans a segment for damage. It continues after bad bytes, and never reports damage in
// an intact file.
type Examination struct {
	Sc   *segment.Scanner
	Base int64
	// All offsets of the segment are below bound. If the segment's end offset is unknown, bound is
	// the constant never (math.MaxInt64).
	Bound int64
	// The log is known to have had all offsets below this one. Used only if the segment's end
	// offset is unknown.
	KnownEndOffset int64
	// The checkpointed high watermark. Used only if the segment's end offset is unknown.
	Committed int64
	History   leaderepoch.History
	Files     *segment.Files       // nil unless the file is one of a log's segments
	Indexed   func(pos int64) bool // reports whether an index entry has this position
	// Called for each batch before the first damage.
	Visit func(sc *segment.Scanner, e fileformat.Entry, pos int64) error

	Good    []goodRun
	Bad     []BadRun
	Next    int64             // the offset after the last good batch
	Gaps    []damagelist.Span // offset gaps between good batches
	Density                   // whether the segment shows compaction
	Epochs  leaderepoch.Runs  // of the good batches

	cause string // why the bytes since the last good batch are bad; "" if there are none
	// The state to return to if the batches found by a byte-wise search turn out to be part of a
	// record's value (see resume).
	rollbackState *Examination
}

// maxGaps limits the gaps that an examination lists; the last one is extended to cover all later
// ones.
const maxGaps = 1024

// Run scans the file to its end.
func (x *Examination) Run() error {
	x.Next = x.Base
	for x.Sc.Pos < x.Sc.Limit {
		e, pos, err := x.Sc.Next()
		framed := err == nil
		if framed {
			e.Header = x.Sc.KeepHeader(e)
			err = x.Sc.CheckCRC(e, pos)
		}
		var corrupt *fileformat.CorruptionError
		switch {
		case err == nil:
			err = x.checkOffsets(e, pos)
		case errors.As(err, &corrupt):
			err = x.skipToNextGoodBatch(corrupt, pos, framed)
		}
		if err != nil {
			return err
		}
	}
	x.endBadRun(x.Bound)
	return nil
}

func (x *Examination) markBad(pos int64, cause string) {
	if x.cause == "" {
		x.cause = fmt.Sprintf("at byte %d: %s", pos, cause)
	}
}

func (x *Examination) endBadRun(to int64) {
	if x.cause != "" {
		x.Bad = append(x.Bad, BadRun{damagelist.Span{From: x.Next, To: max(x.Next, to)}, x.cause})
		x.cause = ""
	}
}

// checkOffsets checks the offsets and the leader epoch of a batch with a good CRC, and records the
// batch as good or bad.
func (x *Examination) checkOffsets(e fileformat.Entry, pos int64) error {
	if e.FirstInOrder() < x.Next || e.Last >= x.Bound {
		x.markBad(pos, fmt.Sprintf("offsets %d to %d where %d is next", e.Base, e.Last, x.Next))
		return nil
	}
	following, more := x.Sc.Peek()
	if x.cause != "" && x.mayBeZeroed(e, following, more) {
		return nil
	}
	if x.isMovedWrapper(e, pos, following, more) {
		x.markBad(pos, fmt.Sprintf("a compressed message has offset %d, which does not fit between its neighbours", e.Last))
		return nil
	}
	if e.Base > x.Next {
		if more && following.FirstInOrder() <= e.Last {
			x.markBad(pos, fmt.Sprintf("offsets %d to %d are followed by offset %d", e.Base, e.Last, following.Base))
			if following.Base != x.Next+e.Last-e.Base+1 && x.Sc.Pos+following.Size <= x.Sc.Limit {
				// Skip the following batch too: in a compacted log, either of the two may have the
				// damaged base offset.
				x.Sc.Pos += following.Size
			}
			return nil
		}
		ruledOut := x.RulesOutGap() || x.Next < x.KnownEndOffset-1 || x.Next < x.Committed
		endsLog := x.Bound == millis.Never && x.Sc.Pos == x.Sc.Limit && e.Last >= x.KnownEndOffset
		if endsLog && ruledOut && x.cause == "" && e.Header != nil {
			x.markBad(pos, LastBatchGapCause(e, x.Next))
			return nil
		}
	}
	if x.Files != nil && x.isMovedIntoDamage(e) {
		x.markBad(pos, fmt.Sprintf("offsets %d to %d leave a gap beside other damage", e.Base, e.Last))
		return nil
	}
	if x.cause == "" && e.Header != nil {
		x.noteGap(e)
	}
	if x.cause != "" {
		first, _ := x.Sc.RecordOffsets(e, pos)
		x.endBadRun(first)
	}
	x.Epochs.Add(e, &x.History)
	if n := len(x.Good); n > 0 && x.Good[n-1].End == pos {
		x.Good[n-1].End += e.Size
	} else {
		x.Good = append(x.Good, goodRun{pos, pos + e.Size})
	}
	x.Next = e.Last + 1
	x.Batches++
	if x.rollbackState != nil && x.Indexed(pos) {
		x.rollbackState = nil
	}
	if x.Visit == nil || len(x.Bad) > 0 {
		return nil
	}
	return x.Visit(x.Sc, e, pos)
}

// isMovedIntoDamage reports whether a batch has damage on one side and a gap on the other. With a wrong
// base offset it would overlap a neighbour, but that one is missing or bad.
func (x *Examination) isMovedIntoDamage(e fileformat.Entry) bool {
	between := x.Sc.Between(e, x.Next, x.Bound)
	if x.Files.MovedIntoListed(e, between) {
		return true
	}
	if x.Sparse || x.Sc.Pos == x.Sc.Limit {
		return false
	}
	if x.cause != "" {
		return x.Files.IsUnexplainedGap(e.Last+1, between.To) && x.isFollowedByGoodBatch()
	}
	return x.Files.IsUnexplainedGap(between.From, e.Base) && x.Batches > 0 && !x.isFollowedByGoodBatch()
}

func (x *Examination) isFollowedByGoodBatch() bool {
	good, _ := x.goodAt(x.Sc.Pos) // the scan meets the error next
	return good
}

// isMovedWrapper reports whether a compressed message of format v0 or v1 has a damaged offset. That is
// its last record's, so the headers alone show no overlap. In v0 the records repeat it. In v1 they move
// with it: they overlap one neighbour, and leave a gap of the same size at the other.
func (x *Examination) isMovedWrapper(e fileformat.Entry, pos int64, following fileformat.Entry, more bool) bool {
	if e.Magic == 2 {
		return false
	}
	first, last := x.Sc.RecordOffsets(e, pos)
	if last != e.Last || first == x.Next {
		return last != e.Last
	}
	next := x.Bound
	if more {
		next, _ = x.Sc.RecordOffsets(following, pos+e.Size)
	}
	return first-x.Next == e.Last+1-next
}

// mayBeZeroed reports whether zeros in the corrupt bytes before a batch may have overwritten the
// high bytes of its base offset, which no CRC covers. That would lower the offset by at least a
// power of 256, so the sign of it is an offset gap of that size after the batch.
func (x *Examination) mayBeZeroed(e, following fileformat.Entry, more bool) bool {
	end := x.Bound
	if more {
		end = following.Base
	} else if end == millis.Never {
		end = x.KnownEndOffset
	}
	shift := (bits.Len64(uint64(e.Base)) + 7) / 8 * 8
	return e.Header != nil && (e.Base == 0 || shift < 56 && end-e.Last-1 >= 1<<shift)
}

// LastBatchGapCause describes a gap before a log's last batch.
func LastBatchGapCause(e fileformat.Entry, next int64) string {
	return fmt.Sprintf("the last batch has offsets %d to %d where %d is next", e.Base, e.Last, next)
}

func (x *Examination) noteGap(e fileformat.Entry) {
	x.Sparse = x.Sparse || e.Base > x.Next || e.Header.Count() <= e.Header.LastOffsetDelta()
	switch {
	case e.Base <= x.Next:
	case len(x.Gaps) < maxGaps:
		x.Gaps = append(x.Gaps, damagelist.Span{From: x.Next, To: e.Base})
	default:
		x.Gaps[maxGaps-1].To = e.Base
	}
}

// skipToNextGoodBatch finds the next good batch after corrupt bytes at pos.
//
// If the corrupt batch's length field points at a good batch, the scan continues there. Otherwise
// resume searches byte by byte. That search can also find a batch that a producer sent as a
// record's value, so its result is tentative until the scan reaches an indexed position or the end
// of the file.
func (x *Examination) skipToNextGoodBatch(corrupt *fileformat.CorruptionError, pos int64, framed bool) error {
	if t := x.rollbackState; t != nil {
		x.Good, x.Bad, x.Next, x.cause, x.Epochs, x.rollbackState = t.Good, t.Bad, t.Next, t.cause, t.Epochs, nil
		framed = false
	}
	x.markBad(pos, corrupt.Cause)
	if after := x.Sc.Pos; framed {
		// A damaged length field can also point at a later good batch. The skipped batches are then
		// fetched again.
		good, err := x.goodAt(after)
		if good || err != nil || after == x.Sc.Limit {
			return err
		}
	}
	for at := pos + 1; at+fileformat.EntryOverhead+fileformat.MinEntryBytes <= x.Sc.Limit; at++ {
		head, err := x.Sc.Fill(at, 8)
		if err != nil {
			return err
		}
		if offset := int64(binary.BigEndian.Uint64(head)); offset < x.Next || offset >= x.Bound {
			continue
		}
		good, err := x.goodAt(at)
		if err != nil {
			return err
		}
		if good {
			x.Sc.Pos = at
			x.rollbackState = &Examination{
				Good: slices.Clone(x.Good), Bad: x.Bad, Next: x.Next, cause: x.cause, Epochs: slices.Clone(x.Epochs),
			}
			return nil
		}
	}
	x.Sc.Pos = x.Sc.Limit
	return nil
}

// goodAt reports whether a batch with a good CRC begins at pos.
func (x *Examination) goodAt(pos int64) (bool, error) {
	head, err := x.Sc.Fill(pos, fileformat.PeekBytes)
	if err != nil || len(head) < fileformat.EntryOverhead+fileformat.MinEntryBytes {
		return false, err
	}
	magic, length := head[16], int64(binary.BigEndian.Uint32(head[8:]))
	if magic > 2 || length < fileformat.MinEntryBytes || length > x.Sc.Limit-pos {
		// Reject the position without calling ParseEntry, which is slower: this code runs for every
		// byte in a block of zeros.
		return false, nil
	}
	e, err := fileformat.ParseEntry(head)
	if err != nil || e.Size > x.Sc.Limit-pos {
		return false, nil
	}
	err = x.Sc.CheckCRC(e, pos)
	return err == nil, fileformat.IgnoreCorruption(err)
}

// EachGood passes the good batches to take. It reads them again, so it also checks them again.
func (x *Examination) EachGood(take func(e fileformat.Entry, whole []byte) error) error {
	for _, run := range x.Good {
		sc := segment.CheckedScan{Scanner: &segment.Scanner{F: x.Sc.F, Name: x.Sc.Name, Pos: run.pos, Limit: run.End, Window: segment.WalkWindow}, Low: x.Base, Bound: x.Bound}
		for sc.Pos < run.End {
			e, pos, err := sc.NextHeader()
			if err == nil {
				err = sc.PassChecked(e, pos, take)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// EndOfGoodBatches returns the offset after the last good batch of a file, or -1 if it cannot be read.
// It searches from the end, since the file may be large and have bad bytes anywhere.
func EndOfGoodBatches(f vfs.File, base int64) int64 {
	for tail := int64(segment.WalkWindow); ; tail *= 8 {
		x := Examination{
			Sc: segment.NewScanner(f, max(0, f.Size()-tail), f.Size(), segment.WalkWindow), Base: base, Bound: millis.Never,
			Density: Density{Sparse: true}, Indexed: func(int64) bool { return true },
		}
		if x.Run() != nil {
			return -1
		}
		if len(x.Good) > 0 || tail >= f.Size() {
			return max(x.Next, base+1)
		}
	}
}
