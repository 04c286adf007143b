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
//   - the last response was recent, and had data at coalesceMinRate or more. A producer that cannot
//     enlarge its batches is limited to its requests in flight per round
//
// The follower's position is recorded when its fetch arrives, so acknowledgements of earlier
// records are not delayed.

const (
	coalesceMaxBytes = 64 << 10 // above this, a round costs little beside its bytes
	coalesceMinRate  = 8 << 10  // bytes per millisecond
)

// followerRounds decides, for one follower's fetch session, whether a response is held. urgent is
// always the broker's count of appends that were not pipelined. It reads no clock.
type followerRounds struct {
	mu     sync.Mutex
	last   time.Time // of the last response
	urgent uint64    // at the last response
	busy   bool      // the last response met the conditions above
}

// responded records a response with the given bytes of records.
func (r *followerRounds) responded(now time.Time, interval time.Duration, bytes int64, urgent uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	took := min(now.Sub(r.last), interval)
	r.busy = urgent == r.urgent && bytes > 0 && bytes*1000 >= coalesceMinRate*took.Microseconds()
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

// minBytes is how many bytes complete the fetch before its deadline.
func (w *fetchWait) minBytes() int64 {
	if w.held && w.urgentAppends == w.m.urgentAppends.Load() {
		return int64(max(w.req.MinBytes, min(w.req.MaxBytes, coalesceMaxBytes)))
	}
	return int64(w.req.MinBytes)
}
