package commitlog

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/filecache"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/ledger"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// countingFS counts file system operations.
type countingFS struct {
	vfs.FS
	opens, reads, syncs atomic.Int64
	bytes               atomic.Int64 // bytes read
	open, mostOpen      atomic.Int64 // files open now, and the most open at once
}

func (m *countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	m.opens.Add(1)
	f, err := m.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if n := m.open.Add(1); n > m.mostOpen.Load() {
		m.mostOpen.Store(n) // not atomic with the comparison, so the peak is approximate
	}
	return countingFile{f, m}, nil
}

func (m *countingFS) SyncDir(dir string) error {
	m.syncs.Add(1)
	return m.FS.SyncDir(dir)
}

type countingFile struct {
	vfs.File
	m *countingFS
}

func (f countingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.m.reads.Add(1)
	f.m.bytes.Add(int64(n))
	return n, err
}

func (f countingFile) Close() error {
	f.m.open.Add(-1)
	return f.File.Close()
}

func (f countingFile) Sync() error {
	f.m.syncs.Add(1)
	return f.File.Sync()
}

// Startup reads no old segment, after a clean shutdown or a kill: ten logs with 50 GB of old
// segments (sparse files) need the same reads as with 1 GB.
func TestAStartDoesNotReadOldSegments(t *testing.T) {
	const logs = 10
	type cost struct{ opens, reads, bytes, syncs int64 }
	start := func(old int, clean bool) cost {
		dir, clk := t.TempDir(), newClock()
		cfg := withoutPeriodicJobs(ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, Default: smallConfig()}, clk)
		m, err := load(cfg)
		require.NoError(t, err)
		for p := range int32(logs) {
			l, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: p}, topicref.TopicID{1}, false)
			require.NoError(t, err)
			for range old {
				produce(t, l, batchSpec{size: 100, ts: 1})
				require.NoError(t, roll(l))
			}
			for range 20 {
				produce(t, l, batchSpec{size: 500, ts: 1})
			}
			require.NoError(t, l.Flush())
		}
		if clean {
			require.NoError(t, m.Close())
		} else {
			for _, d := range m.dirs {
				require.NoError(t, m.checkpointDir(d))
			}
			m.unlock() // releases the directory lock without a clean shutdown, as a kill would
		}
		var listed int64
		for p := range logs {
			var entries ledger.Segments
			partition := filepath.Join(dir, fmt.Sprintf("topic-%d", p))
			for base := range int64(old) {
				require.NoError(t, os.Truncate(filepath.Join(partition, fileformat.FileName(base, fileformat.LogSuffix)), 100<<20))
				entries = append(entries, ledger.Segment{Base: base, End: base + 1, Next: base + 1, Size: 100 << 20})
			}
			require.NoError(t, os.WriteFile(filepath.Join(partition, fileformat.LedgerFile), entries.Encode(), 0o644))
			for _, marker := range fileformat.MarkersOf(fileformat.LedgerFile) {
				require.NoError(t, os.WriteFile(filepath.Join(partition, marker), nil, 0o644))
			}
			arrivals, err := os.Stat(filepath.Join(partition, fileformat.ArrivalsFile)) // it also has an entry for each segment
			require.NoError(t, err)
			listed += int64(len(entries.Encode())) + arrivals.Size()
		}
		meter := &countingFS{FS: vfs.OS}
		cfg.FS = meter
		began := time.Now()
		m, err = load(cfg)
		require.NoError(t, err)
		t.Logf("%d GB of old segments, clean %t: %v", int64(logs)*int64(old)*100/1024, clean, time.Since(began))
		c := cost{meter.opens.Load(), meter.reads.Load(), meter.bytes.Load() - listed, meter.syncs.Load()}
		for _, l := range m.All() {
			require.NoError(t, l.Err())
			require.EqualValues(t, old+20, l.EndOffset())
		}
		m.unlock()
		return c
	}
	for _, clean := range []bool{true, false} {
		few, many := start(1, clean), start(51, clean)
		// Allow a small difference: the larger logs' checkpointed offsets have more digits.
		require.InDelta(t, few.bytes, many.bytes, 100*logs, "clean %t", clean)
		few.bytes, many.bytes = 0, 0
		require.Equal(t, few, many, "clean %t", clean)
		require.LessOrEqual(t, many.syncs, int64(1), "only the removal of the clean shutdown marker is synced")
		t.Logf("clean %t: %+v", clean, many)
	}
}

// One pass over the active segment yields both its indexes and the producer state.
func TestRecoveryReadsTheActiveSegmentOnce(t *testing.T) {
	meter, clk, tp := &countingFS{FS: vfs.OS}, newClock(), topicref.TopicPartition{Topic: "topic", Partition: 0}
	cfg := withoutPeriodicJobs(ManagerConfig{Dirs: []string{t.TempDir()}, FS: meter, Default: DefaultConfig()}, clk)
	m, err := load(cfg)
	require.NoError(t, err)
	l, err := m.GetOrCreate(tp, topicref.TopicID{1}, false)
	require.NoError(t, err)
	now := clk.now().UnixMilli()
	produce(t, l, batchSpec{ts: now, pid: 1, txn: true}) // recovery knows it only from the snapshot
	require.NoError(t, roll(l))
	produce(t, l, batchSpec{ts: now, pid: 2, txn: true})
	for seq := range int32(500) {
		produce(t, l, batchSpec{size: 4000, ts: now, pid: 3, seq: seq})
	}
	require.NoError(t, l.Flush())
	require.NoError(t, m.checkpointDir(m.dirs[0]))
	m.unlock() // as a kill would

	meter.bytes.Store(0)
	m, err = load(cfg)
	require.NoError(t, err)
	defer m.unlock()
	require.InEpsilon(t, l.Size(), meter.bytes.Load(), 0.1)
	require.Len(t, l.ProducerStates(), 3)
	require.ElementsMatch(t, l.ProducerStates(), m.Get(tp).ProducerStates())
}

// oldSegmentCountingFS counts the operations on the files of segments that start below an offset.
type oldSegmentCountingFS struct {
	vfs.FS
	below        int64
	opens, stats atomic.Int64
}

func (o *oldSegmentCountingFS) count(n *atomic.Int64, name string) {
	if base, _, ok := fileformat.ParseFileName(filepath.Base(name)); ok && base < o.below {
		n.Add(1)
	}
}

func (o *oldSegmentCountingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	o.count(&o.opens, name)
	return o.FS.OpenFile(name, flag, perm)
}

func (o *oldSegmentCountingFS) Stat(name string) (fs.FileInfo, error) {
	o.count(&o.stats, name)
	return o.FS.Stat(name)
}

// Even with thousands of logs, startup only calls stat on old segments and never opens them. So
// their size cannot affect the startup time.
func TestAStartOfManyLogsOpensNoOldSegment(t *testing.T) {
	const old = 2
	logs := 10_000
	if !lane.FullSize() {
		logs = 2000
	}
	disk := vfstest.NewCrashFS()
	cfg := withoutPeriodicJobs(ManagerConfig{Dirs: []string{"/data"}, FS: disk, Default: smallConfig()}, newClock())
	m, err := load(cfg)
	require.NoError(t, err)
	// All logs exist before the first roll, as with a real topic, so that one checkpoint lists
	// them.
	for p := range int32(logs) {
		_, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: p}, topicref.TopicID{1}, false)
		require.NoError(t, err)
	}
	for _, l := range m.All() {
		for range old {
			produce(t, l, batchSpec{ts: 1})
			require.NoError(t, roll(l))
		}
		require.NoError(t, l.Flush())
		produce(t, l, batchSpec{ts: 1})
	}
	m.checkpointRecoveryPoints()
	killed := disk.Image(disk.Ops(), vfstest.Everything, 1)
	require.NoError(t, m.Close())
	for after, left := range map[string]vfs.FS{"a kill": killed, "a clean shutdown": disk} {
		meter := &oldSegmentCountingFS{FS: left, below: old}
		cfg.FS = meter
		m, err := load(cfg)
		require.NoError(t, err)
		require.Zero(t, meter.opens.Load(), "after %s", after)
		require.EqualValues(t, logs*old, meter.stats.Load(), "after %s", after)
		require.Len(t, m.All(), logs)
		for _, l := range m.All() {
			require.NoError(t, l.Err())
			require.EqualValues(t, old+1, l.EndOffset())
		}
		m.unlock()
	}
}

// After a kill every log is recovered, which opens its files. Idle ones must be closed along the
// way: ten thousand partitions must not exceed the limit on file descriptors.
func TestARecoveryOfManyLogsKeepsFewFilesOpen(t *testing.T) {
	const logs = 1500
	fs, clk := vfstest.NewCrashFS(), newClock()
	cfg := withoutPeriodicJobs(ManagerConfig{Dirs: []string{"/data"}, FS: fs, Default: smallConfig()}, clk)
	m, err := load(cfg)
	require.NoError(t, err)
	for p := range int32(logs) {
		l, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: p}, topicref.TopicID{1}, false)
		require.NoError(t, err)
		produce(t, l, batchSpec{size: 100, ts: 1})
	}
	meter := &countingFS{FS: fs.Image(fs.Ops(), vfstest.Everything, 1)}
	cfg.FS = meter
	m, err = load(cfg)
	require.NoError(t, err)
	require.Len(t, m.All(), logs)
	require.Greater(t, meter.opens.Load(), int64(3*logs))
	require.LessOrEqual(t, meter.mostOpen.Load(), int64(filecache.MaxIdleFiles+100))
	require.NoError(t, m.Close())
	require.LessOrEqual(t, meter.mostOpen.Load(), int64(filecache.MaxIdleFiles+100))
	require.Zero(t, meter.open.Load())
}

func TestAnEmptyLogDoesNotRestartAtAStartOffsetThatOnlyOneFileHas(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	m.log()
	require.NoError(t, m.Close())
	require.NoError(t, logdir.ReplaceFile(disk, "/data", fileformat.StartOffsetFile, []byte("0\n1\ntopic 0 900\n")))
	l := openManager(t, disk, smallConfig(), m.clock, "/data").log()
	requireOffsets(t, l, 0, 0, 0)
	produce(t, l, batchSpec{count: 2, ts: 1})
	l = openManager(t, afterKill(disk), smallConfig(), m.clock, "/data").log()
	require.Zero(t, l.StartOffset(), "nor after a crash")
}
