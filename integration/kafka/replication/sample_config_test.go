package replication

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config/textfile"
	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/shorttopic"
	"barnabas/zkstate/zktest"
)

// sampleCluster has three brokers with the shipped config, changed only in ids, addresses and directories.
type sampleCluster struct {
	*cluster.Cluster
	t        *testing.T
	zk       *zkstate.Client
	registry *cluster.Registry
}

func prepareSampleCluster(t *testing.T) sampleCluster {
	text, err := os.ReadFile("../../../config/server.properties")
	require.NoError(t, err)
	sample, err := textfile.ParseProperties(string(text))
	require.NoError(t, err)
	for _, key := range []string{"broker.id", "listeners", "log.dirs", "zookeeper.connect"} {
		delete(sample, key)
	}
	zk := zktest.Embedded(t).Addr()
	c := cluster.Prepare(t, zk, 3, sample, func(int) map[string]string { return nil })
	for _, b := range c.Brokers {
		b.Unset("default.replication.factor", "offsets.topic.replication.factor", "zookeeper.session.timeout.ms")
		b.ExpectDamage()
	}
	return sampleCluster{c, t, cluster.ConnectZooKeeper(t, zk), cluster.OpenRegistry(t, zk)}
}

func (c sampleCluster) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.UnknownTopicRetries(-1), kgo.AllowAutoTopicCreation())...)
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func (c sampleCluster) write(topic string) {
	cluster.Produce(c.t, c.client(), &kgo.Record{Topic: topic, Value: []byte("of " + topic)})
}

// consume reads one record, and commits its offset if the client is a group's member.
func (c sampleCluster) consume(client *kgo.Client, commit bool) string {
	var records []*kgo.Record
	cluster.Eventually(c.t, patience, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		records = client.PollRecords(ctx, 1).Records()
		return len(records) > 0
	}, "a record")
	if commit {
		cluster.Eventually(c.t, patience, func() bool { return client.CommitRecords(c.t.Context(), records...) == nil }, "a commit")
	}
	return string(records[0].Value)
}

// startFirstBroker returns a group's member that has committed an offset of the topic "early".
func (c sampleCluster) startFirstBroker() *kgo.Client {
	c.Brokers[0].Start(c.t)
	c.write("early")
	consumer := c.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("early"), kgo.DisableAutoCommit())
	c.consume(consumer, true)
	return consumer
}

func (c sampleCluster) run(args ...string) string {
	out, _ := exec.Command(cluster.Binary(c.t), append(args, "--bootstrap-server", c.Bootstrap())...).CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " ")
}

// awaitRaised waits until a coordinator's topic has lost its mark, and returns its overrides.
func (c sampleCluster) awaitRaised(topic string) zkstate.EntityConfig {
	c.WaitWhole(c.t, topic, 50, 3)
	cluster.Eventually(c.t, patience, func(try *assert.CollectT) {
		_, err := c.zk.One(c.t.Context(), zkstate.Exists(shorttopic.Path(topic)))
		assert.ErrorIs(try, err, zkstate.ErrNoNode)
	})
	overrides, _, err := c.zk.EntityConfig(c.t.Context(), zkstate.TopicEntity, topic)
	require.NoError(c.t, err)
	return overrides
}

func TestThreeBrokersWithTheSampleConfigSurviveTheLossOfEachDisk(t *testing.T) {
	lane.Long(t)
	c := prepareSampleCluster(t)
	consumer := c.startFirstBroker()
	_, _, err := c.client(kgo.TransactionalID("till")).ProducerID(lane.Patience(t))
	require.NoError(t, err)
	for _, b := range c.Brokers[1:] {
		b.Start(t)
		c.write("early")
		c.consume(consumer, true)
		if b.ID == 2 {
			assert.Contains(t, c.run("doctor"), "internal topics with one replica, which wait for three brokers")
		}
	}
	consumer.Close()
	c.write("late")
	assert.NotContains(t, c.awaitRaised(topicref.Offsets), "min.insync.replicas")
	assert.Equal(t, "2", c.awaitRaised(topicref.Transactions)["min.insync.replicas"])
	assert.Contains(t, c.run("doctor"), "--replication-factor 3 early", "a user's topic is left to the operator")

	kept := []string{"late"}
	for _, b := range c.Brokers {
		b.Kill(t)
		c.registry.AwaitGone(t, b)
		require.NoError(t, os.RemoveAll(b.Dir))
		automatic, created := fmt.Sprint("automatic-", b.ID), fmt.Sprint("created-", b.ID)
		c.write(automatic)
		assert.Contains(t, c.run("topic", "create", created), "replication factor 3, min.insync.replicas=2")
		c.write(created)
		kept = append(kept, automatic, created)

		b.Start(t)
		c.WaitWhole(t, topicref.Offsets, 50, 3)
		c.WaitWhole(t, topicref.Transactions, 50, 3)
		for _, topic := range kept {
			c.WaitWhole(t, topic, 1, 3)
		}
	}

	for _, topic := range kept {
		assert.Equal(t, "of "+topic, c.consume(c.client(kgo.ConsumeTopics(topic)), false))
	}
	offsets, err := kadm.NewClient(c.client()).FetchOffsets(lane.Patience(t), "billing")
	require.NoError(t, err)
	committed, _ := offsets.Lookup("early", 0)
	assert.EqualValues(t, 3, committed.At)
	assert.Contains(t, c.run("health"), "committed records may have been lost in 1 partition", "only the topic with one replica")
	assert.Contains(t, c.run("doctor"), "the only replica has lost its files")
	assert.Contains(t, c.run("doctor"), "no other broker has these records")
}

func TestTwoBrokersGetASecondCopyOfTheOffsetsAsDoctorSays(t *testing.T) {
	lane.Long(t)
	c := prepareSampleCluster(t)
	consumer := c.startFirstBroker()
	c.Brokers[1].Start(t)
	const finding = "internal topics with one replica"
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		report := c.run("doctor", "-o", "json")
		for _, part := range []string{"single_replica", finding, "barnabas topic rf"} {
			assert.Contains(try, report, part)
		}
	})

	assert.Contains(t, c.run("topic", "rf", topicref.Offsets, "2", "--wait", "--yes"), "done")
	cluster.Eventually(t, patience, func(try *assert.CollectT) { assert.NotContains(try, c.run("doctor"), finding) })
	c.write("early")
	c.consume(consumer, true)
}
