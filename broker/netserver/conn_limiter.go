package netserver

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"sync"
	"time"

	"barnabas/broker/quota"
)

var (
	errStopping = errors.New("the server is stopping")
	errTooMany  = errors.New("too many connections from this address")
)

// ipThrottledError rejects a connection whose IP exceeds its connection creation rate. The socket
// is closed after a delay.
type ipThrottledError struct{ after time.Duration }

func (t *ipThrottledError) Error() string {
	return fmt.Sprintf("too many new connections from this address: closed after %v", t.after)
}

// Unlimited is Kafka's value for no limit.
const Unlimited = math.MaxInt32

// Limits are the maximum numbers of open connections. Names in brackets are those of Kafka's broker
// configs.
type Limits struct {
	// Connections limits all listeners together. The inter-broker listener may exceed it
	// [max.connections].
	Connections int
	// OnListener limits each listener; one without an entry has no limit of its own
	// [listener.name.X.max.connections].
	OnListener map[string]int
	PerIP      int // limit for each client address [max.connections.per.ip]
	// FromIP overrides PerIP for some addresses [max.connections.per.ip.overrides].
	FromIP map[netip.Addr]int
}

// connLimiter enforces the connection limits. A new connection waits if it exceeds a broker-wide or
// listener limit, on count or rate. It is rejected if it exceeds a per-IP limit.
//
// The inter-broker listener is protected: its connections may exceed the broker-wide limit, and
// connections of other listeners are closed instead (KIP-402). The limits are checked in Kafka's
// order, and count the same connections.
type connLimiter struct {
	// interBroker holds the names of the inter-broker listeners. They are protected only if the
	// broker has other listeners.
	interBroker     map[string]bool
	connectionRates *quota.Arrivals
	// Connection limits derived from the file descriptor limit. descriptorCap caps the broker-wide
	// limit, and the higher protectedCap applies to new connections of protected listeners.
	descriptorCap, protectedCap int
	stopping                    chan struct{}

	mu         sync.Mutex
	change     sync.Cond
	limits     Limits
	listeners  int
	openCount  int
	onListener map[string]int
	perIP      map[netip.Addr]int
	stopped    bool
	// limitedUntil is, for each listener, the latest time at which a new connection waited or was
	// rejected.
	limitedUntil map[string]time.Time
}

// newConnLimiter returns a limiter without connections. descriptors is 0 if the file descriptor
// limit is unknown.
func newConnLimiter(cfg Config, descriptors int) *connLimiter {
	g := &connLimiter{
		interBroker: map[string]bool{}, connectionRates: cfg.Arrivals, limits: cfg.Limits, descriptorCap: Unlimited, protectedCap: Unlimited,
		stopping: make(chan struct{}), onListener: make(map[string]int), perIP: make(map[netip.Addr]int),
		limitedUntil: map[string]time.Time{},
	}
	for _, name := range cfg.Protected {
		g.interBroker[name] = true
	}
	// Keep some file descriptors free, whatever limits are configured. A flood of connections must
	// not keep a log from opening its next segment, which would take the log directory offline.
	if descriptors > 0 {
		g.descriptorCap, g.protectedCap = descriptors-descriptors/4, descriptors-descriptors/8
	}
	g.change.L = &g.mu
	return g
}

// setListenerCount sets the number of listeners.
func (g *connLimiter) setListenerCount(listeners int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.listeners = listeners
	g.change.Broadcast()
}

// mayExceedBrokerLimit reports whether a listener may exceed the broker-wide limit.
func (g *connLimiter) mayExceedBrokerLimit(listener string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mayExceedBrokerLimitLocked(listener)
}

// mayExceedBrokerLimitLocked is protected with the lock held. A broker's only listener is never
// protected.
func (g *connLimiter) mayExceedBrokerLimitLocked(listener string) bool {
	return g.listeners > 1 && g.interBroker[listener]
}

// acquire counts a new connection. It waits for the rate limit and for a free slot.
func (g *connLimiter) acquire(listener string, from netip.Addr) error {
	protected := g.mayExceedBrokerLimit(listener)
	if wait := g.connectionRates.RecordConnection(listener, protected, time.Now()); wait > 0 {
		g.mu.Lock()
		g.limitedUntil[listener] = time.Now().Add(wait)
		g.mu.Unlock()
		over := time.NewTimer(wait)
		select {
		case <-over.C:
		case <-g.stopping:
			over.Stop()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.hasSlotLocked(listener) && !g.stopped {
		g.change.Wait()
		g.limitedUntil[listener] = time.Now()
	}
	if g.stopped {
		return errStopping
	}
	if after := g.connectionRates.From(listener, protected, from, time.Now()); after > 0 {
		g.limitedUntil[listener] = time.Now()
		return &ipThrottledError{after}
	}
	most, exception := g.limits.FromIP[from]
	if !exception {
		most = g.limits.PerIP
	}
	if g.perIP[from] >= most {
		g.limitedUntil[listener] = time.Now()
		return errTooMany
	}
	g.openCount++
	g.onListener[listener]++
	g.perIP[from]++
	return nil
}

func (g *connLimiter) hasSlotLocked(listener string) bool {
	if most, limited := g.limits.OnListener[listener]; limited && g.onListener[listener] >= most {
		return false
	}
	if g.mayExceedBrokerLimitLocked(listener) {
		return g.openCount < g.protectedCap
	}
	return g.openCount < g.maxConnectionsLocked()
}

// maxConnectionsLocked returns the effective broker-wide limit.
func (g *connLimiter) maxConnectionsLocked() int { return min(g.limits.Connections, g.descriptorCap) }

// full reports whether a listener's next connection has to wait.
func (g *connLimiter) full(listener string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.hasSlotLocked(listener)
}

// overLimit returns the broker-wide limit, and whether it is exceeded.
func (g *connLimiter) overLimit() (most int, exceeded bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	most = g.maxConnectionsLocked()
	return most, g.openCount > most
}

// release frees the slot of a closed connection.
func (g *connLimiter) release(listener string, from netip.Addr) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.openCount--
	g.onListener[listener]--
	g.perIP[from]--
	if g.perIP[from] <= 0 {
		delete(g.perIP, from)
	}
	g.change.Broadcast()
}

// setLimits replaces the limits.
func (g *connLimiter) setLimits(l Limits) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limits = l
	g.change.Broadcast()
}

// stop makes all acquire calls that are waiting return.
func (g *connLimiter) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stopped = true
	close(g.stopping)
	g.change.Broadcast()
}

func addressOf(socket net.Conn) netip.Addr {
	if tcp, ok := socket.RemoteAddr().(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
