package producerstate

import (
	"math"

	"barnabas/internal/storage/commitlog/internal/arrival"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/millis"
)

// Expiry is the rule by which producers are forgotten: at the time NowMs, those that have been idle
// for AfterMs and have no open transaction.
type Expiry struct {
	NowMs, AfterMs int64
	// Arrivals may be nil. A producer whose last batch was late has been idle since that batch arrived.
	Arrivals *arrival.List
	// InDoubt says that NowMs or Arrivals may be wrong. Load then applies the rule only to ManyProducers.
	InDoubt bool
}

var (
	// KeepAll forgets no producer.
	KeepAll = Expiry{AfterMs: math.MaxInt64}
	// KeepOpenTransactions forgets all other producers. That is enough to derive transaction indexes.
	KeepOpenTransactions = Expiry{AfterMs: math.MinInt64}
)

func (x Expiry) covers(timestamp, lastOffset, txnStart int64) bool {
	return txnStart == fileformat.NoOffset && x.NowMs-x.idleSince(timestamp, lastOffset) >= x.AfterMs
}

func (x Expiry) idleSince(timestamp, lastOffset int64) int64 {
	if arrivedMs := x.Arrivals.Latest(lastOffset, lastOffset+1); arrivedMs > 0 && arrival.IsLate(timestamp, arrivedMs) {
		return arrivedMs
	}
	return timestamp
}

// lastOffset returns the end of the producer's last batch, or NoOffset.
func (e *entry) lastOffset() int64 {
	if e.count == 0 {
		return fileformat.NoOffset
	}
	return e.last.LastOffset
}

// Expire removes the expired producers and verifications. It returns when the next one expires.
func (s *State) Expire(x Expiry) (nextMs int64) {
	nextMs = millis.Never
	s.table.deleteFunc(func(e *entry) bool {
		if x.covers(e.lastTimestamp, e.lastOffset(), e.txnStart) {
			return true
		}
		if e.txnStart == fileformat.NoOffset {
			nextMs = min(nextMs, millis.After(x.idleSince(e.lastTimestamp, e.lastOffset()), x.AfterMs))
		}
		return false
	})
	var rest map[int64]*verification // a new map, because a Go map never shrinks
	for id, v := range s.Verifications {
		if x.covers(v.timestamp, fileformat.NoOffset, fileformat.NoOffset) {
			continue
		}
		if rest == nil {
			rest = map[int64]*verification{}
		}
		rest[id] = v
		nextMs = min(nextMs, millis.After(v.timestamp, x.AfterMs))
	}
	s.Verifications = rest
	return nextMs
}

// ManyProducers is the number of producers from which a replay removes the expired ones. A smaller
// state keeps them until the periodic check, as it would have without the restart.
const ManyProducers = 100_000

// replayBound keeps a replay from collecting millions of expired producers.
type replayBound struct {
	expiry Expiry
	atLen  int // the number of producers at which expiry is next applied; 0 for never
}

// BoundReplay is called after each replayed batch. Whenever a large state has doubled, it removes the
// producers that the rule of the last Reset or Load covers.
func (s *State) BoundReplay() {
	if s.replay.atLen == 0 || s.Len() < s.replay.atLen {
		return
	}
	s.table.deleteFunc(func(e *entry) bool { return s.replay.expiry.covers(e.lastTimestamp, e.lastOffset(), e.txnStart) })
	s.replay.atLen = max(ManyProducers, 2*s.Len())
}
