package dynconfig

import (
	"slices"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// protectInternal overrides the configs that would take records from an internal topic, whatever
// wrote them to ZooKeeper. Barnabas 1.0.0 did tier such topics.
func protectInternal(c *commitlog.Config, broker *config.Values, topic string) {
	if !topicref.OfBrokers(topic) {
		return
	}
	// While the config says tiered, a 1.0.0 broker would delete the objects below a new start offset.
	c.Tiered, c.RemoteIgnored, c.RemoteDropped = false, c.Tiered, !c.Tiered
	if topic != topicref.RemoteMetadata {
		return
	}
	// Only the broker config that is named after this topic can limit its retention.
	own, _ := broker.RemoteMetadataTopic()
	if own.RetentionMs < 0 || c.RetentionMs >= 0 && c.RetentionMs < own.RetentionMs {
		c.RetentionMs = own.RetentionMs
	}
	c.RetentionBytes, c.CleanupCompact = -1, false
}

// TieredTopics lists the topics that had remote.storage.enable=true when they were last read.
func (m *Manager) TieredTopics() []string {
	var topics []string
	values := m.Values()
	for topic, overrides := range m.topicOverrides() {
		if _, set := overrides["remote.storage.enable"]; set && logConfig(values, topic, overrides).Tiered {
			topics = append(topics, topic)
		}
	}
	slices.Sort(topics)
	return topics
}

// Tiered tells whether the next log of a topic would have remote.storage.enable=true.
func (m *Manager) Tiered(topic string) bool {
	if !m.LogConfig(topic).Tiered {
		return false
	}
	// Invalidate the cached overrides now. No log is created for a tiered topic, so no StopReplica
	// request will do it when the topic is deleted.
	m.LogDeleted(topic, false)
	return true
}
