package producerstate

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// Change is the effect of one append on the producer state. It holds copies of the affected
// producers, so it can be discarded if the append fails.
type Change struct {
	touched []*Producer
	byID    map[int64]*Producer // the entries of touched after the first FewTouched, by producer id
	Started []OpenTxn
	Ended   []EndedTxn
	// The ids of the producers that wrote into a transaction or ended one. Apply drops their
	// transaction verification state (KIP-890).
	verificationsToClear []int64
	reset                bool // touched replaces all producers
}

func (c *Change) touch(p *Producer) {
	if len(c.touched) == FewTouched {
		c.byID = map[int64]*Producer{}
	}
	if c.byID != nil {
		c.byID[p.ID] = p
	}
	c.touched = append(c.touched, p)
}

func (c *Change) find(id int64) *Producer {
	for _, p := range c.touched[:min(len(c.touched), FewTouched)] {
		if p.ID == id {
			return p
		}
	}
	return c.byID[id]
}

func (c *Change) addDataBatch(p *Producer, v *verification, b record.Batch, at Position, origin Origin) error {
	if err := checkEpoch(p, b.ProducerEpoch(), b.BaseOffset(), origin); err != nil {
		return err
	}
	if origin == Client {
		if err := checkSequence(p, v, b); err != nil {
			return err
		}
	}
	if p.TxnStart != fileformat.NoOffset && !b.IsTransactional() && origin != Replication {
		return fmt.Errorf("%w: producer %d has a transaction open since offset %d and sent records outside of it",
			kerr.InvalidTxnState, p.ID, p.TxnStart)
	}
	p.SetEpoch(b.ProducerEpoch())
	p.Add(BatchOf(b))
	p.LastTimestamp = b.MaxTimestamp()
	if b.IsTransactional() && p.TxnStart == fileformat.NoOffset {
		p.TxnStart = b.BaseOffset()
		c.Started = append(c.Started, OpenTxn{producerID: p.ID, first: at, last: fileformat.NoOffset})
	}
	return nil
}

func (c *Change) endTxn(p *Producer, b record.Batch, origin Origin) error {
	marker, ts, found, err := fileformat.EndTxnMarker(b)
	if err != nil || !found {
		return err
	}
	if err := checkEpoch(p, b.ProducerEpoch(), b.BaseOffset(), origin); err != nil {
		return err
	}
	if p.CoordinatorEpoch > marker.CoordinatorEpoch && origin != Replication {
		return fmt.Errorf("%w: the marker for producer %d has coordinator epoch %d, older than the current %d",
			kerr.TransactionCoordinatorFenced, p.ID, marker.CoordinatorEpoch, p.CoordinatorEpoch)
	}
	if p.TxnStart != fileformat.NoOffset {
		c.Ended = append(c.Ended, EndedTxn{
			producerID: p.ID, first: p.TxnStart, last: b.BaseOffset(),
			aborted: marker.Type == record.Abort,
		})
	}
	p.SetEpoch(b.ProducerEpoch())
	p.CoordinatorEpoch = marker.CoordinatorEpoch
	p.TxnStart = fileformat.NoOffset
	p.LastTimestamp = ts
	return nil
}

// FewTouched is how many producers of a change are searched linearly, without a map. A leader's
// append has one producer; a follower's may have thousands.
const FewTouched = 8

// Plan validates a batch that has its final offsets, and adds its effect to c. at is the batch's
// position.
func (s *State) Plan(c *Change, b record.Batch, at Position, origin Origin) error {
	if b.IsProducerReset() {
		return s.planReset(c, b)
	}
	if !b.HasProducerID() {
		return nil
	}
	id := b.ProducerID()
	p := c.find(id)
	fresh := p == nil
	if fresh {
		copied := NewProducer(id)
		if known, ok := s.Get(id); ok && !c.reset {
			copied = known
		}
		p = &copied
	}
	err := error(nil)
	if b.IsControl() {
		err = c.endTxn(p, b, origin)
	} else {
		err = c.addDataBatch(p, s.Verifications[id], b, at, origin)
	}
	if err != nil {
		return err
	}
	if fresh {
		c.touch(p)
	}
	if b.IsTransactional() {
		c.verificationsToClear = append(c.verificationsToClear, id)
	}
	return nil
}

// planReset forgets the producers without an open transaction. Markers precede a reset, but only for the
// transactions that its writer knew. One whose records the writer had deleted is forgotten, since no
// marker will follow. Any other stays open: this replica has missed a compacted marker.
func (s *State) planReset(c *Change, reset record.Batch) error {
	marker, _, _, err := fileformat.EndTxnMarker(reset)
	if err != nil {
		return err
	}
	writerStart := int64(fileformat.NoOffset)
	if marker.CoordinatorEpoch > 0 {
		writerStart = reset.BaseOffset() - int64(marker.CoordinatorEpoch-1)
	}
	before := *c
	c.touched, c.byID, c.reset = nil, nil, true
	for _, t := range slices.Concat(s.open, c.Started) {
		p := before.find(t.producerID)
		if known, ok := s.Get(t.producerID); p == nil && ok && !before.reset {
			p = &known
		}
		if p == nil || p.TxnStart == fileformat.NoOffset || c.find(p.ID) != nil {
			continue
		}
		if last, _ := p.Last(); max(last.LastOffset, p.TxnStart) >= writerStart {
			c.touch(p)
		}
	}
	return nil
}

// AffectsTransactions reports whether the change may begin or end a transaction.
func (c *Change) AffectsTransactions() bool { return len(c.Started) > 0 || len(c.Ended) > 0 || c.reset }

func checkEpoch(p *Producer, epoch int16, offset int64, origin Origin) error {
	// A follower accepts whatever the leader accepted.
	if epoch >= p.Epoch || origin == Replication {
		return nil
	}
	return fmt.Errorf("%w: epoch %d of producer %d at offset %d is older than %d",
		kerr.InvalidProducerEpoch, epoch, p.ID, offset, p.Epoch)
}

// RequireKnown refuses a batch whose producer is unknown. It is for a batch that must not be its
// producer's first; Plan checks the sequence numbers of a known producer.
func (s *State) RequireKnown(b record.Batch) error {
	if p, known := s.Get(b.ProducerID()); known && p.Epoch != record.NoProducerEpoch {
		return nil
	}
	return fmt.Errorf("%w: producer %d sent sequence %d before it retried an earlier batch that was refused",
		kerr.OutOfOrderSequenceNumber, b.ProducerID(), b.BaseSequence())
}

func checkSequence(p *Producer, v *verification, b record.Batch) error {
	first := b.BaseSequence()
	// If the log has a sequence number for this producer epoch, check against that number. The one
	// recorded during transaction verification may come from a delayed duplicate.
	last, _ := p.Last()
	known := b.ProducerEpoch() == p.Epoch && last.LastSeq != record.NoSequence && v != nil && v.epoch == p.Epoch
	if v != nil && !known && first > v.sequence {
		// This check applies in any producer epoch, even one older than that of the verification.
		return fmt.Errorf("%w: producer %d sent sequence %d before %d, which it sent earlier",
			kerr.OutOfOrderSequenceNumber, p.ID, first, v.sequence)
	}
	if p.Epoch == record.NoProducerEpoch {
		return nil
	}
	if b.ProducerEpoch() != p.Epoch {
		if first == 0 {
			return nil
		}
		return fmt.Errorf("%w: producer %d begins epoch %d with sequence %d, not 0",
			kerr.OutOfOrderSequenceNumber, p.ID, b.ProducerEpoch(), first)
	}
	next := int32(0)
	if last.LastSeq != record.NoSequence {
		next = record.AddSequence(last.LastSeq, 1)
	}
	if first == next {
		return nil
	}
	return fmt.Errorf("%w: producer %d sent sequence %d, expected %d",
		kerr.OutOfOrderSequenceNumber, p.ID, first, next)
}
