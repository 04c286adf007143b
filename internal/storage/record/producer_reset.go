package record

import "math"

// resetProducerID is below NoProducerID, so Kafka's brokers and clients take the batch to have no
// producer. NoProducerID itself would not do: Kafka's cleaner refuses to rewrite such a marker.
const resetProducerID = -2

// MinProducerResetEpoch is the lowest leader epoch of a reset. The promotion of a mirrored topic and
// an undelete under a new name write one, and raise the epoch at least that far.
const MinProducerResetEpoch = 50_000

// NewProducerReset returns an abort marker that ends no transaction. Where a log has one, Barnabas
// forgets the producers before it. Kafka and clients skip it like any marker. retained is how many
// offsets the writer's log has before it, or -1. The coordinator epoch holds one more, if that fits.
func NewProducerReset(timestamp, retained int64) Batch {
	marker := EndTxnMarker{Type: Abort}
	if retained < math.MaxInt32 {
		marker.CoordinatorEpoch = int32(retained + 1)
	}
	return NewEndTxnBatch(marker, resetProducerID, 0, timestamp)
}

// IsProducerReset reports whether NewProducerReset made the batch. It needs only the header.
func (b Batch) IsProducerReset() bool { return b.ProducerID() == resetProducerID && b.IsControl() }
