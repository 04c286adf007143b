package compaction

import (
	"cmp"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// TxnTracker tracks transactions during a scan of a log, like Kafka's CleanedTransactionMetadata.
// It knows which batches are aborted, and which markers are removable because the scan saw no batch
// of their transaction. All transactions below the last stable offset are complete, so the
// transaction index lists the aborted ones in advance.
type TxnTracker struct {
	// Aborted transactions that start after the scan position, sorted by first offset.
	upcomingAborted []fileformat.AbortedTxn
	// Aborted transactions that span the scan position, by producer.
	aborted map[int64]*fileformat.AbortedTxn
	// The producers for which the scan has seen a batch of their transaction in the aborted map.
	sawBatch map[int64]bool
	// Producers with a batch of a committed transaction whose marker is still ahead.
	committed map[int64]bool
}

// NewTxnTracker returns a tracker for a scan that starts at offset from. It ignores aborted
// transactions that ended before from: the scan would never see their markers, and would treat
// later transactions of the same producers as aborted.
func NewTxnTracker(aborted []fileformat.AbortedTxn, from int64) *TxnTracker {
	aborted = slices.DeleteFunc(slices.Clone(aborted), func(a fileformat.AbortedTxn) bool { return a.Last < from })
	slices.SortStableFunc(aborted, func(a, b fileformat.AbortedTxn) int { return cmp.Compare(a.First, b.First) })
	return &TxnTracker{
		upcomingAborted: aborted, aborted: map[int64]*fileformat.AbortedTxn{}, sawBatch: map[int64]bool{}, committed: map[int64]bool{},
	}
}

func (t *TxnTracker) advanceTo(offset int64) {
	for len(t.upcomingAborted) > 0 && t.upcomingAborted[0].First <= offset {
		a := &t.upcomingAborted[0]
		if t.aborted[a.ProducerID] == nil {
			t.aborted[a.ProducerID] = a
		}
		t.upcomingAborted = t.upcomingAborted[1:]
	}
}

// onDataBatch processes a data batch, and reports whether it belongs to an aborted transaction.
func (t *TxnTracker) onDataBatch(b record.Batch) bool {
	t.advanceTo(b.LastOffset())
	if !b.IsTransactional() {
		return false
	}
	id := b.ProducerID()
	if t.aborted[id] != nil {
		t.sawBatch[id] = true
		return true
	}
	t.committed[id] = true
	return false
}

// onControlBatch processes a control batch. The marker is removable if no batch of its transaction
// is left. For an aborted transaction that still has batches, kept is its transaction index entry.
func (t *TxnTracker) onControlBatch(b record.Batch) (removable bool, kept *fileformat.AbortedTxn, err error) {
	t.advanceTo(b.LastOffset())
	m, _, found, err := fileformat.EndTxnMarker(b)
	if err != nil {
		return false, nil, err
	}
	if !found {
		// An earlier cleaning emptied the batch, or its control record has an unknown type.
		return b.Count() == 0, nil, nil
	}
	id := b.ProducerID()
	if m.Type == record.Commit {
		removable = !t.committed[id]
		delete(t.committed, id)
		return removable, nil, nil
	}
	a, met := t.aborted[id], t.sawBatch[id]
	delete(t.aborted, id)
	delete(t.sawBatch, id)
	if a != nil && met {
		return false, a, nil
	}
	return true, nil, nil
}
