package limits

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const (
	kafkaVersion    = "3.9.1"
	migrationAdvice = "hand the brokers back to Apache Kafka 3.9, then migrate"
)

func connectZooKeeper(t *testing.T, addr string) *zkstate.Client {
	log, _ := test.NewNullLogger()
	zk, err := zkstate.Connect(zkstate.Config{Servers: addr, SessionTimeout: time.Minute, Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	return zk
}

func startWithACLs(t *testing.T, zookeeper string) *cluster.Broker {
	return cluster.Start(t, zookeeper, 1, map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"offsets.topic.num.partitions": "1", "zookeeper.session.timeout.ms": "40000", "log.cleaner.enable": "false",
	}).Brokers[0]
}

func readACL(user string) *kadm.ACLBuilder {
	return kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Allow(user).AllowHosts("*").Operations(kadm.OpRead)
}

func TestARunningBrokerStopsWritingUnderAKRaftController(t *testing.T) {
	addr := zktest.Embedded(t).Addr()
	b, zk, ctx := startWithACLs(t, addr), connectZooKeeper(t, addr), lane.Patience(t)
	admin := kadm.NewClient(newClient(t, b))
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "orders")
	require.NoError(t, err)
	_, err = zk.Multi(ctx, []zkstate.Op{
		zkstate.Set(zkstate.ControllerEpochPath, zkstate.EncodeControllerEpoch(2), zkstate.AnyVersion),
		zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion),
		zkstate.Create(zkstate.ControllerPath, zkstate.Controller{Version: 2, BrokerID: 3000, KRaftEpoch: 1}.Encode()),
	})
	require.NoError(t, err)
	awaitLogged(t, b, migrationAdvice, 1)

	created, err := admin.CreateACLs(ctx, readACL("User:alice"))
	require.NoError(t, err)
	require.Contains(t, created[0].ErrMessage, migrationAdvice)
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("1")}}, "orders")
	require.NoError(t, err)
	require.Contains(t, altered[0].ErrMessage, migrationAdvice)
	out, err := exec.Command(cluster.Binary(t), "kafka-configs", "--zookeeper", addr, "--alter", "--entity-type", "topics",
		"--entity-name", "orders", "--add-config", "retention.ms=1").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), migrationAdvice)
	overrides, _, err := zk.EntityConfig(ctx, zkstate.TopicEntity, "orders")
	require.NoError(t, err)
	require.Empty(t, overrides)
	_, err = zk.One(ctx, zkstate.Exists("/kafka-acl/Topic/orders"))
	require.ErrorIs(t, err, zkstate.ErrNoNode)

	_, err = zk.One(ctx, zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
	require.NoError(t, err)
	created, err = admin.CreateACLs(ctx, readACL("User:alice"))
	require.NoError(t, err)
	require.NoError(t, created[0].Err, "after the revert")
}

// This test follows the steps of docs/upgrade.md#on-to-kraft, with the embedded ZooKeeper.
func TestTheWayToKRaftAndBack(t *testing.T) {
	t.Parallel()
	lane.KafkaJars(t, kafkaVersion)
	addr := zktest.Embedded(t).Addr()
	b, zk := startWithACLs(t, addr), connectZooKeeper(t, addr)
	data := &clusterData{}
	clusterID := data.create(t, b)
	b.Stop(t)

	quorum := map[string]string{
		"controller.quorum.voters": "3000@127.0.0.1:" + strconv.Itoa(lane.Port(t)), "controller.listener.names": "CONTROLLER",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT", "zookeeper.metadata.migration.enable": "true",
		"broker.session.timeout.ms": "18000", "initial.broker.registration.timeout.ms": "180000",
	}
	controller := startKRaftController(t, addr, clusterID, quorum)
	b.Become(kafkaWith(quorum))
	b.Launch(t)
	awaitLogged(t, controller, "to DUAL_WRITE", 1)
	b.WaitReady(t)
	data.verifyAndAppend(t, b)
	b.Stop(t)

	b.Become(cluster.Barnabas)
	b.Start(t)
	require.Equal(t, 1, b.ExitCode(t, waitTimeout))
	require.Contains(t, b.LogTail(1000), migrationAdvice)

	kraft := maps.Clone(quorum)
	maps.Copy(kraft, map[string]string{
		"process.roles": "broker", "node.id": strconv.Itoa(b.ID), "zookeeper.metadata.migration.enable": "false",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	})
	b.Become(kafkaWith(kraft))
	b.Start(t)
	b.WaitReady(t)
	require.Contains(t, b.LogTail(wholeLogBytes), "[KafkaRaftServer nodeId=1]")
	data.verifyAndAppend(t, b)
	b.Stop(t)

	controller.Stop(t)
	_, err := zk.One(lane.Patience(t), zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
	require.NoError(t, err)
	b.Become(cluster.Barnabas)
	b.Start(t)
	b.WaitReady(t)
	require.Contains(t, b.LogTail(wholeLogBytes), "left from a reverted migration")
	data.verifyAndAppend(t, b)
}

// kafkaWith runs Kafka with configs that override the broker's server.properties.
func kafkaWith(overrides map[string]string) cluster.Program {
	return func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Kafka(kafkaVersion)(t, properties)
		for name, value := range overrides {
			cmd.Args = append(cmd.Args, "--override", name+"="+value)
		}
		return cmd
	}
}

func startKRaftController(t *testing.T, zookeeper, clusterID string, quorum map[string]string) *cluster.Broker {
	_, addr, _ := strings.Cut(quorum["controller.quorum.voters"], "@")
	controller := cluster.Prepare(t, zookeeper, 1, quorum, func(int) map[string]string {
		return map[string]string{
			"process.roles": "controller", "node.id": "3000", "broker.id": "3000", "listeners": "CONTROLLER://" + addr,
			"inter.broker.listener.name": "PLAINTEXT", "zookeeper.session.timeout.ms": "40000",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
		}
	}).Brokers[0]
	controller.Become(func(t testing.TB, properties string) *exec.Cmd {
		out, err := exec.Command(lane.Java(t), "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(lane.KafkaJars(t, kafkaVersion), "*"),
			"kafka.tools.StorageTool", "format", "--cluster-id="+clusterID, "--config", properties).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return cluster.Kafka(kafkaVersion)(t, properties)
	})
	require.NoError(t, os.MkdirAll(controller.Dir, 0o755))
	controller.Launch(t)
	return controller
}

// clusterData is the data that every migration step must preserve.
type clusterData struct {
	records     int
	producerIDs []int64
}

func (d *clusterData) create(t *testing.T, b *cluster.Broker) (clusterID string) {
	client, ctx := newClient(t, b), lane.Patience(t)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": new("86400000")}, "orders")
	require.NoError(t, err)
	created, err := admin.CreateACLs(ctx, readACL("User:alice"))
	require.NoError(t, err)
	require.NoError(t, created[0].Err)
	d.append(t, client)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 42, -1)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.NoError(t, admin.CommitAllOffsets(ctx, "billing", offsets))
	}, waitTimeout, poll)
	metadata, err := admin.BrokerMetadata(ctx)
	require.NoError(t, err)
	return metadata.Cluster
}

func (d *clusterData) append(t *testing.T, client *kgo.Client) {
	var records []*kgo.Record
	for range 100 {
		records = append(records, &kgo.Record{Topic: "orders", Value: []byte(strconv.Itoa(d.records))})
		d.records++
	}
	cluster.Produce(t, client, records...)
	require.NotContains(t, d.producerIDs, records[0].ProducerID)
	d.producerIDs = append(d.producerIDs, records[0].ProducerID)
}

func (d *clusterData) verifyAndAppend(t *testing.T, b *cluster.Broker) {
	t.Helper()
	client, ctx := newClient(t, b, kgo.ConsumeTopics("orders")), lane.Patience(t)
	defer client.Close()
	for next := 0; next < d.records; {
		fetches := client.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d of %d records", next, d.records)
		for _, r := range fetches.Records() {
			require.Equal(t, strconv.Itoa(next), string(r.Value))
			next++
		}
	}
	admin := kadm.NewClient(client)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		offsets, err := admin.FetchOffsets(ctx, "billing")
		require.NoError(t, err)
		require.EqualValues(t, 42, offsets["orders"][0].At)
		acls, err := admin.DescribeACLs(ctx, readACL("User:alice"))
		require.NoError(t, err)
		require.Len(t, acls[0].Described, 1)
		configs, err := admin.DescribeTopicConfigs(ctx, "orders")
		require.NoError(t, err)
		values := map[string]string{}
		for _, c := range configs[0].Configs {
			values[c.Key] = c.MaybeValue()
		}
		require.Equal(t, "86400000", values["retention.ms"])
	}, waitTimeout, poll)
	d.append(t, client)
}
