package refill

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// Ranges is the repair of the damaged ranges of one segment. Nothing is written until a source has a
// good batch.
type Ranges struct {
	Segment      segment.State
	Transactions bool // the copy has got a transactional batch

	l       Log
	copy    *Copy
	todo    []damagelist.Range // the first one shrinks as its offsets are handled
	outcome []rangePart
}

// NewRanges begins to write c, with the offsets of ranges that s should have from offset from on.
func NewRanges(c *Copy, s segment.State, ranges []damagelist.Range, from int64) *Ranges {
	r := &Ranges{Segment: s, l: c.Log, copy: c}
	for _, listed := range ranges {
		listed.From, listed.To = max(listed.From, from), min(listed.To, s.Bound)
		if listed.From < listed.To {
			r.todo = append(r.todo, listed)
		}
	}
	return r
}

// Wanted returns the offsets to fetch next, or false if none are left.
func (r *Ranges) Wanted() (from, to int64, ok bool) {
	if len(r.todo) == 0 {
		return 0, 0, false
	}
	return r.todo[0].From, r.todo[0].To, true
}

// Add takes the records that a broker returned for a fetch at the start of the Wanted range. If
// that broker has an offset gap there that compaction does not explain, Add takes nothing and
// returns the end of the gap. A gap is recognized only by a batch after it, because a response can
// be empty for other reasons.
func (r *Ranges) Add(broker int32, records []byte) (gapEnd int64, err error) {
	want, sparse := r.todo[0], r.l.MayBeCompacted()
	var batches [][]byte
	next, upTo := want.From, want.From
	for next < want.To {
		e, whole, rest, err := firstEntry(records)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err == nil && e.Header == nil {
			err = r.copy.admit(e, next, r.Segment.Bound) // a compressed message may begin in the range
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
	return 0, r.supply(batches, next, fmt.Sprintf("broker %d", broker))
}

// supply takes a source's batches for the offsets from the start of the Wanted range up to upTo.
func (r *Ranges) supply(batches [][]byte, upTo int64, source string) error {
	want, changed := &r.todo[0], len(batches) > 0
	if want.Kind == damagelist.Mismatch {
		same, sameRecords, err := r.compareWithOwn(batches, want.From, upTo)
		switch {
		case err != nil:
			return err
		case !sameRecords && r.l.IsCompactedAt(want.From):
			want.Presumed = true // so the next attempt replaces the log
			r.advance(want.To, failed, "", false)
			return nil
		case !sameRecords && want.From < r.l.History().Imported:
			// The logs may have diverged, which the copy would hide from the follower's truncation.
			return fmt.Errorf("%w: offsets %d to %d have other records here", ErrBadCopy, want.From, upTo-1)
		}
		changed, r.copy.KeepOld = !same, true
	}
	if want.Kind == damagelist.Gap && changed {
		// The gap had records, so its rest is damage too, even if it is above that replica's high watermark.
		want.Presumed = true
	}
	for _, whole := range batches {
		r.copy.Epochs.Add(entryOf(whole), r.l.History())
	}
	if changed {
		if err := r.write(batches, want.From, upTo); err != nil {
			return err
		}
	}
	r.advance(upTo, copied, source, changed)
	return nil
}

// write puts batches in the place of the segment's offsets [from, to).
func (r *Ranges) write(batches [][]byte, from, to int64) (err error) {
	if !r.copy.isBegun() {
		err = r.l.RequireFreeSpace(r.Segment.Size)
	}
	if err == nil {
		err = r.copy.KeepOwn(from)
	}
	for i := 0; i < len(batches) && err == nil; i++ {
		e := entryOf(batches[i])
		r.Transactions = r.Transactions || e.Header != nil && e.Header.IsTransactional()
		err = r.copy.Write(e, batches[i])
	}
	r.copy.Next = to
	return err
}

// compareWithOwn reports whether the segment has exactly these batches in [from, to), and whether
// they differ at most in the fields that their CRC leaves out.
func (r *Ranges) compareWithOwn(batches [][]byte, from, to int64) (same, sameRecords bool, _ error) {
	const magicAt = 16
	same, sameRecords = true, true
	err := r.copy.eachSealed(from, to, func(_ fileformat.Entry, own []byte) error {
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
func (r *Ranges) RestoreEpoch() (bool, error) {
	want, l, h := r.todo[0], r.l, r.l.History()
	if want.Kind != damagelist.Mismatch || want.Presumed {
		return false, nil
	}
	var e fileformat.Entry
	var whole record.Batch
	_ = r.copy.eachSealed(want.From, want.To, func(first fileformat.Entry, own []byte) error { // a read reports the error
		e, whole = first, slices.Clone(own)
		return io.EOF
	})
	if whole == nil || e.Last >= want.To || !h.Contradicts(e) {
		return false, nil
	}
	epoch, _ := h.Epochs.At(e.Last)
	if e.Base < h.Imported && l.EpochList().InOrder(e, l.EndOffset()) {
		epoch = e.Epoch
	} else if l.RequireFreeSpace(r.Segment.Size+2*e.Size) != nil {
		return false, nil // the records are intact, so reads do not wait for disk space
	}
	whole.SetPartitionLeaderEpoch(epoch)
	return true, r.supply([][]byte{whole}, e.Last+1, "the leader epoch cache")
}

// SameGap records that all other replicas also lack the offsets from the start of the Wanted range
// up to upTo, but have later ones. The gap is then harmless. SameGap returns false and records
// nothing if this log is known to have had those offsets, so that they are still damage.
func (r *Ranges) SameGap(upTo int64) bool {
	if r.todo[0].Kind != damagelist.Gap {
		return false
	}
	r.advance(upTo, cleared, "", false)
	return true
}

// Leave gives up on the offsets from the start of the Wanted range up to upTo, which no replica
// returned. noCopy means that all replicas have responded, so none has a good copy.
func (r *Ranges) Leave(upTo int64, noCopy bool) {
	want := &r.todo[0]
	want.NoCopy = noCopy
	if want.Presumed || !noCopy { // a replica that has not responded could still show that it is damage
		r.advance(upTo, failed, "", false)
	} else {
		r.advance(upTo, cleared, "", false)
	}
}

// AwaitCopy is Leave for offsets that another replica stores above its high watermark. It returns
// false and records nothing unless they are known to be damaged.
func (r *Ranges) AwaitCopy(upTo int64) bool {
	if !r.todo[0].Presumed {
		return false
	}
	r.Leave(upTo, false)
	return true
}

// Postpone leaves the range that Wanted returns to a later repair, unless it has already been
// reported as damage. It returns whether it postponed the range.
func (r *Ranges) Postpone() bool {
	if r.todo[0].Reported {
		return false
	}
	r.todo = r.todo[1:]
	return true
}

// NeedsReplacement reports whether records, which another replica has returned for the Wanted range,
// must not be added to this log because it is compacted there.
func (r *Ranges) NeedsReplacement(records []byte) bool {
	want := r.todo[0]
	first, _, err := segment.NextEntry(records, 0)
	// What is only suspected is harmless if the other replica has the same gap or batch.
	return err == nil && r.l.IsCompactedAt(want.From) && (want.Presumed || want.Kind == damagelist.Gap && first.Base < want.To)
}

// CheckSource rejects the records of a replica whose log has diverged from this one.
func (r *Ranges) CheckSource(records []byte) error {
	first, _, _, err := firstEntry(records)
	if err == nil && first.Base < r.l.EndOffset() {
		err = r.copy.admit(first, first.Base, millis.Never)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadCopy, err)
	}
	return nil
}
