package partition

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog"
)

// coreWorld is a fixture that drives a leader's core. It simulates the log end, the clock and the
// followers' fetches.
type coreWorld struct {
	t         *testing.T
	c         core
	now       time.Time
	end       int64
	minInSync int32
}

const maxLag = 10 * time.Second

func at(offset int64) commitlog.Position {
	return commitlog.Position{Offset: offset, SegmentBase: 0, SegmentPos: offset * 100}
}

// newLeaderWorld returns broker 1 as the leader of replicas 1, 2, 3, all alive, with the
// given ISR, log end and high watermark.
func newLeaderWorld(t *testing.T, isr []int32, end, hw int64) *coreWorld {
	w := &coreWorld{t: t, c: newCore(1, maxLag), now: time.Unix(1000, 0), end: end, minInSync: 1}
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 20}, 3: {Epoch: 30}})
	w.lead(5, isr, hw)
	return w
}

func (w *coreWorld) lead(epoch int32, isr []int32, hw int64) {
	w.c.lead(w.now, &LeaderAndISRPartition{
		Topic: "t", Leader: 1, LeaderEpoch: epoch, ISR: isr, PartitionEpoch: 7, Replicas: []int32{1, 2, 3}, ControllerEpoch: 2,
	}, at(w.end), at(hw), 0)
	require.NoError(w.t, w.c.checkStateInvariants())
}

func (w *coreWorld) append(n int64) bool {
	w.end += n
	return w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync)
}

func (w *coreWorld) fetch(id int32, offset int64) actions {
	s := w.c.recordFollowerFetch(w.now, id, at(offset), 0, -1, at(w.end), w.minInSync)
	require.NoError(w.t, w.c.checkStateInvariants())
	return s
}

func (w *coreWorld) commit(change *ISRChange) actions {
	w.t.Helper()
	require.NotNil(w.t, change)
	return w.respond(change, nil)
}

func (w *coreWorld) respond(change *ISRChange, err error) actions {
	got := ISRChanged{LeaderID: 1, LeaderEpoch: change.LeaderEpoch, ISR: ids(change), PartitionEpoch: change.PartitionEpoch + 1}
	if err != nil {
		got = ISRChanged{PartitionEpoch: None, LeaderEpoch: None}
	}
	return w.c.handleISRResponse(w.now, change.serial, got, err, at(w.end), w.minInSync)
}

func ids(change *ISRChange) []int32 {
	var out []int32
	for _, m := range change.ISR {
		out = append(out, m.ID)
	}
	return out
}

func TestHighWatermarkOfASingleReplicaIsTheLogEndAtOnce(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 0, 0)
	w.c.remotes = nil
	require.True(t, w.append(5))
	require.EqualValues(t, 5, w.c.hw.Offset)
	done, enough := w.c.acksAllStatus(5, w.minInSync)
	require.True(t, done)
	require.True(t, enough)
}

func TestHighWatermarkIsTheSmallestEndInTheISR(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	require.False(t, w.append(10))
	require.False(t, w.fetch(2, 10).highWatermark)
	require.True(t, w.fetch(3, 6).highWatermark)
	require.EqualValues(t, 6, w.c.hw.Offset)
	require.EqualValues(t, 600, w.c.hw.SegmentPos, "the place comes from the follower's fetch")
	require.True(t, w.fetch(3, 10).highWatermark)
	require.EqualValues(t, 10, w.c.hw.Offset)
	require.False(t, w.fetch(3, 4).highWatermark, "never goes back")
	require.EqualValues(t, 10, w.c.hw.Offset)
}

func TestH11_JoiningTheISRNeedsTheHighWatermarkAndTheEpochStartOffset(t *testing.T) {
	// The leader epoch begins at offset 100, but the leader's high watermark is still 60.
	w := newLeaderWorld(t, []int32{1, 2}, 100, 60)
	require.Nil(t, w.fetch(3, 60).change, "at the high watermark but below the epoch's start")
	require.Nil(t, w.fetch(3, 99).change)
	s := w.fetch(3, 100)
	require.Equal(t, []int32{1, 2, 3}, ids(s.change))

	w = newLeaderWorld(t, []int32{1, 2}, 100, 100)
	w.append(20)
	w.fetch(2, 120)
	require.Nil(t, w.fetch(3, 119).change, "within the epoch but below the high watermark")
	require.Equal(t, []int32{1, 2, 3}, ids(w.fetch(3, 120).change))
}

func TestH12_ExpansionInFlightCountsForTheHighWatermark(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	change := w.fetch(3, 10).change
	require.Equal(t, []int32{1, 2, 3}, ids(change))
	// Broker 3 now exceeds the maximum lag: only the pending ISR expansion makes it count.
	w.now = w.now.Add(maxLag * 2)
	w.append(5)
	require.False(t, w.fetch(2, 15).highWatermark, "3 may be in the committed ISR already")
	done, _ := w.c.acksAllStatus(15, w.minInSync)
	require.False(t, done)

	s := w.respond(change, kerr.IneligibleReplica)
	require.True(t, s.highWatermark, "looked at again after the change came back")
	require.EqualValues(t, 15, w.c.hw.Offset)
}

func TestH12_ShrinkInFlightKeepsTheOldSetUntilItIsCommitted(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.fetch(2, 10)
	w.now = w.now.Add(maxLag + time.Second)
	w.fetch(2, 10)
	change := w.c.maybeShrink(w.now, w.end)
	require.Equal(t, []int32{1, 2}, ids(change))
	require.False(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync))
	s := w.commit(change)
	require.True(t, s.highWatermark)
	require.EqualValues(t, 10, w.c.hw.Offset)
	require.EqualValues(t, 8, w.c.partitionEpoch)
}

func TestH14_AcksAllFailsBelowMinISR(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.minInSync = 2
	w.append(10)
	w.fetch(2, 10)
	w.fetch(3, 10)
	done, enough := w.c.acksAllStatus(10, w.minInSync)
	require.True(t, done && enough)

	w.c.isr = []int32{1}
	require.True(t, w.c.underMinISR(w.minInSync))
	require.False(t, w.append(5), "the high watermark stands while the ISR is below the minimum")
	done, enough = w.c.acksAllStatus(10, w.minInSync)
	require.True(t, done)
	require.False(t, enough)
}

func TestMinISRIsCappedAtTheReplicaCount(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 0, 0)
	w.c.remotes = nil
	require.False(t, w.c.underMinISR(2))
	require.Equal(t, 1, w.c.effectiveMinISR(2))
}

func TestH15_IdleFollowersStayInSync(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 10, 10)
	w.fetch(2, 10)
	w.fetch(3, 10)
	w.now = w.now.Add(24 * time.Hour)
	require.Nil(t, w.c.maybeShrink(w.now, w.end))
}

func TestH15_FollowerOfABusyLeaderStaysInSync(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	for range 100 {
		w.append(10)
		w.fetch(3, w.end)
		w.fetch(2, w.end-10) // the follower always stays one fetch behind
		w.now = w.now.Add(time.Second)
		require.Nil(t, w.c.maybeShrink(w.now, w.end))
	}
}

func TestStuckFollowerLeavesAfterTheLag(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.fetch(2, 10)
	w.now = w.now.Add(maxLag)
	w.fetch(2, 10)
	require.Nil(t, w.c.maybeShrink(w.now, w.end), "not yet: it had the whole time from the election")
	w.now = w.now.Add(time.Millisecond)
	require.Equal(t, []int32{1, 2}, ids(w.c.maybeShrink(w.now, w.end)))
	require.Nil(t, w.c.maybeShrink(w.now, w.end), "one change at a time")
}

func TestH16_ISRChangeWithUnknownOutcomeIsRetried(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.fetch(2, 10)
	w.now = w.now.Add(maxLag + 1)
	change := w.c.maybeShrink(w.now, w.end)
	w.respond(change, errors.New("connection lost"))
	require.Nil(t, w.c.dueISRRetry(w.now))
	require.False(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync), "may or may not have been applied: the larger set counts")
	w.now = w.now.Add(minISRRetryBackoff)
	again := w.c.dueISRRetry(w.now)
	require.Equal(t, ids(change), ids(again))
	require.Nil(t, w.c.dueISRRetry(w.now), "sent once")
	require.True(t, w.commit(again).highWatermark)
	require.Nil(t, w.c.inFlight)
}

func TestH16_StateReadBackFromZooKeeperIsAdopted(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.fetch(2, 10)
	w.now = w.now.Add(maxLag + 1)
	change := w.c.maybeShrink(w.now, w.end)
	w.c.handleISRResponse(w.now, change.serial, ISRChanged{LeaderID: 1, LeaderEpoch: 5, ISR: []int32{1, 2, 3}, PartitionEpoch: 12}, kerr.InvalidUpdateVersion, at(w.end), w.minInSync)
	require.Nil(t, w.c.inFlight)
	require.EqualValues(t, 12, w.c.partitionEpoch)
	next := w.c.maybeShrink(w.now, w.end)
	require.EqualValues(t, 12, next.PartitionEpoch)
}

func TestH33_StaleReadAfterALostResponseIsIgnored(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 0, 0)
	change := w.fetch(2, 0).change
	require.Equal(t, []int32{1, 2}, ids(change))
	w.append(10)
	before := ISRChanged{LeaderID: 1, LeaderEpoch: 5, ISR: []int32{1}, PartitionEpoch: 7}
	w.c.handleISRResponse(w.now, change.serial, before, kerr.InvalidUpdateVersion, at(w.end), w.minInSync)
	w.append(1)
	require.Zero(t, w.c.hw.Offset, "the write may have happened: 2 counts")
	w.now = w.now.Add(maxISRRetryBackoff)
	require.NotNil(t, w.c.dueISRRetry(w.now), "the ISR change is sent again")
}

func TestH16_AReplacedLeaderIgnoresTheNewLeadersState(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.now = w.now.Add(maxLag + 1)
	change := w.c.maybeShrink(w.now, w.end)
	s := w.c.handleISRResponse(w.now, change.serial, ISRChanged{LeaderID: 2, LeaderEpoch: 6, ISR: []int32{2, 3}, PartitionEpoch: 12}, kerr.InvalidUpdateVersion, at(w.end), w.minInSync)
	require.False(t, s.highWatermark)
	require.Equal(t, []int32{1, 2, 3}, w.c.isr)
	require.NotNil(t, w.c.inFlight, "nothing is acknowledged on the strength of a guess")
}

func TestAnEmptyISRChangeResponseLeavesTheChangePending(t *testing.T) {
	// Broker id 0 and leader epoch 0 are zero values, and must still work.
	w := &coreWorld{t: t, c: newCore(0, maxLag), now: time.Unix(1000, 0), minInSync: 1}
	w.c.lead(w.now, &LeaderAndISRPartition{ISR: []int32{0, 1}, Replicas: []int32{0, 1}}, at(0), at(0), 0)
	w.append(5)
	w.now = w.now.Add(maxLag + 1)
	change := w.c.maybeShrink(w.now, w.end)
	for _, err := range []error{errors.New("connection lost"), nil} {
		w.c.handleISRResponse(w.now, change.serial, ISRChanged{}, err, at(w.end), w.minInSync)
		require.Equal(t, []int32{0, 1}, w.c.isr)
		require.NotNil(t, w.c.inFlight)
		require.NoError(t, w.c.checkStateInvariants())
	}
}

func TestResponseOfAnEarlierEpochIsDropped(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.now = w.now.Add(maxLag + 1)
	old := w.c.maybeShrink(w.now, w.end)
	w.lead(6, []int32{1, 2, 3}, 0)
	w.commit(old)
	require.Equal(t, []int32{1, 2, 3}, w.c.isr)
	require.EqualValues(t, 7, w.c.partitionEpoch)
}

func TestH17_RebootedFollowersOldOffsetIsForgotten(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 100, 60)
	w.fetch(2, 100)
	require.EqualValues(t, 100, w.c.hw.Offset)
	w.append(10)
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 21}, 3: {Epoch: 30}})
	require.False(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync))

	// The follower restarts without some committed records: it must not stay electable.
	s := w.fetch(2, 60)
	require.Equal(t, []int32{1}, ids(s.change))
	require.EqualValues(t, 100, w.c.hw.Offset)
	w.commit(s.change)

	// The follower rejoins the ISR once it has caught up.
	s = w.fetch(2, 110)
	require.Equal(t, []int32{1, 2}, ids(s.change))
}

func TestH17_ARestartedFollowersOldOffsetCommitsNothing(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.append(10)
	w.fetch(2, 10)
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 21}, 3: {Epoch: 30}})
	require.False(t, w.fetch(3, 10).highWatermark, "2 may have lost what it had")
	require.True(t, w.fetch(2, 10).highWatermark, "and has it still")
}

func TestH17_ANewBrokerEpochInAFetchRevealsAFollowerRestart(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 100, 60)
	w.c.recordFollowerFetch(w.now, 2, at(100), 0, 20, at(w.end), w.minInSync)
	require.EqualValues(t, 100, w.c.hw.Offset)
	s := w.c.recordFollowerFetch(w.now, 2, at(60), 0, 21, at(w.end), w.minInSync)
	require.Equal(t, []int32{1}, ids(s.change))
	require.True(t, w.c.isStaleBrokerEpoch(2, 20), "a fetch from before the restart is refused")
	require.False(t, w.c.isStaleBrokerEpoch(2, 21))
}

func TestH17_CleanRestartStaysInTheISR(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 100, 60)
	w.fetch(2, 100)
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 21}, 3: {Epoch: 30}})
	require.Nil(t, w.fetch(2, 100).change)
	w.append(5)
	require.True(t, w.fetch(2, 105).highWatermark)
}

// A fetch may reveal a follower's restart before the controller reports it.
func TestH17_AFollowerCountsWithTheBrokerEpochOfItsFetch(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	fetch := func(id int32, brokerEpoch int64) *ISRChange {
		return w.c.recordFollowerFetch(w.now, id, at(10), 0, brokerEpoch, at(w.end), w.minInSync).change
	}
	require.Nil(t, fetch(2, 21))
	require.Nil(t, fetch(3, 31), "no follower joins with a broker epoch that the leader does not know")
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 20}, 3: {Epoch: 31}})
	change := fetch(3, 31)
	require.NotNil(t, change)
	require.Equal(t, []ISRMember{{ID: 1, BrokerEpoch: 10}, {ID: 2, BrokerEpoch: 21}, {ID: 3, BrokerEpoch: 31}}, change.ISR)
}

// A retried change carries the broker epoch of the fetch, not the current one, so that the
// controller can detect the restart.
func TestH17_RetriedChangeKeepsTheFetchBrokerEpoch(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	change := w.fetch(3, 10).change
	require.Equal(t, ISRMember{ID: 3, BrokerEpoch: 30}, change.ISR[2])
	w.respond(change, errors.New("the controller is gone"))
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 20}, 3: {Epoch: 31}})
	w.now = w.now.Add(maxISRRetryBackoff)
	again := w.c.dueISRRetry(w.now)
	require.NotNil(t, again)
	require.Equal(t, ISRMember{ID: 3, BrokerEpoch: 30}, again.ISR[2])
}

// Apache Kafka's controller adds a follower to the ISR even if it restarted meanwhile. The leader
// requests its removal at once, and commits nothing on its behalf.
func TestH17_FollowerRestartedDuringExpansionIsRemoved(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.fetch(2, 10)
	change := w.fetch(3, 10).change
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 20}, 3: {Epoch: 31}})
	w.append(5)
	w.fetch(2, 15)
	out := w.commit(change).change
	require.Equal(t, []int32{1, 2}, ids(out))
	require.EqualValues(t, 10, w.c.hw.Offset)
	require.True(t, w.commit(out).highWatermark)
	require.Equal(t, []int32{1, 2, 3}, ids(w.fetch(3, 15).change), "and in again when it has everything")
}

func TestH18_RefusedExpansionBacksOff(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	change := w.fetch(3, 10).change
	w.respond(change, kerr.IneligibleReplica)
	require.Nil(t, w.fetch(3, 10).change)
	w.now = w.now.Add(expandBackoff)
	require.NotNil(t, w.fetch(3, 10).change)
}

// rejectAfterALostResponse returns a leader whose expansion by broker 3 got no response at first and
// was then rejected, and its withdrawal. Broker 3 lacks the last five records.
func rejectAfterALostResponse(t *testing.T) (*coreWorld, *ISRChange) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	change := w.fetch(3, 10).change
	w.append(5)
	w.fetch(2, 15)
	withdrawal := w.respond(change, errors.Join(kerr.IneligibleReplica, kerr.RequestTimedOut)).change
	require.Equal(t, []ISRMember{{ID: 2, BrokerEpoch: None}, {ID: 1, BrokerEpoch: None}}, withdrawal.ISR)
	require.Equal(t, change.PartitionEpoch, withdrawal.PartitionEpoch)
	require.False(t, w.append(0), "the first attempt may still add broker 3")
	return w, withdrawal
}

func TestH59_ARejectedISRChangeCountsUntilItIsWithdrawn(t *testing.T) {
	w, withdrawal := rejectAfterALostResponse(t)
	w.respond(withdrawal, errors.New("connection lost"))
	w.now = w.now.Add(minISRRetryBackoff)
	require.Equal(t, withdrawal, w.c.dueISRRetry(w.now))
	require.True(t, w.commit(withdrawal).highWatermark)
	require.EqualValues(t, 8, w.c.partitionEpoch)
}

func TestH59_ALeaderLearnsThatALateAttemptCameBeforeItsWithdrawal(t *testing.T) {
	w, withdrawal := rejectAfterALostResponse(t)
	require.False(t, w.respond(withdrawal, kerr.InvalidUpdateVersion).highWatermark)
	w.now = w.now.Add(minISRRetryBackoff)
	require.False(t, w.commit(w.c.dueISRRetry(w.now)).highWatermark)
	require.Equal(t, []int32{1, 2, 3}, w.c.isr)
}

func TestH59_AControllerThatCannotWithdrawAChangeHoldsUpNoWrites(t *testing.T) {
	w, withdrawal := rejectAfterALostResponse(t)
	require.True(t, w.respond(withdrawal, kerr.IneligibleReplica).highWatermark)

	w, withdrawal = rejectAfterALostResponse(t)
	unchanged := ISRChanged{LeaderID: 1, LeaderEpoch: 5, ISR: []int32{1, 2}, PartitionEpoch: 7}
	require.True(t, w.c.handleISRResponse(w.now, withdrawal.serial, unchanged, nil, at(w.end), w.minInSync).highWatermark)
}

// The late attempt would make the leader the only ISR member.
func TestH59_ALeaderFlushesUntilARejectedShrinkIsWithdrawn(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 0, 0)
	w.c.flush = FlushThinISR
	w.append(10)
	w.now = w.now.Add(maxLag + 1)
	shrink := w.c.maybeShrink(w.now, w.end)
	w.respond(shrink, errors.New("connection lost"))
	withdrawal := w.respond(shrink, kerr.OperationNotAttempted).change
	require.False(t, w.fetch(2, 10).highWatermark)
	require.True(t, w.commit(withdrawal).highWatermark)
}

// A broker in controlled shutdown is alive and caught up, but may not rejoin the ISR. acks=all must
// not wait for it.
func TestTheHighWatermarkDoesNotWaitForARejectedFollower(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.respond(w.fetch(3, 10).change, kerr.IneligibleReplica)
	w.append(5)
	require.True(t, w.fetch(2, 15).highWatermark)
	require.EqualValues(t, 15, w.c.hw.Offset)
	w.fetch(3, 15)
	w.append(5)
	require.True(t, w.fetch(2, 20).highWatermark, "what it fetches too early does not count either")

	w.now = w.now.Add(expandBackoff)
	w.fetch(3, 18) // the first fetch after the backoff
	w.append(5)
	require.False(t, w.fetch(2, 25).highWatermark, "it may join, so it is waited for")
	require.True(t, w.fetch(3, 25).highWatermark)
	require.EqualValues(t, 25, w.c.hw.Offset)
}

func TestTheHighWatermarkWaitsForAFencedBrokerOnlyInTheISR(t *testing.T) {
	var m Manager
	m.SetDown([]int32{2, 3})
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.c.brokerDown = m.isDown
	w.respond(w.fetch(3, 10).change, kerr.IneligibleReplica)
	w.append(5)
	w.fetch(2, 15)
	w.now = w.now.Add(expandBackoff)
	w.fetch(3, 12) // recently caught up, and no longer rejected
	w.append(5)
	require.False(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync), "broker 2 is in the ISR")
	require.True(t, w.fetch(2, 20).highWatermark)

	m.SetDown(nil)
	w.append(5)
	require.False(t, w.fetch(2, 25).highWatermark, "broker 3 may join again, so it is waited for")
}

func TestH18_DeadBrokerIsNotAddedToTheISR(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 20}})
	require.Nil(t, w.fetch(3, 10).change)
}

func TestH19_UnassignedISRMembersAreToleratedAndNotAddedBack(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 9}, 0, 0) // a reassignment is removing broker 9
	w.append(10)
	w.fetch(2, 10)
	require.Equal(t, actions{}, w.fetch(9, 10), "its fetches say nothing")
	w.now = w.now.Add(time.Minute)
	w.fetch(2, 10)
	change := w.c.maybeShrink(w.now, w.end)
	require.Equal(t, []int32{1, 2}, ids(change))
}

// An ISR member that a reassignment is removing can still be elected, by a controller that takes
// over during the reassignment.
func TestH19_AnUnassignedISRMemberBlocksTheHighWatermark(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 9}, 0, 0)
	w.append(10)
	w.fetch(2, 10)
	require.Zero(t, w.c.hw.Offset, "9 may not have it")
	done, _ := w.c.acksAllStatus(10, w.minInSync)
	require.False(t, done)
	require.True(t, w.commit(w.c.maybeShrink(w.now, w.end)).highWatermark, "9 has left")
	require.EqualValues(t, 10, w.c.hw.Offset)
}

func TestFollowerCaughtUpButOutOfTheISRHoldsTheHighWatermark(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 0, 0)
	w.append(10)
	require.EqualValues(t, 10, w.c.hw.Offset)
	// A fake change in flight keeps the leader from proposing an ISR expansion in this test.
	w.c.inFlight = &pendingISR{serial: 99, adds: None}
	w.fetch(2, 10)
	w.append(5)
	require.EqualValues(t, 10, w.c.hw.Offset, "2 is about to join and must be able to")
	w.now = w.now.Add(maxLag + 1)
	require.True(t, w.append(5))
	require.EqualValues(t, 20, w.c.hw.Offset)
}

func TestLowWatermarkWaitsForLiveReplicasOnly(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 10, 10)
	require.EqualValues(t, -1, w.c.lowWatermark(5), "3 was not heard of")
	w.c.recordFollowerFetch(w.now, 2, at(10), 4, -1, at(10), 1)
	w.c.recordFollowerFetch(w.now, 3, at(10), 2, -1, at(10), 1)
	require.EqualValues(t, 2, w.c.lowWatermark(5))
	w.c.setBrokers(map[int32]BrokerInfo{1: {}, 2: {}})
	require.EqualValues(t, 4, w.c.lowWatermark(5))
}

func TestH09_FollowersHighWatermarkStaysWithinItsLog(t *testing.T) {
	for _, c := range []struct{ leader, start, end, want int64 }{
		{leader: 10, start: 0, end: 5, want: 5},
		{leader: 3, start: 0, end: 5, want: 3},
		{leader: 3, start: 7, end: 7, want: 7},
	} {
		require.Equal(t, c.want, followerHW(c.leader, c.start, c.end))
	}
}

func TestRackAwareSelection(t *testing.T) {
	views := []ReplicaView{{ID: 1, Rack: "a", LogEndOffset: 9}, {ID: 2, Rack: "b", LogEndOffset: 5}, {ID: 3, Rack: "b", LogEndOffset: 7}}
	pick := func(rack string) int32 {
		id, ok := RackAware{}.Select(Reader{RackID: rack}, 1, views)
		if !ok {
			return None
		}
		return id
	}
	require.EqualValues(t, 3, pick("b"))
	require.EqualValues(t, 1, pick("a"))
	require.EqualValues(t, None, pick("c"))
	require.EqualValues(t, None, pick(""))
}

func TestH20_TheOnlyISRMemberCommitsOnlyFlushedRecords(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 0, 0)
	w.c.flush = FlushThinISR
	w.append(10)
	require.True(t, w.fetch(2, 10).highWatermark, "two replicas have the records, so no flush is needed")
	w.now = w.now.Add(maxLag + 1)
	w.append(5)
	change := w.c.maybeShrink(w.now, w.end)
	require.True(t, change.flushBeforeSending, "flush before asking")
	w.commit(change)
	require.EqualValues(t, 10, w.c.hw.Offset)
	require.True(t, w.c.wantsFlush(w.end))
	w.c.recordFlush(at(12))
	require.True(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync))
	require.EqualValues(t, 12, w.c.hw.Offset)
	w.c.recordFlush(at(15))
	require.True(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync))
	require.False(t, w.c.wantsFlush(w.end))

	w.c.remotes = nil
	require.True(t, w.append(5), "a topic of one replica is not degraded")
}

// The controller may shrink the ISR to the leader alone before the leader gets the response.
// Records committed meanwhile must be on the leader's disk, even if followers have them too.
func TestH20_ALeaderShrinkingTheISRToItselfCommitsOnlyFlushedRecords(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 0, 0)
	w.c.flush = FlushThinISR
	w.append(10)
	require.True(t, w.fetch(2, 10).highWatermark)
	w.now = w.now.Add(maxLag + 1)
	w.append(5)
	require.NotNil(t, w.c.maybeShrink(w.now, w.end))
	require.False(t, w.fetch(2, 15).highWatermark, "it is back, and the change that leaves it out may have been written")
	require.EqualValues(t, 10, w.c.hw.Offset)
	require.True(t, w.c.wantsFlush(w.end))
	w.c.recordFlush(at(15))
	require.True(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync))
	require.EqualValues(t, 15, w.c.hw.Offset)
}

func TestH20_ALeaderDoesNotRelyOnReplicasThatAreBeingAdded(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 0, 0)
	w.c.flush, w.c.adding = FlushThinISR, []int32{2}
	w.append(10)
	w.fetch(2, 10)
	require.True(t, w.fetch(3, 10).highWatermark, "1 and 3 remain if the reassignment is cancelled")

	w.now = w.now.Add(maxLag + 1)
	w.append(5)
	w.fetch(2, 15)
	shrink := w.c.maybeShrink(w.now, w.end)
	require.Equal(t, []int32{1, 2}, ids(shrink))
	require.True(t, shrink.flushBeforeSending, "flush before asking")
	require.False(t, w.fetch(3, 15).highWatermark, "the shrink may have been written")
	require.False(t, w.commit(shrink).highWatermark)
	w.c.recordFlush(at(15))
	require.True(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), w.minInSync))

	expansion := w.fetch(3, 15).change
	require.False(t, expansion.flushBeforeSending)
	w.commit(expansion)
	require.False(t, w.c.wantsFlush(w.end+1))
}
