package producerstate

import (
	"math"
	"slices"

	"barnabas/internal/storage/record"
)

// EarlierBatches collects the batches of one producer that a snapshot has left out. A snapshot has
// only the last batch, but after a restart of the broker a client may retry five (BR-004).
//
// The caller reads the log backwards from Before, in ranges. It passes each batch of a range to
// Observe, in the log's order, and then calls EndRange.
type EarlierBatches struct {
	producer Producer
	found    []Batch // the producer's last batches in the current range
	cut      bool    // no batch before found belongs to the producer's present sequence
}

// LacksEarlierBatches returns a collector if b may repeat a batch that a snapshot has left out, and
// else nil.
func (s *State) LacksEarlierBatches(b record.Batch) *EarlierBatches {
	e := find(s.table.leaves, b.ProducerID())
	if e == nil || !e.lacksEarlier || e.count == batchesKept || e.epoch != b.ProducerEpoch() || b.IsControl() {
		return nil
	}
	p := e.producer()
	// Sequence numbers wrap, so a number counts as earlier if it is in the half that precedes.
	distance := (p.Batches[0].firstSeq() - b.LastSequence()) & math.MaxInt32
	if distance == 0 || distance > math.MaxInt32/2 {
		return nil
	}
	return &EarlierBatches{producer: p}
}

// Before returns the base offset of the producer's oldest known batch.
func (c *EarlierBatches) Before() int64 { return c.producer.Batches[0].FirstOffset() }

// Concerns reports whether Observe needs a batch. Only the header of b is read.
func (c *EarlierBatches) Concerns(b record.Batch) bool {
	return b.IsProducerReset() || b.ProducerID() == c.producer.ID && !b.IsControl()
}

// Observe takes a batch for which Concerns is true.
func (c *EarlierBatches) Observe(b record.Batch) {
	if b.IsProducerReset() || b.ProducerEpoch() != c.producer.Epoch {
		c.found = nil
		c.cut = true
		return
	}
	c.found = append(c.found, BatchOf(b))
	c.found = c.found[max(0, len(c.found)-batchesKept):]
}

// EndRange adds the batches of a range to the producer, and reports whether the search is complete.
func (c *EarlierBatches) EndRange() (complete bool) {
	p := &c.producer
	for _, b := range slices.Backward(c.found) {
		// Compaction may have removed a batch in between. The earlier ones are then not recent.
		if p.Count == batchesKept || record.AddSequence(b.LastSeq, 1) != p.Batches[0].firstSeq() {
			return true
		}
		copy(p.Batches[1:], p.Batches[:p.Count])
		p.Batches[0] = b
		p.Count++
	}
	c.found = nil
	// Sequence number 0 is the first of an epoch.
	return c.cut || p.Count == batchesKept || p.Batches[0].firstSeq() == 0
}

// AddEarlierBatches stores the result of a search, so that the producer needs no other. The state
// must not have changed since LacksEarlierBatches.
func (s *State) AddEarlierBatches(c *EarlierBatches) {
	c.producer.lacksEarlier = false
	s.table.put(&c.producer)
}
