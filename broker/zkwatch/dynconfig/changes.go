package dynconfig

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/broker/zkwatch/notify"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// Subscribers apply config changes. They are called on the goroutine of Follow, with no lock held.
type Subscribers struct {
	Logs   func(map[string]commitlog.Config)      // the effective log configs, by topic
	Topic  func(topic string, c commitlog.Config) // called after Logs if the topic's overrides changed
	Broker func(v *config.Values)                 // the effective broker config
}

// Follow applies config changes until ctx ends. events must carry the client's watch and session
// events.
func (m *Manager) Follow(ctx context.Context, events <-chan zkstate.Event, s Subscribers) {
	m.subscribers = s
	m.follow(ctx, events)
}

// follow is the event loop of Follow. It reads the change notifications after each ZooKeeper event
// that may indicate new ones.
func (m *Manager) follow(ctx context.Context, events <-chan zkstate.Event) {
	if err := m.catchUpSinceLoad(ctx); err != nil && ctx.Err() == nil {
		m.log.WithError(err).Warn("Could not read config change notifications at startup")
	}
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-m.staleSignal:
			err = m.rereadStale(ctx)
		case e, open := <-events:
			if !open {
				return
			}
			switch {
			case e.Kind == zkstate.SessionStarted:
				err = m.resync(ctx)
			case e.Kind == zkstate.Connected || e.Path == zkstate.ConfigChangesPath:
				err = m.applyNotifications(ctx)
			}
		}
		if err != nil && ctx.Err() == nil {
			m.log.WithError(err).Warn("Could not apply config changes; retrying in the next ZooKeeper session")
		}
	}
}

// catchUpSinceLoad applies the changes made since the Load at startup. It reloads all configs if
// notifications may have been purged meanwhile: when log recovery took a large part of their
// retention time, or when the ZooKeeper session expired, which may also have interrupted Load.
func (m *Manager) catchUpSinceLoad(ctx context.Context) error {
	if _, session := m.zk.Session(); session != m.loaded.session || time.Since(m.loaded.at) > notify.Retention/2 {
		return m.resync(ctx)
	}
	return m.applyNotifications(ctx)
}

// resync reloads all configs. It sets the notification watch even if the reload fails; otherwise no
// change would be seen for the rest of the session.
func (m *Manager) resync(ctx context.Context) error {
	return errors.Join(m.reload(ctx), m.applyNotifications(ctx))
}

// reload reads all configs and applies each one that has changed, as if a notification had named
// it.
func (m *Manager) reload(ctx context.Context) error {
	before := m.topicOverrides()
	err := m.Load(ctx)
	if m.credentials != nil {
		err = errors.Join(err, m.credentials.Load(ctx))
	}
	// Apply what was loaded even after an error: those changes get no further notification.
	m.applyAll()
	values := m.Values()
	for topic, c := range m.topicOverrides() {
		if !maps.Equal(c, before[topic]) {
			m.subscribers.Topic(topic, logConfig(values, topic, c))
		}
	}
	return err
}

// applyNotifications rereads the entities that new notifications name, and sets the next watch.
func (m *Manager) applyNotifications(ctx context.Context) error {
	payloads, err := m.notifications.Next(ctx)
	if errors.Is(err, notify.ErrMissed) {
		m.log.Warnf("Reloading all configs: %s: %v", m.notifications.Dir(), err)
		return m.reload(ctx)
	}
	if err != nil {
		return err
	}
	var changes []zkstate.ConfigChange
	seen := map[zkstate.ConfigChange]bool{}
	for _, data := range payloads {
		change, err := zkstate.DecodeConfigChange(data)
		if err != nil {
			m.log.WithError(err).Warnf("Ignoring malformed config change notification %q", data)
			continue
		}
		if !seen[change] {
			seen[change] = true
			changes = append(changes, change)
		}
	}
	return m.rereadEntities(ctx, changes)
}

// rereadEntities reads and applies the configs of entities, in order. Consecutive entities of one type
// are read together.
func (m *Manager) rereadEntities(ctx context.Context, changes []zkstate.ConfigChange) error {
	var failures []error
	for len(changes) > 0 {
		kind := changes[0].Type
		var names []string
		for ; len(changes) > 0 && changes[0].Type == kind; changes = changes[1:] {
			names = append(names, changes[0].Name)
		}
		if kind == zkstate.TopicEntity {
			failures = append(failures, m.rereadTopics(ctx, names))
			continue
		}
		configs, err := m.zk.EntityConfigs(ctx, kind, names)
		failures = append(failures, err)
		for _, name := range names {
			if c, read := configs[name]; read {
				m.applyEntity(ctx, zkstate.ConfigChange{Type: kind, Name: name}, c)
			}
		}
	}
	return errors.Join(failures...)
}

// rereadTopics reads the overrides of topics, and applies them in one pass over the logs.
func (m *Manager) rereadTopics(ctx context.Context, names []string) error {
	names = slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, "/") })
	ids := make([]topicref.TopicID, len(names))
	m.mu.Lock()
	for i, name := range names {
		ids[i] = m.mu.topicIDs[name]
	}
	m.mu.Unlock()
	overrides, err := m.zk.EntityConfigs(ctx, zkstate.TopicEntity, names)
	m.mu.Lock()
	for i, name := range names {
		// What was read may belong to an earlier topic of this name, and a creation sends no notification.
		if id, noted := m.mu.topicIDs[name]; noted && id != ids[i] {
			delete(overrides, name)
			m.mu.stale[name] = true
			wait.Signal(m.staleSignal)
		}
	}
	maps.Copy(m.mu.topics, overrides)
	m.mu.reads++
	values := m.mu.values
	m.mu.Unlock()
	if len(overrides) == 0 {
		return err
	}
	configs := make(map[string]commitlog.Config, len(overrides))
	for name, c := range overrides {
		configs[name] = logConfig(values, name, c)
	}
	m.subscribers.Logs(configs)
	for _, name := range names {
		if c, read := overrides[name]; read {
			m.subscribers.Topic(name, configs[name])
			m.log.Infof("Topic %s: %s", name, describeTopic(c))
			m.reportInvalidTopicConfigs(name, c)
		}
	}
	return err
}

// applyEntity applies the config of an entity other than a topic.
func (m *Manager) applyEntity(ctx context.Context, change zkstate.ConfigChange, c zkstate.EntityConfig) {
	switch {
	case change.Type == zkstate.UserEntity || change.Type == zkstate.ClientEntity:
		m.quotas.applyChange(change, c)
		if change.Type == zkstate.UserEntity && m.credentials != nil && !strings.Contains(change.Name, "/") {
			m.credentials.Update(change.Name, c)
		}
	case change.Type == zkstate.IPEntity:
		m.ips.applyChange(ctx, change.Name, c)
	case change.Type == zkstate.BrokerEntity && (change.Name == zkstate.DefaultEntity || change.Name == m.brokerID):
		c = m.decrypt(c)
		m.mu.Lock()
		if change.Name == zkstate.DefaultEntity {
			m.mu.clusterWide = c
		} else {
			m.mu.perBroker = c
		}
		m.rebuildEffectiveLocked()
		m.mu.Unlock()
		m.applyAll()
		m.log.Infof("Broker %s: %s", change.Name, describeBroker(c))
	}
}

// applyAll passes the current configs of all cached topics and of the broker to the subscribers.
func (m *Manager) applyAll() {
	m.mu.Lock()
	values := m.mu.values
	configs := map[string]commitlog.Config{}
	for topic, c := range m.mu.topics {
		configs[topic] = logConfig(values, topic, c)
	}
	m.mu.Unlock()
	m.subscribers.Logs(configs)
	m.subscribers.Broker(values)
}
