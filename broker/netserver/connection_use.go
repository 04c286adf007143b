package netserver

import (
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
)

// ConnectionUse returns the connection limit that the server is nearest to, and the connections that
// count for that limit. Limits for one address are left out, since they stop only that address.
func (s *Server) ConnectionUse() extension.ConnectionUse { return s.limiter.use() }

func (g *connLimiter) use() extension.ConnectionUse {
	g.mu.Lock()
	defer g.mu.Unlock()
	nearest := extension.ConnectionUse{Open: g.openCount}
	consider := func(limit extension.ConnectionLimit, open int) {
		// A limit of 0 closes a listener on purpose.
		if limit.Limit == 0 || limit.Limit >= Unlimited {
			return
		}
		if nearest.Limit == 0 || int64(open)*int64(nearest.Limit) > int64(nearest.Open)*int64(limit.Limit) {
			nearest = extension.ConnectionUse{ConnectionLimit: limit, Open: open}
		}
	}
	consider(extension.ConnectionLimit{Limit: g.maxConnectionsLocked(), OfOpenFiles: g.descriptorCap < g.limits.Connections}, g.openCount)
	for listener, most := range g.limits.OnListener {
		consider(extension.ConnectionLimit{Limit: most, Listener: listener}, g.onListener[listener])
	}
	return nearest
}

// OpenConns returns the open connections. Callers may use only what wire.Conn allows from any
// goroutine.
func (s *Server) OpenConns() []*wire.Conn {
	var conns []*wire.Conn
	for _, c := range s.openConns() {
		conns = append(conns, &c.wire)
	}
	return conns
}
