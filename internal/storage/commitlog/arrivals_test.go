package commitlog

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

const (
	day   = 24 * time.Hour
	month = 30 * day
)

// timedLog is a log on a broker whose clock can be wrong. Producers expire after a day.
type timedLog struct {
	*Log
	t           *testing.T
	m           *Driven
	cfg         ManagerConfig
	disk        *vfstest.CrashFS
	right       *clock
	ahead       time.Duration
	filling     bool
	usedPercent int64
	fullDirs
}

func (x *timedLog) Filling(string) bool { return x.filling }

// timedDisk is a timedLog's disk, which is as full as the test says.
type timedDisk struct {
	*vfstest.CrashFS
	usedPercent *int64
}

func (d timedDisk) Space(string) (total, usable int64, err error) {
	return 100 << 30, (100 - *d.usedPercent) << 30, nil
}

func newTimedLog(t *testing.T, c Config, right *clock) *timedLog {
	x := &timedLog{t: t, right: right, disk: vfstest.NewCrashFS()}
	x.cfg = withoutPeriodicJobs(ManagerConfig{Dirs: []string{"/a", "/b"}, Default: c, ProducerIDExpiration: day, DiskSpace: x}, right)
	x.cfg.Now = func() time.Time { return right.now().Add(x.ahead) }
	x.start()
	x.compareClocks()
	return x
}

func (x *timedLog) start() {
	started := x.right.now()
	x.disk.SetClock(x.cfg.Now)
	x.cfg.FS, x.cfg.Clock = timedDisk{x.disk, &x.usedPercent}, clusterclock.New(func() time.Duration { return x.right.now().Sub(started) })
	var err error
	x.m, err = OpenDriven(x.cfg, x.right.now())
	require.NoError(x.t, err)
	x.Log, err = x.m.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(x.t, err)
	x.SetHighWatermark(x.EndOffset())
}

func (x *timedLog) restart() {
	require.NoError(x.t, x.m.Close())
	x.start()
}

// crash starts the broker again on what a crash leaves of the first ops operations of its disk.
func (x *timedLog) crash(ops int, a vfstest.Adversary, seed uint64) {
	x.disk = x.disk.Image(ops, a, seed)
	x.start()
	x.compareClocks()
}

// compareClocks gets the responses of two brokers whose clocks are right.
func (x *timedLog) compareClocks() {
	r := clusterclock.Response{Ms: x.right.now().UnixMilli(), HasTime: true}
	x.cfg.Clock.Record(x.cfg.Now().UnixMilli(), map[int32]clusterclock.Response{2: r, 3: r})
}

func (x *timedLog) write(age time.Duration, pid int64) AppendInfo {
	info := produce(x.t, x.Log, batchSpec{ts: x.right.now().Add(-age).UnixMilli(), size: 100, keys: true, pid: pid})
	x.SetHighWatermark(x.EndOffset())
	return info
}

// startAfter lets time pass, runs the periodic checks, and returns the log start offset.
func (x *timedLog) startAfter(d time.Duration) int64 {
	x.right.advance(d)
	x.m.freeSpace(x.cfg.Now())
	x.m.dirSet.applyRetention(x.cfg.Now())
	x.m.dirSet.expireProducers(x.cfg.Now())
	return x.StartOffset()
}

func (x *timedLog) copyFrom(leader *timedLog) {
	for x.EndOffset() < leader.EndOffset() {
		r, err := leader.Read(x.EndOffset(), ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: leader.EndOffset()})
		require.NoError(x.t, err)
		data, err := r.Range.ReadAll()
		require.NoError(x.t, err)
		r.Range.Release()
		_, err = x.AppendFetched(data, r.ArrivedMs())
		require.NoError(x.t, err)
	}
	x.SetHighWatermark(x.EndOffset())
}

func TestAClockThatIsAheadDeletesNothing(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(0, 7)
	x.ahead = month
	assert.Zero(t, x.startAfter(time.Minute), "after a jump")
	x.restart()
	assert.Zero(t, x.startAfter(time.Minute), "before another broker has responded")
	x.compareClocks()
	assert.Zero(t, x.startAfter(23*time.Hour))
	assert.Len(t, x.ProducerStates(), 1)
	assert.Equal(t, cleanup.Clock, x.m.ExplainCleanup(CleanupQuery{})[0].Reason)
	assert.EqualValues(t, 1, x.startAfter(time.Hour), "retention goes on by the majority's clock")
	assert.Empty(t, x.ProducerStates())
}

func TestRetentionBytesDoesNotWaitForTheClock(t *testing.T) {
	c := deletingConfig()
	c.RetentionBytes = 1
	x := newTimedLog(t, c, newClock())
	x.write(0, 0)
	require.NoError(t, x.Roll())
	x.write(0, 0)
	x.restart()
	assert.EqualValues(t, 1, x.startAfter(0))
}

func TestTimestampsOfAClockThatIsBehindExpireNoEarlier(t *testing.T) {
	c, right := deletingConfig(), newClock()
	c.LogAppendTime = true
	leader, follower := newTimedLog(t, c, right), newTimedLog(t, c, right)
	leader.ahead = -month
	leader.write(0, 0)
	follower.copyFrom(leader)
	assert.Zero(t, follower.startAfter(23*time.Hour))
	assert.EqualValues(t, 1, follower.startAfter(2*time.Hour))
}

func TestAWrongClockRemovesNoTombstoneEarly(t *testing.T) {
	for _, ahead := range []time.Duration{month, -month} {
		c := compactingConfig()
		c.DeleteRetentionMs, c.MinCleanableDirtyRatio = dayMs, 0
		x := newTimedLog(t, c, newClock())
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(x.right.now().UnixMilli(), []byte("deleted"), nil)
		tombstone, err := b.Build()
		require.NoError(t, err)
		_, err = x.AppendAsLeader(tombstone, 0, AppendOptions{RequireV2: true})
		require.NoError(t, err)
		firstAfterCleaning := func() int64 {
			x.compareClocks()
			x.write(0, 0)
			require.NoError(t, x.Roll())
			require.True(t, x.m.cleanOnce())
			return readAll(t, x.Log, 0, x.EndOffset())[0].Offset
		}
		x.ahead = ahead
		assert.Zero(t, firstAfterCleaning())
		assert.Zero(t, firstAfterCleaning())
		x.ahead = 0
		assert.Zero(t, firstAfterCleaning())
		x.right.advance(day)
		assert.Positive(t, firstAfterCleaning())
	}
}

func TestRetentionCountsFromTheArrivalOfLateRecords(t *testing.T) {
	c := deletingConfig()
	c.SegmentBytes = 200 // one batch
	for name, event := range map[string]func(*timedLog){
		"nothing":   func(*timedLog) {},
		"a restart": (*timedLog).restart,
		"a crash":   func(x *timedLog) { x.crash(x.disk.Ops(), vfstest.Everything, 0) },
		"an undelete": func(x *timedLog) {
			require.NoError(t, x.m.Keep(tp0, 1, dayMs, true))
			require.NoError(t, x.m.Restore(topicref.TopicID{}, 1, tp0.Topic, []int32{tp0.Partition}))
			x.Log = x.m.Get(tp0)
		},
		"a truncation": func(x *timedLog) {
			x.write(month, 0)
			require.NoError(t, x.TruncateTo(2))
		},
		"a copy to another broker": func(x *timedLog) {
			other := newTimedLog(t, c, x.right)
			other.copyFrom(x)
			x.Log, x.m, x.cfg = other.Log, other.m, other.cfg
		},
		"a new copy on a broker whose clock is ahead": func(x *timedLog) {
			other := newTimedLog(t, c, x.right)
			other.ahead = month
			recopy, err := other.m.BeginRecopy(other.Log, 0)
			require.NoError(t, err)
			other.Log = recopy.Log()
			other.copyFrom(x)
			finishRecopy(t, recopy)
			assert.Zero(t, other.startAfter(0))
			other.ahead = 0
			other.restart()
			x.Log, x.m, x.cfg = other.Log, other.m, other.cfg
		},
		"a move to another directory": func(x *timedLog) {
			x.m.mu.prefer[tp0] = map[string]string{"/a": "/b", "/b": "/a"}[x.ParentDir()]
			future, err := x.m.GetOrCreate(tp0, topicref.TopicID{}, true)
			require.NoError(t, err)
			for future.EndOffset() < x.EndOffset() {
				_, err = future.CopyFrom(x.Log, 1<<20)
				require.NoError(t, err)
			}
			x.Log, err = x.m.PromoteFuture(tp0)
			require.NoError(t, err)
		},
	} {
		x := newTimedLog(t, c, newClock())
		x.write(50*365*day, 0)
		x.right.advance(6 * time.Hour)
		x.write(month, 0)
		assert.Zero(t, x.startAfter(6*time.Hour), name)
		event(x)
		x.compareClocks()
		assert.Equal(t, cleanup.WithinRetention, x.m.ExplainCleanup(CleanupQuery{})[0].Reason, name)
		assert.Zero(t, x.startAfter(11*time.Hour), name)
		assert.EqualValues(t, 1, x.startAfter(2*time.Hour), name)
		assert.EqualValues(t, 2, x.startAfter(6*time.Hour), name)
	}
}

func TestCurrentRecordsHaveNoArrivalTimes(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(59*time.Second, 0)
	x.write(-month, 0)
	_, err := x.disk.Stat(filepath.Join(x.Dir(), fileformat.ArrivalsFile))
	assert.Error(t, err)
	assert.Nil(t, x.arrivals.Load())
}

func TestAReplayWritesItsArrivalTimesSeldomAndLosesNone(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(month, 0)
	require.NoError(t, x.Flush())
	path := filepath.Join(x.Dir(), fileformat.ArrivalsFile)
	first, err := logdir.ReadFile(x.disk, path, logdir.MaxSmallFile)
	require.NoError(t, err)
	for range 10 {
		x.right.advance(time.Minute)
		require.NoError(t, x.Roll())
		x.write(month, 0)
		require.NoError(t, x.Flush())
	}
	last, err := logdir.ReadFile(x.disk, path, logdir.MaxSmallFile)
	require.NoError(t, err)
	assert.Equal(t, first, last)
	x.restart()
	x.compareClocks()
	assert.Zero(t, x.startAfter(0))
	assert.Zero(t, x.startAfter(day-time.Second))
	assert.EqualValues(t, 11, x.startAfter(2*time.Second))
}

func TestDamagedArrivalTimesAreReplacedByTheFilesTimes(t *testing.T) {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(month, 0)
	require.NoError(t, x.m.Close())
	require.NoError(t, x.disk.SetModified(x.segmentPath(0, fileformat.LogSuffix), x.right.now()))
	require.NoError(t, logdir.ReplaceFile(x.disk, x.Dir(), fileformat.ArrivalsFile, []byte("damaged")))
	x.start()
	x.compareClocks()
	assert.Zero(t, x.startAfter(23*time.Hour))
	assert.EqualValues(t, 1, x.startAfter(2*time.Hour))
}

func TestArrivalTimesOfAClockThatWasAheadDoNotStopRetention(t *testing.T) {
	right := newClock()
	leader, follower := newTimedLog(t, deletingConfig(), right), newTimedLog(t, deletingConfig(), right)
	leader.ahead = month
	leader.write(0, 0)
	follower.copyFrom(leader)
	assert.Zero(t, follower.startAfter(0))
	follower.restart()
	follower.compareClocks()
	assert.EqualValues(t, 1, follower.startAfter(25*time.Hour))
}

func TestWhenOnlyTimestampsCount(t *testing.T) {
	for name, event := range map[string]func(*timedLog){
		"by config":      func(x *timedLog) { x.m.CountFromArrival(false) },
		"a filling disk": func(x *timedLog) { x.filling, x.usedPercent = true, 96 },
		"a full disk":    func(x *timedLog) { x.fullDirs = fullDirs{x.ParentDir(): true} },
	} {
		x := newTimedLog(t, deletingConfig(), newClock())
		x.write(month, 0)
		require.NoError(t, x.Roll())
		x.write(time.Hour, 0)
		assert.Zero(t, x.startAfter(time.Minute), name)
		event(x)
		assert.EqualValues(t, 1, x.startAfter(time.Second), name)
	}
}

func TestAProducerWithOldTimestampsStaysIdempotentForAsLongAsOthers(t *testing.T) {
	c, right := deletingConfig(), newClock()
	c.RetentionMs = -1
	leader, follower := newTimedLog(t, c, right), newTimedLog(t, c, right)
	leader.write(0, 0)
	leader.write(2*day, 7)
	follower.copyFrom(leader)
	right.advance(23 * time.Hour)
	leader.write(2*day, 8) // in the same segment
	follower.copyFrom(leader)
	follower.restart()
	follower.compareClocks()
	for _, x := range []*timedLog{leader, follower} {
		x.startAfter(0)
		assert.True(t, x.write(2*day, 7).Duplicate)
	}
	right.advance(2 * time.Hour)
	for _, x := range []*timedLog{leader, follower} {
		x.startAfter(0)
		require.Len(t, x.ProducerStates(), 1)
		assert.EqualValues(t, 8, x.ProducerStates()[0].ProducerID)
	}
}

func TestALateProducerIsKnownAfterARestartFromRemoteStorage(t *testing.T) {
	c, right := deletingConfig(), newClock()
	c.Tiered = true
	leader, follower := newTimedLog(t, c, right), newTimedLog(t, c, right)
	leader.write(month, 7)
	require.NoError(t, leader.Roll())
	u := openUpload(t, leader.Log, 0)
	assert.Equal(t, right.now().UnixMilli(), u.ArrivedMs)
	require.NoError(t, follower.RestartFromRemote(1, 0, u.EpochCheckpoint, u.ProducerSnapshot))
	follower.write(0, 0)
	follower.restart()
	follower.compareClocks()
	assert.Zero(t, follower.TierFacts().Active.ArrivedMs)
	follower.startAfter(23 * time.Hour)
	assert.Len(t, follower.ProducerStates(), 1)
	follower.startAfter(2 * time.Hour)
	assert.Empty(t, follower.ProducerStates())
}

func TestALateSegmentRollsAfterSegmentMs(t *testing.T) {
	c := deletingConfig()
	c.SegmentMs = hourMs
	x := newTimedLog(t, c, newClock())
	for _, segments := range []int{1, 1, 2} {
		produce(t, x.Log, batchSpec{ts: x.right.now().Unix()})
		assert.Equal(t, segments, x.Segments())
		x.right.advance(40 * time.Minute)
		x.restart()
	}
}

func TestMinCompactionLagCountsFromTheArrival(t *testing.T) {
	c := compactingConfig()
	c.MinCompactionLagMs = hourMs
	x := newTimedLog(t, c, newClock())
	x.write(month, 0)
	x.write(month, 0)
	require.NoError(t, x.Roll())
	assert.False(t, x.m.cleanOnce())
	x.right.advance(61 * time.Minute)
	assert.True(t, x.m.cleanOnce())
}

func TestMaxCompactionLagHoldsForAnIdlePartition(t *testing.T) {
	for _, age := range []time.Duration{0, month} {
		c := compactingConfig()
		c.MaxCompactionLagMs = hourMs
		x := newTimedLog(t, c, newClock())
		x.write(age, 0)
		x.write(age, 0)
		x.startAfter(59 * time.Minute)
		assert.False(t, x.m.cleanOnce())
		x.startAfter(2 * time.Minute)
		assert.True(t, x.m.cleanOnce())
		assert.Len(t, readAll(t, x.Log, 0, 2), 1)
		x.startAfter(day)
		assert.Equal(t, 2, x.Segments(), "an empty segment is not rolled")
	}
}

func TestCompactionKeepsTheLastBatchOfTheLog(t *testing.T) {
	c := compactingConfig()
	c.CleanupCompact = false
	x := newTimedLog(t, c, newClock())
	x.write(0, 0)
	produce(t, x.Log, batchSpec{ts: x.right.now().UnixMilli()}) // without a key
	x.SetHighWatermark(2)
	x.SetConfig(compactingConfig())
	require.NoError(t, x.Roll())
	require.True(t, x.m.cleanOnce())
	batches := allBatches(t, x.Log)
	require.Len(t, batches, 2)
	assert.Zero(t, batches[1].Count())
	assert.Equal(t, x.EndOffset(), batches[1].NextOffset())
}
