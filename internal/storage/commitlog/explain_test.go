package commitlog

import (
	"io/fs"
	"math"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/record"
)

const (
	hourMs = int64(time.Hour / time.Millisecond)
	dayMs  = 24 * hourMs
	// severalChecks is longer than overdueChecks of a test's manager.
	severalChecks = 4 * time.Hour
)

// explainedLog is a log whose background work only the test runs.
type explainedLog struct {
	*Log
	t     *testing.T
	m     *Driven
	disk  vfs.FS
	clock *clock
}

func newExplainedLog(t *testing.T, c Config) *explainedLog {
	x := &explainedLog{t: t, disk: vfstest.NewCrashFS(), clock: newClock()}
	x.open(c, 1)
	return x
}

func (x *explainedLog) open(c Config, cleanerThreads int) {
	cfg := ManagerConfig{Dirs: []string{"/data"}, FS: x.disk, Default: c, Cleaner: CleanerConfig{Threads: cleanerThreads}}
	var err error
	x.m, err = OpenDriven(withoutPeriodicJobs(cfg, x.clock), x.clock.now())
	require.NoError(x.t, err)
	x.Log, err = x.m.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(x.t, err)
}

func (x *explainedLog) restart(cleanerThreads int) {
	c := *x.Config()
	require.NoError(x.t, x.m.Close())
	x.open(c, cleanerThreads)
}

func (x *explainedLog) nowMs() int64 { return x.clock.now().UnixMilli() }

// write appends and commits a record with the same key for each distance from now.
func (x *explainedLog) write(aheadMs ...int64) (last AppendInfo) {
	for _, ms := range aheadMs {
		last = produce(x.t, x.Log, batchSpec{ts: x.nowMs() + ms, size: 100, keys: true})
	}
	x.SetHighWatermark(x.EndOffset())
	return last
}

func (x *explainedLog) closeSegment(aheadMs ...int64) {
	x.write(aheadMs...)
	require.NoError(x.t, x.Roll())
}

func (x *explainedLog) change(edit func(*Config)) {
	c := *x.Config()
	edit(&c)
	x.SetConfig(c)
}

func (x *explainedLog) requireWait(reason cleanup.Reason, overdue bool) cleanup.Wait {
	x.t.Helper()
	all := x.m.ExplainCleanup(CleanupQuery{})
	require.Len(x.t, all, 1)
	require.Equal(x.t, reason, all[0].Reason, "%+v", all[0])
	require.Equal(x.t, overdue, all[0].Overdue, "%+v", all[0])
	if !overdue {
		require.Empty(x.t, x.m.ExplainCleanup(CleanupQuery{OnlyOverdue: true}))
		return all[0]
	}
	require.Positive(x.t, all[0].Bytes)
	require.Equal(x.t, all, x.m.ExplainCleanup(CleanupQuery{OnlyOverdue: true}))
	return all[0]
}

// shrinks runs retention and the cleaner once.
func (x *explainedLog) shrinks() bool {
	before := x.Size()
	require.NoError(x.t, x.applyRetention(x.nowMs()))
	if x.m.cfg.Cleaner.Threads > 0 {
		x.m.cleanOnce()
	}
	return x.Size() < before
}

func deletingConfig() Config {
	c := smallConfig()
	c.RetentionMs, c.SegmentMs = dayMs, never
	return c
}

func compactingConfig() Config {
	c := compactedConfig()
	c.SegmentMs = never
	return c
}

func TestEachReasonHoldsUntilItsRemedy(t *testing.T) {
	expired := func(x *explainedLog) {
		x.closeSegment(-2*dayMs, -2*dayMs)
		x.write(0)
	}
	dirty := func(x *explainedLog) {
		x.closeSegment(0, 0, 0)
		x.write(0)
	}
	set := func(edit func(*Config)) func(*explainedLog) { return func(x *explainedLog) { x.change(edit) } }
	steps := func(all ...func(*explainedLog)) func(*explainedLog) {
		return func(x *explainedLog) {
			for _, step := range all {
				step(x)
			}
		}
	}
	aDayPasses := func(x *explainedLog) { x.clock.advance(24 * time.Hour) }
	tiered := set(func(c *Config) { c.Tiered = true })
	upload := func(x *explainedLog) { x.SetRemoteEnd(x.TierFacts(), x.active().Base) }
	begin := func(x *explainedLog) {
		produce(x.t, x.Log, batchSpec{ts: x.nowMs() - 2*dayMs, pid: 7, txn: true, keys: true})
	}
	commit := func(x *explainedLog) {
		marker := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Commit}, 7, 0, x.nowMs())
		_, err := x.AppendAsLeader(marker, 0, AppendOptions{Origin: Coordinator})
		require.NoError(x.t, err)
		x.write()
	}
	uncommitted := func(x *explainedLog) {
		for range 3 {
			produce(x.t, x.Log, batchSpec{ts: x.nowMs() - 2*dayMs, size: 100, keys: true})
		}
		require.NoError(x.t, x.Roll())
	}
	drill := func(on bool) func(*explainedLog) {
		freeze := map[bool]Freeze{true: Frozen, false: Unfrozen}[on]
		return func(x *explainedLog) { x.Log.ChangePolicy(func(p *Policy) { p.Freeze = freeze }) }
	}
	restart := func(x *explainedLog) { x.restart(1) }
	current := func(x *explainedLog) { x.write(0) }
	compacted := func(x *explainedLog) {
		produce(x.t, x.Log, batchSpec{ts: x.nowMs(), size: 1000, keys: true})
		x.closeSegment()
		require.True(x.t, x.m.cleanOnce())
	}

	for name, c := range map[string]struct {
		compacted     bool
		stage, remedy func(*explainedLog)
		reason        cleanup.Reason
		warns         bool
	}{
		"a quiet topic":  {stage: func(x *explainedLog) { x.write(0) }, reason: cleanup.ActiveSegment, remedy: aDayPasses},
		"a long segment": {stage: func(x *explainedLog) { x.write(-9*dayMs, 0) }, reason: cleanup.ActiveSegment, remedy: aDayPasses},
		"a segment that is longer than the retention": {
			stage: current, reason: cleanup.ActiveSegment,
			remedy: steps(set(func(c *Config) { c.SegmentMs = hourMs }), current, func(x *explainedLog) { x.clock.advance(21 * time.Hour) }),
		},
		"a long retention":     {stage: dirty, reason: cleanup.WithinRetention, remedy: set(func(c *Config) { c.RetentionMs = hourMs })},
		"a backfill":           {stage: steps(dirty, func(x *explainedLog) { x.closeSegment(-9 * dayMs) }, expired), reason: cleanup.WithinRetention, remedy: aDayPasses},
		"no limit":             {stage: steps(set(func(c *Config) { c.RetentionMs = -1 }), expired), reason: cleanup.Unlimited, remedy: set(func(c *Config) { c.RetentionMs = dayMs })},
		"a size limit":         {stage: steps(set(func(c *Config) { c.RetentionMs, c.RetentionBytes = -1, 9000 }), expired), reason: cleanup.WithinRetention, remedy: set(func(c *Config) { c.RetentionBytes = 1 })},
		"a drill":              {stage: steps(expired, drill(true)), reason: cleanup.Drill, remedy: drill(false)},
		"no replication":       {stage: uncommitted, reason: cleanup.Uncommitted, warns: true, remedy: func(x *explainedLog) { x.write() }},
		"no upload":            {stage: steps(tiered, expired), reason: cleanup.Upload, warns: true, remedy: upload},
		"a tiered transaction": {stage: steps(tiered, begin, expired), reason: cleanup.OpenTransaction, warns: true, remedy: steps(commit, upload)},
		"uploads are off": {
			stage: steps(tiered, set(func(c *Config) { c.CopyDisabled = true }), expired), reason: cleanup.UploadsDisabled,
			remedy: steps(set(func(c *Config) { c.CopyDisabled = false }), upload),
		},
		"no uploads and a record from the future": {
			stage:  steps(tiered, set(func(c *Config) { c.CopyDisabled = true }), func(x *explainedLog) { x.closeSegment(200 * dayMs) }, expired),
			reason: cleanup.FutureTimestamp, warns: true,
			remedy: func(x *explainedLog) { _, _ = x.AdvanceStartOffset(3, "as advised") },
		},
		"a mirror with a record from the future": {
			stage: func(x *explainedLog) {
				x.closeSegment(200 * dayMs)
				expired(x)
				x.Log.ChangePolicy(func(p *Policy) { p.IsMirrored = true })
			},
			reason: cleanup.Mirror,
			remedy: func(x *explainedLog) { _, _ = x.AdvanceStartOffset(1, "the source has deleted it") },
		},
		"the future in the active segment": {
			stage: func(x *explainedLog) { x.write(-2*dayMs, 200*dayMs) }, reason: cleanup.FutureTimestamp,
			remedy: set(func(c *Config) { c.RetentionBytes = 0 }),
		},

		"a small compacted topic": {
			compacted: true, stage: func(x *explainedLog) { x.write(0, 0, 0) }, reason: cleanup.ActiveSegment,
			remedy: func(x *explainedLog) { x.closeSegment() },
		},
		"the dirty ratio": {
			compacted: true, stage: steps(set(func(c *Config) { c.MinCleanableDirtyRatio = 1 }), dirty), reason: cleanup.DirtyRatio,
			remedy: set(func(c *Config) { c.MinCleanableDirtyRatio = 0.5 }),
		},
		"the compaction lag": {
			compacted: true, stage: steps(set(func(c *Config) { c.MinCompactionLagMs = dayMs }), dirty), reason: cleanup.CompactionLag,
			remedy: set(func(c *Config) { c.MinCompactionLagMs = hourMs }),
		},
		"a key that is no longer used": {
			compacted: true, stage: compacted, reason: cleanup.Compacted,
			remedy: func(x *explainedLog) {
				tombstone := keyedBatch(x.t, record.BuilderOptions{}, x.nowMs(), keyedRecord{key: "\x00", tombstone: true})
				_, err := x.AppendAsLeader(tombstone, 0, AppendOptions{})
				require.NoError(x.t, err)
				x.closeSegment()
			},
		},
		"a retention without the policy delete": {
			compacted: true, stage: steps(set(func(c *Config) { c.RetentionMs = hourMs }), compacted), reason: cleanup.Compacted,
			remedy: set(func(c *Config) { c.CleanupDelete = true }),
		},
		"a compacted drill":             {compacted: true, stage: steps(dirty, drill(true)), reason: cleanup.Drill, remedy: drill(false)},
		"a transaction":                 {compacted: true, stage: steps(begin, dirty), reason: cleanup.OpenTransaction, warns: true, remedy: commit},
		"compaction and no replication": {compacted: true, stage: uncommitted, reason: cleanup.Uncommitted, warns: true, remedy: func(x *explainedLog) { x.write() }},
		"the cleaner is off":            {compacted: true, stage: steps(dirty, func(x *explainedLog) { x.restart(0) }), reason: cleanup.CleanerOff, warns: true, remedy: restart},
		"no cleaner and nothing to clean": {
			compacted: true, stage: func(x *explainedLog) { x.write(0, 0, 0); x.restart(0) }, reason: cleanup.CleanerOff,
			remedy: steps(restart, func(x *explainedLog) { x.closeSegment() }),
		},
		"the cleaner has failed": {
			compacted: true, reason: cleanup.CleanerFailed, warns: true, remedy: restart,
			stage: steps(dirty, func(x *explainedLog) { x.m.cleanPaced(1<<20, func(int64) error { return assert.AnError }) }),
		},
		"the future under a compaction lag": {
			compacted: true, reason: cleanup.FutureTimestamp, warns: true, remedy: set(func(c *Config) { c.MinCompactionLagMs = 0 }),
			stage: steps(set(func(c *Config) { c.MinCompactionLagMs = hourMs }), func(x *explainedLog) { x.write(200 * dayMs) }, dirty),
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := deletingConfig()
			if c.compacted {
				config = compactingConfig()
			}
			x := newExplainedLog(t, config)
			x.m.CountFromArrival(false) // so that a stage can write expired records
			x.requireWait(cleanup.Empty, false)
			c.stage(x)
			x.requireWait(c.reason, false)
			x.clock.advance(severalChecks)
			require.False(t, x.shrinks())
			x.requireWait(c.reason, c.warns)
			c.remedy(x)
			require.Empty(t, x.m.ExplainCleanup(CleanupQuery{OnlyOverdue: true}))
			require.True(t, x.shrinks())
		})
	}
}

func TestDamageHoldsCompactionUntilItIsSkipped(t *testing.T) {
	x := newExplainedLog(t, compactingConfig())
	x.closeSegment(0, 0, 0)
	x.closeSegment(0, 0, 0)
	require.NoError(t, x.Flush())
	corruptByte(t, x.disk, x.segmentPath(0, ".log"), 250)
	x.restart(1)
	x.SetHighWatermark(x.EndOffset())
	require.False(t, x.shrinks())
	x.clock.advance(severalChecks)
	x.requireWait(cleanup.Damage, false)

	repairWithoutReplicas(t, x.Log)
	x.requireWait(cleanup.Damage, false)
	require.NoError(t, x.SkipDamage(x.Damage()[0].From, x.Damage()[0].To))
	repairWithoutReplicas(t, x.Log)
	require.True(t, x.shrinks())
}

func TestAPostponedCleaningIsOverdueUntilOneSucceeds(t *testing.T) {
	x := newExplainedLog(t, compactingConfig())
	x.closeSegment(0, 0, 0)
	x.requireWait(cleanup.Due, false)
	x.m.cleanPaced(1<<20, func(int64) error { return syscall.ENOSPC })
	x.requireWait(cleanup.CleanerPostponed, false)
	x.clock.advance(severalChecks)
	assert.Contains(t, x.requireWait(cleanup.CleanerPostponed, true).Error, "no space")
	require.True(t, x.shrinks())
	x.requireWait(cleanup.Compacted, false)
}

func TestARecordFromTheFutureIsReportedUntilItsSegmentIsGone(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	written := x.nowMs()
	x.closeSegment(0, 200*dayMs, 0)
	x.closeSegment(300 * dayMs)
	x.closeSegment(0, 0)
	closedBytes := x.Size()
	x.write(0)
	x.clock.advance(severalChecks)
	x.requireWait(cleanup.FutureTimestamp, false) // the following segment has not expired

	x.clock.advance(24 * time.Hour)
	x.write(0)
	want := cleanup.Wait{
		Topic: tp0.Topic, Policy: cleanup.Delete, Reason: cleanup.FutureTimestamp, Bytes: closedBytes, Overdue: true,
		Offset: 1, Timestamp: written + 200*dayMs, Until: written + 201*dayMs,
	}
	assert.Equal(t, want, x.requireWait(cleanup.FutureTimestamp, true))
	x.restart(1)
	x.requireWait(cleanup.FutureTimestamp, true)

	_, err := x.AdvanceStartOffset(2, "past the record, but within its segment")
	require.NoError(t, err)
	require.False(t, x.shrinks())
	x.requireWait(cleanup.FutureTimestamp, true)

	_, err = x.AdvanceStartOffset(4, "past the future timestamps")
	require.NoError(t, err)
	for range 2 { // the segments below the log start offset, and then the expired one
		x.requireWait(cleanup.Due, false)
		require.True(t, x.shrinks())
	}
	x.requireWait(cleanup.ActiveSegment, false)
}

func TestATimestampThatHasPassedIsReportedWhileItKeepsExpiredSegments(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	x.closeSegment(0, 20*hourMs)
	x.closeSegment(0)
	x.clock.advance(21 * time.Hour)
	x.write(0)
	x.requireWait(cleanup.WithinRetention, false)

	x.clock.advance(3*time.Hour + severalChecks)
	require.False(t, x.shrinks())
	x.requireWait(cleanup.FutureTimestamp, true)
	_, err := x.AdvanceStartOffset(2, "past the future timestamp")
	require.NoError(t, err)
	require.True(t, x.shrinks())
}

func TestAProducerThatIsAlwaysAheadIsStillReportedWhenItsFirstTimestampsHavePassed(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	for range 4 {
		x.closeSegment(3*dayMs + hourMs)
		x.clock.advance(20 * time.Hour)
	}
	require.False(t, x.shrinks())
	x.requireWait(cleanup.FutureTimestamp, true)
}

func TestSegmentsThatWereWrittenUnderASlowClockAreNotFromTheFuture(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	x.closeSegment(100 * dayMs)
	x.closeSegment(100*dayMs + hourMs)
	x.clock.advance(100*24*time.Hour + severalChecks)
	x.write(0)
	x.requireWait(cleanup.WithinRetention, false)
}

func TestAUsualSkewIsNoFutureTimestamp(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	x.write(500)
	assert.Zero(t, x.requireWait(cleanup.ActiveSegment, false).Timestamp)
	x.closeSegment()
	x.requireWait(cleanup.WithinRetention, false)

	x = newExplainedLog(t, compactingConfig())
	x.change(func(c *Config) { c.MinCompactionLagMs = hourMs })
	x.closeSegment(500)
	x.requireWait(cleanup.CompactionLag, false)
}

func TestOnlyItsSizeRollsAnActiveSegmentThatBeginsInTheFuture(t *testing.T) {
	x := newExplainedLog(t, compactingConfig())
	x.change(func(c *Config) { c.SegmentMs = hourMs })
	first := x.nowMs() + 200*dayMs
	x.write(200*dayMs, 0)
	x.clock.advance(severalChecks)
	x.write(0)
	require.False(t, x.shrinks())
	w := x.requireWait(cleanup.ActiveSegment, false)
	assert.Equal(t, first, w.Timestamp)
	assert.True(t, w.OnlyCompacted)

	x.change(func(c *Config) { c.SegmentBytes = 300 })
	x.write(0)
	require.True(t, x.shrinks())
}

func TestAThrottledCleanerIsShownAndNeverWarns(t *testing.T) {
	x := newExplainedLog(t, compactingConfig())
	x.closeSegment(0, 0, 0)
	x.m.cfg.Cleaner.MaxBytesPerSecond = 1
	x.clock.advance(severalChecks)
	assert.Equal(t, x.Size(), x.requireWait(cleanup.CleanerThrottled, false).Bytes)
	x.m.cfg.Cleaner.MaxBytesPerSecond = math.MaxFloat64
	x.requireWait(cleanup.Due, false)
	require.True(t, x.shrinks())
}

func TestALongFileDeleteDelayIsShownUntilARestartRemovesTheFiles(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	x.change(func(c *Config) { c.FileDeleteDelayMs = usualFileDeleteDelayMs })
	x.m.CountFromArrival(false)
	x.closeSegment(-2 * dayMs)
	require.True(t, x.shrinks())
	x.requireWait(cleanup.Empty, false)

	x.change(func(c *Config) { c.FileDeleteDelayMs = 7 * dayMs })
	x.closeSegment(-2 * dayMs)
	file := x.segmentPath(1, ".log.deleted")
	require.True(t, x.shrinks())
	all := x.m.ExplainCleanup(CleanupQuery{})
	require.Len(t, all, 2)
	assert.Equal(t, cleanup.Wait{Topic: tp0.Topic, Policy: cleanup.Delete, Reason: cleanup.FileDeleteDelay, Until: x.nowMs() + 7*dayMs}, all[1])
	_, err := x.disk.Stat(file)
	require.NoError(t, err)

	x.restart(1)
	x.requireWait(cleanup.Empty, false)
	_, err = x.disk.Stat(file)
	assert.ErrorIs(t, err, fs.ErrNotExist)
}

func TestALogWithOnlyFutureTimestampsShrinksBySize(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	x.closeSegment(200 * dayMs)
	x.write(200 * dayMs)
	x.clock.advance(24*time.Hour + severalChecks)
	x.requireWait(cleanup.FutureTimestamp, true)
	x.change(func(c *Config) { c.RetentionBytes = 1 })
	require.True(t, x.shrinks())
	x.requireWait(cleanup.FutureTimestamp, false)
}

func TestUploadsGetTheirChecksAfterAChangeOfConfigOrARestart(t *testing.T) {
	x := newExplainedLog(t, deletingConfig())
	x.closeSegment(0)
	x.clock.advance(2 * severalChecks)
	x.change(func(c *Config) { c.Tiered, c.LocalRetentionMs = true, hourMs })
	x.requireWait(cleanup.Upload, false)
	x.clock.advance(severalChecks)
	x.requireWait(cleanup.Upload, true)
	assert.Empty(t, x.m.ExplainCleanup(CleanupQuery{OnlyOverdue: true, UploadInterval: severalChecks}))
	x.restart(1)
	x.requireWait(cleanup.Upload, false)
}
