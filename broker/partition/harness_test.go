package partition

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/broker/partition/logends"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var topicA = topicref.TopicPartition{Topic: "a", Partition: 0}

func quiet() *logrus.Entry {
	l := logrus.New()
	l.SetOutput(io.Discard)
	return logrus.NewEntry(l)
}

// recordingFetchers records the calls of Add and Remove.
type recordingFetchers struct {
	mu      sync.Mutex
	added   []FetchFrom
	removed []topicref.TopicPartition
}

func (f *recordingFetchers) Add(from []FetchFrom) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.added = append(f.added, from...)
}

func (f *recordingFetchers) Remove(tps []topicref.TopicPartition) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed = append(f.removed, tps...)
}

// acceptingChanger commits every ISR change at once, as a controller would.
type acceptingChanger struct {
	mu              sync.Mutex
	submitted       []ISRChange
	responsesToLose int // number of responses to lose

	onChangeISR func()
}

func (a *acceptingChanger) ChangeISR(req ISRChange, done func(ISRChanged, error)) {
	a.mu.Lock()
	a.submitted = append(a.submitted, req)
	a.responsesToLose--
	lost := a.responsesToLose >= 0
	a.mu.Unlock()
	if a.onChangeISR != nil {
		a.onChangeISR()
	}
	if lost {
		done(ISRChanged{PartitionEpoch: None, LeaderEpoch: None}, errors.New("connection lost"))
		return
	}
	done(ISRChanged{LeaderID: req.LeaderID, LeaderEpoch: req.LeaderEpoch, ISR: ids(&req), PartitionEpoch: req.PartitionEpoch + 1}, nil)
}

// world is a Manager over real logs in a temporary directory.
type world struct {
	t         testing.TB
	fs        vfs.FS
	dir       string
	extraDirs []string // additional log directories
	config    commitlog.Config
	flush     FlushPolicy
	openLogs  func(commitlog.ManagerConfig) (*commitlog.Manager, error)
	logs      *commitlog.Manager
	m         *Manager
	isr       *acceptingChanger
	fetchers  *recordingFetchers
	memory    *logends.Heap // the host's shared memory; nil if it has none
	epoch     int32         // leader epoch of the latest LeaderAndIsr request
}

func newWorld(t testing.TB) *world {
	return newWorldOn(t, vfs.OS, t.TempDir())
}

func newWorldOn(t testing.TB, fs vfs.FS, dir string, extraDirs ...string) *world {
	return openWorld(&world{t: t, fs: fs, dir: dir, extraDirs: extraDirs, openLogs: commitlog.Open})
}

func openWorld(w *world) *world {
	w.config = commitlog.DefaultConfig()
	w.isr = &acceptingChanger{}
	w.fetchers = &recordingFetchers{}
	w.open()
	w.t.Cleanup(w.close)
	return w
}

func (w *world) open() {
	logs, err := w.openLogs(commitlog.ManagerConfig{
		Dirs: append([]string{w.dir}, w.extraDirs...), FS: w.fs, Default: w.config,
		TopicConfig: func(string) commitlog.Config { return w.config },
		Now:         time.Now, Log: quiet(),
	})
	require.NoError(w.t, err)
	w.logs = logs
	var ends *logends.Table
	if w.memory != nil {
		ends = logends.New(w.memory)
	}
	w.m = NewManager(Config{BrokerID: 1, LogEnds: ends, ReplicaLagTimeMax: time.Hour, Flush: w.flush, FS: w.fs, Log: quiet(), Now: time.Now, Selector: RackAware{}}, logs, w.isr, w.fetchers)
	w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {Rack: "a"}, 2: {Rack: "b"}, 3: {Rack: "c"}})
	w.m.SetBrokerEpoch(100)
}

func (w *world) close() {
	if w.m == nil {
		return
	}
	w.m.Close()
	require.NoError(w.t, w.logs.Close())
	w.m = nil
}

func (w *world) partitionState(leader int32, replicas, isr []int32) LeaderAndISRPartition {
	w.epoch++
	return LeaderAndISRPartition{Topic: "a", Leader: leader, LeaderEpoch: w.epoch, ISR: isr, PartitionEpoch: w.epoch, Replicas: replicas, ControllerEpoch: 1, IsNew: w.epoch == 1, TopicID: topicref.TopicID{1}}
}

func (w *world) apply(ps ...LeaderAndISRPartition) []PartitionError {
	w.t.Helper()
	all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Version: 7, Partitions: ps})
	require.NoError(w.t, all)
	return each
}

// lead makes broker 1 the leader of a-0.
func (w *world) lead(replicas, isr []int32) {
	w.t.Helper()
	require.NoError(w.t, w.apply(w.partitionState(1, replicas, isr))[0].Err)
}

// follow makes broker 1 a follower of 2.
func (w *world) follow(replicas []int32) {
	w.t.Helper()
	require.NoError(w.t, w.apply(w.partitionState(2, replicas, replicas))[0].Err)
}

func batch(n, valueSize int) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range n {
		b.Append(time.Now().UnixMilli(), []byte{byte(i)}, make([]byte, valueSize))
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// produce starts a produce request and returns a channel for its results.
func (w *world) produce(acks int16, timeout time.Duration, records []byte) <-chan []ProduceResult {
	out := make(chan []ProduceResult, 2)
	w.m.Produce(&ProduceRequest{Acks: acks, Timeout: timeout, Version: 9, Partitions: []ProducePartition{{Topic: "a", Records: records}}},
		func(r []ProduceResult) { out <- r })
	return out
}

func (w *world) produceAndWait(acks int16, records []byte) ProduceResult {
	return (<-w.produce(acks, time.Minute, records))[0]
}

// fetch starts a fetch request and returns a channel for its results.
func (w *world) fetch(change func(*FetchRequest)) <-chan []FetchResult {
	req := &FetchRequest{ReplicaID: -1, ReplicaEpoch: -1, Version: 12, MinBytes: 1, MaxBytes: 1 << 20, Partitions: []FetchPartition{
		{Topic: "a", MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, LogStartOffset: -1},
	}}
	change(req)
	out := make(chan []FetchResult, 2)
	w.m.Fetch(req, func(r []FetchResult) { out <- r })
	return out
}

// fetchImmediately runs a fetch that must be completed at once.
func (w *world) fetchImmediately(change func(*FetchRequest)) []FetchResult {
	w.t.Helper()
	select {
	case r := <-w.fetch(change):
		for i := range r {
			r[i].Records.Release()
		}
		return r
	default:
		w.t.Fatal("the fetch waits")
		return nil
	}
}

// fetchAsFollower runs a fetch of a follower from an offset.
func (w *world) fetchAsFollower(id int32, offset int64) FetchResult {
	w.t.Helper()
	return w.fetchImmediately(func(r *FetchRequest) {
		r.ReplicaID = id
		r.Partitions[0].FetchOffset = offset
		r.Partitions[0].CurrentLeaderEpoch = w.epoch
		r.Partitions[0].LogStartOffset = 0
	})[0]
}
