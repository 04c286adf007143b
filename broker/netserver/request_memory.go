package netserver

import (
	"errors"
	"math"
	"sync/atomic"

	"barnabas/internal/host/memory"
)

// lane says which requests a frame waits behind when the shared memory has no space for it.
type lane int

const (
	smallLane       lane = iota // frames of up to maxSmallFrame
	replicationLane             // requests between brokers, of any size
	quickLane                   // frames whose sender is known to be quick
	slowLane                    // all others
	laneCount
)

const maxSmallFrame = 64 << 10

// requestMemory bounds the bytes of requests that are being read or handled, over all connections.
//
// A frame takes shared memory as its bytes arrive, and keeps it until it is handled. So a sender that
// stops holds only what it has sent, and a complete frame never waits. A frame that finds no space
// waits until there is some, or until the reserve of its lane admits the whole frame.
//
// That cannot deadlock: a frame that waits holds nothing of a reserve, and a frame that holds a
// reserve needs only its own client to finish. And no lane waits for another, since no other lane
// uses its reserve.
type requestMemory struct {
	limit    int64
	shared   sharedMemory
	reserves [laneCount]*memory.Pool
	// advances counts the frames that have their whole buffer, in shared, before their bytes arrive.
	advances *memory.Pool
}

var errGivenUp = errors.New("connection closed while waiting for memory")

// newRequestMemory divides a limit in bytes. 0 means no limit.
func newRequestMemory(limit int64) *requestMemory {
	if limit <= 0 {
		limit = math.MaxInt64 / 2
	}
	m := &requestMemory{
		limit: limit,
		reserves: [...]*memory.Pool{
			smallLane:       memory.NewPool(limit / 32),
			replicationLane: memory.NewPool(limit / 32),
			quickLane:       memory.NewPool(limit / 8),
			slowLane:        memory.NewPool(limit / 8),
		},
		advances: memory.NewPool(limit / 8),
	}
	m.shared.setBound(m.ownShared())
	return m
}

// ownShared returns the shared memory's part of the limit.
func (m *requestMemory) ownShared() int64 { return m.limit / 16 * 11 }

// spare returns how much shared memory would keep the live heap within half of the soft memory limit.
// The other half is enough for all other kinds of memory.
func (m *requestMemory) spare(softLimit, liveHeap int64) int64 {
	others := max(liveHeap-m.shared.used.Load(), 0)
	return softLimit/2 - others
}

// borrow lets the shared memory grow into spare memory: to a quarter above the limit, and further by
// the bytes of senders that have stopped, up to twice the limit. Working senders get no more, since
// they would only take it when the broker is overloaded and needs it for other things.
func (m *requestMemory) borrow(spare, stopped int64) {
	used := m.shared.used.Load()
	wanted := min(m.limit+m.limit/4+stopped, 2*m.limit)
	bound := max(min(wanted, spare), m.ownShared())
	// A lower bound would free nothing of what is held, and would take the margin from small frames.
	if bound < m.shared.bound.Load() && used > bound/2 {
		return
	}
	m.shared.setBound(bound)
}

// laneOf chooses the lane of a frame. quick says that it will not hold its memory for long.
func (m *requestMemory) laneOf(size int, replicates, quick bool) lane {
	switch {
	case replicates:
		return replicationLane
	case size <= maxSmallFrame:
		return smallLane
	case quick && int64(size) <= m.reserves[quickLane].Bound():
		return quickLane
	}
	return slowLane
}

// advance charges a whole frame to the shared memory before it arrives, if there is space to spare.
// The caller must call endAdvance when the frame has arrived.
func (m *requestMemory) advance(size int) bool {
	if !m.advances.TryAcquire(int64(size)) {
		return false
	}
	if !m.shared.take(m.shared.pieceOf(size, 0, size)) {
		m.endAdvance(size)
		return false
	}
	return true
}

func (m *requestMemory) endAdvance(size int) { m.advances.Release(int64(size)) }

// wait charges a frame's next piece to the shared memory, or the whole frame to a reserve, whichever
// is possible first. whole tells which it was.
func (m *requestMemory) wait(next piece, reserve *memory.Pool, size int64, giveUp <-chan struct{}) (whole bool, err error) {
	ticket := m.shared.enqueue(next)
	whole = reserve.AcquireBefore(size, ticket.granted, giveUp)
	hasPiece := m.shared.leave(ticket)
	switch {
	case whole && hasPiece:
		m.shared.Release(next.bytes)
	case !whole && !hasPiece:
		return false, errGivenUp
	}
	return whole, nil
}

func (m *requestMemory) hasWaiters() bool { return m.shared.waiters.Load() > 0 }

// read takes the waits from the reserves, since every waiting frame is queued at one of them.
func (m *requestMemory) read() memory.Reading {
	total := memory.Reading{Bound: m.shared.bound.Load(), Used: m.shared.used.Load()}
	for _, reserve := range m.reserves {
		total = total.Plus(reserve.Read())
	}
	return total
}

// claim is what a request or a response holds of a pool. The zero claim holds nothing.
type claim struct {
	pool releaser
	// bytes is atomic because a request may be completed while its handler panics, and both release.
	bytes atomic.Int64
}

// releaser is a memory.Pool or a sharedMemory.
type releaser interface{ Release(bytes int64) }

// add records bytes that were taken from the pool. All bytes of a claim are from one pool.
func (c *claim) add(pool releaser, bytes int64) {
	c.pool = pool
	c.bytes.Add(bytes)
}

// moveTo passes the claim's bytes to another claim.
func (c *claim) moveTo(other *claim) { other.add(c.pool, c.bytes.Swap(0)) }

func (c *claim) release() {
	if c.bytes.Load() == 0 {
		return
	}
	c.pool.Release(c.bytes.Swap(0))
}
