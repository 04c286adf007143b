package commitlog

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

// twoCompactedReplicas returns two replicas of a compacted log with the same records, and the disk
// of the first.
func twoCompactedReplicas(t *testing.T, fill func(l *Log)) (disk *vfstest.CrashFS, a, b *testManager) {
	disk, clk := vfstest.NewCrashFS(), newClock()
	a, b = openManager(t, disk, compactedConfig(), clk, "/data"), openManager(t, vfstest.NewCrashFS(), compactedConfig(), clk, "/data")
	fill(a.log())
	fill(b.log())
	clk.advance(time.Second)
	return disk, a, b
}

func appendDistinct(t *testing.T, l *Log, prefix string, n int) {
	for i := range n {
		appendKeyed(t, l, record.BuilderOptions{}, l.env.nowMs(), keyedRecord{key: fmt.Sprint(prefix, i), value: strings.Repeat("x", 100)})
	}
}

func appendAborted(t *testing.T, l *Log, between int) {
	for sequence := range int32(2) {
		o := record.BuilderOptions{Producer: &record.Producer{ID: 7, BaseSequence: sequence, Transactional: true}}
		appendKeyed(t, l, o, l.env.nowMs(), keyedRecord{key: "K", value: "aborted"})
	}
	appendDistinct(t, l, "between", between)
	marker := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort}, 7, 1, l.env.nowMs())
	_, err := l.AppendAsLeader(marker, 0, AppendOptions{Origin: Coordinator})
	require.NoError(t, err)
}

// cleanForDays compacts one of two replicas until its tombstones and markers have expired.
func cleanForDays(t *testing.T, cleaned, other *testManager) {
	for day := range 4 {
		appendDistinct(t, cleaned.log(), fmt.Sprint("day", day), 20)
		appendDistinct(t, other.log(), fmt.Sprint("day", day), 20)
		require.True(t, cleaned.cleanOnce())
		cleaned.clock.advance(25 * time.Hour)
	}
}

func truncateSegment(t *testing.T, l *Log, i int) {
	f, err := l.env.fs.OpenFile(l.segmentPath(l.segmentList()[i].Base, fileformat.LogSuffix), os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(10))
	l.damage.Suspect(l.segmentList()[i].Base)
}

// A repair from a replica that has compacted more or less than this one must not restore a deleted
// key or an aborted record. The test covers either replica being ahead, and damage in either of two
// segments.
func TestRepairFromADifferentlyCompactedReplicaRestoresNoDeletedOrAbortedRecord(t *testing.T) {
	for _, history := range []string{"aborted", "deleted"} {
		for _, sourceAhead := range []bool{false, true} {
			for damaged := range 2 {
				t.Run(fmt.Sprint(history, "/source ahead ", sourceAhead, "/segment ", damaged), func(t *testing.T) {
					_, a, b := twoCompactedReplicas(t, func(l *Log) {
						appendDistinct(t, l, "first", 1)
						if history == "aborted" {
							appendAborted(t, l, 14)
						} else {
							appendKeyed(t, l, record.BuilderOptions{}, l.env.nowMs(), keyedRecord{key: "K", value: "old"})
							appendDistinct(t, l, "between", 14)
							appendKeyed(t, l, record.BuilderOptions{}, l.env.nowMs(), keyedRecord{key: "K", tombstone: true})
						}
						appendDistinct(t, l, "last", 30)
					})
					if sourceAhead {
						cleanForDays(t, b, a)
					} else {
						cleanForDays(t, a, b)
					}
					l := a.log()
					truncateSegment(t, l, damaged)
					refillFrom(t, l, b.log())
					require.False(t, l.NeedsRepair())
					require.EqualValues(t, 1, a.DamageCounts().Found)
					require.Equal(t, l.EndOffset(), l.LastStableOffset())

					values, _ := survivingRecords(t, l)
					if aborted, err := abortedNow(l, 0, l.EndOffset()); values["K"].value == "aborted" {
						require.NoError(t, err)
						require.Equal(t, []AbortedTxn{{7, 1}}, aborted)
					}
					require.NotEqual(t, "old", values["K"].value)
					cleanForDays(t, a, b)
					values, _ = survivingRecords(t, l)
					require.NotContains(t, values, "K")
					require.Contains(t, values, "between13")
					require.True(t, l.damage.List().Empty())
				})
			}
		}
	}
}

func TestARepairedRangeCanBeDamagedAgain(t *testing.T) {
	disk, a, b := twoCompactedReplicas(t, func(l *Log) {
		appendDistinct(t, l, "a", 9)
		appendRepeatedKeys(t, l, l.env.nowMs(), 60)
	})
	require.True(t, a.cleanOnce())
	require.True(t, b.cleanOnce())
	l := a.log()
	_, want := survivingRecords(t, l)
	truncateSegment(t, l, 0)
	refillFrom(t, l, b.log())
	corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), 400)
	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	require.Len(t, l.Damage(), 1)
	refillFrom(t, l, b.log())
	_, got := survivingRecords(t, l)
	require.Equal(t, want, got)
}

func TestAnOffsetGapFromInterruptedCompactionIsNotDamage(t *testing.T) {
	disk, a, _ := twoCompactedReplicas(t, func(l *Log) {
		appendDistinct(t, l, "a", 3)
		appendRepeatedKeys(t, l, l.env.nowMs(), 60)
	})
	old := a.log().segmentList()[0]
	a.cleanPaced(1<<20, func(int64) error {
		if a.log().segmentList()[0] != old {
			return compaction.ErrStopping
		}
		return nil
	})
	l := openManager(t, afterKill(disk), compactedConfig(), a.clock, "/data").log()
	r, err := l.Read(3, ReadOptions{MaxBytes: 1000, UpTo: l.EndOffset()})
	require.NoError(t, err)
	r.Range.Release()
}

// afterSyncDir calls a function after each SyncDir.
type afterSyncDir struct {
	vfs.FS
	call func()
}

func (f *afterSyncDir) SyncDir(dir string) error {
	defer f.call()
	return f.FS.SyncDir(dir)
}

func TestTheScrubberWaitsForTheCleanersSwap(t *testing.T) {
	disk := &afterSyncDir{FS: vfstest.NewCrashFS(), call: func() {}}
	m := openManager(t, disk, compactedConfig(), newClock(), "/data")
	l := m.log()
	appendDistinct(t, l, "a", 5)
	appendRepeatedKeys(t, l, 1, 60)
	require.NoError(t, m.Close())
	// Reopen the manager, so that no background flush calls the SyncDir hook.
	m = openManager(t, disk, compactedConfig(), m.clock, "/data")
	l = m.log()
	old, done, started := l.segmentList()[0], make(chan error, 1), false
	disk.call = func() {
		if l.segmentList()[0] != old && !started {
			started = true
			go func() { _, _, err := l.Scrub(0, nil, nil); done <- err }()
			// Give the scrubber time to run. If it did not wait for the swap to finish, it would
			// now see the half-swapped files.
			time.Sleep(50 * time.Millisecond)
		}
	}
	require.True(t, m.cleanOnce())
	require.NoError(t, <-done)
	require.Zero(t, m.DamageCounts())
}

func TestStaleFilesAreNotMistakenForLostSegments(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	l := m.log()
	epochs, err := logdir.ReadFile(disk, l.files.PathOf(fileformat.EpochFile), logdir.MaxSmallFile)
	require.NoError(t, err)
	start := l.segmentList()[2].Base
	_, err = l.AdvanceStartOffset(start, "test")
	require.NoError(t, err)
	require.NoError(t, l.applyRetention(m.clock.at.UnixMilli()))
	m.removeDue(m.clock.at.Add(time.Hour))
	require.NoError(t, m.Close())
	require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), fileformat.EpochFile, epochs))
	require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), fileformat.FileName(start+4, fileformat.IndexSuffix), nil))
	for _, listed := range []bool{true, false} {
		image := afterKill(disk)
		if !listed { // Kafka's start offset checkpoint would have no line for this log
			require.NoError(t, image.Remove("/data/"+fileformat.StartOffsetFile))
		}
		l := openManager(t, image, smallConfig(), m.clock, "/data").log()
		repairWithoutReplicas(t, l)
		require.Empty(t, l.Damage())
		require.Equal(t, start, l.StartOffset())
		require.Len(t, readAll(t, l, start, 120), int(120-start))
	}
}

func TestAFlushedBatchAfterAGapSurvivesAKill(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, compactedConfig(), newClock(), "/data")
	for _, offset := range []int64{0, 1, 2, 10} {
		_, err := m.log().AppendAsFollower(batchAt(t, offset, 1))
		require.NoError(t, err)
	}
	require.NoError(t, m.log().Flush())
	m.checkpointRecoveryPoints()
	require.EqualValues(t, 11, openManager(t, afterKill(disk), compactedConfig(), m.clock, "/data").log().EndOffset())
}

func TestAMissingIndexIsNoProblemOfTheRecords(t *testing.T) {
	disk, a, _ := twoCompactedReplicas(t, func(l *Log) { appendDistinct(t, l, "kept", 40) })
	require.NoError(t, a.Close())
	require.NoError(t, logdir.RemoveIfExists(disk, a.log().segmentPath(0, fileformat.IndexSuffix)))
	problems, err := VerifyReplica(disk, "/data/topic-0")
	require.NoError(t, err)
	require.Equal(t, []Problem{{File: a.log().segmentPath(0, fileformat.LogSuffix), Position: -1, Cause: "has no index"}}, problems)
}

func TestACompactedSegmentThatIsLostOrOlderWithItsIndexesIsRepaired(t *testing.T) {
	for _, older := range []bool{false, true} {
		disk, a, b := twoCompactedReplicas(t, func(l *Log) {
			for round := range 6 {
				appendDistinct(t, l, fmt.Sprint("kept", round), 7)
				appendDistinct(t, l, "replaced", 3)
			}
		})
		before := afterKill(disk)
		require.True(t, a.cleanOnce())
		_, want := survivingRecords(t, a.log())
		base := a.log().segmentList()[1].Base
		require.NoError(t, a.Close())
		for _, suffix := range []string{fileformat.LogSuffix, fileformat.IndexSuffix, fileformat.TimeIndexSuffix, fileformat.SnapshotSuffix} {
			path := a.log().segmentPath(base, suffix)
			data, err := logdir.ReadFile(before, path, 1<<20)
			require.NoError(t, err)
			if require.NoError(t, logdir.RemoveIfExists(disk, path)); older {
				require.NoError(t, logdir.ReplaceFile(disk, "/data/topic-0", fileformat.FileName(base, suffix), data))
			}
		}
		problems, err := VerifyReplica(disk, "/data/topic-0")
		require.NoError(t, err)
		require.NotEmpty(t, problems)
		require.True(t, problems[0].InRecords, problems)
		m := openManager(t, disk, compactedConfig(), a.clock, "/data")
		_, err = m.log().Read(base, ReadOptions{MaxBytes: 1000, UpTo: 60})
		require.Error(t, err)
		require.True(t, b.cleanOnce())
		refillFrom(t, m.log(), b.log())
		_, got := survivingRecords(t, m.log())
		require.Equal(t, want, got)
		require.EqualValues(t, 1, m.DamageCounts().Repaired)
	}
}

func TestAFirstSegmentThatIsLostJustAfterItsCompactionIsRepaired(t *testing.T) {
	disk, a, b := twoCompactedReplicas(t, func(l *Log) { appendDistinct(t, l, "kept", 60) })
	require.True(t, a.cleanOnce())
	require.True(t, b.cleanOnce())
	_, want := survivingRecords(t, a.log())
	disk = afterKill(disk)
	require.NoError(t, disk.Remove(a.log().segmentPath(0, fileformat.LogSuffix)))
	l := openManager(t, disk, compactedConfig(), a.clock, "/data").log()
	require.Zero(t, l.StartOffset())
	refillFrom(t, l, b.log())
	_, got := survivingRecords(t, l)
	require.Equal(t, want, got)
}

func TestASegmentFromBeforeAMergeThatIsPutBackDoesNoHarm(t *testing.T) {
	for _, running := range []bool{true, false} {
		disk, a, b := twoCompactedReplicas(t, func(l *Log) {
			for round := range 8 {
				appendDistinct(t, l, fmt.Sprint("kept", round), 2)
				appendDistinct(t, l, "replaced", 8)
			}
		})
		before, base := afterKill(disk), a.log().segmentList()[1].Base
		for _, m := range []*testManager{a, b} {
			require.True(t, m.cleanOnce())
			appendDistinct(t, m.log(), "replaced", 40)
			require.True(t, m.cleanOnce())
		}
		require.NotEqual(t, base, a.log().segmentList()[1].Base, "it was merged into the first")
		want, _ := survivingRecords(t, a.log())
		old, err := logdir.ReadFile(before, a.log().segmentPath(base, fileformat.LogSuffix), 1<<20)
		require.NoError(t, err)
		require.NoError(t, logdir.ReplaceFile(disk, "/data/topic-0", fileformat.FileName(base, fileformat.LogSuffix), old))
		if running {
			require.NoError(t, a.log().inspector.checkSmallFiles())
			require.Equal(t, []int64{int64(len(old))}, quarantined(t, a.log()))
		}
		require.NoError(t, a.Close())
		m := openManager(t, disk, compactedConfig(), a.clock, "/data")
		for next, done := int64(0), false; !done; {
			next, done, err = m.log().Scrub(next, nil, nil)
			require.NoError(t, err)
		}
		refillFrom(t, m.log(), b.log())
		got, _ := survivingRecords(t, m.log())
		require.Equal(t, want, got)
		require.Zero(t, m.DamageCounts().Found)
		require.Equal(t, []int64{int64(len(old))}, quarantined(t, m.log()))
		require.NoError(t, m.Close())
		requireNoProblems(t, disk, m.log())
	}
}
