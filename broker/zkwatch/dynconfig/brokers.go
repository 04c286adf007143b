package dynconfig

import (
	"context"
	"errors"
	"maps"

	"barnabas/config"
	"barnabas/zkstate"
)

// brokerConfigLayers are the two levels of dynamic broker configs.
type brokerConfigLayers struct{ clusterWide, perBroker zkstate.EntityConfig }

// loadBrokers reads the cluster-wide and the per-broker configs.
func (m *Manager) loadBrokers(ctx context.Context) error {
	m.mu.Lock()
	before := brokerConfigLayers{m.mu.clusterWide, m.mu.perBroker}
	m.mu.Unlock()
	clusterWide, err := m.readLayer(ctx, zkstate.DefaultEntity, before.clusterWide)
	if err != nil {
		return err
	}
	perBroker, err := m.readLayer(ctx, m.brokerID, before.perBroker)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.mu.clusterWide, m.mu.perBroker = clusterWide, perBroker
	m.rebuildEffectiveLocked()
	m.mu.Unlock()
	return nil
}

// readLayer reads the per-broker or cluster-wide configs. before holds the previous ones, and is
// nil at startup. As in Kafka, a malformed znode does not prevent startup. But the znode may have
// set a longer retention than the static config, so retention is unlimited until it is fixed.
func (m *Manager) readLayer(ctx context.Context, name string, before zkstate.EntityConfig) (zkstate.EntityConfig, error) {
	c, version, err := m.zk.EntityConfig(ctx, zkstate.BrokerEntity, name)
	switch path := zkstate.EntityPath(zkstate.BrokerEntity, name); {
	case err == nil && version == zkstate.AnyVersion && len(before) > 0:
		// Deleting all configs does not delete their znode. A missing znode therefore suggests that
		// ZooKeeper has lost its data.
		m.log.Errorf("%s is missing from ZooKeeper; the previous configs stay in effect", path)
		return before, nil
	case !isMalformed(err):
		return m.decrypt(c), err
	case before != nil:
		m.log.WithError(err).Errorf("Ignoring malformed %s; the previous configs stay in effect", path)
		return before, nil
	default:
		m.log.WithError(err).Errorf("Ignoring malformed %s; the default retention is unlimited until the znode is fixed", path)
		return zkstate.EntityConfig{"log.retention.ms": "-1", "log.retention.bytes": "-1"}, nil
	}
}

func isMalformed(err error) bool { return errors.As(err, new(*zkstate.MalformedError)) }

// rebuildEffectiveLocked rebuilds the effective config from the layers as last read. A rejected
// layer keeps its last valid content and does not invalidate the other layer, since falling back to
// the static config could shorten retention.
func (m *Manager) rebuildEffectiveLocked() {
	m.reportInvalidBrokerConfigs(brokerConfigLayers{m.mu.clusterWide, m.mu.perBroker})
	for i, try := range []brokerConfigLayers{{m.mu.clusterWide, m.mu.perBroker}, {m.mu.clusterWide, m.mu.applied.perBroker}, {m.mu.applied.clusterWide, m.mu.perBroker}} {
		v, err := overlayDynamicConfigs(m.mu.static, try.clusterWide, try.perBroker)
		if err == nil {
			m.mu.values, m.mu.applied = v, try
			return
		}
		if i == 0 {
			m.log.WithError(err).Error("Dynamic broker configs conflict with each other or with the static config; the " +
				"previous per-broker or cluster-wide configs stay in effect")
		}
	}
}

// RereadStores updates the static configs of key stores and trust stores from the files that they
// refer to. Call it from one goroutine. The configs that could be read apply even after an error.
func (m *Manager) RereadStores() error {
	m.mu.Lock()
	before := m.mu.static
	m.mu.Unlock()
	static, err := before.RereadStores()
	if static == before {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	values, invalid := overlayDynamicConfigs(static, m.mu.applied.clusterWide, m.mu.applied.perBroker)
	if invalid != nil {
		return errors.Join(err, invalid)
	}
	m.mu.static, m.mu.values = static, values
	return err
}

// overlayDynamicConfigs overlays the static config with the dynamic ones. Invalid values are
// skipped: a broker must start whatever ZooKeeper holds.
func overlayDynamicConfigs(static *config.Values, clusterWide, perBroker zkstate.EntityConfig) (*config.Values, error) {
	set := map[string]string{}
	for _, name := range static.Names() {
		set[name], _ = static.Lookup(name)
	}
	for _, layer := range []zkstate.EntityConfig{clusterWide, perBroker} {
		for name, value := range layer {
			if k := config.LookupBroker(name); k != nil && k.Update != config.ReadOnly && k.Check(value) == nil {
				set[name] = value
			}
		}
	}
	return config.New(set)
}

// Proposed returns the broker config that would result if set replaced the cluster-wide configs (if
// defaults is true) or the per-broker configs.
func (m *Manager) Proposed(defaults bool, set map[string]string) (*config.Values, error) {
	m.mu.Lock()
	static, clusterWide, perBroker := m.mu.static, m.mu.clusterWide, m.mu.perBroker
	m.mu.Unlock()
	if defaults {
		clusterWide = set
	} else {
		perBroker = set
	}
	return overlayDynamicConfigs(static, clusterWide, perBroker)
}

// InEffect implements admin.Config.InForce. stored is the cluster-wide (if defaults is true) or
// per-broker configs that the caller has just read from ZooKeeper, which may be newer than the last
// notification. InEffect returns stored, unless that znode is unusable or this broker has rejected
// it; then it returns the configs that the broker last applied.
func (m *Manager) InEffect(defaults bool, stored map[string]string) map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	known, applied := m.mu.perBroker, m.mu.applied.perBroker
	if defaults {
		known, applied = m.mu.clusterWide, m.mu.applied.clusterWide
	}
	if stored != nil && maps.Equal(known, applied) {
		return stored
	}
	configs := map[string]string{}
	maps.Copy(configs, applied)
	// Throttle rates apply even if the rest of the znode was rejected.
	for _, name := range []string{LeaderRate, FollowerRate, LogDirRate} {
		delete(configs, name)
		if value, set := known[name]; set {
			configs[name] = value
		}
	}
	return configs
}
