package commitlog

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/record"
)

func TestAFollowerAdoptsOnlyTheLeaderEpochsThatFitItsBatches(t *testing.T) {
	batch := func(offset int64, epoch int32) []byte {
		b := record.Batch(batchAt(t, offset, 10))
		b.SetPartitionLeaderEpoch(epoch)
		return b
	}
	list := func(pairs ...int64) (epochs []cleanup.EpochStart) {
		for pair := range slices.Chunk(pairs, 2) {
			epochs = append(epochs, cleanup.EpochStart{Epoch: int32(pair[0]), Start: pair[1]})
		}
		return epochs
	}
	ofBatches := list(1, 0, 5, 10)
	for name, c := range map[string]struct{ sent, want []cleanup.EpochStart }{
		"none":                   {nil, ofBatches},
		"in the gap":             {list(1, 0, 2, 1, 5, 7), list(1, 0, 2, 1, 5, 7)},
		"after the last batch":   {list(6, 11, 7, 20), ofBatches},
		"at another's batch":     {list(2, 0, 3, 10), ofBatches},
		"below the batch before": {list(0, 3), ofBatches},
		"above the batch after":  {list(6, 3), ofBatches},
		"out of order":           {list(2, 5, 3, 4), list(1, 0, 2, 5, 5, 10)},
	} {
		disk := vfstest.NewCrashFS()
		l := openManager(t, disk, compactedConfig(), newClock(), "/data").log()
		_, err := l.AppendFetched(slices.Concat(batch(0, 1), batch(10, 5)), 0, c.sent...)
		require.NoError(t, err, name)
		restarted := openManager(t, afterKill(disk), compactedConfig(), newClock(), "/data")
		for _, l := range []*Log{l, restarted.log()} {
			var got []cleanup.EpochStart
			for _, e := range l.Epochs() {
				got = append(got, cleanup.EpochStart(e))
			}
			assert.Equal(t, c.want, got, name)
		}
		assert.Zero(t, restarted.DamageCounts(), name)
	}
}
