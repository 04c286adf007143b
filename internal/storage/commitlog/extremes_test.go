package commitlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// cleanAgain makes the log dirty and cleans all of it.
func (o *testManager) cleanAgain() {
	appendKeyed(o.t, o.log(), record.BuilderOptions{}, 1, keyedRecord{key: "other"})
	require.NoError(o.t, roll(o.log()))
	require.True(o.t, o.cleanOnce())
	require.NoError(o.t, o.log().CleanerError())
}

func TestMaximumDelaysDoNotOverflow(t *testing.T) {
	c, disk := compactedConfig(), vfstest.NewCrashFS()
	c.DeleteRetentionMs, c.FileDeleteDelayMs = math.MaxInt64, math.MaxInt64
	m := openManager(t, disk, c, newClock(), "/data")
	l := m.log()
	wrapped := m.env.nowMs() + c.DeleteRetentionMs
	_, err := l.AppendAsFollower(keyedBatch(t, record.BuilderOptions{DeleteHorizon: &wrapped}, 7, keyedRecord{key: "Kafka's", tombstone: true}))
	require.NoError(t, err)
	appendKeyed(t, l, record.BuilderOptions{}, 7, keyedRecord{key: "ours", tombstone: true})
	require.NoError(t, endTxn(t, l, 1, record.Commit, 0))
	m.cleanAgain()
	m.cleanAgain()
	left := readAll(t, l, 0, 3)
	require.Len(t, left, 3)
	require.EqualValues(t, 7, left[1].Timestamp)
	_, err = l.AdvanceStartOffset(l.segmentList()[1].Base, "the test")
	require.NoError(t, err)
	require.NoError(t, l.applyRetention(m.env.nowMs()))
	m.removeDue(m.clock.now())
	_, err = disk.Stat(l.segmentPath(0, fileformat.LogSuffix) + fileformat.DeletedSuffix)
	require.NoError(t, err)
}

func TestABatchThatOutgrowsTheLimitForClientsIsStillCleaned(t *testing.T) {
	tombstone := keyedRecord{key: "a key longer than the other", tombstone: true}
	limit := len(keyedBatch(t, record.BuilderOptions{}, 1, tombstone).Payload())
	m := openWith(t, ManagerConfig{Dirs: []string{"/data"}, FS: vfstest.NewCrashFS(), Default: compactedConfig(), MaxDecompressed: limit}, newClock())
	appendKeyed(t, m.log(), record.BuilderOptions{Codec: record.Gzip}, 1, tombstone)
	m.cleanAgain()
	m.cleanAgain()
}

func TestRecoveryDoesNotTruncateOffsetsThatOverflow(t *testing.T) {
	data := append(batchAt(t, 0, 1), batchAt(t, 1<<32, 1)...)
	disk := diskWith(t, map[string][]byte{fileformat.FileName(0, fileformat.LogSuffix): data})
	l := openManager(t, disk, compactedConfig(), newClock(), "/data").log()
	require.ErrorContains(t, l.Err(), "too far")
	after, err := logdir.ReadFile(disk, l.segmentPath(0, fileformat.LogSuffix), 1<<20)
	require.NoError(t, err)
	require.Equal(t, data, after)
}

func TestRecoveryKeepsASealedSegmentThatOverflowsInUse(t *testing.T) {
	late := record.Batch(batchSpec{ts: 9, keys: true}.build(t))
	late.SetBaseOffset(1 << 31)
	disk := diskWith(t, map[string][]byte{
		fileformat.FileName(0, fileformat.LogSuffix):       append(batchAt(t, 0, 2*segment.DefaultIndexInterval), late...),
		fileformat.FileName(1<<31+1, fileformat.LogSuffix): batchAt(t, 1<<31+1, 1),
	})
	// The first round opens the log through recovery. The second uses the indexes that this
	// recovery built.
	for range 2 {
		m := openManager(t, disk, compactedConfig(), newClock(), "/data")
		l := m.log()
		require.NoError(t, l.Err())
		require.Len(t, readAll(t, l, 0, l.EndOffset()), 3)
		at, _, _, _, err := l.OffsetForTimestamp(5)
		require.NoError(t, err)
		require.EqualValues(t, 1<<31, at)
		at, _, _, _, err = l.MaxTimestampOffset()
		require.NoError(t, err)
		require.EqualValues(t, 1<<31, at)
		require.NoError(t, m.Close())
	}
}

// Leader epochs restart when a topic is created again over its old logs.
func TestRestartedLeaderEpochsSurviveAKillAndAreReplicated(t *testing.T) {
	epochs, want := []int32{0, 7, 7, 1, 1, 2}, leaderepoch.List{{Epoch: 0, Start: 0}, {Epoch: 1, Start: 3}, {Epoch: 2, Start: 5}}
	var data []byte
	for offset, epoch := range epochs {
		b := record.Batch(batchAt(t, int64(offset), 1))
		b.SetPartitionLeaderEpoch(epoch)
		data = append(data, b...)
	}
	follower := openManager(t, vfstest.NewCrashFS(), compactedConfig(), newClock(), "/data").log()
	_, err := follower.AppendAsFollower(data)
	require.NoError(t, err)
	require.Equal(t, want, follower.epochList())

	for point := range len(epochs) + 1 {
		disk := diskWith(t, map[string][]byte{fileformat.FileName(0, fileformat.LogSuffix): data, fileformat.EpochFile: want.Encode()})
		require.NoError(t, logdir.ReplaceFile(disk, "/data", "recovery-point-offset-checkpoint", fmt.Appendf(nil, "0\n1\ntopic 0 %d\n", point)))
		m := openManager(t, disk, compactedConfig(), newClock(), "/data")
		require.EqualValues(t, len(epochs), m.log().EndOffset(), "recovery point %d", point)
		require.Equal(t, want, m.log().epochList(), "recovery point %d", point)
		require.NoError(t, m.Close())
		problems, err := Verify(disk, "/data/topic-0")
		require.NoError(t, err)
		require.Empty(t, problems)
	}
}

// openOverflowedLog opens a log with one segment whose relative offsets overflow, as old Kafka
// releases wrote them.
func openOverflowedLog(t *testing.T, data []byte) *testManager {
	disk := diskWith(t, map[string][]byte{fileformat.FileName(0, fileformat.LogSuffix): data})
	require.NoError(t, logdir.WriteCleanShutdown(disk, "/data", noBrokerEpoch))
	return openManager(t, disk, compactedConfig(), newClock(), "/data")
}

func TestOffsetsThatOverflowAreReadWithoutTheIndex(t *testing.T) {
	l := openOverflowedLog(t, append(batchAt(t, 1, 2*segment.DefaultIndexInterval), batchAt(t, 1<<32+5, 1)...)).log()
	require.Len(t, readAll(t, l, 1<<32, l.EndOffset()), 1)
}

func TestSplittingAnOverflowedSegmentKeepsEachAbortedTxnWithItsMarker(t *testing.T) {
	var data []byte
	for i, at := range [][2]int64{{1, 2}, {3, 1 << 32}} {
		b := record.Batch(batchSpec{ts: 1, keys: true, pid: int64(i + 1), txn: true}.build(t))
		marker := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort}, b.ProducerID(), 0, 1)
		b.SetBaseOffset(at[0])
		marker.SetBaseOffset(at[1])
		data = append(append(data, b...), marker...)
	}
	m := openOverflowedLog(t, data)
	l := m.log()
	m.cleanAgain()
	for _, marker := range []int64{2, 1 << 32} {
		list, err := l.segmentList()[segment.Floor(l.segmentList(), marker)].AbortedList()
		require.NoError(t, err)
		require.Len(t, list, 1)
		require.Equal(t, marker, list[0].Last)
	}
}

func TestACleanedSegmentEndsBeforeItsPositionsOverflow(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), compactedConfig(), newClock(), "/data").log()
	out := segment.Output{Files: &l.files, Oldest: l.active(), Pace: func(int64) error { return nil }}
	defer out.Discard()
	require.NoError(t, out.Begin(0))
	out.Pos = math.MaxInt32 - 10
	require.NoError(t, out.Add(batchAt(t, 5, 1), fileformat.Entry{Base: 5, Last: 5}))
	require.Len(t, out.Done, 2)
}

// A leader's segment may have overflowed (KAFKA-6264), and then one fetch holds more offsets than a
// segment can.
func TestAFollowerDoesNotReproduceTheLeadersSegmentOffsetOverflow(t *testing.T) {
	for _, want := range [][]int64{{0, 1 << 31}, {1, 1 << 32}} {
		disk := vfstest.NewCrashFS()
		l := openManager(t, disk, compactedConfig(), newClock(), "/data").log()
		for rest := append(batchAt(t, want[0], 1), batchAt(t, want[1], 1)...); len(rest) > 0; {
			info, err := l.AppendAsFollower(rest)
			require.NoError(t, err)
			require.Positive(t, info.Bytes)
			rest = rest[info.Bytes:]
		}
		require.LessOrEqual(t, want[1]-l.active().Base, int64(math.MaxInt32))
		_, got := survivingRecords(t, openManager(t, afterKill(disk), compactedConfig(), newClock(), "/data").log())
		require.Equal(t, want, got)
	}
}

// Kafka 1.0.0 computes a batch's base offset as its last offset minus the client's lastOffsetDelta,
// which it does not validate. If that delta is one too large, the batch overlaps the previous one.
func TestRecoveryKeepsBatchesWhoseLastOffsetDeltaIsOneTooLarge(t *testing.T) {
	wide := batchAt(t, 0, 1)
	binary.BigEndian.PutUint32(wide[23:], 1)
	binary.BigEndian.PutUint32(wide[17:], crc32.Checksum(wide[21:], fileformat.Castagnoli))
	for _, c := range []struct {
		second     []byte
		point, end int64
	}{{wide, 0, 3}, {wide, 3, 3}, {batchSpec{count: 2, ts: 1}.build(t), 0, 1}} {
		disk := diskWith(t, map[string][]byte{fileformat.FileName(0, fileformat.LogSuffix): slices.Concat(batchAt(t, 0, 1), c.second, batchAt(t, 2, 1))})
		writeRecoveryPoint(t, disk, c.point)
		l := openManager(t, disk, smallConfig(), newClock(), "/data").log()
		require.NoError(t, l.Err())
		require.Len(t, readAll(t, l, 0, l.EndOffset()), int(c.end))
	}
}
