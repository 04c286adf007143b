package commitlog

import (
	"errors"
	"fmt"

	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/purge"
	"barnabas/internal/storage/commitlog/internal/refill"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Replacement is a copy of another replica that is written beside a log, and then swapped in. The
// log is read and appended to meanwhile. Only one goroutine may use it, and must call Close.
type Replacement struct {
	l     *Log
	merge refill.Merge
	start int64

	// Without space for the whole copy, each segment is swapped by itself. That is safe, since the
	// damaged ranges stay listed until the last swap, and elsewhere a copy adds no value.
	bySegment bool
	copy      *segmentCopy
	producers producerstate.State // for the transaction indexes
}

// maxReplacementSegments bounds the open files of a copy.
const maxReplacementSegments = 256

// Replace begins the replacement of the log by the replica that has returned records for the Wanted
// range.
func (r *Refill) Replace(records []byte) (*Replacement, error) {
	l := r.l
	if err := r.ranges.CheckSource(records); err != nil {
		return nil, err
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
	c := &Replacement{l: l, start: l.StartOffset(), bySegment: bySegment}
	c.merge = refill.Merge{Damaged: l.damage.List().Ranges, End: l.active().Base}
	c.merge.Merger.Retainer.Limits = l.env.storedLimits
	return c, c.beginCopy(list[0].Base, l.truncations.Load())
}

// beginCopy begins the copy of the segments from offset first on.
func (c *Replacement) beginCopy(first, truncations int64) error {
	l, list, bound := c.l, c.l.segmentList(), c.merge.End
	if i := segment.Floor(list, max(first, l.StartOffset())); c.bySegment && i+1 < len(list) {
		bound = list[i+1].Base
	}
	c.copy = l.rewriter.newCopy(first, bound, truncations, unlockedSuffix)
	c.merge.Copy = &c.copy.Copy
	c.copy.Producers, c.copy.RollBytes = &c.producers, max(int64(l.Config().SegmentBytes), l.Size()/maxReplacementSegments)
	if list[0].Base > first || bound > c.merge.End {
		return errLogChanged // retention has deleted segments meanwhile
	}
	return nil
}

// Wanted returns the offsets to fetch next, or false if the copy is complete.
func (c *Replacement) Wanted() (from, to int64, ok bool) { return c.merge.Wanted() }

// Add takes the records that the other replica returned for a fetch at the start of the Wanted range.
func (c *Replacement) Add(records []byte) error { return c.advance(c.merge.Add(records)) }

// Leave keeps this log's records from the start of the Wanted range up to upTo, which the other
// replica cannot serve.
func (c *Replacement) Leave(upTo int64) error {
	damaged, err := c.merge.Leave(upTo)
	if damaged && c.l.hasTransactions() {
		// The transaction indexes of the copy are derived without the batches that stay missing.
		c.l.damage.MarkProducerStateStale(&producerstate.State{End: c.start})
	}
	return c.advance(err)
}

// advance swaps a complete segment in, unless it is the last or err has ended the copy.
func (c *Replacement) advance(err error) error {
	if err != nil || c.copy.Next < c.copy.Bound || c.copy.Bound == c.merge.End {
		return c.copy.failed(err)
	}
	rw := &c.l.rewriter
	rw.mu.Lock()
	defer rw.mu.Unlock()
	if err := c.swapIn(); err != nil {
		return err
	}
	return c.beginCopy(c.copy.Bound, c.copy.truncations)
}

// Commit swaps the complete copy in, and takes what it has repaired off the damage list. broker is
// the other replica.
func (c *Replacement) Commit(broker int32) error {
	l := c.l
	l.rewriter.mu.Lock()
	defer l.rewriter.mu.Unlock()
	repaired := c.merge.Repaired()
	if len(repaired) == 0 {
		return fmt.Errorf("%w: it has none of the damaged offsets", ErrBadCopy)
	}
	if err := c.swapIn(); err != nil {
		return err
	}
	for _, r := range repaired {
		l.damage.Change(func(d *damagelist.List) { d.Remove(r.From, r.To) })
		l.damage.ReportRepaired(r.Damage, r.Reported, fmt.Sprintf("broker %d, by replacing offsets %d to %d of the compacted log", broker, c.start, c.merge.End-1))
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
	// It may also lack tombstones and markers that the other replica has purged.
	now := l.env.nowMs()
	err := l.changePurgeState(func(s purge.State) purge.State {
		s.Clean, s.Source = min(s.Clean, c.start), 0
		return s.Purged(c.merge.Purged, now)
	})
	if err != nil {
		return err
	}
	return c.copy.swapIn()
}

// Close removes the files of a copy that was not swapped in.
func (c *Replacement) Close() { c.copy.Close() }
