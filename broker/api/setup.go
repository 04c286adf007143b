package api

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
	"barnabas/internal/base/topicref"
	"barnabas/internal/extension"
)

const maxReportedWrongIDs = 1000

// noteTopicID remembers whether a replica has refused its last LeaderAndIsr request for its topic id.
// The metadata does not show that: the controller keeps such a replica as the leader.
func (d *Dispatcher) noteTopicID(tp commitlog.TopicPartition, result error) {
	if mismatch, ok := errors.AsType[*extension.TopicIDMismatch](result); ok {
		d.wrongIDs.Store(tp, mismatch)
	} else if result == nil {
		d.wrongIDs.Delete(tp)
	}
}

// addSetupFaults adds what the handlers know to a broker's report.
func (d *Dispatcher) addSetupFaults(c *call, setup *extension.Setup) {
	snapshot := d.deps.Metadata.Load()
	setup.Listener = c.Conn.Listener
	for _, internal := range topicref.CoordinatorTopics() {
		topic := internal.Name
		if topic == topicref.ShareState && d.deps.Sharing == nil {
			continue
		}
		factor := int(d.autoSpec(topic).ReplicationFactor)
		if d.hasClusterState(snapshot) && snapshot.Topic(topic) == nil && factor > len(snapshot.Brokers) {
			setup.Uncreatable = append(setup.Uncreatable, extension.InternalTopic{
				Topic: topic, Factor: factor, Wanted: time.Since(d.createFailureLog.lastOf(topic)) < extension.EpisodeGap,
			})
		}
	}
	for _, value := range d.wrongIDs.Range {
		m := value.(*extension.TopicIDMismatch)
		// The topic may have been deleted or reassigned since.
		p := snapshot.Partition(m.Topic, m.Partition)
		current := p != nil && slices.Contains(p.Replicas, d.cfg.BrokerID) && commitlog.TopicID(snapshot.Topic(m.Topic).ID).String() == m.InZooKeeper
		if current && len(setup.WrongIDs) < maxReportedWrongIDs && d.mayQuietly(c, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, m.Topic) {
			setup.WrongIDs = append(setup.WrongIDs, *m)
		}
	}
	slices.SortFunc(setup.WrongIDs, func(a, b extension.TopicIDMismatch) int { return strings.Compare(a.Dir, b.Dir) })
}
