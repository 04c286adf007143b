package partition

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/storage/commitlog"
)

var keepForAnHour = undelete.Keep{TopicID: topicref.TopicID{1}, ForMs: 3_600_000, Deletion: 77}

func (w *drivenWorld) deleteTopic(keep undelete.Keep) {
	w.t.Helper()
	all, each := w.m.StopReplicas(StopReplicas{
		ControllerEpoch: 1, BrokerEpoch: 100, Keep: map[string]undelete.Keep{"a": keep},
		Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}},
	})
	require.NoError(w.t, all)
	require.NoError(w.t, each[0].Err)
	require.Nil(w.t, w.log())
}

// undelete carries out a step for the topic that deleteTopic has kept.
func (w *drivenWorld) undelete(step undelete.Step) undelete.Report {
	w.t.Helper()
	step.Topic = "a"
	step.TopicID = keepForAnHour.TopicID
	step.Deletion = keepForAnHour.Deletion
	report, err := w.m.Undelete(StopReplicas{ControllerEpoch: 1, BrokerEpoch: 100}, &step)
	require.NoError(w.t, err)
	return report
}

var restoreFirst = undelete.Step{Restore: []int32{0}}

// newWorldWithTransactions follows with an idempotent producer 6, and the open transactions of the
// producers 7 and 8.
func newWorldWithTransactions(t *testing.T) *drivenWorld {
	w := newDrivenWorld(t)
	w.store(3,
		stored{epoch: 1, producer: 6}.batch(),
		stored{offset: 1, epoch: 1, producer: 7, transactional: true}.batch(),
		stored{offset: 2, epoch: 1, producer: 8, transactional: true}.batch())
	w.follow(everyReplica)
	return w
}

func TestALogIsKeptOnlyForItsOwnTopic(t *testing.T) {
	for name, c := range map[string]struct {
		keep undelete.Keep
		kept int
	}{
		"its topic":     {keep: keepForAnHour, kept: 1},
		"no retention":  {keep: undelete.Keep{TopicID: topicref.TopicID{1}}},
		"another topic": {keep: undelete.Keep{TopicID: topicref.TopicID{2}, ForMs: 3_600_000}},
	} {
		w := newWorldWithTransactions(t)
		w.deleteTopic(c.keep)
		assert.Len(t, w.logs.Kept(), c.kept, name)
		w.deleteTopic(c.keep) // the request may be sent again
	}
}

func TestARestoredLogIsWholeOnlyWithoutASignOfALoss(t *testing.T) {
	whole := func(w *drivenWorld) { w.store(3, stored{epoch: 1, records: 3}.batch()) }
	for name, c := range map[string]struct {
		prepare           func(*drivenWorld)
		controllerDoubted bool
		want              logreport.Doubt
	}{
		"no sign":                {prepare: whole},
		"the controller's doubt": {prepare: whole, controllerDoubted: true, want: logreport.Suspect},
		"lost committed records": {prepare: (*drivenWorld).storeAndLoseCommitted, want: logreport.Suspect},
		"damage":                 {prepare: (*drivenWorld).storeDamaged, want: logreport.Suspect},
		"the broker's doubt": {want: logreport.Suspect, prepare: func(w *drivenWorld) {
			whole(w)
			w.m.LoadDoubts(Recorded{OlderZooKeeper: true})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			c.prepare(w)
			keep := keepForAnHour
			keep.Doubted = c.controllerDoubted
			w.deleteTopic(keep)
			w.m.doubtState.doubts.raise(topicA, logreport.Unverified) // about an earlier log of that name
			require.Equal(t, c.want == logreport.None, w.logs.Kept()[0].Sound)
			assert.Equal(t, c.want == logreport.None, w.undelete(restoreFirst).Logs[0].Whole)
			assert.Equal(t, c.want, w.m.doubtState.doubts.byPartition[topicA])
		})
	}
}

func TestARestoreReportsItsLogsAndCanBeRepeated(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.deleteTopic(keepForAnHour)
	want := undelete.Log{Start: new(int64(0)), End: 3, HighWatermark: 3, Epochs: []undelete.Epoch{{Epoch: 1}}, Whole: true, Open: []int64{7, 8}}
	for range 2 {
		require.Equal(t, undelete.Report{Logs: []undelete.Log{want}}, w.undelete(undelete.Step{Restore: []int32{0, 1}}))
	}
}

func TestARestoreStopsAReplicaThatMissedTheDeletion(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.forgetCalls()
	require.EqualValues(t, 3, w.undelete(restoreFirst).Logs[0].End)
	assert.False(t, w.m.Hosts(topicA))
	assert.Equal(t, []topicref.TopicPartition{topicA}, w.fetchers.removed)
	assert.Equal(t, []Role{{TP: topicA, Stopped: true}}, w.roles)
}

func TestARestoreRenamesTheLogOfAnotherTopicAsStray(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.deleteTopic(keepForAnHour)
	other := w.state(1, 1)
	other.TopicID = topicref.TopicID{2}
	require.NoError(t, w.apply(other)[0].Err)
	require.EqualValues(t, 3, w.undelete(restoreFirst).Logs[0].End)
	require.Equal(t, topicref.TopicID{1}, w.log().TopicID())
}

func TestOnlyAPurgeOfTheCurrentControllerDeletesAKeptLog(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.deleteTopic(keepForAnHour)
	_, err := w.m.Undelete(StopReplicas{BrokerEpoch: 100}, &undelete.Step{TopicID: keepForAnHour.TopicID, Purge: true})
	require.ErrorIs(t, err, kerr.StaleControllerEpoch)
	require.Zero(t, w.undelete(undelete.Step{}))
	require.Len(t, w.logs.Kept(), 1)
	require.Zero(t, w.undelete(undelete.Step{Purge: true}))
	require.Empty(t, w.logs.Kept())
}

func TestAnUndeleteEndsTheListedTransactionsOnce(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.deleteTopic(keepForAnHour)
	w.undelete(restoreFirst)
	end := func(markers undelete.Markers) int64 {
		markers.LeaderEpoch = 2
		require.Zero(t, w.undelete(undelete.Step{Markers: []undelete.Markers{markers}}))
		return w.log().EndOffset()
	}
	require.EqualValues(t, 4, end(undelete.Markers{Commit: map[int64]bool{6: true, 7: true}}))
	require.EqualValues(t, 4, end(undelete.Markers{Commit: map[int64]bool{7: true}}))
	require.EqualValues(t, 5, end(undelete.Markers{Commit: map[int64]bool{8: false}}))
	aborted, _, err := w.log().LocalAborted(0, 5)
	require.NoError(t, err)
	require.Equal(t, []commitlog.AbortedTxn{{ProducerID: 8, FirstOffset: 2}}, aborted)
	require.EqualValues(t, 6, end(undelete.Markers{ResetProducers: true}))
	require.Empty(t, w.log().ProducerStates())
	require.True(t, w.log().HasBatchOfEpoch(5, 2))
	require.EqualValues(t, 6, w.log().RecoveryPoint())
}

func TestMarkersAreWrittenOnlyToARestoredLogWithoutARole(t *testing.T) {
	step := undelete.Step{Markers: []undelete.Markers{{LeaderEpoch: 2, ResetProducers: true}}}
	w := newWorldWithTransactions(t)
	assert.Equal(t, "a-0 has no restored log", w.undelete(step).Error, "it follows")
	w.deleteTopic(keepForAnHour)
	assert.Equal(t, "a-0 has no restored log", w.undelete(step).Error, "it is not restored")
	_, err := w.logs.GetOrCreate(topicA, topicref.TopicID{2}, false)
	require.NoError(t, err)
	assert.Equal(t, "a-0 has no restored log", w.undelete(step).Error, "another topic has the name")
}

func TestATransactionFromOffset0IsReportedAndEnded(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(1, stored{producer: 7, transactional: true}.batch())
	w.deleteTopic(keepForAnHour)
	require.Equal(t, []int64{7}, w.undelete(restoreFirst).Logs[0].Open)
	w.undelete(undelete.Step{Markers: []undelete.Markers{{LeaderEpoch: 1, Commit: map[int64]bool{7: true}}}})
	require.False(t, hasOpenTransaction(w.log()))
}

func TestALogOfADeletedTopicIsKeptWhicheverEpochItsRequestHas(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.m.StopReplicas(StopReplicas{
		ControllerEpoch: 1, BrokerEpoch: 100, Keep: map[string]undelete.Keep{"a": keepForAnHour},
		Partitions: []StopReplica{{Topic: "a", LeaderEpoch: w.epoch, Delete: true}},
	})
	require.Len(t, w.logs.Kept(), 1)
}

func TestALogOnAFailedDiskIsNotReportedAsRestored(t *testing.T) {
	w := newWorldWithTransactions(t)
	w.failDir(w.log())
	require.Zero(t, w.undelete(restoreFirst))
}
