package commitlog

import (
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

func tieredConfig() Config {
	c := smallConfig()
	c.Tiered, c.LocalRetentionMs, c.IndexInterval = true, 1000, 100
	return c
}

// tieredLog returns a log with segments at offsets 0, 10, 20 and 30, which ends at 40. Each segment
// has its own leader epoch, from 0 on. Producer 7 has a transaction from offset 15 that is aborted
// at 25. Record n has a timestamp n ms after the clock's start. All are past local retention.
func tieredLog(t *testing.T, c Config) (*vfstest.CrashFS, *testManager, *Log) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, c, newClock(), "/data")
	return disk, m, fillTieredLog(t, m)
}

func fillTieredLog(t *testing.T, m *testManager) *Log {
	l := m.log()
	for n := range int64(40) {
		if n%10 == 0 {
			require.NoError(t, roll(l))
		}
		spec := batchSpec{size: 100, ts: newClock().at.UnixMilli() + n}
		if n == 15 {
			spec.pid, spec.txn = 7, true
		}
		b := record.Batch(spec.build(t))
		if n == 25 {
			b = abortMarker(t, spec.ts)
		}
		b.SetBaseOffset(n)
		b.SetPartitionLeaderEpoch(int32(n / 10))
		_, err := l.AppendAsFollower(b)
		require.NoError(t, err)
	}
	l.SetHighWatermark(40)
	require.NoError(t, l.Flush())
	m.clock.advance(time.Minute)
	return l
}

func abortMarker(t *testing.T, ts int64) record.Batch {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), &clock{at: time.UnixMilli(ts)}, "/data").log()
	require.NoError(t, endTxn(t, l, 7, record.Abort, 0))
	r, err := l.Read(0, ReadOptions{MaxBytes: 1000, UpTo: 1})
	require.NoError(t, err)
	defer r.Range.Release()
	b, err := r.Range.ReadAll()
	require.NoError(t, err)
	return b
}

var fourEpochs = []EpochStart{{Epoch: 0, Start: 0}, {Epoch: 1, Start: 10}, {Epoch: 2, Start: 20}, {Epoch: 3, Start: 30}}

// expireBelow reports that remote storage reaches end, and applies retention.
func expireBelow(t *testing.T, l *Log, end int64) {
	t.Helper()
	l.SetRemoteEnd(l.TierFacts(), end)
	require.NoError(t, l.applyRetention(l.env.nowMs()))
}

func requireOffsets(t *testing.T, l *Log, start, local, end int64) {
	t.Helper()
	require.NoError(t, l.Err())
	require.Equal(t, []int64{start, local, end}, []int64{l.StartOffset(), l.LocalStartOffset(), l.EndOffset()})
	require.GreaterOrEqual(t, l.HighWatermark(), local)
}

func openUpload(t *testing.T, l *Log, i int) *Upload {
	t.Helper()
	u, err := l.OpenUpload(l.TierFacts().Sealed[i])
	require.NoError(t, err)
	t.Cleanup(u.Close)
	return u
}

// eachPowerCut calls check with the log after a power failure at every file operation from first
// on.
func eachPowerCut(t *testing.T, disk *vfstest.CrashFS, m *testManager, first int, check func(l *Log)) {
	for op, last := first, disk.Ops(); op <= last; op++ {
		for _, a := range vfstest.Adversaries {
			after := openManager(t, disk.Image(op, a, uint64(op)), tieredConfig(), m.clock, "/data")
			check(after.log())
			require.NoError(t, after.Close())
		}
	}
}

func TestLocalRetentionDeletesOnlyWhatIsRemoteAndKeepsTheStartOffset(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	require.NoError(t, l.applyRetention(m.clock.at.AddDate(1, 0, 0).UnixMilli()))
	requireOffsets(t, l, 0, 0, 40)
	expireBelow(t, l, 29)
	requireOffsets(t, l, 0, 20, 40)
	require.NoError(t, m.Close())
	problems, err := VerifyReplica(disk, l.Dir())
	require.NoError(t, err)
	require.Empty(t, problems)

	l = openManager(t, disk, tieredConfig(), m.clock, "/data").log()
	requireOffsets(t, l, 0, 20, 40)
	require.False(t, l.NeedsRepair())
	l.ledger.Edit(func(s *ledger.State) { s.Imported = l.EndOffset() })
	require.NoError(t, l.importEpochsAgain())
	require.Equal(t, fourEpochs, l.Epochs())
	_, err = l.Read(19, ReadOptions{MaxBytes: 1000, UpTo: 40})
	require.ErrorIs(t, err, kerr.OffsetMovedToTieredStorage)
	require.Len(t, readAll(t, l, 20, 40), 20)
	require.Equal(t, []int64{0}, l.OffsetsBefore(OffsetsEarliest, 1))

	expireBelow(t, l, 30)
	require.EqualValues(t, 40, l.TierFacts().Sealed[0].Next, "the expired active segment is rolled")
	expireBelow(t, l, 40)
	requireOffsets(t, l, 0, 40, 40)
	_, err = l.AdvanceStartOffset(12, "test")
	require.NoError(t, err)
	requireOffsets(t, l, 12, 40, 40)
	_, err = l.Read(11, ReadOptions{MaxBytes: 1000, UpTo: 40})
	require.ErrorIs(t, err, kerr.OffsetOutOfRange)
}

func TestLocalRetentionBytesAndTheTotalRetentionAsItsDefault(t *testing.T) {
	c := tieredConfig()
	c.LocalRetentionMs = sameAsTotal
	_, _, l := tieredLog(t, c)
	expireBelow(t, l, 30)
	requireOffsets(t, l, 0, 0, 40)
	c.LocalRetentionBytes = l.Size() - l.segmentList()[0].Size.Load()
	l.SetConfig(c)
	expireBelow(t, l, 30)
	requireOffsets(t, l, 0, 10, 40)
	c.RetentionMs = 1000
	l.SetConfig(c)
	expireBelow(t, l, 30)
	requireOffsets(t, l, 0, 30, 40)
}

func TestAPowerCutDuringLocalRetentionKeepsStartOffsetEpochsAndProducers(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	first := disk.Ops()
	expireBelow(t, l, 20)
	eachPowerCut(t, disk, m, first, func(l *Log) {
		require.Equal(t, fourEpochs, l.Epochs())
		l.SetHighWatermark(40)
		expireBelow(t, l, 20)
		requireOffsets(t, l, 0, 20, 40)
		require.NoError(t, l.TruncateTo(22))
		require.True(t, hasOpenTxn(l, 7))
	})
}

func TestATruncationLowersTheRemoteEndAndNeverRaisesTheStartOffset(t *testing.T) {
	_, _, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 10)
	old := l.TierFacts()
	l.SetRemoteEnd(old, 30)
	u := openUpload(t, l, 1)
	require.NoError(t, l.TruncateTo(22))
	require.True(t, IsInterrupted(u.Check()))
	l.SetRemoteEnd(old, 30)
	require.EqualValues(t, 22, l.RemoteEnd())
	_, err := l.OpenUpload(old.Sealed[0])
	require.True(t, IsInterrupted(err), "the transaction is open again")

	_, err = l.TruncateAndKeep(5)
	require.NoError(t, err)
	requireOffsets(t, l, 0, 0, 0)
	require.Zero(t, l.RemoteEnd())
}

func TestAnUploadHasGoodIndexesAndASnapshotWhateverTheFilesHold(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	second, third := openUpload(t, l, 1), openUpload(t, l, 2)
	begin := newClock().at.UnixMilli()
	require.Equal(t, SealedSegment{Base: 10, Next: 20, Size: l.segmentList()[1].Size.Load(), MaxTimestamp: begin + 19}, second.SealedSegment)
	require.Equal(t, fourEpochs[1:2], second.Epochs)
	require.Equal(t, "0\n2\n0 0\n1 10\n", string(second.EpochCheckpoint))
	require.Nil(t, second.TxnIndex)
	data, err := io.ReadAll(second.Records)
	require.NoError(t, err)
	require.EqualValues(t, 13, OffsetInTimeIndex(append(second.TimeIndex, make([]byte, 1200)...), 10, begin+14))
	require.EqualValues(t, 10, OffsetInTimeIndex(second.TimeIndex, 10, 0))
	aborted, err := ParseAbortedIndex(third.TxnIndex, 20)
	require.NoError(t, err)
	found, complete := aborted.Find(10, 30, 20)
	require.True(t, complete)
	require.Equal(t, []AbortedTxn{{7, 15}}, found)
	found, complete = aborted.Find(10, 25, 20)
	require.False(t, complete || len(found) > 0, "the marker is in an abandoned part of the segment")

	replay, err := NewProducerReplay(openUpload(t, l, 0).ProducerSnapshot)
	require.NoError(t, err)
	for len(data) > 0 {
		size, _ := record.PeekSize(data)
		require.NoError(t, replay.Apply(data[:size]))
		data = data[size:]
	}
	first, _ := replay.FirstOpen()
	require.EqualValues(t, 15, first)
	require.Equal(t, second.ProducerSnapshot, replay.Snapshot())

	require.NoError(t, m.Close())
	corruptByte(t, disk, l.segmentPath(20, fileformat.SnapshotSuffix), 12)
	corruptByte(t, disk, l.segmentPath(10, fileformat.IndexSuffix), 15)
	require.NoError(t, disk.Remove(l.segmentPath(20, fileformat.TxnIndexSuffix)))
	l = openManager(t, disk, tieredConfig(), m.clock, "/data").log()
	again := openUpload(t, l, 1)
	require.Equal(t, second.ProducerSnapshot, again.ProducerSnapshot)
	require.Empty(t, again.OffsetIndex, "a rebuilt index has an entry every 4 KiB")
	require.Equal(t, third.TxnIndex, openUpload(t, l, 2).TxnIndex)
}

func TestADamagedSegmentIsUploadedOnlyAfterItsRepair(t *testing.T) {
	disk, _, l := tieredLog(t, tieredConfig())
	_, _, other := tieredLog(t, tieredConfig())
	corruptByte(t, disk, l.segmentPath(10, fileformat.LogSuffix), 300)
	for range 2 {
		_, err := l.OpenUpload(l.TierFacts().Sealed[1])
		require.True(t, IsDamage(err), "%v", err)
		require.NoError(t, l.Contain())
	}
	refillFrom(t, l, other)
	require.NoError(t, l.Contain())
	require.Equal(t, openUpload(t, other, 1).SealedSegment, openUpload(t, l, 1).SealedSegment)
}

func TestAnUploadFailsIfItsSegmentIsDamagedAfterTheVerification(t *testing.T) {
	disk, _, l := tieredLog(t, tieredConfig())
	u := openUpload(t, l, 1)
	corruptByte(t, disk, l.segmentPath(10, fileformat.LogSuffix), 300)
	_, err := io.ReadAll(u.Records)
	require.True(t, IsDamage(err), "%v", err)
	require.True(t, IsDamage(u.Check()))
}

func TestALostSegmentOfATieredLogIsDamageUntilACopyIsFound(t *testing.T) {
	lose := func(base int64) *Log {
		disk, m, l := tieredLog(t, tieredConfig())
		expireBelow(t, l, 10)
		require.NoError(t, m.Close())
		require.NoError(t, disk.Remove(l.segmentPath(base, fileformat.LogSuffix)))
		m = openManager(t, disk, tieredConfig(), m.clock, "/data")
		require.NoError(t, m.log().ReportMissing(m.log().TierFacts(), 10))
		l = openManager(t, afterKill(disk), tieredConfig(), m.clock, "/data").log()
		requireOffsets(t, l, 0, 10, 40)
		listed, _ := l.FirstListed()
		require.Equal(t, base, listed)
		_, err := l.OpenUpload(l.TierFacts().Sealed[0])
		require.True(t, IsDamage(err), "%v", err)
		return l
	}
	lose(20)

	l := lose(10)
	_, _, other := tieredLog(t, tieredConfig())
	refillFrom(t, l, other)
	require.Len(t, readAll(t, l, 10, 40), 30)

	l = lose(10)
	c := tieredConfig()
	c.LocalRetentionMs = -1
	l.SetConfig(c)
	expireBelow(t, l, 30)
	requireOffsets(t, l, 0, 20, 40)
	require.Empty(t, l.damage.List().Ranges, "the remote copy replaces the segment")

	l = lose(10)
	repairWithoutReplicas(t, l)
	requireOffsets(t, l, 0, 10, 40)
	require.NoError(t, l.SkipDamage(10, 20))
	require.NoError(t, l.Contain())
	u := openUpload(t, l, 0)
	require.Equal(t, []int64{10, 30}, []int64{u.Base, u.Next}, "skipped offsets leave no hole between remote segments")
	require.EqualValues(t, 23, OffsetInTimeIndex(u.TimeIndex, 10, newClock().at.UnixMilli()+24))
}

func TestTheAbortOfARemoteTransactionIsFoundWithoutItsIndex(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 20)
	require.NoError(t, m.Close())
	require.NoError(t, disk.Remove(l.segmentPath(20, fileformat.TxnIndexSuffix)))
	found, base, err := openManager(t, disk, tieredConfig(), m.clock, "/data").log().LocalAborted(12, 17)
	require.NoError(t, err)
	require.EqualValues(t, 20, base)
	require.Equal(t, []AbortedTxn{{7, 15}}, found)
}

func TestTheRepairOfALostFirstSegmentKeepsTheAbortOfARemoteTransaction(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	_, _, other := tieredLog(t, tieredConfig())
	expireBelow(t, l, 20)
	require.NoError(t, m.Close())
	require.NoError(t, disk.Remove(l.segmentPath(20, fileformat.LogSuffix)))
	l = openManager(t, disk, tieredConfig(), m.clock, "/data").log()
	require.NoError(t, l.ReportMissing(l.TierFacts(), 20))
	_, _, err := l.LocalAborted(12, 17)
	require.Error(t, err, "the marker is in the lost segment")
	refillFrom(t, l, other)
	require.NoError(t, l.Contain())
	require.Equal(t, openUpload(t, other, 2).TxnIndex, openUpload(t, l, 0).TxnIndex)
}

func TestALostFirstSnapshotNeverHidesTheAbortOfARemoteTransaction(t *testing.T) {
	for _, lost := range []string{fileformat.LogSuffix, fileformat.TxnIndexSuffix} {
		disk, m, l := tieredLog(t, tieredConfig())
		_, _, other := tieredLog(t, tieredConfig())
		expireBelow(t, l, 20)
		require.NoError(t, m.Close())
		require.NoError(t, disk.Remove(l.segmentPath(20, lost)))
		require.NoError(t, disk.Remove(l.segmentPath(20, fileformat.SnapshotSuffix)))
		l = openManager(t, disk, tieredConfig(), m.clock, "/data").log()
		if require.NoError(t, l.ReportMissing(l.TierFacts(), 20)); lost == fileformat.LogSuffix {
			refillFrom(t, l, other)
		}
		require.NoError(t, l.Contain())
		refused := func() {
			_, _, err := l.LocalAborted(12, 17)
			require.ErrorIs(t, err, kerr.KafkaStorageError)
			_, err = l.OpenUpload(l.TierFacts().Sealed[0])
			require.True(t, IsDamage(err), "%v", err)
			expireBelow(t, l, 30)
			requireOffsets(t, l, 0, 20, 40)
		}
		refused()
		base, lacks := l.LacksFirstSnapshot()
		require.True(t, lacks)
		require.NoError(t, l.RestoreFirstSnapshot(l.TierFacts(), base, openUpload(t, other, 1).ProducerSnapshot))
		refused()

		require.NoError(t, l.Contain())
		found, _, err := l.LocalAborted(12, 17)
		require.NoError(t, err)
		require.Equal(t, []AbortedTxn{{7, 15}}, found)
		require.Equal(t, openUpload(t, other, 2).TxnIndex, openUpload(t, l, 0).TxnIndex)
		expireBelow(t, l, 30)
		requireOffsets(t, l, 0, 30, 40)
	}
}

func TestARestoredFirstSnapshotBringsBackTheProducersOfRemoteRecords(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	snapshot, want := openUpload(t, l, 2).ProducerSnapshot, l.ProducerStates()
	require.Len(t, want, 1)
	expireBelow(t, l, 30)
	_, lacks := l.LacksFirstSnapshot()
	require.False(t, lacks)

	require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), snapshotName(30), snapshot[1:]))
	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	_, lacks = l.LacksFirstSnapshot()
	require.True(t, lacks, "the scrubber has removed the damaged snapshot")

	require.NoError(t, l.TruncateTo(35))
	require.Empty(t, l.ProducerStates())
	require.NoError(t, l.RestoreFirstSnapshot(l.TierFacts(), 30, snapshot))
	require.NoError(t, l.Contain())
	require.Equal(t, want, l.ProducerStates())
	require.NoError(t, m.Close())
}

func TestTheProducersOfADamagedSegmentThatIsDeletedComeFromRemoteStorage(t *testing.T) {
	for name, c := range map[string]struct{ truncated, closed bool }{
		"no snapshot":               {},
		"a snapshot after a replay": {truncated: true},
		"a shutdown in between":     {truncated: true, closed: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfstest.NewCrashFS()
			m := openManager(t, disk, tieredConfig(), newClock(), "/data")
			l, size := m.log(), 0
			for n := range int32(3) {
				size = produce(t, l, batchSpec{size: 100, pid: 7, seq: n, ts: m.clock.at.UnixMilli()}).Bytes
			}
			want := l.ProducerStates()
			require.NoError(t, roll(l))
			l.SetHighWatermark(3)
			require.NoError(t, l.Flush())
			remote := openUpload(t, l, 0).ProducerSnapshot
			m.clock.advance(time.Minute)
			corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), int64(3*size-10))
			require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), snapshotName(3), remote[1:]))
			_, _, err := l.Scrub(0, nil, nil)
			require.NoError(t, err)
			require.NoError(t, l.Contain())
			if c.truncated {
				produce(t, l, batchSpec{size: 100, ts: 1})
				require.NoError(t, l.TruncateTo(3))
				require.NotEqual(t, want, l.ProducerStates())
			}

			expireBelow(t, l, 3)
			requireOffsets(t, l, 0, 3, 3)
			require.NoError(t, l.Contain())
			if c.closed {
				require.NoError(t, m.Close())
				l = openManager(t, disk, tieredConfig(), m.clock, "/data").log()
			}
			_, lacks := l.LacksFirstSnapshot()
			require.True(t, lacks)
			require.NoError(t, l.RestoreFirstSnapshot(l.TierFacts(), 3, remote))
			require.NoError(t, l.Contain())
			require.Equal(t, want, l.ProducerStates())
		})
	}
}

func TestARestartFromRemoteIsAllOrNothing(t *testing.T) {
	_, _, leader := tieredLog(t, tieredConfig())
	u := openUpload(t, leader, 1)
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, tieredConfig(), newClock(), "/data")
	l := m.log()
	produce(t, l, batchSpec{ts: 1})
	require.ErrorContains(t, l.RestartFromRemote(20, 3, u.EpochCheckpoint, u.ProducerSnapshot[1:]), "producer snapshot")
	require.ErrorContains(t, l.RestartFromRemote(20, 3, []byte("0\n2\n"), u.ProducerSnapshot), "leader epoch")
	requireOffsets(t, l, 0, 0, 1)

	first := disk.Ops()
	require.NoError(t, l.RestartFromRemote(20, 3, u.EpochCheckpoint, u.ProducerSnapshot))
	restarted := func(l *Log) {
		requireOffsets(t, l, 3, 20, 20)
		require.Equal(t, []EpochStart{{Epoch: 0, Start: 3}, {Epoch: 1, Start: 10}}, l.Epochs())
		require.EqualValues(t, 15, l.LastStableOffset())
	}
	restarted(l)
	last := disk.Ops()
	eachPowerCut(t, disk, m, first, func(l *Log) {
		if l.EndOffset() > 3 {
			restarted(l)
		} else {
			require.NoError(t, l.Err())
			require.Empty(t, l.ProducerStates())
		}
	})
	eachPowerCut(t, disk, m, last, restarted)
}

func TestAPowerCutDuringAFullTruncationLeavesNoOffsetsThatLookRemote(t *testing.T) {
	for _, c := range []Config{tieredConfig(), smallConfig()} { // the second is tiered from the restart on
		disk, m, l := tieredLog(t, c)
		first := disk.Ops()
		require.NoError(t, l.TruncateFullyAndStartAt(100, noOffset))
		requireOffsets(t, l, 100, 100, 100)
		eachPowerCut(t, disk, m, first, func(l *Log) {
			require.NoError(t, l.Err())
			require.Equal(t, l.StartOffset(), l.LocalStartOffset())
		})
	}
}

func TestAKillAfterALostFirstSegmentKeepsTheActiveSegment(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 20)
	require.NoError(t, l.TruncateTo(30))
	require.NoError(t, roll(l))
	b := record.Batch(batchSpec{size: 100}.build(t))
	b.SetBaseOffset(30)
	b.SetPartitionLeaderEpoch(3)
	_, err := l.AppendAsFollower(b)
	require.NoError(t, err)
	require.NoError(t, disk.Remove(l.segmentPath(20, fileformat.LogSuffix)))

	disk = afterKill(disk)
	m = openManager(t, disk, tieredConfig(), m.clock, "/data")
	l = m.log()
	require.NoError(t, l.ReportMissing(l.TierFacts(), 20))
	require.NoError(t, m.writeOffsets(m.dirOf(l), recoveryPoints))
	requireOffsets(t, openManager(t, afterKill(disk), tieredConfig(), m.clock, "/data").log(), 0, 20, 31)
}

func TestCheckpointingOneStartOffsetPutsNoOtherInDoubt(t *testing.T) {
	// A flusher would sync the ledger at any time, and with it the new start offset.
	disk, clk := vfstest.NewCrashFS(), newClock()
	driven, _ := openWithoutGoroutines(t, disk, tieredConfig(), clk)
	m := &testManager{driven.Manager, t, clk}
	l := fillTieredLog(t, m)
	other, err := m.GetOrCreate(topicref.TopicPartition{Topic: "other"}, topicref.TopicID{}, false)
	require.NoError(t, err)
	_, err = l.AdvanceStartOffset(5, "a test")
	require.NoError(t, err)
	require.NoError(t, other.CheckpointStartOffset())
	l = openManager(t, afterKill(disk), tieredConfig(), m.clock, "/data").log()
	require.Empty(t, l.damage.List().Ranges)
	requireOffsets(t, l, 0, 0, 40) // its own checkpoint was not due yet
	require.Zero(t, l.env.damage.Rebuilt.Load())
}

func TestLeaderEpochsAreUnsavedWhileTheyAreWritten(t *testing.T) {
	disk, _, l := tieredLog(t, tieredConfig())
	var writes, whileSaved atomic.Int32
	disk.Inject(func(op vfstest.Op) error {
		if strings.Contains(op.Name, fileformat.EpochFile) {
			writes.Add(1)
			if !l.ledger.Unsynced(l.EndOffset()) {
				whileSaved.Add(1)
			}
		}
		return nil
	})
	_, err := l.AdvanceStartOffset(5, "a test")
	require.NoError(t, err)
	l.syncLedger()
	require.Positive(t, writes.Load())
	require.Zero(t, whileSaved.Load())
	require.False(t, l.ledger.Unsynced(l.EndOffset()))
}

func TestAFutureLogOfATieredLogGetsItsRemoteState(t *testing.T) {
	_, _, current := tieredLog(t, tieredConfig())
	expireBelow(t, current, 20)
	l := openManager(t, vfstest.NewCrashFS(), tieredConfig(), newClock(), "/data").log()
	for range 4 {
		_, err := l.CopyFrom(current, 1<<20)
		require.NoError(t, err)
	}
	requireOffsets(t, l, 0, 20, 40)
	require.Equal(t, fourEpochs, l.Epochs())
	found, _, err := l.LocalAborted(0, 20)
	require.NoError(t, err)
	require.Equal(t, []AbortedTxn{{7, 15}}, found)
}

func TestAPromotedFutureLogKeepsTheRemoteStateThroughAPowerCut(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 10)
	require.NoError(t, m.Close())
	m = openManager(t, disk, tieredConfig(), m.clock, "/data", "/other")
	l = m.log()
	next, err := m.GetOrCreate(tp0, topicref.TopicID{}, true)
	require.NoError(t, err)
	for range 2 {
		_, err = next.CopyFrom(l, 1)
		require.NoError(t, err)
	}
	expireBelow(t, l, 20) // Local retention overtakes the copy.
	_, err = l.AdvanceStartOffset(3, "test")
	require.NoError(t, err)
	require.NoError(t, l.CheckpointStartOffset())
	copyTo(t, next, l)

	check := func(l *Log) {
		requireOffsets(t, l, 3, 20, 40)
		require.Equal(t, append([]EpochStart{{Epoch: 0, Start: 3}}, fourEpochs[1:]...), l.Epochs())
		found, _, err := l.LocalAborted(12, 17)
		require.NoError(t, err)
		require.Equal(t, []AbortedTxn{{7, 15}}, found)
	}
	first := disk.Ops()
	l, err = m.PromoteFuture(tp0)
	require.NoError(t, err)
	require.Equal(t, "/other", l.ParentDir())
	check(l)
	for op, last := first, disk.Ops(); op <= last; op++ {
		for _, a := range vfstest.Adversaries {
			after := openManager(t, disk.Image(op, a, uint64(op)), tieredConfig(), m.clock, "/data", "/other")
			check(after.log())
			require.NoError(t, after.Close())
		}
	}
	expireBelow(t, l, 30) // The copy has a single segment, which is rolled first.
	expireBelow(t, l, 40)
	requireOffsets(t, l, 3, 40, 40)
}

func TestLostEpochsOfRemoteOffsetsAreRestored(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 20)
	require.NoError(t, m.Close())
	require.NoError(t, disk.Remove(l.files.PathOf(fileformat.EpochFile)))
	voidLedger(t, disk, l.Dir())
	l = openManager(t, disk, tieredConfig(), m.clock, "/data").log()
	requireOffsets(t, l, 0, 20, 40)
	require.Equal(t, fourEpochs[2:], l.Epochs())
	l.RestoreEpochs(l.TierFacts(), append(fourEpochs[:2:2], EpochStart{Epoch: 9, Start: 25}))
	require.Equal(t, fourEpochs, l.Epochs())
	require.Equal(t, fourEpochs, openManager(t, afterKill(disk), tieredConfig(), m.clock, "/data").log().Epochs())
}

func TestTheStartOffsetOfATieredLogIsCheckedAtStartup(t *testing.T) {
	reopen := func(c Config, checkpoint string) *Log {
		disk, m, l := tieredLog(t, c)
		c.RetentionBytes = l.Size() - l.segmentList()[0].Size.Load()
		l.SetConfig(c)
		expireBelow(t, l, 10)
		require.NoError(t, m.Close())
		require.NoError(t, logdir.ReplaceFile(disk, "/data", fileformat.StartOffsetFile, []byte(checkpoint)))
		return openManager(t, disk, tieredConfig(), m.clock, "/data").log()
	}
	// Tiering is turned on for a log that Kafka left without a line in the checkpoint.
	requireOffsets(t, reopen(smallConfig(), "0\n0\n"), 10, 10, 40)
	requireOffsets(t, reopen(tieredConfig(), "0\n0\n"), 0, 10, 40)

	// A wrong start offset would have the remote segments deleted.
	l := reopen(tieredConfig(), "0\n1\ntopic 0 8\n")
	requireOffsets(t, l, 0, 10, 40)
}

func TestTieringIsTurnedOnAfterAKillThatFollowedAFullTruncation(t *testing.T) {
	disk, m, l := tieredLog(t, smallConfig())
	require.NoError(t, l.TruncateFullyAndStartAt(50, 50))
	l = openManager(t, disk.Image(disk.Ops(), vfstest.Everything, 0), tieredConfig(), m.clock, "/data").log()
	requireOffsets(t, l, 50, 50, 50)
}

func TestTieringIsTurnedOnAfterAPowerCutDuringRetention(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = 1000
	disk, m, l := tieredLog(t, c)
	first := disk.Ops()
	m.applyRetention(m.clock.now())
	require.EqualValues(t, 40, l.segmentList()[0].Base)
	eachPowerCut(t, disk, m, first, func(l *Log) { require.Equal(t, l.StartOffset(), l.LocalStartOffset()) })
}

func TestANewlyTieredLogKeepsItsStartOffsetWithoutItsFirstSegmentAndEpochs(t *testing.T) {
	for evidence, alsoLost := range map[string][]string{
		"the list of segments": {"00000000000000000000.index", "00000000000000000000.timeindex", "00000000000000000000.txnindex"},
		"orphaned indexes":     {fileformat.LedgerFile},
	} {
		t.Run(evidence, func(t *testing.T) {
			disk, m, l := tieredLog(t, smallConfig())
			require.NoError(t, m.Close())
			for _, name := range append(alsoLost, "00000000000000000000.log", fileformat.EpochFile) {
				require.NoError(t, disk.RemoveAll(l.files.PathOf(name)))
			}
			for range 2 {
				m = openManager(t, disk, tieredConfig(), m.clock, "/data")
				requireOffsets(t, m.log(), 0, 10, 40)
				require.NoError(t, m.Close())
			}
		})
	}
}

func TestOnlyTheLeaderEpochsOfRemoteOffsetsAreCorrected(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 29)
	l.setEpochs([]EpochStart{{Epoch: 0, Start: 0}, {Epoch: 1, Start: 14}, {Epoch: 2, Start: 20}, {Epoch: 3, Start: 30}}, true)
	require.NoError(t, l.ReportMissing(l.TierFacts(), 10))
	f := l.TierFacts()
	require.Equal(t, []int64{10, 20}, []int64{f.LocalStart, f.Stored})
	l.CorrectEpochs(f, fourEpochs[1:2], 30)
	require.EqualValues(t, 14, l.Epochs()[1].Start)
	l.CorrectEpochs(f, fourEpochs[1:2], 20)
	require.Equal(t, fourEpochs, l.Epochs())
	saved, err := logdir.ReadEpochs(disk, l.Dir())
	require.NoError(t, err)
	require.EqualValues(t, fourEpochs, saved)
	require.NoError(t, m.Close())
}

func TestALogThatIsNoLongerTieredKeepsOrDropsItsRemoteOffsets(t *testing.T) {
	ignored, dropped := smallConfig(), smallConfig()
	ignored.RemoteIgnored, dropped.RemoteDropped = true, true
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 20)
	require.NoError(t, m.Close())

	m = openManager(t, disk, ignored, m.clock, "/data")
	l = m.log()
	require.NoError(t, l.DropRemote())
	requireOffsets(t, l, 0, 20, 40)
	require.Empty(t, l.damage.List().Ranges)

	first := disk.Ops()
	l.SetConfig(dropped)
	require.NoError(t, l.DropRemote())
	requireOffsets(t, l, 20, 20, 40)
	require.False(t, l.tiered() || l.tier.markedTiered())
	for op, last := first, disk.Ops(); op <= last; op++ {
		for _, a := range vfstest.Adversaries {
			after := openManager(t, disk.Image(op, a, uint64(op)), dropped, m.clock, "/data")
			require.NoError(t, after.log().applyRetention(m.clock.at.UnixMilli()))
			requireOffsets(t, after.log(), 20, 20, 40)
			require.Empty(t, after.log().damage.List().Ranges)
			require.NoError(t, after.Close())
		}
	}
}

func TestRemoteCopiesFromBeforeTieringWasTurnedOffDoNotCount(t *testing.T) {
	_, m, l := tieredLog(t, tieredConfig())
	l.SetRemoteEnd(l.TierFacts(), 30)
	l.SetConfig(smallConfig())
	l.SetConfig(tieredConfig())
	require.NoError(t, l.applyRetention(m.clock.at.UnixMilli()))
	requireOffsets(t, l, 0, 0, 40)
}

func TestARecordFromTheFutureDoesNotStopLocalRetention(t *testing.T) {
	for tiered, want := range map[bool]int64{true: 1, false: 0} {
		c := tieredConfig()
		c.Tiered, c.RetentionMs = tiered, 1000
		m := openManager(t, vfstest.NewCrashFS(), c, newClock(), "/data")
		l := m.log()
		b := record.Batch(batchSpec{size: 100, ts: m.clock.at.AddDate(1, 0, 0).UnixMilli()}.build(t))
		_, err := l.AppendAsFollower(b)
		require.NoError(t, err)
		require.NoError(t, roll(l))
		l.SetHighWatermark(1)
		expireBelow(t, l, 1)
		requireOffsets(t, l, 0, 0, 1)
		m.clock.advance(time.Minute)
		require.Equal(t, tiered, l.retentionDue() <= m.clock.at.UnixMilli())
		expireBelow(t, l, 1)
		requireOffsets(t, l, 0, want, 1)
	}
}

func TestALeaderEpochThatWronglyStartsInRemoteStorageIsCorrected(t *testing.T) {
	disk, m, l := tieredLog(t, tieredConfig())
	expireBelow(t, l, 20)
	require.NoError(t, m.Close())
	require.NoError(t, logdir.ReplaceFile(disk, l.Dir(), fileformat.EpochFile, []byte("0\n4\n0 0\n1 10\n2 15\n3 18\n")))
	voidLedger(t, disk, l.Dir())

	_, l = openWithoutGoroutines(t, disk, tieredConfig(), m.clock)
	_, end, err := l.CheckedEndOffsetForEpoch(2)
	require.True(t, IsDamage(err), "end offset %d, %v", end, err)
	require.True(t, IsDamage(l.ReportMissing(l.TierFacts(), 18)), "the remote segments only look lost")
	repairWithoutReplicas(t, l)
	_, end, err = l.CheckedEndOffsetForEpoch(2)
	require.NoError(t, err)
	require.EqualValues(t, 30, end)
}
