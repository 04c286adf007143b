package partition

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

func TestWhichEpochsStopAReplica(t *testing.T) {
	for epoch, stops := range map[int32]bool{4: false, 5: true, 6: true, EpochNotGiven: true, EpochDuringDelete: true} {
		for _, deletes := range []bool{false, true} {
			w := newDrivenWorld(t)
			w.sendMirrored(nil, 5, 2, 2)
			w.forgetCalls()
			err := w.stop(StopReplica{LeaderEpoch: epoch, Delete: deletes})
			assert.Equal(t, stops && deletes, w.log() == nil, "epoch %d", epoch)
			assert.Equal(t, stops && deletes, w.hasLogged("Deleted the replicas of 1 partition"), "epoch %d", epoch)
			assert.Zero(t, w.requests)
			if !stops {
				assert.ErrorIs(t, err, kerr.FencedLeaderEpoch)
				assert.Empty(t, w.fetchers.removed)
				continue
			}
			assert.NoError(t, err)
			assert.Equal(t, []topicref.TopicPartition{topicA}, w.fetchers.removed)
			assert.Equal(t, []Role{{TP: topicA, LeaderEpoch: epoch, Stopped: true, Deleted: deletes}}, w.roles)
		}
	}
}

func TestAFailedDeletionIsNotAnnounced(t *testing.T) {
	w := newDrivenWorld(t)
	require.NoError(t, w.stop(StopReplica{Delete: true}), "there is nothing to delete")
	w.follow(everyReplica)
	w.roles = nil
	w.failWrites("/a", errDiskFailure)
	require.Error(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	assert.Empty(t, w.roles)
	assert.False(t, w.hasLogged("Deleted the replicas"))
}

func TestWhichStopsMayBeOlderThanTheReturnOfAReplica(t *testing.T) {
	p := Partition{backOnline: true}
	p.state.leaderEpoch = 5
	for epoch, stale := range map[int32]bool{5: true, EpochNotGiven: true, EpochDuringDelete: true, 6: false} {
		assert.Equal(t, stale, p.isStaleStop(epoch), "epoch %d", epoch)
	}
}

func TestWhichMetadataStopsAReplica(t *testing.T) {
	others := []int32{2, 3}
	for name, c := range map[string]struct {
		metadata Assigned
		stops    bool
	}{
		"a later epoch":           {metadata: Assigned{LeaderEpoch: 6, Replicas: others}, stops: true},
		"another topic":           {metadata: Assigned{TopicID: topicref.TopicID{2}, Replicas: others}, stops: true},
		"still assigned":          {metadata: Assigned{LeaderEpoch: 6, Replicas: everyReplica}},
		"the same epoch":          {metadata: Assigned{TopicID: topicref.TopicID{1}, LeaderEpoch: 5, Replicas: others}},
		"older, with no topic id": {metadata: Assigned{LeaderEpoch: 4, Replicas: others}},
	} {
		w := newDrivenWorld(t)
		w.sendMirrored(nil, 5, 2, 2)
		w.forgetCalls()
		c.metadata.TP = topicA
		w.m.StopUnassigned([]Assigned{c.metadata})
		assert.Equal(t, c.stops, !w.m.Hosts(topicA), name)
		assert.Equal(t, c.stops, len(w.roles) == 1, name)
		assert.Equal(t, c.stops, len(w.fetchers.removed) == 1, name)
		assert.NotNil(t, w.log(), name)
		fenced := w.stop(StopReplica{LeaderEpoch: 4, Delete: true}) != nil
		assert.Equal(t, name != "another topic", fenced, "%s: only the epochs of the same topic compare", name)
	}
}

func TestAnOperatorCanDeleteOnlyALogThatNoReplicaUses(t *testing.T) {
	w := newMovingWorld(t, 1)
	deletes := func(log *commitlog.Log) bool {
		deleted, err := w.m.DeleteUnhosted(log)
		require.NoError(t, err)
		return deleted
	}
	outdated := w.log()
	require.False(t, deletes(outdated))
	w.restartAfter(func() {})
	require.False(t, deletes(outdated), "another log has its name by now")
	require.True(t, deletes(w.logs.GetFuture(topicA)))
	require.Nil(t, w.logs.GetFuture(topicA))
	require.True(t, deletes(w.log()))
	require.Nil(t, w.log())

	w.store(0)
	w.m.Close()
	require.False(t, deletes(w.log()), "the broker stops")
}

func TestAFullRequestRenamesALogThatItAssignsToOthers(t *testing.T) {
	w := newMovingWorld(t, 1)
	w.forgetCalls()
	w.send(LeaderAndISR{Type: RequestFull}, w.partitionState(2, []int32{2}, []int32{2}))
	assert.Nil(t, w.log())
	assert.Nil(t, w.logs.GetFuture(topicA))
	assert.Equal(t, []Role{{TP: topicA, Stopped: true, Deleted: true}}, w.roles)
}

func TestWhichRequestsBringAnOfflineReplicaBack(t *testing.T) {
	type state = LeaderAndISRPartition
	whole, short := offlineReplica{recovered: true, endOffset: 6}, offlineReplica{recovered: true, endOffset: 7}
	for name, c := range map[string]struct {
		offline offlineReplica
		state   state
		back    bool
	}{
		"still offline":                 {state: state{Leader: 2, ISR: []int32{2}}},
		"still offline, to be compared": {state: state{Leader: None, ISR: []int32{1}, controllerComparesLogs: true}},
		"whole, in the ISR":             {offline: whole, state: state{Leader: 2, ISR: []int32{1, 2}}, back: true},
		"whole, as the leader":          {offline: whole, state: state{Leader: 1, ISR: []int32{1}, controllerComparesLogs: true}},
		"of unknown length, in the ISR": {offline: offlineReplica{recovered: true, endOffset: None}, state: state{Leader: 2, ISR: []int32{1, 2}}},
		"short, in the ISR":             {offline: short, state: state{Leader: 2, ISR: []int32{1, 2}}},
		"short, under broker 0":         {offline: short, state: state{Leader: 0, ISR: []int32{1}}},
		"short, outside the ISR":        {offline: short, state: state{Leader: 2, ISR: []int32{2}}, back: true},
		"short, the last member":        {offline: short, state: state{Leader: None, ISR: []int32{1}}, back: true},
		"short, without a leader":       {offline: short, state: state{Leader: None, ISR: []int32{1, 2}}},
		"short, to be compared":         {offline: short, state: state{Leader: None, ISR: []int32{1, 2}, controllerComparesLogs: true}, back: true},
	} {
		w := newCopyWorld(t, 6)
		w.m.mu.offline[topicA] = c.offline
		assert.Equal(t, c.back, w.m.tryClearOffline(&c.state, topicA), name)
	}
}

func TestARecoveredDirectoryBringsBackOnlyItsOwnReplicas(t *testing.T) {
	w := newDrivenWorld(t)
	second := topicref.TopicPartition{Topic: "a", Partition: 1}
	require.NoError(t, w.logs.PreferDir(second, "/b"))
	w.lead(everyReplica, everyReplica)
	w.leadAlso(1, 1)
	w.failDir(w.log())
	require.NotNil(t, w.m.lookup(second))
	w.failDir(w.logs.Get(second))
	w.recoverDir("/a")
	assert.True(t, w.m.awaitsLeaderAndISR(topicA))
	assert.False(t, w.m.awaitsLeaderAndISR(second))
}

func TestARequestForLeaderAndIsrIsRepeatedOnlyIfItIsStillNeeded(t *testing.T) {
	for _, answered := range []bool{false, true} {
		w := newDrivenWorld(t)
		w.lead(everyReplica, everyReplica)
		w.failDir(w.log())
		w.recoverDir("/a")
		w.now = w.now.Add(repeatRequestAfter - 1)
		w.driven.ReviewISRs()
		require.Equal(t, 1, w.requests)
		if answered {
			w.follow(everyReplica)
		}
		w.now = w.now.Add(time.Nanosecond)
		w.driven.ReviewISRs()
		require.Equal(t, answered, w.requests == 1)
	}
}

func TestAReplicaWithoutALogComesBackOnlyOnceNoDirectoryIsOffline(t *testing.T) {
	w := newDrivenWorld(t)
	second := topicref.TopicPartition{Topic: "a", Partition: 1}
	missing := topicref.TopicPartition{Topic: "a", Partition: 2}
	require.NoError(t, w.logs.PreferDir(second, "/b"))
	w.lead(everyReplica, everyReplica)
	w.leadAlso(1, 1)
	w.failDir(w.log())
	w.failDir(w.logs.Get(second))
	o := w.state(2, 2)
	o.Partition = missing.Partition
	require.ErrorIs(t, w.apply(o)[0].Err, kerr.KafkaStorageError)
	w.recoverDir("/a")
	require.False(t, w.m.awaitsLeaderAndISR(missing), "/b may have its log")
	w.recoverDir("/b")
	require.True(t, w.m.awaitsLeaderAndISR(missing))
}

func TestWhichOfflineReplicasWithoutALogHaveLostRecords(t *testing.T) {
	for name, c := range map[string]struct {
		offline offlineReplica
		lost    bool
	}{
		"it had records":            {offline: offlineReplica{recovered: true, endOffset: 1}, lost: true},
		"it had none":               {offline: offlineReplica{recovered: true}},
		"its disk is still offline": {offline: offlineReplica{endOffset: 1}},
	} {
		w := newDrivenWorld(t)
		w.m.mu.offline[topicA] = c.offline
		assert.Equal(t, c.lost, w.m.lostLogWhileOffline(topicA), name)
		assert.Equal(t, c.offline.recovered, w.m.mayReturnWithLoss(topicA), name)
	}
}

func TestALateFailureOfADeletedReplicaLeavesItsSuccessorOnline(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	deleted := w.replica()
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	w.follow(everyReplica)
	w.m.failInvariant(deleted, ErrStale)
	require.NotNil(t, w.replica())
}

func TestAnOfflineLeaderChangesNoISR(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.write(1)
	w.m.takeOffline(w.m.All())
	w.now = w.now.Add(maxLag + 1)
	w.driven.ReviewISRs()
	require.Empty(t, w.isr.submitted)
}

func TestAReplicaWhoseFirstRoleChangeHangsServesNothing(t *testing.T) {
	w := newDrivenWorld(t)
	w.hangRoleChanges()
	w.follow(everyReplica)
	require.Nil(t, w.replica().Log())
	assert.ErrorIs(t, w.fetchImmediately(asIs)[0].Err, kerr.NotLeaderForPartition)
	assert.Equal(t, Status{Leader: None, LeaderEpoch: None, PartitionEpoch: None}, w.replica().Status())
	assert.False(t, w.replica().FollowerThrottled())
	w.m.SampleArrivals()
	w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}})
	w.m.LogDirFailed("/a")
	w.m.LogDirReturned("/a")
	w.driven.FollowDirs()
	assert.NotNil(t, w.replica())
}

func TestWhichPartitionsGetALogWhileADirectoryIsOffline(t *testing.T) {
	for name, c := range map[string]struct {
		hasLog, isNew bool
		want          error
	}{
		"its log is online":    {hasLog: true},
		"a new partition":      {isNew: true},
		"its log may be there": {want: kerr.KafkaStorageError},
	} {
		w := newDrivenWorld(t)
		if c.hasLog {
			w.store(0)
		}
		other := topicref.TopicPartition{Topic: "other"}
		require.NoError(t, w.logs.PreferDir(other, "/b"))
		log, err := w.logs.GetOrCreate(other, topicref.TopicID{}, false)
		require.NoError(t, err)
		w.failDir(log)
		o := w.state(1, 1)
		o.IsNew = c.isNew
		assert.ErrorIs(t, w.apply(o)[0].Err, c.want, name)
		assert.ErrorIs(t, w.stop(StopReplica{LeaderEpoch: EpochDuringDelete, Delete: true}), c.want, "%s: a deletion must reach the log", name)
	}
}

func TestAReassignmentKeepsTheLastCopiesThatATopicsDeletionRemoves(t *testing.T) {
	for epoch, kept := range map[int32]bool{copyEpoch: true, EpochDuringDelete: false} {
		w := newCopyWorld(t, 6)
		w.sendMirrored(following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 3}), copyEpoch, 1, 1)
		require.NotEmpty(t, w.log().LastCopies())
		require.NoError(t, w.stop(StopReplica{LeaderEpoch: epoch, Delete: true}))
		entries, err := w.disk.ReadDir("/a")
		require.NoError(t, err)
		stray := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-stray") })
		assert.Equal(t, kept, stray, "epoch %d", epoch)
	}
}

func TestAStopOfAReplicaThatIsNotHostedSucceeds(t *testing.T) {
	w := newDrivenWorld(t)
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: 3}))
	require.Equal(t, []Role{{TP: topicA, LeaderEpoch: 3, Stopped: true}}, w.roles)
}

func TestALogGetsItsTopicIDWithTheNextLeaderEpoch(t *testing.T) {
	w := newDrivenWorld(t)
	o := w.state(2, 2)
	o.TopicID = topicref.TopicID{}
	require.NoError(t, w.apply(o)[0].Err)
	w.m.StopUnassigned([]Assigned{{TP: topicA, TopicID: topicref.TopicID{2}}})
	require.True(t, w.m.Hosts(topicA), "without an id it may be of any topic")
	w.follow(everyReplica)
	require.Equal(t, topicref.TopicID{1}, w.log().TopicID())

	o = w.state(2, 2)
	o.TopicID = topicref.TopicID{}
	require.NoError(t, w.apply(o)[0].Err, "a controller without topic ids")
	require.Equal(t, topicref.TopicID{1}, w.log().TopicID())
}

func TestEveryUnassignedReplicaIsProtectedFromALateStop(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.leadAlso(1, 1)
	second := topicref.TopicPartition{Topic: "a", Partition: 1}
	w.m.StopUnassigned([]Assigned{{TP: topicA, LeaderEpoch: 9}, {TP: second, LeaderEpoch: 9}})
	require.ErrorIs(t, w.stop(StopReplica{Delete: true}), kerr.FencedLeaderEpoch)
	require.ErrorIs(t, w.stop(StopReplica{Partition: 1, Delete: true}), kerr.FencedLeaderEpoch)
}

func TestAReplicaOnAFailedDiskStaysOfflineWhenItsLogCannotBeRenamed(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.failDir(w.log())
	_ = w.m.markStray(topicA)
	require.True(t, w.m.isOffline(topicA))
}

func TestAReplicaOnAFailedDiskRepeatsNoRequest(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.failDir(w.log())
	w.m.requestLeaderAndISR()
	w.now = w.now.Add(repeatRequestAfter)
	w.driven.ReviewISRs()
	require.Equal(t, 1, w.requests)
}

func TestAClosedManagerStartsNoFetcherOrMover(t *testing.T) {
	w := newMovingWorld(t, 1)
	w.m.Close()
	clear(w.moving)
	w.follow(everyReplica)
	require.NoError(t, w.moveTo("/a"))
	require.NoError(t, w.moveTo("/b"))
	assert.Empty(t, w.fetchers.added)
	assert.Empty(t, w.moving)
}

func TestADeletedReplicaLeavesNothingThatAffectsItsSuccessor(t *testing.T) {
	w := newMovingWorld(t, 1)
	w.m.TakeRoles([]LeaderAndISRPartition{w.state(2, 1, 2)})
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	assert.Empty(t, w.moving)
	assert.False(t, w.m.isOvertaken(&LeaderAndISRPartition{TopicID: topicref.TopicID{1}}, topicA))

	w.follow(everyReplica)
	w.m.StopUnassigned([]Assigned{{TP: topicA, LeaderEpoch: 9}})
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: 9, Delete: true}))
	assert.NoError(t, w.stop(StopReplica{Delete: true}), "a new topic's epochs begin at 0")
}

func TestAStrayLogIsRenamedAfterItsHungRoleChangeAndReportedOnce(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(0)
	w.hangRoleChanges()
	w.lead(everyReplica, everyReplica)
	w.applyFullLeaderAndISR()
	w.applyFullLeaderAndISR()
	require.Equal(t, []Role{{TP: topicA, Leader: true, LeaderEpoch: 1}, {TP: topicA, Stopped: true, Deleted: true}}, w.roles)
}

func TestTheFailureOfADirectoryIsHandledOnce(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.failDir(w.log())
	w.recoverDir("/a")
	w.follow(everyReplica)
	w.driven.FollowDirs()
	require.NotNil(t, w.replica())
}

func TestAHungRoleChangeDoesNotBringBackAStoppedReplica(t *testing.T) {
	for name, stop := range map[string]func(*drivenWorld){
		"a reassignment": func(w *drivenWorld) { w.m.StopUnassigned([]Assigned{{TP: topicA, LeaderEpoch: 9}}) },
		"an undelete":    func(w *drivenWorld) { w.undelete(restoreFirst) },
	} {
		w := newDrivenWorld(t)
		w.store(0)
		w.hangRoleChanges()
		w.lead(everyReplica, everyReplica)
		w.follow(everyReplica)
		stop(w)
		w.hangRoleChanges() // ends those that have hung
		assert.False(t, w.m.Hosts(topicA), name)
	}
}
