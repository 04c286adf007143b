package commitlog

import (
	"errors"
	"slices"
	"sort"

	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/refill"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// segmentCopy swaps a new version of sealed segments into a log. Containment and every repair change a
// log only through it.
type segmentCopy struct {
	refill.Copy
	l                  *Log
	truncations, swaps int64
	loading            bool
	keepIn             string // the name of the old files' directory in the quarantine; "" for a new one
}

// unlockedSuffix marks the files of a copy that is written without rewriter.mu. A start removes them.
// As .cleaned files they would void the swap of a segment that is contained meanwhile.
const unlockedSuffix = ".copy" + fileformat.TemporarySuffix

// newCopy begins a copy of the segments with offsets in [first, bound). It does no I/O.
func (rw *rewriter) newCopy(first, bound, truncations int64, suffix string) *segmentCopy {
	l := rw.l
	c := &segmentCopy{l: l, truncations: truncations, swaps: rw.swaps.Load()}
	c.Copy = refill.Copy{Log: logView{l}, Damage: &l.damage, First: first, Bound: bound, Start: l.StartOffset(), RollBytes: never}
	list := l.segmentList()
	oldest, newest := list[segment.Floor(list, first)], list[segment.Floor(list, bound-1)]
	c.Next, c.Out = max(first, c.Start), &segment.Output{
		Files: &l.files, Suffix: suffix, Oldest: oldest, Modified: newest.Modified, Interval: int64(l.Config().IndexInterval),
		Buffer: segment.WalkWindow, Next: first + 1, Pace: func(int64) error { return rw.stopIfClosed(0) },
	}
	if suffix == unlockedSuffix { // its size is not known in advance
		c.Out.Pace = func(n int64) error { return errors.Join(rw.stopIfClosed(0), rw.requireFreeSpace(n)) }
	}
	return c
}

// copyOf begins a copy of one segment.
func (rw *rewriter) copyOf(s segment.State, suffix string) *segmentCopy {
	c := rw.newCopy(s.Base, s.Bound, s.Truncations, suffix)
	c.Aborted, _ = s.AbortedList() // a corrupt .txnindex is rebuilt later, by txncheck.go
	c.loading = s.Loading
	return c
}

// storeEpochs adds the epochs of admitted batches to the log's, where those lack them.
func (c *segmentCopy) storeEpochs() error {
	lacked := slices.DeleteFunc(c.Epochs, func(r leaderepoch.Run) bool { return !r.Lacked })
	if c.Epochs = nil; len(lacked) == 0 {
		return nil
	}
	// The damaged batches may have been others, which the producer state still describes.
	c.l.damage.MarkProducerStateStale(&producerstate.State{End: c.First})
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
	return list[segment.Floor(list, c.First):sort.Search(len(list), func(i int) bool { return list[i].Base >= c.Bound })]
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
	l := c.l
	if err := c.failed(c.Finish()); err != nil {
		return err
	}
	if c.loading {
		c.Out.Done[0].End.Store(noOffset)
		return c.swapFiles()
	}
	if c.First < c.Start { // or a crash could bring back a start offset whose records are dropped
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
	sw := swap{l: l, old: c.old(), out: c.Out, truncations: c.truncations}
	if len(sw.old) == 0 {
		return errLogChanged
	}
	if c.First < c.Start {
		err = l.rewriter.dropBefore(c.First)
	}
	if _, missing := l.env.fs.Stat(l.segmentPath(c.First, fileformat.LogSuffix)); err == nil && c.KeepOld && missing == nil {
		sw.quarantine, err = l.quarantine.NewDir(eviction.Damaged, c.keepIn)
	}
	if err == nil && c.Out.Suffix != "" {
		err = c.Out.MarkCleaned()
	}
	if err != nil {
		return c.failed(err)
	}
	if err := sw.run(); err != nil {
		return err
	}
	c.Out.Release()
	c.Out.Done = nil
	return nil
}
