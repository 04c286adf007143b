package topic

import (
	"context"
	"sync"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

// offsetsInTime leaves out the offsets of a leader that hangs, so that the command has time left to
// report that. failed has the errors of the log end offsets.
func offsetsInTime(c *command.Call, partitions []plan.Partition) (starts, ends map[plan.Partition]int64, failed map[plan.Partition]error) {
	ctx, cancel := context.WithTimeout(c.Ctx, c.Duration("timeout")/4)
	defer cancel()
	var lookups sync.WaitGroup // their only error is that of the context
	lookups.Go(func() { starts, _, _ = c.Cluster.Offsets(ctx, partitions, cluster.Earliest) })
	lookups.Go(func() { ends, failed, _ = c.Cluster.Offsets(ctx, partitions, cluster.Latest) })
	lookups.Wait()
	return starts, ends, failed
}

// missingOffsets names the partitions that are offline or whose leader does not respond, or returns nil.
func missingOffsets(topics []cluster.Topic, failed map[plan.Partition]error) *string {
	var missing []string
	for _, t := range topics {
		for _, p := range t.Partitions {
			key := plan.Partition{Topic: t.Name, ID: p.ID}
			if err := failed[key]; err != nil && (p.Unavailable() || cluster.IsUnreachable(err)) {
				missing = append(missing, key.String())
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return output.Textf("no leader has returned the offsets of %s", phrase.FirstFew(missing, 10))
}
