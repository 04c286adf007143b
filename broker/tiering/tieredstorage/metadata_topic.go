package tieredstorage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"barnabas/broker/partition"
	"barnabas/broker/tiering"
	"barnabas/broker/tiering/tier"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

const lookupTimeout = 10 * time.Second

// lookupTopic reads a topic from ZooKeeper, after a sync.
func lookupTopic(ctx context.Context, zk *zkstate.Client, name string) (tiering.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, err := zk.One(ctx, zkstate.Sync(zkstate.TopicPath(name))); err != nil {
		return tiering.Topic{}, err
	}
	node, err := zk.One(ctx, zkstate.Get(zkstate.TopicPath(name)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return tiering.Topic{}, nil
	}
	if err != nil {
		return tiering.Topic{}, err
	}
	t, err := zkstate.DecodeTopicAssignment(node.Data)
	if err == nil && len(t.Partitions) == 0 {
		err = fmt.Errorf("the znode of topic %s has no partitions", name)
	}
	return tiering.Topic{ID: t.ID, Partitions: int32(len(t.Partitions))}, err
}

// asksToDelete reads a topic's id before and after its configs, which may otherwise be those of
// another topic with its name.
func asksToDelete(ctx context.Context, zk *zkstate.Client, p tier.Partition) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if t, err := lookupTopic(ctx, zk, p.Topic); err != nil || t.ID != p.TopicID {
		return false, err
	}
	overrides, _, err := zk.EntityConfig(ctx, zkstate.TopicEntity, p.Topic)
	if err != nil || !topicref.AsksToDeleteRemote(p.Topic, overrides) {
		return false, err
	}
	t, err := lookupTopic(ctx, zk, p.Topic)
	return err == nil && t.ID == p.TopicID, err
}

// TopicDefaults describes a topic that is about to be created.
type TopicDefaults struct {
	Partitions        int32
	ReplicationFactor int16
	Configs           map[string]string
}

// MetadataTopic describes a new __remote_log_metadata.
func MetadataTopic(v *config.Values, liveBrokers int, replicas []*partition.Partition) TopicDefaults {
	c, _ := v.RemoteMetadataTopic() // validated at startup
	if c.ReplicationFactor == 0 {
		// While brokers are down, the creation waits rather than make fewer replicas than the records have.
		factor := max(1, liveBrokers)
		for _, replica := range replicas {
			if log := replica.Log(); log != nil && log.Config().Tiered {
				factor = max(factor, len(replica.Status().Replicas))
			}
		}
		c.ReplicationFactor = int16(min(3, factor))
	}
	configs := maps.Clone(topicref.Lookup(topicref.RemoteMetadata).Overrides)
	configs["retention.ms"] = strconv.FormatInt(c.RetentionMs, 10)
	return TopicDefaults{Partitions: c.Partitions, ReplicationFactor: c.ReplicationFactor, Configs: configs}
}
