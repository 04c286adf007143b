package netserver

import (
	"errors"
	"time"
)

var (
	errIdle    = errors.New("idle for longer than connections.max.idle.ms")
	errStalled = &protocolError{errors.New("the request arrived too slowly while other requests waited for memory")}
)

// memoryCheckInterval is the interval between checks for memory pressure.
const memoryCheckInterval = time.Second

// reapLoop periodically closes idle and stalled connections. One timer serves all of them; a
// deadline per read and write would be set a hundred thousand times a second.
func (s *Server) reapLoop() {
	pause := memoryCheckInterval
	if s.cfg.IdleTimeout > 0 {
		pause = max(min(pause, s.cfg.IdleTimeout/4), time.Millisecond)
	}
	tick := time.NewTicker(pause)
	defer tick.Stop()
	var idleSeen time.Time
	for {
		select {
		case <-s.stopped:
			return
		case <-tick.C:
		}
		now := time.Now()
		if s.memory.hasWaiters() {
			s.closeStalled(now)
		}
		if s.cfg.IdleTimeout > 0 && now.Sub(idleSeen) >= s.cfg.IdleTimeout/8 {
			idleSeen = now
			s.closeIdle(now)
		}
	}
}

// closeIdle closes the connections that had no traffic for connections.max.idle.ms.
func (s *Server) closeIdle(now time.Time) {
	for _, c := range s.openConns() {
		if now.Sub(c.wire.LastUse()) > s.cfg.IdleTimeout && !c.waitsForHandler() {
			c.kill(errIdle)
		}
	}
}

// closeStalled closes the connections whose incomplete request holds memory that others wait for.
func (s *Server) closeStalled(now time.Time) {
	for _, c := range s.openConns() {
		if c.in.stalled(now) {
			c.kill(errStalled)
		}
	}
}

// Disconnect closes all connections now, also those whose handler is blocked. New ones are
// accepted.
func (s *Server) Disconnect(reason error) {
	for _, c := range s.openConns() {
		c.kill(reason)
	}
}

// waitsForHandler reports whether a request is in progress and no response is blocked on the
// client. Such a connection is not idle, however long a fetch waits, unless its client may have gone.
func (c *conn) waitsForHandler() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.head != nil && !c.mu.writing && !c.inputEnded.Load()
}
