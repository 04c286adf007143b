package repair

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

var tp = topicref.TopicPartition{Topic: "t"}

const dir = "/data/t-0/"

// cluster is replicas of one partition, each with a log manager and a Repairer, in one thread.
type cluster struct {
	t        *testing.T
	rng      *rand.Rand
	now      time.Time
	config   commitlog.Config
	replicas []*replica
	batches  []record.Batch // all that was appended
	aborted  map[int64]bool // offsets of aborted records
}

type replica struct {
	id       int32
	disk     *badDisk
	logs     *commitlog.Driven
	repairer *Repairer
	output   bytes.Buffer
	down     bool
	throttle func(*kmsg.FetchRequest) (ms int32)
	handOver int
}

func (r *replica) log() *commitlog.Log { return r.logs.Get(tp) }

// badDisk fails the reads of one block of a file, until another file takes its name.
type badDisk struct {
	*vfstest.CrashFS
	mu   sync.Mutex
	name string
	at   int64
	free int64 // of a volume of 1 MB; 0 for plenty
}

func (d *badDisk) Space(dir string) (total, usable int64, err error) {
	if d.free > 0 {
		return 1e6, d.free, nil
	}
	return d.CrashFS.Space(dir)
}

type badFile struct {
	vfs.File
	disk *badDisk
}

func (d *badDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.CrashFS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &badFile{File: f, disk: d}, nil
}

func (d *badDisk) replaced(names ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range names {
		if name == d.name {
			d.name = ""
		}
	}
}

func (d *badDisk) Rename(from, to string) error {
	d.replaced(from, to)
	return d.CrashFS.Rename(from, to)
}
func (d *badDisk) Remove(name string) error { d.replaced(name); return d.CrashFS.Remove(name) }

func (f *badFile) ReadAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	bad := f.disk.name == f.Name() && off <= f.disk.at && f.disk.at < off+int64(len(p))
	f.disk.mu.Unlock()
	if bad {
		return 0, &fs.PathError{Op: "read", Path: f.Name(), Err: syscall.EIO}
	}
	return f.File.ReadAt(p, off)
}

func newCluster(t *testing.T, seed uint64, replicas int, compact bool) *cluster {
	c := &cluster{t: t, rng: rand.New(rand.NewPCG(seed, 1)), now: time.UnixMilli(1_700_000_000_000), config: commitlog.DefaultConfig(), aborted: map[int64]bool{}}
	c.config.CleanupCompact, c.config.CleanupDelete = compact, !compact
	for id := range int32(replicas) {
		r := &replica{id: id, disk: &badDisk{CrashFS: vfstest.NewCrashFS()}}
		c.replicas = append(c.replicas, r)
		c.open(r)
		_, err := r.logs.GetOrCreate(tp, topicref.TopicID{1, 2, 3}, false)
		require.NoError(t, err)
	}
	return c
}

func (c *cluster) open(r *replica) {
	logger := logrus.New()
	logger.SetOutput(&r.output)
	config := c.config
	config.SegmentBytes = 20_000 + 3000*r.id // so that the replicas' segments differ
	var err error
	r.logs, err = commitlog.OpenDriven(commitlog.ManagerConfig{
		Dirs: []string{"/data"}, FS: r.disk, Default: config, Now: func() time.Time { return c.now }, Log: logrus.NewEntry(logger),
	}, c.now)
	require.NoError(c.t, err)
	r.repairer = New(Config{
		BrokerID: r.id, Logs: r.logs.Manager, Log: logrus.NewEntry(logger),
		Replicas: func(topicref.TopicPartition) []int32 { return []int32{0, 1, 2}[:len(c.replicas)] },
		HandOver: func(l *commitlog.Log) {
			if l.TakeHandover() {
				r.handOver++
			}
		},
	})
}

// fill appends batches in several leader epochs, with committed and aborted transactions.
func (c *cluster) fill(batches int) {
	epoch, sequences, open := int32(0), map[int64]int32{}, map[int64][]int64{}
	for i := 0; i < batches || len(open) > 0; i++ {
		if c.rng.IntN(25) == 0 {
			epoch++
		}
		c.now = c.now.Add(time.Millisecond)
		id, end := 1+c.rng.Int64N(3), c.replicas[0].log().EndOffset()
		var data []byte
		origin := commitlog.Client
		if offsets, ok := open[id]; ok && (i >= batches || c.rng.IntN(3) == 0) {
			marker := record.EndTxnMarker{Type: record.Commit}
			if c.rng.IntN(2) == 0 {
				marker.Type = record.Abort
				for _, o := range offsets {
					c.aborted[o] = true
				}
			}
			data, origin = record.NewEndTxnBatch(marker, id, 0, c.now.UnixMilli()), commitlog.Coordinator
			delete(open, id)
		} else if i < batches {
			count := 1 + c.rng.IntN(4)
			b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: id, BaseSequence: sequences[id], Transactional: id > 1}})
			for n := range count {
				b.Append(c.now.UnixMilli(), fmt.Append(nil, c.rng.IntN(40)), bytes.Repeat([]byte{'a' + byte(i%26)}, 1+c.rng.IntN(600)))
				if id > 1 {
					open[id] = append(open[id], end+int64(n))
				}
			}
			sequences[id] += int32(count)
			var err error
			data, err = b.Build()
			require.NoError(c.t, err)
		} else {
			continue
		}
		_, err := c.replicas[0].log().AppendAsLeader(data, epoch, commitlog.AppendOptions{Origin: origin, RequireV2: true})
		require.NoError(c.t, err)
		c.batches = append(c.batches, data)
		for _, r := range c.replicas[1:] {
			_, err := r.log().AppendAsFollower(data)
			require.NoError(c.t, err)
		}
	}
	for _, r := range c.replicas {
		r.log().SetHighWatermark(r.log().EndOffset())
		require.NoError(c.t, r.log().Flush())
	}
	c.wait(2 * time.Minute)
}

func (c *cluster) end() int64 { return c.batches[len(c.batches)-1].LastOffset() + 1 }

func (c *cluster) wait(d time.Duration) {
	c.now = c.now.Add(d)
	for _, r := range c.replicas {
		r.logs.Work(c.now)
	}
}

// respond is what a broker makes of the repair's requests.
func (c *cluster) respond(id int32, req kmsg.Request) (kmsg.Response, error) {
	r := c.replicas[id]
	if r.down {
		return nil, errors.New("connection refused")
	}
	l := r.log()
	if req, ok := req.(*kmsg.ListOffsetsRequest); ok {
		p := kmsg.ListOffsetsResponseTopicPartition{Offset: l.FirstStored()}
		if req.Topics[0].Partitions[0].Timestamp == wire.LatestTimestamp {
			p.Offset = l.EndOffset()
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}, nil
	}
	if r.throttle != nil {
		if ms := r.throttle(req.(*kmsg.FetchRequest)); ms > 0 {
			return &kmsg.FetchResponse{ThrottleMillis: ms}, nil
		}
	}
	asked := req.(*kmsg.FetchRequest).Topics[0].Partitions[0]
	p := kmsg.FetchResponseTopicPartition{HighWatermark: l.HighWatermark()}
	got, err := l.Read(asked.FetchOffset, commitlog.ReadOptions{MaxBytes: int(min(asked.PartitionMaxBytes, 7000)), MinOneBatch: true, UpTo: l.HighWatermark()})
	if code := (*kerr.Error)(nil); errors.As(err, &code) {
		p.ErrorCode = code.Code
	} else {
		p.RecordBatches, err = got.Range.ReadAll()
		require.NoError(c.t, err)
		got.Range.Release()
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
}

// repair runs the Repairers for some rounds of 11 s.
func (c *cluster) repair(rounds int) {
	for range rounds {
		for _, r := range c.replicas {
			for n := 0; !r.down; n++ {
				require.Less(c.t, n, 10_000, "the repair does not end")
				id, req, sleep := r.repairer.Next(c.now)
				if req != nil {
					resp, err := c.respond(id, req)
					r.repairer.Respond(c.now, resp, err)
				} else if sleep < 0 || sleep > time.Millisecond {
					break
				}
			}
		}
		c.wait(11 * time.Second)
	}
}

func (c *cluster) scrub(r *replica) {
	for next, done := int64(0), false; !done; {
		var err error
		next, done, err = r.log().Scrub(next, nil, nil)
		require.NoError(c.t, err, &r.output)
	}
	require.NoError(c.t, r.logs.ScrubCheckpoints())
}

// read checks what a read_committed consumer gets from an offset on, and returns the offset at
// which it got an error, or the end.
func (c *cluster) read(r *replica, from int64) (int64, error) {
	l := r.log()
	for from < l.LastStableOffset() {
		got, err := l.Read(from, commitlog.ReadOptions{MaxBytes: 1 + c.rng.IntN(9000), MinOneBatch: true, UpTo: l.LastStableOffset()})
		if err != nil {
			return from, err
		}
		aborted, err := got.AbortedTransactions(from, l.LastStableOffset())
		data, readErr := got.Range.ReadAll()
		got.Range.Release()
		if err != nil {
			return from, err
		}
		require.NoError(c.t, readErr)
		require.NotEmpty(c.t, data, "offset %d is passed over\n%s", from, &r.output)
		aborting := map[int64]bool{}
		for {
			b, rest, err := record.Next(data)
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				break
			}
			require.NoError(c.t, err)
			require.True(c.t, bytes.Equal(c.batchAt(from), b), "offset %d is served wrongly\n%s", from, &r.output)
			for i, a := range aborted {
				if a.FirstOffset >= 0 && a.FirstOffset <= b.LastOffset() && a.ProducerID == b.ProducerID() && !aborting[a.ProducerID] {
					aborting[a.ProducerID], aborted[i].FirstOffset = true, -1
				}
			}
			if !b.IsControl() {
				require.Equal(c.t, c.aborted[b.BaseOffset()], aborting[b.ProducerID()], "whether offset %d was aborted\n%s", from, &r.output)
			} else {
				delete(aborting, b.ProducerID())
			}
			from, data = b.LastOffset()+1, rest
		}
	}
	return from, nil
}

func (c *cluster) batchAt(offset int64) record.Batch {
	for _, b := range c.batches {
		if b.LastOffset() >= offset {
			return b
		}
	}
	return nil
}

// lookUpTimes checks the offsets of some times; an error is allowed unless whole is set.
func (c *cluster) lookUpTimes(r *replica, start int64, whole bool) {
	for range 20 {
		b := c.batches[c.rng.IntN(len(c.batches))]
		if b.BaseOffset() < start || b.LastOffset() >= r.log().EndOffset() {
			continue
		}
		offset, _, _, _, err := r.log().OffsetForTimestamp(b.MaxTimestamp())
		if err == nil || whole {
			require.NoError(c.t, err)
			require.Equal(c.t, b.BaseOffset(), offset, "the offset of a time\n%s", &r.output)
		}
	}
}

// requireWhole checks that a replica has everything, in memory and on disk.
func (c *cluster) requireWhole(r *replica, start int64) {
	l := r.log()
	require.False(c.t, l.NeedsRepair(), "%v\n%s", l.Damage(), &r.output)
	require.Equal(c.t, start, l.StartOffset(), &r.output)
	end, err := c.read(r, start)
	require.NoError(c.t, err, &r.output)
	require.Equal(c.t, c.end(), end)
	require.Equal(c.t, c.end(), l.LastStableOffset(), &r.output)
	c.lookUpTimes(r, start, true)
	for _, b := range c.batches {
		if epoch, _ := l.EpochAt(b.BaseOffset()); b.BaseOffset() >= start {
			require.Equal(c.t, b.PartitionLeaderEpoch(), epoch, "the epoch of offset %d\n%s", b.BaseOffset(), &r.output)
		}
	}
	require.NoError(c.t, r.logs.Close())
	problems, err := commitlog.VerifyReplica(r.disk, strings.TrimSuffix(dir, "/"))
	require.NoError(c.t, err)
	require.Empty(c.t, problems, &r.output)
	c.open(r)
	require.False(c.t, r.log().NeedsRepair(), &r.output)
}

// catchUp is the follower's part: it fetches what the log lacks at its end.
func (c *cluster) catchUp(r *replica) {
	for r.log().EndOffset() < c.end() {
		_, err := r.log().AppendAsFollower(c.batchAt(r.log().EndOffset()))
		require.NoError(c.t, err, &r.output)
	}
	r.log().SetHighWatermark(c.end())
	c.wait(time.Second)
}

// files lists a replica's files with a suffix.
func (c *cluster) files(r *replica, suffix string) (paths []string) {
	for _, parent := range []string{dir, "/data/"} {
		entries, err := r.disk.ReadDir(parent)
		require.NoError(c.t, err)
		for _, e := range entries {
			if info, _ := e.Info(); strings.HasSuffix(e.Name(), suffix) && info.Size() > 0 {
				paths = append(paths, parent+e.Name())
			}
		}
	}
	return paths
}

func (c *cluster) edit(r *replica, path string, change func(data []byte) []byte) {
	f, err := r.disk.CrashFS.OpenFile(path, os.O_RDWR, 0)
	require.NoError(c.t, err)
	data := make([]byte, f.Size())
	_, err = f.ReadAt(data, 0)
	require.NoError(c.t, err)
	data = change(data)
	_, err = f.WriteAt(data, 0)
	require.NoError(c.t, errors.Join(err, f.Truncate(int64(len(data))), f.Sync(), f.Close()))
}

// flipBatch flips a bit of the batch at an offset, wherever it is stored.
func (c *cluster) flipBatch(r *replica, offset int64, at int, bit byte) {
	for _, path := range c.files(r, ".log") {
		c.edit(r, path, func(data []byte) []byte {
			if i := bytes.Index(data, c.batchAt(offset)); i >= 0 {
				data[i+at] ^= bit
			}
			return data
		})
	}
}
