package controller

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// This file deletes topics. A deletion is requested by creating /admin/delete_topics/NAME. The
// controller sends UpdateMetadata with leader -2 to every broker, and StopReplica with the delete
// flag to the replicas. It removes the topic's znodes when every replica is deleted and every
// broker has acknowledged the metadata. An offline replica, a running reassignment, a failed
// StopReplica or an unusable state znode pauses the deletion (the topic is "ineligible") until the
// cause is gone. The request stays in ZooKeeper, so the next controller continues it.

// deletionRetry is the delay before a deletion is retried after a live broker failed to delete a
// replica.
const deletionRetry = 10 * time.Second

// deletionsPerMulti is the most topics whose znodes are removed together.
const deletionsPerMulti = 100

// deletionsRequested handles new children of /admin/delete_topics.
func (c *Core) deletionsRequested() error {
	names, err := c.children(zkstate.DeleteTopicsPath)
	if err != nil {
		return err
	}
	if err := c.queueDeletions(names); err != nil {
		return err
	}
	return c.resumeDeletions()
}

// queueDeletions queues topics for deletion. It removes the requests for topics that do not exist,
// and all requests if delete.topic.enable is false.
func (c *Core) queueDeletions(names []string) error {
	var unknown, refused []string
	for _, name := range names {
		t := c.cluster.topics[name]
		switch {
		case t == nil:
			unknown = append(unknown, name)
		case !c.cfg.DeleteTopics:
			c.logf(LogWarn, "Not deleting topic %s: delete.topic.enable is false", name)
			refused = append(refused, name)
		case !t.queuedForDeletion:
			t.queuedForDeletion = true
			t.deletionIneligible = c.anyReassigning(t)
			t.beingDeleted = !t.deletionIneligible
		}
	}
	missing, err := c.missingTopics(unknown)
	if err != nil {
		return err
	}
	return c.dropDeletionRequests(append(refused, missing...))
}

// dropDeletionRequests deletes the znodes of deletion requests that will not be carried out. After
// a lost ZooKeeper response it rereads them, since a znode of the same name may be a new request.
func (c *Core) dropDeletionRequests(names []string) error {
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Delete(zkstate.DeleteTopicPath(name), zkstate.AnyVersion)
	}
	results, err := c.zk.WriteOnce(ops...)
	if err != nil {
		return err
	}
	for i, r := range results {
		switch {
		case errors.Is(r.Err, zkstate.ErrConnectionLoss):
			c.enqueue(look{zkstate.DeleteTopicsPath})
		case r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode):
			c.logf(LogWarn, "Cannot remove %s: %v", ops[i].Path, r.Err)
		}
	}
	return nil
}

// missingTopics takes the topics that are requested for deletion but unknown to the controller, and
// returns those that have no znode. If such a topic has an invalid znode, no replicas are known, so
// its znodes are removed at once. If it has a valid znode, it was created after the topic list was
// read, so that list and the deletion requests are read again.
func (c *Core) missingTopics(unknown []string) ([]string, error) {
	ops := make([]zkstate.Op, len(unknown))
	for i, name := range unknown {
		ops[i] = zkstate.Exists(zkstate.TopicPath(name))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	var missing []string
	for i, name := range unknown {
		switch {
		case errors.Is(results[i].Err, zkstate.ErrNoNode):
			c.logf(LogWarn, "Cannot delete topic %s: it does not exist", name)
			missing = append(missing, name)
		case c.cluster.unreadableTopics[name] && !c.cfg.DeleteTopics:
			missing = append(missing, name)
		case c.cluster.unreadableTopics[name]:
			c.logf(LogWarn, "Deleting topic %s although its replica assignment is invalid", name)
			if err := c.removeTopicNodes(name); err != nil {
				return nil, err
			}
		default:
			c.enqueue(look{zkstate.TopicsPath})
			c.enqueue(look{zkstate.DeleteTopicsPath})
		}
	}
	return missing, nil
}

func (c *Core) anyReassigning(t *topic) bool {
	return slices.ContainsFunc(t.partitionsInOrder(), func(p numberedPartition) bool { return p.reassigning })
}

func (c *Core) anyOffline(t *topic) bool {
	return slices.ContainsFunc(c.cluster.replicasOf(c.cluster.partitionsOf(t.name)), func(r replica) bool {
		return !c.cluster.online(r.broker, r.TopicPartition)
	})
}

// haltDeletion pauses the deletion of queued topics by marking them ineligible.
func (c *Core) haltDeletion(names []string, reason string) {
	for _, name := range names {
		if t := c.cluster.topics[name]; t != nil && t.queuedForDeletion && !t.deletionIneligible {
			t.deletionIneligible = true
			c.logf(LogInfo, "Deletion of topic %s is paused: %s", name, reason)
		}
	}
}

// resumeDeletionOf makes the topics eligible for deletion again, unless they are being reassigned,
// and resumes their deletion.
func (c *Core) resumeDeletionOf(names []string) error {
	resumed := false
	for _, name := range names {
		if t := c.cluster.topics[name]; t != nil && t.queuedForDeletion && !c.anyReassigning(t) {
			t.deletionIneligible = false
			resumed = true
		}
	}
	if !resumed {
		return nil
	}
	return c.resumeDeletions()
}

// resumeDeletions advances every queued topic: it removes finished topics, prepares failed replicas
// for a retry, and starts deleting the eligible topics.
func (c *Core) resumeDeletions() error {
	var begin, finished []string
	var retry []replica
	for _, t := range c.cluster.sortedTopics() {
		if !t.queuedForDeletion || c.cluster.deleted.Holds(t.id) {
			continue
		}
		name := t.name
		all := c.cluster.replicasOf(c.cluster.partitionsOf(name))
		switch started := c.replicasInState(name, deletionStarted); {
		case len(c.replicasInState(name, deletionSuccessful)) == len(all):
			if !t.deletionStarted || len(t.pendingDeletionAcks) == 0 {
				finished = append(finished, name)
			}
			continue
		case len(started) > 0:
			continue
		}
		retry = append(retry, c.replicasInState(name, deletionIneligible)...)
		if !t.deletionIneligible {
			begin = append(begin, name)
		}
	}
	if err := c.finishDeletions(finished); err != nil {
		return err
	}
	if err := c.transitionReplicas(retry, offlineReplica); err != nil {
		return err
	}
	return c.beginDeletion(begin)
}

// beginDeletion sends the UpdateMetadata and StopReplica requests for eligible topics.
func (c *Core) beginDeletion(names []string) error {
	if len(names) == 0 {
		return nil
	}
	c.logf(LogInfo, "Deleting topics: %s", lists.Abbreviate(names))
	if err := c.cluster.deleted.Record(names); err != nil {
		return err
	}
	for _, name := range names {
		t := c.cluster.topics[name]
		t.beingDeleted = true
		if !t.deletionStarted {
			c.setPartitionStates(c.cluster.partitionsOf(name), offlinePartition)
			c.setPartitionStates(c.cluster.partitionsOf(name), nonExistentPartition)
			t.deletionStarted = true
		}
		t.pendingDeletionAcks = map[int32]bool{}
		for _, id := range c.cluster.registered() {
			t.pendingDeletionAcks[id] = true
		}
	}
	c.broadcastMetadata(c.cluster.partitionsOf(names...)...)
	var dead, alive []replica
	for _, r := range c.cluster.replicasOf(c.cluster.partitionsOf(names...)) {
		switch {
		case c.cluster.partition(r.TopicPartition).replicas[r.broker] == deletionSuccessful:
		case c.cluster.online(r.broker, r.TopicPartition):
			alive = append(alive, r)
		default:
			dead = append(dead, r)
		}
	}
	c.haltDeletion(topicsOf(dead), "replicas are offline")
	for _, step := range []struct {
		replicas []replica
		to       replicaState
	}{{dead, offlineReplica}, {dead, deletionIneligible}, {alive, offlineReplica}, {alive, deletionStarted}} {
		if err := c.transitionReplicas(step.replicas, step.to); err != nil {
			return err
		}
	}
	return nil
}

// deletionAcknowledged records that a broker has removed deleted topics from its metadata cache. A
// topic's znodes stay until every broker has done so: a later controller could not tell that a
// cache still holds the topic.
func (c *Core) deletionAcknowledged(id int32, req *kmsg.UpdateMetadataRequest) error {
	allAcknowledged := false
	for _, t := range req.TopicStates {
		known := c.cluster.topics[t.Topic]
		if known == nil || len(known.pendingDeletionAcks) == 0 || len(t.PartitionStates) == 0 || t.PartitionStates[0].Leader != leaderInDeletion {
			continue
		}
		if len(t.PartitionStates) < len(c.cluster.partitionsOf(t.Topic)) {
			// This request did not announce the deletion. It is an earlier one that had only some
			// of the topic's partitions.
			continue
		}
		delete(known.pendingDeletionAcks, id)
		allAcknowledged = allAcknowledged || len(known.pendingDeletionAcks) == 0
	}
	if !allAcknowledged {
		return nil
	}
	return c.resumeDeletions()
}

// dropPendingAcks stops waiting for brokers that are gone.
func (c *Core) dropPendingAcks(ids []int32) {
	for _, t := range c.cluster.sortedTopics() {
		for _, id := range ids {
			delete(t.pendingDeletionAcks, id)
		}
	}
}

// handleStopReplicaResponse learns which replicas a broker has deleted.
func (c *Core) handleStopReplicaResponse(id int32, req *kmsg.StopReplicaRequest, resp *kmsg.StopReplicaResponse) error {
	asked := map[topicref.TopicPartition]bool{}
	for _, t := range req.Topics {
		for _, p := range t.PartitionStates {
			if p.Delete && (req.Version >= 3 || req.DeletePartitions) {
				asked[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = true
			}
		}
	}
	if len(req.Topics) == 0 && c.cluster.deleted.StepAnswered(id, req, resp) {
		return c.advanceUndeletions()
	}
	if len(asked) == 0 {
		return nil
	}
	codes := map[topicref.TopicPartition]int16{}
	for _, p := range resp.Partitions {
		codes[topicref.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p.ErrorCode
	}
	var deleted, failed []replica
	for _, tp := range sortedPartitions(asked) {
		p := c.cluster.partition(tp)
		if p == nil || !c.cluster.queuedForDeletion(tp.Topic) || p.replicas[id] != deletionStarted {
			continue
		}
		code, inResponse := codes[tp]
		if resp.ErrorCode != 0 {
			code, inResponse = resp.ErrorCode, true
		}
		switch {
		case inResponse && code == 0:
			deleted = append(deleted, replica{tp, id})
		case !inResponse:
			failed = append(failed, replica{tp, id})
		default:
			c.logf(LogWarn, "Broker %d failed to delete its replica of partition %s: %v", id, tp, kerr.ErrorForCode(code))
			failed = append(failed, replica{tp, id})
		}
	}
	if len(failed) > 0 {
		if err := c.failDeletion(failed); err != nil {
			return err
		}
		c.emit(SetTimer{ID: TimerDeletion, After: deletionRetry})
	}
	if len(deleted) == 0 {
		return nil
	}
	if err := c.transitionReplicas(deleted, deletionSuccessful); err != nil {
		return err
	}
	return c.resumeDeletions()
}

// failDeletion notes replicas that cannot be deleted now and halts their topics.
func (c *Core) failDeletion(replicas []replica) error {
	var queued []replica
	names := slices.DeleteFunc(topicsOf(replicas), func(name string) bool { return !c.cluster.queuedForDeletion(name) })
	for _, r := range replicas {
		if !c.cluster.queuedForDeletion(r.Topic) {
			continue
		}
		if s := c.cluster.partition(r.TopicPartition).replicas[r.broker]; s == offlineReplica || s == deletionStarted {
			queued = append(queued, r)
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := c.transitionReplicas(queued, deletionIneligible); err != nil {
		return err
	}
	c.haltDeletion(names, "a replica could not be deleted")
	return c.resumeDeletions()
}

// retryDeletions resumes the deletion of topics whose replicas are all online.
func (c *Core) retryDeletions() error {
	var names []string
	for _, t := range c.cluster.sortedTopics() {
		if t.queuedForDeletion && !c.anyOffline(t) {
			names = append(names, t.name)
		}
	}
	return c.resumeDeletionOf(names)
}

// finishDeletions removes topics whose replicas are all deleted. If the znodes of some topic cannot be
// removed, it removes the others.
func (c *Core) finishDeletions(names []string) (failure error) {
	for some := range slices.Chunk(names, deletionsPerMulti) {
		if err := c.transitionReplicas(c.cluster.replicasOf(c.cluster.partitionsOf(some...)), nonExistentReplica); err != nil {
			return err
		}
		err := c.removeDeletedTopics(some...)
		if err != nil && !endsControllership(err) && len(some) > 1 {
			err = c.removeEachDeletedTopic(some)
		}
		if endsControllership(err) {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}

func (c *Core) removeEachDeletedTopic(names []string) (failure error) {
	for _, name := range names {
		err := c.removeDeletedTopics(name)
		if endsControllership(err) {
			return err
		}
		failure = cmp.Or(failure, err)
	}
	return failure
}

// removeDeletedTopics is removeTopicNodes for topics that had replicas. It remembers their names.
func (c *Core) removeDeletedTopics(names ...string) error {
	if err := c.removeTopicNodes(names...); err != nil {
		return err
	}
	for _, name := range names {
		c.cluster.recentlyDeletedTopics = append(c.cluster.recentlyDeletedTopics[max(0, len(c.cluster.recentlyDeletedTopics)+1-maxDeletedNames):], name)
		c.logf(LogInfo, "Deleted topic %s", name)
	}
	return nil
}

// removeTopicNodes removes topics from ZooKeeper and from the cluster's state: first the children of
// their znodes, then the znodes, the configs and the deletion requests in one multi. A topic of the
// same name can only be created after that, so none of its znodes are removed with the old topic.
func (c *Core) removeTopicNodes(names ...string) error {
	if err := c.forgetLosses(names); err != nil {
		return err
	}
	if err := c.forgetMirroredTopics(names); err != nil {
		return err
	}
	var roots, last []string
	for _, name := range names {
		roots = append(roots, zkstate.TopicPath(name))
		last = append(last, zkstate.TopicPath(name), zkstate.EntityPath(zkstate.TopicEntity, name), zkstate.DeleteTopicPath(name))
	}
	if err := c.zk.DeleteDescendants(roots...); err != nil {
		return err
	}
	if err := c.zk.DeleteTogether(last...); err != nil {
		return err
	}
	for _, name := range names {
		c.cluster.removeTopic(name)
		delete(c.cluster.unreadableTopics, name)
	}
	// Read the topic list again. If a topic of the same name was already created, its watch event
	// was handled while the controller still knew the old topic, and so was missed.
	c.enqueue(look{zkstate.TopicsPath})
	return nil
}
