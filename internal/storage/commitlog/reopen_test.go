package commitlog

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// failingWith returns a fault that fails the given kinds of operation below a directory.
func failingWith(dir string, with error, kinds ...vfstest.OpKind) func(vfstest.Op) error {
	return func(o vfstest.Op) error {
		for _, k := range kinds {
			if o.Kind == k && strings.HasPrefix(o.Name, dir) {
				return with
			}
		}
		return nil
	}
}

var spaceConsumingOps = []vfstest.OpKind{vfstest.OpWrite, vfstest.OpCreate, vfstest.OpMkdir}

// fillUp makes the log's disk full, and fails an append on it.
func fillUp(t testing.TB, disk *vfstest.CrashFS, l *Log) {
	t.Helper()
	disk.Inject(failingWith(l.ParentDir(), syscall.ENOSPC, spaceConsumingOps...))
	_, err := l.AppendAsLeader(batchSpec{size: 100, ts: 1}.build(t), 0, AppendOptions{})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
}

func requireNoProblems(t testing.TB, disk vfs.FS, l *Log) {
	t.Helper()
	problems, err := Verify(disk, l.Dir())
	require.NoError(t, err)
	require.Empty(t, problems)
}

func TestH46AFullDirectoryIsReopenedWhenItHasSpace(t *testing.T) {
	for _, lack := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		disk := vfstest.NewCrashFS()
		failures := 0
		m := openWith(t, ManagerConfig{
			Dirs: []string{"/a", "/b"}, FS: disk, Default: smallConfig(), OnDirFailure: func(string, error) { failures++ },
		}, newClock())
		l := m.log()
		id := topicref.TopicID{7}
		require.NoError(t, l.SetTopicID(id))
		other, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: 1}, topicref.TopicID{}, false)
		require.NoError(t, err)
		for i := range int64(40) {
			produce(t, l, batchSpec{size: 1000, ts: i, pid: 5, seq: int32(i)})
		}
		l.SetHighWatermark(30)
		m.CheckpointHighWatermarks()
		disk.Inject(failingWith(l.ParentDir(), lack, spaceConsumingOps...))
		_, err = l.AppendAsLeader(batchSpec{size: 100, ts: 1, pid: 5, seq: 40}.build(t), 0, AppendOptions{})
		require.ErrorContains(t, err, "full disk")
		require.True(t, m.Dirs()[0].Full)
		require.ErrorIs(t, m.Reopen("/a"), ErrNoSpace)
		produce(t, other, batchSpec{ts: 1})

		disk.Inject(nil)
		require.NoError(t, m.Reopen("/a"))
		require.Equal(t, []DirInfo{{Path: "/a", Logs: 1, Size: m.Get(tp0).Size()}, {Path: "/b", Logs: 1, Size: other.Size()}}, m.Dirs())
		back := m.Get(tp0)
		require.NotSame(t, l, back)
		require.Equal(t, id, back.TopicID())
		require.EqualValues(t, 40, back.EndOffset())
		require.EqualValues(t, 30, back.HighWatermark())
		require.Zero(t, back.Recovery().Truncated)
		require.Len(t, readAll(t, back, 0, 40), 40)
		again, err := back.AppendAsLeader(batchSpec{size: 1000, ts: 39, pid: 5, seq: 39}.build(t), 0, AppendOptions{})
		require.NoError(t, err)
		require.True(t, again.Duplicate, "producers are known")
		produce(t, back, batchSpec{size: 100, ts: 1, pid: 5, seq: 40})
		_, err = l.AppendAsLeader(batchSpec{ts: 1}.build(t), 0, AppendOptions{})
		require.ErrorIs(t, err, kerr.KafkaStorageError, "the log from before the failure stays closed")
		require.ErrorIs(t, l.TruncateTo(0), kerr.KafkaStorageError)
		require.ErrorIs(t, l.Flush(), kerr.KafkaStorageError)
		require.Same(t, other, m.Get(topicref.TopicPartition{Topic: "topic", Partition: 1}), "the other directory is unaffected")
		requireNoProblems(t, disk, back)
		require.NoError(t, m.Reopen("/a"), "it is online")

		fillUp(t, disk, back)
		require.Equal(t, 2, failures, "it may fill up again")
		disk.Inject(nil)
		require.NoError(t, m.Reopen("/a"))
		require.EqualValues(t, 41, m.Get(tp0).EndOffset())
		require.NoError(t, m.Close())
		_, err = disk.Stat("/a/" + fileformat.CleanShutdownFile)
		require.NoError(t, err, "the reopened directory is closed cleanly")
		require.ErrorIs(t, m.Reopen("/b"), error(nil))
	}
}

func TestALogThatIsReopenedWithoutCommittedRecordsSaysSo(t *testing.T) {
	for _, lost := range []bool{false, true} {
		disk := vfstest.NewCrashFS()
		m := openManager(t, disk, smallConfig(), newClock(), "/data")
		l := m.log()
		produce(t, l, batchSpec{count: 3, ts: 1})
		l.SetHighWatermark(3)
		fillUp(t, disk, l)
		disk.Inject(nil)
		if lost {
			require.NoError(t, disk.Remove(l.segmentPath(0, fileformat.LogSuffix)))
		}
		require.NoError(t, m.Reopen("/data"))
		require.Equal(t, lost, m.Get(tp0).LacksCommitted())
	}
}

func TestOnlyADirectoryThatWasMerelyFullIsReopened(t *testing.T) {
	for name, fault := range map[string]func(vfstest.Op) error{
		"an I/O error":            failingWith("/a", syscall.EIO, vfstest.OpWrite),
		"read-only":               failingWith("/a", syscall.EROFS, spaceConsumingOps...),
		"a sync that had no room": failingWith("/a", syscall.ENOSPC, vfstest.OpSync),
		"what came in could not be taken back": func(o vfstest.Op) error {
			if o.Kind == vfstest.OpTruncate {
				return syscall.EIO
			}
			return failingWith("/a", syscall.ENOSPC, spaceConsumingOps...)(o)
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfstest.NewCrashFS()
			m := openManager(t, disk, smallConfig(), newClock(), "/a", "/b")
			l := m.log()
			require.Equal(t, "/a", l.ParentDir())
			produce(t, l, batchSpec{ts: 1})
			disk.Inject(fault)
			_, err := l.AppendAsLeader(batchSpec{ts: 1}.build(t), 0, AppendOptions{})
			require.ErrorIs(t, errors.Join(err, l.Flush()), kerr.KafkaStorageError)
			disk.Inject(nil)
			require.False(t, m.Dirs()[0].Full)
			err = m.Reopen("/a")
			require.ErrorIs(t, err, kerr.KafkaStorageError)
			require.NotErrorIs(t, err, ErrNoSpace)
			require.Same(t, l, m.Get(tp0))
		})
	}
}

// A power failure at any point during Reopen loses no more records than it would have lost without
// Reopen.
func TestAPowerFailureDuringReopenLosesNoFlushedRecords(t *testing.T) {
	disk, clk := vfstest.NewCrashFS(), newClock()
	m := openManager(t, disk, smallConfig(), clk, "/a", "/b")
	l := m.log()
	for i := range int64(20) {
		produce(t, l, batchSpec{size: 1000, ts: i})
	}
	require.NoError(t, l.Flush())
	flushed := l.EndOffset()
	for i := range int64(20) {
		produce(t, l, batchSpec{size: 1000, ts: i})
	}
	fillUp(t, disk, l)
	disk.Inject(nil)
	before := disk.Ops()
	require.NoError(t, m.Reopen("/a"))
	produce(t, m.Get(tp0), batchSpec{ts: 1})
	cuts := 0
	for cut := before; cut <= disk.Ops(); cut++ {
		for _, a := range vfstest.Adversaries {
			image := disk.Image(cut, a, uint64(cut))
			crashed := openManager(t, image, smallConfig(), clk, "/a", "/b")
			found := crashed.Get(tp0)
			require.NotNil(t, found)
			require.NoError(t, found.Err())
			require.GreaterOrEqual(t, found.EndOffset(), flushed)
			require.Len(t, readAll(t, found, 0, found.EndOffset()), int(found.EndOffset()))
			requireNoProblems(t, image, found)
			require.NoError(t, crashed.Close())
			cuts++
		}
	}
	require.Greater(t, cuts, 20)
}

// Goroutines keep appending to and flushing whichever Log they hold, while its directory fills up
// and is reopened.
func TestLogsOfAFailedDirectoryAcceptNoWritesAfterReopen(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/a", "/b")
	m.log()
	stop := make(chan struct{})
	var acked atomic.Int64
	var writing sync.WaitGroup
	for range 3 {
		writing.Go(func() {
			held := m.Get(tp0)
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				if held == nil || held.Err() != nil && n%3 == 0 {
					held = m.Get(tp0)
					continue
				}
				if _, err := held.AppendAsLeader(batchSpec{size: 500, ts: 1}.build(t), 0, AppendOptions{}); err == nil {
					acked.Add(1)
				}
				if n%7 == 0 {
					_ = held.Flush()
				}
			}
		})
	}
	for range 15 {
		at := acked.Load()
		require.Eventually(t, func() bool { return acked.Load() > at+20 }, time.Minute, time.Millisecond)
		disk.Inject(failingWith("/a", syscall.ENOSPC, spaceConsumingOps...))
		require.Eventually(t, func() bool { return m.Dirs()[0].Err != nil }, time.Minute, time.Millisecond)
		require.True(t, m.Dirs()[0].Full, "%v", m.Dirs()[0].Err)
		disk.Inject(nil)
		require.NoError(t, m.Reopen("/a"))
	}
	close(stop)
	writing.Wait()
	l := m.Get(tp0)
	require.EqualValues(t, acked.Load(), l.EndOffset(), "nothing is lost, nothing is there twice")
	require.Len(t, readAll(t, l, 0, l.EndOffset()), int(acked.Load()))
	requireNoProblems(t, disk, l)
}

func TestDeletedLogsAreRemovedFromAFullDirectory(t *testing.T) {
	disk, clk := vfstest.NewCrashFS(), newClock()
	m := openManager(t, disk, smallConfig(), clk, "/a")
	l := m.log()
	gone, err := m.GetOrCreate(topicref.TopicPartition{Topic: "gone", Partition: 0}, topicref.TopicID{}, false)
	require.NoError(t, err)
	produce(t, gone, batchSpec{ts: 1})
	require.NoError(t, m.Delete(gone.TP()))
	fillUp(t, disk, l)
	clk.advance(time.Hour)
	m.removeDue(clk.now())
	_, err = disk.Stat(gone.Dir())
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestRetentionFreesADiskThatIsTooFullForItsCheckpoint(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = 1000
	disk, m, l := tieredLog(t, c)
	_, err := l.AppendAsLeader(batchSpec{ts: m.env.nowMs()}.build(t), 3, AppendOptions{RequireV2: true})
	require.NoError(t, err)
	first := l.segmentPath(0, fileformat.LogSuffix)
	disk.Inject(failingWith(l.ParentDir(), syscall.ENOSPC, spaceConsumingOps...))
	m.applyRetention(m.clock.now())
	require.True(t, l.parent.Full())
	m.clock.advance(time.Hour)
	m.removeDue(m.clock.now())
	for _, path := range []string{first, first + fileformat.DeletedSuffix} {
		_, err := disk.Stat(path)
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
}

func TestReopenFailsWhileALogIsBeingCleaned(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/a", "/b")
	l := m.log()
	fillUp(t, disk, l)
	disk.Inject(nil)
	l.cleaning.busy = true
	require.ErrorIs(t, m.Reopen("/a"), ErrNoSpace)
	require.Same(t, l, m.Get(tp0))
	l.cleaning.busy = false
	require.NoError(t, m.Reopen("/a"))
}

// A directory is full at startup, so one of its partitions gets a new log in another directory.
// When the full directory is reopened, its old log of that partition becomes a stray.
func TestReopenMarksADuplicateLogAsStray(t *testing.T) {
	disk, clk := vfstest.NewCrashFS(), newClock()
	m := openManager(t, disk, smallConfig(), clk, "/a", "/b")
	produce(t, m.log(), batchSpec{ts: 1})
	require.NoError(t, m.Close())
	// Remove these files, so that recovery has to write to the disk.
	require.NoError(t, disk.Remove("/a/"+fileformat.CleanShutdownFile))
	require.NoError(t, disk.RemoveAll("/a/topic-0/00000000000000000000.index"))
	disk.Inject(failingWith("/a", syscall.ENOSPC, spaceConsumingOps...))
	m = openManager(t, disk, smallConfig(), clk, "/a", "/b")
	require.True(t, m.Dirs()[0].Full, "%v", m.Dirs()[0].Err)
	l := m.log()
	require.Equal(t, "/b", l.ParentDir())
	disk.Inject(nil)
	require.NoError(t, m.Reopen("/a"))
	require.Same(t, l, m.Get(tp0))
	entries, err := disk.ReadDir("/a")
	require.NoError(t, err)
	strays := 0
	for _, e := range entries {
		if _, state, ok := parseDirName(e.Name()); ok {
			require.Equal(t, fileformat.StrayDir, state, e.Name())
			strays++
		}
	}
	require.Equal(t, 1, strays)
	require.NoError(t, m.Close())
	openManager(t, disk, smallConfig(), clk, "/a", "/b")
}

// sizedVolume is a file system with a configurable size, whose reads can be made to fail.
type sizedVolume struct {
	vfs.FS
	total, usable int64
	read          func(name string) error
}

func (v *sizedVolume) Space(string) (total, usable int64, err error) { return v.total, v.usable, nil }

func (v *sizedVolume) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := v.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &volumeFile{f, v}, nil
}

type volumeFile struct {
	vfs.File
	v *sizedVolume
}

func (f *volumeFile) ReadAt(p []byte, off int64) (int, error) {
	if f.v.read != nil {
		if err := f.v.read(f.Name()); err != nil {
			return 0, &fs.PathError{Op: "read", Path: f.Name(), Err: err}
		}
	}
	return f.File.ReadAt(p, off)
}

func TestReopenNeedsFreeSpaceForASegment(t *testing.T) {
	disk := vfstest.NewCrashFS()
	v := &sizedVolume{FS: disk}
	m := openManager(t, v, smallConfig(), newClock(), "/a", "/b")
	fillUp(t, disk, m.log())
	disk.Inject(nil)
	for _, c := range []struct {
		total, usable  int64
		closeIdleAbove bool
	}{
		{1 << 40, 16383, false}, {200_000, 9_999, false}, {1 << 40, 0, false}, {200_000, 10_000, true},
	} {
		v.total, v.usable = c.total, c.usable
		err := m.Reopen("/a")
		require.Equal(t, c.closeIdleAbove, err == nil, "%+v: %v", c, err)
		if !c.closeIdleAbove {
			require.ErrorIs(t, err, ErrNoSpace)
		}
	}
}

// H45: an unreadable disk takes only its own logs offline, and is reported as a disk error. EIO,
// which concerns single blocks, is damage; see the tests of package repair.
func TestAReadErrorTakesOneDirectoryOffline(t *testing.T) {
	v := &sizedVolume{FS: vfstest.NewCrashFS()}
	failed := map[string]error{}
	m := openWith(t, ManagerConfig{
		Dirs: []string{"/a", "/b"}, FS: v, Default: smallConfig(), OnDirFailure: func(dir string, err error) { failed[dir] = err },
	}, newClock())
	l := m.log()
	other, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: 1}, topicref.TopicID{}, false)
	require.NoError(t, err)
	for range 40 {
		produce(t, l, batchSpec{size: 1000, ts: 1})
		produce(t, other, batchSpec{size: 1000, ts: 1})
	}
	v.read = func(name string) error {
		if strings.HasPrefix(name, "/a/") {
			return syscall.ENXIO
		}
		return nil
	}
	_, err = l.Read(0, ReadOptions{MaxBytes: 100, MinOneBatch: true, UpTo: 40})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	require.ErrorIs(t, err, syscall.ENXIO)
	v.read = nil
	_, err = l.Read(0, ReadOptions{MaxBytes: 100, MinOneBatch: true, UpTo: 40})
	require.ErrorIs(t, err, kerr.KafkaStorageError, "the directory stays offline until the broker restarts")
	_, err = l.AppendAsLeader(batchSpec{ts: 1}.build(t), 0, AppendOptions{})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	require.Len(t, failed, 1)
	require.ErrorContains(t, failed["/a"], "disk error")
	require.NotErrorIs(t, m.Reopen("/a"), ErrNoSpace)
	require.Len(t, readAll(t, other, 0, 40), 40)
	produce(t, other, batchSpec{ts: 1})
	require.NoError(t, m.Close())
}

// H45: a disk that became read-only goes offline for reads too, since a replica that cannot append
// cannot lead.
func TestAReadOnlyDiskTakesOneDirectoryOffline(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/a", "/b")
	l := m.log()
	other, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: 1}, topicref.TopicID{}, false)
	require.NoError(t, err)
	produce(t, l, batchSpec{ts: 1})
	everything := []vfstest.OpKind{vfstest.OpCreate, vfstest.OpMkdir, vfstest.OpWrite, vfstest.OpTruncate, vfstest.OpRename, vfstest.OpRemove}
	disk.Inject(failingWith("/a", syscall.EROFS, everything...))
	_, err = l.AppendAsLeader(batchSpec{ts: 1}.build(t), 0, AppendOptions{})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	require.ErrorIs(t, err, syscall.EROFS)
	produce(t, other, batchSpec{ts: 1})
	fresh, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: 2}, topicref.TopicID{}, false)
	require.NoError(t, err)
	require.Equal(t, "/b", fresh.ParentDir())
	require.NoError(t, m.Close())
	disk.Inject(nil)
	m = openManager(t, disk, smallConfig(), newClock(), "/a", "/b")
	require.EqualValues(t, 1, m.Get(tp0).EndOffset())
	requireNoProblems(t, disk, m.Get(tp0))
}

func TestReopenRejectsAnUnknownDirectory(t *testing.T) {
	m := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/a")
	require.ErrorIs(t, m.Reopen("/x"), kerr.LogDirNotFound)
}
