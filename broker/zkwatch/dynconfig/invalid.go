package dynconfig

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// invalidConfigs remembers which invalid values were logged for each znode, so that rereading an
// unchanged znode does not log them again.
type invalidConfigs struct {
	sync.Mutex
	logged map[string]string
}

// reportInvalid logs the invalid values in a config znode, unless it has already logged the same
// ones.
func (m *Manager) reportInvalid(path string, ignored map[string]error, effect string) {
	var causes []string
	for _, name := range slices.Sorted(maps.Keys(ignored)) {
		causes = append(causes, ignored[name].Error())
	}
	text := strings.Join(causes, "; ")
	m.invalid.Lock()
	defer m.invalid.Unlock()
	switch {
	case text == "":
		delete(m.invalid.logged, path)
	case text != m.invalid.logged[path]:
		if m.invalid.logged == nil {
			m.invalid.logged = map[string]string{}
		}
		m.invalid.logged[path] = text
		m.log.Errorf("Ignoring invalid config in %s: %s. %s", path, text, effect)
	}
}

func (m *Manager) reportInvalidTopicConfigs(topic string, c zkstate.EntityConfig) {
	effect := "The broker's default applies"
	if checkCleanupOverrides(c) != nil {
		effect = "Retention and compaction of the topic are paused"
	}
	m.reportInvalid(zkstate.EntityPath(zkstate.TopicEntity, topic), admin.IgnoredTopicConfigs(c), effect+" until the config is set again or removed")
}

func (m *Manager) reportInvalidBrokerConfigs(stored brokerConfigLayers) {
	m.reportInvalid(zkstate.EntityPath(zkstate.BrokerEntity, zkstate.DefaultEntity), admin.IgnoredBrokerConfigs(stored.clusterWide),
		"The per-broker config, the static config or the default applies")
	m.reportInvalid(zkstate.EntityPath(zkstate.BrokerEntity, m.brokerID), admin.IgnoredBrokerConfigs(stored.perBroker),
		"The cluster-wide config, the static config or the default applies")
}
