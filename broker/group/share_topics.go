package group

// The delivery state of a deleted topic stays under its id, where an undelete finds it. The group
// records the deletion, since a topic's absence is no evidence of one.

import (
	"context"
	"iter"
	"slices"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
)

func (c *Core) sharedTopics() iter.Seq2[*group, consumergroup.SharedTopic] {
	return func(yield func(*group, consumergroup.SharedTopic) bool) {
		for _, g := range c.sortedGroups((*group).isShare) {
			for _, t := range g.consumer.SharedTopics() {
				if !yield(g, t) {
					return
				}
			}
		}
	}
}

// SharePartitions returns the sorted keys of the share groups that are coordinated here, or only
// those of deleted topics. With an error, some may be missing.
func (c *Coordinator) SharePartitions(ctx context.Context, onlyDeleted bool) ([]sharestate.Key, error) {
	var all []sharestate.Key
	done := make(chan error, 1)
	coordinator.Collect(c.shell, func(core *Core, _ int64) (keys []sharestate.Key) {
		for g, t := range core.sharedTopics() {
			for _, index := range t.Partitions() {
				if t.Deleted || !onlyDeleted {
					keys = append(keys, sharestate.Key{Group: g.name, TopicID: t.ID, Partition: index})
				}
			}
		}
		return keys
	}, func(keys []sharestate.Key, err error) {
		all = keys
		done <- err
	})
	select {
	case err := <-done:
		slices.SortFunc(all, sharestate.Key.Compare)
		return all, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// MarkSharedTopics records, by topic id, whether topics are deleted.
func (c *Coordinator) MarkSharedTopics(deleted map[string]bool) {
	if c.cfg.Core.Share == nil {
		return
	}
	c.Each(func(core *Core, nowMs int64) {
		for g, t := range core.sharedTopics() {
			if mark, named := deleted[topicref.TopicID(t.ID).String()]; named {
				core.submit(nowMs, g, consumerEvent{run: func(int64) { g.consumer.SetDeleted(t.ID, mark) }, done: func(error) {}})
			}
		}
	})
}

// PurgeSharedTopics deletes the delivery state of deleted topics that can no longer come back, also
// in groups with members. After a failure, SharePartitions still returns them.
func (c *Coordinator) PurgeSharedTopics(ids map[string]bool) {
	c.Each(func(core *Core, _ int64) {
		for g, t := range core.sharedTopics() {
			if t.Deleted && ids[topicref.TopicID(t.ID).String()] {
				core.purgeSharedTopic(g, t)
			}
		}
	})
}

func (c *Core) purgeSharedTopic(g *group, t consumergroup.SharedTopic) {
	var ops []sharestate.Operation
	for _, index := range t.Partitions() {
		ops = append(ops, sharestate.Operation{Action: sharestate.Delete, Key: sharestate.Key{Group: g.name, TopicID: t.ID, Partition: index}})
	}
	c.replaceStates(g, ops, nil, func(nowMs int64, err error) {
		if err == nil {
			c.logf("%s: removed the delivery state of the deleted topic %s (id %s)", g.consumer, t.Name, topicref.TopicID(t.ID))
			c.submit(nowMs, g, consumerEvent{run: func(int64) { g.consumer.ForgetTopic(t.ID) }, done: func(error) {}})
		}
	})
}
