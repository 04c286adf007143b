package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/record"
)

func TestProduceToASingleReplicaIsCommittedAtOnce(t *testing.T) {
	w := newWorld(t)
	w.config.MinInsync = 2 // the effective value is capped at the number of replicas
	w.lead([]int32{1}, []int32{1})
	for i, acks := range []int16{0, 1, -1} {
		select {
		case r := <-w.produce(acks, time.Minute, batch(3, 10)):
			require.NoError(t, r[0].Err)
			require.EqualValues(t, i*3, r[0].BaseOffset)
		default:
			t.Fatal("waits")
		}
	}
	require.EqualValues(t, 9, w.m.Partition("a", 0).Log().HighWatermark())
}

func TestInvalidAcksAppendNothing(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	for _, acks := range []int16{2, -2} {
		require.ErrorIs(t, w.produceAndWait(acks, batch(1, 1)).Err, kerr.InvalidRequiredAcks)
	}
	require.Zero(t, w.m.Partition("a", 0).Log().EndOffset())
}

func TestProduceToAnUnknownPartition(t *testing.T) {
	w := newWorld(t)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.UnknownTopicOrPartition)
}

func TestProduceToAFollowerNamesTheLeader(t *testing.T) {
	w := newWorld(t)
	w.follow([]int32{1, 2})
	r := w.produceAndWait(1, batch(1, 1))
	require.ErrorIs(t, r.Err, kerr.NotLeaderForPartition)
	require.EqualValues(t, 2, r.LeaderID)
	require.EqualValues(t, w.epoch, r.LeaderEpoch)
}

func TestAcksAllWaitsForTheWholeISR(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2, 3}, []int32{1, 2, 3})
	wait := w.produce(-1, time.Minute, batch(5, 10))
	w.fetchAsFollower(2, 5)
	require.Empty(t, wait)
	w.fetchAsFollower(3, 5)
	r := (<-wait)[0]
	require.NoError(t, r.Err)
	require.EqualValues(t, 0, r.BaseOffset)
}

func TestAcksAllTimesOut(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	r := (<-w.produce(-1, time.Millisecond, batch(5, 10)))[0]
	require.ErrorIs(t, r.Err, kerr.RequestTimedOut)
	require.EqualValues(t, 5, w.m.Partition("a", 0).Log().EndOffset())
}

func TestH14_ProduceIsRefusedBelowMinISR(t *testing.T) {
	w := newWorld(t)
	w.config.MinInsync = 2
	w.lead([]int32{1, 2, 3}, []int32{1})
	require.ErrorIs(t, w.produceAndWait(-1, batch(1, 1)).Err, kerr.NotEnoughReplicas)
	require.Zero(t, w.m.Partition("a", 0).Log().EndOffset(), "nothing is appended")
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
	require.NoError(t, w.produceAndWait(0, batch(1, 1)).Err)
}

func TestH14_ISRShrinksBetweenAppendAndResponse(t *testing.T) {
	w := newWorld(t)
	w.config.MinInsync = 2
	w.lead([]int32{1, 2}, []int32{1, 2})
	wait := w.produce(-1, time.Minute, batch(1, 1))
	p := w.m.Partition("a", 0)
	p.state.Lock()
	p.state.remotes[0].caughtUp = time.Now().Add(-2 * time.Hour)
	p.state.Unlock()
	w.m.shrinkISRs()
	require.Equal(t, []int32{1}, p.Status().ISR)
	require.ErrorIs(t, (<-wait)[0].Err, kerr.NotEnoughReplicasAfterAppend)
	require.EqualValues(t, 1, p.Log().EndOffset())
	require.Zero(t, p.Status().HighWatermark, "the records are not readable below min.insync.replicas")
}

func TestLosingLeadershipCompletesWaitingProducers(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	wait := w.produce(-1, time.Minute, batch(1, 1))
	w.follow([]int32{1, 2})
	r := (<-wait)[0]
	require.ErrorIs(t, r.Err, kerr.NotLeaderForPartition)
	require.EqualValues(t, 2, r.LeaderID)
}

func TestAppendOfAnEarlierLeadershipIsNotAcknowledgedByALaterOne(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	p := w.m.Partition("a", 0)
	p.role.RLock()
	term := p.role.term
	p.role.RUnlock()
	require.NoError(t, w.produceAndWait(1, batch(5, 1)).Err)
	w.follow([]int32{1, 2})
	w.lead([]int32{1, 2}, []int32{1})
	require.EqualValues(t, 5, p.Log().HighWatermark())
	done, err := p.canAcknowledge(-1, 5, term)
	require.True(t, done)
	require.ErrorIs(t, err, kerr.NotLeaderForPartition)
}

func TestDeletionCompletesWaitingProducers(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	wait := w.produce(-1, time.Minute, batch(1, 1))
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.NoError(t, each[0].Err)
	require.ErrorIs(t, (<-wait)[0].Err, kerr.NotLeaderForPartition)
	require.Nil(t, w.logs.Get(topicA))
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.UnknownTopicOrPartition)
}

func BenchmarkProduceSingleReplica(b *testing.B) {
	w := newWorld(b)
	w.lead([]int32{1}, []int32{1})
	records := batch(10, 1000)
	req := &ProduceRequest{Acks: 1, Version: 9, Partitions: []ProducePartition{{Topic: "a", Records: records}}}
	done := func(r []ProduceResult) {
		if r[0].Err != nil {
			b.Fatal(r[0].Err)
		}
	}
	b.SetBytes(int64(len(records)))
	b.ReportAllocs()
	for b.Loop() {
		record.Batch(records).SetBaseOffset(0) // reset the offset to the one that a client sends
		w.m.Produce(req, done)
	}
}

// The high watermark waits for a caught-up follower outside the ISR until its broker dies or it
// lags for too long. That must be noticed without a fetch or an append, since the waiting producer
// may be the only client.
func TestAnAppendDoesNotWaitForAFollowerThatIsGone(t *testing.T) {
	for name, gone := range map[string]func(*world, *remoteReplica){
		"its broker has ended": func(w *world, _ *remoteReplica) {
			w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {Rack: "a"}, 2: {Rack: "b"}})
		},
		"nothing was heard of it": func(w *world, r *remoteReplica) {
			r.caughtUp = time.Now().Add(-2 * time.Hour)
			w.m.shrinkISRs()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lead([]int32{1, 2, 3}, []int32{1, 2})
			require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
			p := w.m.Partition("a", 0)
			p.state.Lock()
			third := &p.state.remotes[1]
			third.end, third.caughtUp = p.Log().EndPosition(), time.Now()
			p.state.Unlock()
			wait := w.produce(-1, time.Hour, batch(1, 1))
			w.fetchAsFollower(2, 2)
			require.EqualValues(t, 1, p.Status().HighWatermark, "3 is about to join")
			gone(w, third)
			require.EqualValues(t, 2, p.Status().HighWatermark)
			require.NoError(t, (<-wait)[0].Err)
		})
	}
}
