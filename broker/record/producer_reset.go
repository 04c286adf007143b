package record

// resetProducerID is below NoProducerID, so Kafka's brokers and clients take the batch to have no
// producer. NoProducerID itself would not do: Kafka's cleaner refuses to rewrite such a marker.
const resetProducerID = -2

// MinProducerResetEpoch is the lowest leader epoch of a reset. The promotion of a mirrored topic and
// an undelete under a new name write one, and raise the epoch at least that far.
const MinProducerResetEpoch = 50_000

// NewProducerReset returns an abort marker that ends no transaction. Where a log has one, Barnabas
// forgets the producers before it. Kafka and clients skip it like any marker.
func NewProducerReset(timestamp int64) Batch {
	return NewEndTxnBatch(EndTxnMarker{Type: Abort}, resetProducerID, 0, timestamp)
}

// IsProducerReset reports whether NewProducerReset made the batch. It needs only the header.
func (b Batch) IsProducerReset() bool { return b.ProducerID() == resetProducerID && b.IsControl() }
