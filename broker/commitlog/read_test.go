package commitlog

import (
	"bytes"
	"encoding/binary"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/vfs"
)

func TestAReadLeavesOutTheLargeBatchThatItsSizeWouldCut(t *testing.T) {
	l := openManager(t, vfs.NewCrashFS(), DefaultConfig(), newClock(), "/data").log()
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

type countedReads struct {
	io.ReaderAt
	n int
}

func (c *countedReads) ReadAt(p []byte, off int64) (int, error) {
	c.n++
	return c.ReaderAt.ReadAt(p, off)
}

func TestASearchOfAnIndexFindsEachEntryWithFewReads(t *testing.T) {
	const onDisk, all = 2000, 2010
	for _, width := range []int{offsetEntryBytes, timeEntryBytes} {
		entries := make([]byte, all*width)
		for i := range all {
			binary.BigEndian.PutUint32(entries[i*width:], uint32(2*i+2))
		}
		x, v := &index{width: width}, &indexView{onDisk: onDisk, tail: entries[onDisk*width:]}
		for target := range uint32(2*all + 2) {
			f, buf := &countedReads{ReaderAt: bytes.NewReader(entries[:onDisk*width])}, make([]byte, width)
			found, err := x.find(v, f, buf, func(e []byte) bool { return binary.BigEndian.Uint32(e) <= target })
			require.NoError(t, err)
			require.Equal(t, target >= 2, found)
			require.Equal(t, target&^1, binary.BigEndian.Uint32(buf))
			require.LessOrEqual(t, f.n, 4)
			require.Equal(t, target >= 2*onDisk+2, f.n == 0, "the newest entries are in memory")
		}
	}
}
