package field

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// alterBroker changes a dynamic config of one broker, or the cluster default ("").
func alterBroker(t *testing.T, addr, broker string, one kmsg.IncrementalAlterConfigsRequestResourceConfig) {
	t.Helper()
	req := withVersion(1, kmsg.NewPtrIncrementalAlterConfigsRequest())
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{one}}}
	got := roundTrip[*kmsg.IncrementalAlterConfigsResponse](dial(t, addr), req).Resources[0]
	require.Zero(t, got.ErrorCode, stringOrEmpty(got.ErrorMessage))
}

// BR-055: a dynamically set advertised address is published at once, and again after a restart.
func TestADynamicAdvertisedListenerAppliesAtOnceAndAfterARestart(t *testing.T) {
	for name, program := range map[string]cluster.Program{"barnabas": cluster.Barnabas, "apache": cluster.Kafka(apacheVersion)} {
		t.Run(name, func(t *testing.T) {
			if name == "apache" {
				needApache(t)
			}
			b := cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), 1, nil, func(int) map[string]string { return nil }).Brokers[0]
			_, port, err := net.SplitHostPort(b.Addr)
			require.NoError(t, err)
			awaitPublished := func(when string) {
				c := dial(t, b.Addr)
				cluster.Eventually(t, patience, func() bool {
					known := describe(c).Brokers
					// The list is empty if the broker has lost its ZooKeeper session meanwhile.
					return len(known) == 1 && known[0].Host == "localhost"
				}, "the other address is published %s", when)
			}
			alterBroker(t, b.Addr, "1", configChange("advertised.listeners", kmsg.IncrementalAlterConfigOpSet, "PLAINTEXT://localhost:"+port))
			awaitPublished("at once")
			b.Stop(t)
			b.Start(t)
			b.WaitReady(t)
			awaitPublished("after a restart")
		})
	}
}

// scramUser creates a SCRAM user and returns the client option that logs in as that user.
func scramUser(t *testing.T, addr string) kgo.Opt {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	altered, err := kadm.NewClient(client).AlterUserSCRAMs(lane.Patience(t), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "alice-secret"}})
	require.NoError(t, err)
	require.NoError(t, altered.Error())
	return kgo.SASL(scram.Auth{User: "alice", Pass: "alice-secret"}.AsSha256Mechanism())
}

// awaitAdvertised waits until a client that bootstraps from an address finds it advertised.
func awaitAdvertised(t *testing.T, addr string, options ...kgo.Opt) {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.MetadataMinAge(50*time.Millisecond))...)
	require.NoError(t, err)
	defer client.Close()
	cluster.Eventually(t, patience, func() bool {
		known, err := kadm.NewClient(client).ListBrokers(lane.Patience(t))
		return err == nil && len(known) == 1 && net.JoinHostPort(known[0].Host, fmt.Sprint(known[0].Port)) == addr
	}, "%s is published", addr)
}

// awaitRefused waits until connections to an address are refused.
func awaitRefused(t *testing.T, addr string) {
	cluster.Eventually(t, patience, func() bool {
		socket, err := net.Dial("tcp", addr)
		if err == nil {
			_ = socket.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	}, "%s is closed", addr)
}

// Listeners, including SASL ones, are opened and closed while the broker runs (KIP-226). A listener
// that is not open is not advertised.
func TestListenersAreOpenedAndClosedWhileTheBrokerRuns(t *testing.T) {
	for name, program := range map[string]cluster.Program{"barnabas": cluster.Barnabas, "apache": cluster.Kafka(apacheVersion)} {
		t.Run(name, func(t *testing.T) {
			if name == "apache" {
				needApache(t)
			}
			b := cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), 1, nil, func(int) map[string]string {
				return map[string]string{
					"listener.security.protocol.map":                      "PLAINTEXT:PLAINTEXT,MORE:PLAINTEXT,PROVEN:SASL_PLAINTEXT",
					"listener.name.proven.sasl.enabled.mechanisms":        "SCRAM-SHA-256",
					"listener.name.proven.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
				}
			}).Brokers[0]
			scramLogin := scramUser(t, b.Addr)
			more, proven := fmt.Sprintf("127.0.0.1:%d", lane.Port(t)), fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
			alterBroker(t, b.Addr, "1", configChange("listeners", kmsg.IncrementalAlterConfigOpSet, "PLAINTEXT://"+b.Addr+",MORE://"+more+",PROVEN://"+proven))
			awaitAdvertised(t, more)
			awaitAdvertised(t, proven, scramLogin)
			holding, err := net.Dial("tcp", more)
			require.NoError(t, err)
			defer func() { _ = holding.Close() }()

			alterBroker(t, b.Addr, "1", configChange("listeners", kmsg.IncrementalAlterConfigOpSet, "PLAINTEXT://"+b.Addr+",PROVEN://"+proven))
			require.NoError(t, holding.SetReadDeadline(time.Now().Add(patience)))
			_, err = holding.Read(make([]byte, 1))
			require.ErrorIs(t, err, io.EOF, "the connections of a removed listener are closed")
			awaitRefused(t, more)
			awaitAdvertised(t, proven, scramLogin)

			alterBroker(t, b.Addr, "1", configChange("listeners", kmsg.IncrementalAlterConfigOpDelete, ""))
			awaitRefused(t, proven)
			awaitAdvertised(t, b.Addr)
		})
	}
}

// The cluster default for unclean leader election also applies to a newly started controller.
func TestANewControllerUsesTheClusterDefaultForUncleanElection(t *testing.T) {
	zookeeper := zktest.Embedded(t).Addr()
	c := cluster.Start(t, zookeeper, 2, map[string]string{"controlled.shutdown.enable": "false", "zookeeper.session.timeout.ms": "3000"})
	first, second := c.Brokers[0], c.Brokers[1]
	alterBroker(t, first.Addr, "", configChange("unclean.leader.election.enable", kmsg.IncrementalAlterConfigOpSet, "true"))
	createWritableTopic(t, first.Addr, "unclean", 1, 2)
	c.WaitWhole(t, "unclean", 1, 2)
	second.Stop(t)
	known := dial(t, first.Addr)
	cluster.Eventually(t, patience, func() bool {
		p := describe(known, "unclean").Topics[0].Partitions
		return len(p) == 1 && p[0].Leader == 1 && len(p[0].ISR) == 1
	}, "the first leads alone")
	first.Stop(t)
	z := openTree(t, zookeeper)
	// Delete the config change notifications, as their expiry does after 15 minutes.
	for _, reported := range z.children(zkstate.ConfigChangesPath) {
		_, err := z.runOp(zkstate.Delete(zkstate.ConfigChangesPath+"/"+reported, zkstate.AnyVersion))
		require.NoError(t, err)
	}
	second.Start(t)
	second.WaitReady(t)
	awaitLeaders(t, dial(t, second.Addr), "unclean", 1)
}

// A dynamic broker config or cluster default applies at once to topics without an override, until
// it is deleted.
func TestDefaultsOfTopicsChangeWhileTheBrokerRuns(t *testing.T) {
	now := time.Now().UnixMilli()
	producesWith := func(code int16, records ...record) func(c *conn, topic string) bool {
		return func(c *conn, topic string) bool {
			return produceRaw(c, 9, topic, 0, -1, batch{records: records}.encode(c.t)).ErrorCode == code
		}
	}
	large := recordsAt(now, strings.Repeat("x", 6000))
	effects := map[string]func(c *conn, topic string) bool{
		"message.max.bytes=1000":                          producesWith(kerr.MessageTooLarge.Code, large...),
		"log.segment.bytes=1000":                          producesWith(kerr.RecordListTooLarge.Code, large...),
		"log.cleanup.policy=compact":                      producesWith(kerr.InvalidRecord.Code, recordsAt(now, "without a key")...),
		"log.message.timestamp.before.max.ms=1000":        producesWith(kerr.InvalidTimestamp.Code, recordsAt(now-int64(time.Hour/time.Millisecond), "x")...),
		"log.message.timestamp.after.max.ms=3600000":      producesWith(kerr.InvalidTimestamp.Code, recordsAt(now+2*int64(time.Hour/time.Millisecond), "x")...),
		"log.message.timestamp.difference.max.ms=3600000": producesWith(kerr.InvalidTimestamp.Code, recordsAt(now-2*int64(time.Hour/time.Millisecond), "x")...),
		"log.message.timestamp.type=LogAppendTime": func(c *conn, topic string) bool {
			return produceRaw(c, 9, topic, 0, -1, batch{records: recordsAt(now, "x")}.encode(c.t)).LogAppendTime >= 0
		},
		"compression.type=gzip": func(c *conn, topic string) bool {
			at := mustProduce(c, topic, 0, batch{records: recordsAt(now, "x")})
			const attributes = 22 // position of the low byte of a batch's attributes
			return fetch(c, topic, 0, at).RecordBatches[attributes]&7 == 1
		},
		"log.message.downconversion.enable=false": func(c *conn, topic string) bool {
			at := mustProduce(c, topic, 0, batch{records: recordsAt(now, "x")})
			return roundTrip[*kmsg.FetchResponse](c, fetchRequest(2, topic, 0, at, 1<<20)).Topics[0].Partitions[0].ErrorCode == kerr.UnsupportedVersion.Code
		},
	}
	eachBroker(t, func(t *testing.T, addr string) {
		c := dial(t, addr)
		for setting, effect := range effects {
			name, to, _ := strings.Cut(setting, "=")
			for _, broker := range []string{"", "1"} {
				topic := newTopic(t, addr, 1)
				require.False(t, effect(c, topic), setting)
				alterBroker(t, addr, broker, configChange(name, kmsg.IncrementalAlterConfigOpSet, to))
				cluster.Eventually(t, patience, func() bool { return effect(c, topic) }, "%s of broker %q", setting, broker)
				alterBroker(t, addr, broker, configChange(name, kmsg.IncrementalAlterConfigOpDelete, ""))
				cluster.Eventually(t, patience, func() bool { return !effect(c, topic) }, "%s of broker %q taken back", setting, broker)
			}
		}
	})
}
