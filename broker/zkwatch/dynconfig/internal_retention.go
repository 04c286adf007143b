package dynconfig

import (
	"barnabas/config"
	"barnabas/internal/base/topicref"
)

// ExpiringInternalTopics tells, for each internal topic, whether its configs let retention delete records
// that are in use. It leaves out the topics whose configs this broker has not read.
func (m *Manager) ExpiringInternalTopics() map[string]bool {
	values, expiring := m.Values(), map[string]bool{}
	for _, internal := range topicref.InternalTopics {
		topic := internal.Name
		m.mu.Lock()
		overrides, known := m.mu.topics[topic]
		m.mu.Unlock()
		if known {
			expiring[topic] = expires(values, topic, overrides)
		}
	}
	return expiring
}

// expires goes by the stored configs, and not by what protectInternal leaves of them: a broker of
// another release may apply them.
func expires(broker *config.Values, topic string, overrides map[string]string) bool {
	stored := logConfig(broker, "", overrides)
	if topicref.Lookup(topic).Compacted() {
		return stored.CleanupDelete
	}
	return stored.RetentionMs >= 0 || stored.RetentionBytes >= 0
}
