package partition

import (
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

// fullDiskWorld is a broker with two log directories. The first holds a-0 and is about to fill up.
type fullDiskWorld struct {
	*world
	disk    *vfstest.CrashFS
	returns atomic.Int32
}

func newFullDiskWorld(t *testing.T) *fullDiskWorld {
	w := &fullDiskWorld{disk: vfstest.NewCrashFS()}
	w.world = newWorldOn(t, w.disk, "/a", "/b")
	w.m.cfg.OnReturn = func() { w.returns.Add(1) }
	return w
}

// fill makes an append fail because /a is full.
func (w *fullDiskWorld) fill() {
	w.t.Helper()
	w.disk.Inject(func(o vfstest.Op) error {
		if (o.Kind == vfstest.OpWrite || o.Kind == vfstest.OpCreate) && strings.HasPrefix(o.Name, "/a/") {
			return syscall.ENOSPC
		}
		return nil
	})
	require.ErrorIs(w.t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)
	w.m.LogDirFailed("/a")
	require.Eventually(w.t, func() bool { return w.m.Counts().Offline > 0 }, time.Minute, time.Millisecond)
}

// freeSpace brings the full directory back online and waits until the Manager has noticed.
func (w *fullDiskWorld) freeSpace() {
	w.t.Helper()
	w.disk.Inject(nil)
	require.NoError(w.t, w.logs.Reopen("/a"))
	before := w.returns.Load()
	w.m.LogDirReturned("/a")
	require.Eventually(w.t, func() bool { return w.returns.Load() > before }, time.Minute, time.Millisecond)
}

// sendStopReplica sends the controller's StopReplica for a replica that it has found offline.
func (w *fullDiskWorld) sendStopReplica(epoch int32) {
	w.t.Helper()
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: epoch}}})
	require.ErrorIs(w.t, each[0].Err, kerr.KafkaStorageError)
}

func TestH46_ReplicasOfADirectoryThatWasFullComeBack(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.Equal(t, "/a", w.m.Partition("a", 0).Log().ParentDir())
	for range 5 {
		require.NoError(t, w.produceAndWait(-1, batch(1, 100)).Err)
	}
	w.fill()
	require.ErrorIs(t, w.apply(w.partitionState(1, []int32{1}, []int32{1}))[0].Err, kerr.KafkaStorageError)
	w.sendStopReplica(w.epoch)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)

	w.freeSpace()
	require.EqualValues(t, 1, w.returns.Load())
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError, "no LeaderAndIsr request has made it the leader yet")
	o := w.partitionState(None, []int32{1}, []int32{1})
	o.IsNew = false
	require.NoError(t, w.apply(o)[0].Err)
	require.Zero(t, w.m.Counts().Offline)
	w.lead([]int32{1}, []int32{1})
	got := w.produceAndWait(-1, batch(1, 1))
	require.NoError(t, got.Err)
	require.EqualValues(t, 5, got.BaseOffset)
	require.EqualValues(t, 6, w.m.Partition("a", 0).Log().HighWatermark())
}

// A controller that missed the failure could make the replica lead in its old epoch with a shorter
// log.
func TestAReplicaStaysOfflineWhileTheControllerAssumesItsLogIsComplete(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(3, 100)).Err)
	w.fill()
	f, err := w.disk.OpenFile("/a/a-0/00000000000000000000.log", os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, errors.Join(f.Truncate(0), f.Close()), "an operator frees disk space by hand")
	w.freeSpace()
	require.EqualValues(t, 1, w.returns.Load(), "so that the controller asks")
	for _, trusting := range []LeaderAndISRPartition{
		{Leader: 1, LeaderEpoch: w.epoch, ISR: []int32{1, 2}},
		{Leader: 2, LeaderEpoch: w.epoch + 1, ISR: []int32{2, 1}},
		{Leader: None, LeaderEpoch: w.epoch + 1, ISR: []int32{2, 1}},
	} {
		trusting.Topic, trusting.Replicas, trusting.ControllerEpoch, trusting.TopicID = "a", []int32{1, 2}, 1, topicref.TopicID{1}
		require.ErrorIs(t, w.apply(trusting)[0].Err, kerr.KafkaStorageError)
		require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.KafkaStorageError)
	}
	w.sendStopReplica(w.epoch + 2)
	require.EqualValues(t, 2, w.returns.Load(), "so that the controller asks again")
	w.epoch += 2
	require.NoError(t, w.apply(w.partitionState(2, []int32{1, 2}, []int32{2}))[0].Err)
	require.Len(t, w.fetchers.added, 1)
}

// The leader may have added the replica to the ISR just as it went offline. Its log is complete.
func TestARecoveredReplicaWithACompleteLogFollowsInTheISR(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(3, 100)).Err)
	w.fill()
	w.freeSpace()
	require.ErrorIs(t, w.apply(w.partitionState(1, []int32{1, 2}, []int32{1, 2}))[0].Err, kerr.KafkaStorageError, "it does not lead on")
	w.follow([]int32{1, 2})
}

// The controller's StopReplica for the offline replica arrives after a LeaderAndIsr request has
// brought it back online.
func TestAReplicaStoppedByAStaleRequestComesBackAgain(t *testing.T) {
	for _, epoch := range []func(int32) int32{
		func(known int32) int32 { return known },
		func(int32) int32 { return EpochNotGiven },
		func(int32) int32 { return EpochDuringDelete }, // the deletion may wait for a reassignment
	} {
		w := newFullDiskWorld(t)
		w.lead([]int32{1, 2}, []int32{1, 2})
		w.fill()
		w.freeSpace()
		require.NoError(t, w.apply(w.partitionState(None, []int32{1, 2}, []int32{2}))[0].Err)
		o := w.partitionState(2, []int32{1, 2}, []int32{2})
		require.NoError(t, w.apply(o)[0].Err)
		_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: epoch(w.epoch)}}})
		require.NoError(t, each[0].Err)
		require.EqualValues(t, 2, w.returns.Load())
		require.NoError(t, w.apply(o)[0].Err, "the same LeaderAndIsr request is applied again")
		require.Len(t, w.fetchers.added, 2)

		_, each = w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: w.epoch + 1}}})
		require.NoError(t, each[0].Err)
		require.EqualValues(t, 2, w.returns.Load(), "this StopReplica is not stale")
	}
}

func TestAReplicaInARecoveredDirectoryCanBeDeleted(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.fill()
	w.freeSpace()
	_, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: -1, Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.NoError(t, each[0].Err)
	require.Nil(t, w.logs.Get(topicA))
	require.Zero(t, w.m.Counts().Offline)
}

// A directory that fills up again before the first LeaderAndIsr request is still offline as far as
// the controller knows.
func TestAReplicaRecoversFromASecondFailureBeforeLeaderAndIsr(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	w.fill()
	w.sendStopReplica(w.epoch)
	for range 3 {
		w.freeSpace()
		w.disk.Inject(func(o vfstest.Op) error {
			if o.Kind == vfstest.OpWrite && strings.HasPrefix(o.Name, "/a/") {
				return syscall.ENOSPC
			}
			return nil
		})
		w.logs.CheckpointHighWatermarks() // the write finds the directory full
		_, err := w.logs.Get(topicA).AppendAsLeader(batch(1, 1), w.epoch, commitlog.AppendOptions{})
		require.ErrorIs(t, err, kerr.KafkaStorageError)
		w.m.LogDirFailed("/a")
		o := w.partitionState(2, []int32{1, 2}, []int32{2})
		require.ErrorIs(t, w.apply(o)[0].Err, kerr.KafkaStorageError)
	}
	w.freeSpace()
	require.NoError(t, w.apply(w.partitionState(2, []int32{1, 2}, []int32{2}))[0].Err)
}

func TestCoordinatorIsNotifiedOfAFailedDirectory(t *testing.T) {
	w := newFullDiskWorld(t)
	var mu sync.Mutex
	var roles []Role
	w.m.cfg.OnRoles = func(r []Role) {
		mu.Lock()
		defer mu.Unlock()
		roles = append(roles, r...)
	}
	w.lead([]int32{1}, []int32{1})
	w.fill()
	require.Eventually(t, func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(roles) == 2 && roles[0].Leader && roles[1].Stopped && !roles[1].Leader
	}, time.Minute, time.Millisecond)
}

// A replica was refused because its log might have been in the offline directory. The directory
// comes back without such a log, so a new one is created.
func TestAMissingLogIsCreatedOnceNoDirectoryIsOffline(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.fill()
	o := w.partitionState(2, []int32{1, 2}, []int32{1, 2})
	o.Partition = 1
	require.ErrorIs(t, w.apply(o)[0].Err, kerr.KafkaStorageError)
	w.freeSpace()
	o.ISR = []int32{2}
	require.NoError(t, w.apply(o)[0].Err)
	require.NotNil(t, w.m.Partition("a", 1))
}

// A move resumes when its target directory comes back.
func TestALogDirMoveResumesWhenItsFullTargetHasSpaceAgain(t *testing.T) {
	w := newFullDiskWorld(t)
	movers := &countingMovers{}
	w.m.cfg.Movers = movers
	require.NoError(t, w.logs.PreferDir(topicA, "/b"))
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.m.AlterLogDirs([]LogDirChange{{topicA, "/a"}})[0].Err)
	_, _, err := w.m.Partition("a", 0).Move(1 << 20)
	require.NoError(t, err)
	require.Equal(t, "/a", w.m.Partition("a", 0).Log().ParentDir(), "an empty log is moved at once")

	require.NoError(t, w.produceAndWait(1, batch(1, 100)).Err)
	require.NoError(t, w.m.AlterLogDirs([]LogDirChange{{topicA, "/b"}})[0].Err)
	future := w.logs.GetFuture(topicA)
	require.NotNil(t, future)
	w.disk.Inject(func(o vfstest.Op) error {
		if (o.Kind == vfstest.OpWrite || o.Kind == vfstest.OpCreate) && strings.HasPrefix(o.Name, "/b/") {
			return syscall.ENOSPC
		}
		return nil
	})
	_, _, err = w.m.Partition("a", 0).Move(1 << 20)
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	w.m.LogDirFailed("/b")
	require.Eventually(t, func() bool { return w.m.Partition("a", 0).futureLog() == nil }, time.Minute, time.Millisecond)
	w.disk.Inject(nil)
	require.NoError(t, w.logs.Reopen("/b"))
	started := movers.count()
	w.m.LogDirReturned("/b")
	require.Eventually(t, func() bool { return movers.count() > started }, time.Minute, time.Millisecond)
	_, done, err := w.m.Partition("a", 0).Move(1 << 20)
	require.NoError(t, err)
	require.True(t, done)
	require.Equal(t, "/b", w.m.Partition("a", 0).Log().ParentDir())
	require.EqualValues(t, 1, w.m.Partition("a", 0).Log().EndOffset())
}

// countingMovers counts the calls of Start.
type countingMovers struct {
	noMovers
	started atomic.Int32
}

func (n *countingMovers) Start([]*Partition) { n.started.Add(1) }
func (n *countingMovers) count() int32       { return n.started.Load() }

// reportedDoubt returns what the last ISR member of the leaderless a-0 reports about its log.
func (w *fullDiskWorld) reportedDoubt() logreport.Doubt {
	w.t.Helper()
	return (&doubtsWorld{world: w.world}).applyWithLogComparison(w.partitionState(None, everyReplica, []int32{1})).Doubt
}

func TestALogThatIsRemovedFromAFullDiskCausesADoubt(t *testing.T) {
	w := newFullDiskWorld(t)
	w.lead(everyReplica, []int32{1})
	require.NoError(t, w.produceAndWait(-1, batch(3, 100)).Err)
	w.fill()
	require.NoError(t, w.disk.RemoveAll("/a/a-0"))
	w.freeSpace()
	require.Equal(t, logreport.Suspect, w.reportedDoubt())
}

// The broker starts without the log, and can neither store its doubt nor create the log anew.
func TestADoubtOutlastsAFullDisk(t *testing.T) {
	for name, meanwhile := range map[string]func(*fullDiskWorld){
		"a request for other partitions": func(w *fullDiskWorld) { w.apply() },
		"a restart": func(w *fullDiskWorld) {
			w.close()
			w.open()
			(&doubtsWorld{world: w.world}).begin()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := &fullDiskWorld{disk: vfstest.NewCrashFS()}
			w.world = newWorldOn(t, w.disk, "/a")
			w.lead(everyReplica, []int32{1})
			require.NoError(t, w.produceAndWait(-1, batch(3, 100)).Err)
			w.close()
			require.NoError(t, w.disk.RemoveAll("/a/a-0"))
			w.open()
			w.m.cfg.OnReturn = func() { w.returns.Add(1) }
			w.disk.Inject(func(o vfstest.Op) error {
				if o.Kind == vfstest.OpWrite || o.Kind == vfstest.OpCreate {
					return syscall.ENOSPC
				}
				return nil
			})
			SaveDoubts(w.logs, Recorded{}, quiet())
			w.m.LoadDoubts(Recorded{})
			_, stored := w.m.NextGeneration()
			require.False(t, stored)
			require.ErrorIs(t, w.apply(w.partitionState(None, everyReplica, []int32{1}))[0].Err, kerr.KafkaStorageError)
			w.freeSpace()
			meanwhile(w)
			require.Equal(t, logreport.Suspect, w.reportedDoubt())
		})
	}
}

// The controller's request was on its way while the broker took a later role from ZooKeeper.
func TestAnOfflineReplicaDoesNotGoBackBehindARoleFromZooKeeper(t *testing.T) {
	w := newFullDiskWorld(t)
	w.follow(everyReplica)
	late := w.partitionState(2, everyReplica, everyReplica)
	w.m.TakeRoles([]LeaderAndISRPartition{w.partitionState(1, everyReplica, everyReplica)})
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
	w.fill()
	w.freeSpace()
	require.ErrorIs(t, w.apply(late)[0].Err, kerr.KafkaStorageError)
	w.follow(everyReplica)
	require.Zero(t, w.m.Counts().Offline)
}
