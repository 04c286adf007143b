// Package remoteread reads the remote segments of tiered topics: records for fetches, offsets by
// time, and the state with which a follower starts. It implements partition.Remote.
//
// A segment is divided into blocks of whole batches, at positions from its offset index. So blocks
// can be downloaded in parallel, are verified once, and are sent from the cache without a copy.
//
//	read.go      a fetch's read from the cache
//	cache.go     which blocks are downloaded and evicted
//	download.go  a download into the cache
//	stream.go    the division into blocks, and their verification
//	aborted.go   aborted transactions
//	lookup.go    offsets by time
//	follower.go  leader epochs and producer state for a follower
//	verify.go    the check of a whole segment, and what is left of a damaged one
package remoteread

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// Segment is a finished remote segment.
type Segment struct {
	ID           [16]byte
	Base, End    int64 // End is exclusive
	UsableEnd    int64 // the offsets from here on belong to another history of the log
	Size         int64 // bytes of the original .log file
	MaxTimestamp int64
	Ref          any // for the Source's own use
}

// IndexKind names one of the files that accompany a remote segment.
type IndexKind int8

// The kinds of index.
const (
	OffsetIndex IndexKind = iota
	TimeIndex
	TxnIndex
	ProducerSnapshot
	LeaderEpochs
)

// Source is the remote log metadata and the remote storage. The methods without a context do not
// block, and fail while the metadata of the partition is unknown.
type Source interface {
	// SegmentAt returns a segment that is usable at offset, according to the log's leader epochs.
	SegmentAt(log *commitlog.Log, offset int64) (Segment, error)
	// SegmentInEpoch returns a segment that has offset in the given leader epoch, whatever the log's
	// epochs are. Its UsableEnd is where that epoch ends in the segment.
	SegmentInEpoch(log *commitlog.Log, epoch int32, offset int64) (Segment, error)
	// HighestOffset returns the last offset in remote storage, or -1.
	HighestOffset(log *commitlog.Log) (int64, error)
	// Open streams the bytes [from, to) of the segment's original .log file.
	Open(ctx context.Context, s Segment, from, to int64) (io.ReadCloser, error)
	// Index returns an index file. It is empty if the segment has none.
	Index(ctx context.Context, s Segment, kind IndexKind) ([]byte, error)
}

// Event is what Config.Observe counts.
type Event int8

const (
	Fetch      Event = iota // a download for fetches
	BuildState              // a follower's start from remote storage
)

// Config configures a Reader. Zero sizes take the defaults.
type Config struct {
	Source     Source
	CacheBytes int64 // the cached records; indexes take up to a quarter more
	BlockBytes int64
	ChunkBytes int64 // the unit in which objects are compressed or encrypted; 0 if they are neither
	Workers    int   // remote.log.reader.threads

	// Observe, if set, is called after each event.
	Observe func(topic string, e Event, bytes int64, err error)
	// Corrupt, if set, is told of a segment whose downloaded records are wrong.
	Corrupt func(Segment)
	// Downloaded and Throttled, if set, are told how long a download for fetches took, and how long
	// the quota holds one back.
	Downloaded, Throttled func(time.Duration)
	// Freed, if set, is told how many bytes the cache has dropped because they were not used.
	Freed func(bytes int64)
	// Go, if set, replaces goroutines and timers in a simulation. It must run f later, not at once.
	Go func(f func())

	Log *logrus.Entry
	Now func() time.Time
}

const (
	lookupTimeout   = 20 * time.Second // includes the time in the queue; clients give up after 30 s
	followerTimeout = 10 * time.Minute // a follower's start may have to read whole segments
	maxQueued       = 16384            // tasks of one kind
)

var (
	errClosed = errors.New("the broker is shutting down")
	errBusy   = errors.New("too many reads from remote storage are queued")
)

// Reader reads remote segments. It has goroutines only while it downloads.
type Reader struct {
	cfg     Config
	ctx     context.Context
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	maxWait atomic.Int64
	quota   partition.Throttle

	mu sync.Mutex // guards what follows, and all segments, blocks and buffers
	cache
	// Each kind of task has its own workers, so that long tasks never hold up short ones.
	indexes, lookups, followers workers
	closed                      bool
	loggedAt                    time.Time
}

var _ partition.Remote = (*Reader)(nil)

// New returns a Reader with an empty cache.
func New(cfg Config) *Reader {
	cfg.CacheBytes = cmp.Or(cfg.CacheBytes, 256<<20)
	cfg.BlockBytes = cmp.Or(cfg.BlockBytes, 1<<20-peekBytes)
	cfg.Workers = cmp.Or(cfg.Workers, 10)
	if cfg.Observe == nil {
		cfg.Observe = func(string, Event, int64, error) {}
	}
	if cfg.Corrupt == nil {
		cfg.Corrupt = func(Segment) {}
	}
	r := &Reader{cfg: cfg}
	r.segments = map[[16]byte]*segment{}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.SetMaxWait(500 * time.Millisecond)
	return r
}

// SetMaxWait sets remote.fetch.max.wait.ms.
func (r *Reader) SetMaxWait(d time.Duration) { r.maxWait.Store(int64(d)) }

// MaxWait implements partition.Remote.
func (r *Reader) MaxWait() time.Duration { return time.Duration(r.maxWait.Load()) }

// SetRate sets remote.log.manager.fetch.max.bytes.per.second. It limits the downloads for fetches;
// reads from the cache are free.
func (r *Reader) SetRate(bytesPerSecond int64) {
	if bytesPerSecond == math.MaxInt64 {
		bytesPerSecond = 0
	}
	r.quota.SetRate(r.cfg.Now(), bytesPerSecond)
}

// HighestOffset implements partition.Remote.
func (r *Reader) HighestOffset(log *commitlog.Log) (int64, error) {
	return r.cfg.Source.HighestOffset(log)
}

// Stats holds a Reader's gauges.
type Stats struct {
	CachedBytes int64
	Queued      int     // tasks that wait for a worker, for cache space or for the quota
	Idle        float64 // the share of download workers without work, from 0 to 1
}

// Stats returns the current values.
func (r *Reader) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Stats{
		CachedBytes: r.used + r.stalled,
		Queued:      len(r.queue) + len(r.indexes.queue) + len(r.lookups.queue) + len(r.followers.queue),
		Idle:        1 - float64(r.downloads)/float64(r.cfg.Workers),
	}
}

// Close cancels all downloads and waits for them.
func (r *Reader) Close() {
	r.mu.Lock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	r.cancel()
	r.tasks.Wait()
}

func (r *Reader) spawnLocked(f func()) {
	if r.cfg.Go != nil {
		r.cfg.Go(f)
		return
	}
	r.tasks.Go(f)
}

// workers runs tasks in order, at most Config.Workers at a time.
type workers struct {
	running int
	queue   []func()
}

// submitLocked queues a task. The task must run even after Close, and then fail.
func (r *Reader) submitLocked(w *workers, task func()) error {
	switch {
	case r.closed:
		return errClosed
	case len(w.queue) >= maxQueued:
		return errBusy
	}
	w.queue = append(w.queue, task)
	if w.running < r.cfg.Workers {
		w.running++
		r.spawnLocked(func() { r.work(w) })
	}
	return nil
}

func (r *Reader) work(w *workers) {
	r.mu.Lock()
	for len(w.queue) > 0 {
		task := w.queue[0]
		w.queue[0], w.queue = nil, w.queue[1:]
		r.mu.Unlock()
		task()
		r.mu.Lock()
	}
	w.running--
	r.mu.Unlock()
}

// run queues a task whose timeout starts now, and passes its result to done.
func run[T any](r *Reader, w *workers, timeout time.Duration, task func(context.Context) (T, error), done func(T, error)) {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	var none T
	var once sync.Once
	finish := func(result T, err error) {
		once.Do(func() { done(result, err) })
		cancel()
	}
	if r.cfg.Go == nil { // A task that hangs in a network file system does not see its context end.
		context.AfterFunc(ctx, func() { finish(none, ctx.Err()) })
	}
	r.mu.Lock()
	err := r.submitLocked(w, func() { finish(task(ctx)) })
	r.mu.Unlock()
	if err != nil {
		finish(none, err)
	}
}

// logFailure logs at most one failure per minute, because clients retry continuously.
func (r *Reader) logFailure(tp topicref.TopicPartition, err error) {
	r.mu.Lock()
	now := r.cfg.Now()
	due := !r.closed && (r.loggedAt.IsZero() || now.Sub(r.loggedAt) >= time.Minute)
	if due {
		r.loggedAt = now
	}
	r.mu.Unlock()
	if due {
		r.cfg.Log.WithField("partition", tp.String()).WithError(err).Warn("Cannot read from remote storage; clients get a retriable error")
	}
}
