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
	failures atomic.Int64 // requests that failed in a row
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
		p = &brokerChannel{Peer: peer.New(peer.Config{ID: to.BrokerID, Addr: addr, ClientID: s.clientID, Timeout: s.timeout, MaxInFlight: 1, Security: s.security, Log: s.log})}
		s.mu.peers[to] = p
	}
	s.mu.Unlock()
	p.Send(s.ctx, req, func(resp kmsg.Response, err error) {
		// The controller retries until the broker responds, so only the first failure is logged.
		switch {
		case err == nil:
			if n := p.failures.Swap(0); n > 0 {
				s.log.Infof("The controller reaches broker %d at %s again, after %d failed requests", to.BrokerID, addr, n)
			}
		case errors.Is(err, peer.ErrClosed) || s.ctx.Err() != nil:
		case p.failures.Add(1) == 1:
			s.log.WithError(err).Warnf("The controller cannot reach broker %d at its advertised address %s; "+
				"the broker gets no metadata or leader changes until it can", to.BrokerID, addr)
		}
		done(resp, err)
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
