package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"barnabas/broker/commitlog/internal/compaction"
	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/segment"
	"barnabas/broker/record"
)

// Replicas of a compacted log differ: one may still have a value whose tombstone another has
// dropped, or a transaction's records whose marker another has dropped. A range of one among the
// records of another could restore a deleted key or an aborted record. So a compacted log is
// repaired by replacing all its sealed segments with a copy of one other replica.

// Replacement is a copy of another replica that is written beside a log, and then swapped in. The
// log is read and appended to meanwhile. Only one goroutine may use it, and must call Close.
type Replacement struct {
	l          *Log
	ranges     []damagelist.Range // the damage when the copy began
	start, end int64
	left       []OffsetRange // those that the other replica could not serve

	// Without space for the whole copy, each segment is swapped by itself. That is safe, since the
	// damaged ranges stay listed until the last swap, and elsewhere a copy adds no value.
	bySegment bool
	copy      *segmentCopy
	merger    compaction.Merger
	producers producerstate.State // for the transaction indexes
}

// maxReplacementSegments bounds the open files of a copy.
const maxReplacementSegments = 256

// Replace begins the replacement of the log by the replica that has returned records for the Wanted
// range.
func (r *Refill) Replace(records []byte) (*Replacement, error) {
	l := r.l
	first, _, _, err := firstEntry(records)
	if err == nil && first.Base < l.EndOffset() {
		err = r.copy.admit(first, first.Base, never)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadCopy, err)
	}
	r.Close()
	bySegment := l.rewriter.requireFreeSpace(l.Size()) != nil
	if err := l.rewriter.rollForRepair(l.rewriter.segmentStateAt(never)); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.segmentList()
	if len(list) == 1 {
		return nil, errLogChanged
	}
	c := &Replacement{
		l: l, ranges: l.damage.List().Ranges, start: l.StartOffset(), end: l.active().Base,
		merger: compaction.Merger{Retainer: record.Retainer{Limits: l.env.storedLimits}}, bySegment: bySegment,
	}
	return c, c.beginCopy(list[0].Base, l.truncations.Load())
}

// beginCopy begins the copy of the segments from offset first on.
func (c *Replacement) beginCopy(first, truncations int64) error {
	l, list, bound := c.l, c.l.segmentList(), c.end
	if i := segment.Floor(list, max(first, l.StartOffset())); c.bySegment && i+1 < len(list) {
		bound = list[i+1].Base
	}
	c.copy = l.rewriter.newCopy(first, bound, truncations, unlockedSuffix)
	c.copy.producers, c.copy.rollBytes = &c.producers, max(int64(l.Config().SegmentBytes), l.Size()/maxReplacementSegments)
	if list[0].Base > first || bound > c.end {
		return errLogChanged // retention has deleted segments meanwhile
	}
	return nil
}

// NeedsReplacement reports whether records, which another replica has returned for the Wanted range,
// must not be added to this log because it is compacted there.
func (r *Refill) NeedsReplacement(records []byte) bool {
	want := r.todo[0]
	first, _, err := segment.NextEntry(records, 0)
	// What is only suspected is harmless if the other replica has the same gap or batch.
	return err == nil && r.isCompactedAt(want.From) && (want.Presumed || want.Kind == damagelist.Gap && first.Base < want.To)
}

func (r *Refill) isCompactedAt(offset int64) bool {
	return !r.l.tiered() && (r.l.Config().CleanupCompact || offset < r.l.cleanerCheckpoint.Load())
}

// Wanted returns the offsets to fetch next, or false if the copy is complete. The range ends where
// a damaged one begins or ends.
func (c *Replacement) Wanted() (from, to int64, ok bool) {
	to = c.copy.bound
	for _, r := range c.ranges {
		for _, edge := range []int64{r.From, r.To} {
			if edge > c.copy.next {
				to = min(to, edge)
			}
		}
	}
	return c.copy.next, to, c.copy.next < c.end
}

// Add takes the records that the other replica returned for a fetch at the start of the Wanted range.
func (c *Replacement) Add(records []byte) error {
	var theirs [][]byte
	next := c.copy.next
	for next < c.copy.bound {
		e, whole, rest, err := firstEntry(records)
		if err != nil && next > c.copy.next {
			break // the next fetch begins with this batch
		}
		if err == nil && e.Base >= c.copy.bound {
			next = c.copy.bound
			break
		}
		if err == nil {
			err = c.copy.admit(e, next, c.copy.bound)
		}
		if err != nil {
			return fmt.Errorf("%w: at offset %d: %w", ErrBadCopy, next, err)
		}
		c.copy.epochs.Add(e, c.l.history())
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
				return c.merge(own, whole)
			}
			if err := c.merge(nil, whole); err != nil {
				return err
			}
		}
		if own == nil || len(theirs) > 0 && entryOf(theirs[0]).Base <= last {
			return nil
		}
		return c.merge(own, nil)
	}
	err := c.l.eachSealed(c.copy.next, next, func(e fileformat.Entry, own []byte) error {
		if c.isDamaged(e) {
			return nil
		}
		return mergeUpTo(e.Last, own)
	})
	if err == nil {
		err = mergeUpTo(never, nil)
	}
	return c.advance(next, err)
}

// advance notes that the copy has reached offset next, unless err ends it.
func (c *Replacement) advance(next int64, err error) error {
	if c.copy.next = next; err != nil || next < c.copy.bound || c.copy.bound == c.end {
		return c.copy.failed(err)
	}
	rw := &c.l.rewriter
	rw.mu.Lock()
	defer rw.mu.Unlock()
	if err := c.swapIn(); err != nil {
		return err
	}
	return c.beginCopy(c.copy.bound, c.copy.truncations)
}

func entryOf(whole []byte) fileformat.Entry {
	e, _ := fileformat.ParseEntry(whole[:min(len(whole), fileformat.PeekBytes)]) // its CRC was checked
	return e
}

func (c *Replacement) isDamaged(e fileformat.Entry) bool {
	return slices.ContainsFunc(c.ranges, func(r damagelist.Range) bool { return r.From <= e.Last && e.Base < r.To })
}

// merge adds what is kept of this log's and the other replica's version of an entry. Either may be
// nil.
func (c *Replacement) merge(own, theirs []byte) error {
	if own == nil && c.mayLack(entryOf(theirs)) {
		return c.copy.write(entryOf(theirs), theirs)
	}
	var damage *damagelist.Range // the first one after own
	if own != nil {
		damage = (&damagelist.List{Ranges: c.ranges}).First(entryOf(own).Last, never)
	}
	kept, err := c.merger.Merge(own, theirs, damage == nil)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBadCopy, err)
	}
	if b := record.Batch(kept); damage != nil && !bytes.Equal(kept, theirs) && entryOf(own).Header != nil && b.IsTransactional() && !b.IsControl() {
		// Without its marker, a tombstone of an aborted transaction would be committed by the next one.
		ended, err := c.hasMarker(b, damage.From)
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
	return c.copy.write(entryOf(kept), kept)
}

// hasMarker reports whether this log has the marker of b's transaction below offset upTo.
func (c *Replacement) hasMarker(b record.Batch, upTo int64) (found bool, _ error) {
	err := c.l.eachSealed(b.NextOffset(), upTo, func(e fileformat.Entry, whole []byte) error {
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
func (c *Replacement) mayLack(e fileformat.Entry) bool {
	d := c.l.damage.List()
	return c.isDamaged(e) || slices.ContainsFunc(slices.Concat(d.Accepted, d.Unverified), func(gap OffsetRange) bool { return gap.Has(e.Last) })
}

// Leave keeps this log's records from the start of the Wanted range up to upTo, which the other
// replica cannot serve.
func (c *Replacement) Leave(upTo int64) error {
	c.left = append(c.left, OffsetRange{From: c.copy.next, To: upTo})
	if c.isDamaged(fileformat.Entry{Base: c.copy.next, Last: upTo - 1}) && c.l.hasTransactions() {
		// The transaction indexes of the copy are derived without the batches that stay missing.
		c.l.damage.MarkProducerStateStale(&producerstate.State{End: c.start})
	}
	err := c.copy.keepOwn(upTo)
	return c.advance(c.copy.next, err)
}

// Commit swaps the complete copy in, and takes what it has repaired off the damage list. broker is
// the other replica.
func (c *Replacement) Commit(broker int32) error {
	l := c.l
	l.rewriter.mu.Lock()
	defer l.rewriter.mu.Unlock()
	repaired := damagelist.List{Ranges: c.ranges}
	repaired.Remove(c.end, never)
	for _, gap := range c.left {
		repaired.Remove(gap.From, gap.To)
	}
	if len(repaired.Ranges) == 0 {
		return fmt.Errorf("%w: it has none of the damaged offsets", ErrBadCopy)
	}
	if err := c.swapIn(); err != nil {
		return err
	}
	for _, r := range repaired.Ranges {
		l.damage.Change(func(d *damagelist.List) { d.Remove(r.From, r.To) })
		l.damage.ReportRepaired(r.Damage, r.Reported, fmt.Sprintf("broker %d, by replacing offsets %d to %d of the compacted log", broker, c.start, c.end-1))
	}
	return l.rewriter.finishRepair()
}

func (c *Replacement) swapIn() error {
	l := c.l
	if err := c.copy.failed(nil); err != nil {
		return err
	}
	// The copy may be less compacted, and has offset gaps.
	l.offsetsMu.Lock()
	l.cleanerCheckpoint.Store(min(l.cleanerCheckpoint.Load(), c.start))
	l.offsetsMu.Unlock()
	if err := errors.Join(l.saveDamage(), l.env.checkpointCleaned(l), l.flushAndCheckpoint()); err != nil {
		return err
	}
	return c.copy.swapIn()
}

// Close removes the files of a copy that was not swapped in.
func (c *Replacement) Close() { c.copy.close() }
