package refill

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/record"
)

// Replicas of a compacted log differ: one may still have a value whose tombstone another has
// dropped, or a transaction's records whose marker another has dropped. A range of one among the
// records of another could restore a deleted key or an aborted record. So a compacted log is
// repaired by replacing all its sealed segments with a copy of one other replica.

// Merge combines a compacted log with one other replica's.
type Merge struct {
	Copy    *Copy              // of all sealed segments, or of the current one
	Damaged []damagelist.Range // when the merge began
	End     int64
	Merger  compaction.Merger
	// Purged is the offset below which the copy may lack tombstones and markers, as the other replica does.
	Purged int64
	left   []damagelist.Span // what the other replica could not serve
}

// Wanted returns the offsets to fetch next, or false if the copy is complete. The range ends where
// a damaged one begins or ends.
func (m *Merge) Wanted() (from, to int64, ok bool) {
	to = m.Copy.Bound
	for _, r := range m.Damaged {
		for _, edge := range []int64{r.From, r.To} {
			if edge > m.Copy.Next {
				to = min(to, edge)
			}
		}
	}
	return m.Copy.Next, to, m.Copy.Next < m.End
}

// Add takes the records that the other replica returned for a fetch at the start of the Wanted range.
func (m *Merge) Add(records []byte) error {
	var theirs [][]byte
	next := m.Copy.Next
	for next < m.Copy.Bound {
		e, whole, rest, err := firstEntry(records)
		if err != nil && next > m.Copy.Next {
			break // the next fetch begins with this batch
		}
		if err == nil && e.Base >= m.Copy.Bound {
			next = m.Copy.Bound
			break
		}
		if err == nil {
			err = m.Copy.admit(e, next, m.Copy.Bound)
		}
		if err != nil {
			return fmt.Errorf("%w: at offset %d: %w", ErrBadCopy, next, err)
		}
		m.Copy.Epochs.Add(e, m.Copy.Log.History())
		theirs, records, next = append(theirs, whole), rest, e.Last+1
	}
	// mergeUpTo adds the fetched entries that end at or below last, and own, which ends there.
	mergeUpTo := func(last int64, own []byte) error {
		for len(theirs) > 0 {
			e, whole := entryOf(theirs[0]), theirs[0]
			if e.Last > last {
				break
			}
			theirs = theirs[1:]
			if e.Last == last {
				return m.merge(own, whole)
			}
			if err := m.merge(nil, whole); err != nil {
				return err
			}
		}
		if own == nil || len(theirs) > 0 && entryOf(theirs[0]).Base <= last {
			return nil
		}
		return m.merge(own, nil)
	}
	err := m.Copy.eachSealed(m.Copy.Next, next, func(e fileformat.Entry, own []byte) error {
		if m.isDamaged(e) {
			return nil
		}
		return mergeUpTo(e.Last, own)
	})
	if err == nil {
		err = mergeUpTo(millis.Never, nil)
	}
	m.Copy.Next = next
	for _, r := range m.Damaged {
		m.Purged = max(m.Purged, min(next, r.To))
	}
	return err
}

func (m *Merge) isDamaged(e fileformat.Entry) bool {
	return slices.ContainsFunc(m.Damaged, func(r damagelist.Range) bool { return r.From <= e.Last && e.Base < r.To })
}

// merge adds what is kept of this log's and the other replica's version of an entry. Either may be
// nil.
func (m *Merge) merge(own, theirs []byte) error {
	if own == nil && m.mayLack(entryOf(theirs)) {
		return m.Copy.Write(entryOf(theirs), theirs)
	}
	var damage *damagelist.Range // the first one after own
	if own != nil {
		damage = (&damagelist.List{Ranges: m.Damaged}).First(entryOf(own).Last, millis.Never)
	}
	kept, err := m.Merger.Merge(own, theirs, damage == nil)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadCopy, err)
	}
	if b := record.Batch(kept); damage != nil && !bytes.Equal(kept, theirs) && entryOf(own).Header != nil && b.IsTransactional() && !b.IsControl() {
		// Without its marker, a tombstone of an aborted transaction would be committed by the next one.
		ended, err := m.hasMarker(b, damage.From)
		if err != nil {
			return err
		}
		if !ended {
			kept = theirs
		}
	}
	if kept == nil {
		return nil
	}
	return m.Copy.Write(entryOf(kept), kept)
}

// hasMarker reports whether this log has the marker of b's transaction below offset upTo.
func (m *Merge) hasMarker(b record.Batch, upTo int64) (found bool, _ error) {
	err := m.Copy.eachSealed(b.NextOffset(), upTo, func(e fileformat.Entry, whole []byte) error {
		if other := record.Batch(whole); e.Header != nil && other.IsControl() && other.ProducerID() == b.ProducerID() {
			found = true
			return io.EOF
		}
		return nil
	})
	if found {
		return true, nil
	}
	return false, err
}

// mayLack reports whether damage, rather than compaction, may be why this log has no such entry.
func (m *Merge) mayLack(e fileformat.Entry) bool {
	d := m.Copy.Damage.List()
	return m.isDamaged(e) || slices.ContainsFunc(slices.Concat(d.Accepted, d.Unverified), func(gap damagelist.Span) bool { return gap.Has(e.Last) })
}

// Leave keeps this log's records up to upTo, and reports whether some of them are damaged.
func (m *Merge) Leave(upTo int64) (damaged bool, _ error) {
	m.left = append(m.left, damagelist.Span{From: m.Copy.Next, To: upTo})
	damaged = m.isDamaged(fileformat.Entry{Base: m.Copy.Next, Last: upTo - 1})
	return damaged, m.Copy.KeepOwn(upTo)
}

// Repaired returns the damaged ranges that the other replica has served.
func (m *Merge) Repaired() []damagelist.Range {
	repaired := damagelist.List{Ranges: m.Damaged}
	repaired.Remove(m.End, millis.Never)
	for _, gap := range m.left {
		repaired.Remove(gap.From, gap.To)
	}
	return repaired.Ranges
}
