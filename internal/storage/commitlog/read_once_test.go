package commitlog

import (
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/pagecache"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// readCountingFS counts the bytes that are read from segments.
type readCountingFS struct {
	vfs.FS
	bytes *atomic.Int64
}

type readCountingFile struct {
	vfs.File
	bytes *atomic.Int64
}

func (d readCountingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, fileformat.LogSuffix) {
		return f, err
	}
	return readCountingFile{f, d.bytes}, nil
}

func (f readCountingFile) ReadAt(p []byte, off int64) (int, error) {
	f.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

func (f readCountingFile) CheckedRanges() *pagecache.Checked { return pagecache.Of(f.File) }

func TestBatchesAreCheckedOnceUntilTheFileMayHaveChanged(t *testing.T) {
	disk := readCountingFS{vfstest.NewCrashFS(), new(atomic.Int64)}
	m := openManager(t, disk, DefaultConfig(), newClock(), "/data")
	l, size := m.log(), int64(0)
	for range 100 {
		size = int64(produce(t, l, batchSpec{size: 10_000, ts: 1}).Bytes)
	}
	m.clock.advance(time.Hour)
	// read asks for some batches and a half. It reports whether they were checked.
	read := func(batches int64) (sent int64, checked bool) {
		before := disk.bytes.Load()
		r, err := l.Read(0, ReadOptions{MaxBytes: int(batches*size + size/2), UpTo: 100})
		require.NoError(t, err)
		r.Range.Release()
		return int64(r.Bytes), disk.bytes.Load()-before >= 10*size
	}
	_, checked := read(50)
	require.False(t, checked, "they were checked when they were appended")

	path := l.segmentPath(0, fileformat.LogSuffix)
	corruptByte(t, disk, path, 50*size+100)
	_, checked = read(50)
	require.True(t, checked)
	sent, checked := read(50)
	require.False(t, checked)
	require.Equal(t, 50*size, sent, "the partial batch was not checked")
	sent, checked = read(80)
	require.True(t, checked)
	require.Equal(t, 50*size, sent)

	corruptByte(t, disk, path, 20*size+100)
	sent, _ = read(50)
	require.Equal(t, 20*size, sent)
}

func TestTheCleanerReadsALargeBatchOnceInEachPhase(t *testing.T) {
	disk, cfg := readCountingFS{vfstest.NewCrashFS(), new(atomic.Int64)}, compactedConfig()
	cfg.SegmentBytes = 24 << 20
	m := openManager(t, disk, cfg, newClock(), "/data")
	l := m.log()
	for l.Segments() < 2 {
		appendKeyed(t, l, record.BuilderOptions{}, 1, keyedRecord{key: "k", value: strings.Repeat("v", 600<<10)})
	}
	sealed, before := l.segmentList()[0].Size.Load(), disk.bytes.Load()
	require.True(t, m.cleanOnce())
	require.NoError(t, l.CleanerError())
	require.InEpsilon(t, 2*sealed, disk.bytes.Load()-before, 0.1, "one read builds the offset map, and one copies")
}

func TestALookupByTimeReadsALargeBatchOnce(t *testing.T) {
	for _, size := range []int{900 << 10, maxPooledEntry + 1} {
		disk, cfg := readCountingFS{vfstest.NewCrashFS(), new(atomic.Int64)}, DefaultConfig()
		cfg.MaxMessageBytes = 4 << 20
		l := openManager(t, disk, cfg, newClock(), "/data").log()
		for _, ts := range []int64{10, 20} {
			appendKeyed(t, l, record.BuilderOptions{}, ts, keyedRecord{key: "k", value: strings.Repeat("v", size)})
		}
		before := disk.bytes.Load()
		offset, _, _, _, err := l.OffsetForTimestamp(20)
		require.NoError(t, err)
		require.EqualValues(t, 1, offset)
		if size <= maxPooledEntry {
			require.InEpsilon(t, size, disk.bytes.Load()-before, 0.1)
		}

		corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), 1000)
		for _, ts := range []int64{10, 15} { // the damaged batch has the record, or is passed
			_, _, _, _, err = l.OffsetForTimestamp(ts)
			require.Error(t, err, "%d bytes, time %d", size, ts)
		}
	}
}
