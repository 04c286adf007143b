package simulation

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"barnabas/broker/senders"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
)

// lateRequestConfig holds the settings for late requests: transaction requests, markers and offset
// commits that arrive after their sender has closed the connection and continued on another (H59).
// It has its own random source, so that seeds saved without late requests replay unchanged.
type lateRequestConfig struct {
	rand          *rand.Rand
	chance        float64       // the probability that a request is held past its sender's timeout
	maxExtraDelay time.Duration // the longest extra delay after the sender's timeout
	conns         uint64

	// unchecked is the kind of request that a planted bug exempts from the check for late requests.
	unchecked *senders.Stream
	// ignoresLeaderChange is set by a planted bug: brokers ignore leader changes when they check
	// for late requests.
	ignoresLeaderChange bool
}

// latePlants maps the name of a planted bug to the kind of request that it exempts from the
// brokers' check for late requests.
var latePlants = map[string]senders.Stream{
	"a late EndTxn is applied":          senders.Transaction,
	"a late TxnOffsetCommit is applied": senders.TxnOffsets,
	"a late marker is written":          senders.Markers,
	"a late OffsetCommit is applied":    senders.Commits,
}

func (s *Sim) drawLateRequestConfig(seed uint64) {
	l := &lateRequestConfig{rand: rand.New(rand.NewPCG(seed, 58)), ignoresLeaderChange: s.hasPlantedBug("a new leader trusts its old connections")}
	l.chance = []float64{0, 0.02, 0.1}[l.rand.IntN(3)]
	l.maxExtraDelay = []time.Duration{500 * time.Millisecond, 4 * time.Second}[l.rand.IntN(2)]
	if l.chance == 0 && !s.only.skips && !s.only.defaults && l.rand.IntN(4) > 0 {
		l.chance = 0.1 // drawn configs allow more outages, in which clients send few requests
	}
	stream, planted := latePlants[s.bugInjector.name]
	switch {
	case planted:
		l.unchecked, l.chance, l.maxExtraDelay = &stream, 0.15, time.Second
		s.only.adminOps = []func(*Sim){electByAPI}
	case l.ignoresLeaderChange:
		l.chance, l.maxExtraDelay = 0.15, 2*time.Second
		s.only.adminOps = []func(*Sim){flipTxnCoordinator}
	case s.only.late && s.bugInjector.name == "":
		s.late = l
		return
	default:
		return
	}
	plain := stream == senders.Commits
	s.late, s.faults, s.only.groups = l, faults{every: time.Second}, &groupKinds{plain: plain, transforms: !plain}
}

// connection is a connection to one process of a node. In a run without late requests it is nil.
type connection struct {
	n         *node
	processID int
	id        uint64
	accepted  time.Time
	closed    atomic.Bool // set when either side closes the connection
}

// connections holds one sender's connections by target node.
type connections map[*node]*connection

// to returns the open connection to a node, or makes one.
func (all *connections) to(n *node) *connection {
	if n == nil || n.s.late == nil {
		return nil
	}
	if c := (*all)[n]; c != nil && c.processID == n.processID && !c.closed.Load() {
		return c
	}
	if *all == nil {
		*all = connections{}
	}
	n.s.late.conns++
	(*all)[n] = &connection{n: n, processID: n.processID, id: n.s.late.conns, accepted: n.s.wallClock()}
	return (*all)[n]
}

func (c *connection) close() {
	if c != nil {
		c.closed.Store(true)
	}
}

// maybeDelayPastTimeout wraps the delivery of a request, and at random delays it past the sender's
// timeout.
func (c *connection) maybeDelayPastTimeout(timeout time.Duration, deliver func()) func() {
	if c == nil {
		return deliver
	}
	s, sent, wait := c.n.s, c.n.s.w.now, time.Duration(0)
	if !s.faultsOver && s.late.rand.Float64() < s.late.chance {
		wait = timeout + time.Duration(s.late.rand.Int64N(int64(s.late.maxExtraDelay)))
	}
	arrive := func() {
		if s.w.now > sent+timeout {
			s.Done.Late++
			s.w.tracef("node %d: a request from %v arrives on closed connection %d", c.n.id, sent, c.id)
		}
		deliver()
	}
	return func() {
		switch {
		case c.n.processID != c.processID:
		case wait > 0:
			s.tookEffect(lateRequest, wait)
			c.n.later(wait, arrive)
		default:
			arrive()
		}
	}
}

// sendLateCheckedRequest is like sendRequest, but for the requests that brokers reject if they
// arrive late. In a run with late requests, any such request may take effect after its timeout,
// whatever the argument late says.
func sendLateCheckedRequest[R any](m *member, n *node, late bool, do func(*broker, *connection, func(R)), onResponse func(r R, responded bool)) {
	c, over := m.toBrokers.to(n), false
	if c != nil {
		m.s.w.schedule(requestTimeout, func() { // the timeout fires even while the client is paused
			if !over {
				c.close()
			}
		})
	}
	carry := func(n *node, deliver func()) {
		m.s.deliverClientRequest(n, c.maybeDelayPastTimeout(requestTimeout, deliver))
	}
	sendRequestVia(m, n, requestTimeout, late || c != nil, carry, func(b *broker, reply func(R)) { do(b, c, reply) }, func(r R, responded bool) {
		over = true
		onResponse(r, responded)
	})
}

// requestOrigin returns the description of a request on this connection that package senders needs
// to detect late requests.
func (c *connection) requestOrigin(sender senders.Sender, stream senders.Stream) *senders.Request {
	if c == nil {
		return nil
	}
	s, refused := c.n.s, new(atomic.Bool)
	if s.late.unchecked != nil && *s.late.unchecked == stream {
		return nil
	}
	r := &senders.Request{Table: c.n.broker.senders, Sender: sender, Stream: stream, Conn: c.id, Accepted: c.accepted, Refused: refused}
	if s.late.ignoresLeaderChange {
		r.Accepted = s.wallClock().Add(time.Hour)
	}
	s.w.schedule(0, func() {
		if refused.Load() {
			s.Done.RefusedAsLate++
			s.w.tracef("node %d: closes connection %d after a late request", c.n.id, c.id)
			c.close()
		}
	})
	return r
}

// coordinatorRequestOrigin is like connection.from, but for a request to the coordinator of a
// partition.
func (c *connection) coordinatorRequestOrigin(sender senders.Sender, stream senders.Stream, tp topicref.TopicPartition) *senders.Request {
	r := c.requestOrigin(sender, stream)
	if r != nil {
		b := c.n.broker
		r.LeaderSince = func() time.Time {
			if p := b.replicas.Partition(tp.Topic, tp.Partition); p != nil {
				return p.LeaderSince()
			}
			return time.Time{}
		}
	}
	return r
}

func (c *connection) txnRequestOrigin(id string, p txn.Producer) *senders.Request {
	return c.coordinatorRequestOrigin(senders.Producer(id, p.ID, p.Epoch), senders.Transaction, coordinatorPartition(transactionTopic, id))
}
