package statetopic

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/brokertest"
	"barnabas/broker/metadata"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestInternalTopicPartitionCountsAreReadAtStartup(t *testing.T) {
	v, err := config.New(nil)
	require.NoError(t, err)
	zk, cluster, ctx := brokertest.Connect(t, zktest.Embedded(t)), metadata.NewCache(), brokertest.Context(t, time.Minute)
	require.NoError(t, zk.CreateRecursive(ctx, zkstate.TopicPath(Offsets), []byte(`{"version":1,"partitions":{"0":[1],"1":[2]}}`)))
	counts, err := ReadPartitionCounts(ctx, zk, v, cluster)
	require.NoError(t, err)

	// Each round adds one partition to the metadata. For the offsets topic, the metadata is first
	// incomplete, then complete, and then has a partition that was added after startup.
	for p := range int32(3) {
		states := []kmsg.UpdateMetadataRequestTopicPartition{{Topic: Offsets, Partition: p}, {Topic: Transactions, Partition: p}}
		_, err := cluster.Apply(&kmsg.UpdateMetadataRequest{PartitionStates: states})
		require.NoError(t, err)
		count, _ := counts.Offsets()
		require.EqualValues(t, 2, count)
		count, _ = counts.Transactions()
		require.Equal(t, p+1, count, "it was made after the start")
	}
}
