package commitlog

import (
	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/leaderepoch"
	"barnabas/broker/record"
)

// If a batch and the leader epoch cache disagree and no replica serves a copy, the batch is taken
// for right, unless its epoch is out of order. Followers would copy such an epoch, and lose entries
// of their caches to it.

// fromEpochCache stands for the broker of a refillPart that RestoreEpoch has repaired.
const fromEpochCache = -2

// RestoreEpoch gives the first Wanted batch the cache's leader epoch, if the batches around it
// confirm the cache and rule out its own. It reports whether it did.
func (r *Refill) RestoreEpoch() (bool, error) {
	want, l := r.todo[0], r.l
	if want.Kind != damagelist.Mismatch || want.Presumed {
		return false, nil
	}
	f, err := r.s.open()
	if err != nil {
		return false, r.failed(err)
	}
	defer r.s.file.Release()
	e, pos, err := r.s.locate(f, want.From, r.s.size)
	if err != nil {
		return false, nil // there is no batch, or a read will report the error
	}
	epochs := l.epochs.load()
	cached, agrees := epochs.Agrees(e)
	if agrees || e.Last >= want.To || !l.epochIsOutOfOrder(epochs, e) {
		return false, nil
	}
	if l.rewriter.requireFreeSpace(r.s.size+2*e.Size) != nil {
		return false, nil // the records are intact, so reads do not wait for disk space
	}
	whole, err := newScanner(f, pos, r.s.size, seekWindow).entryBytes(pos, e.Size)
	if err != nil {
		return false, r.failed(err)
	}
	record.Batch(whole).SetPartitionLeaderEpoch(cached)
	if r.spool == nil {
		r.first = e.Base
	}
	if err := r.write(whole); err != nil {
		return false, err
	}
	r.advance(e.Last+1, refillCopied, fromEpochCache, true)
	return true, nil
}

func (l *Log) epochIsOutOfOrder(epochs leaderepoch.List, e fileformat.Entry) bool {
	outOfOrder := e.Epoch < 0
	for _, direction := range []int64{-1, 1} {
		if other, found := l.batchNear(e, direction); found && other.Epoch != leaderepoch.Undefined {
			if cached, _ := epochs.Agrees(other); cached != other.Epoch {
				return false
			}
			outOfOrder = outOfOrder || direction < 0 && other.Epoch > e.Epoch || direction > 0 && other.Epoch < e.Epoch
		}
	}
	// An entry at the log end is the controller's: that of the checkpoint is dropped at the start.
	latest := epochs[len(epochs)-1]
	return outOfOrder || latest.Start == l.EndOffset() && latest.Epoch < e.Epoch
}

// batchNear returns a local batch before (-1) or after (1) e: the adjacent one, if no offset gap is
// between them.
func (l *Log) batchNear(e fileformat.Entry, direction int64) (fileformat.Entry, bool) {
	first, last, from := l.LocalStartOffset(), l.EndOffset()-1, e.Base
	if direction > 0 {
		from = e.Last
	}
	for step := direction; ; step *= 2 {
		offset := min(max(from+step, first), last)
		if other, s := l.batchAt(offset); s != nil && other.Base != e.Base {
			return other, true
		}
		if offset == first || offset == last {
			return fileformat.Entry{}, false
		}
	}
}
