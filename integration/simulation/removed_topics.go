package simulation

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/zkstate"
)

// This file has an operator who removes the znodes of topics by hand, and the brokers' part in that.
// The operator puts some of the trees back, and deletes the other topics once the controller lists
// them. Sim.converged checks that no broker has metadata of such a topic in the end, so it also checks
// that the controller lists every one.

// removalHistory is what the operator has done to topics by hand.
type removalHistory struct {
	ids       map[topicref.TopicID]bool // the topics whose znodes are removed
	names     map[string]bool           // the names whose znodes were ever removed
	requested map[string]bool           // those of the names whose deletion was requested too
}

func newRemovalHistory() removalHistory {
	return removalHistory{ids: map[topicref.TopicID]bool{}, names: map[string]bool{}, requested: map[string]bool{}}
}

func removeTopicZnodes(s *Sim) {
	names := s.plainTopics()
	if len(names) == 0 {
		return
	}
	if s.Done.TopicsRemoved == 0 {
		s.deleteListedTopics()
	}
	topic := pick(s.w, names)
	putBack := s.removeZnodesOf(topic)
	if s.w.chance(0.5) {
		s.w.schedule(s.w.between(time.Millisecond, 3*time.Second), putBack)
	}
}

// removeZnodesOf is zookeeper-shell's deleteall. It leaves the topic's requests under /admin. putBack
// creates the znodes again in one transaction, unless the topic was deleted or its name used again.
func (s *Sim) removeZnodesOf(topic string) (putBack func()) {
	s.w.tracef("the znodes of topic %s are removed", topic)
	a, _, _ := s.topicNode(topic)
	id, creation := a.ID, s.facts.topicCreations[topic]
	if !id.IsZero() {
		s.facts.removals.ids[id] = true
	}
	s.facts.removals.names[topic] = true
	marked := s.zk.leader.nodes[zkstate.DeleteTopicPath(topic)] != nil
	if marked {
		s.facts.removals.requested[topic] = true
	}
	deletes := s.deletesOf(zkstate.TopicPath(topic))
	var creates []zkstate.Op
	for _, op := range slices.Backward(deletes) {
		creates = append(creates, zkstate.Create(op.Path, s.zk.leader.nodes[op.Path].data))
	}
	_, err := s.zk.commit(adminSessionID, deletes)
	s.check(err == nil, "removing the znodes of %s: %v", topic, err)
	s.Done.TopicsRemoved++
	return func() {
		if marked || s.facts.topicCreations[topic] != creation {
			return
		}
		s.w.tracef("the znodes of topic %s are put back", topic)
		delete(s.facts.removals.ids, id)
		_, err := s.zk.commit(adminSessionID, creates)
		s.check(err == nil, "putting back the znodes of %s: %v", topic, err)
		s.Done.TopicsPutBack++
	}
}

// deleteListedTopics asks the controller for the topics without znodes every few seconds, and deletes
// them.
func (s *Sim) deleteListedTopics() {
	s.w.schedule(s.w.between(time.Second, 4*time.Second), s.deleteListedTopics)
	s.sendAdminRequest(extension.ControllerQuery{Deletions: true}.Request(), func(resp kmsg.Response) {
		responded := extension.RequestorFunc(func(context.Context, kmsg.Request) (kmsg.Response, error) { return resp, nil })
		listed, _, _ := extension.DeletionsSubject.Call(context.Background(), responded, extension.ControllerQuery{Deletions: true})
		if listed == nil {
			return
		}
		for _, topic := range listed.Removed {
			s.check(s.facts.removals.names[topic], "the controller lists topic %s, whose znodes nobody has removed", topic)
			s.w.schedule(time.Millisecond, func() { s.deleteRemovedTopic(topic) })
		}
	})
}

func (s *Sim) deleteRemovedTopic(topic string) {
	s.w.tracef("topic %s is to be deleted without its znodes", topic)
	s.facts.removals.requested[topic] = true
	s.sendAdminRequest(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}}, func(resp kmsg.Response) {
		if resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode == 0 {
			s.Done.RemovedTopicsDeleted++
		}
	})
}

// hasLogOfRemovedTopic reports whether a broker's log under a partition's name belongs to a topic whose
// znodes were removed. Unlike a deletion, that removal frees the name before the brokers know of it.
func (s *Sim) hasLogOfRemovedTopic(n *node, tp topicref.TopicPartition) bool {
	log := n.broker.logs.Get(tp)
	return log != nil && s.facts.removals.ids[log.TopicID()]
}

// deletesOf returns the operations that delete a znode with its descendants.
func (s *Sim) deletesOf(path string) (ops []zkstate.Op) {
	for _, child := range sortedNames(s.zk.leader.nodes[path].children) {
		ops = append(ops, s.deletesOf(path+"/"+child)...)
	}
	return append(ops, zkstate.Delete(path, zkstate.AnyVersion))
}

// hasTopic reports whether the metadata has a topic with this name and id.
func (b *broker) hasTopic(name string, id topicref.TopicID) bool {
	for tp := range b.metadata {
		if tp.Topic == name {
			return b.topicIDs[name] == id
		}
	}
	return false
}

// dropReplacedTopic models how the metadata cache treats another topic id under a name that it has.
func (b *broker) dropReplacedTopic(name string, id topicref.TopicID) {
	if old := b.topicIDs[name]; old != id && !old.IsZero() && !id.IsZero() {
		maps.DeleteFunc(b.metadata, func(tp topicref.TopicPartition, _ kmsg.UpdateMetadataRequestTopicPartition) bool {
			return tp.Topic == name
		})
	}
}

// dropRemovedTopics models how the UpdateMetadata handler treats the field of package removal.
func (b *broker) dropRemovedTopics(req *kmsg.UpdateMetadataRequest, resp *kmsg.UpdateMetadataResponse) {
	field := removal.InRequest(req)
	if !field.Whole && len(field.Removed) == 0 {
		return
	}
	var cached []removal.Cached
	for _, tp := range sortedPartitions(b.metadata) {
		id := b.topicIDs[tp.Topic]
		if slices.ContainsFunc(field.Removed, func(t removal.Topic) bool { return t.Name == tp.Topic && t.Matches(id) }) {
			b.n.s.check(b.n.s.facts.removals.requested[tp.Topic], "H37: broker %d drops %s, whose deletion nobody has requested", b.n.id, tp)
			delete(b.metadata, tp)
			continue
		}
		if len(cached) == 0 || cached[len(cached)-1].Name != tp.Topic {
			cached = append(cached, removal.Cached{Topic: removal.TopicOf(tp.Topic, id)})
		}
		cached[len(cached)-1].Partitions = tp.Partition + 1
	}
	if field.Whole {
		removal.ResponseTo(req, cached).Attach(resp)
	}
}
