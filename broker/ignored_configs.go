package broker

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"barnabas/admin"
	"barnabas/zkstate"
)

// ignoredConfigs remembers what was logged about each znode, which is read more often than it changes.
type ignoredConfigs struct {
	sync.Mutex
	logged map[string]string
}

// reportIgnored logs the invalid values in a config znode, once until they change.
func (l *liveConfig) reportIgnored(path string, ignored map[string]error, effect string) {
	var causes []string
	for _, name := range slices.Sorted(maps.Keys(ignored)) {
		causes = append(causes, ignored[name].Error())
	}
	text := strings.Join(causes, "; ")
	l.ignored.Lock()
	defer l.ignored.Unlock()
	switch {
	case text == "":
		delete(l.ignored.logged, path)
	case text != l.ignored.logged[path]:
		if l.ignored.logged == nil {
			l.ignored.logged = map[string]string{}
		}
		l.ignored.logged[path] = text
		l.log.Errorf("Ignoring invalid config in %s: %s. %s", path, text, effect)
	}
}

func (l *liveConfig) reportIgnoredOfTopic(topic string, c zkstate.EntityConfig) {
	effect := "The broker's default applies"
	if checkCleanup(c) != nil {
		effect = "Retention and compaction of the topic are paused"
	}
	l.reportIgnored(zkstate.EntityPath(zkstate.TopicEntity, topic), admin.IgnoredTopicConfigs(c), effect+" until the config is set again or removed")
}

func (l *liveConfig) reportIgnoredOfBrokers(stored layers) {
	l.reportIgnored(zkstate.EntityPath(zkstate.BrokerEntity, zkstate.DefaultEntity), admin.IgnoredBrokerConfigs(stored.all),
		"The per-broker config, the static config or the default applies")
	l.reportIgnored(zkstate.EntityPath(zkstate.BrokerEntity, l.brokerID), admin.IgnoredBrokerConfigs(stored.own),
		"The cluster-wide config, the static config or the default applies")
}

// inForce implements admin.Config.InForce. It returns what the caller has just read, which may be
// newer than the last notification, unless that znode is unusable or this broker has refused it.
func (l *liveConfig) inForce(defaults bool, stored map[string]string) map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	known, applied := l.mu.own, l.mu.inForce.own
	if defaults {
		known, applied = l.mu.all, l.mu.inForce.all
	}
	if stored != nil && maps.Equal(known, applied) {
		return stored
	}
	configs := map[string]string{}
	maps.Copy(configs, applied)
	for _, name := range []string{leaderRate, followerRate, moveRate} { // these apply even from a refused znode
		delete(configs, name)
		if value, set := known[name]; set {
			configs[name] = value
		}
	}
	return configs
}
