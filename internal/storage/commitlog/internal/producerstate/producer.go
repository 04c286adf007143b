package producerstate

import (
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// batchesKept is how many batches of a producer are remembered: the client has at most five in
// flight.
const batchesKept = 5

// Batch is the metadata of one of a producer's recent batches, kept to detect duplicates.
type Batch struct {
	LastSeq    int32
	delta      int32 // last offset minus first offset
	LastOffset int64
	Timestamp  int64
}

var noBatch = Batch{LastSeq: record.NoSequence, LastOffset: fileformat.NoOffset}

func (b Batch) firstSeq() int32 {
	if b.LastSeq == record.NoSequence {
		return record.NoSequence
	}
	return record.AddSequence(b.LastSeq, -b.delta)
}

// FirstOffset returns the batch's base offset.
func (b Batch) FirstOffset() int64 { return b.LastOffset - int64(b.delta) }

// BatchOf returns the metadata of a batch.
func BatchOf(b record.Batch) Batch {
	return Batch{LastSeq: b.LastSequence(), delta: b.LastOffsetDelta(), LastOffset: b.LastOffset(), Timestamp: b.MaxTimestamp()}
}

// Producer is the state of one producer id.
type Producer struct {
	ID               int64
	Epoch            int16
	CoordinatorEpoch int32
	LastTimestamp    int64
	// First offset of the open transaction; fileformat.NoOffset when there is none.
	TxnStart int64
	Count    int8
	Batches  [batchesKept]Batch // oldest first
	// The log may have recent batches before Batches, which a snapshot has left out.
	lacksEarlier bool
}

// Last returns the newest batch, and false when none is remembered.
func (p *Producer) Last() (Batch, bool) {
	if p.Count == 0 {
		return noBatch, false
	}
	return p.Batches[p.Count-1], true
}

// SetEpoch sets the producer's epoch. A new epoch drops the remembered batches.
func (p *Producer) SetEpoch(epoch int16) {
	if p.Epoch != epoch {
		p.Epoch = epoch
		p.Count = 0
		p.lacksEarlier = false
	}
}

// Add remembers a batch, and drops the oldest one if necessary.
func (p *Producer) Add(b Batch) {
	if int(p.Count) == len(p.Batches) {
		copy(p.Batches[:], p.Batches[1:])
		p.Count--
	}
	p.Batches[p.Count] = b
	p.Count++
}

// duplicate finds the remembered batch that has exactly this range of sequences.
func (p *Producer) duplicate(epoch int16, first, last int32) (Batch, bool) {
	if p.Epoch != epoch {
		return Batch{}, false
	}
	for _, b := range p.Batches[:p.Count] {
		if b.firstSeq() == first && b.LastSeq == last {
			return b, true
		}
	}
	return Batch{}, false
}

// NewProducer returns the state of a producer without batches.
func NewProducer(id int64) Producer {
	return Producer{
		ID: id, Epoch: record.NoProducerEpoch, CoordinatorEpoch: -1,
		LastTimestamp: record.NoTimestamp, TxnStart: fileformat.NoOffset,
	}
}
