package compat

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// mixedCluster is brokers whose versions change, and the means to use and observe them.
type mixedCluster struct {
	*cluster.Cluster
	client *kgo.Client
}

func newMixedCluster(t *testing.T, c *cluster.Cluster) mixedCluster {
	return mixedCluster{c, newClient(t, c.Seeds(), kgo.ProducerBatchCompression(kgo.NoCompression()))}
}

func startAs(t *testing.T, b *cluster.Broker, version tree) {
	b.Become(version.brokerCommand)
	b.Start(t)
	b.WaitReady(t)
}

// stopWith stops a broker cleanly, or kills it.
func stopWith(t *testing.T, b *cluster.Broker, signal syscall.Signal) {
	if signal == syscall.SIGKILL {
		b.Kill(t)
		return
	}
	b.Stop(t)
}

// startSmallCluster starts brokers that a test swaps with restartAs.
func startSmallCluster(t *testing.T, version tree, brokers int) mixedCluster {
	return startSmallClusterWith(t, version, brokers, nil)
}

func startSmallClusterWith(t *testing.T, version tree, brokers int, configs map[string]string) mixedCluster {
	all := map[string]string{
		"zookeeper.session.timeout.ms": "60000", "offsets.topic.num.partitions": "1", "auto.create.topics.enable": "false",
		"barnabas.deleted.topic.min.free.percent": "0", // however full the test's disk is
	}
	maps.Copy(all, configs)
	zk := startZooKeeper(t, version, 1).connectString()
	return newMixedCluster(t, cluster.StartProgram(t, version.brokerCommand, zk, brokers, all, func(int) map[string]string { return nil }))
}

// znode returns a node's data, or "" if it cannot be read.
func znode(t *testing.T, zk *zkstate.Client, path string) string {
	r, _ := zk.One(t.Context(), zkstate.Get(path))
	return string(r.Data)
}

// restartAs gives one broker another version, and waits until it is back in every ISR.
func (c mixedCluster) restartAs(t *testing.T, b *cluster.Broker, version tree) {
	b.Stop(t)
	startAs(t, b, version)
	c.awaitFullISRs(t)
}

// swapBrokers gives all brokers another version, and calls after whenever the cluster is whole again.
// That is a rolling restart for the newest release. The brokers of an older one all stop first.
func (c mixedCluster) swapBrokers(t *testing.T, old *release, to tree, after func()) {
	if old.isNewest() {
		for _, b := range c.Brokers {
			c.restartAs(t, b, to)
			after()
		}
		return
	}
	for _, b := range c.Brokers {
		b.Stop(t)
	}
	for _, b := range c.Brokers {
		startAs(t, b, to)
	}
	c.awaitFullISRs(t)
	after()
}

func (c mixedCluster) awaitFullISRs(t *testing.T) {
	c.WaitTogether(t)
	topics, err := kadm.NewClient(newClient(t, c.Seeds())).ListTopicsWithInternal(lane.Patience(t))
	require.NoError(t, err)
	for name, topic := range topics {
		c.WaitWhole(t, name, len(topic.Partitions), len(c.Brokers))
	}
}

// commit sets the offset of the group "billing".
func (c mixedCluster) commit(t *testing.T, topic string, offset int) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, int64(offset), -1)
	cluster.Eventually(t, patience, func() error { return c.admin().CommitAllOffsets(t.Context(), "billing", offsets) })
}

// override is a topic config that copies of a topic have to keep.
const override = "max.message.bytes=123456"

// verifyCopy expects a topic's records below end, its override, and the group "billing" at the last
// record.
func (c mixedCluster) verifyCopy(t *testing.T, topic string, end int) {
	t.Helper()
	c.WaitWhole(t, topic, 1, len(c.Brokers))
	c.verifyRecords(t, topic, end)
	adm := kadm.NewClient(newClient(t, c.Seeds()))
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		offsets, err := adm.FetchOffsets(t.Context(), "billing")
		require.NoError(try, err)
		assert.EqualValues(try, end-1, offsets[topic][0].At, "committed offset")
		configs, err := adm.DescribeTopicConfigs(t.Context(), topic)
		require.NoError(try, err)
		require.Len(try, configs, 1)
		assert.True(try, slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key+"="+c.MaybeValue() == override }), override)
	}, topic)
}

// must runs a command of one version, and expects exit code 0.
func (c mixedCluster) must(t *testing.T, version tree, args ...string) {
	t.Helper()
	r := version.run(t, []string{"BARNABAS_BOOTSTRAP=" + c.Bootstrap()}, "", args...)
	require.Zero(t, r.code, "%s: barnabas %v: %s", version.name, args, r)
}

// compareJSON expects a read-only command of this tree to print every field that the release's does.
// Only the newest release's tools have to work with this tree's brokers and files.
func (c mixedCluster) compareJSON(t *testing.T, old *release, current tree, args ...string) {
	t.Helper()
	if !old.isNewest() {
		return
	}
	env, args := []string{"BARNABAS_BOOTSTRAP=" + c.Bootstrap()}, append(args, "-o", "json")
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		before, after := old.run(t, env, "", args...), current.run(t, env, "", args...)
		require.Zero(try, before.code, before)
		require.Zero(try, after.code, after)
		require.NotEmpty(try, jsonShape(before.stdout))
		assert.Empty(try, missing(jsonShape(before.stdout), jsonShape(after.stdout)))
	}, "barnabas %v", args)
}

// createOn creates a topic of one partition on the given brokers, and waits for its full ISR.
func (c mixedCluster) createOn(t *testing.T, topic string, configs []string, replicas ...*cluster.Broker) {
	cluster.CreateTopicOn(t, c.client, topic, [][]int32{idsOf(replicas...)}, configs...)
	c.WaitWhole(t, topic, 1, len(replicas))
}

func idsOf(brokers ...*cluster.Broker) (ids []int32) {
	for _, b := range brokers {
		ids = append(ids, int32(b.ID))
	}
	return ids
}

// valueAt is the value that produce writes at an offset. Two do not fit a segment of 1000 bytes.
func valueAt(offset int) string { return fmt.Sprintf("value %d.%s", offset, strings.Repeat("-", 700)) }

// produce writes the offsets from up to, but without, to, each in its own batch.
func (c mixedCluster) produce(t *testing.T, topic string, from, to int) {
	for offset := from; offset < to; offset++ {
		cluster.Produce(t, c.client, &kgo.Record{Topic: topic, Value: []byte(valueAt(offset))})
	}
}

// verifyRecords reads a topic from its start, and expects the offsets below end but the skipped.
func (c mixedCluster) verifyRecords(t *testing.T, topic string, end int, skipped ...int) {
	t.Helper()
	consumer := newClient(t, c.Seeds(), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(2*pace))
	defer consumer.Close()
	for offset := range end {
		if slices.Contains(skipped, offset) {
			continue
		}
		var fetches kgo.Fetches
		for ctx := lane.Patience(t); fetches.Empty(); {
			fetches = consumer.PollRecords(ctx, 1)
			require.NoError(t, fetches.Err(), "offset %d of %s", offset, topic)
		}
		r := fetches.Records()[0]
		require.EqualValues(t, offset, r.Offset, topic)
		require.Equal(t, valueAt(offset), string(r.Value), topic)
	}
}

// metadataOf is the view of one broker. Another may be paused, and would not respond.
func metadataOf(t require.TestingT, of *cluster.Broker, topics ...string) *kmsg.MetadataResponse {
	client, err := kgo.NewClient(kgo.SeedBrokers(of.Addr))
	require.NoError(t, err)
	defer client.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(client.Context(), client.SeedBrokers()[0])
	require.NoError(t, err)
	return resp
}

// partitionAt is the first partition of a topic in a broker's metadata.
func partitionAt(t require.TestingT, of *cluster.Broker, topic string) kmsg.MetadataResponseTopicPartition {
	topics := metadataOf(t, of, topic).Topics
	require.Len(t, topics, 1)
	require.NotEmpty(t, topics[0].Partitions, topic)
	return topics[0].Partitions[0]
}

func (c mixedCluster) admin() *kadm.Client { return kadm.NewClient(c.client) }

// timesLogged counts a text in the log of all processes of a broker.
func timesLogged(b *cluster.Broker, text string) int { return strings.Count(b.LogTail(1<<30), text) }

// tool runs a native command, expects one of the exit codes, and decodes its JSON.
func (tr tree) tool(t *testing.T, try require.TestingT, at *cluster.Broker, command string, into any, codes ...int) {
	r := tr.run(t, []string{"BARNABAS_BOOTSTRAP=" + at.Addr}, "", strings.Fields(command+" -o json")...)
	require.Contains(try, codes, r.code, "%s: barnabas %s: %s", tr.name, command, r)
	require.NoError(try, json.Unmarshal([]byte(r.stdout), into), "%s: barnabas %s: %s", tr.name, command, r)
}
