package commitlog

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/record"
)

// appendIdempotent appends a batch of an idempotent producer as a client.
func appendIdempotent(t testing.TB, l *Log, pid int64, epoch int16, seq int32, count int) (AppendInfo, error) {
	t.Helper()
	b := batchSpec{count: count, size: 5, ts: 1000, pid: pid, epoch: epoch, seq: seq}.build(t)
	return l.AppendAsLeader(b, 0, AppendOptions{RequireV2: true})
}

// checkAcrossRestarts calls prepare on a new log and then runs check in three cases: without a
// restart, after a clean restart, and after the process was killed.
func checkAcrossRestarts(t *testing.T, prepare func(l *Log), check func(t *testing.T, l *Log)) {
	for _, how := range []string{"running", "restarted", "killed"} {
		t.Run(how, func(t *testing.T) {
			fs, clk := vfstest.NewCrashFS(), newClock()
			m := openManager(t, fs, smallConfig(), clk, "/data")
			prepare(m.log())
			switch how {
			case "restarted":
				require.NoError(t, m.Close())
				m = openManager(t, fs, smallConfig(), clk, "/data")
			case "killed":
				m = openManager(t, fs.Image(fs.Ops(), vfstest.Everything, 1), smallConfig(), clk, "/data")
			}
			check(t, m.log())
		})
	}
}

func TestBR004DuplicateBatchesGetTheirOriginalOffsets(t *testing.T) {
	checkAcrossRestarts(t, func(l *Log) {
		for seq := range int32(6) {
			info, err := appendIdempotent(t, l, 7, 0, seq, 1)
			require.NoError(t, err)
			require.EqualValues(t, seq, info.FirstOffset)
		}
	}, func(t *testing.T, l *Log) {
		for seq := int32(1); seq < 6; seq++ {
			info, err := appendIdempotent(t, l, 7, 0, seq, 1)
			require.NoError(t, err)
			require.True(t, info.Duplicate)
			require.EqualValues(t, seq, info.FirstOffset)
			require.EqualValues(t, seq, info.LastOffset)
		}
		require.EqualValues(t, 6, l.EndOffset())
		_, err := appendIdempotent(t, l, 7, 0, 0, 1)
		require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber, "older than what is remembered")
		_, err = appendIdempotent(t, l, 7, 0, 5, 2)
		require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber, "the same first sequence, another count")
		require.EqualValues(t, 6, l.EndOffset())
		info, err := appendIdempotent(t, l, 7, 0, 6, 1)
		require.NoError(t, err)
		require.EqualValues(t, 6, info.FirstOffset)
	})
}

func TestBR043SequencesWrap(t *testing.T) {
	const last = 1<<31 - 1
	checkAcrossRestarts(t, func(l *Log) {
		_, err := appendIdempotent(t, l, 7, 0, last-2, 5)
		require.NoError(t, err)
		require.EqualValues(t, 1, l.ProducerStates()[0].LastSequence)
		c := *l.Config()
		c.MaxMessageBytes = 10
		l.SetConfig(c)
		_, err = appendIdempotent(t, l, 7, 0, 2, 1)
		require.ErrorIs(t, err, kerr.MessageTooLarge)
		l.SetConfig(smallConfig())
		require.EqualValues(t, 1, l.ProducerStates()[0].LastSequence, "a refused batch leaves no trace")
	}, func(t *testing.T, l *Log) {
		info, err := appendIdempotent(t, l, 7, 0, last-2, 5)
		require.NoError(t, err)
		require.True(t, info.Duplicate)
		require.EqualValues(t, 0, info.FirstOffset)
		_, err = appendIdempotent(t, l, 7, 0, 3, 1)
		require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber)
		info, err = appendIdempotent(t, l, 7, 0, 2, 1)
		require.NoError(t, err)
		require.EqualValues(t, 5, info.FirstOffset)
	})
}

func TestBR010AnExpiredProducerMayContinueWithAnySequence(t *testing.T) {
	fs, clk := vfstest.NewCrashFS(), newClock()
	cfg := ManagerConfig{FS: fs, Dirs: []string{"/data"}, Default: smallConfig(), ProducerIDExpiration: 10 * time.Second}
	m := openWith(t, cfg, clk)
	l := m.log()
	ts := clk.at.UnixMilli()
	send := func(seq int32) error {
		_, err := l.AppendAsLeader(batchSpec{ts: ts, pid: 7, seq: seq}.build(t), 0, AppendOptions{})
		return err
	}
	require.NoError(t, send(0))
	require.NoError(t, send(1))
	clk.advance(11 * time.Second)
	m.expireProducers(clk.at)
	require.Empty(t, l.ProducerStates())
	require.NoError(t, send(2))
	require.NoError(t, m.Close())
	clk.advance(time.Hour)
	m = openWith(t, cfg, clk)
	l = m.log()
	require.Empty(t, l.ProducerStates(), "a snapshot's producers expire too")
	require.NoError(t, send(3))
	require.EqualValues(t, 4, l.EndOffset())
	m.ExpireProducerIDs(time.Second) // as a dynamic config change does
	clk.advance(2 * time.Second)
	m.expireProducers(clk.at)
	require.Empty(t, l.ProducerStates())
}

func TestAnOlderProducerEpochIsFencedAndANewOneBeginsAtZero(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	_, err := appendIdempotent(t, l, 7, 3, 0, 1)
	require.NoError(t, err)
	_, err = appendIdempotent(t, l, 7, 2, 1, 1)
	require.ErrorIs(t, err, kerr.InvalidProducerEpoch)
	_, err = appendIdempotent(t, l, 7, 4, 1, 1)
	require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber)
	_, err = appendIdempotent(t, l, 7, 4, 0, 1)
	require.NoError(t, err)
}

func TestAFailedAppendChangesNoProducerState(t *testing.T) {
	fs := vfstest.NewCrashFS()
	l := openManager(t, fs, smallConfig(), newClock(), "/data").log()
	_, err := appendIdempotent(t, l, 7, 0, 0, 1)
	require.NoError(t, err)
	before := l.ProducerStates()
	fs.Inject(vfstest.FailAt(fs.Ops(), errors.New("broken")))
	_, err = appendIdempotent(t, l, 7, 0, 1, 1)
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	require.Equal(t, before, l.ProducerStates())
	require.EqualValues(t, 1, l.EndOffset())
}

func appendTransactional(t testing.TB, l *Log, pid int64, seq int32) {
	t.Helper()
	_, err := l.AppendAsLeader(batchSpec{size: 5, ts: 1, pid: pid, seq: seq, txn: true}.build(t), 0, AppendOptions{})
	require.NoError(t, err)
}

func endTxn(t testing.TB, l *Log, pid int64, typ record.ControlType, coordinatorEpoch int32) error {
	t.Helper()
	b := record.NewEndTxnBatch(record.EndTxnMarker{Type: typ, CoordinatorEpoch: coordinatorEpoch}, pid, 0, 2)
	_, err := l.AppendAsLeader(b, 0, AppendOptions{Origin: Coordinator})
	return err
}

func TestTheLastStableOffsetWaitsForTransactionsAndForTheirMarkersToBeCommitted(t *testing.T) {
	checkAcrossRestarts(t, func(l *Log) {
		produce(t, l, batchSpec{ts: 1}) // offset 0
		appendTransactional(t, l, 1, 0) // offset 1
		appendTransactional(t, l, 2, 0) // offset 2
		require.NoError(t, endTxn(t, l, 2, record.Abort, 0))
		produce(t, l, batchSpec{ts: 1}) // offset 4
	}, func(t *testing.T, l *Log) {
		l.SetHighWatermark(5)
		require.EqualValues(t, 1, l.LastStableOffset())
		require.True(t, hasOpenTxn(l, 1))
		require.NoError(t, endTxn(t, l, 1, record.Commit, 0)) // offset 5
		require.EqualValues(t, 1, l.LastStableOffset(), "the marker is not committed")
		l.SetHighWatermark(6)
		require.EqualValues(t, 6, l.LastStableOffset())
		require.Nil(t, l.firstUnstable.Load())
		aborted, err := abortedNow(l, 0, 6)
		require.NoError(t, err)
		require.Equal(t, []AbortedTxn{{2, 2}}, aborted)
		aborted, err = abortedNow(l, 4, 6)
		require.NoError(t, err)
		require.Empty(t, aborted)
	})
}

// A follower appends many batches at once, which may include an abort marker and the start of a
// later transaction. The marker's transaction index entry must not count that transaction as open.
// Its last stable offset would then be too high, and a search would stop at the entry and miss
// later aborted transactions.
func TestAFollowerListsEveryAbortedTransactionOfOneFetch(t *testing.T) {
	leader := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	for seq := range int32(2) {
		appendTransactional(t, leader, 1, seq) // offsets 0 and 2
		require.NoError(t, endTxn(t, leader, 1, record.Abort, 0))
	}
	appendTransactional(t, leader, 2, 0) // offset 4
	r, err := leader.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: leader.EndOffset()})
	require.NoError(t, err)
	fetched, err := r.Range.ReadAll()
	require.NoError(t, err)
	r.Range.Release()

	follower := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	_, err = follower.AppendAsFollower(fetched)
	require.NoError(t, err)
	for _, l := range []*Log{leader, follower} {
		aborted, err := abortedNow(l, 2, 4)
		require.NoError(t, err)
		require.Equal(t, []AbortedTxn{{1, 2}}, aborted)
		list, err := l.active().AbortedList()
		require.NoError(t, err)
		require.Equal(t, []fileformat.AbortedTxn{{ProducerID: 1, First: 0, Last: 1, Stable: 2}, {ProducerID: 1, First: 2, Last: 3, Stable: 4}}, list)
	}
	// These are the entries that an Apache Kafka follower writes.
	theirs := []fileformat.AbortedTxn{{ProducerID: 1, First: 0, Last: 1, Stable: 4}, {ProducerID: 1, First: 2, Last: 3, Stable: 4}}
	follower.active().Aborted.Store(&theirs)
	aborted, err := abortedNow(follower, 2, 4)
	require.NoError(t, err)
	require.Equal(t, []AbortedTxn{{1, 2}}, aborted)
}

func TestAMarkerOfAnOlderCoordinatorIsFenced(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	appendTransactional(t, l, 1, 0)
	require.NoError(t, endTxn(t, l, 1, record.Commit, 5))
	require.ErrorIs(t, endTxn(t, l, 1, record.Commit, 4), kerr.TransactionCoordinatorFenced)
	require.NoError(t, endTxn(t, l, 1, record.Commit, 5))
}

func TestTheFirstWriteOfATransactionNeedsItsOwnVerification(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	write := func(seq int32, guard *VerificationGuard) error {
		b := batchSpec{size: 5, ts: 1, pid: 1, seq: seq, txn: true}.build(t)
		_, err := l.AppendAsLeader(b, 0, AppendOptions{Verification: guard, RequireVerification: true})
		return err
	}
	require.ErrorIs(t, write(0, nil), kerr.InvalidTxnState)
	stale := l.VerifyTransaction(1, 0, 0)
	require.NotNil(t, stale)
	require.Same(t, stale, l.VerifyTransaction(1, 0, 0))
	require.NoError(t, endTxn(t, l, 1, record.Abort, 0), "the marker of a delayed transaction")
	require.ErrorIs(t, write(0, stale), kerr.InvalidTxnState, "a guard from before the marker")
	guard := l.VerifyTransaction(1, 0, 0)
	require.NoError(t, write(0, guard))
	require.Nil(t, l.VerifyTransaction(1, 1, 0))
	require.NoError(t, write(1, nil))
}

func TestALateDuplicateDoesNotHoldBackTheNextTransaction(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	appendTransactional(t, l, 1, 0)
	require.NoError(t, endTxn(t, l, 1, record.Commit, 0))
	l.VerifyTransaction(1, 0, 0)
	b := batchSpec{size: 5, ts: 1, pid: 1, seq: 1, txn: true}.build(t)
	_, err := l.AppendAsLeader(b, 0, AppendOptions{Verification: l.VerifyTransaction(1, 1, 0), RequireVerification: true})
	require.NoError(t, err)
}

func TestAVerificationInALaterEpochRejectsSequencesOfAnEarlierOne(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	l.VerifyTransaction(1, 0, 1)
	guard := l.VerifyTransaction(1, 1, 0)
	b := batchSpec{size: 5, ts: 1, pid: 1, seq: 1, txn: true}.build(t)
	_, err := l.AppendAsLeader(b, 0, AppendOptions{Verification: guard, RequireVerification: true})
	require.ErrorIs(t, err, kerr.OutOfOrderSequenceNumber)
}

func TestH10TruncationInsideATransactionLeavesTheStateOfAReplay(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	appendTransactional(t, l, 1, 0)
	appendTransactional(t, l, 1, 1)
	require.NoError(t, endTxn(t, l, 1, record.Abort, 0))
	appendTransactional(t, l, 1, 2)
	require.NoError(t, l.TruncateTo(2))
	require.NotNil(t, l.firstUnstable.Load())
	require.Zero(t, l.firstUnstable.Load().Offset)
	aborted, err := abortedNow(l, 0, 2)
	require.NoError(t, err)
	require.Empty(t, aborted)
	require.EqualValues(t, 1, l.ProducerStates()[0].LastSequence)
	require.NoError(t, l.TruncateTo(0))
	require.Nil(t, l.firstUnstable.Load())
	require.Empty(t, l.ProducerStates())
	_, err = appendIdempotent(t, l, 1, 0, 0, 1)
	require.NoError(t, err)
}

func TestAFollowerKeepsTrackOfManyProducersInOneFetch(t *testing.T) {
	leader := openManager(t, vfstest.NewCrashFS(), DefaultConfig(), newClock(), "/data").log()
	for seq := range int32(2) {
		for pid := range int64(3 * producerstate.FewTouched) {
			appendTransactional(t, leader, pid+1, seq)
		}
	}
	follower := openManager(t, vfstest.NewCrashFS(), DefaultConfig(), newClock(), "/data").log()
	_, err := follower.CopyFrom(leader, 1<<20)
	require.NoError(t, err)
	require.Equal(t, leader.ProducerStates(), follower.ProducerStates())
}

func TestEveryNegativeProducerIDMeansNoProducer(t *testing.T) {
	checkAcrossRestarts(t, func(l *Log) {
		for _, txn := range []bool{true, false, false} {
			noProducer := &record.Producer{ID: -2, Transactional: txn}
			require.False(t, produce(t, l, batchSpec{ts: 1, builder: record.BuilderOptions{Producer: noProducer}}).Duplicate)
		}
	}, func(t *testing.T, l *Log) {
		l.SetHighWatermark(l.EndOffset())
		require.EqualValues(t, 3, l.LastStableOffset())
		require.Empty(t, l.ProducerStates())
	})
}
