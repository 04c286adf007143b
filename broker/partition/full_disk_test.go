package partition

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/diskspace"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
)

// lowOnSpace is a volume of 64 GiB with the given number of bytes free.
type lowOnSpace struct {
	vfs.FS
	free int64
}

func (v lowOnSpace) Space(string) (total, usable int64, err error) { return 64 << 30, v.free, nil }

func (w *world) leaveFree(bytes int64) {
	w.m.cfg.Space = diskspace.New(diskspace.Config{
		Limits: diskspace.Limits{MinFree: 100 << 20}, FS: lowOnSpace{w.fs, bytes}, Dirs: []string{w.dir}, Log: quiet(),
	})
}

func TestH46AFullLeaderResignsOnlyForAFollowerWithSpaceAndAllRecords(t *testing.T) {
	w, all := newWorld(t), []int32{1, 2, 3}
	w.lead(all, all)
	require.NoError(t, w.produceAndWait(1, batch(5, 100)).Err)
	w.leaveFree(90 << 20)
	require.ErrorIs(t, w.produceAndWait(1, batch(5, 100)).Err, kerr.KafkaStorageError)
	require.Equal(t, map[int32][]topicref.TopicPartition{2: {topicA}, 3: {topicA}}, w.m.FullLeaders())
	p := w.m.lookup(topicA)
	thirdHasSpace := map[int32]diskspace.Peer{3: withSpace()}
	w.m.ResignFullLeaders(thirdHasSpace)
	require.Equal(t, all, p.Status().ISR, "broker 3 lacks records that were acknowledged")
	w.fetchAsFollower(2, 5)
	w.fetchAsFollower(3, 5)
	w.m.ResignFullLeaders(nil)
	require.False(t, w.m.awaitsLeaderAndISR(topicA), "all are full")

	w.m.ResignFullLeaders(thirdHasSpace)
	require.Eventually(t, func() bool { return slices.Equal([]int32{1, 3}, p.Status().ISR) }, time.Minute, time.Millisecond,
		"the controller would elect broker 2")
	w.m.ResignFullLeaders(thirdHasSpace)
	require.True(t, w.m.awaitsLeaderAndISR(topicA))
}

func TestH46AFullFollowerAppliesTheLogStartOffsetAndLeavesTheISR(t *testing.T) {
	w, both := newWorld(t), []int32{1, 2}
	w.follow(both)
	p := w.m.lookup(topicA)
	w.leaveFree(90 << 20)
	_, err := p.AppendFetched(Fetched{LeaderEpoch: w.epoch, Records: batch(5, 100)})
	require.NoError(t, err, "replication outlasts produce requests")

	w.leaveFree(70 << 20)
	s, err := p.AppendFetched(Fetched{LeaderEpoch: w.epoch, Offset: 5, Records: batch(5, 100), HighWatermark: 5, LogStartOffset: 3})
	require.ErrorIs(t, err, diskspace.ErrFull)
	require.Equal(t, [3]int64{3, 5, 5}, [3]int64{s.Start, s.HighWatermark, s.End})
	require.Eventually(t, func() bool { return w.m.awaitsLeaderAndISR(topicA) }, time.Minute, time.Millisecond)
	require.ErrorIs(t, w.apply(w.partitionState(2, both, both))[0].Err, kerr.KafkaStorageError)
	require.NoError(t, w.apply(w.partitionState(2, both, []int32{2}))[0].Err)
}

func TestAReplicaAsksAgainIfTheControllerLeavesItOut(t *testing.T) {
	var asked atomic.Int32
	w := newWorld(t)
	w.m.cfg.OnReturn = func() { asked.Add(1) }
	w.follow([]int32{1, 2})
	w.m.requests.Lock()
	w.m.resignForSpace(w.m.All(), "%s: %s")
	w.m.requests.Unlock()
	require.NotNil(t, w.m.repeatRequestAt.Swap(&time.Time{}))
	require.Eventually(t, func() bool { return asked.Load() == 2 }, time.Minute, time.Millisecond)
	require.Nil(t, w.m.repeatRequestAt.Load(), "a replica that is no longer assigned would ask for ever")
}

func TestH46AMoveWaitsUntilTheWholeLogFitsItsTarget(t *testing.T) {
	w := newFullDiskWorld(t)
	require.NoError(t, w.logs.PreferDir(topicA, "/a"))
	w.lead([]int32{1}, []int32{1})
	for range 20 {
		require.NoError(t, w.produceAndWait(1, batch(10, 1000)).Err)
	}
	p := w.m.lookup(topicA)
	leaveSpare := func(bytes int64) {
		w.m.cfg.Space = diskspace.New(diskspace.Config{
			Limits: diskspace.Limits{MinFree: 20_000}, FS: lowOnSpace{w.fs, 30_000 + bytes}, Dirs: []string{"/b"}, Log: quiet(),
		})
	}
	leaveSpare(p.Log().Size() - 1)
	require.NoError(t, w.m.AlterLogDirs([]LogDirChange{{topicA, "/b"}})[0].Err)
	copied, _, err := p.Move(1000)
	require.ErrorIs(t, err, diskspace.ErrFull)
	require.Zero(t, copied)
	require.False(t, w.m.cfg.Space.Full("/b"))

	leaveSpare(2 * p.Log().Size())
	for done := false; !done; {
		_, done, err = p.Move(1000)
		require.NoError(t, err)
	}
	require.Equal(t, "/b", p.Log().ParentDir())
}

// fillDisk makes /a refuse the records of producers, and leaves space for replication.
func (w *drivenWorld) fillDisk() { w.leaveFree(90 << 20) }

// withSpace is the response of a broker that has space for a-0.
func withSpace() diskspace.Peer {
	return diskspace.PeerOf(&kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{
		Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "a", Partitions: make([]kmsg.DescribeLogDirsResponseDirTopicPartition, 1)}},
	}}})
}

func TestH46ACoordinatorStillWritesToAFullDisk(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.fillDisk()
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 10)).Err, diskspace.ErrFull)
	require.NoError(t, responseNow(t, w.produceWith(func(r *ProduceRequest) { r.Origin = commitlog.Coordinator })).Err)
}

func TestH46AllLeadersOfADiskThatFillsLookForASuccessorButLaterOnesOnlyAfterAWrite(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, []int32{1, 2})
	w.fillDisk()
	looking := map[int32][]topicref.TopicPartition{2: {topicA}}
	for range 2 {
		require.Equal(t, looking, w.m.FullLeaders())
	}
	w.follow(everyReplica)
	require.Empty(t, w.m.FullLeaders())
	w.lead(everyReplica, []int32{1, 2})
	require.Empty(t, w.m.FullLeaders())
	require.Error(t, w.produceAndWait(1, batch(1, 10)).Err)
	require.Equal(t, looking, w.m.FullLeaders())
	w.leaveFree(1 << 30)
	require.Empty(t, w.m.FullLeaders())
}

func TestH46WhichFullLeadersDoNotResign(t *testing.T) {
	resigns := func(meanwhile func(*drivenWorld)) bool {
		w := newDrivenWorld(t)
		w.lead(everyReplica, []int32{1, 2})
		w.fetchAsFollower(2, 0)
		w.fillDisk()
		w.m.FullLeaders()
		meanwhile(w)
		w.forgetCalls()
		w.m.ResignFullLeaders(map[int32]diskspace.Peer{2: withSpace()})
		if w.requests > 0 {
			assert.Equal(t, []Role{{TP: topicA, LeaderEpoch: 1, Stopped: true}}, w.roles)
		}
		return w.requests > 0
	}
	require.True(t, resigns(func(*drivenWorld) {}))
	for name, meanwhile := range map[string]func(*drivenWorld){
		"space was freed":       func(w *drivenWorld) { w.leaveFree(1 << 30) },
		"the broker stops":      func(w *drivenWorld) { w.m.BeginShutdown() },
		"the broker has closed": func(w *drivenWorld) { w.m.Close() },
		"it is offline":         func(w *drivenWorld) { w.m.markOffline(w.replica()) },
		"its directory failed": func(w *drivenWorld) {
			w.failWrites("/a", errDiskFailure)
			require.Error(t, w.log().TruncateFullyAndStartAt(5, None))
		},
		"a role change hangs": func(w *drivenWorld) {
			w.hangRoleChanges()
			w.lead(everyReplica, []int32{1, 2})
		},
	} {
		assert.False(t, resigns(meanwhile), name)
	}
}

func TestH46WhichFullFollowersStayInTheISR(t *testing.T) {
	leaves := func(leadersHighWatermark int64, meanwhile func(*drivenWorld)) bool {
		w := newDrivenWorld(t)
		w.follow(everyReplica)
		w.leaveFree(70 << 20)
		_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: w.epoch, Records: batch(5, 100), HighWatermark: leadersHighWatermark})
		require.ErrorIs(t, err, diskspace.ErrFull)
		meanwhile(w)
		w.driven.ReviewISRs()
		return w.replica() == nil
	}
	assert.True(t, leaves(0, func(*drivenWorld) {}))
	assert.False(t, leaves(5, func(*drivenWorld) {}), "the leader does not wait for it")
	assert.False(t, leaves(0, func(w *drivenWorld) { w.lead(everyReplica, everyReplica) }), "it leads by now")
	assert.False(t, leaves(0, func(w *drivenWorld) { w.m.BeginShutdown() }), "the broker stops")
}

func TestH46EveryLeaderThatRefusesAWriteLooksForASuccessor(t *testing.T) {
	w := newDrivenWorld(t)
	second := topicref.TopicPartition{Topic: "a", Partition: 1}
	require.NoError(t, w.logs.PreferDir(second, "/a"))
	w.lead(everyReplica, []int32{1, 2})
	w.leadAlso(1, 1, 2)
	w.fillDisk()
	for range 2 {
		require.Equal(t, map[int32][]topicref.TopicPartition{2: {topicA, second}}, w.m.FullLeaders())
	}
}

func TestH46ALeaderResignsBlindlyOnceEachTimeItsDiskIsFull(t *testing.T) {
	w := newDrivenWorld(t)
	resigns := func() bool {
		resign, _ := w.m.full.roles.Resign(topicA, []diskspace.Follower{{ID: 2, Space: diskspace.Undisclosed, CaughtUp: true}})
		return resign
	}
	w.fillDisk()
	require.True(t, resigns())
	w.m.FullLeaders()
	require.False(t, resigns())
	w.leaveFree(1 << 30)
	w.m.FullLeaders()
	require.True(t, resigns())
}

func TestH46ABatchThatIsTooLargeDoesNotMakeADiskFull(t *testing.T) {
	w := newDrivenWorld(t)
	w.configure(func(c *commitlog.Config) { c.MaxMessageBytes = 1000 })
	w.lead(everyReplica, everyReplica)
	w.leaveFree(101 << 20)
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 2<<20)).Err, kerr.MessageTooLarge)
	require.False(t, w.m.LogDirs()[0].Full)
	w.fillDisk()
	require.True(t, w.m.LogDirs()[0].Full)
}
