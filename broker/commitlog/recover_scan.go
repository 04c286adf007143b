package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/recovery"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/record"
	"barnabas/broker/vfs"
)

var errOverflow = errors.New("too far from the segment's base (KAFKA-6264)")

// batchOrder tracks which offsets the next batch of a log may have.
type batchOrder struct {
	base int64 // base offset of the segment
	next int64 // the lowest valid offset for the next batch
}

// checkOffsets returns an error if e's offsets are not valid for the next batch.
func (o *batchOrder) checkOffsets(e fileformat.Entry) error {
	switch {
	case e.FirstInOrder() < o.next:
		return fmt.Errorf("offsets %d to %d where %d is next", e.Base, e.Last, o.next)
	case e.Last-o.base > math.MaxInt32:
		return fmt.Errorf("offset %d is %w", e.Last, errOverflow)
	}
	return nil
}

// density records whether the batches scanned so far in a segment had offset gaps, which are a sign
// of compaction.
type density struct {
	compact bool // the topic's cleanup.policy includes compact
	sparse  bool // the scan has seen an offset gap
	batches int
}

// rulesOutGap reports whether an offset gap before the log's last batch is taken as a corrupt base
// offset. This is a guess, since no later batch can confirm it. If the guess is wrong, a follower
// of a compacted log loses one batch and fetches it again.
func (d density) rulesOutGap() bool { return !d.sparse && (!d.compact || d.batches >= 2) }

// segmentWalk scans one segment during recovery. It checks every batch, and rebuilds the derived
// state on the way.
type segmentWalk struct {
	order           batchOrder
	density         density
	epochMismatches bool  // likelyEpoch found a batch whose leader epoch is probably damaged
	committed       int64 // the checkpointed high watermark, if it is above the log start offset
	knownDamage     *damagelist.List
	checkpoint      leaderepoch.List
	known           int64 // the log is known to have had all offsets below this one
	index           segmentindex.Builder
	producers       producerstate.State
	aborted         []fileformat.AbortedTxn
	epochs          leaderepoch.List
	previous        fileformat.Entry // the last good batch; its header is no longer valid
	bad             *CorruptionError
	damage          recovery.BadBatch
	pos             int64 // the byte position after the last good batch
}

// committedIn reports whether the checkpointed high watermark lies inside batch e or in the offset
// gap before it. The high watermark is always at the end of a batch, so that is a sign of a damaged
// base offset. A gap that is already in the damage list does not count.
func (w *segmentWalk) committedIn(e fileformat.Entry) bool {
	return w.order.next < w.committed && w.committed <= e.Last && !w.knownDamage.Knows(w.order.next, e.Base)
}

// run scans the segment up to its end or the first damage.
func (w *segmentWalk) run(f vfs.File, base, size int64) error {
	sc := newScanner(f, 0, size, walkWindow)
	for {
		e, pos, err := sc.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = w.checkBatch(sc, e, pos, base)
		}
		if err == nil {
			w.pos = pos + e.Size
			continue
		}
		bad, ok := err.(*CorruptionError)
		if !ok {
			return err
		}
		w.bad = bad
		w.damage.Offset, w.damage.Framed = w.order.next, e.Size > 0
		w.damage.More, err = batchFollows(f, pos+1, size, w.order.next)
		return err
	}
}

func (w *segmentWalk) checkBatch(sc *scanner, e fileformat.Entry, pos, base int64) error {
	// The whole segment is checked, even the synced part below the recovery point: it has to be
	// read for the indexes anyway, and otherwise a consumer would find the damage. The CRC does not
	// cover the base offset, so a torn one is detected by the order of offsets.
	whole, err := sc.entryBytes(pos, e.Size)
	if err != nil {
		return err
	}
	if e.Header != nil {
		e.Header = record.Batch(whole) // the scanner may have moved its buffer
	}
	if err = fileformat.CheckEntry(whole); err != nil {
		w.damage.Written = !recovery.LacksSector(whole, pos)
	} else {
		err = w.order.checkOffsets(e)
	}
	if errors.Is(err, errOverflow) && e.Last < w.known {
		// The log is known to have had these offsets, so the overflow is not damage. Keep the
		// batch; it has no index entry until compaction splits the segment.
		err = nil
	}
	if (err == nil || errors.Is(err, errOverflow)) && e.Base > w.order.next {
		// The gap before this batch may come from a damaged base offset. If so, the next batch
		// overlaps this one.
		if following, ok := sc.peek(); ok && following.FirstInOrder() <= e.Last && following.Base >= w.order.next {
			err = fmt.Errorf("offsets %d to %d are followed by offset %d", e.Base, e.Last, following.Base)
		} else if sc.pos == sc.limit && e.Header != nil && e.Last >= w.known && (w.density.rulesOutGap() || w.committedIn(e)) {
			err = errors.New(lastBatchGapCause(e, w.order.next))
		}
		w.density.sparse = true
	}
	w.density.batches++
	if err != nil {
		w.damage.Overflow = errors.Is(err, errOverflow)
		return corruptAt(sc.name, pos, "%v", err)
	}
	aborted, err := replayBatch(&w.producers, sc, e, pos, base)
	if err != nil {
		return err
	}
	w.aborted = append(w.aborted, aborted...)
	w.order.next = e.Last + 1
	w.index.Add(e, pos)
	if e.Magic < 2 {
		w.epochs = nil // a legacy message clears the leader epochs, as in appendEntry.follow
	}
	w.epochs, _ = w.epochs.Follow(w.likelyEpoch(sc, e), e.Base)
	w.previous = e
	return nil
}

// likelyEpoch returns the leader epoch to put into the cache for batch e. That is normally the
// batch's own epoch. If this batch alone contradicts its neighbours or the leader epoch checkpoint,
// their epoch is returned instead. The batch then disagrees with the cache, and is compared with
// another replica.
func (w *segmentWalk) likelyEpoch(sc *scanner, e fileformat.Entry) int32 {
	latest, hasEarlier := w.epochs.At(e.Base)
	checkpointed, listed := w.checkpoint.At(e.Base)
	if e.Epoch == leaderepoch.Undefined || e.Epoch == latest && e.Epoch >= checkpointed {
		return e.Epoch
	}
	likely := e.Epoch
	switch following, more := sc.peek(); {
	case more && following.Epoch == e.Epoch:
	case e.Epoch == latest && w.checkpoint.BothDisagree(e, w.previous):
	case listed && e.Epoch != checkpointed &&
		(more && following.Epoch == checkpointed || e.Last < w.committed && e.Epoch < checkpointed):
		likely = checkpointed
	case !hasEarlier && more && e.Epoch > following.Epoch && following.Epoch != leaderepoch.Undefined:
		likely = following.Epoch // without an entry in the cache, no check would find the batch
	case e.Epoch < latest || more && e.Epoch > following.Epoch && following.Epoch >= latest:
		likely = latest
	}
	w.epochMismatches = w.epochMismatches || likely != e.Epoch
	return likely
}

// batchFollows looks for a good batch of format v2 at or after pos, with an offset that may follow.
func batchFollows(f vfs.File, pos, size, offset int64) (bool, error) {
	buf := make([]byte, walkWindow)
	for ; pos+record.HeaderSize <= size; pos += int64(len(buf)) - record.HeaderSize + 1 {
		n := min(int64(len(buf)), size-pos)
		if got, err := f.ReadAt(buf[:n], pos); int64(got) < n {
			return false, &readFailure{f.Name(), pos, logdir.ShortRead(err)}
		}
		for i := int64(0); i+record.HeaderSize <= n; i++ {
			if buf[i+16] != 2 || int64(binary.BigEndian.Uint64(buf[i:])) < offset {
				continue
			}
			e, err := fileformat.ParseEntry(buf[i : i+record.HeaderSize])
			if err != nil || e.Size > size-pos-i || e.Base-offset > math.MaxInt32 {
				continue
			}
			whole := make([]byte, e.Size)
			if got, err := f.ReadAt(whole, pos+i); int64(got) < e.Size {
				return false, &readFailure{f.Name(), pos, logdir.ShortRead(err)}
			}
			if fileformat.CheckEntry(whole) == nil {
				return true, nil
			}
		}
	}
	return false, nil
}
