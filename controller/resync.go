package controller

import (
	"errors"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

// After a reconnect within the session, watches may stay silent about what changed during the gap.
// The core therefore reads every watched node again and acts on the differences, as it would for a
// watch. Where nothing changed, nothing is written and no broker gets a request.

// topicsPerResyncBatch is the number of topic znodes that one compareTopics event checks after a
// reconnect. Other events are handled between these batches.
const topicsPerResyncBatch = 10_000

// compareTopics is the event that checks the next batch of topics, in name order, for znode changes
// since they were last read.
type compareTopics struct{ after string }

func (compareTopics) event() {}

// resync queues a read of every watched znode, the most urgent first.
func (c *Core) resync() {
	c.enqueue(look{zkstate.ControllerPath})
	c.rereadLiveness()
	if c.cluster == nil {
		return
	}
	c.enqueue(look{zkstate.BrokerIDsPath})
	for _, id := range c.cluster.registered() {
		c.enqueue(look{zkstate.BrokerIDPath(id)})
	}
	for _, path := range []string{
		zkstate.LogDirEventNotificationPath, zkstate.ISRChangeNotificationPath, zkstate.TopicsPath,
		zkstate.DeleteTopicsPath, zkstate.ReassignPartitionsPath, zkstate.PreferredReplicaElectionPath,
	} {
		c.enqueue(look{path})
	}
	if len(c.cluster.topicsWithLosses) > 0 {
		c.enqueue(look{losses.Root})
	}
	c.enqueue(look{mirrorstate.TopicsRoot})
	for _, name := range lists.SortedKeys(c.cluster.mirrored) {
		c.enqueue(look{mirrorstate.TopicPath(name)})
	}
	if !c.cfg.IBP.alterPartition() {
		c.cluster.markDue(completeIfCaughtUp, c.cluster.reassigningPartitions()...)
	}
	c.enqueue(compareTopics{})
}

// resyncTopicsAfter checks the next batch of topics, those whose names sort after the given one,
// for znodes that changed without a watch firing. Its reads set no watch, so that they can be
// batched; the watches that are already registered on this connection report all later changes.
func (c *Core) resyncTopicsAfter(after string) error {
	names := lists.SortedKeys(c.cluster.topics)
	at, found := slices.BinarySearch(names, after)
	if found {
		at++
	}
	names = names[at:]
	more := len(names) > topicsPerResyncBatch
	names = names[:min(len(names), topicsPerResyncBatch)]
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Get(zkstate.TopicPath(name))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return err
	}
	for i, r := range results {
		switch {
		case errors.Is(r.Err, zkstate.ErrNoNode):
			c.enqueue(look{zkstate.TopicsPath})
		case r.Err != nil || r.Stat.Mzxid != c.cluster.topics[names[i]].zxidsAtLastRead.mzxid:
			c.enqueue(look{ops[i].Path})
		}
	}
	if more {
		c.enqueue(compareTopics{after: names[len(names)-1]})
	}
	return nil
}
