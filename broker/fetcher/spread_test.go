package fetcher

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// earlierFormulas are how releases 1.4.0 and 1.5.0 chose among n fetchers. h is the hash of the topic.
var earlierFormulas = map[string]func(h, index, n uint32) int{
	"1.4.0": func(h, index, n uint32) int { return int((h + index) % n) },
	"1.5.0": func(h, index, n uint32) int {
		return int((rand.NewPCG(uint64(h), uint64(index/n)).Uint64()%uint64(n) + uint64(index)) % uint64(n))
	},
}

func TestANewTopicsBusiestFetcherHasNoMorePartitionsThanInEarlierReleases(t *testing.T) {
	for brokers := 3; brokers <= 6; brokers++ {
		for fetchers := 1; fetchers <= 8; fetchers++ {
			spread := NewSpread(fetchers) // it keeps the earlier topics
			for partitions := 1; partitions <= 150; partitions++ {
				topic, hash := fmt.Sprint("orders", partitions), fnv.New32a()
				_, _ = hash.Write([]byte(topic))
				for leader := range brokers {
					busiest := func(choose func(index int) int) int {
						loads := make([]int, fetchers)
						for index := leader; index < partitions; index += brokers {
							loads[choose(index)]++
						}
						return slices.Max(loads)
					}
					now := busiest(func(index int) int {
						return spread.Assign(topicref.TopicPartition{Topic: topic, Partition: int32(index)}, partition.Endpoint{ID: int32(leader)})
					})
					led := (partitions - leader + brokers - 1) / brokers
					require.Equal(t, (led+fetchers-1)/fetchers, now, "%d brokers, %d fetchers, %d partitions", brokers, fetchers, partitions)
					for release, formula := range earlierFormulas {
						require.LessOrEqual(t, now, busiest(func(index int) int { return formula(hash.Sum32(), uint32(index), uint32(fetchers)) }), release)
					}
				}
			}
		}
	}
}

func TestTopicsOfOnePartitionAreSpreadEvenly(t *testing.T) {
	for fetchers := 1; fetchers <= 8; fetchers++ {
		spread, loads := NewSpread(fetchers), make([]int, fetchers)
		for i := range 1000 {
			loads[spread.Assign(topicref.TopicPartition{Topic: fmt.Sprint("topic-", i)}, partition.Endpoint{ID: 1})]++
		}
		require.LessOrEqual(t, slices.Max(loads)-slices.Min(loads), 1, "%v", loads)
	}
}

func TestAPartitionKeepsItsFetcherUntilItLeavesItsLeader(t *testing.T) {
	spread := NewSpread(3)
	assign := func(index, leader int32) int {
		return spread.Assign(topicref.TopicPartition{Topic: "t", Partition: index}, partition.Endpoint{ID: leader})
	}
	require.Equal(t, []int{0, 1, 2, 1}, []int{assign(0, 1), assign(1, 1), assign(2, 1), assign(1, 1)})
	require.Equal(t, 0, assign(1, 2))
	require.Equal(t, 1, assign(3, 1), "the fetcher that has become free")
	for index := range int32(4) {
		spread.Release(topicref.TopicPartition{Topic: "t", Partition: index})
	}
	require.Equal(t, NewSpread(3), spread)
}
