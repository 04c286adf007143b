package dynconfig

import (
	"context"
	"errors"

	"barnabas/config"
	"barnabas/zkstate"
)

// RecordRetentions returns how many milliseconds each topic keeps all its records: -1 for no limit, and 0
// for a topic that is compacted or does not exist. It leaves out the topics that it cannot read.
//
// It reads ZooKeeper, since the cached overrides are current only for the topics that have a log here.
func (m *Manager) RecordRetentions(ctx context.Context, topics []string) map[string]int64 {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	// The connected server may not have the latest change yet.
	if _, err := m.zk.One(ctx, zkstate.Sync(zkstate.TopicsPath)); err != nil {
		return nil
	}
	ops := make([]zkstate.Op, 0, 2*len(topics))
	for _, topic := range topics {
		ops = append(ops, zkstate.Exists(zkstate.TopicPath(topic)), zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, topic)))
	}
	results, err := m.zk.Do(ctx, ops)
	if err != nil {
		return nil
	}
	values, retentions := m.Values(), map[string]int64{}
	for i, topic := range topics {
		exists, stored := results[2*i], results[2*i+1]
		switch {
		case errors.Is(exists.Err, zkstate.ErrNoNode):
			retentions[topic] = 0
		case errors.Is(stored.Err, zkstate.ErrNoNode):
			retentions[topic] = recordRetention(values, topic, nil)
		case stored.Err == nil:
			retentions[topic] = -1 // if the znode is malformed, any retention may be in effect
			if overrides, err := zkstate.DecodeEntityConfig(stored.Data); err == nil {
				retentions[topic] = recordRetention(values, topic, overrides)
			}
		}
	}
	return retentions
}

func recordRetention(broker *config.Values, topic string, overrides map[string]string) int64 {
	switch c := logConfig(broker, topic, overrides); {
	case c.CleanupCompact:
		return 0
	case !c.CleanupDelete || c.RetentionMs < 0:
		return -1
	default:
		return c.RetentionMs
	}
}
