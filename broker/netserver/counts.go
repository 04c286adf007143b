package netserver

import (
	"errors"

	"barnabas/internal/protocol/wire"
)

// ListenerCounts returns the counters of each open listener.
func (s *Server) ListenerCounts() map[string]*wire.ListenerCounts {
	s.listening.Lock()
	defer s.listening.Unlock()
	counts := map[string]*wire.ListenerCounts{}
	for _, b := range s.listening.bound {
		counts[b.Name] = &b.counts
	}
	return counts
}

// countHandshake counts the result of the TLS handshake as an authentication. On a SASL listener
// only failures count, since the SASL exchange counts the successes.
func (c *conn) countHandshake(err error) {
	if _, failed := errors.AsType[authenticationError](err); failed {
		c.wire.Counts.FailedAuthentications.Add(1)
		if report := c.server.cfg.HandshakeFailed; report != nil {
			report(&c.wire, err)
		}
	} else if err == nil && c.acceptedBy.Protocol == "SSL" {
		c.wire.Counts.Authentications.Add(1)
	}
}

// Clients identifies a group of connections: those with the same client software on the same
// listener.
type Clients struct {
	Listener string
	wire.ClientSoftware
}

// Survey counts the open connections by client software, and their responses that wait to be
// written.
func (s *Server) Survey() (connections map[Clients]int, responses int) {
	connections = map[Clients]int{}
	for _, c := range s.openConns() {
		connections[Clients{c.wire.Listener, c.wire.ClientSoftware()}]++
		c.mu.Lock()
		for x := c.mu.head; x != nil; x = x.next {
			if x.responded {
				responses++
			}
		}
		c.mu.Unlock()
	}
	return connections, responses
}
