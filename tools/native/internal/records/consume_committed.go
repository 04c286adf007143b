package records

import (
	"fmt"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// openTransactionNoteAfter is how long --follow waits for a transaction before it says so. Most
// transactions end much sooner.
const openTransactionNoteAfter = 10 * time.Second

func (k *consumption) allPartitions() (all []plan.Partition) {
	for _, p := range k.parts {
		all = append(all, p.partition)
	}
	return all
}

// endAtStableOffsets makes --read-committed stop before the first open transaction.
func (k *consumption) endAtStableOffsets() error {
	if !k.Bool("read-committed") {
		return nil
	}
	stable, failed, err := k.Cluster.StableOffsets(k.Ctx, k.allPartitions())
	if err != nil {
		return err
	}
	for _, p := range k.parts {
		end, found := stable[p.partition]
		if err := failed[p.partition]; err != nil && k.incomplete == nil {
			return fmt.Errorf("partition %v: %w", p.partition, err)
		}
		if !found || end >= p.end {
			continue
		}
		if p.at < p.end && !k.Bool("follow") {
			k.noteOpenTransaction(p.partition, end)
		}
		p.end = end
	}
	return nil
}

func (k *consumption) noteOpenTransaction(p plan.Partition, offset int64) {
	k.noteOnce("Partition %v is read only up to offset %d, where a transaction is still open. --read-committed=false reads past it.", p, offset)
}

// followEnds returns the offsets up to which --follow can read now, without those that are unknown.
func (k *consumption) followEnds(now time.Time) map[plan.Partition]int64 {
	highWatermarks := func() map[plan.Partition]int64 {
		found, _, _ := k.Cluster.Offsets(k.Ctx, k.allPartitions(), cluster.Latest)
		return found
	}
	if !k.Bool("read-committed") {
		return highWatermarks()
	}
	stable, _, _ := k.Cluster.StableOffsets(k.Ctx, k.allPartitions())
	if now.Sub(k.sampledAt) < openTransactionNoteAfter {
		return stable
	}
	for _, p := range k.parts {
		if end, found := stable[p.partition]; found && end < k.sampledEnds[p.partition] {
			k.noteOpenTransaction(p.partition, end)
		}
	}
	k.sampledAt = now
	k.sampledEnds = highWatermarks()
	return stable
}
