package admin

import "barnabas/internal/base/topicref"

// coordinatorTopic returns the row of a coordinator's topic if a broker is to guard it, or else nil. A tool
// that writes to ZooKeeper changes such a topic as Kafka's tools do.
func (a *Admin) coordinatorTopic(name string) *topicref.Internal {
	if a.cfg.BrokerID < 0 || !topicref.OfCoordinator(name) {
		return nil
	}
	return topicref.Lookup(name)
}

// keepStateConfigs adds to the requested overrides of a coordinator's topic the stored ones that it leaves
// out, and without which the brokers' default retention would delete the coordinator's state.
func (a *Admin) keepStateConfigs(topic string, stored, requested map[string]string) {
	t := a.coordinatorTopic(topic)
	if t == nil {
		return
	}
	for _, name := range []string{"cleanup.policy", "retention.ms", "retention.bytes"} {
		value, isStored := stored[name]
		if _, given := requested[name]; isStored && !given && t.Overrides[name] != "" {
			requested[name] = value
		}
	}
}
