package partition

import (
	"sync"
	"time"
)

// Coalescing of replication rounds. On a fast network a follower fetches again as soon as it has
// appended, so a busy leader spends its CPU on rounds of a few records each. Such a follower's next
// response is held until the end of the current interval (Config.Coalesce), or until it is large.
//
// The wait must not slow a producer down. So a response is held only if
//
//   - every append since the response before the last was pipelined. A producer that waits for each
//     acknowledgement, or a coordinator, ends the wait at once
//   - the last response was recent, and had data at minCoalescedRate or more. A producer that cannot
//     enlarge its batches is limited to its requests in flight per round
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

// followerRounds decides, for one follower's fetch session, whether a response is held. urgent is
// always the broker's count of appends that were not pipelined. It reads no clock.
type followerRounds struct {
	mu     sync.Mutex
	last   time.Time // of the last response
	urgent uint64    // at the last response
	busy   bool      // the last response met the conditions above
}

// responded records a response with the given bytes of records.
func (r *followerRounds) responded(now time.Time, interval time.Duration, minRate, bytes int64, urgent uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	took := min(now.Sub(r.last), interval)
	r.busy = urgent == r.urgent && bytes > 0 && bytes*1000 >= minRate*took.Microseconds()
	r.last, r.urgent = now, urgent
}

// hold returns how long the response to a fetch that arrives now is held; 0 if it is not. Intervals
// end at the same times for all followers, so that the high watermark advances once per interval.
func (r *followerRounds) hold(now time.Time, interval time.Duration, urgent uint64) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.busy || urgent != r.urgent || now.Sub(r.last) >= interval {
		return 0
	}
	return interval - time.Duration(now.UnixNano())%interval
}

// coalesces reports whether the fetch is one whose responses may be held.
func (w *fetchWait) coalesces() bool {
	return w.reader.follower && w.req.Session.session != nil && w.m.cfg.Coalesce > 0
}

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
	if w.held && w.urgentAppends == w.m.urgentAppends.Load() {
		return int64(max(w.req.MinBytes, min(w.req.MaxBytes, coalesceMaxBytes)))
	}
	return int64(w.req.MinBytes)
}
