package delivery

import (
	"cmp"
	"slices"

	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// Aborted tells which batches of a read belong to aborted transactions.
type Aborted struct {
	later []commitlog.AbortedTxn
	open  []int64 // producer ids
}

// NewAborted takes ownership of the aborted transactions of a read.
func NewAborted(list []commitlog.AbortedTxn) Aborted {
	slices.SortFunc(list, func(a, b commitlog.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return Aborted{later: list}
}

// Batch describes the next entry of the read, of which it needs only the header. next is the offset
// after the previous entry, since a compressed message of Kafka 0.10 has no first offset.
func (a *Aborted) Batch(e record.Entry, next int64) Batch {
	b, ok := e.Batch()
	if !ok {
		return Batch{First: next, Last: e.LastOffset(), Epoch: sharestate.None}
	}
	for ; len(a.later) > 0 && a.later[0].FirstOffset <= b.LastOffset(); a.later = a.later[1:] {
		a.open = append(a.open, a.later[0].ProducerID)
	}
	if b.IsControl() {
		a.open = slices.DeleteFunc(a.open, func(id int64) bool { return id == b.ProducerID() })
	}
	return Batch{b.BaseOffset(), b.LastOffset(), b.PartitionLeaderEpoch(), b.IsTransactional() && slices.Contains(a.open, b.ProducerID())}
}
