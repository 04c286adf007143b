package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/api/refusedbatch"
	"barnabas/broker/partition"
	"barnabas/internal/storage/record"
)

// This file keeps a producer's later batches behind one that it will send again: see package
// refusedbatch.

// maxRefusedBatches bounds the refusals that are remembered, to about 8 MiB.
const maxRefusedBatches = 1 << 15

// batchSequence is a batch's place among those of its producer.
type batchSequence struct {
	producerID int64
	first      int32
	epoch      int16
	idempotent bool // otherwise the other fields are zero
}

// readSequences reads the headers of all batches, since an error in one can fail the whole request.
func (op *produceCall) readSequences() {
	for i := range op.request.Partitions {
		op.heads[i].sequence = sequenceOf(op.request.Partitions[i].Records)
	}
}

func sequenceOf(records []byte) batchSequence {
	if magic, _ := record.PeekMagic(records); magic != batchMagic || len(records) < record.HeaderSize {
		return batchSequence{}
	}
	b := record.Batch(records)
	if !b.HasProducerID() || b.BaseSequence() < 0 {
		return batchSequence{}
	}
	return batchSequence{producerID: b.ProducerID(), first: b.BaseSequence(), epoch: b.ProducerEpoch(), idempotent: true}
}

// idempotentBatch identifies the batch for the request's partition i, if it has a sequence number.
func (op *produceCall) idempotentBatch(i int) (refusedbatch.Batch, bool) {
	p, s := &op.request.Partitions[i], op.heads[i].sequence
	return refusedbatch.Batch{
		Conn: op.Conn.ID, Topic: p.Topic, Partition: p.Partition, ProducerID: s.producerID, Epoch: s.epoch, Sequence: s.first,
	}, s.idempotent
}

// markOvertaking marks the batches that come after one that awaits its retry.
func (op *produceCall) markOvertaking() {
	if op.d.refusedBatches.Empty() {
		return
	}
	now := time.Now()
	for i := range op.request.Partitions {
		if b, ok := op.idempotentBatch(i); ok {
			op.request.Partitions[i].Overtakes = op.d.refusedBatches.Overtakes(now, b)
		}
	}
}

// Refused implements partition.RefusalObserver.
func (op *produceCall) Refused(i int, err error) {
	b, ok := op.idempotentBatch(i)
	if !ok {
		return
	}
	if code, _ := errorCodeAndMessage(err); kerr.IsRetriable(kerr.ErrorForCode(code)) {
		op.d.refusedBatches.Refused(time.Now(), b)
	} else {
		op.d.refusedBatches.Failed(time.Now(), b)
	}
}

// noteOutcomes notes the results that the producer is about to get. They include errors from before
// and after the append, such as a lost leadership, with which the log may lose the batch again.
func (op *produceCall) noteOutcomes(results []partition.ProduceResult) {
	for i := range results {
		switch {
		case results[i].Err != nil:
			op.Refused(i, results[i].Err)
		case !op.d.refusedBatches.Empty():
			if b, ok := op.idempotentBatch(i); ok {
				op.d.refusedBatches.Stored(time.Now(), b)
			}
		}
	}
}
