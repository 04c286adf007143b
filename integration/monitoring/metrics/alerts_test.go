package metrics

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/internal/alerting"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// These tests cause faults in real brokers, and give their scrapes to promtool.

const protocolsConfig = "group.coordinator.rebalance.protocols"

// monitored is a cluster whose first broker is the controller.
type monitored struct {
	*cluster.Cluster
	t         *testing.T
	zooKeeper zktest.Server
	listeners map[*cluster.Broker]string
}

func prepareMonitored(t *testing.T, n int, configs ...string) *monitored {
	settings := map[string]string{"zookeeper.session.timeout.ms": "30000", "offsets.topic.num.partitions": "1", "auto.leader.rebalance.enable": "false"}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		settings[name] = value
	}
	m := &monitored{t: t, zooKeeper: zktest.Embedded(t), listeners: map[*cluster.Broker]string{}}
	m.Cluster = cluster.Prepare(t, m.zooKeeper.Addr(), n, settings, func(int) map[string]string { return nil })
	for _, b := range m.Brokers {
		m.listeners[b] = cluster.FreeAddr(t)
		b.Set("barnabas.metrics.listener", m.listeners[b])
	}
	return m
}

func (m *monitored) up() *monitored {
	for _, b := range m.Brokers {
		b.Start(m.t)
		b.WaitReady(m.t)
	}
	m.WaitTogether(m.t)
	return m
}

// await waits until exactly the alerts in want fire, of those that are watched.
func (m *monitored) await(before alerting.Samples, watched []string, want ...string) (samples alerting.Samples) {
	m.t.Helper()
	var addresses []string
	for b, address := range m.listeners {
		if b.Running() {
			addresses = append(addresses, address)
		}
	}
	for deadline := time.Now().Add(3 * patience); ; time.Sleep(2 * time.Second) {
		var err error
		samples, err = alerting.Scrape(addresses...)
		if err == nil {
			err = alerting.Check(m.t, before, samples, watched, want...)
		}
		if err == nil || time.Now().After(deadline) {
			require.NoError(m.t, err)
			return samples
		}
	}
}

func (m *monitored) awaitFiring(alerts ...string) {
	m.t.Helper()
	m.await(nil, alerts, alerts...)
}

func (m *monitored) awaitQuiet() alerting.Samples {
	m.t.Helper()
	return m.await(nil, alerting.OfFindings())
}

func (m *monitored) run(words string) (string, error) {
	cmd := exec.CommandContext(m.t.Context(), cluster.Binary(m.t), append(strings.Fields(words), "--bootstrap-server", m.Brokers[0].Addr)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *monitored) must(words string) string {
	m.t.Helper()
	out, err := m.run(words)
	require.NoError(m.t, err, out)
	return out
}

func (m *monitored) awaitOutput(words, want string) {
	m.t.Helper()
	cluster.Eventually(m.t, 2*patience, func() string {
		if out, _ := m.run(words); !strings.Contains(out, want) {
			time.Sleep(time.Second)
			return fmt.Sprintf("%s does not say %q:\n%s", words, want, out)
		}
		return ""
	})
}

func (m *monitored) produce(topic string, n int, options ...kgo.Opt) {
	client := dial(m.t, m.Cluster, append(options, kgo.SeedBrokers(m.Brokers[0].Addr), kgo.AlwaysRetryEOF())...)
	defer client.Close()
	cluster.Produce(m.t, client, cluster.Records(topic, 0, n, []byte("value"))...)
}

func (m *monitored) create(topic string, replicas ...int32) {
	cluster.CreateTopicOn(m.t, dial(m.t, m.Cluster), topic, [][]int32{replicas})
	m.WaitWhole(m.t, topic, 1, len(replicas))
}

func (m *monitored) write(path, data string) {
	zk := connectZooKeeper(m.t, m.ZooKeeper)
	if _, err := zk.One(requestContext(m.t), zkstate.Set(path, []byte(data), zkstate.AnyVersion)); err != nil {
		require.NoError(m.t, zk.CreateRecursive(requestContext(m.t), path, []byte(data)))
	}
}

// joinShareGroup starts a member that runs until the test ends.
func (m *monitored) joinShareGroup(group, topic string) *kgo.Client {
	return dial(m.t, m.Cluster, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
}

func TestALossAlertsUntilItIsCleared(t *testing.T) {
	lane.Program(t, "promtool")
	t.Parallel()
	m := prepareMonitored(t, 3, "unclean.leader.election.enable=true", "controlled.shutdown.retry.backoff.ms=50").up()
	leader, follower := m.Brokers[1], m.Brokers[2]
	m.create("orders", 2, 3)
	m.produce("orders", 10)
	m.awaitQuiet()

	follower.Stop(t)
	m.produce("orders", 100)
	leader.Stop(t)
	follower.Start(t)
	m.awaitFiring("BarnabasPossibleDataLoss")
	leader.Start(t)
	m.WaitWhole(t, "orders", 1, 2)
	m.must("log clear-loss --all --yes")
	m.awaitQuiet()

	// Both replicas lose their records and keep their checkpoints, as after a power cut.
	m.produce("orders", 100)
	for _, b := range []*cluster.Broker{leader, follower} {
		cluster.Eventually(t, patience, func() bool {
			text, _ := os.ReadFile(filepath.Join(b.Dir, "replication-offset-checkpoint"))
			return strings.Contains(string(text), "orders 0 110")
		})
	}
	zk := connectZooKeeper(t, m.ZooKeeper)
	awaitState := func(part string) {
		cluster.Eventually(t, patience, func() bool {
			state, err := zk.One(requestContext(t), zkstate.Get("/brokers/topics/orders/partitions/0/state"))
			return err == nil && strings.Contains(string(state.Data), part)
		})
	}
	// The last ISR member must return first. After an unclean election the loss would only be possible.
	leader.Pause(t)
	follower.Kill(t)
	awaitState(`"isr":[2]`)
	leader.Kill(t)
	awaitState(`"leader":-1`)
	for _, b := range []*cluster.Broker{leader, follower} {
		b.ExpectDamage()
		require.NoError(t, os.Truncate(filepath.Join(b.Dir, "orders-0", "00000000000000000000.log"), 0))
	}
	leader.Start(t)
	awaitState(`"leader":2`)
	follower.Start(t)
	m.awaitFiring("BarnabasDataLoss")

	m.zooKeeper.Stop()
	m.awaitFiring("BarnabasDataLoss", "BarnabasZooKeeperDisconnected")
}

func TestFaultsOfTopicsAlert(t *testing.T) {
	lane.Program(t, "promtool")
	t.Parallel()
	m := prepareMonitored(t, 1, protocolsConfig+"=classic,consumer,share", "share.coordinator.state.topic.replication.factor=3").up()
	m.create("orders", 1)
	m.produce("orders", 1)
	m.awaitQuiet() // no client waits for the state topic yet

	m.joinShareGroup("workers", "orders")
	m.awaitFiring("BarnabasCoordinatorCannotStart")
	m.awaitOutput("doctor --stall-time 1s", "share.coordinator.state.topic.replication.factor=3 and 1 broker")

	retention := zkstate.EntityConfig{"cleanup.policy": "delete"}
	require.NoError(t, connectZooKeeper(t, m.ZooKeeper).SetEntityConfig(requestContext(t), zkstate.TopicEntity, "__consumer_offsets", retention))
	m.awaitFiring("BarnabasInternalTopicExpires")

	m.Brokers[0].Stop(t)
	m.write(zkstate.TopicPath("orders"), `{"version":1,"partitions":{"0":[1]}}`) // as a tool from before Kafka 2.8 does
	m.Brokers[0].Start(t)
	m.awaitFiring("BarnabasTopicIDMismatch")
}

// Only Apache Kafka's controller keeps such an assignment.
func TestADuplicateReplicaAlerts(t *testing.T) {
	lane.Program(t, "promtool")
	t.Parallel()
	m := prepareMonitored(t, 2)
	m.Brokers[0].Become(cluster.Kafka("3.9.1"))
	delete(m.listeners, m.Brokers[0])
	m.up()
	m.write(zkstate.TopicPath("twice"), `{"version":1,"partitions":{"0":[1,1]}}`)
	m.awaitFiring("BarnabasDuplicateReplicas")
}

func TestABrokerWithoutTheShareProtocolAlerts(t *testing.T) {
	lane.Program(t, "promtool")
	t.Parallel()
	m := prepareMonitored(t, 2, protocolsConfig+"=classic,consumer", "offsets.topic.replication.factor=1")
	m.Brokers[0].Set(protocolsConfig, "classic,consumer,share")
	m.up()
	m.create("__consumer_offsets", 1)
	m.must("topic alter __consumer_offsets --config cleanup.policy=compact --yes")
	m.create("jobs", 1)
	m.awaitQuiet() // as in the middle of a rolling restart

	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"jobs"}}
	broker := dial(t, m.Cluster).Broker(1)
	cluster.Eventually(t, patience, func() bool {
		resp, err := join.RequestWith(requestContext(t), broker)
		return err == nil && resp.ErrorMessage != nil && strings.Contains(*resp.ErrorMessage, "on every broker")
	})
	m.awaitFiring("BarnabasGroupProtocolMissing")
	m.awaitOutput("doctor", protocolsConfig+" does not include share on broker 2")
}

// cutOff starts a cluster whose second broker gets its requests through a proxy.
func cutOff(t *testing.T, n int, configs ...string) (*monitored, *cluster.Proxy) {
	lane.Program(t, "promtool")
	m := prepareMonitored(t, n, configs...)
	advertised := cluster.FreeAddr(t)
	m.Brokers[1].Set("advertised.listeners", "PLAINTEXT://"+advertised)
	proxy := cluster.StartProxy(t, advertised, m.Brokers[1].Addr, func(c *cluster.ProxyConn) { c.Forward(nil, nil) })
	return m.up(), proxy
}

func TestStaleMetadataAlerts(t *testing.T) {
	t.Parallel()
	m, proxy := cutOff(t, 3)
	m.create("events", 1, 2, 3) // a broker misses only peers with replicas
	m.awaitQuiet()
	proxy.Stop()
	m.write(zkstate.TopicPath("orders"), `{"version":1,"partitions":{"0":[1]}}`)
	m.awaitFiring("BarnabasMetadataDiffers")
	require.NoError(t, proxy.Restore())
	m.awaitQuiet()

	m.zooKeeper.Stop()
	m.Brokers[0].Kill(t)
	m.Brokers[2].Kill(t)
	m.awaitFiring("BarnabasMetadataOutdated")
}

// The first ACL on the cluster takes ClusterAction from the brokers. All of them then keep the same old
// metadata, so comparing them shows nothing.
func TestRefusedMetadataAlert(t *testing.T) {
	t.Parallel()
	m := prepareMonitored(t, 2, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true").up()
	m.awaitQuiet()
	const allow = "kafka-acls --add --cluster --allow-principal User:ANONYMOUS "
	m.must(allow + "--operation Describe --operation DescribeConfigs --operation Alter")
	for _, b := range m.Brokers {
		m.awaitClusterAction(b, false)
	}
	m.write(zkstate.TopicPath("orders"), `{"version":1,"partitions":{"0":[1]}}`)
	m.awaitFiring("BarnabasMetadataRefused")
	m.awaitOutput("health", "broker 2 has refused the controller's UpdateMetadata requests")
	out, err := m.run("health -o json")
	require.ErrorContains(t, err, "exit status 5", out)
	require.Contains(t, out, `"rule": "metadata_refused"`)
	require.Contains(t, out, "allow the brokers' principal ClusterAction on the cluster")

	m.must(allow + "--operation ClusterAction")
	for _, b := range m.Brokers {
		m.awaitClusterAction(b, true)
	}
	m.WaitWhole(t, "orders", 1, 1)
	// The remedy for other errors.
	printed, err := exec.CommandContext(t.Context(), cluster.Binary(t), "zookeeper-shell", m.ZooKeeper, "delete", "/controller").CombinedOutput()
	require.NoError(t, err, "%s", printed)
	m.awaitQuiet()
	m.awaitOutput("health -o json", `"status": "healthy"`)
}

// awaitClusterAction waits until a broker applies the ACLs. The request has no effect if it is allowed,
// since its epochs are stale.
func (m *monitored) awaitClusterAction(b *cluster.Broker, allowed bool) {
	broker := dial(m.t, m.Cluster).Broker(int(b.ID))
	cluster.Eventually(m.t, patience, func() bool {
		resp, err := kmsg.NewPtrUpdateMetadataRequest().RequestWith(requestContext(m.t), broker)
		return err == nil && allowed == (resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code)
	})
}

func TestStuckWritesAlert(t *testing.T) {
	t.Parallel()
	m, proxy := cutOff(t, 2, "barnabas.broker.failure.timeout.ms=0", "replica.lag.time.max.ms=600000")
	m.create("orders", 2, 1)
	m.produce("orders", 1)
	m.awaitQuiet()
	proxy.Stop()
	leader := dial(t, m.Cluster, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.Dialer(dialTo(m.Brokers[1].Addr)))
	cluster.Produce(t, leader, cluster.Records("orders", 0, 1, []byte("value"))...)
	m.awaitFiring("BarnabasWritesStuck")
	require.NoError(t, proxy.Restore())
	m.awaitQuiet()
}

// dialTo connects to one broker, whatever address it advertises.
func dialTo(address string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
}

func TestFaultsOfMirrorsAlert(t *testing.T) {
	lane.Program(t, "promtool")
	t.Parallel()
	source, m := prepareMonitored(t, 1).up(), prepareMonitored(t, 2).up()
	cluster.CreateTopic(t, dial(t, source.Cluster), "orders", 2, 1) // each broker gets one partition of the copy
	source.produce("orders", 1)
	file := filepath.Join(t.TempDir(), "east.yaml")
	require.NoError(t, os.WriteFile(file, []byte("name: east\nsource: {bootstrap-server: '"+source.Bootstrap()+"'}\ntopics: [orders]\n"), 0o600))
	m.must("mirror create " + file)
	m.WaitWhole(t, "orders", 2, 1)
	m.awaitQuiet()

	// The declaration of another registration is what an older release leaves behind.
	m.write("/cluster/barnabas_mirroring/2", `{"version":1,"broker_epoch":1}`)
	m.awaitFiring("BarnabasMirrorUnawareBrokers")

	m.Brokers[1].Stop(t)
	m.await(nil, []string{"BarnabasMirrorUnawareBrokers"})
	failover := exec.CommandContext(t.Context(), cluster.Binary(t), "mirror", "failover", "east", "--yes", "--bootstrap-server", m.Brokers[0].Addr)
	require.NoError(t, failover.Start())
	t.Cleanup(func() { _ = failover.Wait() }) // the test's context has killed it
	m.awaitFiring("BarnabasMirrorPromotionStuck")

	m.write(mirrorstate.Path("east"), "{")
	m.awaitFiring("BarnabasMirrorUnreadable")
}

func TestLossesOfAQueueAlert(t *testing.T) {
	lane.Program(t, "promtool")
	t.Parallel()
	m := prepareMonitored(t, 1, protocolsConfig+"=classic,consumer,share", "share.coordinator.state.topic.num.partitions=1").up()
	m.create("jobs", 1)
	m.produce("jobs", 1)
	m.must("group reset workers --share --topic jobs --to-earliest")
	var before alerting.Samples
	cluster.Eventually(t, patience, func() bool {
		before = m.awaitQuiet()
		return strings.Contains(fmt.Sprint(before), "barnabas_share_group_expired_records_total{")
	})

	const dead, expired = "BarnabasQueueDeadWithoutLetter", "BarnabasQueueRecordsExpired"
	m.FinishShared(t, "workers", "jobs", 1, kgo.AckReject)
	m.await(before, []string{dead, expired}, dead)
	m.produce("jobs", 10)
	m.must("topic delete-records jobs --all --yes")
	m.await(before, []string{dead, expired}, dead, expired)

	m.must("group reset other --share --topic jobs --to-latest")
	m.must("topic delete __share_group_state --purge --yes")
	m.awaitOutput("doctor", "state of share group workers cannot be read")
	m.must("group delete other --yes") // creates the topic again, without the state of workers
	scraped := fmt.Sprint(before, m.await(nil, []string{"BarnabasQueueStalled"}, "BarnabasQueueStalled"))
	for _, name := range regexp.MustCompile(`barnabas_share_\w+`).FindAllString(read(t, monitoring+"dashboard.json"), -1) {
		require.True(t, strings.Contains(scraped, name+"{"), "the dashboard shows %s", name)
	}
}
