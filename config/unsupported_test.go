package config

import (
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// safeToIgnore lists the keys without effect, grouped by the reason why ignoring them neither
// widens access nor changes the broker's role. Any other key must be implemented or fail the
// startup.
var safeToIgnore = map[string][]string{
	"Kafka reads it only in KRaft mode or during a migration, and both are refused": {
		"broker.heartbeat.interval.ms", "broker.session.timeout.ms", "controller.quorum.*", "early.start.listeners",
		"initial.broker.registration.timeout.ms", "log.dir.failure.timeout.ms", "max.request.partition.size.limit", "metadata.*", "sasl.mechanism.controller.protocol",
		"server.max.startup.time.ms", "telemetry.max.bytes", "unclean.leader.election.interval.ms", "zookeeper.metadata.migration.min.batch.size",
		"group.share.enable", "group.share.max.groups", "group.coordinator.append.linger.ms", "group.coordinator.new.enable", "group.coordinator.threads",
	},
	"it needs tiered storage, which is refused": {"remote.*", "log.local.retention.*"},
	"it offers more, and restricts nothing":     {"unstable.*"},
	"it concerns JMX and metrics reporters":     {"auto.include.jmx.reporter", "kafka.metrics.*", "metrics.*"},
	"it tunes threads, queues or timers": {
		"background.threads", "num.io.threads", "num.network.threads", "queued.max.requests", "*.purgatory.purge.interval.requests", "log.initial.task.delay.ms",
		"*replication.quota.window.*", "socket.connection.setup.timeout.*", "zookeeper.sync.time.ms",
		"sasl.kerberos.kinit.cmd", "sasl.kerberos.min.time.before.relogin", "sasl.kerberos.ticket.renew.jitter",
	},
	"package ssl refuses all but the JDK's own where TLS is used": {"ssl.provider"},
}

func TestEveryKeyWithoutEffectIsHarmless(t *testing.T) {
	for _, k := range Broker.Keys() {
		reasons := 0
		for _, patterns := range safeToIgnore {
			if slices.ContainsFunc(patterns, func(pattern string) bool { matches, _ := path.Match(pattern, k.Name); return matches }) {
				reasons++
			}
		}
		if k.Acted {
			continue
		}
		assert.Equal(t, 1, reasons, k.Name)
		if k.Default != nil {
			_, err := New(map[string]string{k.Name: *k.Default})
			assert.NoError(t, err, k.Name)
		}
	}
}

func TestUnsupportedConfigsThatAreUnsafeToIgnoreFailStartup(t *testing.T) {
	for name, value := range map[string]string{
		"client.quota.callback.class":                   "org.example.Quotas",
		"security.providers":                            "org.example.Fips",
		"listener.name.inside.security.providers":       "org.example.Fips",
		"controller.listener.names":                     "CONTROLLER",
		"group.coordinator.rebalance.protocols":         "classic,share",
		"principal.builder.class":                       "org.example.Principals",
		"sasl.client.callback.handler.class":            "org.example.Handler",
		"sasl.login.class":                              "org.example.Login",
		"listener.name.inside.ssl.engine.factory.class": "org.example.Engines",
		"process.roles":                                 "broker",
		"authorizer.zookeeper.ssl.client.enable":        "true",
	} {
		_, err := New(map[string]string{name: value, "authorizer.class.name": authorizers[0]})
		assert.ErrorContains(t, err, "for configuration "+name+": ")
	}
	for name := range unsupported {
		k := Broker.Lookup(name)
		require.NotNil(t, k, name)
		v, err := New(nil)
		require.NoError(t, err)
		_, err = New(map[string]string{name: v.String(name)})
		assert.NoError(t, err, "%s at its default, or empty", name)
	}
}

func TestZooKeeperClientSecurePropertyWinsOverSSLClientEnableFalse(t *testing.T) {
	v, err := New(map[string]string{"zookeeper.ssl.client.enable": "false"})
	require.NoError(t, err)
	assert.Equal(t, "true", v.ZooKeeperTLS("-Dzookeeper.client.secure=true", "zookeeper.ssl.client.enable"))
}

func TestKafkasDefaultSSLEngineFactoryAndEveryVersionOf24AreAccepted(t *testing.T) {
	const factory = "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"
	_, err := New(map[string]string{
		"ssl.engine.factory.class": factory, "listener.name.inside.ssl.engine.factory.class": factory, "inter.broker.protocol.version": "2.4-IV0",
	})
	assert.NoError(t, err)
}
