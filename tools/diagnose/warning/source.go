package warning

import (
	"context"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Source is what the checks read of a cluster. *cluster.Cluster implements it.
type Source interface {
	TopicConfig(ctx context.Context, topic string) ([]cluster.DescribedSetting, error)
	BrokerConfig(ctx context.Context, id int32) ([]cluster.DescribedSetting, error)
	Offsets(ctx context.Context, partitions []plan.Partition, at int64) (map[plan.Partition]int64, map[plan.Partition]error, error)
	World(ctx context.Context) (*cluster.World, error)
	Groups(ctx context.Context) ([]cluster.ListedGroup, error)
	DeletionWarnings(ctx context.Context, deletions []cluster.RecordDeletion) []string
}

// Bounded limits the reading for a check, so that a hung broker leaves time for the change itself.
func Bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := 5 * time.Second
	if deadline, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(deadline)/4)
	}
	return context.WithTimeout(ctx, limit)
}
