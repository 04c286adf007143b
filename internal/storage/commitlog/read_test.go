package commitlog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
)

func TestAReadOmitsALargeBatchThatMaxBytesWouldTruncate(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), DefaultConfig(), newClock(), "/data").log()
	var large, small int
	for range 5 {
		large = produce(t, l, batchSpec{size: 100_000}).Bytes
	}
	for range 5 {
		small = produce(t, l, batchSpec{size: 100}).Bytes
	}
	for name, c := range map[string]struct {
		from           int64
		maxBytes, want int
	}{
		"a byte short of four": {0, 4*large - 1, 3 * large},
		"exactly four":         {0, 4 * large, 4 * large},
		"a byte more than one": {1, large + 1, large},
		"less than one":        {1, 10, large},
		"all":                  {0, 1 << 20, 5*large + 5*small},
		"small ones are cut":   {5, 2*small + 7, 2*small + 7},
	} {
		r, err := l.Read(c.from, ReadOptions{MaxBytes: c.maxBytes, MinOneBatch: true, UpTo: l.EndOffset()})
		require.NoError(t, err, name)
		r.Range.Release()
		require.Equal(t, c.want, r.Bytes, name)
	}
}
