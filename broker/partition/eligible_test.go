package partition

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// reportedEligible returns whether the replica tells the controller that it may lead.
func (w *drivenWorld) reportedEligible(req LeaderAndISR, limit *elr.Limit) bool {
	o := w.state(None, 2)
	o.Limit = limit
	req.ComparesLogs = true
	result := w.send(req, o)
	require.NoError(w.t, result.Err)
	return result.Log.Eligible
}

func TestAReplicaIsEligibleOnlyWithTheLeadersRecordsBelowTheLimit(t *testing.T) {
	before := offsets{start: 0, committed: 3, end: 6}
	for name, c := range map[string]struct {
		limit    *elr.Limit
		eligible bool
		after    offsets
	}{
		"at its log end":            {limit: &elr.Limit{Offset: 6, LastEpoch: 2}, eligible: true, after: before},
		"at its high watermark":     {limit: &elr.Limit{Offset: 3, LastEpoch: 1}, eligible: true, after: before},
		"a higher high watermark":   {limit: &elr.Limit{Offset: 6, LastEpoch: 2, HighWatermark: 5}, eligible: true, after: offsets{committed: 5, end: 6}},
		"a higher log start":        {limit: &elr.Limit{Offset: 6, LastEpoch: 2, LogStart: 4}, eligible: true, after: offsets{start: 4, committed: 4, end: 6}},
		"all committed are deleted": {limit: &elr.Limit{Offset: 3, LastEpoch: None, LogStart: 3}, eligible: true, after: offsets{start: 3, committed: 3, end: 6}},

		"no limit":                      {after: before},
		"records of an earlier epoch":   {limit: &elr.Limit{Offset: 6, LastEpoch: 3, HighWatermark: 6}, after: before},
		"records of a later epoch":      {limit: &elr.Limit{Offset: 4, LastEpoch: 1}, after: before},
		"beyond its log end":            {limit: &elr.Limit{Offset: 7, LastEpoch: 2}, after: before},
		"below its high watermark":      {limit: &elr.Limit{Offset: 2, LastEpoch: 1}, after: before},
		"no epoch to compare":           {limit: &elr.Limit{Offset: 3, LastEpoch: None}, after: before},
		"deleted, but never seen to be": {limit: &elr.Limit{Offset: 6, LastEpoch: None, LogStart: 6}, after: before},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			w.store(3, stored{epoch: 1, records: 3}.batch(), stored{offset: 3, epoch: 2, records: 3}.batch())
			assert.Equal(t, c.eligible, w.reportedEligible(LeaderAndISR{}, c.limit))
			assert.Equal(t, c.after, w.offsets())
		})
	}
}

func TestAReplicaThatHasDeletedItsRecordsIsEligibleIfTheLeaderHad(t *testing.T) {
	w := newDrivenWorld(t)
	require.NoError(t, w.store(0).TruncateFullyAndStartAt(6, None))
	assert.True(t, w.reportedEligible(LeaderAndISR{}, &elr.Limit{Offset: 6, LastEpoch: 2, LogStart: 6}))
	assert.False(t, w.reportedEligible(LeaderAndISR{}, &elr.Limit{Offset: 6, LastEpoch: 2, LogStart: 5}))
}

func TestALimitProvesNothingAboutSomeLogs(t *testing.T) {
	limit := &elr.Limit{Offset: 3, LastEpoch: 1}
	whole := func() *drivenWorld {
		w := newDrivenWorld(t)
		w.store(3, stored{epoch: 1, records: 3}.batch())
		return w
	}
	require.True(t, whole().reportedEligible(LeaderAndISR{}, limit))
	assert.False(t, whole().reportedEligible(LeaderAndISR{Mirrored: map[string]*mirrorstate.Topic{"a": {State: mirrorstate.Following}}}, limit), "a copy")

	w := whole()
	w.m.LoadDoubts(Recorded{OlderZooKeeper: true})
	assert.False(t, w.reportedEligible(LeaderAndISR{}, limit), "ZooKeeper was restored")

	w = newDrivenWorld(t)
	w.storeDamaged()
	assert.False(t, w.reportedEligible(LeaderAndISR{}, limit), "a damaged log")

	w = newDrivenWorld(t)
	w.storeAndLoseCommitted()
	assert.False(t, hasAllBelow(w.log(), &elr.Limit{LastEpoch: None}), "a log that has lost committed records")
}

// newWorldBelowMinISR leads alone under min.insync.replicas=2, with 3 committed records. The
// controller of epoch 1 takes commit limits, and has yet to respond to the request for one.
func newWorldBelowMinISR(t *testing.T, req LeaderAndISR) *drivenWorld {
	w := newDrivenWorld(t)
	w.holdsISRChanges = true
	w.configure(func(c *commitlog.Config) { c.MinInsync = 2 })
	w.store(3, stored{epoch: 1, records: 3}.batch())
	w.epoch = 1
	require.NoError(t, w.send(req, w.state(1, 1)).Err)
	return w
}

var takesLimits = LeaderAndISR{TakesLimits: true}

func TestALimitIsRequestedOnlyFromAControllerThatTakesIt(t *testing.T) {
	assert.Equal(t, &elr.Limit{Offset: 3, LastEpoch: 1, HighWatermark: 3, Controller: 1}, newWorldBelowMinISR(t, takesLimits).acceptHeld().Limit)
	assert.Empty(t, newWorldBelowMinISR(t, LeaderAndISR{}).held)
	mirrored := LeaderAndISR{TakesLimits: true, Mirrored: map[string]*mirrorstate.Topic{"a": {State: mirrorstate.Following}}}
	assert.Empty(t, newWorldBelowMinISR(t, mirrored).held, "a copy may give up committed records")
}

func TestALimitFollowsTheControllerTheLogStartAndTheConfig(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.forgetCalls()
	w.acceptHeld()
	require.Empty(t, w.held)
	require.Empty(t, w.noted, "no record depends on a new limit")
	require.False(t, w.hasLogged("ISR updated"))

	w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 2, BrokerEpoch: 100, TakesLimits: true})
	require.EqualValues(t, 2, w.acceptHeld().Limit.Controller)

	w.deleteRecords(time.Minute, 1)
	require.EqualValues(t, 1, w.acceptHeld().Limit.LogStart)

	w.configure(func(c *commitlog.Config) { c.MinInsync = 1 })
	w.driven.ReviewISRs()
	w.forgetCalls()
	require.Nil(t, w.acceptHeld().Limit)
	require.Equal(t, []notedOffset{{from: 3, end: 3}}, w.noted, "later records depend on the removal")
}

func TestAnAcksOneWriteWaitsUntilNoReplicaWithoutItIsEligible(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.acceptHeld()
	waiting := w.produce(1, 0, batch(1, 10)) // Kafka ignores this timeout
	require.NoError(t, responseNow(t, w.produce(0, 0, batch(1, 10))).Err, "acks=0 promises nothing")
	require.Empty(t, waiting)
	require.Nil(t, w.acceptHeld().Limit)
	require.NoError(t, responseNow(t, waiting).Err)
	require.Empty(t, w.held, "no new limit hides the records")
}

func TestAcksOneWritesAreRefusedOnceTheRemovalOfALimitIsOverdue(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.acceptHeld()
	first := w.produce(1, time.Minute, batch(1, 10))
	w.now = w.now.Add(removalWait - time.Millisecond)
	second := w.produce(1, time.Minute, batch(1, 10))
	require.Empty(t, first)
	require.Empty(t, second)

	w.now = w.now.Add(time.Millisecond)
	for range 2 {
		refused := responseNow(t, w.produce(1, time.Minute, batch(1, 10)))
		require.ErrorIs(t, refused.Err, kerr.NotEnoughReplicas)
		require.Contains(t, refused.ErrorMessage, "ZooKeeper")
	}
	require.EqualValues(t, 5, w.log().EndOffset(), "refused writes are not appended")
	require.ErrorIs(t, responseNow(t, first).Err, kerr.NotEnoughReplicasAfterAppend)
	require.ErrorIs(t, responseNow(t, second).Err, kerr.NotEnoughReplicasAfterAppend)
	require.Equal(t, 1, strings.Count(w.logged.String(), "Refusing acks=1 writes"))
	require.NoError(t, responseNow(t, w.produce(0, 0, batch(1, 10))).Err, "an error would close the connection")

	require.Nil(t, w.acceptHeld().Limit)
	require.NoError(t, responseNow(t, w.produce(1, time.Minute, batch(1, 10))).Err)
}

func TestARefusedWriteRepeatsARejectedRemoval(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.acceptHeld()
	w.produce(1, time.Minute, batch(1, 10))
	w.takeHeld().done(ISRChanged{}, kerr.OperationNotAttempted)
	require.Empty(t, w.held)
	w.now = w.now.Add(max(removalWait, expandBackoff))
	require.ErrorIs(t, responseNow(t, w.produce(1, time.Minute, batch(1, 10))).Err, kerr.NotEnoughReplicas)
	require.Nil(t, w.acceptHeld().Limit)
}

func TestALimitFailsOnlyItsOwnPartitionOfARequest(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.acceptHeld()
	healthy := w.state(1, 1)
	healthy.Topic, healthy.TopicID, healthy.Replicas = "healthy", topicref.TopicID{}, []int32{1}
	require.NoError(t, w.send(takesLimits, healthy).Err)
	w.m.removalWait = time.Millisecond
	response := make(chan []ProduceResult, 1)
	w.m.Produce(&ProduceRequest{Acks: 1, Timeout: time.Hour, Version: 9, Partitions: []ProducePartition{
		{Topic: "a", Records: batch(1, 10)}, {Topic: "healthy", Records: batch(1, 10)},
	}}, func(results []ProduceResult) { response <- results })
	results := <-response
	require.ErrorIs(t, results[0].Err, kerr.NotEnoughReplicasAfterAppend)
	require.Contains(t, results[0].ErrorMessage, "ZooKeeper")
	require.NoError(t, results[1].Err)
}

// newWorldWithMinISR2 has a replica without records, for which min.insync.replicas is 2.
func newWorldWithMinISR2(t *testing.T, options ...func(*Config)) *drivenWorld {
	w := newDrivenWorld(t, options...)
	w.holdsISRChanges = true
	w.configure(func(c *commitlog.Config) { c.MinInsync = 2 })
	return w
}

func (w *drivenWorld) fetchAsBroker2(offset int64) FetchResult {
	result := responseNow(w.t, w.fetch(func(req *FetchRequest) { req.ReplicaID, req.Partitions[0].FetchOffset = 2, offset }))
	result.Records.Release()
	return result
}

func TestNoLimitIsStoredForAnHourAfterAWriteWithLowAcks(t *testing.T) {
	for _, acks := range []int16{0, 1} {
		w := newWorldWithMinISR2(t)
		require.NoError(t, w.send(takesLimits, w.state(1, 1, 2)).Err)
		require.NoError(t, responseNow(t, w.produce(acks, 0, batch(1, 10))).Err)
		w.fetchAsBroker2(1)
		require.EqualValues(t, 1, w.log().HighWatermark())
		require.NoError(t, w.send(takesLimits, w.state(1, 1)).Err)

		w.now = w.now.Add(time.Hour - time.Second)
		w.driven.ReviewISRs()
		require.Empty(t, w.held)
		w.now = w.now.Add(time.Second)
		w.driven.ReviewISRs()
		require.EqualValues(t, 1, w.acceptHeld().Limit.Offset)
	}
}

func TestUncommittedWritesWithLowAcksPreventALimitAfterTheHour(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.acceptHeld()
	w.produce(1, 0, batch(1, 10))
	w.acceptHeld()
	w.now = w.now.Add(2 * time.Hour)
	w.driven.ReviewISRs()
	require.Empty(t, w.held)
}

func TestFollowersAreToldOfRecentWritesWithLowAcks(t *testing.T) {
	w := newWorldWithMinISR2(t)
	require.NoError(t, w.send(takesLimits, w.state(1, 1, 2)).Err)
	w.produce(-1, time.Hour, batch(1, 10))
	require.False(t, w.fetchAsBroker2(0).LowAcks)
	w.produce(1, 0, batch(1, 10))
	w.produce(-1, time.Hour, batch(1, 10))
	require.True(t, w.fetchAsBroker2(1).LowAcks)
	require.False(t, w.fetchAsBroker2(2).LowAcks, "the follower has been told")
	consumed := responseNow(t, w.fetch(func(*FetchRequest) {}))
	consumed.Records.Release()
	require.False(t, consumed.LowAcks)
	w.now = w.now.Add(time.Hour)
	require.False(t, w.fetchAsBroker2(1).LowAcks, "the write is too old")
}

func TestANewLeaderStoresNoLimitIfItHasFetchedAWriteWithLowAcks(t *testing.T) {
	for _, lowAcks := range []bool{false, true} {
		w := newWorldWithMinISR2(t)
		following := w.state(2, 1, 2)
		require.NoError(t, w.send(takesLimits, following).Err)
		records := stored{epoch: following.LeaderEpoch, records: 3}.batch()
		_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: following.LeaderEpoch, Records: records, LowAcks: lowAcks})
		require.NoError(t, err)
		require.NoError(t, w.send(takesLimits, w.state(1, 1)).Err)
		require.Equal(t, lowAcks, len(w.held) == 0)
	}
}

func TestEligibilityCanBeTurnedOff(t *testing.T) {
	w := newWorldWithMinISR2(t, func(c *Config) { c.NoEligibleReplicas = true })
	w.store(3, stored{epoch: 1, records: 3}.batch())
	w.epoch = 1
	limit := &elr.Limit{Offset: 3, LastEpoch: 1, Controller: 1}
	require.False(t, w.reportedEligible(takesLimits, limit))

	inherited := w.state(1, 1)
	inherited.Limit = limit
	require.NoError(t, w.send(takesLimits, inherited).Err)
	require.Nil(t, w.acceptHeld().Limit, "a limit from before the config was set is removed")
	w.driven.ReviewISRs()
	require.Empty(t, w.held)
}

func TestACoordinatorsRecordsAreHeldOnlyAfterTheRemovalOfALimit(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.acceptHeld()
	require.True(t, w.replica().Held(3))
	require.Empty(t, w.held)
	w.store(3, stored{offset: 3, epoch: 2}.batch())
	require.False(t, w.replica().Held(4))
	require.Nil(t, w.acceptHeld().Limit)
	require.True(t, w.replica().Held(4))

	w.lead(everyReplica, everyReplica)
	require.False(t, w.replica().Held(4), "the followers have not fetched them")
	w.lead(everyReplica, []int32{1, 9})
	require.False(t, w.replica().Held(4), "broker 9 is no longer assigned, and can be elected")
	require.False(t, w.replica().LedAfter(time.Time{}))
}

func TestAFailedRequestForALimitIsNoFailedISRChange(t *testing.T) {
	w := newWorldBelowMinISR(t, takesLimits)
	w.takeHeld().done(ISRChanged{}, kerr.RequestTimedOut)
	require.Zero(t, w.m.Counts().ISRFailed)
}

// logWithoutEpochs is a log whose records are all deleted, or of an old message format.
type logWithoutEpochs struct{ start int64 }

func (l logWithoutEpochs) StartOffset() int64        { return l.start }
func (logWithoutEpochs) EpochAt(int64) (int32, bool) { return None, false }

func TestALimitIsStoredOnlyIfReplicasCanCheckIt(t *testing.T) {
	review := func(log epochLog, isr ...int32) *ISRChange {
		return newLeaderWorld(t, isr, 10, 10).c.reviewLimit(time.Time{}, log, 3, 7)
	}
	assert.NotNil(t, review(logOfOneEpoch{}, 1))
	assert.NotNil(t, review(logWithoutEpochs{start: 10}, 1), "an empty log")
	assert.Nil(t, review(logWithoutEpochs{start: 9}, 1), "a record without a leader epoch")
	assert.Nil(t, review(logOfOneEpoch{}, 1, 9), "an ISR member is not assigned")
}

func TestALimitNamesTheReplicasOutsideTheISRThatHadItsRecords(t *testing.T) {
	leader := core{isr: []int32{1, 2}, remotes: []remoteReplica{
		{id: 2, end: at(12)}, {id: 3, end: at(10)}, {id: 4, end: at(9)}, {id: 5, end: unknown}, {id: 6, end: unknown},
	}}
	leader.commitLimit = commitLimit{previousLeader: 5, inheritedEnd: 10, limit: &elr.Limit{Replicas: []int32{6}}}
	assert.Equal(t, []int32{3, 5, 6}, leader.outsidersWith(10))
	assert.Equal(t, []int32{6}, leader.outsidersWith(11))
}

func TestAWithdrawnLimitIsGone(t *testing.T) {
	l := newLimitedLeader(t)
	l.handleISRResponse(l.now, l.lastSerial, ISRChanged{}, kerr.RequestTimedOut, l.end, 2)
	withdrawal := l.handleISRResponse(l.now, l.lastSerial, ISRChanged{}, kerr.OperationNotAttempted, l.end, 2).change
	require.Nil(t, withdrawal.Limit)
	require.True(t, l.isBeyondLimit(11), "the first attempt may still arrive")
	l.confirm(2)
	require.False(t, l.isBeyondLimit(11))
	require.NotNil(t, l.review(2), "only the removal of a limit has a backoff")
}

func TestFollowersThatFetchedDuringTheRequestForALimitJoinOneAtATime(t *testing.T) {
	l := newLimitedLeader(t)
	l.setBrokers(map[int32]BrokerInfo{2: {}, 3: {}})
	for _, id := range []int32{2, 3} {
		l.recordFollowerFetch(l.now, id, l.end, 0, None, l.end, 2)
	}
	require.Equal(t, []int32{1, 2}, ids(l.confirm(2).change))
}
