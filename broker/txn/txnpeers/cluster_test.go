package txnpeers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/brokertest"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestTransactionPeersAskZooKeeperWhetherAPartitionIsDeleted(t *testing.T) {
	zk, ctx := brokertest.Connect(t, zktest.Embedded(t)), brokertest.Context(t, time.Minute)
	deleted := func() bool { return Cluster{ZK: zk}.Deleted(ctx, topicref.TopicPartition{Topic: "a"}) }
	require.True(t, deleted())
	require.NoError(t, zk.CreateRecursive(ctx, zkstate.PartitionStatePath("a", 0), nil))
	require.False(t, deleted())
	require.NoError(t, zk.CreateRecursive(ctx, zkstate.DeleteTopicPath("a"), nil))
	require.True(t, deleted())
	zk.Close()
	require.False(t, deleted(), "without ZooKeeper the topic does not count as deleted")
}
