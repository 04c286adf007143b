package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/segment"
	"barnabas/broker/record"
)

// segmentCopy is a new version of consecutive sealed segments. It is written beside the log, which
// stays in use, and is then swapped in. Containment and every repair change a log only through it.
type segmentCopy struct {
	l                  *Log
	truncations, swaps int64
	first, bound       int64 // it replaces the segments with these offsets
	start              int64 // the log start offset when it began
	next               int64 // it is complete below this offset
	out                *segment.Output
	rollBytes          int64

	// The transaction indexes are derived with producers if that is set, and else take the old entries.
	producers *producerstate.State
	aborted   []fileformat.AbortedTxn
	// The epochs of the batches from elsewhere, which the log's epochs may lack.
	epochs leaderepoch.Runs

	loading bool
	keep    bool   // the old files go to the quarantine
	keepIn  string // the name of their directory there; "" for a new one
}

// unlockedSuffix marks the files of a copy that is written without rewriter.mu. A start removes them.
// As .cleaned files they would void the swap of a segment that is contained meanwhile.
const unlockedSuffix = ".copy" + fileformat.TemporarySuffix

// newCopy begins a copy of the segments with offsets in [first, bound). It does no I/O.
func (rw *rewriter) newCopy(first, bound, truncations int64, suffix string) *segmentCopy {
	l := rw.l
	c := &segmentCopy{
		l: l, truncations: truncations, swaps: rw.swaps.Load(), first: first, bound: bound, start: l.StartOffset(), rollBytes: never,
	}
	list := l.segmentList()
	oldest, newest := list[segment.Floor(list, first)], list[segment.Floor(list, bound-1)]
	c.next, c.out = max(first, c.start), &segment.Output{
		Files: &l.files, Suffix: suffix, Oldest: oldest, Modified: newest.Modified, Interval: int64(l.Config().IndexInterval),
		Buffer: segment.WalkWindow, Next: first + 1, Pace: func(int64) error { return rw.stopIfClosed(0) },
	}
	if suffix == unlockedSuffix { // its size is not known in advance
		c.out.Pace = func(n int64) error { return errors.Join(rw.stopIfClosed(0), rw.requireFreeSpace(n)) }
	}
	return c
}

// copyOf begins a copy of one segment.
func (rw *rewriter) copyOf(s segment.State, suffix string) *segmentCopy {
	c := rw.newCopy(s.Base, s.Bound, s.Truncations, suffix)
	c.aborted, _ = s.AbortedList() // a corrupt .txnindex is rebuilt later, by txncheck.go
	c.loading = s.Loading
	return c
}

func (c *segmentCopy) isBegun() bool { return len(c.out.Done) > 0 }

// write adds a batch. It drops those below the log start offset: no replica could repair them, and a
// replay must not see some of them without their markers.
func (c *segmentCopy) write(e fileformat.Entry, whole []byte) (err error) {
	if e.Last < c.start {
		return nil
	}
	out := c.out
	if !c.isBegun() {
		err = out.Begin(min(c.first, e.Base))
	} else if out.Size()+e.Size > c.rollBytes {
		err = errors.Join(out.Finish(), out.Begin(out.Next))
	}
	if err == nil {
		err = out.Add(whole, e)
	}
	c.next = e.Last + 1
	c.takeAborted(c.next)
	if err != nil || c.producers == nil || e.Header == nil {
		return err
	}
	if b := record.Batch(whole); b.HasProducerID() || b.IsProducerReset() {
		var change producerstate.Change
		if err := c.producers.Plan(&change, b, producerstate.Position(offsetOnly(e.Base)), producerstate.Replication); err != nil {
			return fmt.Errorf("%w: %w", ErrBadCopy, err)
		}
		out.Aborted = append(out.Aborted, c.producers.Apply(&change, c.next)...)
		c.producers.Committed(c.next)
	}
	return nil
}

func (c *segmentCopy) takeAborted(below int64) {
	for ; len(c.aborted) > 0 && c.aborted[0].Last < below; c.aborted = c.aborted[1:] {
		if c.aborted[0].Last >= c.start {
			c.out.Aborted = append(c.out.Aborted, c.aborted[0])
		}
	}
}

// keepOwn adds the log's own batches that begin below upTo.
func (c *segmentCopy) keepOwn(upTo int64) error {
	if upTo <= c.next {
		return nil
	}
	err := c.l.eachSealed(c.next, upTo, func(e fileformat.Entry, whole []byte) error {
		if c.isBegun() && e.FirstInOrder() < c.out.Next {
			return nil // it overlaps another replica's batch
		}
		return c.write(e, whole)
	})
	c.next = max(c.next, upTo)
	return err
}

// eachSealed passes the checked entries of sealed segments with an offset in [from, to) to take.
func (l *Log) eachSealed(from, to int64, take func(fileformat.Entry, []byte) error) (err error) {
	list := l.segmentList()
	for i := segment.Floor(list, from); err == nil && i+1 < len(list) && list[i].Base < to; i++ {
		err = list[i].Scan(from, to, list[i].Size.Load(), list[i+1].Base, checkWindow, func(sc *segment.Scanner, e fileformat.Entry, pos int64) error {
			return sc.PassChecked(e, pos, take)
		})
	}
	return err
}

// admit checks a batch from elsewhere, which is to follow offset next and to end below to. It rejects
// one from a log that has diverged, as after an unclean leader election.
func (c *segmentCopy) admit(e fileformat.Entry, next, to int64) error {
	h, listed := c.l.history(), c.l.damage.List().First(e.Base, e.Last+1)
	disputed := listed != nil && listed.Kind == damagelist.Mismatch && e.Base < h.Imported
	switch recorded, _ := h.Epochs.At(e.Last); {
	case e.Last < next || e.Last >= to:
		return fmt.Errorf("offsets %d to %d where %d to %d are wanted", e.Base, e.Last, next, to-1)
	case e.Base < next && next > c.start:
		return fmt.Errorf("a batch begins at offset %d, not at %d", e.Base, next)
	case !disputed && !h.Admits(e, c.l.mayBeCompacted()):
		return fmt.Errorf("offset %d has leader epoch %d, here it has %d", e.Base, e.Epoch, recorded)
	}
	return nil
}

// storeEpochs adds the epochs of admitted batches to the log's, where those lack them.
func (c *segmentCopy) storeEpochs() error {
	lacked := slices.DeleteFunc(c.epochs, func(r leaderepoch.Run) bool { return !r.Lacked })
	if c.epochs = nil; len(lacked) == 0 {
		return nil
	}
	// The damaged batches may have been others, which the producer state still describes.
	c.l.damage.MarkProducerStateStale(&producerstate.State{End: c.first})
	return c.l.correctEpochs(c.truncations, func(list leaderepoch.List) leaderepoch.List {
		for _, r := range lacked {
			list = list.With(r.Entry, c.l.EndOffset())
		}
		return list
	})
}

// old returns the segments to replace, or none if the log has changed so that the copy is obsolete.
func (c *segmentCopy) old() []*segment.Segment {
	l, list := c.l, c.l.segmentList()
	if l.Err() != nil || l.truncations.Load() != c.truncations || l.rewriter.swaps.Load() != c.swaps {
		return nil
	}
	return list[segment.Floor(list, c.first):sort.Search(len(list), func(i int) bool { return list[i].Base >= c.bound })]
}

// failed handles an error after which the copy cannot continue.
func (c *segmentCopy) failed(err error) error {
	switch {
	case len(c.old()) == 0:
		return errLogChanged
	case errors.Is(err, ErrBadCopy):
		return err
	}
	return c.l.damage.NoteNoSpace(c.l.rewriter.fail(err))
}

// swapIn puts the complete copy into the log. The caller holds rewriter.mu.
func (c *segmentCopy) swapIn() (err error) {
	l, out := c.l, c.out
	if !c.isBegun() {
		err = out.Begin(c.first)
	}
	if err == nil {
		c.takeAborted(never)
		err = out.Finish()
	}
	if err := c.failed(err); err != nil {
		return err
	}
	if c.loading {
		out.Done[0].End.Store(noOffset)
		return c.swapFiles()
	}
	if c.first < c.start { // or a crash could bring back a start offset whose records are dropped
		err = l.CheckpointStartOffset()
	}
	if err = errors.Join(err, c.storeEpochs()); err == nil {
		err = c.swapFiles()
	}
	if err != nil {
		return err
	}
	// Recovery would take an offset gap of the copy for a torn write, if it were above the recovery point.
	l.unflushedGaps.Store(true)
	if l.checkpointAboveGaps() != nil {
		l.unflushedGaps.Store(true) // retry later: another damaged segment blocks the flush
	}
	l.env.flushSoon(l) // lists the new segments
	return l.Err()
}

func (c *segmentCopy) swapFiles() (err error) {
	l := c.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	sw := swap{l: l, old: c.old(), out: c.out, truncations: c.truncations}
	if len(sw.old) == 0 {
		return errLogChanged
	}
	if c.first < c.start {
		err = l.rewriter.dropBefore(c.first)
	}
	if _, missing := l.env.fs.Stat(l.segmentPath(c.first, fileformat.LogSuffix)); err == nil && c.keep && missing == nil {
		sw.quarantine, err = l.quarantine.NewDir(eviction.Damaged, c.keepIn)
	}
	if err == nil && c.out.Suffix != "" {
		err = c.out.MarkCleaned()
	}
	if err != nil {
		return c.failed(err)
	}
	if err := sw.run(); err != nil {
		return err
	}
	c.out.Release()
	c.out.Done = nil
	return nil
}

// close removes the files of a copy that was not swapped in.
func (c *segmentCopy) close() {
	c.out.Discard()
	c.out.Done = nil
}

// firstEntry returns the first entry of fetched records, with a checked CRC, and the rest.
func firstEntry(records []byte) (e fileformat.Entry, whole, rest []byte, err error) {
	w, rest, err := segment.NextEntry(records, 0)
	if err == nil {
		whole = records[:w.Size]
		e, err = fileformat.ParseEntry(whole)
	}
	return e, whole, rest, err
}
