package listeners

import (
	"errors"
	"sync"

	"barnabas/internal/protocol/wire"
)

// StartupGate makes requests wait until the broker has registered for the first time, which it does
// right after it starts listening.
//
// A process that was killed and restarted can be reached by a controller that still sees the
// previous registration. That controller sends only incremental updates, so this process would have
// partial metadata, and could tell clients that a topic with six partitions has two. Without its
// own broker epoch the process cannot tell which process a controller request is meant for. Kafka's
// brokers also register before they read any request. Closing the connections instead would make
// clients suspect a TLS listener.
//
// If the ZooKeeper session is lost later, the gate stays open and the broker keeps serving (hazard
// H29).
type StartupGate struct {
	wire.Handler
	opened, shut       chan struct{}
	openOnce, shutOnce sync.Once
}

// NewStartupGate returns a gate that makes requests wait. Set its Handler before it opens.
func NewStartupGate() *StartupGate {
	return &StartupGate{opened: make(chan struct{}), shut: make(chan struct{})}
}

// Open passes the waiting requests, and all later ones, to the Handler.
func (g *StartupGate) Open() { g.openOnce.Do(func() { close(g.opened) }) }

// Close closes the connections whose requests wait.
func (g *StartupGate) Close() { g.shutOnce.Do(func() { close(g.shut) }) }

var errNotRegistered = errors.New("the broker shut down before it registered in ZooKeeper")

// Handle implements wire.Handler.
func (g *StartupGate) Handle(r *wire.Request) {
	select {
	case <-g.opened:
		g.Handler.Handle(r)
		return
	default:
	}
	select {
	case <-g.opened:
		g.Handler.Handle(r)
	case <-g.shut:
		r.Close(errNotRegistered)
	}
}
