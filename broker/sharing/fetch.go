package sharing

// This file runs one ShareFetch request: it waits for its turn in each partition, and acquires records.

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/sharestate"
)

// fetch is a Request in progress.
type fetch struct {
	*Service
	*Request
	session        *session
	partitions     rotation
	sources        []source
	results        map[PartitionID]*ResponsePartition
	records, bytes int64 // acquired so far
	sawClosedQueue bool  // a source has failed, as after a leader change; the client must learn that now

	wake      chan struct{}
	expired   atomic.Bool
	abandoned atomic.Bool // its session has ended or has a later fetch
}

// source is a partition that a fetch reads.
type source struct {
	*sessionPartition
	queue  *queue // nil if the partition was refused
	joined bool   // the fetch is among the queue's waiting fetches
	err    error
}

// signal makes a waiting fetch try again. It never blocks, and does nothing if f is nil.
func (f *fetch) signal() {
	if f == nil {
		return
	}
	wait.Signal(f.wake)
}

// expire ends the fetch's wait: it tries once more, and responds with what it has.
func (f *fetch) expire() {
	f.expired.Store(true)
	f.signal()
}

// abandon ends the fetch's wait, and keeps it from acquiring any more records. It does nothing if f
// is nil.
func (f *fetch) abandon() {
	if f == nil {
		return
	}
	f.abandoned.Store(true)
	f.expire()
}

// run acquires records from the session's partitions, and waits up to MaxWait if there are none. It
// leaves the records and the errors in f.results.
func (f *fetch) run() {
	hasQueue := f.openSources()
	if hasQueue {
		complete := f.try(f.Fetch.MaxWait <= 0)
		if !complete {
			f.wait()
		}
	}
	if f.records > 0 {
		f.session.acquiredMs.Store(f.nowMs())
		f.rotate(f.session, f.delivered())
	}
	f.closeSources()
}

// wantsRecords reports whether the limits of a fetch allow any record. If either is 0, the request
// only acknowledges records and updates its session.
func (o *FetchOptions) wantsRecords() bool { return o.MaxRecords > 0 && o.MaxBytes > 0 }

// openSources creates a source for each partition of the session, with its queue or with the error
// that the client gets for it. It reports whether any source has a queue. A request that wants no
// records is only checked, and gets no queues.
func (f *fetch) openSources() (hasQueue bool) {
	f.sources = make([]source, len(f.partitions))
	for i := range f.sources {
		s := &f.sources[i]
		s.sessionPartition = f.partitions[i].sessionPartition
		s.err = f.Check(s.PartitionID)
		if s.err == nil && f.Fetch.wantsRecords() {
			s.queue, s.err = f.queueOf(f.session, s.PartitionID, loadIfAbsent)
		}
		if s.queue != nil {
			hasQueue = true
		}
	}
	return hasQueue
}

// closeSources marks each source's queue as used now, and gives up the fetch's turn in it. It adds to
// the response the partitions that have an error, and those that the client has not yet seen without
// one.
func (f *fetch) closeSources() {
	endMs := f.nowMs()
	for _, s := range f.sources {
		if s.queue != nil {
			s.queue.usedMs.Store(endMs)
		}
		if s.joined {
			s.queue.leave(f)
		}
		newOrRecovered := f.Fetch.wantsRecords() && !s.reported.Load()
		if s.err != nil || newOrRecovered {
			f.result(s.PartitionID).Err = s.err
			s.reported.Store(s.err == nil)
		}
	}
}

// delivered returns how many records the fetch has acquired from each partition.
func (f *fetch) delivered() map[PartitionID]int64 {
	records := map[PartitionID]int64{}
	for id, r := range f.results {
		for _, a := range r.Acquired {
			records[id] += a.Len()
		}
	}
	return records
}

// wait tries again after each signal, until the fetch is complete or MaxWait has passed.
//
// A client that fetches ahead cannot acknowledge while its fetch waits. If it holds locks in a
// partition that is at its lock limit, all members would then wait for MaxWait. So while the member
// holds locks, a timer checks for that case, and then ends the wait early.
func (f *fetch) wait() {
	timeout := &waiter{ended: f.expire}
	timeout.park(f.fetches, f.Fetch.MaxWait, &f.Connection.Fetches)
	defer timeout.stop()

	lockCheck := f.nextLockCheck(f.heldLocks())
	for {
		blocksOthers := false
		select {
		case <-f.wake:
		case <-lockCheck:
			held := f.heldLocks()
			blocksOthers = held == locksAtLimit
			lockCheck = f.nextLockCheck(held)
		}
		complete := f.try(blocksOthers || f.expired.Load())
		if complete {
			return
		}
	}
}

// nextLockCheck returns a timer for the next look at the member's locks, or nil if it holds none. The
// timer runs for half of the time for which the member has had its records, so a slow member is checked
// rarely, and a fast one delays the others only briefly.
func (f *fetch) nextLockCheck(held heldLocks) <-chan time.Time {
	if held == noLocks {
		return nil
	}
	heldFor := time.Duration(f.nowMs()-f.session.acquiredMs.Load()) * time.Millisecond
	return time.After(max(time.Millisecond, heldFor/2))
}

// heldLocks says whether a member has unacknowledged records, in ascending order of their effect.
type heldLocks int

const (
	noLocks      heldLocks = iota
	someLocks              // in partitions that can still deliver to other members
	locksAtLimit           // in a partition that has reached share.partition.max.record.locks
)

// heldLocks returns whether the member has locks in any source, and whether such a source is at its
// lock limit.
func (f *fetch) heldLocks() heldLocks {
	held := noLocks
	for _, s := range f.sources {
		if s.queue != nil {
			held = max(held, s.queue.locksOf(f.Member))
		}
	}
	return held
}

// try acquires from the partitions in which it is this fetch's turn, and reports whether the fetch is
// complete. Unless it is the last try, it acquires nothing while fewer than MinBytes are readable. A
// failed read does not complete the fetch, since the client would fetch again at once.
func (f *fetch) try(lastTry bool) (complete bool) {
	if f.Fetch.MinBytes > 1 && !lastTry {
		readable := f.readableBytes()
		if readable < f.Fetch.MinBytes {
			return f.sawClosedQueue
		}
	}
	for i := range f.sources {
		s := &f.sources[i]
		hasTurn := f.requestTurn(s)
		if !hasTurn {
			continue
		}
		s.err = f.acquire(s)
		if f.records >= f.Fetch.MaxRecords || f.bytes >= f.Fetch.MaxBytes {
			break
		}
	}
	return f.records > 0 || lastTry || f.sawClosedQueue
}

// readableBytes requests a turn in each source, and returns how many bytes the fetch would find in
// those where it has the turn. It acquires nothing.
func (f *fetch) readableBytes() int64 {
	var readable int64
	for i := range f.sources {
		s := &f.sources[i]
		hasTurn := f.requestTurn(s)
		if hasTurn {
			readable += s.queue.readableBytes(f.Fetch.MinBytes)
		}
	}
	return readable
}

// requestTurn adds the fetch to the waiting fetches of a source's queue, unless it is among them, and
// reports whether it is the first, which alone may acquire. If the queue is closed, it records the
// cause as the source's error, and returns false.
func (f *fetch) requestTurn(s *source) bool {
	if s.queue == nil {
		return false
	}
	if !s.joined {
		s.joined = true
		s.queue.join(f)
	}
	if s.queue.isClosed() {
		s.err = context.Cause(s.queue.ctx)
		f.sawClosedQueue = true
		return false
	}
	return s.queue.firstFetch.Load() == f
}

// maxEmptyReads limits the reads in a row that find only aborted or deleted records, so that the
// fetch sees its deadline and its other partitions.
const maxEmptyReads = 16

// acquire reads a source's next available records, locks them for the member, and adds them to the
// response, within what is left of the request's limits. It reads again if a read had only aborted or
// deleted records. It returns the error of a failed read; finding no records is no error.
func (f *fetch) acquire(s *source) error {
	q := s.queue
	demand := f.Fetch.Request
	demand.MaxRecords -= f.records
	bytesLeft := f.Fetch.MaxBytes - f.bytes
	for range maxEmptyReads {
		first, last, available := q.nextRead(demand.MaxRecords)
		if !available || f.abandoned.Load() {
			return nil
		}
		e, err := q.readBatches(first, last, bytesLeft)
		if errors.Is(err, errLogStartMoved) {
			continue
		}
		if e == nil {
			return err
		}
		offered := e.batchesToOffer(first, last, bytesLeft, f.bytes == 0)
		if len(offered) == 0 {
			e.release()
			return nil
		}
		acquired := f.lockRecords(q, demand, first, offered)
		if len(acquired) == 0 {
			e.release()
			continue
		}
		f.addRecords(s, acquired, e, bytesLeft)
		return nil
	}
	f.signal() // more may be available, so the fetch must not wait for a new record
	return nil
}

// lockRecords acquires records for the member from batches that were read at offset from, and returns
// their ranges. An abandoned fetch acquires none: the end of its session may already have released the
// member's records, and these would stay locked until they expire.
func (f *fetch) lockRecords(q *queue, demand delivery.Request, from int64, batches []delivery.Batch) []sharestate.Range {
	q.mu.Lock()
	defer q.mu.Unlock()
	var acquired []sharestate.Range
	if !f.abandoned.Load() {
		acquired = q.core.Acquire(q.nowMs(), demand, q.rules(), from, batches)
	}
	q.startDueWork()
	return acquired
}

// addRecords puts the acquired ranges of a source into the response, with the batches of e that hold
// them, and counts their records and bytes. The response takes over the caller's reference to e.
func (f *fetch) addRecords(s *source, acquired []sharestate.Range, e *extent, maxBytes int64) {
	from, to := e.find(acquired[0].First, acquired[len(acquired)-1].Last, maxBytes)
	r := f.result(s.PartitionID)
	r.Acquired = acquired
	r.Records = e.slice(from, to)
	for _, a := range acquired {
		f.records += a.Len()
	}
	f.bytes += r.Records.Length
	s.queue.replica.CountShared(r.Records.Length)
}
