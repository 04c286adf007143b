package commitlog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
	"barnabas/internal/storage/record"
)

// batchAt is a batch of one record as a leader sends it.
func batchAt(t testing.TB, offset int64, size int) []byte {
	b := record.Batch(batchSpec{size: size, ts: 1, keys: true}.build(t))
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(0)
	return b
}

// replicateAt appends one batch at each offset, as a follower. Each batch fills a segment of the
// config compacted().
func replicateAt(t testing.TB, l *Log, offsets ...int64) {
	for _, o := range offsets {
		_, err := l.AppendAsFollower(batchAt(t, o, 1500))
		require.NoError(t, err)
	}
	l.SetHighWatermark(l.EndOffset())
}

func afterKill(disk *vfstest.CrashFS) *vfstest.CrashFS {
	return disk.Image(disk.Ops(), vfstest.Everything, 0)
}

// diskWith returns a disk that has these files in the directory of tp0.
func diskWith(t testing.TB, files map[string][]byte) *vfstest.CrashFS {
	disk := vfstest.NewCrashFS()
	require.NoError(t, disk.MkdirAll("/data/topic-0", 0o755))
	for name, data := range files {
		require.NoError(t, logdir.ReplaceFile(disk, "/data/topic-0", name, data))
	}
	return disk
}

func TestAKilledFollowerKeepsRecordsAfterCompactionGaps(t *testing.T) {
	for _, want := range [][]int64{{0, 10, 20}, {5, 1 << 32, 1<<32 + 10}, {1 << 32, 1 << 33}} {
		disk := vfstest.NewCrashFS()
		replicateAt(t, openManager(t, disk, compactedConfig(), newClock(), "/data").log(), want...)
		_, got := survivingRecords(t, openManager(t, afterKill(disk), compactedConfig(), newClock(), "/data").log())
		require.Equal(t, want, got)
	}
}

func TestAKilledFollowerKeepsItsLastBatchAfterTheFirstGapOfASegment(t *testing.T) {
	for _, config := range []Config{compactedConfig(), smallConfig()} {
		for _, want := range [][]int64{{0, 1, 5}, {0, 1, 5, 6, 9}, {3}} {
			disk := vfstest.NewCrashFS()
			l := openManager(t, disk, config, newClock(), "/data").log()
			for _, offset := range want {
				_, err := l.AppendAsFollower(batchAt(t, offset, 10))
				require.NoError(t, err)
			}
			for range 3 {
				disk = afterKill(disk)
				m := openManager(t, disk, config, newClock(), "/data")
				_, got := survivingRecords(t, m.log())
				require.Equal(t, want, got)
				m.checkpointRecoveryPoints()
			}
		}
	}
}

func TestATruncationThatEmptiesASegmentInAGapLosesNothing(t *testing.T) {
	for name, next := range map[string]func(*Log){
		"nothing":             func(*Log) {},
		"a follower's append": func(l *Log) { replicateAt(t, l, 5) },
		"a leader's append":   func(l *Log) { produce(t, l, batchSpec{ts: 1, keys: true}) },
	} {
		for _, offsets := range [][]int64{{5}, {8}, {0, 5}} {
			for _, killed := range []bool{true, false} {
				t.Run(fmt.Sprint(name, offsets, killed), func(t *testing.T) {
					disk := vfstest.NewCrashFS()
					m := openManager(t, disk, compactedConfig(), newClock(), "/data")
					l := m.log()
					replicateAt(t, l, offsets...)
					m.CheckpointHighWatermarks()
					require.NoError(t, l.TruncateTo(5))
					next(l)
					_, want := survivingRecords(t, l)
					if !killed {
						require.NoError(t, m.Close())
					}
					m = openManager(t, afterKill(disk), compactedConfig(), newClock(), "/data")
					require.Zero(t, m.DamageCounts())
					require.False(t, m.log().LacksCommitted())
					require.Equal(t, l.EndOffset(), m.log().EndOffset())
					_, got := survivingRecords(t, m.log())
					require.Equal(t, want, got)
				})
			}
		}
	}
}

func TestAKillAfterAMoveKeepsRecordsAfterCompactionGaps(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, compactedConfig(), newClock(), "/a", "/b")
	replicateAt(t, m.log(), 0, 10)
	require.NoError(t, logMove{l: m.log()}.skipTo(20))
	next, err := m.GetOrCreate(tp0, topicref.TopicID{}, true)
	require.NoError(t, err)
	copyTo(t, next, m.log())
	_, err = m.PromoteFuture(tp0)
	require.NoError(t, err)
	produce(t, next, batchSpec{ts: 1, keys: true})
	_, got := survivingRecords(t, openManager(t, afterKill(disk), compactedConfig(), newClock(), "/a", "/b").log())
	require.Equal(t, []int64{0, 10, 20}, got)
}

func TestOnlyACompactedLogWrittenByKafkaKeepsGapsAboveTheRecoveryPoint(t *testing.T) {
	for _, c := range []struct {
		config Config
		index  int32
		want   []int64
	}{
		{compactedConfig(), compactedConfig().SegmentIndexBytes, []int64{0, 10}},
		{compactedConfig(), segmentindex.OffsetEntryBytes, []int64{0}},
		{smallConfig(), smallConfig().SegmentIndexBytes, []int64{0}},
	} {
		disk := diskWith(t, map[string][]byte{
			fileformat.FileName(0, fileformat.LogSuffix):    batchAt(t, 0, 1),
			fileformat.FileName(10, fileformat.LogSuffix):   batchAt(t, 10, 1),
			fileformat.FileName(10, fileformat.IndexSuffix): make([]byte, c.index),
		})
		writeRecoveryPoint(t, disk, 0)
		for range 2 {
			_, got := survivingRecords(t, openManager(t, disk, c.config, newClock(), "/data").log())
			require.Equal(t, c.want, got)
			disk = afterKill(disk)
		}
	}
}

func writeRecoveryPoint(t testing.TB, disk vfs.FS, point int64) {
	require.NoError(t, logdir.ReplaceFile(disk, "/data", fileformat.RecoveryPointFile, linesOf(map[topicref.TopicPartition]int64{tp0: point}).encode()))
}

// Operators move and copy replicas without their lines in the checkpoints, and delete those files.
func TestALogKeepsItsGapsWithoutItsCheckpoints(t *testing.T) {
	for name, c := range map[string]struct{ clean, stale, brokenEpochs bool }{
		"after a kill":                {},
		"after a clean stop":          {clean: true},
		"over another replica":        {clean: true, stale: true},
		"with epochs that are broken": {clean: true, stale: true, brokenEpochs: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk := diskWith(t, map[string][]byte{
				fileformat.FileName(0, fileformat.LogSuffix): batchAt(t, 0, 1), fileformat.FileName(10, fileformat.LogSuffix): batchAt(t, 10, 1),
			})
			if c.clean {
				require.NoError(t, logdir.WriteCleanShutdown(disk, "/data", noBrokerEpoch))
			}
			if c.stale {
				writeRecoveryPoint(t, disk, 0)
			}
			if c.brokenEpochs {
				require.NoError(t, logdir.ReplaceFile(disk, "/data/topic-0", fileformat.EpochFile, []byte("?")))
			}
			for range 2 {
				_, got := survivingRecords(t, openManager(t, disk, smallConfig(), newClock(), "/data").log())
				require.Equal(t, []int64{0, 10}, got)
				disk = afterKill(disk)
			}
		})
	}
}

func TestALogNewerThanTheLastCheckpointIsTruncatedWhereASegmentLostItsEnd(t *testing.T) {
	disk := vfstest.NewCrashFS()
	replicateAt(t, openManager(t, disk, compactedConfig(), newClock(), "/data").log(), 0, 1, 2)
	disk = afterKill(disk)
	// The flusher may have synced and listed the segment by now. Its loss would then be damage.
	require.NoError(t, logdir.RemoveIfExists(disk, "/data/topic-0/"+fileformat.LedgerFile))
	require.NoError(t, logdir.ReplaceFile(disk, "/data/topic-0", fileformat.FileName(1, fileformat.LogSuffix), nil))
	require.EqualValues(t, 1, openManager(t, disk, compactedConfig(), newClock(), "/data").log().EndOffset())
}

// A corrupt epoch checkpoint makes recovery rebuild the indexes of old segments, which no later
// flush covers.
func TestARecoveryFromTheStartLeavesOldSegmentsDurable(t *testing.T) {
	disk := diskWith(t, map[string][]byte{
		fileformat.FileName(0, fileformat.LogSuffix):  batchAt(t, 0, 1),
		fileformat.FileName(10, fileformat.LogSuffix): batchAt(t, 10, 1), fileformat.EpochFile: []byte("?"),
	})
	writeRecoveryPoint(t, disk, 10)
	openManager(t, disk, compactedConfig(), newClock(), "/data").checkpointRecoveryPoints()
	_, got := survivingRecords(t, openManager(t, afterKill(disk), compactedConfig(), newClock(), "/data").log())
	require.Equal(t, []int64{0, 10}, got)
}

func TestALogTruncatedInAGapKeepsLaterAppends(t *testing.T) {
	for _, flushed := range []bool{false, true} {
		disk := vfstest.NewCrashFS()
		m := openManager(t, disk, compactedConfig(), newClock(), "/data")
		l := m.log()
		_, err := l.AppendAsFollower(append(batchAt(t, 0, 1500), batchAt(t, 10, 1)...))
		require.NoError(t, err)
		if flushed {
			require.NoError(t, l.Flush())
			m.checkpointRecoveryPoints()
		}
		require.NoError(t, l.TruncateTo(10))
		replicateAt(t, l, 10)
		require.NoError(t, l.Flush())
		_, got := survivingRecords(t, openManager(t, afterKill(disk), compactedConfig(), newClock(), "/data").log())
		require.Equal(t, []int64{0, 10}, got, "flushed: %v", flushed)
	}
}

func TestACrashDuringATruncationIntoCompactedOffsetsReportsNoLoss(t *testing.T) {
	for name, segments := range map[string][][]int64{
		"inside a segment":       {{0, 1, 10, 11}},
		"at a segment's start":   {{0, 1}, {10, 11}},
		"before another segment": {{0, 1, 10}, {11}},
	} {
		for _, high := range []int64{2, 5, 12} {
			disk := vfstest.NewCrashFS()
			m, _ := openWithoutGoroutines(t, disk, compactedConfig(), newClock())
			l, err := m.GetOrCreate(tp0, topicref.TopicID{}, false)
			require.NoError(t, err)
			for _, offsets := range segments {
				require.NoError(t, l.Roll())
				for _, offset := range offsets {
					_, err := l.AppendAsFollower(batchAt(t, offset, 10))
					require.NoError(t, err)
				}
			}
			l.SetHighWatermark(high)
			require.NoError(t, l.Flush())
			m.checkpointRecoveryPoints()
			m.CheckpointHighWatermarks()
			before := disk.Ops()
			require.NoError(t, l.TruncateTo(5))
			require.Equal(t, [2]int64{5, min(high, 5)}, [2]int64{l.EndOffset(), l.HighWatermark()})
			m.CheckpointHighWatermarks()

			for ops := before; ops <= disk.Ops(); ops++ {
				for _, how := range []vfstest.Adversary{vfstest.Everything, vfstest.Synced, vfstest.Prefix} {
					at := fmt.Sprintf("%s, high watermark %d, %v after %d operations", name, high, how, ops-before)
					restarted, l := openWithoutGoroutines(t, disk.Image(ops, how, 1), compactedConfig(), newClock())
					require.False(t, l.Recovery().LostCommitted(), at)
					require.Zero(t, restarted.DamageCounts().Found, at)
					require.GreaterOrEqual(t, l.HighWatermark(), int64(2), at)
					if ops == disk.Ops() {
						require.Equal(t, [2]int64{5, min(high, 5)}, [2]int64{l.EndOffset(), l.HighWatermark()}, at)
					}
				}
			}
		}
	}
}
