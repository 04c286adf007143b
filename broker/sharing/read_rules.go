package sharing

// This file decides how much a queue reads, and which batches a fetch may acquire from. Its functions
// have no side effects.

import "barnabas/broker/sharing/delivery"

// batchRead is what a fetch wants from the log.
type batchRead struct {
	first, last   int64 // offsets
	maxBytes      int64
	readCommitted bool
}

// mayStartIn reports whether the extent of an earlier read can serve the wanted offsets from their
// beginning. The caller checks how far it reaches.
func (want batchRead) mayStartIn(e *extent) bool {
	// An extent that was read later in the log lacks released records, which would then count as
	// removed by compaction. One with the other isolation level marks other batches as aborted.
	return e.from <= want.first && e.readCommitted == want.readCommitted
}

// estimateBytes returns how many bytes to read for the wanted offsets, if their records are like those
// of the previous read. The log checks all that is read, so reading maxBytes each time would be costly.
func (want batchRead) estimateBytes(previous *extent) int64 {
	previousOffsets := max(1, previous.end()-previous.batches[0].First)
	bytesPerOffset := previous.records.Length/previousOffsets + 1
	offsets := min(want.last-want.first+1, want.maxBytes) // the limit prevents an overflow
	// An eighth allows for larger records, and two batches for the unwanted parts of the first and last.
	return smallBatchBytes + offsets*bytesPerOffset*9/8 + 2*previous.averageBatchBytes()
}

// readOutcome describes a read that has found batches.
type readOutcome struct {
	end                       int64 // the offset after its last batch
	highWatermark, lastStable int64
	requestedBytes, bytes     int64
	previousBytes             int64 // what the smaller read before it has returned, or 0
}

// isSufficient decides whether a read serves the fetch, or has to be repeated with a larger size.
func (want batchRead) isSufficient(got readOutcome) bool {
	visibleEnd := got.highWatermark
	if want.readCommitted {
		visibleEnd = got.lastStable
	}
	switch {
	case got.end > want.last:
		return true // it has all wanted offsets
	case got.end >= visibleEnd:
		return true // the log has no more for this group
	case got.requestedBytes == want.maxBytes:
		return true // the response could not hold more
	case got.bytes == got.previousBytes:
		return true // a larger size has not helped, as at the end of a segment
	}
	return false
}

// batchesToOffer returns the batches from which a fetch may acquire the offsets from first to last,
// within maxBytes. It returns none if even the first batch is too large, unless the response is still
// empty: a batch above the client's limit could otherwise never be delivered.
func (e *extent) batchesToOffer(first, last, maxBytes int64, responseIsEmpty bool) []delivery.Batch {
	// If compaction has removed the first offsets, the fetch gets as many more at the end.
	removed := max(0, e.batches[e.indexOf(first)].First-first)
	from, to := e.find(first, last+removed, maxBytes)
	if e.bytesOf(from, to) > maxBytes && !responseIsEmpty {
		return nil
	}
	return e.batches[from:to]
}
