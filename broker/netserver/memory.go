package netserver

import (
	"time"

	"barnabas/internal/base/memory"
)

// What a connection is counted as: its stack, its read buffer and its structs, and over TLS the buffers
// of a record in each direction.
const (
	connectionBytes = 16 << 10
	tlsBytes        = 32 << 10
)

// largeResponse is the size in memory from which a response is charged. A smaller one nearly always
// fits the socket at once.
const largeResponse = 32 << 10

// ReadMemory returns the state of a kind of memory, as this server's clients meet it.
func (s *Server) ReadMemory(kind memory.Kind) memory.Reading {
	switch kind {
	case memory.Requests:
		return s.memory.read()
	case memory.Responses:
		return s.responses.Read()
	case memory.Connections:
		return memory.Reading{Bound: kind.Pool().Bound(), Used: s.connectionMemory.Load()}
	}
	return kind.Pool().Read()
}

// MemoryShortages returns the kinds of memory that have slowed clients in the last minute.
func (s *Server) MemoryShortages() []memory.Shortage { return s.shortages.Current(time.Now()) }

// countedBytes returns what the connection is counted as.
func (c *conn) countedBytes() int64 {
	if c.acceptedBy.TLS != nil {
		return connectionBytes + tlsBytes
	}
	return connectionBytes
}

// holdsFrames reports whether an earlier request of the connection still holds its frame.
func (c *conn) holdsFrames() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.requestBytes > 0
}

// waitForMemory runs a wait, which does not count as idle time.
func (c *conn) waitForMemory(wait func()) {
	c.waitsForMemory.Store(true)
	wait()
	c.touch()
	c.waitsForMemory.Store(false)
}

// ReserveForResponse implements wire.ResponseMemory. The bytes are held until the request that is being
// handled has its response, whose real size then takes their place.
func (c *conn) ReserveForResponse(bytes int64) bool {
	pool := c.server.responses
	granted := pool.TryAcquire(bytes)
	if !granted {
		c.flush() // or the connection might wait for its own responses
		c.waitForMemory(func() { granted = pool.Acquire(bytes, c.killed) })
	}
	if !granted {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.mu.current
	if x == nil || x.responded || c.mu.broken != nil {
		pool.Release(bytes)
		return c.mu.broken == nil
	}
	x.reserved.add(pool, bytes)
	return true
}

// chargeResponseLocked replaces the request's reservation by the size of its response.
func (x *exchange) chargeResponseLocked() {
	if x.size >= largeResponse {
		x.conn.server.responses.Add(x.size)
		x.conn.largeResponses.Add(1)
	}
	x.reserved.release()
}

// releaseResponse is called once for a response that was sent or is abandoned.
func (x *exchange) releaseResponse() {
	x.response.Sent()
	if x.size >= largeResponse {
		x.conn.largeResponses.Add(-1)
		x.conn.server.responses.Release(x.size)
	}
}

// stoppedReading reports whether the client has left a large response unread for stallAfter.
func (c *conn) stoppedReading(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.writing && c.largeResponses.Load() > 0 && now.Sub(c.wire.LastUse()) > stallAfter
}
