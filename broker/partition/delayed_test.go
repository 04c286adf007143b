package partition

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

// states returns the next leader epoch of some partitions, with one leader for all.
func (w *twoDisks) states(leader int32, partitions ...int32) (states []LeaderAndISRPartition) {
	o := w.partitionState(leader, []int32{1, 2}, []int32{leader})
	for _, o.Partition = range partitions {
		states = append(states, o)
	}
	return states
}

// change applies a LeaderAndIsr request, which must get a response without errors.
func (w *twoDisks) change(leader int32, partitions ...int32) {
	w.t.Helper()
	for _, result := range w.apply(w.states(leader, partitions...)...) {
		require.NoError(w.t, result.Err)
	}
}

// hangAppend leaves an append to partition 1 hanging.
func (w *twoDisks) hangAppend() <-chan []ProduceResult {
	w.m.stepPatience = 100 * time.Millisecond
	w.disk.stalled.Store("Append")
	defer w.disk.stalled.Store("")
	defer w.awaitBlocked(1)
	return w.produceTo(1, 1)
}

func (w *twoDisks) awaitEpoch(partition, epoch int32) {
	w.t.Helper()
	require.Eventually(w.t, func() bool {
		w.m.requests.Lock()
		defer w.m.requests.Unlock()
		p := w.m.Partition("a", partition)
		return p.Status().LeaderEpoch == epoch && w.m.requests.delayed[p.tp] == nil
	}, time.Minute, time.Millisecond, "partition %d in leader epoch %d", partition, epoch)
}

// fetched returns the leader epochs in which fetching a partition was started.
func (w *twoDisks) fetched(partition int32) (epochs []int32) {
	w.fetchers.mu.Lock()
	defer w.fetchers.mu.Unlock()
	for _, from := range w.fetchers.added {
		if from.Partition.tp.Partition == partition {
			epochs = append(epochs, from.LeaderEpoch)
		}
	}
	return epochs
}

func TestAHungReadHoldsUpNeitherAppendsNorRoleChanges(t *testing.T) {
	for name, read := range map[string]func(*twoDisks) error{
		"Fetch": func(w *twoDisks) error {
			r := (<-w.fetch(func(r *FetchRequest) { r.Version, r.Partitions[0].Partition = 10, 1 }))[0]
			r.Records.Release()
			return r.Err
		},
		"ListOffsets": func(w *twoDisks) error {
			_, _, _, err := w.m.ListOffset("a", 1, 0, false, ConsumerReplica, None, 7)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwoDisks(t, FlushAsKafka)
			w.m.stepPatience = time.Hour
			require.NoError(t, responseOf(t, w.produceTo(1, 1)).Err)
			w.disk.stalled.Store("ReadAt")
			result := make(chan error, 1)
			w.background.Go(func() { result <- read(w) })
			w.awaitBlocked(1)
			w.disk.stalled.Store("")

			w.change(1, 1)
			require.NoError(t, responseOf(t, w.produceTo(1, -1)).Err)
			w.change(2, 1)
			_, err := w.m.Partition("a", 1).TruncateTo(w.epoch, 0)
			require.NoError(t, err)

			w.resume()
			require.ErrorIs(t, <-result, kerr.NotLeaderForPartition, "what was read in an earlier leader epoch is not returned")
			require.NoError(t, w.m.Partition("a", 1).Log().Err())
		})
	}
}

func TestAHungWriteHoldsUpNoOtherPartitionsRoleChange(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	appended := w.hangAppend()

	w.change(2, 1, 0, 2)
	w.awaitEpoch(0, w.epoch)
	w.awaitEpoch(2, w.epoch)
	require.Equal(t, []int32{w.epoch}, w.fetched(2))
	require.ErrorIs(t, responseOf(t, w.produceTo(1, 1)).Err, kerr.NotLeaderForPartition, "clients go to the new leader")

	w.m.stepPatience = time.Hour // later requests do not wait at all
	w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 2: {}})
	w.change(1, 1, 2)
	require.NoError(t, responseOf(t, w.produceTo(2, -1)).Err)
	w.change(2, 1)
	require.Equal(t, 1+stalledPartitions, w.m.Counts().Replicas)
	require.Empty(t, w.fetched(1))

	w.resume()
	require.NoError(t, responseOf(t, appended).Err)
	w.awaitEpoch(1, w.epoch)
	require.Equal(t, []int32{w.epoch - 2, w.epoch}, w.fetched(1), "the requests are applied in order")
}

func TestMoreHungStepsThanWorkersHoldUpNoOther(t *testing.T) {
	w := newWorld(t)
	w.m.stepPatience = 100 * time.Millisecond
	resume := make(chan struct{})
	defer close(resume)
	var steps []*step
	for range 10 * maxConcurrentTransitions {
		steps = append(steps, &step{run: func() error { <-resume; return nil }})
	}
	last := &step{run: func() error { return nil }}
	w.m.runSteps(append(steps, last), maxConcurrentTransitions)
	require.Eventually(t, last.done.Load, time.Minute, time.Millisecond)
}

func TestAStopQueuesBehindADelayedRoleChange(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	var roles []Role
	w.m.cfg.OnRoles = func(r []Role) { roles = append(roles, r...) }
	w.hangAppend()
	w.change(2, 1)
	all, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: 100, Partitions: []StopReplica{{Topic: "a", Partition: 1, LeaderEpoch: w.epoch}}})
	require.NoError(t, all)
	require.NoError(t, each[0].Err)

	w.resume()
	w.awaitEpoch(1, w.epoch)
	tp := each[0].TP
	require.Equal(t, []Role{{TP: tp, LeaderEpoch: w.epoch}, {TP: tp, LeaderEpoch: w.epoch, Stopped: true}}, roles)
}

func TestADeletionWaitsForTheDiskAndShowsNoProgress(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	w.hangAppend()
	w.change(2, 1)
	w.change(1, 1)
	busy, _ := w.m.RequestProgress()
	require.False(t, busy)
	deleted := make(chan []PartitionError, 1)
	w.background.Go(func() {
		_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: 100, Partitions: []StopReplica{
			{Topic: "a", Partition: 1, LeaderEpoch: EpochDuringDelete, Delete: true}}})
		deleted <- each
	})
	require.Eventually(t, func() bool { busy, _ := w.m.RequestProgress(); return busy }, time.Minute, time.Millisecond)
	_, stuck := w.m.RequestProgress()
	time.Sleep(2 * w.m.stepPatience)
	_, progress := w.m.RequestProgress()
	require.Equal(t, stuck, progress)

	w.resume()
	require.NoError(t, responseOf(t, deleted).Err)
	require.Nil(t, w.m.Partition("a", 1), "no queued request brings the replica back")
	require.Nil(t, w.logs.Get(topicref.TopicPartition{Topic: "a", Partition: 1}))
}

func TestALongRequestShowsProgressAfterEachPartition(t *testing.T) {
	w := newWorld(t)
	w.m.stepPatience = time.Hour
	seen := make(chan uint64, 10*maxConcurrentTransitions)
	w.m.cfg.BeforeLog = func(string, topicref.TopicID) {
		_, progress := w.m.RequestProgress()
		seen <- progress
	}
	states := slices.Repeat([]LeaderAndISRPartition{w.partitionState(1, []int32{1}, []int32{1})}, cap(seen))
	for i := range states {
		states[i].Partition = int32(i)
	}
	w.apply(states...)
	var last uint64
	for range cap(seen) {
		last = max(last, <-seen)
	}
	require.GreaterOrEqual(t, int(last), 2*len(states)-maxConcurrentTransitions)
}

func TestALogIsDescribedOnlyAfterItsDelayedRoleChanges(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	w.hangAppend()
	w.change(2, 1)
	states := slices.Concat(w.states(None, 1), w.states(2, 2))
	response := make(chan []PartitionError, 1)
	w.background.Go(func() {
		_, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: 100, ComparesLogs: true, Partitions: states})
		response <- each
	})
	require.Eventually(t, func() bool { return len(w.fetched(2)) > 0 }, time.Minute, time.Millisecond, "the other partition does not wait")
	require.Empty(t, response)
	w.resume()
	require.EqualValues(t, 1, responseOf(t, response).Log.End)
}

func TestTheControllerLearnsOfADelayedRoleChangeThatFails(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	asked := make(chan struct{}, 1)
	w.m.cfg.OnReturn = func() { asked <- struct{}{} }
	w.m.stepPatience = 100 * time.Millisecond
	w.m.cfg.Tiered = func(string) bool { <-w.disk.resumed; return true }
	w.change(1, 9)
	w.resume()
	<-asked
	w.m.stepPatience = time.Hour
	require.ErrorIs(t, w.apply(w.states(1, 9)...)[0].Err, kerr.KafkaStorageError)
}
