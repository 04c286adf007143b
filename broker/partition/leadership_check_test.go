package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestISRFetchesConfirmLeadership(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 10, 10)
	asked := w.now
	require.False(t, w.c.fetchedSince(asked), "no follower has fetched")
	w.now = w.now.Add(time.Second)
	w.fetch(2, 10)
	require.False(t, w.c.fetchedSince(asked), "3 may lead by now")
	w.fetch(3, 4)
	require.True(t, w.c.fetchedSince(asked), "the followers' offsets do not matter")
	require.False(t, w.c.fetchedSince(w.now), "no follower has fetched after this time")

	alone := newLeaderWorld(t, []int32{1}, 10, 10)
	require.True(t, alone.c.fetchedSince(alone.now), "no other replica may be elected")
	alone.c.follow(&LeaderAndISRPartition{Topic: "t", Leader: 2, LeaderEpoch: 6, ISR: []int32{1, 2}, Replicas: []int32{1, 2, 3}})
	require.False(t, alone.c.fetchedSince(asked), "a follower is not a leader")
}

func TestFollowerFetchesShowTheOffsetReplicatedToTheISR(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 0)
	require.False(t, w.c.replicatedUpTo(1), "nothing is known of 2")
	w.fetch(2, 6)
	require.True(t, w.c.replicatedUpTo(6))
	require.False(t, w.c.replicatedUpTo(7))
	w.minInSync = 3
	require.True(t, w.c.replicatedUpTo(6), "fewer than min.insync.replicas are enough")
	require.True(t, newLeaderWorld(t, []int32{1}, 10, 0).c.replicatedUpTo(10))
}

func TestTheOnlyISRMemberHoldsOnlyFlushedRecords(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 0, 0)
	w.c.flush = FlushThinISR
	w.append(10)
	w.c.recordFlush(at(6))
	require.True(t, w.c.replicatedUpTo(6))
	require.False(t, w.c.replicatedUpTo(7), "a power cut would take the record")
}
