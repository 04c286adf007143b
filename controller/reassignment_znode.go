package controller

import (
	"bytes"
	"errors"
	"slices"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// This file handles the reassignments in /admin/reassign_partitions, which kafka-reassign-partitions
// writes with --zookeeper. An entry stays there until it is complete or rejected.

// reassignNode is the content of the znode at the controller's last read or write. Each batch reads
// the znode again, and decodes it only if it has changed.
type reassignNode struct {
	data []byte
	plan reassignmentPlan
}

// reassignmentNodeChanged sets a watch on the znode, and queues its entries that are not running.
func (c *Core) reassignmentNodeChanged() error {
	wanted, stat, err := c.readReassignNode(true)
	if err != nil || stat == nil {
		return err
	}
	if len(wanted) == 0 {
		return c.removeFromReassignNode(wanted.has)
	}
	waiting := slices.DeleteFunc(sortedPartitions(wanted), func(tp topicref.TopicPartition) bool { return c.isRunning(tp, wanted[tp]) })
	backlog := &c.cluster.backlog
	switch at := slices.IndexFunc(backlog.requests, func(r *reassignmentRequest) bool { return r.api == nil }); {
	case at >= 0:
		backlog.requests[at].remaining = waiting
	case len(waiting) > 0:
		return c.queueReassignmentRequest(&reassignmentRequest{remaining: waiting})
	}
	return nil
}

// isRunning reports whether an entry of the znode is valid and has been started. The znode changes
// whenever another entry is removed, which must not start this one again.
func (c *Core) isRunning(tp topicref.TopicPartition, target []int32) bool {
	p := c.cluster.partition(tp)
	return c.checkTargetReplicas(tp, target, false) == nil && p.reassigning && p.assignment.equal(p.assignment.reassignTo(target))
}

// startFromNode starts one batch of the znode's entries. It reads the znode again, since an entry
// may have been changed or removed while it waited. Invalid entries are logged and removed.
func (c *Core) startFromNode(tps []topicref.TopicPartition) error {
	wanted, _, err := c.readReassignNode(false)
	if err != nil {
		return err
	}
	if err := c.discoverPartitions(tps); err != nil {
		return err
	}
	rejected := reassignmentPlan{}
	reject := func(tp topicref.TopicPartition, why *partitionError) {
		c.logf(LogWarn, "Rejected the reassignment of partition %s to replicas %s in %s: %s", tp, lists.Join(wanted[tp]),
			zkstate.ReassignPartitionsPath, why.text)
		rejected[tp] = wanted[tp]
	}
	var b reassignmentBatch
	for _, tp := range tps {
		target, listed := wanted[tp]
		if !listed || c.isRunning(tp, target) {
			continue
		}
		if refused := c.checkTargetReplicas(tp, target, false); refused != nil {
			reject(tp, refused)
			continue
		}
		if c.cluster.backlog.cancellationOf(tp) != nil {
			continue // the cancellation removes the entry
		}
		p := c.cluster.partition(tp)
		b = append(b, newReassignment(tp, p, p.assignment.reassignTo(target)))
	}
	if err := c.runBatch(b); err != nil {
		return err
	}
	for _, r := range b {
		if refused := c.refusalOf(r); refused != nil {
			reject(r.tp, refused)
		}
	}
	if err := c.noteOperatorReassignments(b); err != nil {
		return err
	}
	if len(rejected) == 0 {
		return nil
	}
	return c.removeFromReassignNode(rejected.has)
}

// discoverPartitions reloads the topics of unknown partitions, so that a reassignment is not
// rejected for a partition that was just created. After a reconnect, watches do not fire in the
// order of the changes.
func (c *Core) discoverPartitions(tps []topicref.TopicPartition) error {
	if slices.ContainsFunc(tps, func(tp topicref.TopicPartition) bool { return c.cluster.topics[tp.Topic] == nil }) {
		if err := c.topicsChanged(); err != nil {
			return err
		}
	}
	grown := map[string]bool{}
	for _, tp := range tps {
		if c.cluster.topics[tp.Topic] != nil && c.cluster.partition(tp) == nil {
			grown[tp.Topic] = true
		}
	}
	return c.partitionsChanged(lists.SortedKeys(grown)...)
}

// readReassignNode returns the target replicas in /admin/reassign_partitions, which the caller must
// not change. stat is nil if the znode does not exist. An invalid znode counts as empty.
func (c *Core) readReassignNode(watch bool) (wanted reassignmentPlan, stat *zkstate.Stat, err error) {
	if watch {
		if _, err := c.zk.Read(zkstate.Exists(zkstate.ReassignPartitionsPath).Watched()); err != nil {
			return nil, nil, err
		}
	}
	results, err := c.zk.Read(zkstate.Get(zkstate.ReassignPartitionsPath))
	if err != nil {
		return nil, nil, err
	}
	last := &c.cluster.reassignNode
	switch {
	case errors.Is(results[0].Err, zkstate.ErrNoNode):
		*last = reassignNode{}
		return nil, nil, nil
	case results[0].Err != nil:
		return nil, nil, results[0].Err
	case last.plan == nil || !bytes.Equal(last.data, results[0].Data):
		*last = reassignNode{data: results[0].Data, plan: c.decodePlan(results[0].Data)}
	}
	return last.plan, &results[0].Stat, nil
}

func (c *Core) decodePlan(data []byte) reassignmentPlan {
	plan := reassignmentPlan{}
	entries, err := zkstate.DecodeReassignments(data)
	if err != nil {
		c.logf(LogError, "Removing %s, which is invalid: %v", zkstate.ReassignPartitionsPath, err)
		return plan
	}
	for _, r := range entries {
		plan[r.TopicPartition] = r.Replicas
	}
	return plan
}

// removeFromReassignNode takes entries out of /admin/reassign_partitions, and the node itself when
// nothing remains. It writes at the version that it read, so a plan written meanwhile is not lost.
func (c *Core) removeFromReassignNode(remove func(topicref.TopicPartition, []int32) bool) error {
	const path = zkstate.ReassignPartitionsPath
	for {
		wanted, stat, err := c.readReassignNode(false)
		if err != nil || stat == nil {
			return err
		}
		var kept []zkstate.Reassignment
		left := reassignmentPlan{}
		for _, tp := range sortedPartitions(wanted) {
			if !remove(tp, wanted[tp]) {
				kept = append(kept, zkstate.Reassignment{TopicPartition: tp, Replicas: wanted[tp]})
				left[tp] = wanted[tp]
			}
		}
		op := zkstate.Delete(path, stat.Version)
		if len(kept) > 0 {
			if len(kept) == len(wanted) {
				return nil
			}
			op = zkstate.Set(path, zkstate.EncodeReassignments(kept), stat.Version)
		}
		results, err := c.zk.WriteOnce(op)
		switch {
		case err != nil:
			return err
		case zkio.NeedsReread(results[0].Err):
			continue
		case results[0].Err != nil:
			c.logf(LogError, "Cannot update %s: %v", path, results[0].Err)
			return nil
		}
		c.cluster.reassignNode = reassignNode{data: op.Data, plan: left}
		if len(kept) == 0 {
			// A tool may already have written the next reassignment, so read the znode again and
			// set a watch.
			c.enqueue(look{path})
		}
		return nil
	}
}
