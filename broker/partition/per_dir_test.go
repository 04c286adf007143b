package partition

import (
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
)

// stallingFS blocks one kind of call on the segments below a directory.
type stallingFS struct {
	vfs.FS
	dir     string
	stalled atomic.Value // name of the vfs.File method that blocks
	blocked atomic.Int32
	resumed chan struct{}
}

type stallingFile struct {
	vfs.File
	fs *stallingFS
}

func (s *stallingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasPrefix(name, s.dir+"/") || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return stallingFile{f, s}, nil
}

func (s *stallingFS) enter(call string) {
	if s.stalled.Load() == call {
		s.blocked.Add(1)
		<-s.resumed
	}
}

func (f stallingFile) Sync() error { f.fs.enter("Sync"); return f.File.Sync() }

func (f stallingFile) Append(p ...[]byte) error { f.fs.enter("Append"); return f.File.Append(p...) }

func (f stallingFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.enter("ReadAt")
	return f.File.ReadAt(p, off)
}

// twoDisks is a broker that leads partition 0 of topic a on a healthy disk, and partitions 1 to 5
// on a disk that can stall.
type twoDisks struct {
	*world
	disk       *stallingFS
	background sync.WaitGroup
	resume     func()
}

const (
	flushersPerDisk   = 4
	stalledPartitions = flushersPerDisk + 1
)

func newTwoDisks(t *testing.T, flush FlushPolicy) *twoDisks {
	disk := &stallingFS{FS: vfstest.NewCrashFS(), dir: "/stalled", resumed: make(chan struct{})}
	w := &twoDisks{disk: disk, resume: sync.OnceFunc(func() { close(disk.resumed) }), world: &world{
		openLogs: commitlog.Open, t: t, fs: disk, dir: disk.dir, extraDirs: []string{"/healthy"}, flush: flush,
		config: commitlog.DefaultConfig(), isr: &acceptingChanger{}, fetchers: &recordingFetchers{},
	}}
	w.open()
	for _, d := range w.m.perDir {
		d.flusher.limit = flushersPerDisk
	}
	w.m.cfg.Detach = w.background.Go
	t.Cleanup(func() { w.resume(); w.background.Wait(); w.close() })
	o := w.partitionState(1, []int32{1}, []int32{1})
	for dir := "/healthy"; o.Partition <= stalledPartitions; dir = disk.dir {
		tp := topicref.TopicPartition{Topic: "a", Partition: o.Partition}
		require.NoError(t, w.logs.PreferDir(tp, dir))
		require.NoError(t, w.apply(o)[0].Err)
		require.Equal(t, dir, filepath.Dir(w.logs.Get(tp).Dir()))
		o.Partition++
	}
	return w
}

func (w *twoDisks) produceTo(partition int32, acks int16) <-chan []ProduceResult {
	out := make(chan []ProduceResult, 1)
	req := &ProduceRequest{Acks: acks, Timeout: time.Hour, Version: 9, Partitions: []ProducePartition{{Topic: "a", Partition: partition, Records: batch(1, 100)}}}
	w.background.Go(func() { w.m.Produce(req, func(r []ProduceResult) { out <- r }) })
	return out
}

func (w *twoDisks) awaitBlocked(n int32) {
	require.Eventually(w.t, func() bool { return w.disk.blocked.Load() >= n }, time.Minute, time.Millisecond)
}

func responseOf[T any](t *testing.T, c <-chan []T) T {
	t.Helper()
	select {
	case r := <-c:
		return r[0]
	case <-time.After(time.Minute):
		panic("no response in " + t.Name())
	}
}

func TestAStalledDiskDoesNotTakeTheFlushersOfAnother(t *testing.T) {
	w := newTwoDisks(t, FlushAlways)
	w.disk.stalled.Store("Sync")
	for p := range int32(stalledPartitions) {
		require.NoError(t, responseOf(t, w.produceTo(1+p, 1)).Err)
	}
	w.awaitBlocked(flushersPerDisk)
	require.NoError(t, responseOf(t, w.produceTo(0, -1)).Err)
}

func TestWaitingPartitionsAreFlushedAtTheSameTime(t *testing.T) {
	w := newTwoDisks(t, FlushAlways)
	w.m.flusher.start() // with the product's limit
	w.disk.stalled.Store("Sync")
	for p := range int32(stalledPartitions) {
		require.NoError(t, responseOf(t, w.produceTo(1+p, 1)).Err)
	}
	w.awaitBlocked(stalledPartitions)
}

func TestABusyPartitionTakesOneFlusher(t *testing.T) {
	w := newTwoDisks(t, FlushAlways)
	w.disk.stalled.Store("Sync")
	first := w.produceTo(1, -1)
	w.awaitBlocked(1)
	w.disk.stalled.Store("")
	for range flushersPerDisk {
		require.NoError(t, responseOf(t, w.produceTo(1, 1)).Err)
		require.NoError(t, responseOf(t, w.produceTo(2, -1)).Err)
	}
	require.Empty(t, first)
	w.resume()
	require.NoError(t, responseOf(t, first).Err)
	log := w.m.Partition("a", 1).Log()
	require.Eventually(t, func() bool { return log.HighWatermark() == 1+flushersPerDisk }, time.Minute, time.Millisecond,
		"the appends during the first flush get another")
}

func TestAFetchFromBothDisksDoesNotBlockTheProducerThatCompletesIt(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	require.NoError(t, responseOf(t, w.produceTo(1, 1)).Err)
	fetched := w.fetch(func(r *FetchRequest) {
		r.MinBytes, r.MaxWait = int32(len(batch(1, 100))+1), time.Hour
		r.Partitions = append(r.Partitions, r.Partitions[0])
		r.Partitions[0].Partition = 1
	})
	w.disk.stalled.Store("ReadAt")
	require.NoError(t, responseOf(t, w.produceTo(0, 1)).Err)
	w.awaitBlocked(1)
	w.resume()
	require.Positive(t, responseOf(t, fetched).Records.Length)
}

func TestFetchesExpireWhileAnExpiredOneWaitsForAStalledDisk(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	require.NoError(t, responseOf(t, w.produceTo(1, 1)).Err)
	// The fetch reads once before the disk stalls, and again when its wait times out.
	w.m.cfg.Detach = func(complete func()) {
		w.disk.stalled.Store("ReadAt")
		w.background.Go(complete)
	}
	w.fetch(func(r *FetchRequest) { r.MinBytes, r.MaxWait, r.Partitions[0].Partition = 1<<20, time.Millisecond, 1 })
	w.awaitBlocked(1)
	require.NoError(t, responseOf(t, w.fetch(func(r *FetchRequest) { r.MaxWait = time.Millisecond })).Err)
}

func TestAppendsBeyondAStalledDisksBudgetAreRefused(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	for _, d := range w.m.perDir {
		d.appends.limit, d.appends.timeout = 1, time.Millisecond
	}
	w.disk.stalled.Store("Append")
	admitted := w.produceTo(1, 1)
	w.awaitBlocked(1)
	for range 2 {
		require.ErrorIs(t, responseOf(t, w.produceTo(2, 1)).Err, kerr.KafkaStorageError)
	}
	require.NoError(t, responseOf(t, w.produceTo(0, 1)).Err)

	w.resume()
	require.NoError(t, responseOf(t, admitted).Err)
	retried := responseOf(t, w.produceTo(2, 1))
	require.NoError(t, retried.Err)
	require.Zero(t, retried.BaseOffset, "the refused appends wrote nothing")
}

func TestAppendsBeyondTheBudgetWaitWhileTheDiskWorks(t *testing.T) {
	w := newTwoDisks(t, FlushAsKafka)
	for _, d := range w.m.perDir {
		d.appends.limit, d.appends.timeout = 1, time.Hour
	}
	var all []<-chan []ProduceResult
	for range 200 {
		all = append(all, w.produceTo(0, 1))
	}
	for _, c := range all {
		require.NoError(t, responseOf(t, c).Err)
	}
}

func TestACoordinatorsAppendDoesNotWaitForTheBudget(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	w.m.perDir = map[string]*dirResources{"/a": {flusher: &w.m.flusher, appends: appendBudget{limit: 1, used: 1, stalled: true}}}
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 10)).Err, errDirStalled)
	require.NoError(t, responseNow(t, w.produceWith(func(r *ProduceRequest) { r.Origin = commitlog.Coordinator })).Err)
}
