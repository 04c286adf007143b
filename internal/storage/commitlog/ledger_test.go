package commitlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

// voidLedger does what Kafka does when it loads a log.
func voidLedger(t testing.TB, disk vfs.FS, dir string) {
	require.NoError(t, disk.Remove(filepath.Join(dir, ".ledger.deleted")))
}

func fileContent(t testing.TB, disk vfs.FS, path string) []byte {
	data, err := logdir.ReadFile(disk, path, logdir.MaxSmallFile)
	require.NoError(t, err)
	return data
}

func appendInEpochs(t testing.TB, l *Log, epochs ...int32) {
	for _, epoch := range epochs {
		_, err := l.AppendAsLeader(batchSpec{ts: 1}.build(t), epoch, AppendOptions{RequireV2: true})
		require.NoError(t, err)
	}
}

// Kafka checkpoints the log start offset once a minute, and early releases wrote the epochs late.
func TestOnlyALedgerKeepsAStartOffsetThatOneCheckpointLacks(t *testing.T) {
	for _, lagging := range []string{fileformat.StartOffsetFile, fileformat.EpochFile} {
		for _, otherCrashed := range []bool{false, true} {
			disk, m, marker, first := closeWithLaggingStart(t, lagging)
			want := first + 1
			if otherCrashed {
				require.NoError(t, errors.Join(disk.Remove("/data/"+fileformat.CleanShutdownFile), disk.Remove(marker)))
				want = first
			}
			_, l := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
			require.Equal(t, want, l.StartOffset(), "%s %v", lagging, otherCrashed)
			require.False(t, l.NeedsRepair())
			require.Equal(t, want, l.Epochs()[0].Start)
			if otherCrashed {
				require.Zero(t, l.env.damage.Rebuilt.Load(), lagging)
			}
		}
	}
}

func TestAWrongStartOffsetCheckpointDeletesNothing(t *testing.T) {
	for _, wrong := range []int{0, 90, 910} {
		for _, imported := range []bool{false, true} {
			disk, m, _ := openFilledLog(t)
			l := m.log()
			_, err := l.AdvanceStartOffset(10, "test")
			require.NoError(t, errors.Join(err, m.Close()))
			require.NoError(t, logdir.ReplaceFile(disk, "/data", fileformat.StartOffsetFile, fmt.Appendf(nil, "0\n1\ntopic 0 %d\n", wrong)))
			want := 10
			if imported {
				voidLedger(t, disk, l.Dir())
				want = min(wrong, 10)
			}
			_, l = openWithoutGoroutines(t, disk, smallConfig(), m.clock)
			require.EqualValues(t, want, l.StartOffset())
			require.Len(t, readAll(t, l, 10, 120), 110)
			require.EqualValues(t, 1, l.env.damage.Rebuilt.Load())
			starts, err := readOffsetCheckpoint(disk, "/data", fileformat.StartOffsetFile)
			require.NoError(t, err)
			require.LessOrEqual(t, starts[tp0], int64(10), "Kafka could start now")
		}
	}
}

func TestARaisedCleanerOffsetIsNotUsed(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	require.NoError(t, m.Close())
	require.NoError(t, logdir.ReplaceFile(disk, "/data", fileformat.CleanerOffsetFile, []byte("0\n1\ntopic 0 90\n")))
	_, l := openWithoutGoroutines(t, disk, compactedConfig(), m.clock)
	require.Zero(t, l.CleanedOffset())
}

func TestTheLedgerRestoresATopicIDAfterAKill(t *testing.T) {
	disk, id := vfstest.NewCrashFS(), topicref.TopicID{1, 2, 3}
	d, _ := openWithoutGoroutines(t, disk, smallConfig(), newClock())
	l, err := d.GetOrCreate(tp0, id, false)
	require.NoError(t, err)
	appendInEpochs(t, l, 0)
	disk = afterKill(disk)
	require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), fileformat.PartitionMetadataFile, fileformat.EncodePartitionMetadata(topicref.TopicID{9, 9, 9})))

	_, l = openWithoutGoroutines(t, disk, smallConfig(), newClock())
	require.NoError(t, l.RestoreTopicID(topicref.TopicID{7}))
	require.Equal(t, topicref.TopicID{9, 9, 9}, l.TopicID(), "a new topic does not get the old one's records")
	require.NoError(t, l.RestoreTopicID(id))
	require.Equal(t, id, l.TopicID())
}

// Each prefix of the file is a lost, a torn or a stale ledger.
func TestALostTornOrStaleLedgerLosesNoRecord(t *testing.T) {
	for _, clean := range []bool{false, true} {
		disk := vfstest.NewCrashFS()
		m := openManager(t, disk, smallConfig(), newClock(), "/data")
		l := m.log()
		appendInEpochs(t, l, 0, 0, 2, 3, 3)
		l.SetHighWatermark(5)
		_, err := l.AdvanceStartOffset(1, "test")
		require.NoError(t, errors.Join(err, l.CheckpointStartOffset()))
		appendInEpochs(t, l, 5, 6)
		if clean {
			require.NoError(t, m.Close())
		} else {
			appendInEpochs(t, l, 6) // a single last batch: see the next test
		}
		data := fileContent(t, disk, l.files.PathOf(fileformat.LedgerFile))
		for size := range data {
			image := afterKill(disk)
			require.NoError(t, logdir.ReplaceFile(image, l.Dir(), fileformat.LedgerFile, data[:size]))
			_, loaded := openWithoutGoroutines(t, image, smallConfig(), m.clock)
			require.Equal(t, l.Epochs(), loaded.Epochs(), "%q", data[:size])
			require.EqualValues(t, 1, loaded.StartOffset())
			require.Len(t, readAll(t, loaded, 1, l.EndOffset()), int(l.EndOffset()-1))
			require.False(t, loaded.NeedsRepair())
		}
	}
}

func TestALastBatchWithAnUnrecordedEpochIsTornUnlessItIsCommitted(t *testing.T) {
	for _, committed := range []bool{false, true} {
		disk := vfstest.NewCrashFS()
		m := openManager(t, disk, smallConfig(), newClock(), "/data")
		l := m.log()
		appendInEpochs(t, l, 1, 1, 1)
		if committed {
			l.SetHighWatermark(3)
			m.CheckpointHighWatermarks()
		}
		disk = afterKill(disk)
		corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), l.Size()/3*2+14)

		_, loaded := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
		require.Equal(t, l.Epochs(), loaded.Epochs())
		if first, _ := loaded.FirstListed(); committed {
			require.EqualValues(t, 2, first)
		} else {
			require.EqualValues(t, 2, loaded.EndOffset())
			require.Equal(t, []int64{l.Size() / 3}, quarantined(t, loaded))
		}
	}
}

func setBaseOffset(t testing.TB, disk vfs.FS, l *Log, pos int64, offset byte) {
	f, err := disk.OpenFile(l.segmentPath(0, fileformat.LogSuffix), os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{offset}, pos+7)
	require.NoError(t, errors.Join(err, f.Close()))
}

func TestAReadDoesNotSkipAMovedBatchBeforeARecentOne(t *testing.T) {
	disk, clock := vfstest.NewCrashFS(), newClock()
	l := openManager(t, disk, smallConfig(), clock, "/data").log()
	appendInEpochs(t, l, 0, 0)
	clock.advance(time.Second)
	appendInEpochs(t, l, 0)
	setBaseOffset(t, disk, l, l.Size()/3, 0)
	_, err := l.Read(1, ReadOptions{UpTo: 3, MaxBytes: 1 << 20})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
}

func TestABatchDoesNotMoveIntoOffsetsThatARepairHasDropped(t *testing.T) {
	disk := vfstest.NewCrashFS()
	l := openManager(t, disk, smallConfig(), newClock(), "/data").log()
	for range 3 {
		produce(t, l, batchSpec{count: 3, ts: 1})
	}
	l.SetHighWatermark(9)
	_, err := l.AdvanceStartOffset(4, "test")
	require.NoError(t, err)
	setBaseOffset(t, disk, l, 0, 4)
	_, _, err = l.Scrub(0, nil, nil)
	require.NoError(t, err)
	require.Empty(t, l.Damage())

	setBaseOffset(t, disk, l, 0, 1)
	_, err = l.Read(4, ReadOptions{UpTo: 9, MaxBytes: 1 << 20})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	require.NoError(t, l.Contain())
	first, _ := l.FirstListed()
	require.EqualValues(t, 4, first)
}

func TestTheGapOfAMovedBatchIsNotRestoredFromTheQuarantine(t *testing.T) {
	disk, clock := vfstest.NewCrashFS(), newClock()
	l := openManager(t, disk, smallConfig(), clock, "/data").log()
	appendInEpochs(t, l, 0, 0, 0, 0)
	second := l.Size() / 4
	for _, wrong := range []byte{2, 1} { // offset 1 is lost, and offset 2 moves into its place
		setBaseOffset(t, disk, l, second, wrong)
		_, _, err := l.Scrub(0, nil, nil)
		require.NoError(t, err)
	}
	for range 3 {
		require.NoError(t, l.Contain())
		require.True(t, l.damage.List().Lacks(2, 3))
		clock.advance(time.Minute)
	}
}

func TestAFailedRepairDoesNotListOffsetsThatWereDeletedMeanwhile(t *testing.T) {
	disk := vfstest.NewCrashFS()
	l := openManager(t, disk, smallConfig(), newClock(), "/data").log()
	produce(t, l, batchSpec{count: 3, ts: 1})
	l.SetHighWatermark(3)
	setBaseOffset(t, disk, l, 0, 9)
	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	r, err := l.BeginRefill(0)
	require.NoError(t, err)
	defer r.Close()
	_, err = l.AdvanceStartOffset(1, "test")
	require.NoError(t, err)
	r.Leave(3, false)
	require.NoError(t, r.Commit())
	first, _ := l.FirstListed()
	require.EqualValues(t, 1, first)
}

func TestANewEpochIsSyncedBeforeItsBatchesAreChecked(t *testing.T) {
	clock := newClock()
	d, _ := openWithoutGoroutines(t, vfstest.NewCrashFS(), smallConfig(), clock)
	l, err := d.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(t, err)
	appendInEpochs(t, l, 3)
	require.True(t, l.ledger.Unsynced(1), "the append does not wait")
	d.Work(clock.now().Add(recentMs * time.Millisecond))
	require.False(t, l.ledger.Unsynced(1))
}

// A crash can leave a repaired batch in the damage list.
func TestAConfirmedEpochIsStillChecked(t *testing.T) {
	disk := vfstest.NewCrashFS()
	l := openManager(t, disk, smallConfig(), newClock(), "/data").log()
	appendInEpochs(t, l, 0)
	path := l.segmentPath(0, fileformat.LogSuffix)
	l.damage.MarkMismatch(OffsetRange{To: 1}, path, damagelist.WrongEpoch)
	r, err := l.BeginRefill(0)
	require.NoError(t, err)
	defer r.Close()
	_, err = r.Add(2, fileContent(t, disk, path))
	require.NoError(t, errors.Join(err, r.Commit()))
	require.True(t, l.damage.List().Empty())
}

func TestALeaderWithoutRecordsWritesNothing(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	appendInEpochs(t, m.log(), 0)
	m.CheckpointHighWatermarks()
	before := disk.Ops()
	require.NoError(t, m.log().AssignEpochStart(1, 1))
	m.CheckpointHighWatermarks()
	require.Equal(t, before, disk.Ops())
}

func TestTheScrubberFindsAMovedCompressedMessage(t *testing.T) {
	for _, format := range []Format{FormatV0, FormatV1} {
		for moved := range int64(4) {
			c, disk := smallConfig(), vfstest.NewCrashFS()
			c.Format, c.Compression = format, Compression{Codec: record.Gzip, Level: record.DefaultLevel}
			l := openManager(t, disk, c, newClock(), "/data").log()
			var at []int64
			for range 4 {
				at = append(at, l.Size())
				produce(t, l, batchSpec{count: 3, ts: 1})
			}
			setBaseOffset(t, disk, l, at[moved], byte(3*moved+2)^1)

			_, _, err := l.Scrub(0, nil, nil)
			require.NoError(t, err)
			require.Len(t, l.Damage(), 1)
			require.Equal(t, [2]int64{3 * moved, 3*moved + 3}, [2]int64{l.Damage()[0].From, l.Damage()[0].To})
		}
	}
}

func TestNoReplicaCountsAsFlushedAfterKafkaHasRun(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	require.True(t, m.SaveReplicaState(ReplicaState{Generation: 3, Flushed: []topicref.TopicPartition{tp0}}))
	d, _ := openWithoutGoroutines(t, afterKill(disk), smallConfig(), m.clock)
	require.NotEmpty(t, d.DirsAtStart()[0].State.Flushed)
	voidLedger(t, disk, m.log().Dir())
	d, _ = openWithoutGoroutines(t, afterKill(disk), smallConfig(), m.clock)
	require.Empty(t, d.DirsAtStart()[0].State.Flushed)
	require.EqualValues(t, 3, d.DirsAtStart()[0].State.Generation)
}

func TestARepairComparesWithTheFileAndNotWithTheCachedAppend(t *testing.T) {
	l := openManager(t, vfs.OS, smallConfig(), newClock(), t.TempDir()).log()
	replicateAt(t, l, 0)
	readAll(t, l, 0, 1) // a reader at the end turns the cache on
	pos := l.Size()
	replicateAt(t, l, 1)
	path := l.segmentPath(0, fileformat.LogSuffix)
	good := fileContent(t, vfs.OS, path)
	bad := slices.Clone(good)
	bad[pos+15]++
	require.NoError(t, os.WriteFile(path, bad, 0o644))

	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	repairWithoutReplicas(t, l)
	require.Equal(t, good, fileContent(t, vfs.OS, path))
}

func TestAnIdleImportedLogGetsNoLedger(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	l := m.log()
	appendInEpochs(t, l, 0)
	require.NoError(t, m.Close())
	voidLedger(t, disk, l.Dir())
	require.NoError(t, openManager(t, disk, smallConfig(), m.clock, "/data").Close())
	require.Nil(t, fileContent(t, disk, l.files.PathOf(fileformat.LedgerFile)))
}

func TestAKillBeforeTheStartOffsetCheckpointIsNoDamage(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	_, err := m.log().AdvanceStartOffset(10, "test")
	require.NoError(t, err)
	m.syncLedgers()
	_, l := openWithoutGoroutines(t, afterKill(disk), smallConfig(), m.clock)
	require.EqualValues(t, 10, l.StartOffset())
	require.Zero(t, l.env.damage.Rebuilt.Load())
}

func TestRestoringBothCheckpointsLowersTheStartOffset(t *testing.T) {
	disk, m, marker, first := closeWithLaggingStart(t, fileformat.StartOffsetFile)
	require.NoError(t, logdir.ReplaceFile(disk, filepath.Dir(marker), fileformat.EpochFile, fmt.Appendf(nil, "0\n1\n0 %d\n", first)))
	_, l := openWithoutGoroutines(t, disk, smallConfig(), m.clock)
	require.Equal(t, first, l.StartOffset())
}
