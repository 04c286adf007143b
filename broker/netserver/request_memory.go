package netserver

import (
	"errors"
	"math"
	"sync/atomic"

	"barnabas/internal/base/memory"
)

// lane says which requests a frame may have to wait behind.
type lane int

const (
	smallLane       lane = iota // frames of up to maxSmallFrame
	replicationLane             // requests between brokers, of any size
	quickLane                   // frames that have arrived, or whose sender is known to be quick
	slowLane                    // all others; it has no reserve
)

const maxSmallFrame = 64 << 10

// requestMemory bounds the bytes of requests that are being read or handled, over all connections.
//
// A frame takes memory in two steps. While it arrives, it takes pieces of arriving, which is never
// waited for. Once it is complete, or arriving is used up, or at once if its sender is quick, it waits
// for its whole size in common or in the reserve of its lane.
//
// That cannot deadlock: a frame waits once, and holds nothing of the pools that it waits for. A frame
// that holds those needs only its own client to finish. And no lane waits for another, since no other lane
// uses its reserve.
type requestMemory struct {
	arriving *memory.Pool
	common   *memory.Pool
	reserves [slowLane]*memory.Pool
}

var errGivenUp = errors.New("connection closed while waiting for memory")

// newRequestMemory divides a limit in bytes. 0 means no limit.
func newRequestMemory(limit int64) *requestMemory {
	if limit <= 0 {
		limit = math.MaxInt64 / 2
	}
	return &requestMemory{
		arriving: memory.NewPool(limit / 4),
		common:   memory.NewPool(limit / 2),
		reserves: [...]*memory.Pool{
			smallLane:       memory.NewPool(limit / 16),
			replicationLane: memory.NewPool(limit / 16),
			quickLane:       memory.NewPool(limit / 8),
		},
	}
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

// take charges a frame without waiting, and returns its pool or nil. The reserves are used last, so
// that they are free when large requests have used up the rest.
func (m *requestMemory) take(l lane, size int64) *memory.Pool {
	if m.common.TryAcquire(size) {
		return m.common
	}
	if l != slowLane && m.reserves[l].TryAcquire(size) {
		return m.reserves[l]
	}
	return nil
}

// wait charges a frame when its turn has come, and returns its pool. It returns nil if giveUp is
// closed first.
func (m *requestMemory) wait(l lane, size int64, giveUp <-chan struct{}) *memory.Pool {
	if l != slowLane {
		return memory.AcquireEither(m.reserves[l], m.common, size, giveUp)
	}
	if m.common.Acquire(size, giveUp) {
		return m.common
	}
	return nil
}

// hasWaiters needs to look only at common, where every waiting frame is queued.
func (m *requestMemory) hasWaiters() bool { return m.common.HasWaiters() }

func (m *requestMemory) read() memory.Reading {
	total := m.common.Read()
	for _, p := range append(m.reserves[:], m.arriving) {
		total.Bound += p.Bound()
		total.Used += p.Used()
	}
	return total
}

// claim is what a request or a response holds of a pool. The zero claim holds nothing.
type claim struct {
	pool *memory.Pool
	// bytes is atomic because a request may be completed while its handler panics, and both release.
	bytes atomic.Int64
}

// add records bytes that were taken from the pool. All bytes of a claim are from one pool.
func (c *claim) add(pool *memory.Pool, bytes int64) {
	c.pool = pool
	c.bytes.Add(bytes)
}

func (c *claim) release() {
	if c.bytes.Load() == 0 {
		return
	}
	c.pool.Release(c.bytes.Swap(0))
}
