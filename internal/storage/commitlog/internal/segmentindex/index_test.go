package segmentindex

import (
	"bytes"
	"encoding/binary"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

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
	for _, width := range []int{OffsetEntryBytes, TimeEntryBytes} {
		entries := make([]byte, all*width)
		for i := range all {
			binary.BigEndian.PutUint32(entries[i*width:], uint32(2*i+2))
		}
		x, v := &Index{EntryBytes: width}, &View{OnDisk: onDisk, Tail: entries[onDisk*width:]}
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
