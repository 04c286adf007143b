package commitlog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

// A second producer with the first one's id and sequence numbers must not be taken for a retry: by the
// leader, by a follower that gets everything in one append, or after a restart.
func TestAProducerResetForgetsTheEarlierProducers(t *testing.T) {
	clk, disk := newClock(), vfstest.NewCrashFS()
	now := clk.at.UnixMilli()
	m := openManager(t, disk, DefaultConfig(), clk, "/data")
	l := m.log()
	for seq := range int32(3) {
		produce(t, l, batchSpec{pid: 7, seq: seq, ts: now})
	}
	produce(t, l, batchSpec{pid: 8, txn: true, ts: now})
	require.NoError(t, endTxn(t, l, 8, record.Abort, 50))
	produce(t, l, batchSpec{pid: 9, txn: true, ts: now})
	reset := record.NewProducerReset(now, l.EndOffset())
	reset.SetBaseOffset(l.EndOffset())
	reset.SetPartitionLeaderEpoch(0)
	_, err := l.AppendAsFollower(reset)
	require.NoError(t, err)
	first := produce(t, l, batchSpec{pid: 7, ts: now})
	require.False(t, first.Duplicate)

	all, err := l.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: l.EndOffset()})
	require.NoError(t, err)
	batches, err := all.Range.ReadAll()
	all.Range.Release()
	require.NoError(t, err)
	follower := openManager(t, vfstest.NewCrashFS(), DefaultConfig(), clk, "/data").log()
	_, err = follower.AppendAsFollower(batches)
	require.NoError(t, err)
	killed := openManager(t, afterKill(disk), DefaultConfig(), clk, "/data").log()
	require.NoError(t, m.Close())
	restarted := openManager(t, disk, DefaultConfig(), clk, "/data").log()

	for name, l := range map[string]*Log{"follower": follower, "killed": killed, "restarted": restarted} {
		states := l.ProducerStates()
		require.Len(t, states, 2, name)
		require.EqualValues(t, 5, states[1].TxnStartOffset, "%s: an open transaction stays", name)
		retry := produce(t, l, batchSpec{pid: 7, ts: now})
		require.True(t, retry.Duplicate, name)
		require.Equal(t, first.FirstOffset, retry.FirstOffset, name)
		require.False(t, produce(t, l, batchSpec{pid: 7, seq: 1, ts: now}).Duplicate, name)
		produce(t, l, batchSpec{pid: 8, txn: true, ts: now})
		require.NoError(t, endTxn(t, l, 8, record.Commit, 0), "%s: the earlier coordinator epoch is forgotten", name)
	}
}

// A replica that began at its leader's log start offset does not know the transactions before it.
func TestAProducerResetEndsTheTransactionsThatItsWriterHadDeleted(t *testing.T) {
	for retained, stable := range map[int64]int64{-1: 0, 1 << 40: 0, 3: 0, 2: 1, 1: 1, 0: 4} {
		clk, disk := newClock(), vfstest.NewCrashFS()
		now := clk.at.UnixMilli()
		l := openManager(t, disk, DefaultConfig(), clk, "/data").log()
		produce(t, l, batchSpec{pid: 7, txn: true, ts: now})
		produce(t, l, batchSpec{pid: 8, txn: true, ts: now})
		produce(t, l, batchSpec{pid: 8, seq: 1, txn: true, ts: now})
		reset := record.NewProducerReset(now, retained)
		reset.SetBaseOffset(l.EndOffset())
		reset.SetPartitionLeaderEpoch(0)
		_, err := l.AppendAsFollower(reset)
		require.NoError(t, err)
		for _, l := range []*Log{l, openManager(t, afterKill(disk), DefaultConfig(), clk, "/data").log()} {
			l.SetHighWatermark(l.EndOffset())
			require.Equal(t, stable, l.LastStableOffset(), "%d retained", retained)
		}
	}
}
