package commitlog

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/eviction"
)

func TestWhatAMirrorSetsAsideStaysUntilAnOperatorDeletesIt(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = -1
	q := newQuarantineTest(t, c).fill()
	size := q.log().Size()
	kept, err := q.log().SetAside(0)
	require.NoError(t, err)
	require.NoError(t, q.log().TruncateFullyAndStartAt(500, noOffset))

	q.open(afterKill(q.CrashFS))
	l := q.log()
	reportLossUntil(l, time.Time{})
	q.limit = 0
	q.usable = 0
	q.clock.advance(10 * eviction.Grace)
	require.Equal(t, size, q.usage().LastCopyBytes)
	require.Zero(t, q.trimQuarantine(l.parent, 1))

	require.Equal(t, map[string]int64{kept: size}, l.LastCopies())
	require.NoError(t, l.DeleteLastCopies(kept))
	require.Empty(t, l.LastCopies())
	require.Zero(t, q.usage())
}

func TestAMirrorWaitsForTheSpaceToSetRecordsAside(t *testing.T) {
	q := newQuarantineTest(t, smallConfig()).fill()
	q.usable = 100
	for range 6 {
		_, err := q.log().SetAside(0)
		require.ErrorIs(t, err, syscall.ENOSPC)
		q.clock.advance(truncationPatience / 3)
	}
	require.Len(t, q.records(), 120)
}

func TestTruncatedRecordsOutlastTheirFinding(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = 1000
	q := newQuarantineTest(t, c).fill()
	_, err := q.log().TruncateAndKeep(110)
	require.NoError(t, err)
	reportLossUntil(q.log(), Forever)
	q.clock.advance(2 * eviction.Grace)
	require.NotZero(t, q.usage().LastCopyBytes)
	reportLossUntil(q.log(), time.Time{})
	require.Zero(t, q.usage())
}

func TestAReportedLastCopyOutlastsAReassignment(t *testing.T) {
	for _, reported := range []bool{true, false} {
		q := newQuarantineTest(t, smallConfig()).fill()
		kept, err := q.log().TruncateAndKeep(118)
		require.NoError(t, err)
		if !reported {
			reportLossUntil(q.log(), time.Time{})
		}
		require.NoError(t, q.DeleteMoved(q.log().TP()))
		entries, err := q.ReadDir("/data")
		require.NoError(t, err)
		var spared []string
		for _, e := range entries {
			dir := filepath.Join("/data", e.Name())
			if _, _, stray := StrayLog(q.CrashFS, dir); stray {
				spared = append(spared, dir)
				require.NotEmpty(t, q.content(filepath.Join(dir, QuarantineDir, filepath.Base(kept), "00000000000000000118.log")))
			}
		}
		require.Equal(t, reported, len(spared) == 1)
	}
}

func TestRetentionDeletesFromACopyOnlyWhatItsSourceHasDeleted(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = 1000
	q := newQuarantineTest(t, c).fill()
	l := q.log()
	expire := func() {
		e, err := l.expire(q.clock.now().Add(time.Hour).UnixMilli())
		require.NoError(t, err)
		require.NoError(t, l.deleteExpired(e))
	}
	l.ChangePolicy(func(p *Policy) { p.IsMirrored = true })
	expire()
	require.Len(t, q.records(), 120)

	_, err := l.AdvanceStartOffset(120, "the source")
	require.NoError(t, err)
	expire()
	require.Zero(t, l.Size(), "the active segment is freed too")

	q.fill()
	l.SetHighWatermark(240)
	l.ChangePolicy(func(p *Policy) { p.SourceDeleted = true })
	expire()
	require.EqualValues(t, 240, l.StartOffset())
}

func TestAGapProtectsOnlyItsOwnFiles(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = 1000
	q := newQuarantineTest(t, c).fill()
	l := q.log()
	setAsideForGap := func(offset int64, gapTime time.Time) string {
		l.ChangePolicy(func(p *Policy) { p.Loss = LossReport{Known: true, Since: gapTime, Until: gapTime.Add(eviction.Grace)} })
		kept, err := l.SetAside(offset)
		require.NoError(t, err)
		return kept
	}
	first := setAsideForGap(110, q.clock.now())
	q.clock.advance(eviction.Grace - time.Minute)
	// The clock of the broker that records the second gap is ahead.
	second := setAsideForGap(100, q.clock.now().Add(10*time.Minute))
	q.usage()
	require.Contains(t, l.LastCopies(), first, "the grace period has not ended")

	for _, after := range []time.Duration{time.Minute, eviction.Grace} {
		q.clock.advance(after)
		q.usage()
		require.NotContains(t, l.LastCopies(), first)
		require.Contains(t, l.LastCopies(), second)
	}
	q.clock.advance(10 * time.Minute)
	require.Zero(t, q.usage())
}
