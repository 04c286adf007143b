package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// drivenWorld is a fixture in which nothing happens by itself: the test sets the time, runs the
// flushes and the periodic checks, and may hold ISR changes back. It has the log directories /a and
// /b in memory, and records what the Manager tells the rest of the broker.
type drivenWorld struct {
	*world
	driven  Driven
	disk    *vfstest.CrashFS
	options []func(*Config)
	now     time.Time

	// These run once, during the next flush or read of a segment.
	duringFlush, duringRead func()
	readError               error // of every read of a segment

	holdsISRChanges bool
	held            []heldChange

	roles    []Role        // from OnRoles
	noted    []notedOffset // from OnState
	requests int           // calls of OnReturn, which ask for a LeaderAndIsr request
	alone    int           // calls of OnAlone
	moving   map[topicref.TopicPartition]bool
	logged   strings.Builder
}

type heldChange struct {
	ISRChange
	done func(ISRChanged, error)
}

type notedOffset struct{ from, end int64 }

func newDrivenWorld(t *testing.T, options ...func(*Config)) *drivenWorld {
	w := &drivenWorld{disk: vfstest.NewCrashFS(), options: options, now: time.Unix(1000, 0), moving: map[topicref.TopicPartition]bool{}}
	w.world = openWorld(&world{t: t, fs: hookedFS{w.disk, w}, dir: "/a", extraDirs: []string{"/b"}, openLogs: openDrivenLogs})
	require.NoError(t, w.logs.PreferDir(topicA, "/a"))
	w.drive()
	return w
}

func openDrivenLogs(cfg commitlog.ManagerConfig) (*commitlog.Manager, error) {
	logs, err := commitlog.OpenDriven(cfg, time.Now())
	if err != nil {
		return nil, err
	}
	return logs.Manager, nil
}

// hookedFS runs the hooks of a drivenWorld.
type hookedFS struct {
	vfs.FS
	w *drivenWorld
}

type hookedSegment struct {
	vfs.File
	w *drivenWorld
}

func (h hookedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := h.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return hookedSegment{f, h.w}, nil
}

func (s hookedSegment) Sync() error {
	runOnce(&s.w.duringFlush)
	return s.File.Sync()
}

func (s hookedSegment) ReadAt(p []byte, off int64) (int, error) {
	runOnce(&s.w.duringRead)
	if s.w.readError != nil {
		return 0, &fs.PathError{Op: "read", Path: s.Name(), Err: s.w.readError}
	}
	return s.File.ReadAt(p, off)
}

func runOnce(hook *func()) {
	if run := *hook; run != nil {
		*hook = nil
		run()
	}
}

func withFlush(policy FlushPolicy) func(*Config) { return func(c *Config) { c.Flush = policy } }

// drive replaces the Manager of the embedded fixture.
func (w *drivenWorld) drive() {
	logger := logrus.New()
	logger.SetOutput(&w.logged)
	cfg := w.m.cfg
	cfg.Log = logrus.NewEntry(logger)
	cfg.ReplicaLagTimeMax = maxLag
	cfg.Movers = w
	cfg.Now = func() time.Time { return w.now }
	cfg.OnRoles = func(roles []Role) {
		require.NotEmpty(w.t, roles)
		w.roles = append(w.roles, roles...)
	}
	cfg.OnState = func(_ topicref.TopicPartition, from, end int64) { w.noted = append(w.noted, notedOffset{from, end}) }
	cfg.OnReturn = func() { w.requests++ }
	cfg.OnAlone = func() { w.alone++ }
	for _, option := range w.options {
		option(&cfg)
	}
	brokers := w.m.aliveBrokers()
	w.m.Close()
	w.driven = NewDriven(cfg, w.logs, w, w.fetchers)
	w.m = w.driven.Manager
	w.m.SetAliveBrokers(brokers)
	w.m.SetBrokerEpoch(100)
}

// ChangeISR implements ISRChanger.
func (w *drivenWorld) ChangeISR(req ISRChange, done func(ISRChanged, error)) {
	if w.holdsISRChanges {
		w.held = append(w.held, heldChange{req, done})
		return
	}
	w.isr.ChangeISR(req, done)
}

// takeHeld returns the only ISR change that awaits its response.
func (w *drivenWorld) takeHeld() heldChange {
	w.t.Helper()
	require.Len(w.t, w.held, 1)
	change := w.held[0]
	w.held = nil
	return change
}

// acceptHeld commits that change.
func (w *drivenWorld) acceptHeld() ISRChange {
	w.t.Helper()
	change := w.takeHeld()
	w.isr.ChangeISR(change.ISRChange, change.done)
	return change.ISRChange
}

// Start implements Movers.
func (w *drivenWorld) Start(ps []*Partition) {
	require.NotEmpty(w.t, ps)
	for _, p := range ps {
		w.moving[p.TP()] = true
	}
}

// Stop implements Movers.
func (w *drivenWorld) Stop(tps []topicref.TopicPartition) {
	for _, tp := range tps {
		delete(w.moving, tp)
	}
}

// forgetCalls clears what the fixture has recorded so far.
func (w *drivenWorld) forgetCalls() {
	w.roles = nil
	w.noted = nil
	w.requests = 0
	w.alone = 0
	w.fetchers.added = nil
	w.fetchers.removed = nil
	w.logged.Reset()
}

func (w *drivenWorld) replica() *Partition { return w.m.lookup(topicA) }
func (w *drivenWorld) log() *commitlog.Log { return w.logs.Get(topicA) }

// state returns the next state of a-0, whose replicas are 1, 2 and 3.
func (w *drivenWorld) state(leader int32, isr ...int32) LeaderAndISRPartition {
	return w.partitionState(leader, everyReplica, isr)
}

// send applies a request with one state, and returns that partition's result.
func (w *drivenWorld) send(req LeaderAndISR, o LeaderAndISRPartition) PartitionError {
	w.t.Helper()
	req.ControllerEpoch = max(req.ControllerEpoch, 1)
	req.BrokerEpoch = 100
	req.Partitions = []LeaderAndISRPartition{o}
	all, each := w.m.ApplyLeaderAndISR(req)
	require.NoError(w.t, all)
	return each[0]
}

// stop sends a StopReplica request for a-0.
func (w *drivenWorld) stop(r StopReplica) error {
	w.t.Helper()
	r.Topic = "a"
	all, each := w.m.StopReplicas(StopReplicas{ControllerEpoch: 1, BrokerEpoch: 100, Partitions: []StopReplica{r}})
	require.NoError(w.t, all)
	return each[0].Err
}

// configure changes the config of the topic.
func (w *drivenWorld) configure(change func(*commitlog.Config)) {
	change(&w.config)
	if log := w.log(); log != nil {
		log.SetConfig(w.config)
	}
}

// write produces one batch with acks=1.
func (w *drivenWorld) write(records int) {
	w.t.Helper()
	require.NoError(w.t, responseNow(w.t, w.produce(1, time.Minute, batch(records, 10))).Err)
}

// store puts batches into the log of a-0 without a request, and creates the log if necessary.
func (w *drivenWorld) store(highWatermark int64, batches ...record.Batch) *commitlog.Log {
	w.t.Helper()
	log, err := w.logs.GetOrCreate(topicA, topicref.TopicID{1}, false)
	require.NoError(w.t, err)
	for _, b := range batches {
		_, err := log.AppendAsFollower(b)
		require.NoError(w.t, err)
	}
	log.SetHighWatermark(highWatermark)
	return log
}

// deleteBelow raises the log start offset without a request.
func (w *drivenWorld) deleteBelow(offset int64) {
	w.t.Helper()
	_, err := w.log().AdvanceStartOffset(offset, "a test")
	require.NoError(w.t, err)
}

// offsets describes a log by its start, high watermark and end.
type offsets struct{ start, committed, end int64 }

func (w *drivenWorld) offsets() offsets {
	return offsets{w.log().StartOffset(), w.log().HighWatermark(), w.log().EndOffset()}
}

// restartAfter stops the broker cleanly, calls meanwhile, and starts it again.
func (w *drivenWorld) restartAfter(meanwhile func()) {
	w.close()
	meanwhile()
	w.open()
	w.drive()
}

func segmentOfA(base int64) string { return fmt.Sprintf("/a/a-0/%020d.log", base) }

// storeAndLoseCommitted leaves an empty log whose checkpoints say that 3 records were committed.
func (w *drivenWorld) storeAndLoseCommitted() {
	w.store(3, stored{epoch: 1, records: 3}.batch())
	w.restartAfter(func() {
		f, err := w.disk.OpenFile(segmentOfA(0), os.O_RDWR, 0)
		require.NoError(w.t, err)
		require.NoError(w.t, errors.Join(f.Truncate(0), f.Close()))
	})
	require.True(w.t, w.log().LacksCommitted())
	w.epoch = 1
}

// storeDamaged leaves a log of 3 committed records of leader epoch 1, which has lost the second.
func (w *drivenWorld) storeDamaged() {
	for offset := range int64(3) {
		require.NoError(w.t, w.store(offset+1, stored{offset: offset, epoch: 1}.batch()).Roll())
	}
	w.restartAfter(func() { require.NoError(w.t, w.disk.Remove(segmentOfA(1))) })
	require.True(w.t, w.log().NeedsRepair())
	w.epoch = 1
}

const errDiskFailure = syscall.EIO

// failWrites makes every change in a log directory fail.
func (w *drivenWorld) failWrites(dir string, cause syscall.Errno) {
	w.disk.Inject(func(o vfstest.Op) error {
		if strings.HasPrefix(o.Name, dir+"/") {
			return cause
		}
		return nil
	})
}

// failDir fills the directory of a log, and lets the Manager notice.
func (w *drivenWorld) failDir(log *commitlog.Log) {
	w.t.Helper()
	w.failWrites(log.ParentDir(), syscall.ENOSPC)
	_, err := log.AppendAsFollower(stored{offset: log.EndOffset(), epoch: w.epoch}.batch())
	require.Error(w.t, err)
	w.m.LogDirFailed(log.ParentDir())
	w.driven.FollowDirs()
}

// recoverDir undoes failDir.
func (w *drivenWorld) recoverDir(dir string) {
	w.t.Helper()
	w.disk.Inject(nil)
	require.NoError(w.t, w.logs.Reopen(dir))
	w.m.LogDirReturned(dir)
	w.driven.FollowDirs()
}

// stored describes a batch as a leader has stored it.
type stored struct {
	offset  int64
	epoch   int32
	records int // at least 1
	// producer, unless 0, is the id of an idempotent producer.
	producer      int64
	transactional bool
}

func (s stored) batch() record.Batch {
	options := record.BuilderOptions{BaseOffset: s.offset, LeaderEpoch: &s.epoch}
	if s.producer != 0 {
		options.Producer = &record.Producer{ID: s.producer, Transactional: s.transactional}
	}
	b := record.NewBuilder(options)
	for i := range max(s.records, 1) {
		b.Append(time.Now().UnixMilli(), []byte{byte(i)}, []byte("value"))
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// responseNow returns the first result of a request that must have completed.
func responseNow[T any](t testing.TB, c <-chan []T) T {
	t.Helper()
	require.Len(t, c, 1, "the request waits")
	return (<-c)[0]
}

func (w *drivenWorld) hasLogged(text string) bool { return strings.Contains(w.logged.String(), text) }

// hangRoleChanges delays every role change, as a stalled disk would.
func (w *drivenWorld) hangRoleChanges() {
	w.driven.HangRoleChanges(func(topicref.TopicPartition) bool { return true })
}
