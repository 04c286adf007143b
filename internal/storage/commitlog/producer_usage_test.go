package commitlog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
)

func TestTheNumberOfProducerIDsFollowsAppendsRestartsTruncationAndExpiry(t *testing.T) {
	fs, clk := vfstest.NewCrashFS(), newClock()
	m := openManager(t, fs, smallConfig(), clk, "/data")
	l := m.log()
	require.Zero(t, m.ProducerIDs())
	for id := range int64(10) {
		produce(t, l, batchSpec{count: 1, size: 5, ts: clk.now().UnixMilli(), pid: 1 + id})
	}
	require.Equal(t, 10, m.ProducerIDs().Count)
	require.Positive(t, m.ProducerIDs().Bytes)

	require.NoError(t, m.Close())
	m = openManager(t, fs, smallConfig(), clk, "/data")
	l = m.log()
	require.Equal(t, 10, m.ProducerIDs().Count)

	require.NoError(t, l.TruncateTo(4))
	require.Equal(t, 4, m.ProducerIDs().Count)

	l.expireProducers(clk.now().UnixMilli() + l.env.expirationMs.Load())
	require.Zero(t, m.ProducerIDs())
}
