package group

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/coordinator/footprint"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/undelete"
)

// Join is [Core.Join] on the group's shard. It replies at once with INVALID_GROUP_ID,
// INVALID_SESSION_TIMEOUT, or the reason why this broker cannot coordinate the group.
func (c *Coordinator) Join(req *JoinRequest, reply func(JoinResult)) {
	refuse := func(err error) {
		reply(JoinResult{Err: err, Generation: NoGeneration, MemberID: req.MemberID})
	}
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) {
		if req.SessionTimeoutMs < c.cfg.MinSessionTimeoutMs || req.SessionTimeoutMs > c.cfg.MaxSessionTimeoutMs {
			refuse(kerr.InvalidSessionTimeout)
			return
		}
		before := core.extentOf(req.Group)
		core.Join(nowMs, req, reply)
		core.reportCreations(req.Group, before, req.Created)
	}, refuse)
}

// Sync is [Core.Sync] on the group's shard. While the group is loading it replies
// REBALANCE_IN_PROGRESS, which makes every client rejoin: the previous coordinator's rebalance is
// lost, and old clients mishandle COORDINATOR_LOAD_IN_PROGRESS here.
func (c *Coordinator) Sync(req *SyncRequest, reply func(SyncResult)) {
	refuse := func(err error) {
		if errors.Is(err, kerr.CoordinatorLoadInProgress) {
			err = kerr.RebalanceInProgress
		}
		reply(SyncResult{Err: err})
	}
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) { core.Sync(nowMs, req, reply) }, refuse)
}

// Heartbeat is [Core.Heartbeat] on the group's shard. While the group is loading, every heartbeat
// succeeds.
func (c *Coordinator) Heartbeat(req *HeartbeatRequest, reply func(error)) {
	refuse := func(err error) {
		if errors.Is(err, kerr.CoordinatorLoadInProgress) {
			err = nil
		}
		reply(err)
	}
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) { core.Heartbeat(nowMs, req, reply) }, refuse)
}

// Leave is [Core.Leave] on the group's shard.
func (c *Coordinator) Leave(req *LeaveRequest, reply func(LeaveResult)) {
	refuse := func(err error) { reply(LeaveResult{Err: err}) }
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) { core.Leave(nowMs, req, reply) }, refuse)
}

// Commit is [Core.Commit] on the group's shard. The empty group id is allowed.
func (c *Coordinator) Commit(req *CommitRequest, reply func(CommitResult)) {
	refuse := func(err error) {
		reply(CommitResult{Errs: slices.Repeat([]error{err}, len(req.Offsets))})
	}
	if req.Producer != nil && req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) {
		before := core.extentOf(req.Group)
		core.Commit(nowMs, req, reply)
		core.reportCreations(req.Group, before, req.Created)
	}, refuse)
}

// EndTransaction is [Core.EndTransaction] on one shard; partition is the one of the offsets
// topic that the marker was written to.
func (c *Coordinator) EndTransaction(partition int32, producerID int64, commit bool) {
	// A shard that is loading reads the marker from the log; applying it twice is harmless.
	c.Tell(partition, func(core *Core, _ int64) { core.EndTransaction(producerID, commit) })
}

// FetchOffsets is [Core.FetchOffsets] on the group's shard.
func (c *Coordinator) FetchOffsets(req *FetchOffsetsRequest, reply func(FetchOffsetsResult)) {
	// This precedes the queue. A partition that the metadata has now was passed to PartitionsAdded before.
	for _, tp := range req.Partitions {
		if c.cfg.LacksPartition != nil && c.cfg.LacksPartition(tp) {
			req.Unknown = append(req.Unknown, tp)
		}
	}
	c.DoAsConfirmedLeader(req.Group, func(core *Core, nowMs int64) { core.FetchOffsets(nowMs, req, reply) },
		func(err error) { reply(FetchOffsetsResult{Err: err}) })
}

// PartitionsAdded is [Core.PartitionsAdded] on every shard. One that is loading runs it before any request.
func (c *Coordinator) PartitionsAdded(partitions []topicref.TopicPartition) {
	c.Each(func(core *Core, nowMs int64) { core.PartitionsAdded(nowMs, partitions) })
}

// Describe is [Core.Describe] on the group's shard.
func (c *Coordinator) Describe(group string, reply func(Description)) {
	c.Do(group, func(core *Core, _ int64) {
		d := core.Describe(group)
		core.queueReply(func() { reply(d) })
	}, func(err error) { reply(Description{Err: err, Group: group}) })
}

// DeleteGroup is [Core.DeleteGroup] on the group's shard.
func (c *Coordinator) DeleteGroup(group string, reply func(error)) {
	c.doDeletion(group, func(core *Core, nowMs int64) { core.DeleteGroup(nowMs, group, reply) }, reply)
}

// DeleteOffsets is [Core.DeleteOffsets] on the group's shard.
func (c *Coordinator) DeleteOffsets(group string, partitions []topicref.TopicPartition, reply func(DeleteOffsetsResult)) {
	refuse := func(err error) { reply(DeleteOffsetsResult{Err: err}) }
	if group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.doDeletion(group, func(core *Core, nowMs int64) { core.DeleteOffsets(nowMs, group, partitions, reply) }, refuse)
}

// doDeletion refuses a deletion whose tombstones the log would refuse. The core would delete from memory
// first, and the group would then lack offsets that the next coordinator has again.
func (c *Coordinator) doDeletion(group string, do func(core *Core, nowMs int64), refuse func(error)) {
	unwritable := c.cfg.UnderMinISR != nil && c.cfg.UnderMinISR(c.PartitionFor(group))
	c.Do(group, func(core *Core, nowMs int64) {
		if unwritable && core.groups[group] != nil {
			core.queueReply(func() { refuse(kerr.CoordinatorNotAvailable) })
			return
		}
		do(core, nowMs)
	}, refuse)
}

// TopicsDeleted removes the committed offsets of deleted partitions.
func (c *Coordinator) TopicsDeleted(partitions []topicref.TopicPartition) {
	c.Each(func(core *Core, nowMs int64) { core.TopicsDeleted(nowMs, partitions) })
}

// TakeOffsets is TopicsDeleted, and passes the offsets that each shard removes to taken, by topic.
// The shard writes their tombstones when taken has returned.
func (c *Coordinator) TakeOffsets(partitions []topicref.TopicPartition, taken func(offsetsPartition int32, byTopic map[string][]undelete.Offset)) {
	c.EachPartition(func(partition int32, core *Core, nowMs int64) { taken(partition, core.takeOffsets(nowMs, partitions)) })
}

// Led returns the partitions of the offsets topic whose groups are coordinated here, in order.
func (c *Coordinator) Led() []int32 { return c.shell.Led() }

// List replies with the groups coordinated here, sorted by name. The error is
// COORDINATOR_LOAD_IN_PROGRESS if the list may be incomplete.
func (c *Coordinator) List(reply func([]Listed, error)) {
	coordinator.Collect(c.shell, func(core *Core, _ int64) []Listed { return core.listUnordered() }, func(all []Listed, err error) {
		sortListed(all)
		reply(all, err)
	})
}

// PartitionsInUse returns the partition count by which this broker assigns groups.
func (c *Coordinator) PartitionsInUse() int32 { return c.shell.PartitionsInUse() }

// Misplaced returns the groups with offsets that are stored in another partition than the one which
// they get among the given number.
func (c *Coordinator) Misplaced(ctx context.Context, partitions int32) ([]coordinator.Stored, error) {
	return c.shell.Misplaced(ctx, partitions, func(core *Core) iter.Seq[string] {
		return func(yield func(string) bool) {
			for name, g := range core.groups {
				if (g.hasOffsets() || g.isShare()) && !yield(name) {
					return
				}
			}
		}
	})
}

// Footprint returns the counts and sizes of the groups in the partitions that are loaded. It fails
// if ctx ends before all of these have responded.
func (c *Coordinator) Footprint(ctx context.Context) (total footprint.Groups, err error) {
	reply := make(chan []footprint.Groups, 1)
	coordinator.Collect(c.shell,
		func(core *Core, _ int64) []footprint.Groups { return []footprint.Groups{core.footprint()} },
		func(all []footprint.Groups, _ error) { reply <- all })
	select {
	case all := <-reply:
		for i := range all {
			total.Add(&all[i], 1)
		}
		return total, nil
	case <-ctx.Done():
		return total, ctx.Err()
	}
}

// ConsumerHeartbeat handles a heartbeat of the consumer protocol, which has to be enabled.
func (c *Coordinator) ConsumerHeartbeat(req *consumergroup.Request, reply func(consumergroup.Response)) {
	refuse := func(err error) { reply(consumergroup.Response{Err: err}) }
	if err := req.Validate(&c.cfg.Core.Consumer.Config); err != nil {
		refuse(err)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) {
		before := core.extentOf(req.Group)
		core.consumerHeartbeat(nowMs, req, reply)
		core.reportCreations(req.Group, before, req.Created)
	}, refuse)
}

// ConsumerDescribe describes a group of the consumer protocol; any other is GROUP_ID_NOT_FOUND.
func (c *Coordinator) ConsumerDescribe(name string, reply func(consumergroup.Description, error)) {
	refuse := func(err error) { reply(consumergroup.Description{}, err) }
	if name == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.Do(name, func(core *Core, _ int64) {
		switch g := core.groups[name]; {
		case g == nil:
			refuse(refusal.New(kerr.GroupIDNotFound, "Group %s not found.", name))
		case g.consumer == nil, g.isShare():
			refuse(refusal.New(kerr.GroupIDNotFound, "Group %s is not a consumer group.", name))
		default:
			d := g.consumer.Describe()
			core.queueReply(func() { reply(d, nil) })
		}
	}, refuse)
}
