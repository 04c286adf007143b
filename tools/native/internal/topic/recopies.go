package topic

import (
	"context"

	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
)

// recopiesInTime waits only briefly, since a replica may be outside the ISR because its broker hangs.
func recopiesInTime(c *command.Call, topics []cluster.Topic) []cluster.Recopy {
	ctx, cancel := context.WithTimeout(c.Ctx, c.Duration("timeout")/16)
	defer cancel()
	return c.Cluster.Recopies(ctx, topics)
}
