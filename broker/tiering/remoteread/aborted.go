package remoteread

import (
	"context"
	"math"

	"barnabas/broker/partition"
	"barnabas/internal/storage/commitlog"
)

// txnIndex is what a segment tells about transactions.
type txnIndex struct {
	aborted commitlog.AbortedIndex
	// No transaction that began below this offset is open at the segment's end. Without this bound,
	// a read of committed transactions would need the indexes of all later segments.
	decided int64
}

// aborted lists the aborted transactions that have records between the read's offset, which is in
// segment s, and upTo. A transaction is listed in the index of the segment that has its marker, so
// the search goes on through the later segments, remote and local, until none of the transactions
// is open any more.
func (r *Reader) aborted(s Segment, q *partition.RemoteRead, upTo int64) (found []commitlog.AbortedTxn, err error) {
	for at := q.Offset; ; {
		txns, err := r.txnsOf(s, q)
		if err != nil {
			return nil, err
		}
		localStart := q.Log.LocalStartOffset()
		end := min(s.UsableEnd, localStart)
		more, complete := txns.aborted.Find(at, end, upTo)
		found, at = append(found, more...), end
		if complete || end == s.End && txns.decided >= upTo {
			return found, nil
		}
		if at >= localStart {
			local, localBase, err := q.Log.LocalAborted(q.Offset, upTo)
			if err != nil || localBase <= at {
				return append(found, local...), err
			}
			// Retention has just deleted the first local segment.
		}
		if s, err = r.segmentAt(q.Log, at); err != nil {
			return nil, err
		}
	}
}

func (r *Reader) txnsOf(s Segment, q *partition.RemoteRead) (*txnIndex, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	cached := r.segmentLocked(s, q, now)
	if cached.txns != nil {
		return cached.txns, nil
	}
	return nil, r.loadIndexLocked(cached, &cached.txnsLoad, now, func(ctx context.Context) (func(), error) {
		index, err := r.cfg.Source.Index(ctx, s, TxnIndex)
		if err != nil {
			return nil, err
		}
		txns := &txnIndex{}
		producers, err := r.producersAfter(ctx, s)
		if err != nil {
			return nil, err
		}
		if producers != nil {
			txns.decided = math.MaxInt64
			if first, open := producers.FirstOpen(); open {
				txns.decided = first
			}
		}
		txns.aborted, err = commitlog.ParseAbortedIndex(index, s.Base)
		return func() {
			cached.txns = txns
			r.chargeLocked(cached, len(index))
		}, err
	})
}

// producersAfter returns the producer state at a segment's end, or nil if its snapshot is missing or
// invalid.
func (r *Reader) producersAfter(ctx context.Context, s Segment) (*commitlog.ProducerReplay, error) {
	snapshot, err := r.cfg.Source.Index(ctx, s, ProducerSnapshot)
	if err != nil || len(snapshot) == 0 {
		return nil, err
	}
	producers, _ := commitlog.NewProducerReplay(snapshot)
	return producers, nil
}
