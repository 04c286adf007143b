package native

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	batches "barnabas/internal/storage/record"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const deletionRemedy = "start broker 2, or an empty broker with broker.id=2"

// startWithLostBroker returns a cluster whose controller is broker 1. Broker 2 has a replica of the
// topic staging, and is down.
func startWithLostBroker(t *testing.T, controller cluster.Program) *reassigner {
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{controller, cluster.Barnabas}, map[string]string{
		"zookeeper.session.timeout.ms": "30000", "offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1",
		"min.insync.replicas": "1", "auto.create.topics.enable": "false",
	})
	cluster.CreateTopicOn(t, c, "staging", [][]int32{{1, 2}})
	c.WaitWhole(t, "staging", 1, 2)
	c.Brokers[1].Stop(t)
	m := &reassigner{t, c, c.Brokers[0].Addr, t.TempDir()}
	cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.Regexp(try, `(?m)^2 .*down`, m.run("broker list").stdout) })
	return m
}

func TestADeletionThatWaitsForALostBrokerIsVisibleAndEndsWithAnEmptyOne(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	m := startWithLostBroker(t, cluster.Barnabas)
	m.mustRun("topic create ordinary --replication-factor 1")
	ordinary := m.mustRun("topic delete ordinary --yes")
	assert.NotContains(t, ordinary.stdout+ordinary.stderr, "wait")

	deleted := m.mustRun("topic delete staging --yes")
	assert.Contains(t, deleted.stdout, "marked for deletion; waits for broker 2")
	for call, code := range map[string]int{
		"topic describe staging":                 3,
		"topic delete staging --yes":             3,
		"topic delete staging --yes --if-exists": 0,
		"topic create staging":                   1,
		"topic create staging --if-not-exists":   1,
		"doctor":                                 0,
	} {
		got := m.run(call)
		assert.Equal(t, code, got.code, "%s: %+v", call, got)
		assert.Regexp(t, `(?s)staging.*broker 2, which is down.*`+deletionRemedy, got.stderr+got.stdout, call)
	}
	assert.Regexp(t, `the deletion of topic staging waits for it.*`+deletionRemedy, m.mustRun("broker drain 2 --wait --yes").stderr)
	assert.Contains(t, m.run("kafka-topics --create --topic staging --bootstrap-server "+m.server).stdout, "Topic 'staging' is marked for deletion.")

	lost := m.c.Brokers[1]
	require.NoError(t, os.RemoveAll(lost.Dir))
	lost.Start(t)
	cluster.Eventually(t, settle, func(try *assert.CollectT) {
		assert.Zero(try, m.run("topic create staging --replication-factor 2").code)
	})
	assert.NotContains(t, m.run("doctor").stdout, "deletion")
}

func TestDeletionsAreUnknownUnderKafkasController(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	m := startWithLostBroker(t, cluster.Kafka("3.9.1"))
	assert.Contains(t, m.mustRun("topic delete staging --yes").stderr, deletionRemedy)
	assert.Contains(t, m.run("topic create staging --replication-factor 1").stdout, "Topic 'staging' is marked for deletion.")
	assert.Contains(t, m.run("doctor").stdout, "Not checked: topics that are marked for deletion: the controller does not list them")
	assert.Contains(t, m.run("health").stdout, "Not checked: whether the brokers accept UpdateMetadata: the controller does not report it")
}

func TestATopicWithoutZnodesIsDroppedOnlyOnRequestAndKeepsItsData(t *testing.T) {
	m := startWithLostBroker(t, cluster.Barnabas)
	ctx, zk := lane.Patience(t), cluster.ConnectZooKeeper(t, m.c.ZooKeeper)
	client, err := kgo.NewClient(kgo.SeedBrokers(m.server), kgo.UnknownTopicRetries(-1))
	require.NoError(t, err)
	defer client.Close()
	admin, topics := kadm.NewClient(client), []string{"plain", "stuck"}
	for _, topic := range topics {
		cluster.CreateTopicOn(t, client, topic, [][]int32{{1}})
		cluster.Produce(t, client, &kgo.Record{Topic: topic, Value: []byte("kept")})
	}
	var offsets kadm.Offsets
	offsets.AddOffset("plain", 0, 1, -1)
	cluster.Eventually(t, settle, func() error { return admin.CommitAllOffsets(ctx, "billing", offsets) })

	// The deletion of the topic stuck waits for a reassignment to the lost broker.
	plan := []zkstate.Reassignment{{TopicPartition: topicref.TopicPartition{Topic: "stuck"}, Replicas: []int32{1, 2}}}
	_, err = zk.One(ctx, zkstate.Create(zkstate.ReassignPartitionsPath, zkstate.EncodeReassignments(plan)))
	require.NoError(t, err)
	cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.Contains(try, m.run("reassign list").stdout, "stuck") })
	_, err = zk.One(ctx, zkstate.Create(zkstate.DeleteTopicPath("stuck"), nil))
	require.NoError(t, err)
	cluster.Eventually(t, settle, func(try *assert.CollectT) {
		assert.Regexp(try, `(?s)waits for a reassignment and for broker 2.*`+deletionRemedy, m.run("topic describe stuck").stdout)
	})

	for _, topic := range topics {
		m.mustRun("zookeeper-shell " + m.c.ZooKeeper + " deleteall " + zkstate.TopicPath(topic))
	}
	cluster.Eventually(t, settle, func(try *assert.CollectT) {
		assert.Contains(try, m.run("doctor").stdout, "the znodes of 1 topic (plain) were removed")
	})
	assert.Zero(t, produceOnce(t, client.Broker(1), "plain"))
	m.mustRun("topic describe plain")
	m.mustRun("kafka-topics --describe --topic plain --bootstrap-server " + m.server)
	assert.Contains(t, m.run("broker ok-to-stop 1").stdout, "the znodes of topic plain were removed")
	m.mustRun("zookeeper-shell " + m.c.ZooKeeper + " delete " + zkstate.EntityPath(zkstate.TopicEntity, "plain"))
	undescribed := m.run("topic describe plain")
	assert.Equal(t, 3, undescribed.code)
	assert.Contains(t, undescribed.stderr, "/config/topics/plain is missing too")
	assert.Contains(t, m.mustRun("topic delete plain --dry-run").stderr, "An undelete may not be possible")
	assert.Contains(t, m.run("topic create plain --replication-factor 1").stdout, "already exists")
	purged := m.run("topic delete plain --purge --yes")
	assert.Equal(t, 1, purged.code)
	assert.Regexp(t, `(?s)delete .* done.*purge .* failed.*barnabas unreferenced delete`, purged.stdout+purged.stderr)
	assert.NotContains(t, m.run("doctor").stdout, "znodes")

	for _, topic := range topics {
		cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.NotContains(try, m.run("topic list").stdout, topic) })
		assert.Equal(t, kerr.UnknownTopicOrPartition.Code, produceOnce(t, client.Broker(1), topic))
		segment, err := os.ReadFile(filepath.Join(m.c.Brokers[0].Dir, topic+"-0", "00000000000000000000.log"))
		require.NoError(t, err)
		assert.Contains(t, string(segment), "kept")
		cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.Contains(try, m.run("unreferenced list").stdout, topic+"-0") })
	}
	committed, err := admin.FetchOffsets(ctx, "billing")
	require.NoError(t, err)
	assert.EqualValues(t, 1, committed["plain"][0].At)
	m.mustRun("topic create plain --replication-factor 1")
	cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.Zero(try, m.run("topic create stuck --replication-factor 1").code) })
}

func TestATopicWithoutZnodesIsReportedAndDeletedByAControllerThatNeverHadIt(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{cluster.Barnabas, cluster.Barnabas}, map[string]string{
		"zookeeper.session.timeout.ms": "30000", "min.insync.replicas": "1", "auto.create.topics.enable": "false",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true",
	})
	restarted, running := c.Brokers[0], c.Brokers[1]
	m, atRunning := &reassigner{t, c, restarted.Addr, t.TempDir()}, &reassigner{t, c, running.Addr, t.TempDir()}
	cluster.CreateTopicOn(t, c, "orders", [][]int32{{2}})
	c.WaitWhole(t, "orders", 1, 1)
	m.mustRun("zookeeper-shell " + c.ZooKeeper + " deleteall " + zkstate.TopicPath("orders"))
	awaitWarning := func() {
		for _, command := range []string{"health", "doctor"} {
			cluster.Eventually(t, settle, func(try *assert.CollectT) {
				assert.Regexp(try, `(?s)znodes of 1 topic \(orders\).*one\s+transaction.*topic\s+delete`, m.run(command).stdout)
			})
		}
	}
	awaitWarning()
	m.mustRun("health")

	restarted.Stop(t)
	restarted.Start(t)
	restarted.WaitReady(t)
	zk := cluster.ConnectZooKeeper(t, c.ZooKeeper)
	cluster.Eventually(t, settle, func() bool { // elections are repeated until the restarted broker wins
		znode, err := zk.One(t.Context(), zkstate.Get(zkstate.ControllerPath))
		if owner, _ := zkstate.DecodeController(znode.Data); err != nil || owner.BrokerID == int32(restarted.ID) {
			return err == nil
		}
		_, err = zk.One(t.Context(), zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
		require.NoError(t, err)
		return false
	})
	awaitWarning()

	allow := "kafka-acls --bootstrap-server " + restarted.Addr + " --add --allow-principal User:ANONYMOUS --topic orders --operation "
	m.mustRun(allow + "Describe")
	cluster.Eventually(t, settle, func(try *assert.CollectT) {
		assert.Contains(try, m.run("kafka-acls --list --bootstrap-server "+restarted.Addr).stdout, "orders")
	})
	assert.Contains(t, m.run("topic delete orders --yes").stdout, "Not authorized")
	awaitWarning()
	m.mustRun(allow + "All")
	cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.Zero(try, m.run("topic delete orders --yes").code) })
	cluster.Eventually(t, settle, func(try *assert.CollectT) { assert.Zero(try, atRunning.run("health").code) })
	assert.NotContains(t, m.mustRun("health").stdout, "znodes")
	assert.Equal(t, 3, m.run("topic delete orders --yes").code)
	m.mustRun("topic create orders --replication-factor 2")
}

// produceOnce sends one record with acks=all to partition 0, and returns the error code.
func produceOnce(t *testing.T, broker kmsg.Requestor, topic string) int16 {
	builder := batches.NewBuilder(batches.BuilderOptions{})
	builder.Append(1, nil, []byte("refused"))
	batch, err := builder.Build()
	require.NoError(t, err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 30_000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp, err := req.RequestWith(lane.Patience(t), broker)
	require.NoError(t, err)
	return resp.Topics[0].Partitions[0].ErrorCode
}
