package fetcher

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

// moverLoads counts the partitions of each mover, for a broker with every stride-th partition.
func moverLoads(topic string, partitions, stride, movers int) []int {
	loads := make([]int, movers)
	for i := range partitions {
		loads[moverNumber(topicref.TopicPartition{Topic: topic, Partition: int32(i * stride)}, movers)]++
	}
	return loads
}

func TestABrokersPartitionsAreSpreadOverAllMovers(t *testing.T) {
	const each = 100
	for brokers := 1; brokers <= 64; brokers++ {
		for movers := 1; movers <= 16; movers++ {
			loads := moverLoads("orders", each*movers, brokers, movers)
			require.Greater(t, slices.Min(loads), each/2, "%d brokers: %v", brokers, loads)
			require.Less(t, slices.Max(loads), each*3/2, "%d brokers: %v", brokers, loads)
		}
	}
}

func TestConsecutivePartitionsGetDifferentMovers(t *testing.T) {
	for movers := 1; movers <= 16; movers++ {
		require.Equal(t, slices.Repeat([]int{2}, movers), moverLoads("orders", 2*movers, 1, movers))
	}
}

func TestTopicsOfOnePartitionAreSpreadOverAllMovers(t *testing.T) {
	loads := make([]int, 8)
	for i := range 800 {
		loads[moverNumber(topicref.TopicPartition{Topic: fmt.Sprint("topic-", i)}, len(loads))]++
	}
	require.Greater(t, slices.Min(loads), 50, "%v", loads)
}
