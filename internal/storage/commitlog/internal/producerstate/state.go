// Package producerstate tracks the idempotent and transactional producers of one log, like Kafka's
// ProducerStateManager. A retried batch gets the offsets of its first append, and a gap in the
// sequence numbers is rejected (KIP-98, KIP-360).
//
//   - Only Apply changes the state for an append, once the batches are in the log. Plan works on
//     copies.
//   - The state at an offset equals a replay of the log up to it, except for expired producers.
//   - An unknown producer may start with any sequence number: its state may have expired, or its
//     records may have been deleted (BR-010). RequireKnown makes the exception.
//
// The package does no I/O and reads no clock.
package producerstate

import (
	"cmp"
	"slices"
	"sort"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// Origin is the source of a batch, which decides the rules that apply to it.
type Origin int8

// The possible origins of a batch.
const (
	Client Origin = iota
	Coordinator
	Replication
)

// Position is an offset and the location of its bytes. It converts to commitlog.Position.
type Position struct {
	Offset      int64
	SegmentBase int64 // -1 if only the offset is known
	SegmentPos  int64
}

// Guard identifies one verification of a transaction (KIP-890). Guards are compared by pointer.
type Guard struct{ producerID int64 }

// OpenTxn is a transaction whose records are in the log.
type OpenTxn struct {
	producerID int64
	first      Position
	last       int64 // offset of the marker; fileformat.NoOffset while the transaction is open
}

// EndedTxn is a transaction that a marker has completed.
type EndedTxn struct {
	producerID  int64
	first, last int64
	aborted     bool
}

// verification is the state of a producer whose transaction is being verified with its coordinator
// (KIP-890).
type verification struct {
	guard     *Guard
	sequence  int32
	epoch     int16
	timestamp int64
}

// State is the state of all producers of one log. The zero value is empty.
type State struct {
	table  table
	replay replayBound
	open   []OpenTxn // transactions without a marker, sorted by first offset
	// Completed transactions whose marker is not below the high watermark yet, sorted by first
	// offset.
	Unreplicated  []OpenTxn
	Verifications map[int64]*verification
	End           int64 // the state covers the log below this offset
}

// Get returns a producer, and whether it is known.
func (s *State) Get(id int64) (Producer, bool) {
	e := find(s.table.leaves, id)
	if e == nil {
		return Producer{}, false
	}
	return e.producer(), true
}

// HasOpenTxn reports whether a producer has an open transaction.
func (s *State) HasOpenTxn(id int64) bool {
	e := find(s.table.leaves, id)
	return e != nil && e.txnStart != fileformat.NoOffset
}

// Duplicate reports whether a client's batch repeats one of its producer's last five batches, and
// returns that batch.
func (s *State) Duplicate(b record.Batch) (Batch, bool) {
	p, known := s.Get(b.ProducerID())
	if !known || b.IsControl() {
		return Batch{}, false
	}
	return p.duplicate(b.ProducerEpoch(), b.BaseSequence(), b.LastSequence())
}

// Apply applies a change. end is the log end offset after its batches. It returns the new entries
// for the transaction index.
func (s *State) Apply(c *Change, end int64) []fileformat.AbortedTxn {
	if c.reset {
		s.table = table{}
	}
	for _, p := range c.touched {
		s.table.put(p)
	}
	for _, t := range c.Started {
		s.open = insertTxn(s.open, t)
	}
	var aborted []fileformat.AbortedTxn
	for _, t := range c.Ended {
		if t.aborted {
			aborted = append(aborted, fileformat.AbortedTxn{
				ProducerID: t.producerID, First: t.first, Last: t.last, Stable: s.stableAfter(t),
			})
		}
		s.complete(t)
	}
	if c.reset {
		s.open = slices.DeleteFunc(slices.Clone(s.open), func(t OpenTxn) bool {
			p, known := s.Get(t.producerID)
			return !known || p.TxnStart != t.first.Offset
		})
	}
	for _, id := range c.verificationsToClear {
		delete(s.Verifications, id)
	}
	s.End = end
	return aborted
}

func (s *State) complete(t EndedTxn) {
	for i, o := range s.open {
		if o.first.Offset == t.first && o.producerID == t.producerID {
			s.open = append(s.open[:i:i], s.open[i+1:]...)
			o.last = t.last
			s.Unreplicated = insertTxn(s.Unreplicated, o)
			return
		}
	}
}

// ForgetPositions keeps only the first offsets of the transactions that begin in [from, to), whose
// segments were rewritten.
func (s *State) ForgetPositions(from, to int64) {
	for _, txns := range [][]OpenTxn{s.open, s.Unreplicated} {
		for i, t := range txns {
			if from <= t.first.Offset && t.first.Offset < to {
				txns[i].first = Position{Offset: t.first.Offset, SegmentBase: -1}
			}
		}
	}
}

func insertTxn(txns []OpenTxn, t OpenTxn) []OpenTxn {
	i := sort.Search(len(txns), func(i int) bool { return txns[i].first.Offset > t.first.Offset })
	txns = append(txns, OpenTxn{})
	copy(txns[i+1:], txns[i:])
	txns[i] = t
	return txns
}

// stableAfter returns the last stable offset once t is complete: the start of the oldest open
// transaction of another producer, or else the offset after t's marker. The transaction index
// stores it, so that a search knows when to stop. Transactions that start after the marker, in the
// same follower append, do not count.
func (s *State) stableAfter(t EndedTxn) int64 {
	for _, o := range s.open {
		if o.producerID != t.producerID && o.first.Offset < t.last {
			return o.first.Offset
		}
	}
	return t.last + 1
}

// FirstUnstable returns the start of the oldest transaction that is open or whose marker is not
// replicated yet.
func (s *State) FirstUnstable() (Position, bool) {
	switch {
	case len(s.open) == 0 && len(s.Unreplicated) == 0:
		return Position{}, false
	case len(s.open) == 0:
		return s.Unreplicated[0].first, true
	case len(s.Unreplicated) == 0 || s.open[0].first.Offset < s.Unreplicated[0].first.Offset:
		return s.open[0].first, true
	}
	return s.Unreplicated[0].first, true
}

// Committed drops the completed transactions whose marker is below the high watermark.
func (s *State) Committed(highWatermark int64) {
	keep := s.Unreplicated[:0]
	for _, t := range s.Unreplicated {
		if t.last >= highWatermark {
			keep = append(keep, t)
		}
	}
	s.Unreplicated = keep
}

// Len returns the number of producers.
func (s *State) Len() int { return s.table.count }

// Bytes estimates the memory that the producers take.
func (s *State) Bytes() int64 { return s.table.bytes() }

// InTransaction lists the producers that have an open transaction, by id.
func (s *State) InTransaction() []Producer {
	var list []Producer
	for _, t := range s.open {
		if p, known := s.Get(t.producerID); known && p.TxnStart == t.first.Offset {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Reset forgets all producers, for a replay from offset end on. BoundReplay applies x during it.
func (s *State) Reset(end int64, x Expiry) {
	*s = State{Verifications: s.Verifications, End: end, replay: replayBound{expiry: x, atLen: ManyProducers}}
}

// Verify starts or continues the verification of a producer's transaction. It returns nil if the
// transaction is already open in this log.
func (s *State) Verify(id int64, sequence int32, epoch int16, nowMs int64) *Guard {
	if s.HasOpenTxn(id) {
		return nil
	}
	v := s.Verifications[id]
	if v == nil {
		if s.Verifications == nil {
			s.Verifications = map[int64]*verification{}
		}
		v = &verification{guard: &Guard{producerID: id}, sequence: sequence, epoch: epoch, timestamp: nowMs}
		s.Verifications[id] = v
	}
	if epoch > v.epoch || epoch == v.epoch && sequence < v.sequence {
		v.epoch, v.sequence = epoch, sequence
	}
	return v.guard
}

// Verified reports whether guard is the one that Verify returned for the producer, and no
// transactional batch or marker has used it up since.
func (s *State) Verified(id int64, guard *Guard) bool {
	v := s.Verifications[id]
	return v != nil && guard != nil && v.guard == guard
}
