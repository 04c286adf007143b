package metrics

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// These tests check that events that lose records or stop a broker from serving are logged exactly
// once.

// logLinesContaining returns the lines of the brokers' logs that contain a phrase.
func logLinesContaining(phrase string, brokers ...*cluster.Broker) []string {
	var found []string
	for _, b := range brokers {
		for line := range strings.Lines(b.LogTail(1 << 30)) {
			if strings.Contains(line, phrase) {
				found = append(found, line)
			}
		}
	}
	return found
}

// awaitSingleLogLine waits for the one line with a phrase, and checks its level.
func awaitSingleLogLine(t *testing.T, level, phrase string, brokers ...*cluster.Broker) string {
	t.Helper()
	require.Eventually(t, func() bool { return len(logLinesContaining(phrase, brokers...)) > 0 }, patience, 20*time.Millisecond, "a line with %q", phrase)
	lines := logLinesContaining(phrase, brokers...)
	require.Len(t, lines, 1)
	assert.Contains(t, lines[0], "level="+level)
	return lines[0]
}

// startInOrder starts brokers of which the first is the controller.
func startInOrder(t *testing.T, n int, settings map[string]string) (*cluster.Cluster, scrapedBroker) {
	addr := fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
	settings["zookeeper.session.timeout.ms"] = "30000"
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), n, settings, func(int) map[string]string { return nil })
	c.Brokers[0].Set("barnabas.metrics.listener", addr)
	for _, b := range c.Brokers {
		b.Start(t)
		b.WaitReady(t)
	}
	c.WaitTogether(t)
	return c, scrapedBroker{c.Brokers[0], "http://" + addr + "/metrics"}
}

func connectZooKeeper(t *testing.T, addr string) *zkstate.Client {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	zk, err := zkstate.Connect(zkstate.Config{Servers: addr, SessionTimeout: time.Minute, Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	return zk
}

func TestAnUncleanElectionAndItsTruncationAreLoggedAndCounted(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	c, controller := startInOrder(t, 3, map[string]string{
		"unclean.leader.election.enable": "true", "auto.leader.rebalance.enable": "false", "controlled.shutdown.retry.backoff.ms": "50",
	})
	leader, follower := c.Brokers[1], c.Brokers[2]
	assignment := zkstate.TopicAssignment{Version: 2, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{2, 3}}}}
	require.NoError(t, connectZooKeeper(t, c.ZooKeeper).CreateRecursive(requestContext(t), zkstate.TopicPath("orders"), assignment.Encode()))
	c.WaitWhole(t, "orders", 1, 2)
	produce := func(n int) {
		client := dial(t, c, kgo.DefaultProduceTopic("orders"), kgo.SeedBrokers(controller.Addr), kgo.AlwaysRetryEOF())
		records := make([]*kgo.Record, n)
		for i := range records {
			records[i] = kgo.StringRecord("value")
		}
		require.NoError(t, client.ProduceSync(requestContext(t), records...).FirstErr())
	}
	produce(10)
	follower.Stop(t)
	produce(100)
	leader.Stop(t)
	assert.Contains(t, awaitSingleLogLine(t, "warning", "No leader elected for 1 partition (leader offline)", controller.Broker), "orders-0 (ISR 2)")
	const metric = "kafka_controller_controllerstats_uncleanleaderelections_total"
	assert.Zero(t, controller.scrape(t).value(metric, ""))

	follower.Start(t)
	assert.Contains(t, awaitSingleLogLine(t, "warning", "Unclean leader election", controller.Broker), "orders-0 (leader 3, ISR was 2)")
	leader.Start(t)
	line := awaitSingleLogLine(t, "warning", "Truncating to offset", leader)
	assert.Contains(t, line, "Truncating to offset 10 drops 100 records that leader 3 does not have")
	assert.Contains(t, line, "100 of them below the high watermark 110")
	assert.Contains(t, line, "partition=orders-0")
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.EqualValues(t, 1, controller.scrape(t).value(metric, "")) }, patience, 100*time.Millisecond)
}

func TestADeadBrokerIsNamedOnceAlsoWhenItWasTheController(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	c, _ := startInOrder(t, 3, map[string]string{})
	_, err := kadm.NewClient(dial(t, c)).CreateTopic(requestContext(t), 60, 3, nil, "orders")
	require.NoError(t, err)
	c.WaitWhole(t, "orders", 60, 3)

	c.Brokers[0].Kill(t)
	c.Brokers = c.Brokers[1:]
	c.WaitWhole(t, "orders", 60, 2)
	for _, b := range c.Brokers {
		// Ignore fetch warnings: how often a fetch reaches a leader that is not ready yet depends
		// on timing.
		warnings := slices.DeleteFunc(logLinesContaining("level=warning", b), func(line string) bool { return strings.Contains(line, "fetching from the leader") })
		assert.Less(t, len(warnings), 10, "broker 1 led 20 partitions: %q", warnings)
	}
	line := awaitSingleLogLine(t, "warning", "Broker 1 is down", c.Brokers...)
	assert.Contains(t, line, "it was the controller")
	assert.Contains(t, line, "live brokers: 2,3")

	controller, other := c.Brokers[0], c.Brokers[1]
	if len(logLinesContaining("Broker 1 is down", controller)) == 0 {
		controller, other = other, controller
	}
	other.Kill(t)
	assert.Contains(t, awaitSingleLogLine(t, "warning", fmt.Sprintf("Broker %d is down", other.ID), controller), fmt.Sprintf("live brokers: %d", controller.ID))
}

func TestTheControllerWarnsOnceOfABrokerThatItCannotReach(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	advertised := cluster.FreeAddr(t)
	b := cluster.Prepare(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"advertised.listeners": "PLAINTEXT://" + advertised, "zookeeper.session.timeout.ms": "30000",
	}, func(int) map[string]string { return nil }).Brokers[0]
	b.Launch(t)
	line := awaitSingleLogLine(t, "warning", "cannot reach broker 1", b)
	assert.Contains(t, line, advertised)
	assert.Contains(t, line, "connection refused")

	// The advertised address drops three connections, and then forwards to the broker.
	var connections atomic.Int32
	cluster.StartProxy(t, advertised, b.Addr, func(c *cluster.ProxyConn) {
		if connections.Add(1) > 3 {
			c.Forward(nil, nil)
		}
	})
	awaitSingleLogLine(t, "info", "reaches broker 1 at "+advertised+" again", b)
	assert.Len(t, logLinesContaining("cannot reach broker 1", b), 1)
}

func TestInvalidConfigsInZooKeeperAreLoggedAndNotDescribed(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	c, _ := startInOrder(t, 1, map[string]string{"log.segment.bytes": "5000000"})
	b, zk := c.Brokers[0], connectZooKeeper(t, c.ZooKeeper)
	adm := kadm.NewClient(dial(t, c))
	_, err := adm.CreateTopic(requestContext(t), 2, 1, nil, "orders")
	require.NoError(t, err)
	c.WaitWhole(t, "orders", 2, 1)
	store := func(entity zkstate.EntityType, name string, configs zkstate.EntityConfig) {
		require.NoError(t, zk.SetEntityConfig(requestContext(t), entity, name, configs))
	}
	described := func(resources kadm.ResourceConfigs, err error) map[string]string {
		require.NoError(t, err)
		require.NoError(t, resources[0].Err)
		values := map[string]string{}
		for _, c := range resources[0].Configs {
			values[c.Key] = c.MaybeValue() + " " + c.Source.String()
		}
		return values
	}
	store(zkstate.BrokerEntity, "1", zkstate.EntityConfig{"log.segment.bytes": "many", "num.partitions": "7", "message.max.bytes": "2000000"})
	store(zkstate.BrokerEntity, zkstate.DefaultEntity, zkstate.EntityConfig{"leader.replication.throttled.rate": "fast"})
	store(zkstate.TopicEntity, "orders", zkstate.EntityConfig{"segment.bytes": "big", "retention.ms": "1h", "segment.ms": "60000"})
	check := func(starts int) {
		for phrase, cause := range map[string]string{
			"/config/brokers/1":         "Invalid value many for configuration log.segment.bytes: Not a number of type INT; num.partitions cannot be updated dynamically",
			"/config/brokers/<default>": "Invalid value fast for configuration leader.replication.throttled.rate",
			"/config/topics/orders":     "Invalid value big for configuration segment.bytes: Not a number of type INT. Retention and compaction of the topic are paused",
		} {
			require.Eventually(t, func() bool { return len(logLinesContaining(phrase, b)) >= starts }, patience, 20*time.Millisecond, phrase)
			lines := logLinesContaining(phrase, b)
			assert.Len(t, lines, starts)
			assert.Contains(t, lines[starts-1], cause)
			assert.Contains(t, lines[starts-1], "level=error")
		}
		broker := described(adm.DescribeBrokerConfigs(requestContext(t), 1))
		assert.Equal(t, "5000000 STATIC_BROKER_CONFIG", broker["log.segment.bytes"])
		assert.Equal(t, "1 DEFAULT_CONFIG", broker["num.partitions"])
		assert.Equal(t, "2000000 DYNAMIC_BROKER_CONFIG", broker["message.max.bytes"])
		assert.NotContains(t, broker, "leader.replication.throttled.rate")
		topic := described(adm.DescribeTopicConfigs(requestContext(t), "orders"))
		assert.Equal(t, "5000000 STATIC_BROKER_CONFIG", topic["segment.bytes"])
		assert.Equal(t, "-1 DYNAMIC_TOPIC_CONFIG", topic["retention.ms"])
		assert.Equal(t, "60000 DYNAMIC_TOPIC_CONFIG", topic["segment.ms"])
	}
	check(1)
	b.Stop(t)
	b.Start(t)
	c.WaitWhole(t, "orders", 2, 1)
	adm = kadm.NewClient(dial(t, c))
	check(2)

	// The previous configs stay in force when the new ones contradict each other, or are malformed.
	store(zkstate.BrokerEntity, "1", zkstate.EntityConfig{"message.max.bytes": "3000000", "max.connections.per.ip": "0"})
	awaitSingleLogLine(t, "error", "conflict with each other", b)
	assert.Equal(t, "2000000 DYNAMIC_BROKER_CONFIG", described(adm.DescribeBrokerConfigs(requestContext(t), 1))["message.max.bytes"])
	_, err = zk.One(requestContext(t), zkstate.Set(zkstate.EntityPath(zkstate.BrokerEntity, "1"), []byte("{"), zkstate.AnyVersion))
	require.NoError(t, err)
	assert.Equal(t, "2000000 DYNAMIC_BROKER_CONFIG", described(adm.DescribeBrokerConfigs(requestContext(t), 1))["message.max.bytes"])
}
