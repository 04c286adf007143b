package fetcher

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

func (f *fixture) fallBehind(tp topicref.TopicPartition) {
	f.c.parts[tp].lag = 10
	f.c.markChanged(f.c.parts[tp])
}

func TestAThrottledPartitionIsLeftOutWhileItIsBehind(t *testing.T) {
	f := newFixture(t, "3.9")
	f.add(tp0, 5, partition.FollowerState{LatestEpoch: 4})
	f.add(tp1, 5, partition.FollowerState{LatestEpoch: 4})
	f.fallBehind(tp0)
	all := func(*followedPartition) bool { return true }
	f.c.delayThrottled(f.now.Add(time.Second), all)
	req := f.fetchNow().req
	require.Len(t, req.Topics[0].Partitions, 1)
	require.EqualValues(t, 1, req.Topics[0].Partitions[0].Partition, "the one that has caught up goes on")
	f.now = f.now.Add(time.Second)
	require.Len(t, f.fetchNow().req.Topics[0].Partitions, 2)

	f.fallBehind(tp0)
	f.c.delayThrottled(f.now.Add(time.Second), func(*followedPartition) bool { return false })
	require.Len(t, f.fetchNow().req.Topics[0].Partitions, 2, "not named, not held")
}

func TestAThrottleDelayEndsWhenTheRateIsRaisedOrRemoved(t *testing.T) {
	f := newFixture(t, "3.9")
	f.add(tp0, 5, partition.FollowerState{LatestEpoch: 4})
	f.add(tp1, 5, partition.FollowerState{LatestEpoch: 4})
	f.fallBehind(tp0)
	f.fallBehind(tp1)
	f.c.delayThrottled(f.now.Add(24*time.Hour), func(*followedPartition) bool { return true })
	require.True(t, f.c.shortenThrottleDelays(f.now, f.now.Add(time.Second), func(p *followedPartition) bool { return p.tp == tp0 }))
	require.Len(t, f.fetchNow().req.Topics[0].Partitions, 1, "tp1 is no longer throttled")
	f.now = f.now.Add(time.Second)
	require.Len(t, f.fetchNow().req.Topics[0].Partitions, 2)
	require.False(t, f.c.shortenThrottleDelays(f.now, f.now, func(*followedPartition) bool { return true }))
}
