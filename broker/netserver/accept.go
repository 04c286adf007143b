package netserver

import (
	"errors"
	"net"
	"time"
)

const (
	acceptBackoffMin = 5 * time.Millisecond
	acceptBackoffMax = time.Second
)

// acceptLoop accepts connections until the listener is closed. While the connection limit or the
// creation rate limit is reached, one accepted connection per listener waits here. The others wait
// in the kernel's backlog, as with Kafka.
func (s *Server) acceptLoop(b *boundListener) {
	log := s.cfg.Log.WithField("listener", b.Name)
	backoff := acceptBackoffMin
	for {
		socket, err := b.socket.Accept()
		switch {
		case err == nil:
			backoff = acceptBackoffMin
			s.admit(b, socket)
		case errors.Is(err, net.ErrClosed):
			return
		default: // transient: out of descriptors, or the client has disconnected
			log.WithError(err).Warn("Cannot accept a connection")
			select {
			case <-s.stopped:
				return
			case <-time.After(backoff):
			}
			backoff = min(2*backoff, acceptBackoffMax)
		}
	}
}

// admit starts a connection on an accepted socket, or closes the socket if a limit rejects it.
func (s *Server) admit(b *boundListener, socket net.Conn) {
	from := addressOf(socket)
	if s.limiter.full(b.Name) {
		if allowed, _ := s.clientLogLimit.allow(time.Now()); allowed {
			s.cfg.Log.WithField("listener", b.Name).
				Warn("Not accepting connections until others close: raise max.connections or the open file limit, which set the connection limit")
		}
	}
	if err := s.limiter.acquire(b.Name, from); err != nil {
		s.cfg.Log.WithField("client", socket.RemoteAddr().String()).WithError(err).Debug("Connection refused")
		if early := new(ipThrottledError); errors.As(err, &early) {
			s.rejected.hold(socket, early.after)
		} else {
			_ = socket.Close()
		}
		return
	}
	if tcp, ok := socket.(*net.TCPConn); ok && s.cfg.SendBuffer > 0 {
		_ = tcp.SetWriteBuffer(s.cfg.SendBuffer) // a hint; the kernel may cap it
	}
	c := newConn(s, socket, from, b.Listener)
	if !s.register(c, b) {
		s.limiter.release(b.Name, from)
		_ = socket.Close()
		return
	}
	s.evictOverLimit()
}
