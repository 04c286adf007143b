package records

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/plan"
)

// stableOffsets returns the last stable offsets that could be read, and why others are missing.
func (k *consumption) stableOffsets() (map[plan.Partition]int64, error) {
	listed, err := kadm.NewClient(k.Client).ListCommittedOffsets(k.Ctx, k.topic)
	found := map[plan.Partition]int64{}
	for id, o := range listed[k.topic] {
		if o.Err == nil {
			found[plan.Partition{Topic: k.topic, ID: id}] = o.Offset
		}
	}
	return found, cmp.Or(err, listed.Error())
}

// endAtStableOffsets makes --read-committed stop before the first open transaction.
func (k *consumption) endAtStableOffsets() error {
	if !k.Bool("read-committed") {
		return nil
	}
	stable, err := k.stableOffsets()
	for _, p := range k.parts {
		end, found := stable[p.partition]
		if !found {
			return fmt.Errorf("partition %v: %w", p.partition, cmp.Or[error](err, kerr.UnknownTopicOrPartition))
		}
		if end < p.end && !k.Bool("follow") {
			k.noteOnce("Partition %v is read only up to offset %d, where a transaction is still open.", p.partition, end)
		}
		p.end = min(p.end, end)
	}
	return nil
}

// withoutAborted removes the records of aborted transactions. It fails with a retriable error if
// an outcome is unknown, as on a new leader whose last stable offset is still behind.
func (k *consumption) withoutAborted(p *partitionCursor, records []*kgo.Record) ([]*kgo.Record, error) {
	var offsets []int64
	for _, r := range records {
		if r.Attrs.IsTransactional() && !r.Attrs.IsControl() {
			offsets = append(offsets, r.Offset)
		}
	}
	aborted, err := k.Cluster.Aborted(k.Ctx, p.leader, p.partition, offsets)
	if err == nil && len(aborted) < len(offsets) {
		err = kerr.OffsetNotAvailable
	}
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return aborted[r.Offset] }), err
}
