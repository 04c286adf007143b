package partition

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/writehold"
)

var threeReplicas = []int32{1, 2, 3}

func newLeaderOfThree(t *testing.T) *world {
	w := newWorld(t)
	w.lead(threeReplicas, threeReplicas)
	return w
}

func (w *world) requestHolds(req writehold.Request) writehold.Response {
	resp, err := w.m.HoldWrites(HoldWrites{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Request: req})
	require.NoError(w.t, err)
	return resp
}

// holdFor begins a hold of a-0, and reports whether the successor is behind.
func (w *world) holdFor(successor int32) (behind bool) {
	return len(w.requestHolds(writehold.Request{Hold: []writehold.Hold{{Topic: "a", LeaderEpoch: w.epoch, Successor: successor}}}).Behind) > 0
}

func (w *world) releaseHold() {
	w.requestHolds(writehold.Request{Release: []writehold.Partition{{Topic: "a"}}})
}

func (w *world) endOfA() int64 { return w.logs.Get(topicA).EndOffset() }

func TestASuccessorIsBehindOnlyWhileItLacksAnAcks1Write(t *testing.T) {
	w := newLeaderOfThree(t)
	w.produce(-1, time.Minute, batch(1, 10))
	w.produceAndWait(0, batch(1, 10))
	assert.False(t, w.holdFor(2))
	w.releaseHold()

	w.produceAndWait(1, batch(1, 10))
	assert.True(t, w.holdFor(2))
	w.produce(-1, time.Minute, batch(1, 10))
	w.produceAndWait(0, batch(1, 10))
	assert.EqualValues(t, 5, w.endOfA(), "other writes are not held")
	w.fetchAsFollower(2, 3)
	assert.False(t, w.holdFor(2))
	assert.True(t, w.holdFor(3))
}

func TestANewLeaderCountsTheUncommittedRecordsOfItsPredecessor(t *testing.T) {
	w := newLeaderOfThree(t)
	w.produceAndWait(0, batch(1, 10))
	w.follow(threeReplicas)
	w.lead(threeReplicas, threeReplicas)
	assert.True(t, w.holdFor(3))
}

func TestAFailedWriteKeepsNoSuccessorBehind(t *testing.T) {
	w := newLeaderOfThree(t)
	require.Error(t, w.produceAndWait(1, batch(1, 2<<20)).Err)
	assert.False(t, w.holdFor(2))
}

func TestAWriteThatIsBeingAppendedKeepsTheSuccessorBehind(t *testing.T) {
	c := core{isr: threeReplicas, remotes: []remoteReplica{{id: 2}}}
	require.Equal(t, admitted, c.admitAcksOne(false))
	c.beginHold(time.Now(), 1)
	assert.True(t, c.lacksAcksOne(2))
	c.finishAcksOne(1)
	assert.True(t, c.lacksAcksOne(2))
	c.remotes[0].end.Offset = 1
	assert.False(t, c.lacksAcksOne(2))
}

// The role changes of a large LeaderAndIsr request may take longer than the hold.
func TestAHoldThatExpiresAfterItsResultRefusesWrites(t *testing.T) {
	var h writeHold
	now, w := time.Now(), &heldWrite{}
	h.beginHold(now, 1)
	h.holdWrite(w, true)
	h.noteSuccessor()
	h.reviewHold(now.Add(writehold.MaxHold), true)
	assert.True(t, w.refused)
	assert.Equal(t, refused, h.admitAcksOne(false))
}

func TestHeldWritesAreNotAppendedIfTheLeadershipEnds(t *testing.T) {
	for name, end := range map[string]func(*world){
		"another leader": func(w *world) { w.follow(threeReplicas) },
		"a reassignment": func(w *world) {
			w.m.StopUnassigned([]Assigned{{TP: topicA, LeaderEpoch: w.epoch + 1, Replicas: []int32{2, 3}, Leader: 2}})
		},
		"the broker stops": func(w *world) { w.m.RefuseHeldWrites() },
	} {
		t.Run(name, func(t *testing.T) {
			w := newLeaderOfThree(t)
			w.holdFor(2)
			held := w.produce(1, time.Minute, batch(1, 10))
			require.Empty(t, held)
			end(w)
			assert.ErrorIs(t, (<-held)[0].Err, kerr.NotLeaderForPartition)
			assert.Error(t, w.produceAndWait(1, batch(1, 10)).Err)
			assert.Zero(t, w.endOfA())
		})
	}
}

func TestHeldWritesAreAppendedInOrderIfTheLeaderStays(t *testing.T) {
	for name, end := range map[string]func(*world){
		"a release": (*world).releaseHold,
		"a new controller": func(w *world) {
			state := w.partitionState(1, threeReplicas, threeReplicas)
			state.LeaderEpoch--
			all, _ := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerID: 2, ControllerEpoch: 2, BrokerEpoch: 100, Partitions: []LeaderAndISRPartition{state}})
			require.NoError(t, all)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLeaderOfThree(t)
			w.holdFor(2)
			var results []<-chan []ProduceResult
			for range 50 {
				frame := batch(1, 10)
				results = append(results, w.produce(1, time.Minute, frame))
				clear(frame) // as the next request of the connection would
			}
			w.lead(threeReplicas, threeReplicas[:2])
			require.Zero(t, w.endOfA(), "an ISR change is not the result")
			end(w)
			results = append(results, w.produce(1, time.Minute, batch(1, 10)))
			for i, result := range results {
				r := (<-result)[0]
				require.NoError(t, r.Err)
				assert.EqualValues(t, i, r.BaseOffset)
			}
		})
	}
}

func TestAHoldEndsAfterFiveSecondsAlthoughItIsRequestedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLeaderOfThree(t)
		w.holdFor(2)
		held := w.produce(1, time.Minute, batch(1, 10))
		time.Sleep(writehold.MaxHold - time.Millisecond)
		w.holdFor(2)
		require.Empty(t, held)
		time.Sleep(time.Millisecond)
		synctest.Wait()
		require.Len(t, held, 1)
		assert.NoError(t, (<-held)[0].Err)
	})
}

func TestTheOtherPartitionsOfAHeldRequestAreAppendedAtOnce(t *testing.T) {
	w := newLeaderOfThree(t)
	w.apply(LeaderAndISRPartition{Topic: "b", Leader: 1, ISR: threeReplicas, Replicas: threeReplicas, IsNew: true})
	w.holdFor(2)
	done := make(chan []ProduceResult, 1)
	w.m.Produce(&ProduceRequest{Acks: 1, Version: 9, Partitions: []ProducePartition{{Topic: "a", Records: batch(1, 10)}, {Topic: "b", Records: batch(1, 10)}}},
		func(r []ProduceResult) { done <- r })
	assert.EqualValues(t, 1, w.logs.Get(topicref.TopicPartition{Topic: "b"}).EndOffset())
	require.Empty(t, done)
	w.follow(threeReplicas)
	results := <-done
	assert.ErrorIs(t, results[0].Err, kerr.NotLeaderForPartition)
	assert.EqualValues(t, 2, results[0].LeaderID)
	assert.NoError(t, results[1].Err)
}

func TestWritesBeyondTheMemoryForHoldsWaitAndAreRefused(t *testing.T) {
	w := newLeaderOfThree(t)
	w.holdFor(2)
	large := batch(1, 900<<10)
	fit := maxHeldBytes / len(large)
	var results []<-chan []ProduceResult
	for range fit + 2 {
		results = append(results, w.produce(1, time.Minute, large))
	}
	results = append(results, w.produce(1, time.Minute, batch(1, 10))) // it fits, but would overtake the retries
	assert.LessOrEqual(t, w.m.held.bytes.Load(), int64(maxHeldBytes))
	require.Empty(t, results[fit])
	w.releaseHold()
	for i, result := range results {
		if err := (<-result)[0].Err; i < fit {
			assert.NoError(t, err)
		} else {
			assert.ErrorIs(t, err, kerr.NotLeaderForPartition)
		}
	}
	assert.Zero(t, w.m.held.bytes.Load())
}

func TestAStaleRequestHoldsNothing(t *testing.T) {
	w := newLeaderOfThree(t)
	request := writehold.Request{Hold: []writehold.Hold{{Topic: "a", LeaderEpoch: w.epoch, Successor: 2}}}
	_, err := w.m.HoldWrites(HoldWrites{ControllerEpoch: 0, BrokerEpoch: 100, Request: request})
	assert.ErrorIs(t, err, kerr.StaleControllerEpoch)
	w.lead(threeReplicas, threeReplicas)
	w.requestHolds(request)
	assert.Len(t, w.produce(1, time.Minute, batch(1, 10)), 1)
}

func TestPipelinedWritesKeepTheirOrderThroughManyHolds(t *testing.T) {
	w := newLeaderOfThree(t)
	var producers sync.WaitGroup
	var running atomic.Int32
	for range 4 {
		running.Add(1)
		producers.Go(func() {
			defer running.Add(-1)
			last := int64(-1)
			for range 100 {
				var inFlight [5]<-chan []ProduceResult
				for i := range inFlight {
					inFlight[i] = w.produce(1, time.Minute, batch(1, 10))
				}
				for _, result := range inFlight {
					r := (<-result)[0]
					assert.NoError(t, r.Err)
					assert.Greater(t, r.BaseOffset, last)
					last = r.BaseOffset
				}
			}
		})
	}
	for running.Load() > 0 {
		w.holdFor(2)
		time.Sleep(50 * time.Microsecond)
		w.releaseHold()
	}
	producers.Wait()
	assert.EqualValues(t, 2000, w.endOfA())
}
