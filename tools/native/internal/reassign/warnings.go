package reassign

import (
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// topicStates describes the topics of partitions for a warning. A reassignment does not need
// DescribeConfigs, so min.insync.replicas may be unknown.
func topicStates(c *command.Call, partitions plan.Assignment) []cluster.Topic {
	ctx, cancel := warning.Bounded(c.Ctx)
	defer cancel()
	topics, err := c.Cluster.Topics(ctx, reassignment.Topics(partitions))
	if err != nil {
		topics, _ = c.Cluster.AllTopics(ctx)
	}
	return topics
}

func ReplicaWarnings(c *command.Call, w *cluster.World, targets plan.Assignment) warning.List {
	return warning.Replicas(w, targets, topicStates(c, w.Placement().Changes(targets)))
}
