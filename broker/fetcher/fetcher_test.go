package fetcher

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

// fetcherLoads counts the partitions of each fetcher, for a leader of every stride-th partition.
func fetcherLoads(topic string, partitions, stride, fetchers int) []int {
	loads := make([]int, fetchers)
	for i := range partitions {
		loads[fetcherNumber(topicref.TopicPartition{Topic: topic, Partition: int32(i * stride)}, fetchers)]++
	}
	return loads
}

func TestALeadersPartitionsAreSpreadOverAllFetchers(t *testing.T) {
	const each = 100
	for brokers := 1; brokers <= 64; brokers++ {
		for fetchers := 1; fetchers <= 16; fetchers++ {
			loads := fetcherLoads("orders", each*fetchers, brokers, fetchers)
			require.Greater(t, slices.Min(loads), each/2, "%d brokers: %v", brokers, loads)
			require.Less(t, slices.Max(loads), each*3/2, "%d brokers: %v", brokers, loads)
		}
	}
}

func TestConsecutivePartitionsGetDifferentFetchers(t *testing.T) {
	for fetchers := 1; fetchers <= 16; fetchers++ {
		require.Equal(t, slices.Repeat([]int{2}, fetchers), fetcherLoads("orders", 2*fetchers, 1, fetchers))
	}
}

func TestTopicsOfOnePartitionAreSpreadOverAllFetchers(t *testing.T) {
	loads := make([]int, 8)
	for i := range 800 {
		loads[fetcherNumber(topicref.TopicPartition{Topic: fmt.Sprint("topic-", i)}, len(loads))]++
	}
	require.Greater(t, slices.Min(loads), 50, "%v", loads)
}
