package broker

import (
	"iter"
	"strings"

	"barnabas/broker/api"
	"barnabas/broker/group/consumergroup"
	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
)

// consumerEnvironment returns nil if the consumer protocol is disabled.
func (b *Broker) consumerEnvironment() *consumergroup.Environment {
	v := b.values
	if !v.ConsumerProtocol() {
		return nil
	}
	policy := strings.ToLower(v.String("group.consumer.migration.policy"))
	return &consumergroup.Environment{
		Config: consumergroup.Config{
			SessionTimeoutMs:    int32(v.Int("group.consumer.session.timeout.ms")),
			HeartbeatIntervalMs: int32(v.Int("group.consumer.heartbeat.interval.ms")),
			MaxSize:             int(v.Int("group.consumer.max.size")),
			Assignors:           v.ConsumerAssignors(),
			Timeouts:            b.groupConfigs.Timeouts,
			OnRebalance:         func() { b.rebalances.Consumer.Add(1) },
		},
		Upgrade:   policy == "upgrade" || policy == "bidirectional",
		Downgrade: policy == "downgrade" || policy == "bidirectional",
		Metadata:  func() consumergroup.Metadata { return topicMetadata{b.cluster.Load()} },
		MayWrite:  func() error { return b.consumerGuard.MayWrite(b.cluster.Load()) },
	}
}

func (b *Broker) consumerGroups() api.ConsumerGroups {
	if !b.values.ConsumerProtocol() {
		return nil
	}
	return b.groups
}

// topicMetadata implements consumergroup.Metadata. A topic without an id cannot be assigned.
type topicMetadata struct{ snapshot *metadata.Snapshot }

func (m topicMetadata) Topic(name string) (id [16]byte, partitions int32) {
	t := m.snapshot.Topic(name)
	if t == nil || t.ID == (topicref.TopicID{}) || len(t.Partitions) == 0 {
		return id, 0
	}
	return t.ID, t.Partitions[len(t.Partitions)-1].ID + 1
}

func (m topicMetadata) Name(id [16]byte) string {
	if t := m.snapshot.TopicByID(id); t != nil {
		return t.Name
	}
	return ""
}

func (m topicMetadata) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for t := range m.snapshot.Topics() {
			if !yield(t.Name) {
				return
			}
		}
	}
}
