package peer

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
)

// PoolConfig says how a Pool connects.
type PoolConfig struct {
	BrokerID int32 // this broker; it is the client id
	Cluster  *metadata.Cache
	Listener string // the listener to connect to
	Timeout  time.Duration
	Security Security
	Log      *logrus.Entry
}

// Pool keeps one connection to each broker that this one sends requests to. The connection is
// replaced when the broker's address changes in the metadata.
type Pool struct {
	cfg PoolConfig

	mu struct {
		sync.Mutex
		byID   map[int32]*connectedPeer
		closed bool
	}
}

type connectedPeer struct {
	addr string
	*Peer
}

// NewPool returns a Pool, which connects at the first request to a broker.
func NewPool(cfg PoolConfig) *Pool {
	p := &Pool{cfg: cfg}
	p.mu.byID = map[int32]*connectedPeer{}
	return p
}

// Peer returns the connection to a broker, or an error while the metadata does not know where it is.
func (p *Pool) Peer(id int32) (*Peer, error) {
	b := p.cfg.Cluster.Load().Brokers[id]
	if b == nil {
		return nil, fmt.Errorf("broker %d is not among the live brokers", id)
	}
	e, ok := b.Endpoint(p.cfg.Listener)
	if !ok {
		return nil, fmt.Errorf("broker %d has no listener %s", id, p.cfg.Listener)
	}
	addr := net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return nil, context.Canceled
	}
	known := p.mu.byID[id]
	if known == nil || known.addr != addr {
		if known != nil {
			// Close waits for the requests in flight, so it runs in the background and does not
			// delay the connection to the new address.
			go known.Close()
		}
		known = &connectedPeer{addr, New(Config{
			ID: id, Addr: addr, ClientID: strconv.Itoa(int(p.cfg.BrokerID)),
			Timeout: p.cfg.Timeout, Security: p.cfg.Security, VerifyID: true, Log: p.cfg.Log,
		})}
		p.mu.byID[id] = known
	}
	return known.Peer, nil
}

// Drop closes the connection to a broker, which fails the requests on it. The next request
// reconnects.
func (p *Pool) Drop(id int32) {
	p.mu.Lock()
	known := p.mu.byID[id]
	delete(p.mu.byID, id)
	p.mu.Unlock()
	if known != nil {
		known.Close()
	}
}

// Close closes all connections. Later requests fail.
func (p *Pool) Close() {
	p.mu.Lock()
	all := p.mu.byID
	p.mu.byID, p.mu.closed = nil, true
	p.mu.Unlock()
	for _, known := range all {
		known.Close()
	}
}

// RequestController sends a request to the current controller, at the highest version up to limit
// that both support.
func (p *Pool) RequestController(ctx context.Context, req kmsg.Request, limit int16) (kmsg.Response, error) {
	id := p.cfg.Cluster.Load().ControllerID
	if id == metadata.NoController {
		return nil, fmt.Errorf("no controller is known")
	}
	return p.Request(ctx, id, req, limit)
}

// Request is like RequestController, but for any broker.
func (p *Pool) Request(ctx context.Context, id int32, req kmsg.Request, limit int16) (kmsg.Response, error) {
	to, err := p.Peer(id)
	if err != nil {
		return nil, err
	}
	if err := to.Negotiate(ctx, req, limit); err != nil {
		return nil, err
	}
	return to.Do(ctx, req)
}
