package api

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/record"
)

// largeBatches returns three batches of about 300 KB each, after compression.
func largeBatches(t *testing.T, c record.Codec) (data []byte) {
	random := rand.NewChaCha8([32]byte{})
	for i := range int64(3) {
		build := record.NewBuilder(record.BuilderOptions{Codec: c, BaseOffset: 600 * i})
		for range 600 {
			value := make([]byte, 1000)
			_, _ = random.Read(value[:500])
			build.Append(goldenTime, nil, value)
		}
		b, err := build.Build()
		require.NoError(t, err)
		data = append(data, b...)
	}
	return data
}

func beginDowngrade(t *testing.T, data []byte, m *downgradeMemory) *downgradeReader {
	d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1})
	d.memory = m
	d.counts = new(recordCounts)
	require.NoError(t, d.begin())
	return d
}

func readDowngraded(t *testing.T, d *downgradeReader, n int64) []byte {
	p := make([]byte, n)
	_, err := d.ReadAt(p, d.at)
	require.NoError(t, err)
	return p
}

func TestTheFirstEntriesOfManyPartitionsAreNotAllHeld(t *testing.T) {
	const bound = 8 << 20
	m := &downgradeMemory{pool: memory.NewPool(bound)}
	data := largeBatches(t, record.None)
	var partitions []*downgradeReader
	held := 0
	for range 40 {
		d := beginDowngrade(t, data, m)
		partitions = append(partitions, d)
		held += cap(d.buffer)
	}
	require.Positive(t, held)
	require.LessOrEqual(t, held, bound/4)
	require.EqualValues(t, held, m.pool.Used())
	want := readDowngraded(t, partitions[0], partitions[0].length)
	for _, d := range partitions[1:] {
		require.True(t, bytes.Equal(want, readDowngraded(t, d, d.length)))
		require.Nil(t, d.buffer, "a partition that was sent holds nothing while the others are")
	}
	require.Zero(t, m.pool.Used())
}

func TestStalledOldConsumersHoldLittleAndStopNoOtherClient(t *testing.T) {
	const bound = 2 << 20
	for _, c := range oldCodecs {
		data := largeBatches(t, c)
		ample := beginDowngrade(t, data, &downgradeMemory{pool: memory.NewPool(1 << 30)})
		want := readDowngraded(t, ample, ample.length)

		m := &downgradeMemory{pool: memory.NewPool(bound)}
		held := 0
		for range 12 {
			stalled := beginDowngrade(t, data, m)
			readDowngraded(t, stalled, 10)
			held += cap(stalled.buffer)
		}
		require.Less(t, held, bound+12*len(data)/3/6, c)
		require.Less(t, m.pool.Used(), int64(bound))

		d := beginDowngrade(t, data, m)
		require.True(t, bytes.Equal(want, readDowngraded(t, d, d.length)), c)
		require.Equal(t, ample.counts, d.counts, "records that are converted again count once")
	}
}

func TestAnOutputLargerThanThePoolDelaysTheNextConversionUntilItIsDropped(t *testing.T) {
	m := &downgradeMemory{pool: memory.NewPool(100_000)}
	data := largeBatches(t, record.None)
	d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1})
	d.memory = m
	out, err := d.nextChunk(1)
	require.NoError(t, err)
	require.EqualValues(t, len(out), m.pool.Used())
	d.releaseFresh()

	next := beginDowngrade(t, data, m)
	readDowngraded(t, next, 10)
	require.Zero(t, m.pool.Used(), "a consumer that holds a piece delays no other")
}

func TestRecordsThatChangeBetweenTwoConversionsAreNotSent(t *testing.T) {
	data := largeBatches(t, record.None)
	d := beginDowngrade(t, data, &downgradeMemory{pool: memory.NewPool(1)})
	readDowngraded(t, d, 10)
	data[200] ^= 1
	_, err := d.ReadAt(make([]byte, d.length-10), 10)
	require.ErrorContains(t, err, "changed while they were sent")
}
