package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
)

// leadAlso makes broker 1 the leader of another partition of topic a.
func (w *world) leadAlso(partition int32, replicas ...int32) {
	o := w.partitionState(1, replicas, replicas)
	o.Partition = partition
	require.NoError(w.t, w.apply(o)[0].Err)
}

// fetchAt starts a fetch of topic a that waits for up to a minute, with one partition for each
// offset.
func (w *world) fetchAt(replica int32, offsets ...int64) <-chan []FetchResult {
	return w.fetch(func(r *FetchRequest) {
		in := r.Partitions[0]
		r.ReplicaID, r.MaxWait, r.Partitions = replica, time.Minute, nil
		for i, offset := range offsets {
			in.Partition, in.FetchOffset = int32(i), offset
			r.Partitions = append(r.Partitions, in)
		}
	})
}

func TestANewLeaderEpochOnAnotherPartitionEndsAFollowersFetchWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waited := func(answer <-chan []FetchResult) time.Duration {
			start := time.Now()
			<-answer
			return time.Since(start)
		}
		w := newWorldOn(t, vfstest.NewCrashFS(), "/data")
		w.leadAlso(0, 1, 2, 3)
		expected, other, consumer := w.fetchAt(2, 0), w.fetchAt(3, 0), w.fetchAt(ConsumerReplica, 0)
		w.leadAlso(1, 1, 2)
		require.Zero(t, waited(expected))
		require.Equal(t, newEpochMaxFetchWait, waited(w.fetchAt(2, 0)), "the follower's LeaderAndIsr has not arrived yet")
		require.Empty(t, other)
		require.Empty(t, consumer)
		require.Equal(t, time.Minute, waited(w.fetchAt(2, 0, 0)), "the follower's LeaderAndIsr has arrived")

		w.leadAlso(1, 1, 2)
		require.Equal(t, newEpochMaxFetchWait, waited(w.fetchAt(2, 0)), "the same leader in another epoch")
		time.Sleep(firstFetchWindow)
		require.Equal(t, time.Minute, waited(w.fetchAt(2, 0)), "the follower is no longer expected")
	})
}
