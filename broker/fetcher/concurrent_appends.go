package fetcher

// A fetcher sends its next request only when it has appended the last response, so the time of the
// appends limits replication. Two kinds of append therefore run concurrently:
//
//   - those that wait for syncs, since the file system can commit their syncs together. They are appends
//     that end with a flush, and the first append to a new log. Truncations run with them.
//   - those of in-sync replicas, if together they are worth waking other threads for
//
// All others, such as a backlog's (catch_up.go), run in turn on the fetcher's goroutine. A response
// has one append for a partition, and the fetcher waits for all appends. So each partition keeps its
// order, and a fetcher holds one response in memory.

import (
	"sync"
	"sync/atomic"
	"time"

	"barnabas/broker/partition"
)

const (
	// maxConcurrentAppends bounds the goroutines of one response. The log directory's permits bound
	// the threads.
	maxConcurrentAppends = 16

	// A response is large if its in-sync replicas get largeResponseBytes. Each append counts
	// appendOverheadBytes more for its system call. On a disk whose appends take under quickAppend, waking
	// threads costs more than a few dozen appends do, so each counts only quickOverheadBytes.
	largeResponseBytes  = 256 << 10
	appendOverheadBytes = 8 << 10
	quickOverheadBytes  = 1 << 10
	quickAppend         = 100 * time.Microsecond
	// timedAppends is the number of appends from which a response shows how quick the disk is.
	timedAppends = 8
)

// opResult is what applyLogOp returned.
type opResult struct {
	state    partition.FollowerState
	finished bool
	err      error
}

// appendConcurrently performs the appends and truncations among ops that gain from running concurrently. It returns
// nil if there are none, and otherwise a result for each op, which is nil if the op was not
// performed. The caller holds l.mu.
func (l *loop) appendConcurrently(ops []op) []*opResult {
	if len(ops) < 2 || l.writers == nil { // a Driven fetcher must stay deterministic
		return nil
	}
	flushed, large := concurrentAppends(ops, l.appendsAreQuick)
	if len(flushed)+len(large) == 0 || repeatsPartition(ops) {
		return nil
	}
	l.coroutine.Leave()
	results := make([]*opResult, len(ops))
	l.unlocked(func() {
		runConcurrently(flushed, maxConcurrentAppends, func(i int) {
			results[i] = l.applyIfCurrent(&ops[i])
		})
		var response responseWriters
		runConcurrently(large, l.writers.perResponse(), func(i int) {
			dir := l.logDirOf(&ops[i])
			l.writers.begin(&response, dir)
			defer l.writers.end(&response, dir)
			results[i] = l.applyIfCurrent(&ops[i])
		})
	})
	return results
}

// concurrentAppends returns the indexes of the two kinds of concurrent appends among ops.
func concurrentAppends(ops []op, quick bool) (flushed, large []int) {
	size, overhead := 0, appendOverheadBytes
	if quick {
		overhead = quickOverheadBytes
	}
	for i := range ops {
		o := &ops[i]
		switch {
		case o.kind == truncateAt || o.kind == truncateByEpoch || o.kind == truncateFully:
			flushed = append(flushed, i)
		case o.kind != appendRecords || len(o.fetched.Records) == 0:
		case o.part.handle.FlushesAsFollower():
			flushed = append(flushed, i)
		case o.fetched.Offset >= o.fetched.HighWatermark: // the replica has all committed records
			large = append(large, i)
			size += len(o.fetched.Records) + overhead
		}
	}
	if len(flushed) < 2 {
		flushed = nil
	}
	if len(large) < 2 || size < largeResponseBytes {
		large = nil
	}
	return flushed, large
}

// noteAppendTime learns from ops that took that long together how quick the disk is.
func (l *loop) noteAppendTime(ops []op, took time.Duration, concurrently bool) {
	appends := 0
	for i := range ops {
		if len(ops[i].fetched.Records) > 0 {
			appends++
		}
	}
	if appends < timedAppends {
		return
	}
	if concurrently {
		took *= time.Duration(min(l.writers.perResponse(), appends))
	}
	l.appendsAreQuick = took < time.Duration(appends)*quickAppend
}

// repeatsPartition reports whether a faulty leader has listed a partition twice.
func repeatsPartition(ops []op) bool {
	seen := make(map[*followedPartition]bool, len(ops))
	for i := range ops {
		seen[ops[i].part] = true
	}
	return len(seen) < len(ops)
}

// runConcurrently calls do for each index, on at most the given number of goroutines. The caller's
// goroutine is one of them, so on a busy machine it does not wait for the others to start working.
func runConcurrently(indexes []int, goroutines int, do func(index int)) {
	var taken atomic.Int64
	work := func() {
		for n := taken.Add(1); n <= int64(len(indexes)); n = taken.Add(1) {
			do(indexes[n-1])
		}
	}
	var others sync.WaitGroup
	for range min(goroutines, len(indexes)) - 1 {
		others.Go(work)
	}
	work()
	others.Wait()
}

// logDirOf returns the log directory of an op's partition. The caller does not hold l.mu.
func (l *loop) logDirOf(o *op) string {
	l.mu.Lock()
	replica := o.part.handle
	l.mu.Unlock()
	return replica.LogDir()
}

// applyIfCurrent performs an op, or returns nil if its partition has been removed or has a new
// leader epoch. The caller does not hold l.mu.
func (l *loop) applyIfCurrent(o *op) *opResult {
	l.mu.Lock()
	replica, current := o.part.handle, o.isCurrent()
	l.mu.Unlock()
	if !current {
		return nil
	}
	r := new(opResult)
	r.state, r.finished, r.err = l.applyLogOp(replica, o)
	return r
}
