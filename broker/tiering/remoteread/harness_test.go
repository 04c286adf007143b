package remoteread

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// stored is a remote segment in memory.
type stored struct {
	Segment
	epochs  []commitlog.EpochStart
	data    []byte
	indexes [5][]byte
}

// store is a Source in memory.
type store struct {
	segments         []*stored
	down             atomic.Bool
	bytes, txnsReads atomic.Int64
	refused          atomic.Int64 // requests while the store was down
}

func (s *stored) epochAt(offset int64) (epoch int32, end int64) {
	i := len(s.epochs) - 1
	for end = s.End; i > 0 && s.epochs[i].Start > offset; i-- {
		end = s.epochs[i].Start
	}
	return s.epochs[i].Epoch, end
}

func (st *store) SegmentAt(log *commitlog.Log, offset int64) (Segment, error) {
	for _, s := range st.segments {
		if offset < s.Base || offset >= s.End {
			continue
		}
		found := s.Segment
		for found.UsableEnd = offset; found.UsableEnd < s.End; {
			want, end := s.epochAt(found.UsableEnd)
			if have, _ := log.EpochAt(found.UsableEnd); have != want {
				break
			}
			_, own := log.EndOffsetForEpoch(want)
			found.UsableEnd = min(end, own)
		}
		if found.UsableEnd > offset {
			return found, nil
		}
	}
	return Segment{}, errors.New("no segment")
}

func (st *store) SegmentInEpoch(_ *commitlog.Log, epoch int32, offset int64) (Segment, error) {
	for _, s := range st.segments {
		if have, end := s.epochAt(offset); s.Base <= offset && offset < s.End && have == epoch {
			found := s.Segment
			found.UsableEnd = end
			return found, nil
		}
	}
	return Segment{}, errors.New("no segment")
}

func (st *store) HighestOffset(*commitlog.Log) (int64, error) {
	return st.segments[len(st.segments)-1].End - 1, nil
}

func (st *store) Open(_ context.Context, s Segment, from, to int64) (io.ReadCloser, error) {
	if st.down.Load() {
		st.refused.Add(1)
		return nil, context.DeadlineExceeded
	}
	st.bytes.Add(to - from)
	return io.NopCloser(bytes.NewReader(s.Ref.(*stored).data[from:to])), nil
}

func (st *store) Index(_ context.Context, s Segment, kind IndexKind) ([]byte, error) {
	if st.down.Load() {
		st.refused.Add(1)
		return nil, context.DeadlineExceeded
	}
	if kind == TxnIndex {
		st.txnsReads.Add(1)
	}
	return s.Ref.(*stored).indexes[kind], nil
}

// node is a broker with replicas of the tiered topics t and local. Its downloads run in settle,
// unless the test clears Config.Go.
type node struct {
	t       testing.TB
	id      int32
	store   *store
	disk    *vfstest.CrashFS
	logs    *commitlog.Driven
	m       partition.Driven
	r       *Reader
	log     *commitlog.Log
	quiet   *logrus.Entry
	elapsed atomic.Int64

	mu    sync.Mutex
	tasks []func()
}

type noPeers struct{}

func (noPeers) Add([]partition.FetchFrom)                                        {}
func (noPeers) Remove([]topicref.TopicPartition)                                 {}
func (noPeers) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

var began = time.UnixMilli(1_700_000_000_000)

func (n *node) now() time.Time       { return began.Add(time.Duration(n.elapsed.Load())) }
func (n *node) pass(d time.Duration) { n.elapsed.Add(int64(d)) }

func newNode(t testing.TB, id int32, st *store, change func(*Config, *commitlog.Config)) *node {
	l := logrus.New()
	l.SetOutput(io.Discard)
	n := &node{t: t, id: id, store: st, quiet: logrus.NewEntry(l)}
	c := commitlog.DefaultConfig()
	c.Tiered, c.RetentionMs, c.LocalRetentionMs, c.IndexInterval, c.MaxMessageBytes = true, -1, 1, 200, 1<<24
	cfg := Config{Source: st, BlockBytes: 1000, CacheBytes: 1 << 20, Log: n.quiet, Now: n.now, Go: func(f func()) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.tasks = append(n.tasks, f)
	}}
	if change != nil {
		change(&cfg, &c)
	}
	disk := vfstest.NewCrashFS()
	n.disk = disk
	var err error
	n.logs, err = commitlog.OpenDriven(commitlog.ManagerConfig{
		Dirs: []string{"/data"}, FS: disk, Default: c, TopicConfig: func(string) commitlog.Config { return c }, Now: n.now, Log: n.quiet,
	}, n.now())
	require.NoError(t, err)
	n.r = New(cfg)
	n.r.SetMaxWait(time.Hour)
	n.m = partition.NewDriven(partition.Config{BrokerID: id, ReplicaLagTimeMax: time.Hour, Remote: n.r, FS: disk, Log: n.quiet, Now: n.now},
		n.logs.Manager, noPeers{}, noPeers{})
	t.Cleanup(func() {
		n.m.Close()
		n.r.Close()
	})
	n.elect(99, 0)
	n.log = n.m.Partition("t", 0).Log()
	return n
}

func (n *node) elect(leader, epoch int32) {
	req := partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: -1, Version: 7, LiveLeaders: map[int32]partition.Endpoint{leader: {ID: leader}}}
	for i, topic := range []string{"t", "local"} {
		req.Partitions = append(req.Partitions, partition.LeaderAndISRPartition{
			Topic: topic, TopicID: topicref.TopicID{byte(i + 1)}, Leader: leader, LeaderEpoch: epoch, PartitionEpoch: epoch,
			ISR: []int32{leader}, Replicas: []int32{1, 2, 3, 99}, IsNew: true, ControllerEpoch: 1,
		})
	}
	all, each := n.m.ApplyLeaderAndISR(req)
	require.NoError(n.t, errors.Join(all, each[0].Err, each[1].Err))
}

// settle runs the queued downloads, and reports whether there were any.
func (n *node) settle() (ran bool) {
	for {
		n.mu.Lock()
		tasks := n.tasks
		n.tasks = nil
		n.mu.Unlock()
		if len(tasks) == 0 {
			return ran
		}
		for _, f := range tasks {
			f()
		}
		ran = true
	}
}

// write appends batches, and starts a segment before every perSegment of them.
func (n *node) write(batches []record.Batch, perSegment int) {
	usual := *n.log.Config()
	for i, b := range batches {
		if i%perSegment == 0 {
			full := usual
			full.SegmentBytes = int32(len(b))
			n.log.SetConfig(full)
		}
		_, err := n.log.AppendAsFollower(slices.Clone(b))
		require.NoError(n.t, err)
		n.log.SetConfig(usual)
	}
	n.log.SetHighWatermark(n.log.EndOffset())
}

// upload stores the sealed segments below the last stable offset.
func (n *node) upload() {
	f := n.log.TierFacts()
	for _, sealed := range f.Sealed {
		if sealed.Next > f.LastStable {
			break
		}
		u, err := n.log.OpenUpload(sealed)
		require.NoError(n.t, err)
		s := &stored{epochs: u.Epochs, indexes: [5][]byte{u.OffsetIndex, u.TimeIndex, u.TxnIndex, u.ProducerSnapshot, u.EpochCheckpoint}}
		count := len(n.store.segments)
		s.Segment = Segment{
			ID: [16]byte{byte(count), byte(count >> 8)}, Base: u.Base, End: u.Next, Size: u.Size, MaxTimestamp: u.MaxTimestamp, Ref: s,
		}
		s.data, err = io.ReadAll(u.Records)
		require.NoError(n.t, err)
		u.Close()
		n.store.segments = append(n.store.segments, s)
	}
}

// expireBelow deletes the local segments below an offset.
func (n *node) expireBelow(offset int64) {
	n.log.SetRemoteEnd(n.log.TierFacts(), offset)
	n.pass(time.Hour)
	n.logs.Work(n.now())
	require.Positive(n.t, n.log.LocalStartOffset())
}

// tieredLeader returns a leader that has only the last of the batches' segments locally.
func tieredLeader(t testing.TB, batches []record.Batch, perSegment int, change func(*Config, *commitlog.Config)) *node {
	n := newNode(t, 1, &store{}, change)
	n.write(batches, perSegment)
	n.upload()
	n.expireBelow(n.store.segments[len(n.store.segments)-1].End)
	n.elect(1, 50)
	return n
}

// history returns batches from an offset on, with unordered timestamps and up to maxValue bytes per
// record. With txns, three producers interleave transactions; all are ended by the last batches.
func history(seed uint64, offset int64, epoch int32, count, maxValue int, txns bool) (all []record.Batch) {
	rnd := rand.New(rand.NewPCG(seed, 0))
	var open [3]bool
	var sequence [3]int32
	for i := range count {
		var b record.Batch
		p, ts := rnd.IntN(3), began.UnixMilli()-100_000+offset*10
		closing := i >= count-3
		if closing {
			p = count - 1 - i
		}
		id := int64(seed)*10 + int64(p)
		if open[p] && (closing || rnd.IntN(6) == 0) {
			b, open[p] = record.NewEndTxnBatch(record.EndTxnMarker{Type: record.ControlType(rnd.IntN(2))}, id, 0, ts), false
		} else {
			o, records := record.BuilderOptions{}, 1+rnd.IntN(3)
			if txns && !closing {
				o.Producer, open[p] = &record.Producer{ID: id, BaseSequence: sequence[p], Transactional: true}, true
				sequence[p] += int32(records)
			}
			builder := record.NewBuilder(o)
			for range records {
				builder.Append(ts+rnd.Int64N(300), nil, make([]byte, rnd.IntN(maxValue)))
			}
			b, _ = builder.Build()
		}
		b.SetBaseOffset(offset)
		b.SetPartitionLeaderEpoch(epoch)
		all, offset = append(all, b), b.NextOffset()
	}
	return all
}

func request(offset int64, maxBytes int32) *partition.FetchRequest {
	return &partition.FetchRequest{ReplicaID: -1, ReplicaEpoch: -1, Version: 12, MinBytes: 1, MaxBytes: 1 << 30,
		Partitions: []partition.FetchPartition{{Topic: "t", FetchOffset: offset, MaxBytes: maxBytes, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}
}

func (n *node) start(req *partition.FetchRequest) chan []partition.FetchResult {
	done := make(chan []partition.FetchResult, 1)
	n.m.Fetch(req, func(r []partition.FetchResult) { done <- r })
	return done
}

// fetch returns the whole batches of a fetch that the downloads alone must complete.
func (n *node) fetch(req *partition.FetchRequest) (partition.FetchResult, []record.Batch) {
	done := n.start(req)
	n.settle()
	require.Len(n.t, done, 1, "the fetch from offset %d still waits", req.Partitions[0].FetchOffset)
	result := (<-done)[0]
	return result, batchesOf(n.t, result)
}

func batchesOf(t testing.TB, r partition.FetchResult) (all []record.Batch) {
	data, err := r.Records.ReadAll()
	require.NoError(t, err)
	r.Records.Release()
	for {
		b, rest, err := record.Next(data)
		if err != nil {
			return all
		}
		all, data = append(all, b), rest
	}
}

// poll fetches without waiting until it gets records or an error.
func (n *node) poll(offset int64) ([]record.Batch, error) {
	n.r.SetMaxWait(0)
	for range 100 {
		if r, got := n.fetch(request(offset, 1<<20)); r.Err != nil || len(got) > 0 {
			return got, r.Err
		}
	}
	return nil, errors.New("no progress")
}
