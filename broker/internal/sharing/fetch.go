package sharing

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"barnabas/internal/sharestate"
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

	wake      chan struct{}
	expired   atomic.Bool
	abandoned atomic.Bool // its session has ended or has a later fetch
}

// source is a partition that a fetch reads.
type source struct {
	*sessionPartition
	queue  *queue // nil if the partition was refused
	inLine bool
	err    error
}

func (f *fetch) signal() {
	if f != nil {
		select {
		case f.wake <- struct{}{}:
		default:
		}
	}
}

func (f *fetch) expire() {
	f.expired.Store(true)
	f.signal()
}

func (f *fetch) abandon() {
	if f != nil {
		f.abandoned.Store(true)
		f.expire()
	}
}

// run acquires records, and waits for them if there are none.
func (f *fetch) run() {
	reads, readable := f.Fetch.MaxRecords > 0 && f.Fetch.MaxBytes > 0, false
	f.sources = make([]source, len(f.partitions))
	for i := range f.sources {
		s := &f.sources[i]
		s.sessionPartition = f.partitions[i].sessionPartition
		if s.err = f.Check(s.PartitionID); s.err == nil && reads {
			s.queue, s.err = f.queueOf(f.session, s.PartitionID, true)
		}
		readable = readable || s.queue != nil
	}
	if readable && !f.try(f.Fetch.MaxWait <= 0) {
		f.wait()
	}
	if f.records > 0 {
		f.session.acquiredMs.Store(f.nowMs())
		f.rotate(f.session, f.delivered())
	}
	endMs := f.nowMs()
	for _, s := range f.sources {
		if s.queue != nil {
			s.queue.usedMs.Store(endMs)
		}
		if s.inLine {
			s.queue.leave(f)
		}
		if s.err != nil || reads && !s.reported.Load() {
			f.result(s.PartitionID).Err = s.err
			s.reported.Store(s.err == nil)
		}
	}
}

// delivered counts the acquired records by partition.
func (f *fetch) delivered() map[PartitionID]int64 {
	records := map[PartitionID]int64{}
	for id, r := range f.results {
		for _, a := range r.Acquired {
			records[id] += a.Len()
		}
	}
	return records
}

// wait returns when the fetch is complete.
//
// A client that fetches ahead cannot acknowledge while its fetch waits. At the lock limit, all members
// would then wait for MaxWait. So a member that holds such locks gets an empty response sooner, after
// half of the time for which it has had its records.
func (f *fetch) wait() {
	timeout := &waiter{ended: f.expire}
	timeout.park(f.fetches, f.Fetch.MaxWait, &f.Connection.Fetches)
	defer timeout.stop()
	var check <-chan time.Time
	for holds, _ := f.heldLocks(); ; {
		blocks := false
		if holds && check == nil {
			check = time.After(max(time.Millisecond, time.Duration(f.nowMs()-f.session.acquiredMs.Load())*time.Millisecond/2))
		}
		select {
		case <-f.wake:
		case <-check:
			check = nil
			holds, blocks = f.heldLocks()
		}
		if f.try(blocks || f.expired.Load()) {
			return
		}
	}
}

// heldLocks reports whether the member has locks in any source, and in one that is at its lock limit.
func (f *fetch) heldLocks() (holds, blocks bool) {
	for _, s := range f.sources {
		if q := s.queue; q != nil {
			q.mu.Lock()
			if q.core != nil && q.core.Holds(f.Member) {
				holds, blocks = true, blocks || q.core.Pending() >= q.rules().MaxLocks
			}
			q.mu.Unlock()
		}
	}
	return holds, blocks
}

// try acquires from the partitions in which it is this fetch's turn, and reports whether the fetch
// is complete. A failed read does not complete it, since the client would fetch again at once.
func (f *fetch) try(last bool) (complete bool) {
	if f.Fetch.MinBytes > 1 && !last {
		var readable int64
		for s := range f.turns(&complete) {
			readable += s.queue.readableBytes(f.Fetch.MinBytes)
		}
		if readable < f.Fetch.MinBytes {
			return complete
		}
	}
	for s := range f.turns(&complete) {
		if s.err = f.acquire(s); f.records >= f.Fetch.MaxRecords || f.bytes >= f.Fetch.MaxBytes {
			break
		}
	}
	return complete || last || f.records > 0
}

// turns joins the line of each source, and yields those in which the fetch is first.
func (f *fetch) turns(dropped *bool) iter.Seq[*source] {
	return func(yield func(*source) bool) {
		for i := range f.sources {
			s := &f.sources[i]
			if s.queue == nil {
				continue
			}
			if !s.inLine {
				s.inLine = true
				s.queue.join(f)
			}
			if s.queue.ctx.Err() != nil {
				s.err, *dropped = context.Cause(s.queue.ctx), true
			} else if s.queue.first.Load() == f && !yield(s) {
				return
			}
		}
	}
}

// maxEmptyReads limits the reads in a row that find only aborted or deleted records, so that the
// fetch sees its deadline and its other partitions.
const maxEmptyReads = 16

func (f *fetch) acquire(s *source) error {
	q, demand := s.queue, f.Fetch.Request
	demand.MaxRecords -= f.records
	for range maxEmptyReads {
		first, last, ok := q.nextRead(demand.MaxRecords)
		if !ok || f.abandoned.Load() {
			return nil
		}
		limit := f.Fetch.MaxBytes - f.bytes
		e, err := q.readBatches(first, last, limit)
		if errors.Is(err, errLogStartMoved) {
			continue
		}
		if e == nil {
			return err
		}
		from, _ := e.find(first, first, limit)
		_, to := e.find(first, last+max(0, e.batches[from].First-first), limit) // compaction may have removed the first offsets
		if f.bytes > 0 && e.positions[to]-e.positions[from] > limit {           // only the first batch of a response may exceed it
			e.release()
			return nil
		}
		var acquired []sharestate.Range
		q.mu.Lock()
		if !f.abandoned.Load() { // otherwise the member's records may have been released already
			acquired = q.core.Acquire(q.nowMs(), demand, q.rules(), first, e.batches[from:to])
		}
		q.act()
		q.mu.Unlock()
		if len(acquired) == 0 {
			e.release()
			continue
		}
		r := f.result(s.PartitionID)
		r.Acquired, r.Records = acquired, e.slice(e.find(acquired[0].First, acquired[len(acquired)-1].Last, limit))
		for _, a := range acquired {
			f.records += a.Len()
		}
		f.bytes += r.Records.Length
		q.replica.CountShared(r.Records.Length)
		return nil
	}
	f.signal()
	return nil
}
