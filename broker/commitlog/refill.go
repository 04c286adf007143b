package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/segment"
	"barnabas/broker/record"
)

// A refill repairs the damaged ranges of one segment. Its sources are other replicas, the quarantine
// and, for a batch's leader epoch, the ledger. Nothing is written until a source has a good batch.
// A compacted log takes all its sealed segments from one replica instead (replacement.go).

// Refill is the repair of one segment with batches fetched from other replicas. Only one goroutine
// may use it, and must call Close at the end.
type Refill struct {
	l *Log
	s segment.State
	// The offset ranges left to fetch. The first one shrinks as its offsets are handled.
	todo         []damagelist.Range
	outcome      []refillPart
	copy         *segmentCopy
	transactions bool // the copy has got a transactional batch
}

// refillPart is the outcome of a repair for one part of a damaged range. A range has several parts
// if its offsets had different outcomes or came from different brokers.
type refillPart struct {
	damagelist.Range
	result  refillResult
	source  string
	changed bool // the source had batches that the segment did not have
}

// isContinuedBy reports whether two parts can be joined. Those that stay listed must agree in all
// that the damage list knows of them, such as their file in the quarantine.
func (part refillPart) isContinuedBy(next refillPart) bool {
	joined := part.Range
	joined.From, joined.To = next.From, next.To
	sameOutcome := part.result == next.result && part.source == next.source && part.Kind == next.Kind
	return part.To == next.From && sameOutcome && (part.result != refillFailed || joined == next.Range)
}

type refillResult int8

const (
	refillCopied  refillResult = iota // a source has supplied the part
	refillCleared                     // the part leaves the damage list: nothing shows that it is damaged
	refillFailed                      // the part stays damaged
)

// BeginRefill begins the repair of the first segment that has a range in the damage list at or
// after offset. It returns nil if there is none.
func (l *Log) BeginRefill(offset int64) (*Refill, error) {
	return l.beginRefill(l.damage.List().Ranges, max(offset, l.inspector.waitsForSpace()), unlockedSuffix)
}

func (l *Log) beginRefill(ranges []damagelist.Range, offset int64, suffix string) (*Refill, error) {
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r damagelist.Range) bool { return r.To <= offset })
	if len(ranges) == 0 {
		return nil, nil
	}
	from := max(ranges[0].From, offset)
	s := l.rewriter.segmentStateAt(from)
	if s.Active {
		if err := l.rewriter.rollForRepair(s); err != nil {
			return nil, err
		}
		s = l.rewriter.segmentStateAt(from)
		if s.Active {
			return nil, errLogChanged
		}
	}
	r := &Refill{l: l, s: s, copy: l.rewriter.copyOf(s, suffix)}
	r.copy.rollBytes = max(int64(l.Config().SegmentBytes), s.Size, ranges[0].KeptBytes)
	for _, listed := range ranges {
		listed.From, listed.To = max(listed.From, from), min(listed.To, s.Bound)
		if listed.From < listed.To {
			r.todo = append(r.todo, listed)
		}
	}
	return r, nil
}

// End returns the exclusive end offset of the segment that is being repaired.
func (r *Refill) End() int64 { return r.s.Bound }

// Wanted returns the offsets to fetch next, or false if none are left.
func (r *Refill) Wanted() (from, to int64, ok bool) {
	if len(r.todo) == 0 {
		return 0, 0, false
	}
	return r.todo[0].From, r.todo[0].To, true
}

// advance records the outcome for the offsets from the start of the Wanted range up to upTo, and
// removes them from that range.
func (r *Refill) advance(upTo int64, result refillResult, source string, changed bool) {
	part := refillPart{r.todo[0], result, source, changed}
	part.To = min(part.To, upTo)
	if n := len(r.outcome); n > 0 && r.outcome[n-1].isContinuedBy(part) {
		r.outcome[n-1].To, r.outcome[n-1].changed = part.To, changed || r.outcome[n-1].changed
	} else {
		r.outcome = append(r.outcome, part)
	}
	r.todo[0].From = part.To
	if part.To == r.todo[0].To {
		r.todo = r.todo[1:]
	}
}

// ErrBadCopy is wrapped by the errors of Refill.Add that blame the other replica's batches.
var ErrBadCopy = errors.New("the other replica's copy does not fit")

// Add takes the records that a broker returned for a fetch at the start of the Wanted range. If
// that broker has an offset gap there that compaction does not explain, Add takes nothing and
// returns the end of the gap. A gap is recognized only by a batch after it, because a response can
// be empty for other reasons.
func (r *Refill) Add(broker int32, records []byte) (gapEnd int64, err error) {
	want, sparse := r.todo[0], r.l.mayBeCompacted()
	var batches [][]byte
	next, upTo := want.From, want.From
	for next < want.To {
		e, whole, rest, err := firstEntry(records)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err == nil && e.Header == nil {
			err = r.copy.admit(e, next, r.s.Bound) // a compressed message may begin in the range
		} else if err == nil && e.Base < want.To {
			err = r.copy.admit(e, next, want.To)
		}
		if err != nil && len(batches) == 0 {
			return 0, fmt.Errorf("%w: %w", ErrBadCopy, err)
		}
		if err != nil {
			break
		}
		sparse = sparse || e.Header != nil && e.Header.Count() <= e.Header.LastOffsetDelta()
		if afterGap := e.Header != nil && e.Base > next; afterGap && (!sparse || e.Base >= want.To) {
			upTo = min(e.Base, want.To)
			break
		}
		batches, records, next = append(batches, whole), rest, e.Last+1
	}
	switch {
	case len(batches) == 0 && upTo <= next:
		return 0, fmt.Errorf("%w: it has no committed record at offset %d", ErrBadCopy, next)
	case len(batches) == 0 && !sparse:
		return upTo, nil
	case sparse:
		next = max(next, upTo)
	}
	return 0, r.copy.failed(r.supply(batches, next, fmt.Sprintf("broker %d", broker)))
}

// supply takes a source's batches for the offsets from the start of the Wanted range up to upTo.
func (r *Refill) supply(batches [][]byte, upTo int64, source string) error {
	want, changed := &r.todo[0], len(batches) > 0
	if want.Kind == damagelist.Mismatch {
		same, sameRecords, err := r.compareWithOwn(batches, want.From, upTo)
		switch {
		case err != nil:
			return err
		case !sameRecords && r.isCompactedAt(want.From):
			want.Presumed = true // so the next attempt replaces the log
			r.advance(want.To, refillFailed, "", false)
			return nil
		case !sameRecords && want.From < r.l.history().Imported:
			// The logs may have diverged, which the copy would hide from the follower's truncation.
			return fmt.Errorf("%w: offsets %d to %d have other records here", ErrBadCopy, want.From, upTo-1)
		}
		changed, r.copy.keep = !same, true
	}
	if want.Kind == damagelist.Gap && changed {
		// The gap had records, so its rest is damage too, even if it is above that replica's high watermark.
		want.Presumed = true
	}
	for _, whole := range batches {
		r.copy.epochs.Add(entryOf(whole), r.l.history())
	}
	if changed {
		if err := r.write(batches, want.From, upTo); err != nil {
			return err
		}
	}
	r.advance(upTo, refillCopied, source, changed)
	return nil
}

// write puts batches in the place of the segment's offsets [from, to).
func (r *Refill) write(batches [][]byte, from, to int64) (err error) {
	if !r.copy.isBegun() {
		err = r.l.rewriter.requireFreeSpace(r.s.Size)
	}
	if err == nil {
		err = r.copy.keepOwn(from)
	}
	for i := 0; i < len(batches) && err == nil; i++ {
		e := entryOf(batches[i])
		r.transactions = r.transactions || e.Header != nil && e.Header.IsTransactional()
		err = r.copy.write(e, batches[i])
	}
	r.copy.next = to
	return err
}

// compareWithOwn reports whether the segment has exactly these batches in [from, to), and whether
// they differ at most in the fields that their CRC leaves out.
func (r *Refill) compareWithOwn(batches [][]byte, from, to int64) (same, sameRecords bool, _ error) {
	const magicAt = 16
	same, sameRecords = true, true
	err := r.l.eachSealed(from, to, func(_ fileformat.Entry, own []byte) error {
		if sameRecords = sameRecords && len(batches) > 0 && bytes.Equal(batches[0][magicAt:], own[magicAt:]); sameRecords {
			same, batches = same && bytes.Equal(batches[0], own), batches[1:]
		}
		return nil
	})
	sameRecords = sameRecords && len(batches) == 0
	return same && sameRecords, sameRecords, err
}

// RestoreEpoch settles the leader epoch of the first Wanted batch, of which no replica has a copy, and
// reports whether it did. The batch gets the ledger's epoch. An imported epoch yields to the batch's,
// if that is in order.
func (r *Refill) RestoreEpoch() (bool, error) {
	want, l, h := r.todo[0], r.l, r.l.history()
	if want.Kind != damagelist.Mismatch || want.Presumed {
		return false, nil
	}
	e, s := l.batchAt(want.From)
	if s == nil || e.Last >= want.To || !h.Contradicts(e) {
		return false, nil
	}
	epoch, _ := h.Epochs.At(e.Last)
	if e.Base < h.Imported && l.epochList().InOrder(e, l.EndOffset()) {
		epoch = e.Epoch
	} else if l.rewriter.requireFreeSpace(r.s.Size+2*e.Size) != nil {
		return false, nil // the records are intact, so reads do not wait for disk space
	}
	return true, r.copy.failed(l.eachSealed(e.Last, e.Last+1, func(_ fileformat.Entry, whole []byte) error {
		record.Batch(whole).SetPartitionLeaderEpoch(epoch)
		return r.supply([][]byte{whole}, e.Last+1, "the leader epoch cache")
	}))
}

// SameGap records that all other replicas also lack the offsets from the start of the Wanted range
// up to upTo, but have later ones. The gap is then harmless. SameGap returns false and records
// nothing if this log is known to have had those offsets, so that they are still damage.
func (r *Refill) SameGap(upTo int64) bool {
	if r.todo[0].Kind != damagelist.Gap {
		return false
	}
	r.advance(upTo, refillCleared, "", false)
	return true
}

// Leave gives up on the offsets from the start of the Wanted range up to upTo, which no replica
// returned. noCopy means that all replicas have responded, so none has a good copy.
func (r *Refill) Leave(upTo int64, noCopy bool) {
	want := &r.todo[0]
	want.NoCopy = noCopy
	if want.Presumed || !noCopy { // a replica that has not responded could still show that it is damage
		r.advance(upTo, refillFailed, "", false)
	} else {
		r.advance(upTo, refillCleared, "", false)
	}
}

// AwaitCopy is Leave for offsets that another replica stores above its high watermark. It returns
// false and records nothing unless they are known to be damaged.
func (r *Refill) AwaitCopy(upTo int64) bool {
	if !r.todo[0].Presumed {
		return false
	}
	r.Leave(upTo, false)
	return true
}

// isFirstSegment reports whether range d is exactly the empty segment that stands in for a lost
// first segment, at the log start offset.
func (r *Refill) isFirstSegment(d Damage) bool {
	return r.s.Size == 0 && d.From == r.l.StartOffset() && d.To == r.s.Bound && !r.l.mayBeCompacted()
}

// Postpone leaves the range that Wanted returns to a later repair, unless it has already been
// reported as damage. It returns whether it postponed the range.
func (r *Refill) Postpone() bool {
	if r.todo[0].Reported {
		return false
	}
	r.todo = r.todo[1:]
	return true
}

// Close removes the files of a repair that was not committed.
func (r *Refill) Close() { r.copy.close() }
