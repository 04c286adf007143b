package undeleting

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// PurgeShareState removes, until ctx ends, what share groups have of the deleted topics that can no
// longer be undeleted.
func (n *Notes) PurgeShareState(ctx context.Context, groups *group.Coordinator, cluster *metadata.Cache, interval time.Duration) {
	for {
		if !wait.For(ctx, interval) {
			return
		}
		keys, _ := groups.SharePartitions(ctx, true) // the next round finds the rest
		if len(keys) == 0 {
			continue
		}
		deleted := map[string]bool{}
		for _, key := range keys {
			deleted[topicref.TopicID(key.TopicID).String()] = cluster.Load().TopicByID(key.TopicID) == nil
		}
		groups.MarkSharedTopics(maps.Clone(deleted))
		// An undelete creates the topic before it removes the record, and a deletion does the reverse.
		if err := cmp.Or(n.dropKept(ctx, deleted), n.dropExisting(ctx, deleted), n.dropKept(ctx, deleted)); err == nil {
			groups.PurgeSharedTopics(deleted)
		} else if ctx.Err() == nil {
			n.log.WithError(err).Warn("Could not check which deleted topics are kept; share groups keep their delivery state for now")
		}
	}
}

// dropKept removes the ids that have an undelete.Record.
func (n *Notes) dropKept(ctx context.Context, ids map[string]bool) error {
	if _, err := n.zk.One(ctx, zkstate.Sync(zkstate.TopicsPath)); err != nil {
		return err
	}
	kept, err := n.zk.One(ctx, zkstate.Children(undelete.Root))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil
	}
	for _, id := range kept.Children {
		delete(ids, id)
	}
	return err
}

// dropExisting removes the ids that a topic of any name has in ZooKeeper.
func (n *Notes) dropExisting(ctx context.Context, ids map[string]bool) error {
	if len(ids) == 0 {
		return nil
	}
	listed, err := n.zk.One(ctx, zkstate.Children(zkstate.TopicsPath))
	if err != nil {
		return err
	}
	var reads []zkstate.Op
	for _, name := range listed.Children {
		reads = append(reads, zkstate.Get(zkstate.TopicPath(name)))
	}
	results, err := n.zk.Do(ctx, reads)
	for _, r := range slices.DeleteFunc(results, func(r zkstate.Result) bool { return errors.Is(r.Err, zkstate.ErrNoNode) }) {
		t, malformed := zkstate.DecodeTopicAssignment(r.Data)
		err = cmp.Or(err, r.Err, malformed)
		delete(ids, t.ID.String())
	}
	return err
}
