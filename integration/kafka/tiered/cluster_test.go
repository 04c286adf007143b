package tiered

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const (
	patience           = 3 * time.Minute
	kafkaVersion       = "3.9.1"
	segmentBytes       = 16 << 10
	metadataPartitions = 3
)

// configs are broker or topic configs.
type configs = map[string]string

func merged(all ...configs) configs {
	sum := configs{}
	for _, c := range all {
		maps.Copy(sum, c)
	}
	return sum
}

// tieredCluster is a cluster with tiered storage, and the clients with which a test operates it.
type tieredCluster struct {
	*cluster.Cluster
	t        *testing.T
	admin    *kadm.Client
	zk       *zkstate.Client
	registry *cluster.Registry
}

// start starts n Barnabas brokers.
func start(t *testing.T, n int, more ...configs) *tieredCluster {
	return startPrograms(t, slices.Repeat([]cluster.Program{cluster.Barnabas}, n), more...)
}

// startPrograms starts one broker of each program. Their background tasks run several times a second.
func startPrograms(t *testing.T, programs []cluster.Program, more ...configs) *tieredCluster {
	replicas := fmt.Sprint(len(programs))
	common := configs{
		"remote.log.storage.system.enable":                         "true",
		"remote.log.metadata.manager.listener.name":                "PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.replication.factor": replicas,
		"rlmm.config.remote.log.metadata.topic.num.partitions":     fmt.Sprint(metadataPartitions),
		"remote.log.manager.task.interval.ms":                      "100",
		"remote.log.manager.task.retry.backoff.ms":                 "50",
		"remote.log.manager.task.retry.backoff.max.ms":             "200",
		"log.retention.check.interval.ms":                          "100",
		"barnabas.deleted.topic.retention.ms":                      "0", // as in Kafka, a deleted topic's objects go at once
		"log.initial.task.delay.ms":                                "0",
		"log.segment.delete.delay.ms":                              "1000",
		"log.cleaner.enable":                                       "false",
		"auto.leader.rebalance.enable":                             "false",
		"auto.create.topics.enable":                                "false",
		"replica.fetch.backoff.ms":                                 "100",
		"transaction.state.log.num.partitions":                     "1",
		"transaction.state.log.replication.factor":                 replicas,
		"transaction.state.log.min.isr":                            "1",
		"barnabas.broker.failure.timeout.ms":                       "0", // a stalled broker must not lose its leaderships
		"offsets.topic.num.partitions":                             "1",
		"zookeeper.session.timeout.ms":                             "40000",
		"zookeeper.connection.timeout.ms":                          "120000",
	}
	c := &tieredCluster{t: t, Cluster: cluster.StartMixed(t, zktest.Embedded(t).Addr(), programs, merged(common, merged(more...)))}
	c.admin = kadm.NewClient(c.client())
	c.zk, c.registry = cluster.ConnectZooKeeper(t, c.ZooKeeper), cluster.OpenRegistry(t, c.ZooKeeper)
	return c
}

func (c *tieredCluster) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.DisableClientMetrics(),
	}, options...)...)
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// retryRequests calls try, with a minute for its requests, until it returns nil.
func (c *tieredCluster) retryRequests(what string, try func(context.Context) error) {
	c.t.Helper()
	cluster.Eventually(c.t, patience, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		return try(ctx)
	}, what)
}

// unless returns an error with the formatted text unless ok holds.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// tieredTopic has small segments, keeps only the active one locally, and has no retention limit.
var tieredTopic = configs{
	"remote.storage.enable": "true", "segment.bytes": fmt.Sprint(segmentBytes), "local.retention.bytes": "1", "retention.ms": "-1",
	"index.interval.bytes": "1024", "file.delete.delay.ms": "1000",
}

// topicID derives a topic's id from its name, so that it is the same in two clusters.
func topicID(topic string) uuid.UUID { return md5.Sum([]byte(topic)) }

// create makes a topic with one partition. It writes the znodes, which lets it choose the topic id
// and name replicas that do not run.
func (c *tieredCluster) create(topic string, overrides configs, replicas ...int32) {
	c.t.Helper()
	assignment := zkstate.TopicAssignment{
		Version: 3, ID: topicref.TopicID(topicID(topic)), Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: replicas}},
	}
	ctx := lane.Patience(c.t)
	_, err := c.zk.One(ctx, zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, topic), zkstate.EntityConfig(overrides).Encode()))
	require.NoError(c.t, err)
	_, err = c.zk.One(ctx, zkstate.Create(zkstate.TopicPath(topic), assignment.Encode()))
	require.NoError(c.t, err)
	c.WaitWhole(c.t, topic, 1, min(len(replicas), len(c.Brokers)))
}

func (c *tieredCluster) alter(topic, name, value string) {
	c.t.Helper()
	c.retryRequests("altering "+name, func(ctx context.Context) error {
		altered, err := c.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}}, topic)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

func (c *tieredCluster) deleteTopic(topic string) {
	c.t.Helper()
	c.retryRequests("deleting "+topic, func(ctx context.Context) error {
		if _, err := c.admin.DeleteTopic(ctx, topic); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		return nil
	})
}

// state reads a partition's leader, leader epoch and ISR from ZooKeeper.
func (c *tieredCluster) state(topic string) zkstate.PartitionState {
	c.t.Helper()
	node, err := c.zk.One(lane.Patience(c.t), zkstate.Get(zkstate.PartitionStatePath(topic, 0)))
	require.NoError(c.t, err)
	state, err := zkstate.DecodePartitionState(node.Data)
	require.NoError(c.t, err)
	return state
}

func (c *tieredCluster) awaitISR(topic string, size int) {
	c.t.Helper()
	cluster.Eventually(c.t, patience, func() error {
		state := c.state(topic)
		return unless(state.Leader > 0 && len(state.ISR) == size, "the leader is %d and the ISR is %v", state.Leader, state.ISR)
	}, "the ISR of "+topic)
}

// elect reorders the replicas, and makes the first one the leader by a preferred leader election.
func (c *tieredCluster) elect(topic string, replicas ...int32) {
	c.t.Helper()
	c.awaitISR(topic, len(replicas))
	var order kadm.AlterPartitionAssignmentsReq
	order.Assign(topic, 0, replicas)
	c.retryRequests("reordering the replicas", func(ctx context.Context) error {
		result, err := c.admin.AlterPartitionAssignments(ctx, order)
		return errors.Join(err, result.Error())
	})
	c.requestElection(topic, kadm.ElectPreferredReplica, replicas[0])
}

// requestElection requests elections until the given broker leads.
func (c *tieredCluster) requestElection(topic string, how kadm.ElectLeadersHow, leader int32) {
	c.t.Helper()
	c.retryRequests("an election for "+topic, func(ctx context.Context) error {
		results, err := c.admin.ElectLeaders(ctx, how, kadm.TopicsSet{topic: {0: {}}})
		now := c.state(topic).Leader
		return unless(now == leader, "broker %d leads instead of %d: %v, %v", now, leader, err, results)
	})
}

// kill kills a broker and waits until its registration is gone.
func (c *tieredCluster) kill(b *cluster.Broker) {
	b.Kill(c.t)
	c.registry.AwaitGone(c.t, b)
}

func (c *tieredCluster) revive(b *cluster.Broker) {
	b.Start(c.t)
	b.WaitReady(c.t)
}

// replace restarts a broker with an empty log directory.
func (c *tieredCluster) replace(b *cluster.Broker) {
	b.Stop(c.t)
	c.registry.AwaitGone(c.t, b)
	require.NoError(c.t, os.RemoveAll(b.Dir))
	c.revive(b)
}
