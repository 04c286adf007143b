package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/zkstate"
)

// This file handles topics whose znodes were removed by hand. A missing znode is no request to delete
// anything, so the brokers go on serving such a topic, as on Kafka. If they dropped it, a running
// producer would create an empty topic in its place. The controller only remembers which brokers have
// the topic, so that the tools can warn of it and an operator can delete it.

// topicsRemoved takes topics whose znodes are gone out of the cluster's state. Only those that were
// marked for deletion leave the brokers' metadata.
func (c *Core) topicsRemoved(topics []*topic) {
	for _, t := range topics {
		switch {
		case t.queuedForDeletion:
			c.dropMarkedTopic(t)
		case t.announced():
			c.logf(LogWarn, "Topic %s was removed from ZooKeeper; %s", t.name, stillServed)
			c.cluster.noteRemoved(t)
		default:
			c.logf(LogWarn, "Topic %s was removed from ZooKeeper before it had a leader", t.name)
		}
	}
	c.outbox.flush(c)
	for _, t := range topics {
		c.forgetTopic(t.name)
	}
}

// forgetTopic takes a topic whose znode was removed or replaced out of the cluster's state.
func (c *Core) forgetTopic(name string) {
	c.cluster.removeTopic(name)
	// The topic's entries would stay in the plan, and block the next one.
	if len(c.cluster.reassignNode.plan) > 0 {
		c.enqueue(look{zkstate.ReassignPartitionsPath})
	}
}

const stillServed = "running brokers still serve it, without leader elections. Restart no broker, and run 'barnabas doctor'"

func (c *Core) dropMarkedTopic(t *topic) {
	c.logf(LogWarn, "Topic %s was removed from ZooKeeper while it was marked for deletion; the brokers stop serving it and keep its logs", t.name)
	c.outbox.removeTopic(c.cluster.registered(), removal.TopicOf(t.name, t.id))
	c.cluster.noteDropped(t.name, removal.TopicOf(t.name, t.id))
	if !t.deletionStarted {
		// The deletion was requested, so it may be announced. Kafka's brokers understand only that.
		t.beingDeleted = true
		c.outbox.updateAllBrokers(c.cluster.partitionsOf(t.name)...)
	}
	c.enqueue(look{zkstate.DeleteTopicsPath}) // the request that is left there would block the name
}

// announced reports whether the brokers were sent any partition of the topic.
func (t *topic) announced() bool {
	return slices.ContainsFunc(t.partitionsInOrder(), func(p numberedPartition) bool { return p.leadership != nil })
}

// noteRemoved records that the registered brokers have a topic whose znodes are gone.
func (c *cluster) noteRemoved(t *topic) {
	if !t.announced() {
		return
	}
	partitions := t.partitionsInOrder()
	cached := removal.Cached{Topic: removal.TopicOf(t.name, t.id), Partitions: partitions[len(partitions)-1].id + 1}
	for _, id := range c.registered() {
		c.brokers[id].noteRemoved(cached)
	}
}

func (b *broker) noteRemoved(t removal.Cached) {
	if b.removedTopics == nil {
		b.removedTopics = map[string]removal.Cached{}
	}
	b.removedTopics[t.Name] = t
}

// forgetReplacedBy is called for each UpdateMetadata request to the broker. Its topics replace the
// removed ones with their names.
func (b *broker) forgetReplacedBy(req *kmsg.UpdateMetadataRequest) {
	if len(b.removedTopics) == 0 {
		return
	}
	for i := range req.TopicStates {
		delete(b.removedTopics, req.TopicStates[i].Topic)
	}
}

// learnRemovedTopics reads a broker's response to UpdateMetadata. That is how a new controller learns
// of the topics that were removed before its election.
func (c *Core) learnRemovedTopics(b *broker, req *kmsg.UpdateMetadataRequest, resp *kmsg.UpdateMetadataResponse) {
	// The response to an earlier request may have named a topic after its deletion was sent.
	for _, dropped := range removal.InRequest(req).Removed {
		if b.removedTopics[dropped.Name].Topic == dropped {
			delete(b.removedTopics, dropped.Name)
		}
	}
	for _, cached := range removal.InResponse(resp).Others {
		if t := c.cluster.topics[cached.Name]; t != nil && t.announced() {
			continue
		}
		if _, known := b.removedTopics[cached.Name]; known {
			continue // that topic was sent later, and has replaced this one if their ids differ
		}
		b.noteRemoved(cached)
		if !c.cluster.hasZnode(cached.Name) {
			c.logf(LogWarn, "Broker %d has topic %s, which is not in ZooKeeper; %s", b.id, cached.Name, stillServed)
		}
	}
}

func (c *cluster) hasZnode(name string) bool {
	return c.topics[name] != nil || c.unreadableTopics[name]
}

// removedTopicNames returns the sorted names of the topics that a broker has and ZooKeeper lacks.
func (c *cluster) removedTopicNames() []string {
	names := map[string]bool{}
	for _, id := range c.registered() {
		for _, name := range lists.SortedKeys(c.brokers[id].removedTopics) {
			names[name] = true
		}
	}
	return slices.DeleteFunc(lists.SortedKeys(names), c.hasZnode)
}

// deleteRemovedTopics handles a DeleteTopics request for topics without a znode. The broker has
// checked the ACLs. Nothing is written to ZooKeeper: if this controller fails before the brokers have
// dropped a topic, the next one learns of the topic again.
func (c *Core) deleteRemovedTopics(id uint64, req *kmsg.DeleteTopicsRequest) error {
	// The watch may not have reported yet that a topic's znodes were removed, or put back.
	removed := c.cluster.removedTopicNames()
	if slices.ContainsFunc(req.TopicNames, func(name string) bool { return c.cluster.hasZnode(name) || slices.Contains(removed, name) }) {
		if err := c.topicsChanged(); err != nil {
			return err
		}
		removed = c.cluster.removedTopicNames()
	}
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	for _, name := range req.TopicNames {
		row := kmsg.DeleteTopicsResponseTopic{Topic: &name}
		switch {
		case !slices.Contains(removed, name):
			row.ErrorCode = kerr.UnknownTopicOrPartition.Code
		default:
			if err := c.dropRemovedTopic(name); err != nil {
				return err
			}
		}
		resp.Topics = append(resp.Topics, row)
	}
	c.respond(id, resp)
	return nil
}

// dropRemovedTopic makes the brokers take a topic out of their metadata and stop its replicas.
// Barnabas keeps the logs. Kafka has to delete them, because it would refuse a new topic over them. If
// delete.topic.enable is false, nothing may be deleted, so Kafka keeps the topic until it restarts.
func (c *Core) dropRemovedTopic(name string) error {
	registered := c.cluster.registered()
	barnabas, err := c.barnabasBrokers(registered)
	if err != nil {
		return err
	}
	c.logf(LogInfo, "Deleting topic %s, which is not in ZooKeeper; brokers on Barnabas keep its logs", name)
	dropped, partitions := c.cluster.takeRemoved(name)
	c.cluster.noteDropped(name, dropped...)
	live := c.liveBrokers()
	for _, id := range registered {
		deletesLogs := c.cfg.DeleteTopics && !slices.Contains(barnabas, id)
		req := c.emptyUpdateMetadata(id, live)
		removal.Request{Removed: dropped}.Attach(req)
		if partitions > 0 && (deletesLogs || req.Version < removal.MinVersion) {
			req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{c.deletionAnnouncement(name, partitions)}
		}
		c.send(id, req)
		if deletesLogs {
			for number := range partitions {
				c.outbox.stopReplica(c, id, topicref.TopicPartition{Topic: name, Partition: number}, true)
			}
		}
	}
	c.outbox.flush(c)
	return nil
}

// noteDropped remembers the deletion of topics without znodes until their name has a znode again.
func (c *cluster) noteDropped(name string, topics ...removal.Topic) {
	if c.droppedTopics == nil {
		c.droppedTopics = map[string][]removal.Topic{}
	}
	c.droppedTopics[name] = topics
}

// takeRemoved forgets the removed topics with this name, and returns them with their highest partition
// count. There are several if brokers have different topic ids under the name.
func (c *cluster) takeRemoved(name string) (topics []removal.Topic, partitions int32) {
	for _, id := range c.registered() {
		cached, has := c.brokers[id].removedTopics[name]
		if has && !slices.Contains(topics, cached.Topic) {
			topics = append(topics, cached.Topic)
		}
		partitions = max(partitions, cached.Partitions)
		delete(c.brokers[id].removedTopics, name)
	}
	return topics, partitions
}

// deletionAnnouncement is Kafka's way to take a topic out of a broker's metadata. It also makes that
// broker's coordinators delete the topic's committed offsets.
func (c *Core) deletionAnnouncement(name string, partitions int32) kmsg.UpdateMetadataRequestTopicState {
	state := kmsg.UpdateMetadataRequestTopicState{Topic: name}
	for number := range partitions {
		state.PartitionStates = append(state.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{
			Topic: name, Partition: number, ControllerEpoch: c.cluster.epoch, Leader: leaderInDeletion, LeaderEpoch: initialLeaderEpoch,
		})
	}
	return state
}
