package partition

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// remote returns what the leader knows of a follower.
func (w *coreWorld) remote(id int32) *remoteReplica { return &w.c.remotes[findRemote(w.c.remotes, id)] }

// restartBroker3 gives broker 3 a new broker epoch.
func (w *coreWorld) restartBroker3() {
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 20}, 3: {Epoch: 31}})
}

// shrinkWithout3 appends 10 records, of which broker 3 fetches none, and requests its removal.
func (w *coreWorld) shrinkWithout3() *ISRChange {
	w.append(10)
	w.fetch(2, w.end)
	w.now = w.now.Add(maxLag + 1)
	return w.c.maybeShrink(w.now, w.end)
}

func TestWhichFollowersMayJoinTheISR(t *testing.T) {
	for name, c := range map[string]struct {
		registered, fetchedWith int64 // broker epochs
		restarted, joins        bool
	}{
		"the registered epoch":         {registered: 30, fetchedWith: 30, joins: true},
		"an older epoch":               {registered: 30, fetchedWith: 29},
		"a newer epoch":                {registered: 30, fetchedWith: 31},
		"a fetch without an epoch":     {registered: 30, fetchedWith: None, joins: true},
		"metadata without an epoch":    {registered: None, fetchedWith: 30, joins: true},
		"0 is a registered epoch":      {registered: 0, fetchedWith: 30},
		"0 is an epoch of a fetch":     {registered: 30, fetchedWith: 0},
		"no fetch since its restart":   {registered: 30, fetchedWith: 30, restarted: true},
		"restarted, and with no epoch": {registered: None, fetchedWith: None, restarted: true},
	} {
		leader := core{brokers: map[int32]BrokerInfo{3: {Epoch: c.registered}}}
		assert.Equal(t, c.joins, leader.mayJoinISR(&remoteReplica{id: 3, brokerEpoch: c.fetchedWith, restarted: c.restarted}), name)
	}
}

func TestWhichBrokerEpochsOfAFetchAreStale(t *testing.T) {
	for name, c := range map[string]struct {
		registered, lastFetch, fetch int64
		stale                        bool
	}{
		"current":                     {registered: 20, lastFetch: 20, fetch: 20},
		"newer":                       {registered: 20, lastFetch: 20, fetch: 21},
		"none":                        {registered: 20, lastFetch: 20, fetch: None},
		"older than the registration": {registered: 21, lastFetch: None, fetch: 20, stale: true},
		"older than the last fetch":   {registered: 20, lastFetch: 21, fetch: 20, stale: true},
		"0 is an epoch":               {registered: 20, lastFetch: 20, fetch: 0, stale: true},
	} {
		leader := core{brokers: map[int32]BrokerInfo{2: {Epoch: c.registered}}, remotes: []remoteReplica{{id: 2, brokerEpoch: c.lastFetch}}}
		assert.Equal(t, c.stale, leader.isStaleBrokerEpoch(2, c.fetch), name)
		assert.False(t, leader.isStaleBrokerEpoch(9, 0), "nothing is known of broker 9")
	}
}

func TestOnlyANewerRegistrationMeansThatAFollowerRestarted(t *testing.T) {
	for name, c := range map[string]struct {
		before    int64
		after     map[int32]BrokerInfo
		restarted bool
	}{
		"a newer epoch":       {before: 20, after: map[int32]BrokerInfo{2: {Epoch: 21}}, restarted: true},
		"the epoch after 0":   {before: 0, after: map[int32]BrokerInfo{2: {Epoch: 1}}, restarted: true},
		"the same epoch":      {before: 20, after: map[int32]BrokerInfo{2: {Epoch: 20}}},
		"the first known one": {before: None, after: map[int32]BrokerInfo{2: {Epoch: 21}}},
		"the broker is down":  {before: 20},
	} {
		leader := core{brokers: map[int32]BrokerInfo{2: {Epoch: c.before}}, remotes: []remoteReplica{{id: 2, end: at(7), brokerEpoch: c.before}}}
		leader.setBrokers(c.after)
		assert.Equal(t, c.restarted, leader.remotes[0].restarted, name)
		assert.Equal(t, c.restarted, leader.remotes[0].end == unknown, name)
	}
}

func TestARestartedFollowerIsRemovedOnlyFromAnISRThatIsNotChanging(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.restartBroker3()
	require.Nil(t, w.fetch(3, 4).change, "it is no member")

	w = newLeaderWorld(t, []int32{1, 3}, 10, 10)
	expansion := w.fetch(2, 10).change
	w.restartBroker3()
	require.Nil(t, w.fetch(3, 4).change, "one change at a time")
	w.commit(expansion)
	require.Equal(t, []int32{1, 2}, ids(w.fetch(3, 4).change))
}

func TestAFollowerBehindWithoutARestartGetsTheWholeLagTime(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 10, 10)
	require.Nil(t, w.fetch(3, 4).change, "its first fetch shows no restart")
	require.Nil(t, w.fetch(3, 5).change)
	w.fetch(2, 10)
	w.now = w.now.Add(maxLag)
	w.fetch(3, 9)
	w.now = w.now.Add(1)
	w.fetch(3, 9)
	require.Equal(t, []int32{1, 2}, ids(w.c.maybeShrink(w.now, w.end)), "fetching without catching up does not count")
}

func TestAFetchAtTheLogEndCountsFromItsOwnTime(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.fetch(2, 4)
	w.now = w.now.Add(time.Hour)
	w.fetch(2, 10)
	w.append(1)
	w.now = w.now.Add(maxLag)
	require.Nil(t, w.c.maybeShrink(w.now, w.end))
}

func TestAFetchReportsWhatItChanged(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2, 3}, 10, 0)
	fetch := func(offset, logStart int64) actions {
		return w.c.recordFollowerFetch(w.now, 2, at(offset), logStart, None, at(w.end), 1)
	}
	require.Equal(t, actions{followerMoved: true, lowWatermark: true}, fetch(5, 0))
	require.Equal(t, actions{}, fetch(5, 0))
	require.Equal(t, actions{lowWatermark: true}, fetch(5, 2))
	require.Equal(t, actions{followerMoved: true}, fetch(6, 2))
	w.remote(2).idleSessionFetchTime = &fetchTime{}
	require.Equal(t, actions{idleEnded: true}, fetch(6, 2))
}

func TestOnlyAStateOfThisLeadershipEndsAnISRChange(t *testing.T) {
	isr := []int32{1, 2}
	for name, c := range map[string]struct {
		got     ISRChanged
		err     error
		retryIn time.Duration
	}{
		"another leader":           {got: ISRChanged{LeaderID: 2, LeaderEpoch: 5, ISR: isr, PartitionEpoch: 8}, retryIn: 5 * time.Second},
		"another leader epoch":     {got: ISRChanged{LeaderID: 1, LeaderEpoch: 6, ISR: isr, PartitionEpoch: 8}, retryIn: 5 * time.Second},
		"an older partition epoch": {got: ISRChanged{LeaderID: 1, LeaderEpoch: 5, ISR: isr, PartitionEpoch: 6}, retryIn: 50 * time.Millisecond},
		"no partition epoch":       {got: ISRChanged{ISR: isr, PartitionEpoch: None}, retryIn: 50 * time.Millisecond},
		"a lost connection":        {err: errors.New("connection lost"), retryIn: 50 * time.Millisecond},
		"a fenced leader epoch":    {err: kerr.FencedLeaderEpoch, retryIn: 5 * time.Second},
		"an invalid version":       {err: kerr.InvalidUpdateVersion, retryIn: 5 * time.Second},
		"an unknown partition":     {err: kerr.UnknownTopicOrPartition, retryIn: 5 * time.Second},
		"an unknown topic id":      {err: kerr.UnknownTopicID, retryIn: 5 * time.Second},
		"an invalid request":       {err: kerr.InvalidRequest, retryIn: 5 * time.Second},
		"a new leader":             {err: kerr.NewLeaderElected, retryIn: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLeaderWorld(t, everyReplica, 0, 0)
			change := w.shrinkWithout3()
			require.Zero(t, w.c.handleISRResponse(w.now, change.serial, c.got, c.err, at(w.end), 1))
			require.Equal(t, everyReplica, w.c.isr)
			require.Nil(t, w.c.dueISRRetry(w.now.Add(c.retryIn-1)))
			require.Equal(t, change, w.c.dueISRRetry(w.now.Add(c.retryIn)))
		})
	}
}

func TestTheBackoffOfAnISRChangeDoublesUpToFiveSeconds(t *testing.T) {
	w := newLeaderWorld(t, everyReplica, 0, 0)
	change := w.shrinkWithout3()
	for _, ms := range []time.Duration{50, 100, 200, 400, 800, 1600, 3200, 5000, 5000} {
		w.respond(change, errors.New("connection lost"))
		require.Equal(t, ms*time.Millisecond, w.c.inFlight.retryAt.Sub(w.now))
	}
}

func TestTheResponseToAnEarlierChangeDoesNotEndALaterOne(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 0, 0)
	first := w.fetch(2, 0).change
	w.commit(first)
	second := w.fetch(3, 0).change
	w.respond(first, kerr.IneligibleReplica)
	require.Equal(t, everyReplica, w.c.maximalISR())
	w.commit(second)
	require.Nil(t, w.c.dueISRRetry(w.now.Add(time.Hour)))
}

func TestTheMaximalISRHasEachReplicaOnce(t *testing.T) {
	w := newLeaderWorld(t, everyReplica, 0, 0)
	shrink := w.shrinkWithout3()
	require.Equal(t, everyReplica, w.c.maximalISR(), "during a shrink")
	w.commit(shrink)
	require.Equal(t, []int32{1, 2}, w.c.maximalISR())
	w.fetch(3, 10)
	require.Equal(t, everyReplica, w.c.maximalISR(), "during an expansion")
}

func TestAFollowerDecidesNothingAboutTheISR(t *testing.T) {
	w := newLeaderWorld(t, everyReplica, 0, 0)
	w.c.flush = FlushAlways
	change := w.shrinkWithout3()
	w.c.follow(&LeaderAndISRPartition{Leader: 2, LeaderEpoch: 6, ISR: everyReplica, Replicas: everyReplica})
	require.Zero(t, w.commit(change))
	require.Zero(t, w.fetch(3, 10))
	require.Nil(t, w.c.maybeShrink(w.now, w.end))
	require.False(t, w.c.wantsFlush(w.end))
	w.c.flush = FlushAsKafka
	require.False(t, w.c.maybeRaiseHighWatermark(w.now, at(w.end), 0))
	require.False(t, w.c.fetchedSince(time.Time{}))
	require.False(t, w.c.replicatedUpTo(0))
	require.True(t, w.c.needsNoLagCheck(w.end, 2))
}

func TestWhatALeaderKeepsFromItsPreviousEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		followedBetween bool
		epoch           int32
		mirror          *mirrorstate.Topic
		inheritedEnd    int64
		previousLeader  int32
		followerEnd     int64
	}{
		"the next epoch":  {epoch: 6, inheritedEnd: 10, previousLeader: None, followerEnd: 12},
		"a skipped epoch": {epoch: 7, inheritedEnd: 15, previousLeader: 1, followerEnd: None},
		"a mirrored log":  {epoch: 6, mirror: &mirrorstate.Topic{}, inheritedEnd: 15, previousLeader: 1, followerEnd: 12},
		"after following": {epoch: 7, followedBetween: true, inheritedEnd: 15, previousLeader: 2, followerEnd: None},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLeaderWorld(t, everyReplica, 10, 10)
			w.append(5)
			w.fetch(2, 12)
			if c.followedBetween {
				w.c.follow(&LeaderAndISRPartition{Leader: 2, LeaderEpoch: 6})
			}
			w.c.lead(w.now, &LeaderAndISRPartition{Leader: 1, LeaderEpoch: c.epoch, ISR: everyReplica, Replicas: everyReplica, Mirror: c.mirror}, at(15), at(10), 0)
			assert.Equal(t, c.inheritedEnd, w.c.inheritedEnd)
			assert.Equal(t, c.inheritedEnd, w.c.exposedEnd)
			assert.Equal(t, c.previousLeader, w.c.previousLeader)
			assert.Equal(t, c.followerEnd, w.remote(2).end.Offset)
			assert.False(t, w.remote(2).hasFetched)
			assert.Equal(t, !c.followedBetween, w.c.fetchedSince(w.now.Add(-1)), "only a leader that stays knows of no other")
		})
	}
}

func TestWhichRemovedReplicasMayBeDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		isr           []int32
		fromZooKeeper bool
		want          []int32
	}{
		"all targets are in the ISR":    {isr: []int32{1, 2}, fromZooKeeper: true, want: []int32{3}},
		"a target is still catching up": {isr: []int32{1}, fromZooKeeper: true},
		"the controller sent the state": {isr: []int32{1, 2}},
	} {
		var replica core
		replica.applyState(&LeaderAndISRPartition{Replicas: everyReplica, Removing: []int32{3}, ISR: c.isr, fromZooKeeper: c.fromZooKeeper})
		assert.Equal(t, c.want, replica.mayBeDeleted, name)
	}
}

func TestARequestOfTheCurrentEpochCanOnlyRemoveReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		epoch    int32
		replicas []int32
		follows  bool
		want     []int32
	}{
		"fewer replicas":    {epoch: 5, replicas: []int32{1, 2}, want: []int32{1, 2}},
		"an older epoch":    {epoch: 4, replicas: []int32{1, 2}, want: everyReplica},
		"the same replicas": {epoch: 5, replicas: []int32{3, 2, 1}, want: everyReplica},
		"a new replica":     {epoch: 5, replicas: []int32{1, 4}, want: everyReplica},
		"on a follower":     {epoch: 5, replicas: []int32{1, 2}, follows: true, want: everyReplica},
	} {
		w := newLeaderWorld(t, []int32{1, 2}, 0, 0)
		if c.follows {
			w.c.follow(&LeaderAndISRPartition{Leader: 2, LeaderEpoch: 5, Replicas: everyReplica})
		}
		w.c.mayBeDeleted = []int32{3}
		narrowed := w.c.narrowAssignment(&LeaderAndISRPartition{LeaderEpoch: c.epoch, Replicas: c.replicas})
		assert.Equal(t, c.want, w.c.replicas, name)
		assert.Equal(t, len(c.want) == 2, narrowed, name)
		assert.Equal(t, c.epoch == 5, w.c.mayBeDeleted == nil, name)
		if narrowed {
			assert.Len(t, w.c.remotes, 1)
			assert.EqualValues(t, 2, w.c.remotes[0].id)
		}
	}
}

func TestALeaderMustBeTheLeaderAndInItsISR(t *testing.T) {
	require.EqualError(t, (&core{role: roleLeader, self: 1, leader: 2, isr: []int32{1}}).checkStateInvariants(), "leader role with leader id 2")
	require.EqualError(t, (&core{role: roleLeader, self: 1, leader: 1}).checkStateInvariants(), "leader 1 is not in its ISR none")
}

func TestWhichLeadersCommitOnlyFlushedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		policy      FlushPolicy
		isr, adding []int32
		recorded    bool
		want        bool
	}{
		"as Kafka, alone":       {policy: FlushAsKafka, isr: []int32{1}},
		"alone":                 {policy: FlushThinISR, isr: []int32{1}, want: true},
		"with a follower":       {policy: FlushThinISR, isr: []int32{1, 2}},
		"with an added replica": {policy: FlushThinISR, isr: []int32{1, 2}, adding: []int32{2}, want: true},
		"with a flush record":   {policy: FlushThinISR, isr: []int32{1, 2}, recorded: true, want: true},
		"always":                {policy: FlushAlways, isr: everyReplica, want: true},
	} {
		w := newLeaderWorld(t, c.isr, 0, 0)
		w.c.flush = c.policy
		w.c.adding = c.adding
		w.c.flushRecorded = c.recorded
		assert.Equal(t, c.want, w.c.commitsFlushedOnly(), name)
	}
}

func TestWhichISRChangesWaitForAFlush(t *testing.T) {
	for name, c := range map[string]struct {
		policy   FlushPolicy
		want     []int32
		adds     int32
		keepsISR bool
		waits    bool
	}{
		"to the leader alone":       {policy: FlushThinISR, want: []int32{1}, adds: None, waits: true},
		"as Kafka":                  {policy: FlushAsKafka, want: []int32{1}, adds: None},
		"a follower stays":          {policy: FlushThinISR, want: []int32{1, 2}, adds: None},
		"an added replica joins":    {policy: FlushThinISR, want: []int32{1, 3}, adds: 3},
		"only the commit limit too": {policy: FlushThinISR, want: []int32{1}, adds: None, keepsISR: true},
	} {
		w := newLeaderWorld(t, []int32{1, 2}, 0, 0)
		w.c.flush = c.policy
		w.c.adding = []int32{3}
		w.c.propose(c.want, c.adds)
		w.c.inFlight.keepsISR = c.keepsISR
		assert.Equal(t, c.waits, w.c.pendingISRRequest().flushBeforeSending, name)
	}
	w := newLeaderWorld(t, []int32{1, 9}, 0, 0)
	w.c.flush = FlushThinISR
	w.c.remotes = nil
	require.False(t, w.c.maybeShrink(w.now, 0).flushBeforeSending, "the only assigned replica")
}

func TestALateFlushDoesNotLowerWhatIsOnDisk(t *testing.T) {
	var leader core
	leader.recordFlush(at(15))
	leader.recordFlush(at(12))
	require.Equal(t, at(15), leader.durable)
}

func TestWhichFollowersCouldReplaceAFullLeader(t *testing.T) {
	electable := func(change func(*coreWorld)) (ids []int32) {
		w := newLeaderWorld(t, everyReplica, 0, 0)
		change(w)
		for _, f := range w.c.electableFollowers(0) {
			ids = append(ids, f.ID)
		}
		return ids
	}
	assert.Equal(t, []int32{2, 3}, electable(func(*coreWorld) {}))
	assert.Equal(t, []int32{3}, electable(func(w *coreWorld) { w.c.isr = []int32{1, 3} }), "2 is out of sync")
	assert.Equal(t, []int32{3}, electable(func(w *coreWorld) { w.c.setBrokers(map[int32]BrokerInfo{3: {}}) }), "2 is down")
	assert.Equal(t, []int32{3}, electable(func(w *coreWorld) { w.c.brokerDown = func(id int32) bool { return id == 2 } }), "2 is fenced")
	assert.Empty(t, electable(func(w *coreWorld) { w.shrinkWithout3() }), "the ISR is changing")
}

func TestAFollowerThatWasPassedOverStaysOutOfTheISRForAWhile(t *testing.T) {
	w := newLeaderWorld(t, everyReplica, 0, 0)
	require.Nil(t, w.c.passOver(w.now, nil))
	w.commit(w.c.passOver(w.now, []int32{2}))
	require.Equal(t, []int32{1, 3}, w.c.isr)
	w.now = w.now.Add(passOverFor - 1)
	require.Nil(t, w.fetch(2, 0).change)
	w.now = w.now.Add(1)
	require.NotNil(t, w.fetch(2, 0).change)
}

func TestAFollowerIsIdleOnlyIfAnotherFetchWouldChangeNothing(t *testing.T) {
	idles := func(brokerEpoch int64, change func(*coreWorld)) bool {
		w := newLeaderWorld(t, everyReplica, 10, 10)
		w.fetch(2, 10)
		change(w)
		return w.c.goIdle(2, brokerEpoch, 10, 0, &fetchTime{})
	}
	assert.True(t, idles(20, func(*coreWorld) {}))
	assert.True(t, idles(None, func(*coreWorld) {}))
	assert.False(t, idles(21, func(*coreWorld) {}), "the fetch shows a restart")
	for name, change := range map[string]func(*coreWorld){
		"outside the ISR":           func(w *coreWorld) { w.c.isr = []int32{1, 3} },
		"not assigned":              func(w *coreWorld) { w.c.remotes = w.c.remotes[1:] },
		"a stale broker epoch":      func(w *coreWorld) { w.c.brokers = map[int32]BrokerInfo{2: {Epoch: 21}} },
		"no fetch in this epoch":    func(w *coreWorld) { w.lead(6, everyReplica, 10) },
		"restarted":                 func(w *coreWorld) { w.remote(2).restarted = true },
		"its expansion is rejected": func(w *coreWorld) { w.remote(2).expansionRejected = true },
		"idle in another session":   func(w *coreWorld) { w.remote(2).idleSessionFetchTime = &fetchTime{} },
		"another log end":           func(w *coreWorld) { w.remote(2).end = at(9) },
		"another end of the leader": func(w *coreWorld) { w.remote(2).leaderEndAtLastFetch = 9 },
		"another log start":         func(w *coreWorld) { w.remote(2).logStart = 1 },
	} {
		assert.False(t, idles(20, change), name)
	}
}

func TestTheLagCheckIsNeededWhileTimeCanChangeSomething(t *testing.T) {
	skipped := func(change func(*coreWorld)) bool {
		w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
		w.fetch(2, 10)
		change(w)
		return w.c.needsNoLagCheck(w.end, 2)
	}
	assert.True(t, skipped(func(*coreWorld) {}), "broker 3 lags outside the ISR")
	assert.False(t, skipped(func(w *coreWorld) { w.fetch(3, 10) }), "an ISR change is pending")
	assert.False(t, skipped(func(w *coreWorld) { w.c.hw = at(9) }), "a record is not committed")
	assert.False(t, skipped(func(w *coreWorld) { w.c.isr = []int32{1, 2, 9} }), "a member is not assigned")
	assert.False(t, skipped(func(w *coreWorld) { w.remote(2).end = unknown }), "a member lags")
	assert.False(t, skipped(func(w *coreWorld) { w.c.limit = newLimitedLeader(t).limit }), "there is a commit limit")
	assert.False(t, skipped(func(w *coreWorld) { w.c.isr = []int32{1} }), "a commit limit may become due")
}

func TestTheLogSaysWhyAnISRChanges(t *testing.T) {
	describe := func(isr []int32, request func(*coreWorld) *ISRChange) string {
		w := newLeaderWorld(t, isr, 10, 10)
		return w.c.describeChange(request(w).serial)
	}
	assert.Equal(t, "Expanding ISR from 1,2 to 1,2,3: broker 3 has caught up",
		describe([]int32{1, 2}, func(w *coreWorld) *ISRChange { return w.fetch(3, 10).change }))
	assert.Equal(t, "Shrinking ISR from 1,2,3 to 1,2: broker 3 has not caught up for 10s (replica.lag.time.max.ms)",
		describe(everyReplica, (*coreWorld).shrinkWithout3))
	assert.Equal(t, "Shrinking ISR from 1,2,9 to 1,2: broker 9 is not an assigned replica",
		describe([]int32{1, 2, 9}, (*coreWorld).shrinkWithout3))
	assert.Equal(t, "Shrinking ISR from 1,2,3 to 1,3: broker 2 has no disk space to take over from this full leader",
		describe(everyReplica, func(w *coreWorld) *ISRChange { return w.c.passOver(w.now, []int32{2}) }))
	assert.Equal(t, "Shrinking ISR from 1,2,3 to 1,2: broker 3 restarted and may lack committed records",
		describe(everyReplica, func(w *coreWorld) *ISRChange {
			w.restartBroker3()
			return w.fetch(3, 4).change
		}))

	w, withdrawal := rejectAfterALostResponse(t)
	assert.Equal(t, "Withdrawing the rejected change of the ISR from 1,2 to 1,2,3: an earlier attempt got no response", w.c.describeChange(withdrawal.serial))
	assert.Empty(t, w.c.describeChange(withdrawal.serial-1), "an earlier change")
	w.respond(withdrawal, errors.New("connection lost"))
	assert.Empty(t, w.c.describeChange(withdrawal.serial), "a retry")
	w.commit(withdrawal)
	assert.Empty(t, w.c.describeChange(withdrawal.serial), "a change that has ended")
	limited := newLimitedLeader(t)
	assert.Empty(t, limited.describeChange(limited.lastSerial), "a change of the commit limit")
}

func TestTheRulesForRejectionsAndRestartsApplyToTheFirstFollowerToo(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 10, 10)
	w.respond(w.fetch(2, 10).change, kerr.IneligibleReplica)
	require.True(t, w.append(1), "the high watermark does not wait for it")

	w = newLeaderWorld(t, []int32{1}, 10, 10)
	expansion := w.fetch(2, 10).change
	w.c.setBrokers(map[int32]BrokerInfo{1: {Epoch: 10}, 2: {Epoch: 21}})
	require.Equal(t, []int32{1}, ids(w.commit(expansion).change))
}

func TestARejectedWithdrawalIsNotWithdrawn(t *testing.T) {
	w, withdrawal := rejectAfterALostResponse(t)
	w.respond(withdrawal, errors.New("connection lost"))
	require.Equal(t, actions{highWatermark: true}, w.respond(withdrawal, kerr.IneligibleReplica))
}

func TestARestartedFollowerOutsideTheISRStillReleasesTheHighWatermark(t *testing.T) {
	w := newLeaderWorld(t, []int32{1}, 10, 10)
	w.c.noExpandUntil = w.now.Add(time.Hour)
	w.fetch(3, 10)
	require.False(t, w.append(5), "it is about to join")
	require.True(t, w.c.recordFollowerFetch(w.now, 3, at(4), 0, 31, at(w.end), 1).highWatermark)
}

func TestAFetchCatchesUpWithThePreviousOneOnlyIfItsLogEndIsKnown(t *testing.T) {
	w := newLeaderWorld(t, everyReplica, 10, 0)
	elected := w.now
	w.now = w.now.Add(time.Second)
	w.fetch(3, 0)
	w.restartBroker3()
	w.fetch(3, 0)
	require.Equal(t, elected, w.remote(3).caughtUp)
}

func TestTheLowWatermarkIsTheSmallestLogStart(t *testing.T) {
	leader := core{brokers: map[int32]BrokerInfo{2: {}, 3: {}}, remotes: []remoteReplica{{id: 2, logStart: 4}, {id: 3, logStart: 7}}}
	assert.EqualValues(t, 4, leader.lowWatermark(5))
	assert.EqualValues(t, 3, leader.lowWatermark(3))
}

func TestANewLeaderEpochStartsFromWhatTheLogHasNow(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
	w.c.recordFlush(at(10))
	w.fetch(3, 10)
	w.append(5)
	w.lead(6, []int32{1, 2}, 10)
	assert.Nil(t, w.c.inFlight, "the request has replaced the state")
	assert.Zero(t, w.c.durable.Offset)
	assert.Zero(t, w.remote(3).lastFetch)

	elected := w.now
	w.now = w.now.Add(time.Second)
	w.remote(2).lastFetch = w.now
	w.fetch(2, 14)
	assert.Equal(t, elected, w.remote(2).caughtUp, "it has to reach the log end of the election")

	w.c.follow(&LeaderAndISRPartition{Leader: 2, LeaderEpoch: 7, LeaderRecovery: 1})
	assert.Empty(t, w.c.isr)
	assert.Empty(t, w.c.remotes)
	w.lead(8, []int32{1}, 10)
	assert.False(t, w.fetch(2, 15).change.Recovering, "a leader that serves has recovered")
}

func TestWhatEndsTheIdleStateOfAFollower(t *testing.T) {
	for name, change := range map[string]func(*coreWorld){
		"its own fetch":      func(w *coreWorld) { w.fetch(2, 10) },
		"a new leader epoch": func(w *coreWorld) { w.lead(6, []int32{1, 2}, 10) },
		"a new ISR":          func(w *coreWorld) { w.commit(w.fetch(3, 10).change) },
		"a new registration": (*coreWorld).restartBroker3,
		"fewer replicas": func(w *coreWorld) {
			w.c.narrowAssignment(&LeaderAndISRPartition{LeaderEpoch: 5, Replicas: []int32{1, 2}})
		},
	} {
		w := newLeaderWorld(t, []int32{1, 2}, 10, 10)
		w.fetch(2, 10)
		require.True(t, w.c.goIdle(2, None, 10, 0, &fetchTime{}))
		change(w)
		assert.Nil(t, w.remote(2).idleSessionFetchTime, name)
	}
}

// A position in the old log could let a consumer read beyond the high watermark in the new one.
func TestAMovedLogKeepsItsOffsetsButNoPositions(t *testing.T) {
	w := newLeaderWorld(t, []int32{1, 2}, 10, 0)
	w.fetch(2, 8)
	w.c.recordFlush(at(10))
	w.c.onLogReplaced(6)
	assert.Equal(t, commitlog.Position{Offset: 8, SegmentBase: -1}, w.c.hw)
	assert.Equal(t, commitlog.Position{Offset: 8, SegmentBase: -1}, w.remote(2).end)
	assert.Equal(t, commitlog.Position{Offset: 6, SegmentBase: -1}, w.c.durable)
}
