package remoteread

// The cache never evicts a block that a reader is about to consume. If there are more readers than
// space, they queue and take turns, so each block is still downloaded once.

import (
	"context"
	"maps"
	"slices"
	"sort"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/wire"
)

const (
	// An unconsumed block that was not read for leaseTime may be evicted for a waiting reader, and
	// after aheadLeaseTime for read-ahead.
	leaseTime      = 3 * time.Second
	aheadLeaseTime = 30 * time.Second
	stallTime      = 10 * time.Second // a response that holds a block for this long has a stalled client
	idleTime       = time.Minute      // everything is dropped that was not used for this long

	retryBackoff = 250 * time.Millisecond
	errorTime    = 10 * time.Second // how long readers get the error of a failed download

	firstWindow    = 4  // blocks of read-ahead after a seek; doubles as the reader goes on
	maxWindow      = 32 // blocks
	blocksPerRange = 8  // blocks that read-ahead gets with one request

	segmentOverhead = 512 // estimated bytes of memory
	blockOverhead   = 176
)

type cache struct {
	segments   map[[16]byte]*segment
	indexBytes int64 // sum of segment.cost

	resident  []*block // blocks that are loading or loaded
	used      int64    // sum of their costs
	stalled   int64    // bytes of evicted buffers that responses still hold
	queue     []*block // blocks that readers wait for, oldest first
	downloads int

	timer   *time.Timer
	timerAt time.Time // zero if the timer is not set
}

// segment is what the cache knows of a remote segment.
type segment struct {
	Segment
	tp     topicref.TopicPartition
	wake   func()
	usedAt time.Time
	cost   int64
	busy   int // blocks that are not absent, and indexes that are loading

	blocks     []*block // nil until the offset index is loaded
	txns       *txnIndex
	blocksLoad attempt
	txnsLoad   attempt
}

// attempt is the state of a download that may have to be repeated.
type attempt struct {
	active   bool // queued or in progress
	err      error
	failedAt time.Time
}

func (a *attempt) due(now time.Time) bool {
	return !a.active && (a.err == nil || now.Sub(a.failedAt) >= retryBackoff)
}

// status is the error for readers. A failure is reported during the next attempt too, or readers
// would hardly ever see it.
func (a *attempt) status(now time.Time) error {
	if a.err != nil && now.Sub(a.failedAt) < errorTime {
		return a.err
	}
	return partition.ErrRemotePending
}

type block struct {
	extent
	attempt
	segment  *segment
	buffer   *buffer // nil unless loaded
	cost     int64   // 0 unless resident
	usedAt   time.Time
	window   int  // blocks to read ahead when this one is read
	consumed bool // the latest read has returned the block's last batch

	// These are connections, or 0 if unknown.
	readBy   uint64 // that of the latest read since the download
	wantedBy uint64 // the latest one that has waited for the download
}

// leased reports whether a loaded block has to stay although its space is needed: for wanted, or for
// read-ahead if that is nil. A consumer has one position in a partition. So if it waits for a block,
// it is not about to consume the rest of another block that it has read.
func (b *block) leased(now time.Time, lease time.Duration, wanted *block) bool {
	left := wanted != nil && b.readBy != 0 && b.readBy == wanted.wantedBy && b.segment.tp == wanted.segment.tp
	return !b.consumed && !left && now.Sub(b.usedAt) < lease
}

// buffer holds the batches of a block. It is reused once it is evicted and no response holds it.
type buffer struct {
	data    []byte
	refs    int
	evicted bool
}

func (r *Reader) segmentLocked(s Segment, q *partition.RemoteRead, now time.Time) *segment {
	c := r.segments[s.ID]
	if c == nil {
		if r.indexBytes > r.cfg.CacheBytes/4 {
			r.dropSegmentsLocked(now.Add(-leaseTime), r.cfg.CacheBytes/8)
		}
		c = &segment{Segment: s, tp: q.Log.TP()}
		r.segments[s.ID] = c
		r.chargeLocked(c, segmentOverhead)
		r.setTimerLocked(now, idleTime)
	}
	c.wake, c.usedAt = q.Wake, now
	return c
}

func (r *Reader) chargeLocked(s *segment, bytes int) {
	s.cost += int64(bytes)
	r.indexBytes += int64(bytes)
}

// dropSegmentsLocked drops segments last used before a time, oldest first, until keep bytes remain.
func (r *Reader) dropSegmentsLocked(before time.Time, keep int64) {
	for _, s := range slices.SortedFunc(maps.Values(r.segments), func(a, b *segment) int {
		if c := a.usedAt.Compare(b.usedAt); c != 0 {
			return c
		}
		return slices.Compare(a.ID[:], b.ID[:])
	}) {
		if r.indexBytes > keep && s.busy == 0 && s.usedAt.Before(before) {
			delete(r.segments, s.ID)
			r.indexBytes -= s.cost
		}
	}
}

// loadIndexLocked starts load unless it is running or has just failed, and returns the error for
// the reader. load returns a function that stores its result under the lock.
func (r *Reader) loadIndexLocked(s *segment, a *attempt, now time.Time, load func(context.Context) (func(), error)) error {
	if !a.due(now) {
		return a.status(now)
	}
	err := r.submitLocked(&r.indexes, func() {
		store, err := load(r.ctx)
		r.mu.Lock()
		*a = attempt{err: err, failedAt: r.cfg.Now()}
		if err == nil {
			store()
		}
		s.busy--
		wake := s.wake
		r.mu.Unlock()
		if err != nil {
			r.cfg.Observe(s.tp.Topic, Fetch, 0, err)
			r.logFailure(s.tp, err)
		}
		wake()
	})
	if err != nil {
		return err
	}
	a.active = true
	s.busy++
	return a.status(now)
}

// findLocked returns the index of the block in which the search for an offset begins.
func (r *Reader) findLocked(s *segment, offset int64, now time.Time) (int, error) {
	store := func(all []extent) {
		for _, e := range all {
			s.blocks = append(s.blocks, &block{extent: e, segment: s})
		}
		r.chargeLocked(s, len(all)*blockOverhead)
	}
	switch {
	case s.blocks != nil:
	case s.Size <= r.cfg.BlockBytes:
		store([]extent{{end: s.Size, offset: s.Base, exact: true}})
	default:
		return 0, r.loadIndexLocked(s, &s.blocksLoad, now, func(ctx context.Context) (func(), error) {
			all, err := r.divide(ctx, s.Segment)
			return func() { store(all) }, err
		})
	}
	return max(sort.Search(len(s.blocks), func(i int) bool { return s.blocks[i].offset > offset })-1, 0), nil
}

func (b *block) index() int {
	return sort.Search(len(b.segment.blocks), func(i int) bool { return b.segment.blocks[i].pos >= b.pos })
}

func (b *block) absent(now time.Time) bool { return b.buffer == nil && b.due(now) }

// demandLocked queues the download of a block that a reader waits for, and returns the reader's
// error.
func (r *Reader) demandLocked(b *block, now time.Time) error {
	b.usedAt = now
	if b.absent(now) {
		if len(r.queue) >= maxQueued {
			return errBusy
		}
		b.active = true
		b.segment.busy++
		r.queue = append(r.queue, b)
	}
	r.startQueuedLocked(now)
	return b.status(now)
}

// startQueuedLocked starts queued downloads as far as workers, space and the quota allow.
func (r *Reader) startQueuedLocked(now time.Time) {
	for len(r.queue) > 0 && r.downloads < r.cfg.Workers && !r.closed {
		b := r.queue[0]
		if now.Sub(b.usedAt) > idleTime { // the reader has left
			b.active = false
			b.segment.busy--
			r.queue = r.queue[1:]
			continue
		}
		// A whole chunk has to be downloaded anyway, so its other blocks are kept too.
		run := []*block{b}
		for _, next := range b.segment.blocks[b.index()+1:] {
			if next.pos-b.pos >= min(r.cfg.ChunkBytes, r.cfg.CacheBytes/8) || !next.absent(now) {
				break
			}
			run = append(run, next)
		}
		wait := r.quota.Wait(now)
		if wait > 0 && r.cfg.Throttled != nil {
			r.cfg.Throttled(wait)
		}
		if wait > 0 || !r.makeRoomLocked(r.costOf(run...), now, leaseTime, b) {
			r.setTimerLocked(now, 50*time.Millisecond)
			return
		}
		r.queue = r.queue[1:]
		r.startLocked(run, firstWindow, now)
	}
}

// readAheadLocked downloads the absent ones among the n blocks from index i on, and returns how many
// of the n lie beyond the segment. Read-ahead leaves half of the cache and of the workers to
// waiting readers.
func (r *Reader) readAheadLocked(s *segment, i, n, window int, now time.Time) (beyond int) {
	end := min(i+n, len(s.blocks))
	beyond = i + n - end
	for i < end {
		j := i
		for j < end && j-i < blocksPerRange && s.blocks[j].absent(now) {
			j++
		}
		if j == i {
			i++
			continue
		}
		if j == end && end < len(s.blocks) && j-i < min(blocksPerRange, window/2) {
			return 0 // wait until the request is worth its latency
		}
		run := slices.Clone(s.blocks[i:j])
		if len(r.queue) > 0 || r.downloads > r.cfg.Workers/2 || r.closed || r.quota.Wait(now) > 0 ||
			r.unconsumedLocked(now)+r.costOf(run...) > r.cfg.CacheBytes/2 || !r.makeRoomLocked(r.costOf(run...), now, aheadLeaseTime, nil) {
			return 0
		}
		r.startLocked(run, min(2*window, maxWindow), now)
		i = j
	}
	return beyond
}

func (r *Reader) unconsumedLocked(now time.Time) (bytes int64) {
	for _, b := range r.resident {
		if !b.consumed && now.Sub(b.usedAt) < aheadLeaseTime {
			bytes += b.cost
		}
	}
	return bytes
}

// costOf estimates the memory of blocks. The minimum per block bounds the length of cache.resident.
func (r *Reader) costOf(blocks ...*block) (bytes int64) {
	for _, b := range blocks {
		bytes += max(blockSize(b.end-b.pos, r.cfg.BlockBytes), r.cfg.BlockBytes/16)
	}
	return bytes
}

// makeRoomLocked evicts blocks until the given bytes fit: consumed ones first, then those whose
// lease has expired or that the reader of wanted has left. The blocks that stalled clients hold leave
// the cache too, up to CacheBytes in total, so that a few such clients cannot stop all remote reads.
func (r *Reader) makeRoomLocked(bytes int64, now time.Time, lease time.Duration, wanted *block) bool {
	for r.used+bytes > r.cfg.CacheBytes && len(r.resident) > 0 {
		var victim *block
		for _, b := range r.resident {
			idle := now.Sub(b.usedAt)
			switch {
			case b.buffer == nil, b.leased(now, lease, wanted):
			case b.buffer.refs > 0 && (idle < stallTime || r.stalled >= r.cfg.CacheBytes):
			case victim == nil, b.consumed && !victim.consumed, b.consumed == victim.consumed && b.usedAt.Before(victim.usedAt):
				victim = b
			}
		}
		if victim == nil {
			return false
		}
		r.evictLocked(victim)
	}
	return true
}

// evictLocked makes a resident block absent.
func (r *Reader) evictLocked(b *block) {
	if buf := b.buffer; buf != nil && buf.refs > 0 {
		buf.evicted = true
		r.stalled += int64(cap(buf.data))
	} else if buf != nil {
		wire.PutBuffer(buf.data)
	}
	i := slices.Index(r.resident, b)
	r.resident = slices.Delete(r.resident, i, i+1)
	r.used -= b.cost
	b.buffer, b.cost, b.active = nil, 0, false
	b.segment.busy--
}

func (r *Reader) release(buffers []*buffer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, buf := range buffers {
		buf.refs--
		if buf.refs == 0 && buf.evicted {
			r.stalled -= int64(cap(buf.data))
			wire.PutBuffer(buf.data)
		}
	}
	r.startQueuedLocked(r.cfg.Now())
}

// setTimerLocked makes sure that the queue is looked at and idle memory is freed within d.
func (r *Reader) setTimerLocked(now time.Time, d time.Duration) {
	if r.cfg.Go != nil || r.closed || !r.timerAt.IsZero() && r.timerAt.Sub(now) <= d {
		return
	}
	r.timerAt = now.Add(d)
	if r.timer == nil {
		r.timer = time.AfterFunc(d, r.housekeep)
	} else {
		r.timer.Reset(d)
	}
}

func (r *Reader) housekeep() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, before := r.cfg.Now(), r.used
	r.timerAt = time.Time{}
	for _, b := range slices.Clone(r.resident) {
		if b.buffer != nil && b.buffer.refs == 0 && now.Sub(b.usedAt) >= idleTime {
			r.evictLocked(b)
		}
	}
	if r.cfg.Freed != nil {
		r.cfg.Freed(before - r.used)
	}
	r.startQueuedLocked(now)
	if len(r.queue) == 0 {
		r.dropSegmentsLocked(now.Add(-idleTime), 0)
	}
	if len(r.segments) > 0 {
		r.setTimerLocked(now, idleTime)
	}
}
