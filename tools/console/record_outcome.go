package console

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
)

// transactionReader is what marking the records of aborted transactions needs beyond Cluster.
type transactionReader interface {
	Aborted(ctx context.Context, leader int32, p plan.Partition, offsets []int64) (map[int64]bool, error)
}

// outcome is how a record's transaction ended.
type outcome int8

const (
	outcomeUnknown outcome = iota // also while the transaction, or an earlier one, is open
	outcomeCommitted
	outcomeAborted
)

func (o outcome) String() string {
	return [...]string{"transaction open or unknown", "committed", "aborted"}[o]
}

const outcomesTime = 5 * time.Second

// readOutcomes looks up the transactions of the records that are shown, rather than of all that a
// search reads, since it takes a second fetch. What it cannot read stays unknown.
func (c *Console) readOutcomes(ctx context.Context, t cluster.Topic, records []*kgo.Record) map[*kgo.Record]outcome {
	from, err := clusterAs[transactionReader](c)
	if err != nil {
		return nil
	}
	byPartition := map[int32][]*kgo.Record{}
	for _, r := range records {
		if r.Attrs.IsTransactional() && !r.Attrs.IsControl() {
			byPartition[r.Partition] = append(byPartition[r.Partition], r)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, outcomesTime)
	defer cancel()
	outcomes := map[*kgo.Record]outcome{}
	for _, p := range t.Partitions {
		var offsets []int64
		for _, r := range byPartition[p.ID] {
			offsets = append(offsets, r.Offset)
		}
		if len(offsets) == 0 || p.Unavailable() {
			continue
		}
		slices.Sort(offsets)
		aborted, _ := from.Aborted(ctx, p.Leader, plan.Partition{Topic: t.Name, ID: p.ID}, offsets)
		for _, r := range byPartition[p.ID] {
			if is, known := aborted[r.Offset]; is {
				outcomes[r] = outcomeAborted
			} else if known {
				outcomes[r] = outcomeCommitted
			}
		}
	}
	return outcomes
}
