package partition

import (
	"sync"
	"time"

	"barnabas/internal/base/purgatory"
)

// Coalescing of replication rounds. On a fast network a follower fetches again as soon as it has
// appended, so a busy leader spends its CPU on rounds of a few records each. Such a follower's next
// response is held until the end of the current interval (Config.Coalesce), or until it is large.
//
// The wait must not slow a producer down. So a response is held only if
//
//   - all records that the follower lacks are from pipelined appends. A producer that waits for each
//     acknowledgement, or a coordinator, ends the wait at once, for the followers of its partition
//   - the last response was recent, and had pipelined data at minCoalescedRate or more. A producer
//     that cannot enlarge its batches is limited to its requests in flight per round
//
// The follower's position is recorded when its fetch arrives, so acknowledgements of earlier
// records are not delayed.

const (
	coalesceMaxBytes = 64 << 10 // above this, a round costs little beside its bytes
	coalesceMinRate  = 8 << 10  // bytes per millisecond
	// With FlushAlways a round also costs a sync on each replica, so holding pays off sooner.
	coalesceMinFlushedRate = 2 << 10
)

// minCoalescedRate returns the bytes per millisecond from which responses are held.
func minCoalescedRate(flush FlushPolicy) int64 {
	if flush == FlushAlways {
		return coalesceMinFlushedRate
	}
	return coalesceMinRate
}

// followerRounds decides, for one follower's fetch session, whether a response is held. It reads no
// clock.
type followerRounds struct {
	mu   sync.Mutex
	last time.Time // of the last response
	busy bool      // the last response met the conditions above
}

// responded records a response with the given bytes of pipelined records.
func (r *followerRounds) responded(now time.Time, interval time.Duration, minRate, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	took := min(now.Sub(r.last), interval)
	r.busy = bytes > 0 && bytes*1000 >= minRate*took.Microseconds()
	r.last = now
}

// hold returns how long the response to a fetch that arrives now is held; 0 if it is not. Intervals
// end at the same times for all followers, so that the high watermark advances once per interval.
func (r *followerRounds) hold(now time.Time, interval time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.busy || now.Sub(r.last) >= interval {
		return 0
	}
	return interval - time.Duration(now.UnixNano())%interval
}

// coalesces reports whether the fetch is one whose responses may be held.
func (w *fetchWait) coalesces() bool {
	return w.reader.follower && w.req.Session.session != nil && w.m.cfg.Coalesce > 0
}

// isUrgentFrom reports whether an append that was not pipelined lies at or after an offset.
func (p *Partition) isUrgentFrom(offset int64) bool { return offset < p.urgentEnd.Load() }

// pipelinedBytes returns the response's bytes in the partitions that have only pipelined records.
func (w *fetchWait) pipelinedBytes() (bytes int64) {
	for i := range w.results {
		if out := &w.results[i]; out.Records.Length > 0 && !out.replica.isUrgentFrom(w.partitions[i].FetchOffset) {
			bytes += out.Records.Length
		}
	}
	return bytes
}

var _ purgatory.Extender = (*fetchWait)(nil)

// Extend implements purgatory.Extender. If no records arrived during the hold, the fetch waits on
// like any other: an empty response would cost a round.
func (w *fetchWait) Extend() time.Duration {
	if !w.held || w.readableBytes >= int64(w.req.MinBytes) {
		return 0
	}
	w.held = false
	return w.afterHold
}

// minBytes is how many bytes complete the fetch before its deadline.
func (w *fetchWait) minBytes() int64 {
	if w.held && !w.hasUrgentRecords {
		return int64(max(w.req.MinBytes, min(w.req.MaxBytes, coalesceMaxBytes)))
	}
	return int64(w.req.MinBytes)
}
