package commitlog

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// fileSizeAndAllocated returns the size of a file and the disk space allocated for it.
func fileSizeAndAllocated(t *testing.T, path string) (size, kept int64) {
	info, err := os.Stat(path)
	require.NoError(t, err)
	return info.Size(), info.Sys().(*syscall.Stat_t).Blocks * 512
}

// With preallocate, the active segment has disk space for its maximum size. Unused space is
// released at a roll and at close, also after a crash. The file's size is always that of its
// records.
func TestPreallocateReservesDiskSpaceForASegment(t *testing.T) {
	dir := t.TempDir()
	probe, err := vfs.OS.OpenFile(filepath.Join(dir, "probe"), os.O_RDWR|os.O_CREATE, 0o600)
	require.NoError(t, err)
	probe.Reserve(1 << 20)
	_, kept := fileSizeAndAllocated(t, probe.Name())
	require.NoError(t, probe.Close())
	lane.Need(t, kept >= 1<<20, "a file system that can keep room")

	const segmentBytes = 4 << 20
	c, clk := smallConfig(), newClock()
	c.SegmentBytes, c.Preallocate = segmentBytes, true
	cfg := withoutPeriodicJobs(ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, Default: c}, clk)
	first, second := filepath.Join(dir, "topic-0", fileformat.FileName(0, fileformat.LogSuffix)), filepath.Join(dir, "topic-0",
		fileformat.FileName(2, fileformat.LogSuffix))
	less := func(path string) {
		size, kept := fileSizeAndAllocated(t, path)
		require.Positive(t, size)
		require.Less(t, kept, int64(segmentBytes/2), path)
	}

	m, err := load(cfg)
	require.NoError(t, err)
	l, err := m.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(t, err)
	require.NoFileExists(t, first, "a log that was never written to takes no disk space")
	for range 2 {
		produce(t, l, batchSpec{size: 1000, ts: 1})
	}
	size, kept := fileSizeAndAllocated(t, first)
	require.Equal(t, l.Size(), size)
	require.GreaterOrEqual(t, kept, int64(segmentBytes))
	require.NoError(t, roll(l))
	less(first)
	produce(t, l, batchSpec{size: 1000, ts: 1})
	_, kept = fileSizeAndAllocated(t, second)
	require.GreaterOrEqual(t, kept, int64(segmentBytes))

	m.unlock() // releases the directory lock without a clean shutdown, as a kill would
	m, err = load(cfg)
	require.NoError(t, err)
	l = m.Get(tp0)
	require.EqualValues(t, 3, l.EndOffset())
	_, kept = fileSizeAndAllocated(t, second)
	require.GreaterOrEqual(t, kept, int64(segmentBytes))
	produce(t, l, batchSpec{size: 1000, ts: 1})
	require.NoError(t, m.Close())
	less(second)
	problems, err := Verify(vfs.OS, filepath.Join(dir, "topic-0"))
	require.NoError(t, err)
	require.Empty(t, problems)
}
