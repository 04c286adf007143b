package commitlog

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

func TestATimeIndexThatIsTruncatedInUseIsRebuiltByTheNextLookup(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	l := m.log()
	for range 2 {
		offset, _, _, found, err := l.OffsetForTimestamp(1)
		require.NoError(t, err)
		require.True(t, found)
		require.Zero(t, offset)
		f, err := disk.OpenFile(l.segmentPath(0, fileformat.TimeIndexSuffix), os.O_RDWR, 0)
		require.NoError(t, err)
		require.NoError(t, f.Truncate(0))
		require.NoError(t, f.Close())
	}
}

func TestAnOffsetIndexThatIsRightlyEmptyIsNoDamage(t *testing.T) {
	for name, c := range map[string]struct {
		interval        int32
		starts, batches int
		emptied         bool
	}{
		"one large batch after each start": {interval: 4096, starts: 3, batches: 1},
		"a large index interval":           {interval: 10 << 20, starts: 1, batches: 20},
		"a file that has lost its entries": {interval: 4096, starts: 1, batches: 20, emptied: true},
	} {
		t.Run(name, func(t *testing.T) {
			config, dir, clk := DefaultConfig(), t.TempDir(), newClock()
			config.IndexInterval = c.interval
			for range c.starts {
				m := openManager(t, vfs.OS, config, clk, dir)
				for range c.batches {
					produce(t, m.log(), batchSpec{size: 100_000, ts: clk.now().UnixMilli()})
				}
				require.Zero(t, m.env.damage.Rebuilt.Load())
				index := m.log().segmentPath(0, fileformat.IndexSuffix)
				require.NoError(t, m.Close())
				if c.emptied {
					require.NoError(t, os.Truncate(index, 0))
				}
			}
			m := openManager(t, vfs.OS, config, clk, dir)
			require.Len(t, readAll(t, m.log(), 1, m.log().EndOffset()), c.starts*c.batches-1)
			require.Equal(t, c.emptied, m.env.damage.Rebuilt.Load() > 0)
		})
	}
}

func TestTheScrubberRebuildsAZeroedIndexOfAClosedSegment(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	path := m.log().segmentPath(0, fileformat.IndexSuffix)
	disk = afterKill(disk)
	f, err := disk.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(make([]byte, f.Size()), 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())

	l := openManager(t, disk, smallConfig(), m.clock, "/data").log()
	_, _, err = l.Scrub(0, nil, func(int) error { return nil })
	require.NoError(t, err)
	problems, err := Verify(disk, l.Dir())
	require.NoError(t, err)
	require.Empty(t, problems)
}

func TestAnEpochCheckpointThatIsMissingBelowTheRecoveryPointIsReportedAfterAKill(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	disk = afterKill(disk)
	require.NoError(t, disk.Remove(m.log().files.PathOf(fileformat.EpochFile)))
	l := openManager(t, disk, smallConfig(), m.clock, "/data").log()
	require.EqualValues(t, 1, l.env.damage.Rebuilt.Load())
}

// closeWithLaggingStart deletes a log's first segment and closes it. Then it sets one checkpoint
// file back to its state before the deletion. It returns the new first segment's base offset.
func closeWithLaggingStart(t *testing.T, lagging string) (disk *vfstest.CrashFS, m *testManager, marker string, first int64) {
	disk, m, _ = openFilledLog(t)
	l := m.log()
	first, epoch := l.segmentList()[1].Base, l.epochList()[0].Epoch
	_, err := l.AdvanceStartOffset(first+1, "test")
	require.NoError(t, err)
	require.NoError(t, l.applyRetention(0))
	require.Equal(t, first, l.segmentList()[0].Base)
	require.NoError(t, m.Close())
	if lagging == fileformat.EpochFile {
		require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), lagging, fmt.Appendf(nil, "0\n1\n%d 0\n", epoch)))
	} else {
		require.NoError(t, logdir.ReplaceFile(disk, "/data", lagging, []byte("0\n0\n")))
	}
	return disk, m, l.files.PathOf(fileformat.MarkersOf(fileformat.LedgerFile)[0]), first
}

func TestAHighWatermarkBeyondACompactedLogIsOnlyPresumed(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		disk, m, _ := openFilledLog(t)
		require.NoError(t, m.Close())
		require.NoError(t, logdir.ReplaceFile(disk, "/data", fileformat.HighWatermarkFile, []byte("0\n1\ntopic 0 920\n")))
		c := smallConfig()
		c.CleanupCompact = compacted

		_, l := openWithoutGoroutines(t, disk, c, m.clock)
		require.EqualValues(t, 120, l.PresumedHighWatermark())
		if !compacted {
			require.EqualValues(t, 120, l.HighWatermark())
			continue
		}
		require.Zero(t, l.HighWatermark())
		kept, err := l.TruncateAndKeep(100)
		require.NoError(t, err)
		require.NotEmpty(t, kept, "the truncated records may be committed")
		require.EqualValues(t, 100, l.PresumedHighWatermark())
		l.SetHighWatermark(60)
		require.EqualValues(t, 60, l.PresumedHighWatermark())
	}
}

func TestALeaderEpochThatStartsInsideABatchIsFoundAndDerivedAgain(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	for epoch := range int32(2) {
		_, err := m.log().AppendAsLeader(batchSpec{ts: 1, count: 3}.build(t), epoch, AppendOptions{RequireV2: true})
		require.NoError(t, err)
	}
	dir, path := m.log().Dir(), m.log().files.PathOf(fileformat.EpochFile)
	require.NoError(t, m.Close())
	voidLedger(t, disk, dir)
	f, err := disk.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	// The new checkpoint says that epoch 1 starts at offset 2; it really starts at offset 3.
	_, err = f.WriteAt([]byte("0\n2\n0 0\n1 2\n"), 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	problems, err := Verify(disk, dir)
	require.NoError(t, err)
	require.Len(t, problems, 1)

	l := openManager(t, disk, smallConfig(), m.clock, "/data").log()
	_, _, err = l.Scrub(0, nil, nil)
	require.NoError(t, err)
	repairWithoutReplicas(t, l)
	_, end := l.EndOffsetForEpoch(0)
	require.EqualValues(t, 3, end)
	require.EqualValues(t, 1, l.env.damage.Rebuilt.Load())
}

// When one log forces the high watermark checkpoint to be written, the file also gets the high
// watermarks of all other logs in the directory.
func TestTheLeaderEpochOfTheBatchWithTheLogStartOffsetIsChecked(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	l := m.log()
	_, err := l.AdvanceStartOffset(1, "test")
	require.NoError(t, err)
	corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), 13)
	_, _, err = l.Scrub(0, nil, nil)
	require.NoError(t, err)
	first, listed := l.FirstListed()
	require.True(t, listed)
	require.EqualValues(t, 1, first)
}

func TestAHighWatermarkIsNotCheckpointedAheadOfItsLeaderEpoch(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	commit := func(epoch int32) {
		info, err := m.log().AppendAsLeader(batchSpec{ts: 1}.build(t), epoch, AppendOptions{RequireV2: true})
		require.NoError(t, err)
		m.log().SetHighWatermark(info.LastOffset + 1)
	}
	commit(1)
	require.NoError(t, m.log().Flush())
	commit(2)
	require.NoError(t, m.writeOffsets(m.dirs[0], highWatermarks))
	l := openManager(t, afterKill(disk), smallConfig(), m.clock, "/data").log()
	require.Empty(t, l.damage.List().Ranges)
	require.EqualValues(t, 1, l.HighWatermark())

	m.CheckpointHighWatermarks()
	l = openManager(t, afterKill(disk), smallConfig(), m.clock, "/data").log()
	require.Empty(t, l.damage.List().Ranges)
	require.EqualValues(t, 2, l.HighWatermark())
}

func TestTheEndOfAnEpochIsNotServedFromACacheThatWasRebuiltWithoutItsBatches(t *testing.T) {
	for _, checkpoint := range []string{"intact", "in the ledger", "corrupt", "missing"} {
		for lost := range int64(2) {
			t.Run(fmt.Sprint(checkpoint, lost), func(t *testing.T) {
				disk := vfstest.NewCrashFS()
				m := openManager(t, disk, smallConfig(), newClock(), "/data")
				l := m.log()
				for epoch := range int32(3) { // a segment for each of the epochs 1 to 3
					_, err := l.AppendAsLeader(batchSpec{size: int(smallConfig().SegmentBytes) / 2}.build(t), epoch+1, AppendOptions{RequireV2: true})
					require.NoError(t, err)
				}
				require.NoError(t, m.Close())
				require.NoError(t, disk.Remove(l.segmentPath(lost, fileformat.LogSuffix)))
				if checkpoint != "in the ledger" {
					voidLedger(t, disk, l.Dir())
				}
				switch checkpoint {
				case "corrupt":
					require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), fileformat.EpochFile, []byte("x")))
				case "missing", "in the ledger":
					require.NoError(t, disk.Remove(l.files.PathOf(fileformat.EpochFile)))
				}
				for range 2 { // the second start finds the rebuilt file
					m = openManager(t, disk, smallConfig(), m.clock, "/data")
					_, end, err := m.log().ServedEndOffsetForEpoch(int32(lost))
					if checkpoint == "intact" || checkpoint == "in the ledger" {
						require.Equal(t, lost, end)
						_, _, err = m.log().ServedEndOffsetForEpoch(int32(lost) + 1)
						require.NoError(t, err)
					} else {
						require.True(t, IsDamage(err), "epoch %d is said to end at %d: %v", lost, end, err)
					}
					_, _, err = m.log().ServedEndOffsetForEpoch(3)
					require.NoError(t, err)
					if checkpoint == "missing" {
						require.False(t, m.log().damage.List().Stale, "read_committed consumers and producers go on")
					}
					require.NoError(t, m.Close())
				}
			})
		}
	}
}

func TestAWrongEpochOfTheFirstBatchIsFoundWithoutACheckpoint(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	for range 2 {
		_, err := m.log().AppendAsLeader(batchSpec{ts: 1}.build(t), 1, AppendOptions{RequireV2: true})
		require.NoError(t, err)
	}
	image := afterKill(disk)
	voidLedger(t, image, m.log().Dir())
	require.NoError(t, image.RemoveAll(m.log().files.PathOf(fileformat.EpochFile)))
	f, err := image.OpenFile(m.log().segmentPath(0, fileformat.LogSuffix), openCreate, 0o644)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{0x20}, 12)
	require.NoError(t, err)

	l := openManager(t, image, smallConfig(), m.clock, "/data").log()
	_, _, err = l.Scrub(0, nil, nil)
	require.NoError(t, err)
	ranges := l.damage.List().Ranges
	require.Len(t, ranges, 1)
	require.Equal(t, [2]int64{0, 1}, [2]int64{ranges[0].From, ranges[0].To})
}

func TestTheEpochOfALeaderThatWroteNothingLeavesTheCheckpointWhenTheLogGrows(t *testing.T) {
	for _, clean := range []bool{true, false} {
		disk := vfstest.NewCrashFS()
		m := openManager(t, disk, smallConfig(), newClock(), "/data")
		follow := func(offset int64) {
			b := record.Batch(batchSpec{size: 100}.build(t))
			b.SetBaseOffset(offset)
			b.SetPartitionLeaderEpoch(0)
			_, err := m.log().AppendAsFollower(b)
			require.NoError(t, err)
			require.NoError(t, m.log().Flush())
		}
		follow(0)
		require.NoError(t, m.log().AssignEpochStart(2, 1))
		require.NoError(t, m.log().Flush())
		if clean {
			require.NoError(t, m.Close())
		}
		disk = disk.Image(disk.Ops(), vfstest.Everything, 0)
		m = openManager(t, disk, smallConfig(), m.clock, "/data")
		follow(1)
		saved, err := logdir.ReadEpochs(disk, m.log().Dir())
		require.NoError(t, err)
		require.EqualValues(t, []EpochStart{{Epoch: 0, Start: 0}}, saved)
	}
}

func TestAnOpenTransactionBeforeAnEmptyActiveSegmentSurvivesTheLossOfItsSnapshot(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	l := m.log()
	_, err := l.AppendAsFollower(batchSpec{size: 100, pid: 7, txn: true}.build(t))
	require.NoError(t, err)
	l.SetHighWatermark(1)
	require.NoError(t, roll(l))
	require.NoError(t, m.Close())
	require.NoError(t, disk.Remove(l.segmentPath(1, fileformat.SnapshotSuffix)))

	l = openManager(t, disk, smallConfig(), m.clock, "/data").log()
	require.EqualValues(t, 1, l.HighWatermark())
	require.Zero(t, l.LastStableOffset())
}

func TestAWrongEpochStartIsNeverGivenAsAnEndOffset(t *testing.T) {
	for _, start := range []int64{1, 2, 3, 6, 8, 9, 10, 12, 15} { // the right one is 9
		disk := vfstest.NewCrashFS()
		m := openManager(t, disk, smallConfig(), newClock(), "/data")
		for batch := range int32(6) {
			_, err := m.log().AppendAsLeader(batchSpec{ts: 1, count: 3}.build(t), batch/3, AppendOptions{RequireV2: true})
			require.NoError(t, err)
		}
		dir := m.log().Dir()
		require.NoError(t, m.Close())
		voidLedger(t, disk, dir)
		require.NoError(t, logdir.ReplaceFile(disk, dir, fileformat.EpochFile, fmt.Appendf(nil, "0\n2\n0 0\n1 %d\n", start)))

		l := openManager(t, disk, smallConfig(), m.clock, "/data").log()
		_, end, err := l.CheckedEndOffsetForEpoch(0)
		if start != 9 {
			require.True(t, IsDamage(err), "start %d: end offset %d, %v", start, end, err)
			repairWithoutReplicas(t, l)
			_, end, err = l.CheckedEndOffsetForEpoch(0)
		}
		require.NoError(t, err, "start %d", start)
		require.EqualValues(t, 9, end, "start %d", start)
	}
}

func TestABatchWithItsNeighboursLeaderEpochDoesNotRebuildTheCache(t *testing.T) {
	for _, damaged := range []int{2, 3} { // the last batch of epoch 0, and the first of epoch 1
		disk := vfstest.NewCrashFS()
		l := openManager(t, disk, smallConfig(), newClock(), "/data").log()
		var size int
		for batch := range int32(6) {
			info, err := l.AppendAsLeader(batchSpec{ts: 1, count: 1}.build(t), batch/3, AppendOptions{RequireV2: true})
			require.NoError(t, err)
			size = info.Bytes
		}
		f, err := disk.OpenFile(l.segmentPath(0, fileformat.LogSuffix), os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{byte(1 - damaged/3)}, int64(damaged*size+15))
		require.NoError(t, err)
		require.NoError(t, f.Close())

		_, _, err = l.Scrub(0, nil, nil)
		require.NoError(t, err)
		first, listed := l.FirstListed()
		require.True(t, listed)
		require.EqualValues(t, damaged, first)
		_, end := l.EndOffsetForEpoch(0)
		require.EqualValues(t, 3, end)
	}
}

func TestAnEpochWithoutRecordsDoesNotHoldBackTheHighWatermarkCheckpoint(t *testing.T) {
	disk := vfstest.NewCrashFS()
	d, _ := openWithoutGoroutines(t, disk, smallConfig(), newClock())
	l, err := d.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(t, err)
	replicateAt(t, l, 0)
	require.NoError(t, l.AssignEpochStart(2, 1))
	require.NoError(t, l.Flush())
	replicateAt(t, l, 1)
	require.NoError(t, d.writeOffsets(d.dirs[0], highWatermarks))

	_, l = openWithoutGoroutines(t, afterKill(disk), smallConfig(), newClock())
	require.Empty(t, l.damage.List().Ranges)
	require.EqualValues(t, 2, l.HighWatermark())
	require.Len(t, readAll(t, l, 0, 2), 2)
}

// A copy would hide from the truncation that the logs have diverged.
func TestABatchWithADoubtfulEpochIsNotReplacedByOtherRecords(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	replicateAt(t, m.log(), 0)
	_, err := m.log().AppendAsLeader(batchSpec{ts: 1}.build(t), 3, AppendOptions{})
	require.NoError(t, err)
	dir := m.log().Dir()
	require.NoError(t, m.Close())
	voidLedger(t, disk, dir)
	require.NoError(t, logdir.ReplaceFile(disk, dir, fileformat.EpochFile, []byte("0\n1\n0 0\n")))
	_, l := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
	require.NoError(t, l.Contain())
	r, err := l.BeginRefill(0)
	require.NoError(t, err)
	defer r.Close()
	_, err = r.Add(2, batchAt(t, 1, 10))
	require.ErrorContains(t, err, "other records")
}

// A scan for damage ignores such an entry, so a truncation that failed on it would fail for good.
func TestAnIndexEntryBeyondTheLogEndDoesNotBlockATruncation(t *testing.T) {
	c := compactedConfig()
	c.SegmentBytes, c.IndexInterval = 1<<20, 1
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, c, newClock(), "/data")
	replicateAt(t, m.log(), 0, 2, 4)
	require.NoError(t, m.Close()) // writes the index
	_, l := openWithoutGoroutines(t, disk, c, m.clock)
	corruptByte(t, disk, l.segmentPath(0, fileformat.IndexSuffix), 8+3) // the last entry's offset
	require.NoError(t, l.TruncateTo(4))
	require.Len(t, readAll(t, l, 0, l.EndOffset()), 2)
}

func TestAnUndeletePutsNoOtherStartOffsetInDoubt(t *testing.T) {
	disk := vfstest.NewCrashFS()
	d, _ := openWithoutGoroutines(t, disk, smallConfig(), newClock())
	l, err := d.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(t, err)
	deleted, err := d.GetOrCreate(topicref.TopicPartition{Topic: "deleted"}, topicref.TopicID{1}, false)
	require.NoError(t, err)
	replicateAt(t, deleted, 0)
	require.NoError(t, d.Keep(deleted.TP(), 1, 1e6, true))
	replicateAt(t, l, 0, 1, 2)
	require.NoError(t, l.Flush())
	_, err = l.AdvanceStartOffset(2, "a test")
	require.NoError(t, err)
	require.NoError(t, d.Restore(topicref.TopicID{1}, 1, "deleted", []int32{0}))

	_, l = openWithoutGoroutines(t, afterKill(disk), smallConfig(), newClock())
	require.Empty(t, l.damage.List().Ranges)
	require.Equal(t, l.Epochs()[0].Start, l.StartOffset())
	require.Zero(t, l.env.damage.Rebuilt.Load())
}

// fileWithHook calls a function during each read.
type fileWithHook struct {
	vfs.File
	duringRead func()
}

func (f fileWithHook) ReadAt(p []byte, off int64) (int, error) {
	f.duringRead()
	return f.File.ReadAt(p, off)
}

func TestABatchWithAWrongEpochIsNotServedWhenItIsListedDuringTheRead(t *testing.T) {
	disk := vfstest.NewCrashFS()
	l := openManager(t, disk, smallConfig(), newClock(), "/data").log()
	var size int64
	for batch := range int32(6) {
		info, err := l.AppendAsLeader(batchSpec{ts: 1, count: 1}.build(t), batch/3, AppendOptions{RequireV2: true})
		require.NoError(t, err)
		size = int64(info.Bytes)
	}
	f, err := disk.OpenFile(l.segmentPath(0, fileformat.LogSuffix), os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte{1}, 2*size+15) // the last batch of epoch 0
	require.NoError(t, err)

	scrub := sync.OnceFunc(func() {
		_, _, err := l.Scrub(0, nil, nil)
		require.NoError(t, err)
	})
	read := l.readOf(l.segmentList(), 0, fileWithHook{f, scrub}, 0, l.EndPosition())
	good, _, err := read.check(0, 4*size)
	require.NoError(t, err)
	_, listed := l.FirstListed()
	require.True(t, listed)
	require.Equal(t, 2*size, good)
}
