package workflows

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const (
	topic      = "orders"
	partitions = 3
	waitLimit  = 2 * time.Minute
)

// harness is a cluster of three brokers with one topic.
type harness struct {
	*cluster.Cluster
	t  *testing.T
	zk *zkstate.Client
}

// start creates the topic with a replica assignment in the syntax of kafka-topics.
func start(t *testing.T, assignment string, replicas int) *harness {
	t.Parallel()
	zk := zktest.Embedded(t)
	h := &harness{t: t, zk: cluster.ConnectZooKeeper(t, zk.Addr())}
	h.Cluster = cluster.Start(t, zk.Addr(), 3, map[string]string{
		// The timeout is long so that only a kill ends a session, however busy the machine is.
		"zookeeper.session.timeout.ms":     "60000",
		"auto.leader.rebalance.enable":     "false",
		"min.insync.replicas":              "2",
		"offsets.topic.num.partitions":     "3",
		"group.initial.rebalance.delay.ms": "0",
	})
	h.tool("kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment)
	h.WaitWhole(t, topic, partitions, replicas)
	return h
}

// tool runs one of Kafka's commands, which must succeed, and returns its output.
func (h *harness) tool(name string, args ...string) string {
	h.t.Helper()
	out, err := h.tryTool(name, args...)
	require.NoError(h.t, err, "%s %v: %s", name, args, out)
	return out
}

func (h *harness) tryTool(name string, args ...string) (string, error) {
	args = slices.Concat([]string{name, "--bootstrap-server", h.Bootstrap()}, args)
	out, err := exec.CommandContext(lane.Patience(h.t), cluster.Binary(h.t), args...).CombinedOutput()
	return string(out), err
}

// load starts idempotent acks=all producers.
func (h *harness) load() *history.Load {
	load := history.Start(h.t, history.Config{
		Seeds: h.Seeds(), Topic: topic, Producers: 2, PerSecond: 500, MaxValue: 100,
	})
	load.Progress(h.t, 200, "at the start")
	return load
}

// waitForState waits until a partition's state znode has this leader and ISR.
func (h *harness) waitForState(partition, leader int32, isr ...int32) {
	h.t.Helper()
	ctx := lane.Patience(h.t)
	cluster.Eventually(h.t, waitLimit, func(c *assert.CollectT) {
		node, err := h.zk.One(ctx, zkstate.Get(zkstate.PartitionStatePath(topic, partition)))
		require.NoError(c, err)
		state, err := zkstate.DecodePartitionState(node.Data)
		require.NoError(c, err)
		assert.Equal(c, leader, state.Leader, "leader of partition %d", partition)
		assert.ElementsMatch(c, isr, state.ISR, "ISR of partition %d", partition)
	})
}

// waitForEqualReplicas waits until these brokers hold the same log of a partition.
func (h *harness) waitForEqualReplicas(partition int32, brokers ...int32) {
	h.t.Helper()
	var dirs []string
	for _, id := range brokers {
		dirs = append(dirs, h.Brokers[id-1].Dir)
	}
	cluster.Eventually(h.t, waitLimit, func(c *assert.CollectT) {
		assert.Empty(c, history.CompareReplicas(dirs, fmt.Sprintf("%s-%d", topic, partition)))
	})
}
