package records

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/plan"
)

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
func readOutcomes(ctx context.Context, c *core.Console, t cluster.Topic, records []*kgo.Record) map[*kgo.Record]outcome {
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
		aborted, _ := c.Cluster.Aborted(ctx, p.Leader, plan.Partition{Topic: t.Name, ID: p.ID}, offsets)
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
