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
	"barnabas/broker/record"
)

// Replicas of a compacted log differ: one may still have a value whose tombstone another has
// dropped, or a transaction's records whose marker another has dropped. A range of one among the
// records of another could restore a deleted key or an aborted record. So a compacted log is
// repaired by replacing all its sealed segments with a copy of one other replica.

// Replacement is a copy of another replica that is written beside a log, and then swapped in. The
// log is read and appended to meanwhile. Only one goroutine may use it, and must call Close.
type Replacement struct {
	l                  *Log
	truncations, swaps int64
	ranges             []damagelist.Range // the damage when the copy began
	start, next, end   int64              // the copy has the offsets from start up to next
	left               []OffsetRange      // those that the other replica could not serve

	// Without space for the whole copy, each segment is swapped by itself. That is safe, since the
	// damaged ranges stay listed until the last swap, and elsewhere a copy adds no value.
	bySegment    bool
	first, bound int64 // out replaces the segments from offset first up to bound

	out          *cleanOutput
	rollBytes    int64
	merger       compaction.Merger
	producers    producerstate.State // for the transaction indexes
	epochsDiffer bool
}

// replacementSuffix marks files that a start removes. As .cleaned files they would void the swap of
// a segment that is contained meanwhile.
const replacementSuffix = ".copy" + fileformat.TemporarySuffix

// maxReplacementSegments bounds the open files of a copy.
const maxReplacementSegments = 256

// Replace begins the replacement of the log by the replica that has returned records for the Wanted
// range.
func (r *Refill) Replace(records []byte) (*Replacement, error) {
	l := r.l
	first, _, err := nextEntry(records, 0)
	if err == nil && first.base < l.EndOffset() {
		err = (&Replacement{l: l, ranges: r.todo}).checkEpoch(first)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadCopy, err)
	}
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
		l: l, truncations: l.truncations.Load(), swaps: l.rewriter.swaps.Load(), ranges: l.damage.list().Ranges,
		start: l.StartOffset(), next: l.StartOffset(), end: l.active().base,
		rollBytes: max(int64(l.Config().SegmentBytes), l.Size()/maxReplacementSegments),
		merger:    compaction.Merger{Retainer: record.Retainer{Limits: l.env.storedLimits}}, bySegment: bySegment,
	}
	return c, c.beginOutput(list[0].base)
}

// beginOutput begins the copy of the segments from offset first on.
func (c *Replacement) beginOutput(first int64) error {
	l, list := c.l, c.l.segmentList()
	c.first, c.bound = first, c.end
	if i := floorSegmentIndex(list, c.next); c.bySegment && i+1 < len(list) {
		c.bound = list[i+1].base
	}
	oldest, newest := list[floorSegmentIndex(list, first)], list[floorSegmentIndex(list, c.bound-1)]
	c.out = &cleanOutput{
		files: &l.files, suffix: replacementSuffix, oldest: oldest, modified: newest.modified,
		interval: int64(l.Config().IndexInterval), buffer: walkWindow, next: oldest.base,
		pace: func(n int64) error { return errors.Join(l.rewriter.stopIfClosed(0), l.rewriter.requireFreeSpace(n)) },
	}
	if oldest.base > c.next || c.bound > c.end {
		return errLogChanged // retention has deleted segments meanwhile
	}
	return nil
}

// NeedsReplacement reports whether records, which another replica has returned for the Wanted range,
// must not be added to this log because it is compacted there.
func (r *Refill) NeedsReplacement(records []byte) bool {
	want := r.todo[0]
	first, _, err := nextEntry(records, 0)
	// What is only suspected is harmless if the other replica has the same gap or batch.
	return err == nil && r.isCompactedAt(want.From) && (want.Presumed || want.Kind == damagelist.Gap && first.base < want.To)
}

func (r *Refill) isCompactedAt(offset int64) bool {
	return !r.l.tiered() && (r.l.Config().CleanupCompact || offset < r.l.cleanerCheckpoint.Load())
}

// Wanted returns the offsets to fetch next, or false if the copy is complete. The range ends where
// a damaged one begins or ends.
func (c *Replacement) Wanted() (from, to int64, ok bool) {
	to = c.bound
	for _, r := range c.ranges {
		for _, edge := range []int64{r.From, r.To} {
			if edge > c.next {
				to = min(to, edge)
			}
		}
	}
	return c.next, to, c.next < c.end
}

// Add takes the records that the other replica returned for a fetch at the start of the Wanted range.
func (c *Replacement) Add(records []byte) error {
	var theirs [][]byte
	next := c.next
	for next < c.bound {
		w, rest, err := nextEntry(records, 0)
		if err != nil && next > c.next {
			break // the next fetch begins with this batch
		}
		if err == nil && w.base >= c.bound {
			next = c.bound
			break
		}
		if err == nil {
			err = c.checkFits(w, next)
		}
		if err != nil {
			return fmt.Errorf("%w: at offset %d: %w", ErrBadCopy, next, err)
		}
		theirs, records, next = append(theirs, records[:w.size]), rest, w.last+1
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
	err := c.eachOwn(c.next, next, func(e fileformat.Entry, own []byte) error {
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
	if c.next = next; err != nil || next < c.bound || c.bound == c.end {
		return c.failed(err)
	}
	rw := &c.l.rewriter
	rw.mu.Lock()
	defer rw.mu.Unlock()
	if err := c.swapIn(); err != nil {
		return err
	}
	c.swaps = rw.swaps.Load()
	return c.beginOutput(c.bound)
}

func entryOf(whole []byte) fileformat.Entry {
	e, _ := fileformat.ParseEntry(whole[:min(len(whole), fileformat.PeekBytes)]) // its CRC was checked
	return e
}

func (c *Replacement) isDamaged(e fileformat.Entry) bool {
	return slices.ContainsFunc(c.ranges, func(r damagelist.Range) bool { return r.From <= e.Last && e.Base < r.To })
}

// checkFits rejects a batch from a replica whose log has diverged.
func (c *Replacement) checkFits(w appendEntry, next int64) error {
	if w.last < next || w.last >= c.bound || w.batch != nil && w.base < next && next > c.start {
		return fmt.Errorf("a batch has offsets %d to %d", w.base, w.last)
	}
	return c.checkEpoch(w)
}

// checkEpoch compares a batch with the leader epoch cache. In a compacted log the cache may begin an
// epoch too late, so the batch may also have the following one.
func (c *Replacement) checkEpoch(w appendEntry) error {
	if w.batch == nil {
		return nil
	}
	epochs, epoch := c.l.epochs.load(), w.batch.PartitionLeaderEpoch()
	cached, agrees := epochs.Agrees(fileformat.Entry{Base: w.base, Epoch: epoch})
	if agrees || c.l.damage.epochsRestartedAfter(epoch, w.base) {
		// A cache that was derived without the first batches begins after them.
		_, known := epochs.At(w.base)
		c.epochsDiffer = c.epochsDiffer || !known
		return nil
	}
	c.epochsDiffer = true
	later := slices.IndexFunc(epochs, func(e EpochStart) bool { return e.Start > w.base })
	if later >= 0 && cached < epoch && epoch <= epochs[later].Epoch {
		return nil
	}
	// The cache may have been derived from a damaged batch, or without the missing ones.
	r := (&damagelist.List{Ranges: c.ranges}).First(w.base, w.last+1)
	if r != nil && (r.Kind == damagelist.Mismatch || later < 0 && cached < epoch && (c.l.damage.epochCacheWasRebuilt() || c.l.recovered.Ran)) {
		return nil
	}
	c.l.damage.scheduleEpochRebuild()
	return fmt.Errorf("the leader epoch is %d, here it is %d", epoch, cached)
}

// merge adds what is kept of this log's and the other replica's version of an entry. Either may be
// nil.
func (c *Replacement) merge(own, theirs []byte) error {
	if own == nil && c.mayLack(entryOf(theirs)) {
		return c.write(entryOf(theirs), theirs)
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
	return c.write(entryOf(kept), kept)
}

// hasMarker reports whether this log has the marker of b's transaction below offset upTo.
func (c *Replacement) hasMarker(b record.Batch, upTo int64) (found bool, _ error) {
	err := c.eachOwn(b.NextOffset(), upTo, func(e fileformat.Entry, whole []byte) error {
		if other := record.Batch(whole); e.Header != nil && other.IsControl() && other.ProducerID() == b.ProducerID() {
			found = true
			return io.EOF
		}
		return nil
	})
	return found, err
}

// mayLack reports whether damage, rather than compaction, may be why this log has no such entry.
func (c *Replacement) mayLack(e fileformat.Entry) bool {
	d := c.l.damage.list()
	return c.isDamaged(e) || slices.ContainsFunc(slices.Concat(d.Accepted, d.Unverified), func(gap OffsetRange) bool { return gap.Has(e.Last) })
}

// Leave keeps this log's records from the start of the Wanted range up to upTo, which the other
// replica cannot serve.
func (c *Replacement) Leave(upTo int64) error {
	c.left = append(c.left, OffsetRange{From: c.next, To: upTo})
	if c.isDamaged(fileformat.Entry{Base: c.next, Last: upTo - 1}) && c.l.hasTransactions() {
		// The transaction indexes of the copy are derived without the batches that stay missing.
		c.l.damage.markProducerStateStale(&producerstate.State{End: c.start})
	}
	next := upTo
	err := c.eachOwn(c.next, upTo, func(e fileformat.Entry, own []byte) error {
		next = max(next, e.Last+1)
		return c.write(e, own)
	})
	return c.advance(next, err)
}

// eachOwn passes this log's entries from offset from on to take, as long as they begin below upTo.
func (c *Replacement) eachOwn(from, upTo int64, take func(fileformat.Entry, []byte) error) error {
	list := c.l.segmentList()
	for i := floorSegmentIndex(list, from); i+1 < len(list) && list[i].base < upTo; i++ {
		s := list[i]
		f, err := s.open()
		if err != nil {
			return err
		}
		pos, err := s.lookup(f, from)
		if err == nil {
			sc := s.validatingScanner(newScanner(f, pos, s.size.Load(), checkWindow), list[i+1].base)
			err = sc.each(func(e fileformat.Entry, whole []byte) error {
				if e.Base >= upTo {
					return io.EOF
				}
				if e.Last < from {
					return nil
				}
				return take(e, whole)
			})
		}
		if s.file.Release(); err == io.EOF {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c *Replacement) write(e fileformat.Entry, whole []byte) (err error) {
	out := c.out
	if out.s == nil {
		err = out.begin(min(out.oldest.base, e.Base))
	} else if out.pos+int64(len(out.buf))+e.Size > c.rollBytes {
		err = errors.Join(out.finish(), out.begin(out.next))
	}
	if err == nil {
		err = out.add(whole, e)
	}
	if b := record.Batch(whole); err == nil && e.Header != nil && (b.HasProducerID() || b.IsProducerReset()) {
		var change producerstate.Change
		if err := c.producers.Plan(&change, b, producerstate.Position(offsetOnly(e.Base)), producerstate.Replication); err != nil {
			return fmt.Errorf("%w: %w", ErrBadCopy, err)
		}
		out.aborted = append(out.aborted, c.producers.Apply(&change, e.Last+1)...)
		c.producers.Committed(e.Last + 1)
	}
	return err
}

func (c *Replacement) isObsolete() bool {
	return c.l.Err() != nil || c.l.truncations.Load() != c.truncations || c.l.rewriter.swaps.Load() != c.swaps
}

// failed handles an error after which the copy cannot continue.
func (c *Replacement) failed(err error) error {
	switch {
	case c.isObsolete():
		return errLogChanged
	case errors.Is(err, ErrBadCopy):
		return err
	}
	return c.l.damage.noteNoSpace(c.l.rewriter.fail(err))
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
		if !r.Reported {
			l.damage.reportFound(r.Damage, "fetching these offsets from another replica")
		}
		l.damage.change(func(d *damagelist.List) { d.Remove(r.From, r.To) })
		l.env.damage.repaired.Add(1)
		l.warnf("Repaired offsets %d to %d of %s from broker %d, by replacing offsets %d to %d of the compacted log",
			r.From, r.To-1, r.File, broker, c.start, c.end-1)
	}
	l.damage.with(func(d *damageState) { d.epochsNeedRebuild = d.epochsNeedRebuild || c.epochsDiffer })
	if err := l.damage.rebuildEpochsAndProducers(); err != nil {
		return err
	}
	return l.listed.update()
}

func (c *Replacement) swapIn() (err error) {
	l, out := c.l, c.out
	if out.s == nil {
		err = out.begin(out.oldest.base)
	}
	if err == nil {
		err = out.finish()
	}
	if err := c.failed(err); err != nil {
		return err
	}
	// The copy may be less compacted, has offset gaps, and lacks the records below the start offset.
	l.offsetsMu.Lock()
	l.cleanerCheckpoint.Store(min(l.cleanerCheckpoint.Load(), c.start))
	l.offsetsMu.Unlock()
	if err := errors.Join(l.damage.save(), l.env.checkpointCleaned(l), l.flushAndCheckpoint(), l.CheckpointStartOffset()); err != nil {
		return err
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	list := l.segmentList()
	old := list[floorSegmentIndex(list, c.first):floorSegmentIndex(list, c.bound)]
	if c.isObsolete() || len(old) == 0 {
		return errLogChanged
	}
	if base := out.done[0].base; base < c.start {
		err = l.rewriter.dropBefore(base)
	}
	if err == nil {
		err = out.markCleaned()
	}
	if err != nil {
		return c.failed(err)
	}
	sw := swap{l: l, old: old, out: out, truncations: c.truncations}
	if err := sw.run(); err != nil {
		return err
	}
	out.release()
	out.done = nil
	return nil
}

// Close removes the files of a copy that was not swapped in.
func (c *Replacement) Close() { c.out.discard() }
