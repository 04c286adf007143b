package partitions

import (
	"fmt"

	"barnabas/internal/storage/record"
	"barnabas/tools/plan"
)

// replicaChunk is one replica's data from an offset on. It is empty if the broker did not respond.
type replicaChunk struct {
	replica       int32
	highWatermark int64
	logStart      int64
	batches       []byte
}

// next is the next batch that is whole and below the high watermark. The rest is left for the next
// round.
func (p *replicaChunk) next() (record.Batch, bool) {
	b, rest, err := record.Next(p.batches)
	if err != nil || len(b) == 0 || b.LastOffset() >= p.highWatermark {
		return nil, false
	}
	p.batches = rest
	return b, true
}

// compareReplicas compares replicas batch by batch, as far as all have data, and returns the offset
// reached and the differences. A checksum mismatch is reported and skipped. An offset mismatch is
// fatal. If the log start offset has advanced, comparison resumes where all replicas have data.
func compareReplicas(p plan.Partition, from int64, held []replicaChunk) (next int64, differences []string, fatal bool) {
	next = from
	for _, h := range held {
		next = max(next, h.logStart)
	}
	if next > from {
		return next, nil, false
	}
	for {
		batches := make([]record.Batch, len(held))
		for i := range held {
			b, ok := held[i].next()
			if !ok {
				return next, differences, false
			}
			batches[i] = b
		}
		first := batches[0]
		for i, b := range batches[1:] {
			replica := held[i+1].replica
			if b.LastOffset() != first.LastOffset() {
				return next, append(differences,
					fmt.Sprintf("partition %v: replica %d's offset %d doesn't match replica %d's offset %d",
						p, held[0].replica, first.LastOffset(), replica, b.LastOffset())), true
			}
			if b.CRC() != first.CRC() {
				differences = append(differences, fmt.Sprintf("partition %v has unmatched checksum at offset %d; "+
					"replica %d's checksum %d; replica %d's checksum %d", p, b.LastOffset(), held[0].replica, first.CRC(),
					replica, b.CRC()))
			}
		}
		next = first.LastOffset() + 1
	}
}
