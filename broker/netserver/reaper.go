package netserver

import (
	"errors"
	"time"
)

var (
	errIdle    = errors.New("idle for longer than connections.max.idle.ms")
	errStalled = &protocolError{errors.New("the client stopped sending its request or reading its response, while others waited for that memory")}
)

// While others wait for memory, a connection that holds some is closed if its request gains less than
// stallBytes in stallAfter, or if none of its response is read in that time. Clients give up on a request
// after as long (request.timeout.ms), and no working link is that slow.
const (
	stallAfter = 30 * time.Second
	stallBytes = 8 << 10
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
	var idleSeen, memorySeen time.Time
	watch := memoryWatch{server: s}
	defer watch.reportSockets(0)
	for {
		select {
		case <-s.stopped:
			return
		case <-tick.C:
		}
		now := time.Now()
		if now.Sub(memorySeen) >= memoryCheckInterval-pause/2 {
			memorySeen = now
			s.closeStalled(now)
			watch.tick(now)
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
		if now.Sub(c.wire.LastUse()) > s.cfg.IdleTimeout && !c.waitsForHandler() && !c.waitsForMemory.Load() {
			c.kill(errIdle)
		}
	}
}

// closeStalled closes the stalled connections that hold memory which others wait for.
func (s *Server) closeStalled(now time.Time) {
	requestsWait := s.memory.hasWaiters()
	responsesWait := s.responses.hasWaiters()
	if !requestsWait && !responsesWait {
		return
	}
	for _, c := range s.openConns() {
		if requestsWait && c.in.stalled(now) || responsesWait && c.stoppedReading(now) {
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
