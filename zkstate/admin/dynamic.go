package admin

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Validation of dynamic broker configs (KIP-226). Some are cluster-wide, some per-broker, security
// configs need a listener prefix, and most are read-only. Unknown keys are accepted, since they may
// be a plug-in's, except those of Kafka 4.

// kafka4Keys are the dynamic broker configs of Kafka 4.4 that Barnabas does not have. Storing one
// would tell the operator that it is in effect.
var kafka4Keys = []string{
	"cordoned.log.dirs",
	"follower.fetch.last.tiered.offset.enable", "group.consumer.assignment.interval.ms", "group.consumer.assignor.offload.enable",
	"group.coordinator.cached.buffer.max.bytes", "group.share.assignment.interval.ms", "group.share.assignor.offload.enable",
	"group.streams.assignment.interval.ms", "group.streams.assignor.offload.enable", "log.remote.copy.lag.bytes", "log.remote.copy.lag.ms",
	"max.decompressed.message.bytes", "remote.list.offsets.request.timeout.ms", "remote.log.manager.follower.thread.pool.size",
	"share.coordinator.cached.buffer.max.bytes",
}

// quotaKeys are the broker configs that can only be set dynamically.
var quotaKeys = map[string]string{
	"leader.replication.throttled.rate": "Replication throttle in bytes per second on the leader, " +
		"for the replicas in leader.replication.throttled.replicas.",
	"follower.replication.throttled.rate": "Replication throttle in bytes per second on the follower, " +
		"for the replicas in follower.replication.throttled.replicas.",
	"replica.alter.log.dirs.io.max.bytes.per.second": "Throttle in bytes per second for moving replicas between this broker's log directories.",
}

const quotaDefault = "9223372036854775807"

// brokerKey looks up a broker config, including the dynamic-only ones.
func (a *Admin) brokerKey(name string) (BrokerKey, bool) {
	if doc, ok := quotaKeys[name]; ok {
		def := quotaDefault
		return BrokerKey{Name: name, Type: TypeLong, Default: &def, Mode: ClusterWide, Synonyms: []string{name}, Doc: doc}, true
	}
	return a.cfg.Table.BrokerKey(name)
}

// stripListenerPrefix strips the listener.name.NAME. prefix from a key.
func stripListenerPrefix(name string) (base string, prefixed bool) {
	rest, ok := strings.CutPrefix(name, "listener.name.")
	if !ok {
		return name, false
	}
	_, base, ok = strings.Cut(rest, ".")
	if !ok {
		return name, false
	}
	return base, true
}

// clusterWideOnListeners are the only keys behind a listener's prefix that may be set for all
// brokers at once.
var clusterWideOnListeners = []string{"max.connections", "max.connection.creation.rate", "num.network.threads"}

// connectionLimits are broker-wide limits that can also be set per listener.
var connectionLimits = []string{"max.connections", "max.connection.creation.rate"}

// invalidCombinationError returns Kafka's error for configs that are valid singly but not in
// combination.
func invalidCombinationError(why string) error {
	return newError(kerr.InvalidRequest, "Invalid value %s for configuration Invalid dynamic configuration", why)
}

func parseValidatedInt(text string) int64 {
	// parsing cannot fail: the config table has validated the text
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return n
}

// storeKeys are the keystore and truststore configs, which are dynamic only with a listener prefix.
var storeKeys = []string{"ssl.key.password", "ssl.keystore.certificate.chain",
	"ssl.keystore.key", "ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type",
	"ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type"}

// validateBrokerConfigs validates a broker's complete dynamic config, or the cluster-wide default.
// stored is the znode's current content.
func (a *Admin) validateBrokerConfigs(r Resource, configs, stored map[string]string) error {
	refuse := func(names []string, why, set string) error {
		if len(names) == 0 {
			return nil
		}
		return newError(kerr.InvalidRequest, "%s: %s(%s)", why, set, strings.Join(names, ", "))
	}
	var missing, readOnly, bare, perBroker []string
	names := slices.Sorted(maps.Keys(configs))
	for _, name := range names {
		base, prefixed := stripListenerPrefix(name)
		key, known := a.brokerKey(name)
		switch {
		case slices.Contains(kafka4Keys, name):
			// One that an older broker has stored must not prevent other changes.
			if configs[name] != "" && configs[name] != stored[name] {
				missing = append(missing, name)
			}
		case known && !prefixed && key.Mode == ReadOnly:
			readOnly = append(readOnly, name)
		case slices.Contains(storeKeys, name):
			bare = append(bare, name)
		case known && !prefixed && key.Mode == PerBroker, prefixed && !slices.Contains(clusterWideOnListeners, base):
			perBroker = append(perBroker, name)
		}
	}
	if err := refuse(missing, "Barnabas does not have these configs of Kafka 4, so they would have no effect", "Set"); err != nil {
		return err
	}
	if err := refuse(readOnly, "Cannot update these configs dynamically", "Set"); err != nil {
		return err
	}
	if err := refuse(bare, "These security configs can be dynamically updated only per-listener using the listener prefix", "HashSet"); err != nil {
		return err
	}
	for _, name := range names {
		if err := a.checkBrokerConfigValue(name, configs[name]); err != nil {
			return newError(kerr.InvalidRequest, "%s", err.Error())
		}
	}
	for _, name := range names {
		// A connection limit of 0 is valid in the config file. As a dynamic config it is refused,
		// since it would lock out all clients.
		if base, _ := stripListenerPrefix(name); slices.Contains(connectionLimits, base) && parseValidatedInt(configs[name]) <= 0 {
			return invalidCombinationError("org.apache.kafka.common.config.ConfigException: Invalid " + base + " " + configs[name])
		}
	}
	if r.Name == "" {
		if err := refuse(perBroker, "Cannot update these configs at default cluster level, broker id must be specified", "Set"); err != nil {
			return err
		}
	}
	for _, name := range names {
		if key, known := a.brokerKey(name); known && key.Mode == ReadOnly {
			if err := a.cfg.Table.CheckBroker(name, configs[name]); err != nil {
				return invalidCombinationError("org.apache.kafka.common.config.ConfigException: " + err.Error())
			}
		}
	}
	if err := a.validateWithBroker(r, configs, stored); err != nil {
		return err
	}
	if len(changedPasswords(configs, stored)) > 0 && a.cfg.Passwords == nil {
		return newError(kerr.InvalidConfig, "Invalid config value for resource %v: Password encoder secret not configured", r)
	}
	return nil
}

// checkBrokerConfigValue validates one value. A read-only config with a listener prefix is skipped
// here, and checked later by validateBrokerConfigs.
func (a *Admin) checkBrokerConfigValue(name, value string) error {
	if _, ok := quotaKeys[name]; ok {
		return checkAtLeastZero(name, value)
	}
	if key, known := a.brokerKey(name); known && key.Mode == ReadOnly {
		return nil
	}
	return a.cfg.Table.CheckBroker(name, value)
}
