package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
)

// This file scans one segment to find out which of its bytes are good batches, and which offsets
// the corrupt bytes held.

// goodRun is the byte range of consecutive good batches in a segment.
type goodRun struct{ pos, end int64 }

// badRun is the range of offsets that a stretch of corrupt bytes held. The stretch lies between two
// goodRuns, or at the start or end of the segment.
type badRun struct {
	damagelist.Span
	cause string
}

// examination scans a segment for damage. It continues after bad bytes, and never reports damage in
// an intact file.
type examination struct {
	sc   *scanner
	base int64
	// All offsets of the segment are below bound. If the segment's end offset is unknown, bound is
	// the constant never (math.MaxInt64).
	bound int64
	// The log is known to have had all offsets below this one. Used only if the segment's end
	// offset is unknown.
	knownEndOffset int64
	// The checkpointed high watermark. Used only if the segment's end offset is unknown.
	committed int64
	epochs    leaderepoch.List
	indexed   func(pos int64) bool // reports whether an index entry has this position
	// Called for each batch before the first damage.
	visit func(sc *scanner, e fileformat.Entry, pos int64) error

	good            []goodRun
	bad             []badRun
	next            int64             // the offset after the last good batch
	gaps            []damagelist.Span // offset gaps between good batches
	density                           // whether the segment shows compaction
	epochMismatches []damagelist.Span // single batches that disagree with the leader epoch cache
	badEpochs       bool              // several consecutive batches disagree with the cache

	cause string           // why the bytes since the last good batch are bad; "" if there are none
	last  fileformat.Entry // the last good batch
	// The state to return to if the batches found by a byte-wise search turn out to be part of a
	// record's value (see resume).
	rollbackState *examination
}

// maxGaps limits the gaps that an examination lists; the last one is extended to cover all later
// ones.
const maxGaps = 1024

func (x *examination) run() error {
	x.next, x.last = x.base, fileformat.Entry{}
	for x.sc.pos < x.sc.limit {
		e, pos, err := x.sc.next()
		framed := err == nil
		if framed {
			e.Header = x.sc.keepHeader(e)
			err = x.sc.checkCRC(e, pos)
		}
		var corrupt *CorruptionError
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
	x.endBadRun(x.bound)
	return nil
}

func (x *examination) markBad(pos int64, cause string) {
	if x.cause == "" {
		x.cause = fmt.Sprintf("at byte %d: %s", pos, cause)
	}
}

func (x *examination) endBadRun(to int64) {
	if x.cause != "" {
		x.bad = append(x.bad, badRun{damagelist.Span{From: x.next, To: max(x.next, to)}, x.cause})
		x.cause = ""
	}
}

// checkOffsets checks the offsets and the leader epoch of a batch with a good CRC, and records the
// batch as good or bad.
func (x *examination) checkOffsets(e fileformat.Entry, pos int64) error {
	if e.FirstInOrder() < x.next || e.Last >= x.bound {
		x.markBad(pos, fmt.Sprintf("offsets %d to %d where %d is next", e.Base, e.Last, x.next))
		return nil
	}
	following, more := x.sc.peek()
	if x.cause != "" && x.mayBeZeroed(e, following, more) {
		return nil
	}
	if e.Base > x.next {
		if more && following.FirstInOrder() <= e.Last {
			x.markBad(pos, fmt.Sprintf("offsets %d to %d are followed by offset %d", e.Base, e.Last, following.Base))
			if following.Base != x.next+e.Last-e.Base+1 && x.sc.pos+following.Size <= x.sc.limit {
				// Skip the following batch too: in a compacted log, either of the two may have the
				// damaged base offset.
				x.sc.pos += following.Size
			}
			return nil
		}
		ruledOut := x.rulesOutGap() || x.next < x.knownEndOffset-1 || x.next < x.committed
		if x.bound == never && x.cause == "" && ruledOut && x.sc.pos == x.sc.limit && e.Header != nil && e.Last >= x.knownEndOffset {
			x.markBad(pos, lastBatchGapCause(e, x.next))
			return nil
		}
	}
	if x.cause == "" && e.Header != nil {
		x.noteGap(e)
	}
	x.endBadRun(e.Base)
	if _, agrees := x.epochs.Agrees(e); !agrees {
		if x.epochs.BothDisagree(e, x.last) || more && x.epochs.BothDisagree(e, following) {
			x.badEpochs = true
		} else {
			x.epochMismatches = append(x.epochMismatches, damagelist.Span{From: e.Base, To: e.Last + 1})
		}
	} else if x.epochs.StartsInside(e) {
		x.badEpochs = true
	}
	if n := len(x.good); n > 0 && x.good[n-1].end == pos {
		x.good[n-1].end += e.Size
	} else {
		x.good = append(x.good, goodRun{pos, pos + e.Size})
	}
	x.next, x.last = e.Last+1, e
	x.batches++
	if x.rollbackState != nil && x.indexed(pos) {
		x.rollbackState = nil
	}
	if x.visit == nil || len(x.bad) > 0 {
		return nil
	}
	return x.visit(x.sc, e, pos)
}

// mayBeZeroed reports whether zeros in the corrupt bytes before a batch may have overwritten the
// high bytes of its base offset, which no CRC covers. That would lower the offset by at least a
// power of 256, so the sign of it is an offset gap of that size after the batch.
func (x *examination) mayBeZeroed(e, following fileformat.Entry, more bool) bool {
	end := x.bound
	if more {
		end = following.Base
	} else if end == never {
		end = x.knownEndOffset
	}
	shift := (bits.Len64(uint64(e.Base)) + 7) / 8 * 8
	return e.Header != nil && (e.Base == 0 || shift < 56 && end-e.Last-1 >= 1<<shift)
}

func lastBatchGapCause(e fileformat.Entry, next int64) string {
	return fmt.Sprintf("the last batch has offsets %d to %d where %d is next", e.Base, e.Last, next)
}

func (x *examination) noteGap(e fileformat.Entry) {
	x.sparse = x.sparse || e.Base > x.next || e.Header.Count() <= e.Header.LastOffsetDelta()
	switch {
	case e.Base <= x.next:
	case len(x.gaps) < maxGaps:
		x.gaps = append(x.gaps, damagelist.Span{From: x.next, To: e.Base})
	default:
		x.gaps[maxGaps-1].To = e.Base
	}
}

// skipToNextGoodBatch finds the next good batch after corrupt bytes at pos.
//
// If the corrupt batch's length field points at a good batch, the scan continues there. Otherwise
// resume searches byte by byte. That search can also find a batch that a producer sent as a
// record's value, so its result is tentative until the scan reaches an indexed position or the end
// of the file.
func (x *examination) skipToNextGoodBatch(corrupt *CorruptionError, pos int64, framed bool) error {
	if t := x.rollbackState; t != nil {
		x.good, x.bad, x.next, x.cause, x.epochMismatches, x.rollbackState = t.good, t.bad, t.next, t.cause, t.epochMismatches, nil
		framed = false
	}
	x.markBad(pos, corrupt.Cause)
	if after := x.sc.pos; framed {
		// A damaged length field can also point at a later good batch. The skipped batches are then
		// fetched again.
		good, err := x.goodAt(after)
		if good || err != nil || after == x.sc.limit {
			return err
		}
	}
	for at := pos + 1; at+fileformat.EntryOverhead+fileformat.MinEntryBytes <= x.sc.limit; at++ {
		head, err := x.sc.fill(at, 8)
		if err != nil {
			return err
		}
		if offset := int64(binary.BigEndian.Uint64(head)); offset < x.next || offset >= x.bound {
			continue
		}
		good, err := x.goodAt(at)
		if err != nil {
			return err
		}
		if good {
			x.sc.pos = at
			x.rollbackState = &examination{
				good: slices.Clone(x.good), bad: x.bad, next: x.next, cause: x.cause, epochMismatches: x.epochMismatches,
			}
			return nil
		}
	}
	x.sc.pos = x.sc.limit
	return nil
}

// goodAt reports whether a batch with a good CRC begins at pos.
func (x *examination) goodAt(pos int64) (bool, error) {
	head, err := x.sc.fill(pos, fileformat.PeekBytes)
	if err != nil || len(head) < fileformat.EntryOverhead+fileformat.MinEntryBytes {
		return false, err
	}
	magic, length := head[16], int64(binary.BigEndian.Uint32(head[8:]))
	if magic > 2 || length < fileformat.MinEntryBytes || length > x.sc.limit-pos {
		// Reject the position without calling ParseEntry, which is slower: this code runs for every
		// byte in a block of zeros.
		return false, nil
	}
	e, err := fileformat.ParseEntry(head)
	if err != nil || e.Size > x.sc.limit-pos {
		return false, nil
	}
	err = x.sc.checkCRC(e, pos)
	return err == nil, ignoreCorruption(err)
}
