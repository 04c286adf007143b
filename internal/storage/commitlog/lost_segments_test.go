package commitlog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// removeByPrefix removes the files of a directory whose names begin with one of the prefixes.
func removeByPrefix(t *testing.T, disk vfs.FS, dir string, prefixes ...string) {
	entries, err := disk.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		for _, prefix := range prefixes {
			if strings.HasPrefix(e.Name(), prefix) {
				require.NoError(t, disk.Remove(dir+"/"+e.Name()))
			}
		}
	}
}

// An empty log can also be what a crash has left of a full truncation.
func TestTheLossOfAllRecordsIsNoticedAfterACrash(t *testing.T) {
	for _, evidence := range []string{"checkpoints", "snapshot"} {
		disk := vfstest.NewCrashFS()
		d, _ := openWithoutGoroutines(t, disk, smallConfig(), newClock())
		l, err := d.GetOrCreate(tp0, topicref.TopicID{}, false)
		require.NoError(t, err)
		replicateAt(t, l, 0, 1)
		require.NoError(t, roll(l))
		require.NoError(t, l.Flush())
		disk = afterKill(disk)
		removeByPrefix(t, disk, l.Dir(), fileformat.FileName(0, ""), fileformat.LedgerFile)
		writeRecoveryPoint(t, disk, 0)
		if evidence == "checkpoints" {
			writeRecoveryPoint(t, disk, 2)
			removeByPrefix(t, disk, l.Dir(), fileformat.FileName(2, fileformat.SnapshotSuffix))
		}

		_, l = openWithoutGoroutines(t, disk, smallConfig(), newClock())
		require.Zero(t, l.StartOffset(), evidence)
		if evidence == "checkpoints" {
			require.True(t, l.NeedsRepair())
		} else {
			require.Zero(t, l.EndOffset(), "offsets above the recovery point are fetched again")
		}
	}
}

func TestALogLoadsWithoutAnUnlistedFirstSegmentThatWasSyncedInPart(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	disk = afterKill(disk)
	removeByPrefix(t, disk, m.log().Dir(), fileformat.FileName(0, fileformat.LogSuffix), fileformat.LedgerFile)
	writeRecoveryPoint(t, disk, 4)

	_, l := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
	require.NoError(t, l.Err())
	require.EqualValues(t, 120, l.EndOffset())
	refillFrom(t, l, m.log())
	require.Len(t, readAll(t, l, 0, 120), 120)
}

func TestAFileLeftByATruncationDoesNotHideALostFirstSegment(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	require.NoError(t, m.log().listSegments())
	disk = afterKill(disk)
	dir := m.log().Dir()
	removeByPrefix(t, disk, dir, fileformat.FileName(0, ""))
	require.NoError(t, logdir.ReplaceFile(disk, dir, fileformat.FileName(4, fileformat.LogSuffix)+".deleted", batchAt(t, 4, 10)))

	_, l := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
	require.Zero(t, l.StartOffset())
	require.True(t, l.NeedsRepair())
}

// The process that rebuilt the epoch file without the lost batches is not the one that repairs them.
func TestARepairRestoresTheEpochsThatAnEarlierProcessCouldNotRead(t *testing.T) {
	disk, m, good := tieredLog(t, smallConfig())
	disk = afterKill(disk)
	damaged := openManager(t, disk, smallConfig(), m.clock, "/data")
	corruptByte(t, disk, good.segmentPath(0, fileformat.LogSuffix), 100)
	_, _, err := damaged.log().Scrub(0, nil, nil)
	require.NoError(t, err)
	require.NoError(t, damaged.Close())

	for _, saved := range []string{"0\n4\n0 1\n1 10\n2 20\n3 30\n", "0\n1\n3 30\n"} {
		disk := afterKill(disk)
		require.NoError(t, logdir.ReplaceFile(disk, good.Dir(), fileformat.EpochFile, []byte(saved)))
		_, l := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
		refillFrom(t, l, good)
		require.Equal(t, good.Epochs(), l.Epochs(), "%q", saved)
	}
}

func TestALogLoadsWithItsHighWatermarkInDamageBeforeTheLastBatch(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	l := m.log()
	replicateAt(t, l, 0, 1, 2)
	l.SetHighWatermark(2)
	m.CheckpointHighWatermarks()
	corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), l.Size()/2)
	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	disk = afterKill(disk)
	removeByPrefix(t, disk, l.Dir(), fileformat.FileName(3, ""), fileformat.LedgerFile)
	writeRecoveryPoint(t, disk, 0)

	_, l = openWithoutGoroutines(t, disk, smallConfig(), m.clock)
	require.NoError(t, l.Err())
	require.Len(t, readAll(t, l, 2, 3), 1)
}
