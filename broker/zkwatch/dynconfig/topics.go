package dynconfig

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// readTimeout bounds how long the creation of a log waits for its topic's overrides.
const readTimeout = 10 * time.Second

// loadTopics reads every topic's overrides. It does not discard overrides that LogConfig caches in
// the meantime: they may belong to a new topic, and topic creation sends no notification.
func (m *Manager) loadTopics(ctx context.Context) error {
	m.mu.Lock()
	// Replicas may have been removed while this broker had no ZooKeeper session, so the cached
	// overrides may belong to deleted topics.
	clear(m.mu.current)
	m.mu.Unlock()
	listed, err := m.zk.One(ctx, zkstate.Children(zkstate.EntityTypePath(zkstate.TopicEntity)))
	if err != nil {
		return err
	}
	ops := make([]zkstate.Op, 0, len(listed.Children))
	for _, topic := range listed.Children {
		ops = append(ops, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, topic)))
	}
	results, err := m.zk.Do(ctx, ops)
	if err != nil {
		return err
	}
	topics := map[string]zkstate.EntityConfig{}
	for i, r := range results {
		if r.Err != nil {
			continue // the topic was deleted after it was listed
		}
		c, err := zkstate.DecodeEntityConfig(r.Data)
		if err != nil {
			m.log.WithError(err).Warnf("Topic %s: ignoring its malformed config znode; the previous overrides or the defaults apply", listed.Children[i])
			continue
		}
		m.reportInvalidTopicConfigs(listed.Children[i], c)
		topics[listed.Children[i]] = c
	}
	m.mu.Lock()
	for topic, c := range topics {
		if !m.mu.current[topic] {
			m.mu.topics[topic] = c
		}
	}
	m.mu.reads++
	m.mu.Unlock()
	return nil
}

// LogsOpened ends the startup phase. During that phase, LogConfig trusts the overrides that Load
// has read, without reading ZooKeeper again.
func (m *Manager) LogsOpened() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.opened = true
	// Stop trusting the cached overrides for new logs. A log found at startup may no longer be
	// assigned to this broker, which then gets no StopReplica when the topic is deleted.
	clear(m.mu.current)
}

// LogConfig returns the config of a topic's logs. For the topic's first log it reads ZooKeeper even
// if overrides are cached. They may belong to an earlier topic of the same name: creation sends no
// notification, and only brokers with a replica get a StopReplica.
func (m *Manager) LogConfig(topic string) commitlog.Config {
	m.mu.Lock()
	overrides, known := m.mu.topics[topic]
	if known && !m.mu.opened {
		m.mu.current[topic] = true
	}
	_, assigned := m.mu.topicIDs[topic] // by the controller, so the topic exists
	current, values, reads := m.mu.current[topic], m.mu.values, m.mu.reads
	m.mu.Unlock()
	if current {
		return m.lastLogConfig.of(values, topic, overrides)
	}
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	c, exists, err := m.readTopic(ctx, topic)
	if err == nil && !exists && !assigned {
		return m.configWithoutTopic(topic)
	}
	if err != nil {
		m.log.WithError(err).Warnf("Topic %s: could not read its configs; retention and compaction are paused until they can be read", topic)
		// Drop the cached overrides: they may belong to an earlier topic of this name.
		m.LogDeleted(topic, true)
		m.markStale(topic)
		noCleanup := logConfig(values, topic, overrides)
		noCleanup.CleanupDelete, noCleanup.CleanupCompact = false, false
		return noCleanup
	}
	m.reportInvalidTopicConfigs(topic, c)
	m.mu.Lock()
	m.mu.topics[topic], m.mu.current[topic] = c, true
	overtaken := m.mu.reads != reads // a concurrent read may have cached newer overrides
	m.mu.Unlock()
	if overtaken {
		m.markStale(topic)
	}
	return m.lastLogConfig.of(values, topic, c)
}

// readTopic reads a topic's overrides. A topic that was created by hand may lack their znode.
func (m *Manager) readTopic(ctx context.Context, topic string) (c zkstate.EntityConfig, exists bool, err error) {
	c, version, err := m.zk.EntityConfig(ctx, zkstate.TopicEntity, topic)
	if err != nil || version != zkstate.AnyVersion {
		return c, true, err
	}
	// The connected server may not have a new topic yet.
	if _, err := m.zk.One(ctx, zkstate.Sync(zkstate.TopicsPath)); err != nil {
		return nil, false, err
	}
	if _, err := m.zk.One(ctx, zkstate.Exists(zkstate.TopicPath(topic))); errors.Is(err, zkstate.ErrNoNode) {
		return c, false, nil
	}
	c, _, err = m.zk.EntityConfig(ctx, zkstate.TopicEntity, topic)
	return c, true, err
}

// configWithoutTopic returns the config of a log whose topic is not in ZooKeeper. The topic may have
// had a longer retention than the broker's default, so nothing is deleted.
func (m *Manager) configWithoutTopic(topic string) commitlog.Config {
	m.LogDeleted(topic, true)
	m.mu.Lock()
	logged := m.mu.missing[topic]
	m.mu.missing[topic] = true
	m.mu.Unlock()
	if !logged {
		m.log.Warnf("Topic %s is not in ZooKeeper; its logs are kept without retention and compaction. Remove them with "+
			"'barnabas unreferenced delete', or run 'barnabas recover' if ZooKeeper has lost the topic", topic)
	}
	c := logConfig(m.Values(), topic, nil)
	c.CleanupDelete, c.CleanupCompact = false, false
	return c
}

// NoteTopicID records the id of the topic that new logs with this name belong to, and invalidates
// the cached overrides if the id has changed. A broker that missed a deletion still has logs of the
// earlier topic, so LogDeleted alone would leave that topic's overrides in use.
func (m *Manager) NoteTopicID(topic string, id topicref.TopicID) {
	m.mu.Lock()
	if m.mu.topicIDs[topic] != id {
		delete(m.mu.current, topic)
	}
	m.mu.topicIDs[topic] = id
	created := m.mu.missing[topic]
	delete(m.mu.missing, topic)
	m.mu.Unlock()
	if created { // its logs from the start are still without retention
		m.markStale(topic)
	}
}

// markStale makes Follow read a topic's overrides again, as if a notification had named it.
func (m *Manager) markStale(topic string) {
	m.mu.Lock()
	m.mu.stale[topic] = true
	m.mu.Unlock()
	wait.Signal(m.staleSignal)
}

func (m *Manager) rereadStale(ctx context.Context) error {
	m.mu.Lock()
	topics := m.mu.stale
	m.mu.stale = map[string]bool{}
	m.mu.Unlock()
	return m.rereadTopics(ctx, slices.Sorted(maps.Keys(topics)))
}

// LogDeleted records that a log of the topic was deleted. The topic may be recreated, so its next
// log rereads the overrides from ZooKeeper. They stay cached until the last log is deleted, since
// the remaining logs need them when the broker's defaults change.
func (m *Manager) LogDeleted(topic string, last bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.mu.current, topic)
	if last {
		delete(m.mu.topics, topic)
		delete(m.mu.topicIDs, topic)
	}
}

func (m *Manager) topicOverrides() map[string]zkstate.EntityConfig {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.mu.topics)
}
