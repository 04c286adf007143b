package node

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/peer"
	"barnabas/controller"
	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/apis"
)

// controllerSender sends controller requests to brokers, this one included, over one connection
// per broker registration.
type controllerSender struct {
	clientID string
	timeout  time.Duration
	security peer.Security
	log      *logrus.Entry
	ctx      context.Context
	cancel   context.CancelFunc
	closing  sync.WaitGroup

	mu struct {
		sync.Mutex
		peers map[controller.Endpoint]*brokerChannel
	}
}

// brokerChannel is the connection to one registration of a broker.
type brokerChannel struct {
	*peer.Peer
	config peer.Config
	older  atomic.Pointer[apis.MaxVersions] // set if the broker does not serve the controller's request versions

	mu     sync.Mutex
	outage outage
}

// unreachableAfter delays the warning, because a broker that shuts down closes its listeners a
// moment before its znode is deleted.
const unreachableAfter = 3 * time.Second

// outage tracks consecutive failed requests to a broker.
type outage struct {
	since    time.Time
	failures int
	reported bool
}

// fail counts a failed request. It returns true once per outage, when the warning is due.
func (o *outage) fail(now time.Time) bool {
	if o.failures++; o.failures == 1 {
		o.since = now
	}
	if o.reported || now.Sub(o.since) < unreachableAfter {
		return false
	}
	o.reported = true
	return true
}

func newControllerSender(brokerID int32, timeout time.Duration, security peer.Security, log *logrus.Entry) *controllerSender {
	s := &controllerSender{clientID: strconv.Itoa(int(brokerID)), timeout: timeout, security: security, log: log}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.peers = map[controller.Endpoint]*brokerChannel{}
	return s
}

// Send implements controller.Sender.
func (s *controllerSender) Send(to controller.Endpoint, req kmsg.Request, done func(kmsg.Response, error)) {
	addr := net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port)))
	s.mu.Lock()
	p := s.mu.peers[to]
	if p == nil {
		cfg := peer.Config{ID: to.BrokerID, Addr: addr, ClientID: s.clientID, Timeout: s.timeout, MaxInFlight: 1, Security: s.security, VerifyID: true, Log: s.log}
		p = &brokerChannel{Peer: peer.New(cfg), config: cfg}
		s.mu.peers[to] = p
	}
	s.mu.Unlock()
	p.send(s.ctx, req, func(resp kmsg.Response, err error) {
		// The controller retries until the broker responds, so an outage is logged only once.
		p.mu.Lock()
		switch {
		case err == nil:
			if p.outage.reported {
				s.log.Infof("The controller reaches broker %d at %s again, after %s", to.BrokerID, addr, phrase.Count(p.outage.failures, "failed request"))
			}
			p.outage = outage{}
		case errors.Is(err, peer.ErrClosed) || s.ctx.Err() != nil:
		case p.outage.fail(time.Now()):
			s.log.WithError(err).Warnf("The controller cannot reach broker %d at its advertised address %s; "+
				"the broker gets no metadata or leader changes until it can", to.BrokerID, addr)
		}
		p.mu.Unlock()
		if !peer.IsClose(err) {
			done(resp, err)
			return
		}
		s.closing.Go(func() { // the peer's callback must not block
			s.learnVersions(p, req)
			done(resp, err)
		})
	})
}

// Forget implements controller.Sender.
func (s *controllerSender) Forget(to controller.Endpoint) {
	s.mu.Lock()
	p := s.mu.peers[to]
	delete(s.mu.peers, to)
	s.mu.Unlock()
	if p != nil {
		// Close fails the requests in flight, whose callbacks may wait for the controller's loop.
		s.closing.Go(func() { _ = p.Close() })
	}
}

// close closes all connections. The controller must have stopped.
func (s *controllerSender) close() {
	s.cancel()
	s.mu.Lock()
	peers := s.mu.peers
	s.mu.peers = map[controller.Endpoint]*brokerChannel{}
	s.mu.Unlock()
	for _, p := range peers {
		_ = p.Close()
	}
	s.closing.Wait()
}
