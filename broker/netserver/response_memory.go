package netserver

import (
	"time"

	"barnabas/internal/host/memory"
)

// largeResponse is the size in memory from which a response is charged. A smaller one nearly always
// fits the socket at once.
const largeResponse = 32 << 10

// responseMemory bounds the large responses that are being built, or are not written yet. Clients
// that do not read their responses can fill common. So a connection that has read all its responses
// may also use the reserve, once it has read one that needed a reservation.
type responseMemory struct{ common, reserve *memory.Pool }

func newResponseMemory(bound int64) responseMemory {
	return responseMemory{common: memory.NewPool(bound - bound/4), reserve: memory.NewPool(bound / 4)}
}

// take charges bytes without waiting, and returns their pool or nil.
func (m responseMemory) take(bytes int64, reads bool) *memory.Pool {
	if m.common.TryAcquire(bytes) {
		return m.common
	}
	if reads && m.reserve.TryAcquire(bytes) {
		return m.reserve
	}
	return nil
}

// wait charges bytes when their turn has come, and returns their pool. It returns nil if giveUp is
// closed first.
func (m responseMemory) wait(bytes int64, reads bool, giveUp <-chan struct{}) *memory.Pool {
	if reads {
		return memory.AcquireEither(m.reserve, m.common, bytes, giveUp)
	}
	if m.common.Acquire(bytes, giveUp) {
		return m.common
	}
	return nil
}

// hasWaiters needs to look only at common, where every waiting request is queued.
func (m responseMemory) hasWaiters() bool { return m.common.HasWaiters() }

func (m responseMemory) read() memory.Reading {
	return m.common.Read().Plus(memory.Reading{Bound: m.reserve.Bound(), Used: m.reserve.Used()})
}

// ReserveForResponse implements wire.ResponseMemory. The bytes are held until the request that is being
// handled has its response, whose real size then takes their place.
func (c *conn) ReserveForResponse(bytes int64) bool {
	pool := c.server.responses.take(bytes, c.readsResponses())
	if pool == nil {
		c.flush() // or the connection might wait for its own responses
		c.waitForMemory(func() { pool = c.server.responses.wait(bytes, c.readsResponses(), c.killed) })
	}
	if pool == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.mu.current
	if x == nil || x.responded || c.mu.broken != nil {
		pool.Release(bytes)
		return c.mu.broken == nil
	}
	if x.charged != nil && x.charged != pool { // all bytes of a claim are from one pool
		x.charged.Add(bytes)
		pool.Release(bytes)
		pool = x.charged
	}
	x.charged = pool
	x.reserved.add(pool, bytes)
	c.hasReserved = true
	return true
}

// readsResponses reports whether an earlier request of the connection had a reservation, and the
// client has left no large response unread.
func (c *conn) readsResponses() bool {
	return c.hasReserved && c.largeResponses.Load() == 0
}

// chargeResponseLocked replaces the request's reservation by the size of its response.
func (x *exchange) chargeResponseLocked() {
	if x.size >= largeResponse {
		if x.charged == nil {
			x.charged = x.conn.server.responses.common
		}
		x.charged.Add(x.size)
		x.conn.largeResponses.Add(1)
	}
	x.reserved.release()
}

// releaseResponse is called once for a response that was sent or is abandoned.
func (x *exchange) releaseResponse() {
	x.response.Sent()
	if x.size >= largeResponse {
		x.conn.largeResponses.Add(-1)
		x.charged.Release(x.size)
	}
}

// stoppedReading reports whether the client has left a large response unread for stallAfter.
func (c *conn) stoppedReading(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.writing && c.largeResponses.Load() > 0 && now.Sub(c.wire.LastUse()) > stallAfter
}
