package producer

import (
	"cmp"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	smallestBatchLimit = 512 // the client takes no less
	// These are upper bounds for the bytes that the message format adds.
	batchOverhead  = 200
	recordOverhead = 40
	headerOverhead = 10
)

// batchLimits decides how many bytes a batch of several records may have.
type batchLimits struct {
	usual   int64
	most    int64            // to which usual may grow
	lowered map[string]int64 // of the topics that have refused a batch
}

// newBatchLimits begins with usual, or with most if usual is 0.
func newBatchLimits(usual, most int32) batchLimits {
	first := min(max(cmp.Or(usual, most), smallestBatchLimit), most)
	return batchLimits{usual: int64(first), most: int64(most), lowered: map[string]int64{}}
}

// recordBytes is at least what a record adds to a batch.
func recordBytes(r *kgo.Record) int64 {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return int64(size)
}

func (l batchLimits) of(topic string) int64 {
	if limit, lowered := l.lowered[topic]; lowered {
		return limit
	}
	return l.usual
}

// fits reports whether a record may share a batch.
func (l batchLimits) fits(r *kgo.Record) bool {
	limit := l.of(r.Topic)
	return limit >= smallestBatchLimit && batchOverhead+recordBytes(r) <= limit
}

// growFor raises a configured limit for a larger record, and reports whether the record now fits.
// Sending each such record alone would be slow, and Kafka's batch.size does not limit records.
func (l *batchLimits) growFor(r *kgo.Record) bool {
	needed := batchOverhead + recordBytes(r)
	if _, lowered := l.lowered[r.Topic]; lowered || needed > l.most {
		return false
	}
	l.usual = min(max(needed, 2*l.usual), l.most)
	return true
}

// halve lowers a topic's limit after it has refused a batch from among records of failedBytes.
func (l *batchLimits) halve(topic string, failedBytes int64) {
	l.lowered[topic] = min(l.of(topic), batchOverhead+failedBytes) / 2
}

// snapshot returns the current limits for a new client.
func (l batchLimits) snapshot() func(topic string) int32 {
	l.lowered = maps.Clone(l.lowered)
	return func(topic string) int32 { return int32(max(l.of(topic), smallestBatchLimit)) }
}
