// Package refill writes the new version of damaged segments. Its sources are other replicas, the
// quarantine and, for a batch's leader epoch, the ledger. It only reads the log, which swaps the
// finished Copy in.
//
// Ranges fills the damaged ranges of one segment. A compacted log needs a Merge instead.
package refill

import (
	"errors"
	"fmt"

	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/replica"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// Log is what a repair reads of its log.
type Log interface {
	replica.View
	SegmentList() []*segment.Segment
	EndOffset() int64
	History() *leaderepoch.History
	EpochList() leaderepoch.List // with the epoch of a leader that has written nothing yet
	IsCompactedAt(offset int64) bool
	RequireFreeSpace(bytes int64) error
}

// ErrBadCopy is wrapped by the errors that blame the source's batches.
var ErrBadCopy = errors.New("the other replica's copy does not fit")

const scanWindow = 128 << 10

// Copy is a new version of consecutive sealed segments. It is written beside the log, which stays in
// use.
type Copy struct {
	Log          Log
	Damage       *damage.Tracker
	First, Bound int64 // it replaces the segments with these offsets
	Start        int64 // the log start offset when it began
	Next         int64 // it is complete below this offset
	Out          *segment.Output
	RollBytes    int64
	KeepOld      bool // the old files go to the quarantine

	// The transaction indexes are derived with Producers if that is set, and else take the old entries.
	Producers *producerstate.State
	Aborted   []fileformat.AbortedTxn
	// The epochs of the batches from elsewhere, which the log's epochs may lack.
	Epochs leaderepoch.Runs
}

func (c *Copy) isBegun() bool { return len(c.Out.Done) > 0 }

// Write adds a batch. It drops those below the log start offset: no replica could repair them, and a
// replay must not see some of them without their markers.
func (c *Copy) Write(e fileformat.Entry, whole []byte) (err error) {
	if e.Last < c.Start {
		return nil
	}
	out := c.Out
	if !c.isBegun() {
		err = out.Begin(min(c.First, e.Base))
	} else if out.Size()+e.Size > c.RollBytes {
		err = errors.Join(out.Finish(), out.Begin(out.Next))
	}
	if err == nil {
		err = out.Add(whole, e)
	}
	c.Next = e.Last + 1
	c.takeAborted(c.Next)
	if err != nil || c.Producers == nil || e.Header == nil {
		return err
	}
	if b := record.Batch(whole); b.HasProducerID() || b.IsProducerReset() {
		var change producerstate.Change
		if err := c.Producers.Plan(&change, b, producerstate.Position{Offset: e.Base, SegmentBase: fileformat.NoOffset}, producerstate.Replication); err != nil {
			return fmt.Errorf("%w: %w", ErrBadCopy, err)
		}
		out.Aborted = append(out.Aborted, c.Producers.Apply(&change, c.Next)...)
		c.Producers.Committed(c.Next)
	}
	return nil
}

func (c *Copy) takeAborted(below int64) {
	for ; len(c.Aborted) > 0 && c.Aborted[0].Last < below; c.Aborted = c.Aborted[1:] {
		if c.Aborted[0].Last >= c.Start {
			c.Out.Aborted = append(c.Out.Aborted, c.Aborted[0])
		}
	}
}

// KeepOwn adds the log's own batches that begin below upTo.
func (c *Copy) KeepOwn(upTo int64) error {
	if upTo <= c.Next {
		return nil
	}
	err := c.eachSealed(c.Next, upTo, func(e fileformat.Entry, whole []byte) error {
		if c.isBegun() && e.FirstInOrder() < c.Out.Next {
			return nil // it overlaps another replica's batch
		}
		return c.Write(e, whole)
	})
	c.Next = max(c.Next, upTo)
	return err
}

// eachSealed passes the checked entries of sealed segments with an offset in [from, to) to take.
func (c *Copy) eachSealed(from, to int64, take func(fileformat.Entry, []byte) error) (err error) {
	list := c.Log.SegmentList()
	for i := segment.Floor(list, from); err == nil && i+1 < len(list) && list[i].Base < to; i++ {
		err = list[i].Scan(from, to, list[i].Size.Load(), list[i+1].Base, scanWindow, func(sc *segment.Scanner, e fileformat.Entry, pos int64) error {
			return sc.PassChecked(e, pos, take)
		})
	}
	return err
}

// admit checks a batch from elsewhere, which is to follow offset next and to end below to. It rejects
// one from a log that has diverged, as after an unclean leader election.
func (c *Copy) admit(e fileformat.Entry, next, to int64) error {
	h, listed := c.Log.History(), c.Damage.List().First(e.Base, e.Last+1)
	disputed := listed != nil && listed.Kind == damagelist.Mismatch && e.Base < h.Imported
	switch recorded, _ := h.Epochs.At(e.Last); {
	case e.Last < next || e.Last >= to:
		return fmt.Errorf("offsets %d to %d where %d to %d are wanted", e.Base, e.Last, next, to-1)
	case e.Base < next && next > c.Start:
		return fmt.Errorf("a batch begins at offset %d, not at %d", e.Base, next)
	case !disputed && !h.Admits(e, c.Log.MayBeCompacted()):
		return fmt.Errorf("offset %d has leader epoch %d, here it has %d", e.Base, e.Epoch, recorded)
	}
	return nil
}

// Finish syncs the copy's files.
func (c *Copy) Finish() error {
	if !c.isBegun() {
		if err := c.Out.Begin(c.First); err != nil {
			return err
		}
	}
	c.takeAborted(millis.Never)
	return c.Out.Finish()
}

// Close removes the files of a copy that was not swapped in.
func (c *Copy) Close() {
	c.Out.Discard()
	c.Out.Done = nil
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

func entryOf(whole []byte) fileformat.Entry {
	e, _ := fileformat.ParseEntry(whole[:min(len(whole), fileformat.PeekBytes)]) // its CRC was checked
	return e
}
