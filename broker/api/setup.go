package api

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

const maxReportedWrongIDs = 1000

// noteTopicID remembers whether a replica has refused its last LeaderAndIsr request for its topic id.
// The metadata does not show that: the controller keeps such a replica as the leader.
func (d *Dispatcher) noteTopicID(tp topicref.TopicPartition, result error) {
	if mismatch, ok := errors.AsType[*extension.TopicIDMismatch](result); ok {
		d.wrongIDs.Store(tp, mismatch)
	} else if result == nil {
		d.wrongIDs.Delete(tp)
	}
}

// addSetupFaults adds what the handlers know to a broker's report.
func (d *Dispatcher) addSetupFaults(c *call, setup *extension.Setup) {
	setup.Listener = c.Conn.Listener
	setup.Uncreatable = d.UncreatableTopics()
	for _, m := range d.WrongTopicIDs() {
		if len(setup.WrongIDs) < maxReportedWrongIDs && d.mayQuietly(c, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, m.Topic) {
			setup.WrongIDs = append(setup.WrongIDs, m)
		}
	}
}

// UncreatableTopics returns the coordinators' topics that do not exist, and need more brokers than are alive.
func (d *Dispatcher) UncreatableTopics() (list []extension.InternalTopic) {
	snapshot := d.deps.Metadata.Load()
	for _, internal := range topicref.CoordinatorTopics() {
		topic := internal.Name
		unused := topic == topicref.ShareState && d.deps.Sharing == nil
		if unused || !d.hasClusterState(snapshot) || snapshot.Topic(topic) != nil {
			continue
		}
		spec := d.autoSpec(topic)
		if factor := int(spec.ReplicationFactor); factor > len(snapshot.Brokers) && !spec.UpToThree {
			wanted := time.Since(d.createFailureLog.lastOf(topic)) < extension.EpisodeGap
			list = append(list, extension.InternalTopic{Topic: topic, Factor: factor, Wanted: wanted})
		}
	}
	return list
}

// WrongTopicIDs returns the replicas that refuse the controller's topic id, by directory.
func (d *Dispatcher) WrongTopicIDs() (list []extension.TopicIDMismatch) {
	snapshot := d.deps.Metadata.Load()
	for _, value := range d.wrongIDs.Range {
		m := value.(*extension.TopicIDMismatch)
		// The topic may have been deleted or reassigned since.
		p := snapshot.Partition(m.Topic, m.Partition)
		if p != nil && slices.Contains(p.Replicas, d.cfg.BrokerID) && snapshot.Topic(m.Topic).ID.String() == m.InZooKeeper {
			list = append(list, *m)
		}
	}
	slices.SortFunc(list, func(a, b extension.TopicIDMismatch) int { return strings.Compare(a.Dir, b.Dir) })
	return list
}
