package peer

import (
	"sync"
	"sync/atomic"

	"barnabas/internal/host/memory"
)

// fetchMemory divides a pool among the lines that fetch records. A fetch never waits to be sent: it
// asks for less instead. Half of the pool is divided equally among all lines, so each always has its
// part. The other half goes to the lines that are catching up.
type fetchMemory struct {
	pool  *memory.Pool
	lines atomic.Int64

	mu         sync.Mutex
	catchingUp int64 // fetches in flight that have asked for a part of the second half
	lent       int64 // the bytes that they got
}

var sharedFetchMemory = fetchMemory{pool: memory.Fetchers.Pool()}

// smallFetchBytes is the least that a fetch asks for. Smaller responses are not counted, which keeps
// the fetches of a follower that is in sync cheap.
const smallFetchBytes = 64 << 10

// fetchGrant is how much one fetch may ask for.
type fetchGrant struct {
	bytes      int64
	catchingUp bool
	borrowed   int64 // the part of bytes that is from the second half
}

// grant sizes a fetch that is configured to ask for wanted bytes. It must be paired with end.
func (m *fetchMemory) grant(wanted int64, catchingUp bool) fetchGrant {
	half := m.pool.Bound() / 2
	own := min(wanted, max(half/max(m.lines.Load(), 1), smallFetchBytes))
	if own == wanted || !catchingUp {
		return fetchGrant{bytes: own}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.catchingUp++
	borrowed := max(min(wanted-own, half/m.catchingUp, half-m.lent), 0)
	m.lent += borrowed
	return fetchGrant{bytes: own + borrowed, catchingUp: true, borrowed: borrowed}
}

func (m *fetchMemory) end(g fetchGrant) {
	if !g.catchingUp {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.catchingUp--
	m.lent -= g.borrowed
}

// hold counts a response whose size has just been read, until release is called. It returns false if
// cancel is closed first.
//
// A leader returns the first batch whole, however little was asked for. Only such a response waits,
// and only for other responses.
func (m *fetchMemory) hold(g fetchGrant, size int64, cancel <-chan struct{}) (release func(), ok bool) {
	var lease *memory.Lease
	switch {
	case size <= smallFetchBytes:
		return func() {}, true
	case size <= g.bytes+smallFetchBytes: // the partitions' headers come on top of the records
		lease = m.pool.LeaseNow(size)
	default:
		lease = m.pool.Lease(size, cancel)
	}
	if lease == nil {
		return nil, false
	}
	stop := lease.ReleaseIfStalled()
	return func() {
		stop()
		lease.Release()
	}, true
}
