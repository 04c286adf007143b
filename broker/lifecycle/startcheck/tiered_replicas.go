package startcheck

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// RefuseTieredReplicas fails the startup, before any file is changed, if a log directory has a
// replica of a tiered topic. Loading that log would raise its start offset to the first local
// segment.
func RefuseTieredReplicas(ctx context.Context, zk *zkstate.Client, brokerID int32, logDirs, tieredTopics []string) error {
	var refused []string
	stored := storedPartitions(logDirs, tieredTopics)
	err := zk.RetryOnSessionLoss(ctx, "checking for replicas of tiered topics", func() error {
		refused = nil
		for topic, partitions := range stored {
			assigned, err := isAssigned(ctx, zk, brokerID, topic, partitions)
			if err != nil {
				return err
			}
			if assigned {
				refused = append(refused, topic)
			}
		}
		return nil
	})
	if err != nil || len(refused) == 0 {
		return err
	}
	slices.Sort(refused)
	return fmt.Errorf("log.dirs has replicas of topics with remote.storage.enable=true (%s), but tiered storage is disabled: "+
		"the broker would serve only their local records. "+
		"Set remote.log.storage.system.enable=true and the cluster's rsm.config.* keys, or delete the topics",
		strings.Join(refused, ", "))
}

// storedPartitions lists, for each of the given topics, the partitions that have a log in dirs. An
// unreadable directory is skipped; the log manager takes it offline.
func storedPartitions(dirs, topics []string) map[string][]int32 {
	if len(topics) == 0 {
		return nil
	}
	stored := map[string][]int32{}
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if tp, _, ok := commitlog.PartitionOfDir(e.Name()); ok && slices.Contains(topics, tp.Topic) {
				stored[tp.Topic] = append(stored[tp.Topic], tp.Partition)
			}
		}
	}
	return stored
}

// isAssigned reports whether one of the partitions is assigned to this broker. A topic that is
// being deleted does not count, since its deletion waits for this broker.
func isAssigned(ctx context.Context, zk *zkstate.Client, brokerID int32, topic string, partitions []int32) (bool, error) {
	if _, err := zk.One(ctx, zkstate.Exists(zkstate.DeleteTopicPath(topic))); !errors.Is(err, zkstate.ErrNoNode) {
		return false, err
	}
	node, err := zk.One(ctx, zkstate.Get(zkstate.TopicPath(topic)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	assignment, err := zkstate.DecodeTopicAssignment(node.Data)
	if err != nil {
		return false, fmt.Errorf("tiered topic %s: %w", topic, err)
	}
	return slices.ContainsFunc(partitions, func(p int32) bool {
		return slices.Contains(assignment.Partitions[p].Replicas, brokerID)
	}), nil
}
