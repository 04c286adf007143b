package commitlog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

func TestOnlyTombstonesGetTheLongerDefaultRetention(t *testing.T) {
	for _, unset := range []bool{true, false} {
		c, clock := compactedConfig(), newClock()
		c.DeleteRetentionMs, c.DeleteRetentionUnset = 7*dayMs, unset
		m := openManager(t, vfstest.NewCrashFS(), c, clock, "/data")
		l := m.log()
		appendKeyed(t, l, record.BuilderOptions{}, 7, keyedRecord{key: "deleted", tombstone: true})
		require.NoError(t, endTxn(t, l, 1, record.Commit, 0))
		m.cleanAgain()

		read, err := l.Read(0, ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: 2})
		require.NoError(t, err)
		data, err := read.Range.ReadAll()
		read.Range.Release()
		require.NoError(t, err)
		tombstone, rest, err := record.Next(data)
		require.NoError(t, err)
		marker, _, err := record.Next(rest)
		require.NoError(t, err)

		markerMs := int64(7 * dayMs)
		if unset {
			markerMs = dayMs
		}
		require.Equal(t, m.env.nowMs()+7*dayMs, tombstone.BaseTimestamp())
		require.Equal(t, m.env.nowMs()+markerMs, marker.BaseTimestamp())
	}
}
