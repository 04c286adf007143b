package commitlog

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// requireChangeQueuesLog fails if step changes what a periodic task reads without queueing the log.
func requireChangeQueuesLog(t *testing.T, l *Log, step func()) {
	read := func() [14]any {
		return [...]any{
			l.StartOffset(), l.EndOffset(), l.HighWatermark(), l.LastStableOffset(), l.RecoveryPoint(),
			l.highWatermarkToCheckpoint(), l.recoveryPointToCheckpoint(),
			l.cleanerCheckpoint.Load(), l.Config(), l.segments.Load(), l.epochs.Load(), l.creationUnsynced.Load(), l.closed.Load(), l.Size(),
		}
	}
	l.parent.taskQueues.dequeue(retentionTask, 0)
	before := read()
	step()
	if after := read(); after != before {
		require.NotZero(t, l.queuedTasks.Load()&(1<<retentionTask), "changed from %v to %v", before, after)
	}
}

// idleRig is a test manager with a fake clock. Its periodic jobs run only when the test runs them.
type idleRig struct {
	*Driven
	t     *testing.T
	disk  *vfstest.CrashFS
	clock *clock
}

func newIdleRig(t *testing.T, c Config) *idleRig {
	r := &idleRig{t: t, disk: vfstest.NewCrashFS(), clock: newClock()}
	var err error
	r.Driven, err = OpenDriven(ManagerConfig{Dirs: []string{"/data"}, FS: r.disk, Default: c, Now: r.clock.now, Log: discardLogger()}, r.clock.now())
	require.NoError(t, err)
	return r
}

// advanceAndRunJobs advances the clock and runs every job a few times, so that no log is left
// queued.
func (r *idleRig) advanceAndRunJobs(d time.Duration) {
	r.clock.advance(d)
	for range 3 {
		r.dirs[0].flusher.work(false)
		for _, j := range r.jobs {
			j.run(r.clock.now())
		}
	}
}

// logWithSegments returns a log with the given number of sealed segments, each with one committed
// batch.
func (r *idleRig) logWithSegments(partition int32, segments int) *Log {
	l, err := r.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: partition}, topicref.TopicID{}, false)
	require.NoError(r.t, err)
	for range segments {
		produce(r.t, l, batchSpec{count: 2, size: 10, keys: true, ts: r.env.nowMs()})
		require.NoError(r.t, roll(l))
	}
	l.SetHighWatermark(l.EndOffset())
	r.advanceAndRunJobs(0)
	return l
}

func (r *idleRig) alter(change func(*Config)) {
	c := *r.Get(tp0).Config()
	change(&c)
	r.UpdateTopicConfigs(map[string]Config{"topic": c})
}

func (r *idleRig) nextLogToClean() *Log {
	l, _ := r.cleaner.choose(r.env.nowMs())
	if l != nil {
		l.cleaning.busy = false
	}
	return l
}

func TestIdleLogsAreNeitherVisitedNorWritten(t *testing.T) {
	c := smallConfig()
	c.CleanupCompact, c.MinCleanableDirtyRatio = true, 1
	r := newIdleRig(t, c)
	for p := range int32(20) {
		r.logWithSegments(p, int(p%3))
	}
	require.Nil(t, r.nextLogToClean())
	r.advanceAndRunJobs(time.Hour)
	calls := len(r.disk.History(0))
	r.advanceAndRunJobs(time.Hour)
	require.Len(t, r.disk.History(0), calls)

	busy := r.Get(tp0)
	produce(t, busy, batchSpec{keys: true, ts: r.env.nowMs()})
	for task := range taskCount {
		require.Equal(t, []*Log{busy}, busy.parent.taskQueues.dequeue(task, r.env.nowMs()), "task %d", task)
	}
}

func TestRetentionReachesAnIdleLog(t *testing.T) {
	week := 7 * 24 * time.Hour
	for name, event := range map[string]func(*idleRig){
		"time":            func(r *idleRig) { r.clock.advance(time.Millisecond) },
		"retention.ms":    func(r *idleRig) { r.alter(func(c *Config) { c.RetentionMs = 1000 }) },
		"retention.bytes": func(r *idleRig) { r.alter(func(c *Config) { c.RetentionBytes = 0 }) },
		"DeleteRecords": func(r *idleRig) {
			_, err := r.Get(tp0).AdvanceStartOffset(4, "test")
			require.NoError(r.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newIdleRig(t, smallConfig())
			l := r.logWithSegments(0, 2)
			r.advanceAndRunJobs(week)
			require.Equal(t, 3, l.Segments())
			event(r)
			r.advanceAndRunJobs(0)
			require.Equal(t, 1, l.Segments())
			r.advanceAndRunJobs(time.Second)
			require.NotContains(t, filesOf(t, l), fileformat.FileName(0, fileformat.LogSuffix)+fileformat.DeletedSuffix)
		})
	}
}

func TestRetentionRollsAnIdleLogOnceItsRecordsAreCommitted(t *testing.T) {
	r := newIdleRig(t, smallConfig())
	l := r.logWithSegments(0, 0)
	produce(t, l, batchSpec{ts: r.env.nowMs()})
	r.advanceAndRunJobs(30 * 24 * time.Hour)
	require.Zero(t, l.StartOffset())
	l.SetHighWatermark(1)
	r.advanceAndRunJobs(0)
	require.EqualValues(t, 1, l.active().Base)
	require.EqualValues(t, 1, l.StartOffset())
}

func TestFlushMsAndTheIndexSpillReachAnIdleLog(t *testing.T) {
	c := smallConfig()
	c.IndexInterval = 1
	r := newIdleRig(t, c)
	l := r.logWithSegments(0, 0)
	for range 3 {
		produce(t, l, batchSpec{ts: r.env.nowMs()})
	}
	r.advanceAndRunJobs(fileSweepInterval - time.Millisecond)
	require.Zero(t, l.active().Offsets.View.Load().OnDisk)
	r.advanceAndRunJobs(time.Millisecond)
	require.Equal(t, 2, l.active().Offsets.View.Load().OnDisk)

	r.alter(func(c *Config) { c.FlushMs = 60_000 })
	r.advanceAndRunJobs(30*time.Second - time.Millisecond)
	require.Zero(t, l.RecoveryPoint())
	r.advanceAndRunJobs(time.Millisecond)
	require.EqualValues(t, 3, l.RecoveryPoint())
}

func TestProducersOfAnIdleLogExpire(t *testing.T) {
	r := newIdleRig(t, smallConfig())
	l := r.logWithSegments(0, 0)
	for pid := range int64(3) {
		produce(t, l, batchSpec{pid: pid + 1, ts: r.env.nowMs()})
		r.advanceAndRunJobs(time.Hour)
	}
	r.advanceAndRunJobs(21*time.Hour - time.Millisecond)
	require.Len(t, l.ProducerStates(), 3)
	r.advanceAndRunJobs(time.Millisecond)
	require.Len(t, l.ProducerStates(), 2)
	r.advanceAndRunJobs(time.Hour)
	require.Len(t, l.ProducerStates(), 1)
	r.ExpireProducerIDs(time.Minute)
	r.advanceAndRunJobs(0)
	require.Empty(t, l.ProducerStates())

	require.NotNil(t, l.VerifyTransaction(9, 0, 0))
	r.advanceAndRunJobs(0)
	r.advanceAndRunJobs(time.Minute)
	require.Empty(t, l.mu.producers.Verifications)
}

func TestTheCleanerVisitsAnIdleLog(t *testing.T) {
	type change = func(*Config)
	for name, c := range map[string]struct {
		// before sets up the config, and after alters it so that the log has to be cleaned. If
		// after is nil, the clock advances by a millisecond instead.
		before, after change
	}{
		"min.compaction.lag.ms":     {before: func(c *Config) { c.MinCompactionLagMs = 1001 }},
		"max.compaction.lag.ms":     {before: func(c *Config) { c.MinCleanableDirtyRatio, c.MaxCompactionLagMs = 1, 1000 }},
		"cleanup.policy":            {func(c *Config) { c.CleanupCompact = false }, func(c *Config) { c.CleanupCompact = true }},
		"min.cleanable.dirty.ratio": {func(c *Config) { c.MinCleanableDirtyRatio = 1 }, func(c *Config) { c.MinCleanableDirtyRatio = 0.5 }},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := smallConfig()
			cfg.CleanupCompact = true
			c.before(&cfg)
			r := newIdleRig(t, cfg)
			l := r.logWithSegments(0, 2)
			require.Nil(t, r.nextLogToClean())
			r.clock.advance(time.Second)
			require.Nil(t, r.nextLogToClean())
			if c.after != nil {
				r.alter(c.after)
			} else {
				r.clock.advance(time.Millisecond)
			}
			require.Same(t, l, r.nextLogToClean())
			require.Same(t, l, r.nextLogToClean(), "it stays due until it is cleaned")
		})
	}
}

func TestTheDirtyRatioOfAnIdleLogIsReportedUntilItIsDeleted(t *testing.T) {
	c := smallConfig()
	c.CleanupCompact, c.MinCleanableDirtyRatio = true, 1
	r := newIdleRig(t, c)
	r.logWithSegments(0, 2)
	percent := func() int64 {
		require.Nil(t, r.nextLogToClean())
		health, _ := r.CleanerHealth()
		return health.MaxDirtyPercent
	}
	require.EqualValues(t, 100, percent())
	require.EqualValues(t, 100, percent())
	require.NoError(t, r.Delete(tp0))
	require.Zero(t, percent())
	require.Empty(t, r.cleaner.dirty)
}

func TestTasksThatNeverRunKeepNoDeletedLog(t *testing.T) {
	r := newIdleRig(t, smallConfig())
	taskQueues := &r.logWithSegments(0, 2).parent.taskQueues
	require.NotEmpty(t, taskQueues.tasks[retentionTask].timers)
	require.NoError(t, r.Delete(tp0))
	r.writeIdleIndexes()
	for task, w := range taskQueues.tasks {
		require.Empty(t, w.changed, "task %d", task)
		require.Empty(t, w.timers, "task %d", task)
	}
}

func TestPeriodicCheckpointsEqualTheLogs(t *testing.T) {
	r, rng := newIdleRig(t, smallConfig()), rand.New(rand.NewPCG(1, 1))
	for step := range 600 {
		l, err := r.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: rng.Int32N(5)}, topicref.TopicID{}, false)
		require.NoError(t, err)
		switch within := l.StartOffset() + rng.Int64N(l.EndOffset()-l.StartOffset()+1); rng.IntN(14) {
		case 0:
			err = r.Delete(l.tp)
		case 1:
			err = l.TruncateTo(within)
		case 2:
			err = l.TruncateFullyAndStartAt(within, noOffset)
		case 3:
			_, err = l.AdvanceStartOffset(min(within, l.HighWatermark()), "test")
		case 4:
			err = roll(l)
		case 5, 6:
			err = l.Flush()
		case 7, 8, 9:
			l.SetHighWatermark(within)
		default:
			produce(t, l, batchSpec{ts: r.env.nowMs()})
		}
		require.NoError(t, err)
		if rng.IntN(2) == 0 {
			continue
		}
		for _, f := range []offsetFile{highWatermarks, recoveryPoints, startOffsets} {
			r.updateAllOffsets(f)
			want := map[topicref.TopicPartition]int64{}
			for _, l := range r.All() {
				if offset, listed := f.value(l); listed {
					want[l.tp] = offset
				}
			}
			got, err := readOffsetCheckpoint(r.disk, "/data", f.name)
			require.NoError(t, err)
			require.Equal(t, want, got, "%s after step %d", f.name, step)
		}
		r.advanceAndRunJobs(0)
	}
}
