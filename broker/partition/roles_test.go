package partition

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition/logends"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

var comparesLogs = LeaderAndISR{ComparesLogs: true}

func TestOnlyChangedRolesAreAnnounced(t *testing.T) {
	w := newDrivenWorld(t)
	require.False(t, w.m.HasReplicas())
	for _, step := range []struct {
		leader int32
		roles  []Role
		logged string
	}{
		{leader: 1, roles: []Role{{TP: topicA, Leader: true, LeaderEpoch: 1}}, logged: "Leader of 1 partition: a-0 (leader epoch 1 from offset 0, ISR 1,2)"},
		{leader: 2, roles: []Role{{TP: topicA, LeaderEpoch: 2}}, logged: "Follower of 1 partition: a-0 (leader 2, leader epoch 2)"},
		{leader: None, logged: "Waiting for a leader election: a-0"},
		{leader: 9, logged: "Cannot follow broker 9, which is down: a-0"},
	} {
		w.forgetCalls()
		require.NoError(t, w.apply(w.state(step.leader, 1, 2))[0].Err)
		assert.Equal(t, step.roles, w.roles)
		assert.Regexp(t, `\A[^\n]*\n\z`, w.logged.String(), "one line")
		assert.Contains(t, w.logged.String(), step.logged)
	}
	require.True(t, w.m.HasReplicas())
}

func TestARefusedRoleIsNotAnnounced(t *testing.T) {
	for _, leader := range []int32{1, 2} {
		w := newDrivenWorld(t, withFlush(FlushThinISR))
		w.storeAndLoseCommitted()
		require.ErrorIs(t, w.apply(w.state(leader, 1, 2))[0].Err, errIncompleteLog)
		assert.Empty(t, w.roles)
		assert.Empty(t, w.fetchers.added)
		assert.False(t, w.hasLogged("of 1 partition"))
	}
}

func TestALongListOfPartitionsIsAbbreviated(t *testing.T) {
	var names []string
	for i := range 12 {
		names = append(names, fmt.Sprint(i))
	}
	assert.Equal(t, "0, 1, 2, 3, 4, 5, 6, 7, 8, 9", lists.Abbreviate(names[:10]))
	assert.Equal(t, "0, 1, 2, 3, 4, 5, 6, 7, 8, 9, and 2 more", lists.Abbreviate(names))
	assert.Equal(t, "12 partitions", phrase.Count(12, "partition"))
}

func TestALeaderKnowsSinceWhenAnotherMayHaveLed(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	require.Zero(t, w.replica().LeaderSince(), "this process has never followed")
	w.follow(everyReplica)
	elected := w.now
	for range 2 {
		w.lead(everyReplica, everyReplica)
		require.Equal(t, elected, w.replica().LeaderSince())
		w.now = w.now.Add(time.Second)
	}
	w.follow(everyReplica)
	require.Zero(t, w.replica().LeaderSince())

	created := w.state(1, 1)
	created.Partition = 1
	created.LeaderEpoch = 0
	require.NoError(t, w.apply(created)[0].Err)
	require.Zero(t, w.m.Partition("a", 1).LeaderSince(), "a new partition")
}

func TestEachStateIsReportedWithTheFirstOffsetThatDependsOnIt(t *testing.T) {
	w := newDrivenWorld(t)
	noted := func() []notedOffset {
		defer w.forgetCalls()
		return w.noted
	}
	w.store(1, stored{records: 3}.batch())
	w.lead(everyReplica, []int32{1, 2})
	require.Equal(t, []notedOffset{{from: 3, end: 3}}, noted(), "a new leader")
	w.lead(everyReplica, []int32{1, 2})
	require.Equal(t, []notedOffset{{from: 1, end: 3}}, noted(), "its uncommitted records depend on the new epoch")
	w.fetchAsFollower(3, 3)
	require.Empty(t, noted(), "a larger ISR")
	w.now = w.now.Add(maxLag + 1)
	w.driven.ReviewISRs()
	require.Equal(t, []notedOffset{{from: 1, end: 3}}, noted(), "a smaller ISR")
	w.follow(everyReplica)
	require.Equal(t, []notedOffset{{from: 3, end: 3}}, noted(), "a follower")
}

func TestOnlyASingleReplicaResumesItsEpochWithoutAReport(t *testing.T) {
	for name, c := range map[string]struct {
		replicas []int32
		epoch    int32
		reports  int
	}{
		"resumed":        {replicas: []int32{1}, epoch: 4},
		"a new epoch":    {replicas: []int32{1}, epoch: 5, reports: 1},
		"with followers": {replicas: everyReplica, epoch: 4, reports: 1},
	} {
		w := newCopyWorld(t, 6)
		w.epoch = c.epoch - 1
		w.lead(c.replicas, []int32{1})
		assert.Len(t, w.noted, c.reports, name)
	}
}

func TestWhenALeaderAsksForANewGeneration(t *testing.T) {
	w := newDrivenWorld(t)
	asks := func(isr ...int32) bool {
		w.forgetCalls()
		w.lead(everyReplica, isr)
		return w.alone > 0
	}
	require.False(t, asks(1, 2))
	require.True(t, asks(1), "it has become the last member")
	require.False(t, asks(1))
	w.epoch++
	require.True(t, asks(1), "another broker may have led in the missed epoch")

	w = newDrivenWorld(t, withFlush(FlushThinISR))
	require.False(t, asks(1, 2))
	require.True(t, asks(1))
	w.m.NextGeneration()
	require.False(t, asks(1), "its flush record is current")
	require.True(t, asks(1, 2), "its flush record has to go")

	w = newDrivenWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.Zero(t, w.alone, "a single replica")
}

func TestWhichPoliciesLeaveAFlushRecord(t *testing.T) {
	for name, c := range map[string]struct {
		policy                        FlushPolicy
		isr                           []int32
		flushed, recorded, allFlushed bool
	}{
		"alone":           {policy: FlushThinISR, isr: []int32{1}, flushed: true, recorded: true},
		"with a follower": {policy: FlushThinISR, isr: []int32{1, 2}},
		"as Kafka":        {policy: FlushAsKafka, isr: []int32{1}},
		"always":          {policy: FlushAlways, isr: []int32{1, 2}, flushed: true, allFlushed: true},
		"always, alone":   {policy: FlushAlways, isr: []int32{1}, flushed: true, allFlushed: true},
	} {
		w := newDrivenWorld(t, withFlush(c.policy))
		w.m.LoadDoubts(Recorded{})
		w.store(3, stored{records: 3}.batch())
		w.lead(everyReplica, c.isr)
		w.m.NextGeneration()
		saved := w.m.doubtState.doubts.toReplicaState(0)
		assert.Equal(t, c.flushed, w.log().RecoveryPoint() == 3, name)
		assert.Equal(t, c.recorded, len(saved.Flushed) > 0, name)
		assert.Equal(t, c.recorded, w.replica().state.flushRecorded, name)
		assert.Equal(t, c.allFlushed, saved.AllFlushed, name)
	}
}

func TestAFlushRecordEndsWithItsPolicyOrItsLog(t *testing.T) {
	recorded := func(w *drivenWorld) bool {
		w.m.NextGeneration()
		return w.m.doubtState.doubts.flushed[topicA]
	}
	for name, end := range map[string]func(*drivenWorld){
		"another policy": func(w *drivenWorld) { w.m.cfg.Flush = FlushAsKafka },
		"a deleted log":  func(w *drivenWorld) { w.deleteTopic(keepForAnHour) },
	} {
		w := newDrivenWorld(t, withFlush(FlushThinISR))
		w.lead(everyReplica, []int32{1})
		require.True(t, recorded(w))
		require.True(t, recorded(w), "nothing has changed")
		end(w)
		assert.False(t, recorded(w), name)
	}
}

func TestNoFlushIsRecordedThatFailedOrBelongsToAnEarlierRole(t *testing.T) {
	for name, meanwhile := range map[string]func(*drivenWorld){
		"the disk fails": func(w *drivenWorld) { w.failWrites("/a", errDiskFailure) },
		"it follows":     func(w *drivenWorld) { w.follow(everyReplica) },
		"a role change hangs": func(w *drivenWorld) {
			w.hangRoleChanges()
			w.follow(everyReplica)
		},
	} {
		w := newDrivenWorld(t, withFlush(FlushThinISR))
		w.lead(everyReplica, []int32{1})
		w.write(3)
		meanwhile(w)
		w.m.NextGeneration()
		assert.False(t, w.m.doubtState.doubts.flushed[topicA], name)
	}

	w := newDrivenWorld(t, withFlush(FlushAlways))
	w.m.LoadDoubts(Recorded{})
	w.store(3, stored{records: 3}.batch())
	w.failWrites("/a", errDiskFailure)
	w.m.NextGeneration()
	assert.False(t, w.m.doubtState.doubts.allFlushed)
}

func TestAFailedFlushCommitsNothingAndShrinksNoISR(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushThinISR))
	w.lead(everyReplica, []int32{1, 2})
	w.write(3)
	w.now = w.now.Add(maxLag + 1)
	w.driven.ReviewISRs()
	w.failWrites("/a", errDiskFailure)
	require.True(t, w.driven.Flush())
	require.False(t, w.driven.Flush())
	require.Empty(t, w.isr.submitted)
	require.Zero(t, w.replica().Status().HighWatermark)
}

func TestAppendsShareAFlushAndKeepItsISRChange(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushThinISR))
	w.lead(everyReplica, []int32{1, 2})
	w.write(3)
	require.Zero(t, w.driven.Flushes())
	w.now = w.now.Add(maxLag + 1)
	w.driven.ReviewISRs()
	w.write(1)
	require.Equal(t, 1, w.driven.Flushes())
	require.Empty(t, w.isr.submitted)
	require.True(t, w.driven.Flush())
	require.Equal(t, []ISRMember{{ID: 1, BrokerEpoch: 100}}, w.isr.submitted[0].ISR)
	require.Equal(t, offsets{committed: 4, end: 4}, w.offsets())
	require.Zero(t, w.driven.Flushes())
}

func TestISRChangesAreCountedLoggedAndRetried(t *testing.T) {
	w := newDrivenWorld(t)
	w.holdsISRChanges = true
	w.lead(everyReplica, []int32{1})
	w.fetchAsFollower(2, 0)
	require.True(t, w.replica().Status().InFlight)
	w.takeHeld().done(ISRChanged{}, kerr.RequestTimedOut)
	assert.True(t, w.hasLogged("Failed to update the ISR, retrying; the ISR is 1 in partition epoch 1"))
	w.driven.ReviewISRs()
	require.Empty(t, w.held, "it backs off")
	w.now = w.now.Add(minISRRetryBackoff)
	w.driven.ReviewISRs()
	change := w.acceptHeld()
	assert.Equal(t, []ISRMember{{ID: 1, BrokerEpoch: 100}, {ID: 2, BrokerEpoch: 0}}, change.ISR)
	assert.Equal(t, topicA, change.TP)
	assert.Equal(t, topicref.TopicID{1}, change.TopicID)
	assert.True(t, w.hasLogged("Expanding ISR from 1 to 1,2"))
	assert.True(t, w.hasLogged("ISR updated to 1,2 (was 1), partition epoch 2"))

	require.False(t, w.replica().Status().InFlight)

	w.fetchAsFollower(3, 0)
	w.takeHeld().done(ISRChanged{}, kerr.IneligibleReplica)
	assert.True(t, w.hasLogged("Failed to update the ISR, not retrying"))
	w.write(1)
	w.now = w.now.Add(maxLag + 1)
	w.driven.ReviewISRs()
	w.acceptHeld()
	assert.True(t, w.hasLogged("ISR updated to 1 (was 1,2), partition epoch 3"))
	assert.Equal(t, Counts{Replicas: 1, Leaders: 1, UnderReplicated: 1, AtMin: 1, ISRExpanded: 1, ISRShrunk: 1, ISRFailed: 2}, w.m.Counts())
}

func TestOnlyLeadersCountAsUnderReplicated(t *testing.T) {
	for name, c := range map[string]struct {
		leader      int32
		isr, adding []int32
		want        Counts
	}{
		"in sync":           {leader: 1, isr: everyReplica, want: Counts{Replicas: 1, Leaders: 1}},
		"at the minimum":    {leader: 1, isr: []int32{1, 2}, adding: []int32{3}, want: Counts{Replicas: 1, Leaders: 1, UnderReplicated: 1, AtMin: 1, Reassigning: 1}},
		"below the minimum": {leader: 1, isr: []int32{1}, want: Counts{Replicas: 1, Leaders: 1, UnderReplicated: 1, UnderMinISR: 1}},
		"a follower":        {leader: 2, isr: []int32{2}, adding: []int32{3}, want: Counts{Replicas: 1}},
	} {
		w := newDrivenWorld(t)
		w.configure(func(config *commitlog.Config) { config.MinInsync = 2 })
		o := w.state(c.leader, c.isr...)
		o.Adding = c.adding
		require.NoError(t, w.apply(o)[0].Err)
		assert.Equal(t, c.want, w.m.Counts(), name)
		assert.Equal(t, c.want.UnderMinISR == 1, w.replica().Status().UnderMinISR, name)
	}
}

func TestAStoppedReplicaIgnoresALateResponse(t *testing.T) {
	w := newDrivenWorld(t)
	w.holdsISRChanges = true
	w.lead(everyReplica, []int32{1})
	p := w.replica()
	w.fetchAsFollower(2, 0)
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	w.acceptHeld()
	assert.Equal(t, []int32{1}, p.Status().ISR)
	assert.False(t, p.Status().IsLeader)
	assert.False(t, p.LedAfter(time.Time{}))
}

func TestWhatAReplicaWithoutCommittedRecordsMayDo(t *testing.T) {
	for name, c := range map[string]struct {
		policy          FlushPolicy
		leader          int32
		isr             []int32
		unclean         bool
		refusal, logged string
	}{
		"one of several members":  {policy: FlushThinISR, leader: 1, isr: []int32{1, 2}, unclean: true, refusal: "leaves the ISR: its log ends at offset 0 and was committed up to 3"},
		"the last member":         {policy: FlushThinISR, leader: 1, isr: []int32{1}, refusal: "does not lead as the only in-sync replica"},
		"an unclean election":     {policy: FlushThinISR, leader: 1, isr: []int32{1}, unclean: true, logged: "Data loss: committed offsets 0 to 2 were lost"},
		"as Kafka, as the leader": {policy: FlushAsKafka, leader: 1, isr: []int32{1, 2}, logged: "Data loss: committed offsets 0 to 2 were lost"},
		"as Kafka, as a follower": {policy: FlushAsKafka, leader: 2, isr: []int32{1, 2}},
		"outside the ISR":         {policy: FlushThinISR, leader: None, isr: []int32{2}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t, withFlush(c.policy))
			w.storeAndLoseCommitted()
			w.configure(func(config *commitlog.Config) { config.UncleanElection = c.unclean })
			err := w.apply(w.state(c.leader, c.isr...))[0].Err
			assert.Equal(t, c.refusal != "", w.log().LacksCommitted())
			assert.Equal(t, c.refusal != "", len(w.m.doubtState.doubts.byPartition) > 0)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, c.logged != "", w.hasLogged("Data loss"))
			assert.Contains(t, w.logged.String(), c.logged)
		})
	}
}

func TestWhatReleasesAReplicaThatMayLackRecords(t *testing.T) {
	other := topicref.TopicPartition{Topic: "other"}
	for name, c := range map[string]struct {
		metadata Assigned
		released bool
	}{
		"a later leader":      {metadata: Assigned{TP: topicA, Leader: 2, LeaderEpoch: 3}, released: true},
		"broker 0 leads":      {metadata: Assigned{TP: topicA, Leader: 0, LeaderEpoch: 3}, released: true},
		"the topic's removal": {metadata: Assigned{TP: topicA, Leader: leaderInDeletion}, released: true},
		"the refused epoch":   {metadata: Assigned{TP: topicA, Leader: 2, LeaderEpoch: 2}},
		"no leader":           {metadata: Assigned{TP: topicA, Leader: None, LeaderEpoch: 3}},
		"its own leadership":  {metadata: Assigned{TP: topicA, Leader: 1, LeaderEpoch: 3}},
		"another partition":   {metadata: Assigned{TP: other, Leader: 2, LeaderEpoch: 3}},
	} {
		w := newDrivenWorld(t, withFlush(FlushThinISR))
		w.storeAndLoseCommitted()
		require.Error(t, w.apply(w.state(1, 1))[0].Err)
		c.metadata.Replicas = everyReplica
		w.m.StopUnassigned([]Assigned{c.metadata})
		w.driven.ReviewISRs()
		assert.Equal(t, c.released, w.m.awaitsLeaderAndISR(topicA), name)
		assert.Equal(t, c.released, w.requests > 0, name)
	}
}

func TestTheControllerLearnsWhatALogHasLost(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushThinISR))
	w.storeAndLoseCommitted()
	require.Error(t, w.apply(w.state(1, 1))[0].Err)
	require.Equal(t, &logreport.Log{Doubt: logreport.Suspect, Committed: 3}, w.send(comparesLogs, w.state(None, 1)).Log)
	require.True(t, w.hasLogged("do not lead before the controller has compared logs: a-0"))

	elected := w.state(1, 1)
	elected.Compared = true
	require.Equal(t, &logreport.Log{Committed: 3}, w.send(comparesLogs, elected).Log, "the election is a loss")
	require.Nil(t, w.send(comparesLogs, w.state(1, 1)).Log)
}

func TestWhichResponsesDescribeALog(t *testing.T) {
	whole := &logreport.Log{End: 6, HighWatermark: 3, Committed: 3, Epochs: []logreport.Epoch{{Epoch: 4}}}
	w := newCopyWorld(t, 3)
	w.epoch = 4
	w.follow(everyReplica)
	assert.Nil(t, w.send(LeaderAndISR{}, w.state(None, 2)).Log, "Kafka's controller")
	assert.Equal(t, whole, w.send(comparesLogs, w.state(None, 2)).Log)
	assert.False(t, w.hasLogged("may have lost"))

	stale := w.state(None, 2)
	stale.LeaderEpoch = 5
	assert.Equal(t, whole, w.send(comparesLogs, stale).Log, "a leader epoch that it has")
	unassigned := w.partitionState(None, []int32{2}, []int32{2})
	assert.Equal(t, &logreport.Log{}, w.send(comparesLogs, unassigned).Log, "the log of no replica")
	w.failDir(w.log())
	assert.Nil(t, w.send(comparesLogs, w.state(None, 2)).Log, "an offline log is not an empty one")
}

func TestALogReportHasTheLastEightEpochs(t *testing.T) {
	w := newDrivenWorld(t)
	for epoch := range int32(10) {
		w.store(0, stored{offset: int64(epoch), epoch: epoch}.batch())
	}
	epochs := describeLog(w.log(), logreport.None).Epochs
	require.Len(t, epochs, 8)
	require.Equal(t, logreport.Epoch{Epoch: 2, Start: 2}, epochs[7])
}

func TestAReplicaThatReturnsAfterALossDescribesItsLogOnce(t *testing.T) {
	withLosses := LeaderAndISR{ComparesLogs: true, TopicsWithLosses: map[string]bool{"a": true}}
	returned := func(w *drivenWorld, req LeaderAndISR, leader int32, isr ...int32) bool {
		report := w.send(req, w.state(leader, isr...)).Log
		return report != nil && report.Returned
	}
	w := newCopyWorld(t, 6)
	w.epoch = 4
	require.True(t, returned(w, withLosses, 2, 2))
	assert.False(t, returned(w, withLosses, 2, 2), "it follows already")
	_, err := w.replica().TruncateTo(w.epoch, 3)
	require.NoError(t, err)
	w.restartAfter(func() {})
	assert.False(t, returned(w, withLosses, 2, 2), "an earlier process has truncated the evidence")

	assert.False(t, returned(newCopyWorld(t, 6), comparesLogs, 2, 2), "no loss")
	assert.False(t, returned(newCopyWorld(t, 6), withLosses, None, 2), "no leader")
	assert.False(t, returned(newCopyWorld(t, 6), withLosses, 2, 1, 2), "an ISR member")
	assert.False(t, returned(newDrivenWorld(t), withLosses, 2, 2), "no log")
}

func TestTheControllerIsToldOfDamageOnceForEachChange(t *testing.T) {
	w := newDrivenWorld(t)
	w.storeDamaged()
	w.follow(everyReplica)
	w.driven.ReviewISRs()
	require.Zero(t, w.requests, "Kafka's controller would not ask")

	w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: 100, ComparesLogs: true})
	w.driven.ReviewISRs()
	require.Equal(t, 1, w.requests)
	require.True(t, w.send(comparesLogs, w.state(2, 1, 2)).Damaged)

	require.NoError(t, w.log().TruncateTo(1))
	w.now = w.now.Add(damageReportInterval - 1)
	w.driven.ReviewISRs()
	require.Equal(t, 1, w.requests, "too soon")
	w.now = w.now.Add(1)
	w.driven.ReviewISRs()
	require.Equal(t, 2, w.requests)
	require.False(t, w.send(comparesLogs, w.state(2, 1, 2)).Damaged)
	w.now = w.now.Add(time.Minute)
	w.driven.ReviewISRs()
	require.Equal(t, 2, w.requests)
}

func TestADamagedLeaderHandsOverOnlyToALiveISRMember(t *testing.T) {
	handsOver := func(meanwhile func(*drivenWorld)) bool {
		w := newDrivenWorld(t)
		w.storeDamaged()
		w.lead(everyReplica, []int32{1, 2})
		log := w.log()
		meanwhile(w)
		w.forgetCalls()
		w.m.HandOver(log)
		if w.requests > 0 {
			assert.Equal(t, []Role{{TP: topicA, LeaderEpoch: 2, Stopped: true}}, w.roles)
			assert.Nil(t, w.replica())
		}
		return w.requests > 0
	}
	require.True(t, handsOver(func(*drivenWorld) {}))
	for name, meanwhile := range map[string]func(*drivenWorld){
		"it is the last member": func(w *drivenWorld) { w.lead(everyReplica, []int32{1}) },
		"the member is down":    func(w *drivenWorld) { w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 3: {}}) },
		"the member is fenced":  func(w *drivenWorld) { w.m.SetDown([]int32{2}) },
		"it follows":            func(w *drivenWorld) { w.follow(everyReplica) },
		"the damage is gone":    func(w *drivenWorld) { require.NoError(t, w.log().TruncateTo(1)) },
		"the broker stops":      func(w *drivenWorld) { w.m.BeginShutdown() },
		"the broker has closed": func(w *drivenWorld) { w.m.Close() },
		"the topic is deleted":  func(w *drivenWorld) { w.deleteTopic(keepForAnHour) },
		"a role change hangs": func(w *drivenWorld) {
			w.hangRoleChanges()
			w.lead(everyReplica, everyReplica)
		},
	} {
		assert.False(t, handsOver(meanwhile), name)
	}
}

func TestWhenALeaderResignsForAnElection(t *testing.T) {
	for name, c := range map[string]struct {
		state            LeaderAndISRPartition
		follows, resigns bool
	}{
		"logs are compared":  {state: LeaderAndISRPartition{Leader: None, Replicas: everyReplica, controllerComparesLogs: true}, resigns: true},
		"it follows already": {state: LeaderAndISRPartition{Leader: None, Replicas: everyReplica, controllerComparesLogs: true}, follows: true},
		"there is a leader":  {state: LeaderAndISRPartition{Leader: 2, Replicas: everyReplica, controllerComparesLogs: true}},
		"a single replica":   {state: LeaderAndISRPartition{Leader: None, Replicas: []int32{1}, controllerComparesLogs: true}},
		"its log is doubted": {state: LeaderAndISRPartition{Leader: None, Replicas: everyReplica, controllerComparesLogs: true, doubt: logreport.Suspect}},
	} {
		var p Partition
		if !c.follows {
			p.leadership.Store(1)
		}
		assert.Equal(t, c.resigns, p.mustResignForElection(&c.state), name)
	}
}

func TestWhichRequestsSendClientsAwayWhileARoleChangeHangs(t *testing.T) {
	for name, c := range map[string]struct {
		leader, epoch int32
		leads         bool
	}{
		"another leader":  {leader: 2, epoch: 2},
		"the same leader": {leader: 1, epoch: 2, leads: true},
		"no leader":       {leader: None, epoch: 2, leads: true},
		"an outdated one": {leader: 2, epoch: 1, leads: true},
	} {
		w := newDrivenWorld(t)
		w.lead(everyReplica, everyReplica)
		for range 2 {
			w.replica().stopLeadingEarly(&LeaderAndISRPartition{Leader: c.leader, LeaderEpoch: c.epoch})
			assert.Equal(t, c.leads, w.replica().Leading(), name)
		}
	}
}

func TestWhichRequestsWaitForAHungRoleChange(t *testing.T) {
	for name, c := range map[string]struct {
		request LeaderAndISR
		change  func(*LeaderAndISRPartition)
		waits   bool
	}{
		"a new leader":           {request: comparesLogs, change: func(*LeaderAndISRPartition) {}},
		"no leader, under Kafka": {change: func(o *LeaderAndISRPartition) { o.Leader = None }},
		"a comparison of logs":   {request: comparesLogs, change: func(o *LeaderAndISRPartition) { o.Leader = None }, waits: true},
		"another topic id":       {change: func(o *LeaderAndISRPartition) { o.TopicID = topicref.TopicID{2} }, waits: true},
	} {
		w := newDrivenWorld(t)
		w.hangRoleChanges()
		w.lead(everyReplica, everyReplica)
		o := w.state(2, 1, 2)
		c.change(&o)
		w.send(c.request, o)
		assert.Equal(t, c.waits, len(w.roles) > 0, name)
	}

	w := newDrivenWorld(t, withFlush(FlushThinISR))
	w.storeAndLoseCommitted()
	w.hangRoleChanges()
	require.ErrorIs(t, w.apply(w.state(1, 1))[0].Err, errIncompleteLog, "the response has the refusal")
}

func TestHungRoleChangesEndInTheirOrder(t *testing.T) {
	w := newDrivenWorld(t)
	w.hangRoleChanges()
	w.lead(everyReplica, everyReplica)
	w.follow(everyReplica)
	require.Empty(t, w.roles)
	w.driven.HangRoleChanges(func(topicref.TopicPartition) bool { return false })
	require.Equal(t, []Role{{TP: topicA, Leader: true, LeaderEpoch: 1}, {TP: topicA, LeaderEpoch: 2}}, w.roles)
	require.Len(t, w.fetchers.added, 1)
	require.Zero(t, w.requests)
}

func TestWhichReplicasTakeNoRoleFromZooKeeper(t *testing.T) {
	takes := func(leader int32, isr []int32, meanwhile func(*drivenWorld)) bool {
		w := newDrivenWorld(t)
		w.follow(everyReplica)
		meanwhile(w)
		w.forgetCalls()
		w.m.TakeRoles([]LeaderAndISRPartition{w.state(leader, isr...)})
		return w.hasLogged("Taking the roles")
	}
	nothing := func(*drivenWorld) {}
	require.True(t, takes(3, everyReplica, nothing))
	assert.False(t, takes(3, []int32{1, 2}, nothing), "the leader is outside the ISR")
	assert.False(t, takes(9, []int32{1, 9}, nothing), "the leader is not known")
	for name, meanwhile := range map[string]func(*drivenWorld){
		"the epoch that it has": func(w *drivenWorld) { w.epoch-- },
		"the broker stops":      func(w *drivenWorld) { w.m.BeginShutdown() },
		"the broker has closed": func(w *drivenWorld) { w.m.Close() },
		"its log is doubted":    func(w *drivenWorld) { w.m.LoadDoubts(Recorded{OlderZooKeeper: true}) },
		"another topic's log": func(w *drivenWorld) {
			o := w.state(2, 2)
			o.TopicID = topicref.TopicID{2}
			o.IsNew = true
			w.apply(o)
		},
		"it has had no role": func(w *drivenWorld) {
			w.restartAfter(func() {})
			w.apply(w.state(None, 2))
		},
		"a role change hangs": func(w *drivenWorld) {
			w.hangRoleChanges()
			w.follow(everyReplica)
		},
	} {
		assert.False(t, takes(3, everyReplica, meanwhile), name)
	}
}

// An election that loses records follows an epoch without a leader.
func TestARoleFromZooKeeperKeepsTruncatedRecordsAfterAMissedEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		missed int32
		isr    []int32
		keeps  bool
	}{
		"outside the ISR": {missed: 1, isr: []int32{3}, keeps: true},
		"in the ISR":      {missed: 1, isr: []int32{1, 3}},
		"the next epoch":  {isr: []int32{3}},
	} {
		w := newDrivenWorld(t)
		w.follow(everyReplica)
		w.epoch += c.missed
		w.m.TakeRoles([]LeaderAndISRPartition{w.state(3, c.isr...)})
		assert.Equal(t, c.keeps, w.replica().role.keepsTruncated, name)
	}
}

func TestWhichRequestsARoleFromZooKeeperHasOvertaken(t *testing.T) {
	var m Manager
	require.False(t, m.isOvertaken(&LeaderAndISRPartition{LeaderEpoch: None}, topicA))
	id := topicref.TopicID{1}
	m.requests.taken = map[topicref.TopicPartition]takenRole{topicA: {topicID: id, epoch: 5}}
	assert.True(t, m.isOvertaken(&LeaderAndISRPartition{TopicID: id, LeaderEpoch: 4}, topicA))
	assert.False(t, m.isOvertaken(&LeaderAndISRPartition{TopicID: id, LeaderEpoch: 5}, topicA))
	assert.False(t, m.isOvertaken(&LeaderAndISRPartition{TopicID: topicref.TopicID{2}, LeaderEpoch: 4}, topicA))
	assert.False(t, m.isOvertaken(&LeaderAndISRPartition{TopicID: id, IsNew: true}, topicA))
}

func TestAFlushCountsOnlyForTheLeadershipInWhichItBegan(t *testing.T) {
	for name, meanwhile := range map[string]func(*drivenWorld){
		"it follows": func(w *drivenWorld) { w.follow(everyReplica) },
		"it stops":   func(w *drivenWorld) { w.replica().shutDown(kerr.KafkaStorageError) },
		"it leads again": func(w *drivenWorld) {
			w.replica().state.lead(w.now, new(w.state(1, 1)), w.log().EndPosition(), at(0), 0)
		},
	} {
		w := newDrivenWorld(t, withFlush(FlushThinISR))
		w.lead(everyReplica, []int32{1})
		w.write(3)
		w.duringFlush = func() { meanwhile(w) }
		require.True(t, w.driven.Flush())
		require.Nil(t, w.duringFlush)
		assert.Zero(t, w.replica().state.durable.Offset, name)
		assert.Zero(t, w.log().HighWatermark(), name)
	}
}

func TestEveryLeaderThatIsAloneGetsAFlushRecord(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushThinISR))
	for partition := range int32(2) {
		o := w.state(1, 1)
		o.Partition = partition
		require.NoError(t, w.apply(o)[0].Err)
	}
	w.m.NextGeneration()
	require.Len(t, w.m.doubtState.doubts.toReplicaState(0).Flushed, 2)
}

func TestALeaderCommitsOnlyFlushedRecordsWhileItsRevokedRecordIsOnDisk(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushThinISR))
	w.lead(everyReplica, []int32{1})
	w.m.NextGeneration()
	w.fetchAsFollower(2, 0)
	w.disk.Inject(func(vfstest.Op) error { return errDiskFailure })
	_, stored := w.m.NextGeneration()
	require.False(t, stored)
	require.True(t, w.replica().state.commitsFlushedOnly())
}

func TestAReplicaThatWentOfflineDuringItsRoleChangeTakesNoRole(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	w.hangRoleChanges()
	w.lead(everyReplica, everyReplica)
	w.m.markOffline(w.replica())
	w.forgetCalls()
	require.ErrorIs(t, w.apply(w.state(2, 2))[0].Err, kerr.KafkaStorageError)
	require.Empty(t, w.roles)
	require.Equal(t, 1, w.requests, "the controller has to learn of the first failure")
}

func TestARoleChangeThatEndsDoesNotCompleteOneThatStillHangs(t *testing.T) {
	w := newDrivenWorld(t)
	w.hangRoleChanges()
	w.leadAlso(1, 1)
	w.lead(everyReplica, everyReplica)
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	require.Equal(t, []Role{{TP: topicA, Leader: true, LeaderEpoch: 2}, {TP: topicA, LeaderEpoch: 2, Stopped: true, Deleted: true}}, w.roles)
}

func TestEveryRoleFromZooKeeperIsRemembered(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.leadAlso(1, everyReplica...)
	first, second := w.state(2, 1, 2), w.state(2, 1, 2)
	second.Partition = 1
	w.m.TakeRoles([]LeaderAndISRPartition{first, second})
	require.True(t, w.m.isOvertaken(&LeaderAndISRPartition{TopicID: first.TopicID, LeaderEpoch: 1}, topicA))
}

func TestAResponseAboutOnePartitionKeepsTheDamageOfOthersReported(t *testing.T) {
	w := newDrivenWorld(t)
	w.storeDamaged()
	require.True(t, w.send(comparesLogs, w.state(2, 1, 2)).Damaged)
	other := w.state(2, 1, 2)
	other.Partition = 1
	w.send(comparesLogs, other)
	w.driven.ReviewISRs()
	require.Zero(t, w.requests)
}

// The checkpoint was beyond the end of a compacted log, so the log does not trust it as a follower.
func TestANewLeaderBelowMinISRServesWhatItsCheckpointHadCommitted(t *testing.T) {
	w := newDrivenWorld(t)
	w.configure(compacted)
	w.configure(func(c *commitlog.Config) { c.MinInsync = 2 })
	w.store(3, stored{records: 3}.batch())
	w.restartAfter(func() {
		f, err := w.disk.OpenFile("/a/replication-offset-checkpoint", os.O_WRONLY|os.O_TRUNC, 0)
		require.NoError(t, err)
		require.NoError(t, errors.Join(f.Append([]byte("0\n1\na 0 5\n")), f.Close()))
	})
	require.Zero(t, w.log().HighWatermark())
	w.lead(everyReplica, []int32{1})
	require.EqualValues(t, 3, w.log().HighWatermark())
}

func TestAnEarlierProcessesLogEndsAreKeptWhileADirectoryIsOffline(t *testing.T) {
	memory := &logends.Heap{}
	w := newDrivenWorld(t, func(c *Config) { c.LogEnds = logends.New(memory) })
	w.m.LoadDoubts(Recorded{})
	w.m.cfg.LogEnds.Track("unloaded", 0, 10)
	generation, _ := w.m.NextGeneration()
	w.restartAfter(func() {})
	w.failDir(w.store(0))
	w.m.LoadDoubts(Recorded{})
	w.m.NextGeneration()
	require.True(t, logends.New(memory).Previous().Shortened(generation, "unloaded", 0, 9))
}

func TestAQueuedRequestForAnotherLeaderSendsClientsAway(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.hangRoleChanges()
	w.lead(everyReplica, everyReplica)
	require.True(t, w.replica().Leading())
	require.True(t, w.hasLogged("The role change of 1 partition takes long, probably because of the disk, and goes on in the background: a-0"))
	w.follow(everyReplica)
	require.False(t, w.replica().Leading())
}

func TestAFollowerWhoseRoleChangeHangsStopsFetching(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	w.hangRoleChanges()
	w.forgetCalls()
	w.follow(everyReplica)
	require.Equal(t, []topicref.TopicPartition{topicA}, w.fetchers.removed)
	w.m.Close()
	w.hangRoleChanges()
	require.Empty(t, w.roles, "the change is dropped")
}

func TestAGenerationFollowsTheOneInZooKeeperAndTakesTheChangedISRs(t *testing.T) {
	w := newDrivenWorld(t)
	w.m.LoadDoubts(Recorded{Generation: 7})
	w.lead(everyReplica, []int32{1})
	generation, _ := w.m.NextGeneration()
	require.EqualValues(t, 8, generation)
	require.Empty(t, w.m.takeChangedISRs())
}

func TestReplicasAreListedInOrder(t *testing.T) {
	w := newDrivenWorld(t)
	for _, partition := range []int32{4, 2, 0, 3, 1, 5} {
		w.leadAlso(partition, 1)
	}
	require.Len(t, w.m.All(), 6)
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	var listed []int32
	for _, p := range w.m.All() {
		listed = append(listed, p.TP().Partition)
	}
	require.Equal(t, []int32{1, 2, 3, 4, 5}, listed)
}

func TestANewRoleStopsTheFetcherOfTheOldOne(t *testing.T) {
	for _, leader := range []int32{1, 3} {
		w := newDrivenWorld(t)
		w.follow(everyReplica)
		w.forgetCalls()
		require.NoError(t, w.apply(w.state(leader, everyReplica...))[0].Err)
		require.Equal(t, []topicref.TopicPartition{topicA}, w.fetchers.removed)
	}
}

func TestALeaderDoesNotWaitForAFencedBrokerToJoin(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, []int32{1})
	w.replica().state.noExpandUntil = w.now.Add(time.Hour)
	w.fetchAsFollower(2, 0)
	w.m.SetDown([]int32{2})
	w.write(1)
	require.EqualValues(t, 1, w.log().HighWatermark())
}

func TestAPartitionIsQueuedOnceForTheLagCheck(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.write(1)
	w.write(1)
	require.Len(t, w.m.lagChecks.due, 1)
}

func TestWaitingRequestsEndWhenAnInvariantBreaks(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	waiting := w.produce(-1, time.Minute, batch(1, 10))
	w.m.failInvariant(w.replica(), ErrStale)
	require.ErrorIs(t, responseNow(t, waiting).Err, kerr.KafkaStorageError)
}
