package statetopic

import (
	"context"
	"errors"

	"barnabas/broker/metadata"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// The internal topics in which the coordinators keep their state.
const (
	Offsets      = topicref.Offsets
	Transactions = topicref.Transactions
)

// PartitionCounts knows how many partitions the internal topics have.
type PartitionCounts struct {
	values  *config.Values
	cluster *metadata.Cache
	atStart map[string]int32 // of the topics that existed at startup
}

// ReadPartitionCounts reads the partition counts of the internal topics at startup, as Kafka
// does. Reading them at the first request would be too late: partitions may have been added by
// then, or the metadata may list only some of them. If this broker used a different partition count
// than the others, it would map groups to partitions that do not hold their offsets.
func ReadPartitionCounts(ctx context.Context, zk *zkstate.Client, v *config.Values, cluster *metadata.Cache) (*PartitionCounts, error) {
	c := &PartitionCounts{values: v, cluster: cluster, atStart: map[string]int32{}}
	for _, internal := range topicref.CoordinatorTopics() {
		topic := internal.Name
		r, err := zk.One(ctx, zkstate.Get(zkstate.TopicPath(topic)))
		if errors.Is(err, zkstate.ErrNoNode) {
			continue
		}
		if err != nil {
			return nil, err
		}
		// A malformed znode is skipped, and does not fail the startup.
		if t, err := zkstate.DecodeTopicAssignment(r.Data); err == nil {
			c.atStart[topic] = int32(len(t.Partitions))
		}
	}
	return c, nil
}

// Offsets returns the partition count of the offsets topic, and whether the topic exists.
func (c *PartitionCounts) Offsets() (count int32, exists bool) {
	return c.of(Offsets)
}

// Transactions returns the partition count of the transaction topic, and whether the topic exists.
func (c *PartitionCounts) Transactions() (count int32, exists bool) {
	return c.of(Transactions)
}

// ShareState returns the partition count of the share groups' topic, and whether the topic exists.
func (c *PartitionCounts) ShareState() (count int32, exists bool) {
	return c.of(topicref.ShareState)
}

// of returns the partition count of an internal topic. If the topic does not
// exist yet, it returns the count that it would be created with.
func (c *PartitionCounts) of(topic string) (count int32, exists bool) {
	if count := c.atStart[topic]; count > 0 {
		return count, true
	}
	if t := c.cluster.Load().Topic(topic); t != nil && len(t.Partitions) > 0 {
		return int32(len(t.Partitions)), true
	}
	return topicref.Lookup(topic).Layout(c.values).Partitions, false
}
