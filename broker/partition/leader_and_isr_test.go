package partition

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

func TestH25_RequestsOfAnEarlierControllerAreRefused(t *testing.T) {
	w := newWorld(t)
	o := w.partitionState(1, []int32{1}, []int32{1})
	all, _ := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 8, BrokerEpoch: -1, Partitions: []LeaderAndISRPartition{o}})
	require.NoError(t, all)
	all, _ = w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 7, BrokerEpoch: -1})
	require.ErrorIs(t, all, kerr.StaleControllerEpoch)
	all, _ = w.m.StopReplicas(StopReplicas{ControllerEpoch: 7, BrokerEpoch: -1})
	require.ErrorIs(t, all, kerr.StaleControllerEpoch)
}

func TestH25_UpdateMetadataFencesTheEarlierController(t *testing.T) {
	w := newWorld(t)
	o := w.partitionState(2, []int32{1, 2}, []int32{2})
	all, _ := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 8, BrokerEpoch: -1, Partitions: []LeaderAndISRPartition{o}})
	require.NoError(t, all)
	require.NoError(t, w.m.ControllerSeen(8))
	require.NoError(t, w.m.ControllerSeen(9))
	require.ErrorIs(t, w.m.ControllerSeen(8), kerr.StaleControllerEpoch)
	all, _ = w.m.StopReplicas(StopReplicas{ControllerEpoch: 8, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochNotGiven, Delete: true}}})
	require.ErrorIs(t, all, kerr.StaleControllerEpoch)
	all, _ = w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 8, BrokerEpoch: -1})
	require.ErrorIs(t, all, kerr.StaleControllerEpoch)
	require.NotNil(t, w.m.Partition("a", 0))
}

func TestH26_OlderBrokerEpochIsRefusedAndNewerAccepted(t *testing.T) {
	w := newWorld(t)
	for epoch, want := range map[int64]error{99: kerr.StaleBrokerEpoch, 100: nil, 101: nil, -1: nil} {
		all, _ := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: epoch})
		require.ErrorIs(t, all, want)
		all, _ = w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: epoch})
		require.ErrorIs(t, all, want)
	}
}

func TestLeaderEpochNeverGoesBack(t *testing.T) {
	w := newWorld(t)
	first := w.partitionState(1, []int32{1}, []int32{1})
	second := w.partitionState(1, []int32{1}, []int32{1})
	require.NoError(t, w.apply(second)[0].Err)
	require.ErrorIs(t, w.apply(first)[0].Err, kerr.StaleControllerEpoch)
	require.ErrorIs(t, w.apply(second)[0].Err, kerr.StaleControllerEpoch)
	require.EqualValues(t, 2, w.m.Partition("a", 0).Status().LeaderEpoch)
}

func TestBrokerOutsideTheAssignment(t *testing.T) {
	w := newWorld(t)
	require.ErrorIs(t, w.apply(w.partitionState(2, []int32{2, 3}, []int32{2}))[0].Err, kerr.UnknownTopicOrPartition)
	require.Nil(t, w.logs.Get(topicA))
}

func TestFollowerIsHandedToTheFetchers(t *testing.T) {
	w := newWorld(t)
	w.follow([]int32{1, 2})
	require.Len(t, w.fetchers.added, 1)
	require.EqualValues(t, 2, w.fetchers.added[0].Leader.ID)
	require.EqualValues(t, 1, w.fetchers.added[0].LeaderEpoch)
	w.lead([]int32{1, 2}, []int32{1})
	require.Contains(t, w.fetchers.removed, topicA)
}

func TestControlledShutdownFetchesOnlyInsideTheISR(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	w.m.BeginShutdown()

	require.NoError(t, w.apply(w.partitionState(2, []int32{1, 2}, []int32{2}))[0].Err)
	require.Empty(t, w.fetchers.added)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.NotLeaderForPartition)

	// A replica that is in the ISR must keep fetching, because acks=all waits for every ISR member.
	w.follow([]int32{1, 2})
	require.Len(t, w.fetchers.added, 1)
}

func TestH06_LeaderRecordsItsEpochWithoutAnAppend(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	w.lead([]int32{1}, []int32{1})
	w.lead([]int32{1}, []int32{1})
	epoch, end, err := w.m.OffsetForLeaderEpoch("a", 0, 3, 2)
	require.NoError(t, err)
	require.EqualValues(t, 1, epoch, "epoch 2 wrote nothing")
	require.EqualValues(t, 5, end)
	epoch, end, err = w.m.OffsetForLeaderEpoch("a", 0, -1, 3)
	require.NoError(t, err)
	require.EqualValues(t, 3, epoch)
	require.EqualValues(t, 5, end)
}

func TestH27_StaleStopReplicaDeletesNothing(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.lead([]int32{1}, []int32{1})
	stop := func(epoch int32) error {
		all, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: epoch, Delete: true}}})
		require.NoError(t, all)
		return each[0].Err
	}
	require.ErrorIs(t, stop(1), kerr.FencedLeaderEpoch)
	require.NotNil(t, w.logs.Get(topicA))
	require.NoError(t, stop(2))
	require.Nil(t, w.logs.Get(topicA))
	for _, epoch := range []int32{EpochDuringDelete, EpochNotGiven} {
		w.lead([]int32{1}, []int32{1})
		require.NoError(t, stop(epoch))
		require.Nil(t, w.logs.Get(topicA))
	}
	require.NoError(t, stop(9), "a replica that is not here is stopped")
}

func TestStopWithoutDeletionKeepsTheReplica(t *testing.T) {
	w := newWorld(t)
	w.follow([]int32{1, 2})
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: 1}}})
	require.NoError(t, each[0].Err)
	require.Contains(t, w.fetchers.removed, topicA)
	require.NotNil(t, w.logs.Get(topicA))
}

func TestStopReplicaDeletesALogThatNoLeaderAndIsrNamed(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.close()
	w.open()
	require.Nil(t, w.m.Partition("a", 0))
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.NoError(t, each[0].Err)
	require.Nil(t, w.logs.Get(topicA))
}

// After a crash, a line that is left would put a new topic of the same name in doubt.
func TestStopReplicaDropsADeletedLogFromTheCheckpointsBeforeItResponds(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.logs.CheckpointRecoveryPoints()
	w.logs.CheckpointHighWatermarks()
	requireCheckpoints := func(want string) {
		for _, name := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint"} {
			got, err := os.ReadFile(filepath.Join(w.dir, name))
			require.NoError(t, err)
			require.Equal(t, want, string(got), name)
		}
	}
	requireCheckpoints("0\n1\na 0 0\n")
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.NoError(t, each[0].Err)
	requireCheckpoints("0\n0\n")
}

func (w *world) applyFullLeaderAndISR(ps ...LeaderAndISRPartition) {
	w.t.Helper()
	all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: 100, Type: RequestFull, Partitions: ps})
	require.NoError(w.t, all)
	for _, e := range each {
		require.NoError(w.t, e.Err)
	}
}

func (w *world) dirsWithSuffix(suffix string) (found []string) {
	entries, err := os.ReadDir(w.dir)
	require.NoError(w.t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			found = append(found, filepath.Join(w.dir, e.Name()))
		}
	}
	return found
}

func TestH34_FullLeaderAndIsrRenamesStrayLogs(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	o := w.partitionState(1, []int32{1}, []int32{1})
	o.Partition = 1
	require.NoError(t, w.apply(o)[0].Err)
	o.LeaderEpoch++
	w.applyFullLeaderAndISR(o)
	require.Nil(t, w.m.Partition("a", 0))
	require.Nil(t, w.logs.Get(topicA))
	require.NotNil(t, w.m.Partition("a", 1))
	require.Len(t, w.dirsWithSuffix("-stray"), 1, "kept, not deleted")
}

func TestH34_HighWatermarkSurvivesALeaderThatIsNotAlive(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 9}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	for range 3 {
		w.close()
		w.open()
		require.NoError(t, w.apply(w.partitionState(9, []int32{1, 9}, []int32{1, 9}))[0].Err, "leader 9 is not alive")
		require.EqualValues(t, 5, w.logs.Get(topicA).HighWatermark())
		require.Empty(t, w.fetchers.added)
	}
}

func TestHighWatermarkSurvivesRestartsWithoutLeaderAndIsr(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	for range 3 {
		w.close()
		w.open()
	}
	require.EqualValues(t, 5, w.logs.Get(topicA).HighWatermark())
}

func TestH36_LogOfAnEarlierTopicIsRenamedAsStray(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	w.close()
	w.open() // the topic was deleted and recreated while the broker was down
	w.epoch = 0
	o := w.partitionState(2, []int32{1, 2}, []int32{2})
	o.TopicID = topicref.TopicID{2}
	o.IsNew = false
	require.NoError(t, w.apply(o)[0].Err)
	require.Zero(t, w.m.Partition("a", 0).Log().EndOffset())
	require.Equal(t, topicref.TopicID{2}, w.m.Partition("a", 0).Log().TopicID())
	require.Len(t, w.dirsWithSuffix("-stray"), 1)
}

func TestAnExistingTopicThatGetsAnotherIDIsNotEmptied(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	w.close()
	w.open()
	o := w.partitionState(1, []int32{1}, []int32{1})
	o.TopicID = topicref.TopicID{2}
	require.ErrorIs(t, w.apply(o)[0].Err, kerr.InconsistentTopicID)

	w.close() // Stop the broker and delete partition.metadata, as the log message advises.
	require.NoError(t, os.Remove(filepath.Join(w.dir, "a-0", "partition.metadata")))
	w.open()
	require.NoError(t, w.apply(o)[0].Err)
	require.EqualValues(t, 5, w.logs.Get(topicA).EndOffset())
}

func TestADamagedTopicIDIsRestoredOnlyFromTheLogsOwnCopy(t *testing.T) {
	own, other := topicref.TopicID{1}, topicref.TopicID{7, 7, 7}
	for _, c := range []struct {
		name, file string
		current    topicref.TopicID
		want       error
	}{
		{"another id", "version: 0\ntopic_id: " + other.String(), own, nil},
		{"no id", "garbage", own, nil},
		{"a deleted topic with another id", "version: 0\ntopic_id: " + other.String(), topicref.TopicID{2}, kerr.InconsistentTopicID},
		{"a deleted topic with no id", "garbage", topicref.TopicID{2}, kerr.InconsistentTopicID},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.lead([]int32{1, 2}, []int32{1})
			require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
			w.close()
			path := filepath.Join(w.dir, "a-0", "partition.metadata")
			require.NoError(t, os.WriteFile(path, []byte(c.file), 0o644))
			w.open()
			o := w.partitionState(1, []int32{1, 2}, []int32{1})
			o.TopicID = c.current
			require.ErrorIs(t, w.apply(o)[0].Err, c.want)
			require.EqualValues(t, 5, w.logs.Get(topicA).EndOffset())
			stored, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Equal(t, c.want == nil, strings.HasSuffix(string(stored), c.current.String()))
		})
	}
}

func TestH36_TopicRecreatedWhileTheOldReplicaIsOnline(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	o := w.partitionState(1, []int32{1}, []int32{1})
	o.TopicID = topicref.TopicID{2}
	require.ErrorIs(t, w.apply(o)[0].Err, kerr.InconsistentTopicID)
	o.IsNew, o.LeaderEpoch = true, 0
	require.NoError(t, w.apply(o)[0].Err, "its StopReplica was lost, the topic is new")
	require.Zero(t, w.m.Partition("a", 0).Log().EndOffset())
	require.ErrorIs(t, w.fetchImmediately(func(r *FetchRequest) { r.Partitions[0].TopicID = topicref.TopicID{1} })[0].Err, kerr.InconsistentTopicID)
}

func TestTopicIDIsAdoptedWithoutALeaderEpochBump(t *testing.T) {
	w := newWorld(t)
	o := w.partitionState(1, []int32{1}, []int32{1})
	o.TopicID = topicref.TopicID{}
	require.NoError(t, w.apply(o)[0].Err)
	o.TopicID = topicref.TopicID{4}
	require.NoError(t, w.apply(o)[0].Err)
	require.Equal(t, topicref.TopicID{4}, w.m.Partition("a", 0).Log().TopicID())
	require.ErrorIs(t, w.apply(o)[0].Err, kerr.StaleControllerEpoch)
}

func TestFetcherLearnsTheTopicID(t *testing.T) {
	w := newWorld(t)
	o := w.partitionState(2, []int32{1, 2}, []int32{1, 2})
	o.TopicID = topicref.TopicID{}
	require.NoError(t, w.apply(o)[0].Err)
	o.TopicID = topicref.TopicID{4}
	require.NoError(t, w.apply(o)[0].Err)
	require.Equal(t, topicref.TopicID{4}, w.fetchers.added[1].TopicID)
	require.Equal(t, w.fetchers.added[0].LeaderEpoch, w.fetchers.added[1].LeaderEpoch)
	o.TopicID = topicref.TopicID{}
	require.NoError(t, w.apply(o)[0].Err, "a controller of the older protocol has taken over")
	require.Zero(t, w.fetchers.added[2].TopicID)
}

func TestUncertainISRChangeIsSentAgain(t *testing.T) {
	w := newWorld(t)
	w.isr.responsesToLose = 2
	w.lead([]int32{1, 2}, []int32{1})
	w.fetchAsFollower(2, 0)
	require.Eventually(t, func() bool { return len(w.m.Partition("a", 0).Status().ISR) == 2 }, time.Minute, time.Millisecond)
	w.isr.mu.Lock()
	defer w.isr.mu.Unlock()
	require.Len(t, w.isr.submitted, 3)
}

func TestH45_FailedDirectoryTakesItsReplicasOffline(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	wait := w.produce(-1, time.Minute, batch(1, 1))
	w.m.LogDirFailed(w.m.Partition("a", 0).Log().ParentDir())
	require.ErrorIs(t, (<-wait)[0].Err, kerr.KafkaStorageError)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)
	require.ErrorIs(t, w.fetchImmediately(func(*FetchRequest) {})[0].Err, kerr.KafkaStorageError)
	require.ErrorIs(t, w.apply(w.partitionState(1, []int32{1}, []int32{1}))[0].Err, kerr.KafkaStorageError)
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.ErrorIs(t, each[0].Err, kerr.KafkaStorageError)
	require.Equal(t, 1, w.m.Counts().Offline)
}

func TestBrokenInvariantStopsThePartition(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	p := w.m.Partition("a", 0)
	p.state.Lock()
	p.state.isr = []int32{2}
	p.state.Unlock()
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)
	require.EqualValues(t, 1, w.logs.Get(topicA).EndOffset(), "nothing more is written")
}

func TestManyPartitionsChangeRolesTogether(t *testing.T) {
	w := newWorld(t)
	var roles []Role
	w.m.cfg.OnRoles = func(r []Role) { roles = append(roles, r...) }
	var ps []LeaderAndISRPartition
	for i := range int32(100) {
		o := w.partitionState(1+i%2, []int32{1, 2}, []int32{1, 2})
		o.Partition, o.IsNew = i, true
		ps = append(ps, o)
	}
	for _, e := range w.apply(ps...) {
		require.NoError(t, e.Err)
	}
	require.Equal(t, 50, w.m.Counts().Leaders)
	require.Len(t, roles, 100)
}

func TestALeaderThatWasSetByHandOutsideTheISRLeads(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{2})
	require.NoError(t, w.produceAndWait(1, batch(5, 10)).Err)
	require.Zero(t, w.logs.Get(topicA).HighWatermark(), "the high watermark still waits for the ISR member")
	w.fetchAsFollower(2, 5)
	require.EqualValues(t, 5, w.logs.Get(topicA).HighWatermark())
}

func TestAStrayLogIsReportedDeletedBeforeTheNewLogIsCreated(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	var assignments []Role
	w.m.cfg.OnRoles = func(roles []Role) {
		assignments = append(assignments, roles...)
		require.Equal(t, roles[0].Deleted, w.logs.Get(topicA) == nil)
	}
	o := w.partitionState(1, []int32{1}, []int32{1})
	o.TopicID, o.IsNew, o.LeaderEpoch = topicref.TopicID{2}, true, 0
	require.NoError(t, w.apply(o)[0].Err)
	require.Equal(t, []Role{{TP: topicA, Stopped: true, Deleted: true}, {TP: topicA, Leader: true}}, assignments)
}

func TestAFutureLogThatIsAllThatIsLeftIsKept(t *testing.T) {
	for name, assigned := range map[string]bool{"unassigned": false, "of an earlier topic": true} {
		w := newWorld(t)
		require.NoError(t, w.logs.PreferDir(topicA, w.dir))
		_, err := w.logs.GetOrCreate(topicA, topicref.TopicID{9}, true)
		require.NoError(t, err)
		if o := w.partitionState(1, []int32{1}, []int32{1}); assigned {
			o.TopicID = topicref.TopicID{1}
			w.applyFullLeaderAndISR(o)
		} else {
			w.applyFullLeaderAndISR()
		}
		require.Nil(t, w.logs.GetFuture(topicA), name)
		require.Len(t, w.dirsWithSuffix("-stray"), 1, name)
	}
}

func TestWhenALogWithAnotherTopicIDIsRenamedAsStray(t *testing.T) {
	for name, c := range map[string]struct {
		records         int
		isr             []int32
		leaderEpoch     int32
		controllerEpoch int32
		stray           bool
	}{
		"the ISR relies on its records": {records: 3, isr: []int32{1, 2}, leaderEpoch: 4, controllerEpoch: 2},
		"the same controller":           {records: 3, isr: []int32{2}, leaderEpoch: 4, controllerEpoch: 1},
		"outside the ISR":               {records: 3, isr: []int32{2}, leaderEpoch: 4, controllerEpoch: 2, stray: true},
		"no records":                    {isr: []int32{1, 2}, leaderEpoch: 4, controllerEpoch: 2, stray: true},
		"records of a later epoch":      {records: 3, isr: []int32{1, 2}, leaderEpoch: 3, controllerEpoch: 2, stray: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			if c.records > 0 {
				w.store(0, stored{epoch: 4, records: c.records}.batch())
			}
			w.sendMirrored(nil, 4, 2, 2)
			o := w.state(2, c.isr...)
			o.TopicID = topicref.TopicID{2}
			o.LeaderEpoch = c.leaderEpoch
			err := w.send(LeaderAndISR{ControllerEpoch: c.controllerEpoch}, o).Err
			require.Equal(t, c.stray, err == nil)
			require.Equal(t, c.stray, w.log().TopicID() == o.TopicID)
		})
	}
}

func TestWhichChangesOfTheTopicIDNeedNoNewLeaderEpoch(t *testing.T) {
	none, id := topicref.TopicID{}, topicref.TopicID{1}
	for name, c := range map[string]struct {
		before, after       topicref.TopicID
		leader, epochBehind int32
		accepted, refetches bool
	}{
		"a follower gets an id": {before: none, after: id, leader: 2, accepted: true, refetches: true},
		"a follower loses it":   {before: id, after: none, leader: 2, accepted: true, refetches: true},
		"a leader gets an id":   {before: none, after: id, leader: 1, accepted: true},
		"a leader loses it":     {before: id, after: none, leader: 1},
		"still none":            {before: none, after: none, leader: 2},
		"still the same":        {before: id, after: id, leader: 2},
		"in an older epoch":     {before: none, after: id, leader: 2, epochBehind: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			o := w.state(c.leader, 1, 2)
			o.TopicID = c.before
			require.NoError(t, w.apply(o)[0].Err)
			w.forgetCalls()
			o.TopicID = c.after
			o.LeaderEpoch -= c.epochBehind
			require.Equal(t, c.accepted, w.apply(o)[0].Err == nil)
			require.Equal(t, c.refetches, len(w.fetchers.added) == 1)
			require.Empty(t, w.roles)
			if c.refetches {
				require.Equal(t, FetchFrom{Partition: w.replica(), TopicID: c.after, Leader: Endpoint{ID: 2}, LeaderEpoch: 1}, w.fetchers.added[0])
			}
		})
	}
}

func TestARequestOfTheCurrentEpochChangesNoAssignmentThatTheControllerSent(t *testing.T) {
	w := newDrivenWorld(t)
	o := w.state(1, 1)
	require.NoError(t, w.apply(o)[0].Err)
	o.Replicas = []int32{1}
	require.ErrorIs(t, w.apply(o)[0].Err, kerr.StaleControllerEpoch)
	require.Equal(t, everyReplica, w.replica().Status().Replicas)
}

func TestAQueuedRequestDoesNotChangeAResponseThatWasSent(t *testing.T) {
	w := newDrivenWorld(t, func(c *Config) { c.Tiered = func(string) bool { return true } }) // the role change fails
	w.hangRoleChanges()
	o := w.state(1, 1)
	first, repeated := w.apply(o), w.apply(o)
	w.hangRoleChanges() // ends those that have hung
	require.Equal(t, 1, w.m.Counts().Offline)
	require.NoError(t, first[0].Err)
	require.NoError(t, repeated[0].Err)
}
