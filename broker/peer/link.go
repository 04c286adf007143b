package peer

import (
	"bufio"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
)

// link is one TCP connection of a Peer. Responses arrive in request order, so the requests in
// flight form a queue. The socket's read deadline is always the deadline of the oldest of them.
type link struct {
	peer        *Peer
	socket      securedConn
	responded   bool  // a response has arrived; used by the reader only
	correlation int32 // of the last request; used by the sender only

	mu struct {
		sync.Mutex
		inFlight []*inFlightRequest // oldest first
		dead     error
	}
}

type inFlightRequest struct {
	*call
	correlation int32
}

func newLink(p *Peer, socket securedConn) *link { return &link{peer: p, socket: socket} }

// send writes a call. It returns false, leaving the call untouched, if the link was already dead.
// Otherwise the link completes the call. Only the peer's sender calls it.
func (l *link) send(c *call) bool {
	l.correlation++
	frame := l.peer.format.AppendRequest(wire.GetBuffer(0), c.req, l.correlation)
	if frame == nil {
		<-l.peer.slots
		c.done(nil, l.peer.notSentError(c, errLongString))
		return true
	}
	defer wire.PutBuffer(frame)

	l.mu.Lock()
	if l.mu.dead != nil {
		l.mu.Unlock()
		return false
	}
	s := &inFlightRequest{call: c, correlation: l.correlation}
	l.mu.inFlight = append(l.mu.inFlight, s)
	if len(l.mu.inFlight) == 1 {
		// This fails only on a closed socket, where the write fails too.
		_ = l.socket.SetReadDeadline(c.deadline)
	}
	l.mu.Unlock()

	_ = l.socket.SetWriteDeadline(c.deadline)
	if _, err := l.socket.Write(frame); err != nil {
		l.kill(err)
	}
	return true
}

// kill closes the link and fails the requests in flight. If it is called more than once, the first
// reason is kept.
func (l *link) kill(reason error) {
	l.mu.Lock()
	if l.mu.dead != nil {
		l.mu.Unlock()
		return
	}
	l.mu.dead = reason
	lost := l.mu.inFlight
	l.mu.inFlight = nil
	l.mu.Unlock()

	_ = l.socket.Close()
	l.peer.forgetLink(l)
	l.peer.cfg.Log.WithError(reason).Debug("Connection to broker closed")
	for _, s := range lost {
		<-l.peer.slots
		s.done(nil, l.peer.cfg.requestError(s.req, reason))
	}
}

// reader delivers responses until the link dies.
func (l *link) reader() {
	in := bufio.NewReaderSize(l.socket, 4096)
	for {
		if err := l.readResponse(in); err != nil {
			if !l.responded {
				l.peer.increaseBackoff()
			}
			l.kill(l.peer.cfg.readError(err))
			return
		}
	}
}

// readResponse reads one response and completes its call.
func (l *link) readResponse(in *bufio.Reader) error {
	size, correlation, err := l.peer.cfg.readHead(in)
	if err != nil {
		return err
	}
	s, err := l.oldestInFlight(correlation)
	if err != nil {
		return err
	}
	resp, err := readBody(in, s.req, make([]byte, size))
	if err != nil {
		return err
	}
	if l.pop() {
		if !l.responded {
			l.responded = true
			l.peer.resetBackoff()
		}
		s.done(resp, nil)
	}
	return nil
}

// oldestInFlight returns the request that the response with this correlation id must belong to.
func (l *link) oldestInFlight(correlation int32) (*inFlightRequest, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.dead != nil {
		return nil, l.mu.dead
	}
	if len(l.mu.inFlight) == 0 || l.mu.inFlight[0].correlation != correlation {
		return nil, unexpectedCorrelation(correlation)
	}
	return l.mu.inFlight[0], nil
}

// pop removes the oldest request from the queue. It returns false if kill has already failed that
// request.
func (l *link) pop() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.dead != nil {
		return false
	}
	l.mu.inFlight[0] = nil
	l.mu.inFlight = l.mu.inFlight[1:]
	var deadline time.Time
	if len(l.mu.inFlight) > 0 {
		deadline = l.mu.inFlight[0].deadline
	}
	_ = l.socket.SetReadDeadline(deadline)
	<-l.peer.slots
	return true
}
