package simulation

import (
	"errors"
	"slices"
	"strings"
	"time"

	"barnabas/controller"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// zkClient models the zkstate.Client of one process. It has one session and one server connection
// at a time. Requests are pipelined, and responses and watch events arrive in order.
type zkClient struct {
	w         *world
	e         *ensemble
	node      *node
	processID int // the node's process to which this client belongs
	session   *session
	// sessions counts the client's sessions. The count is the generation that a controller.ZKBatch
	// must match.
	sessions int
	server   *server
	// connNumber numbers the client's connections. Messages of an earlier connection are dropped.
	connNumber int
	connected  bool
	closed     bool
	lapsed     bool // no server was reachable for the session timeout, and the session may be alive
	lastZxid   int64
	// watches holds the watches that are set and have not fired.
	watches []zkstate.Op
	// outstanding holds the requests that are in flight or wait for a connection.
	outstanding  []*zkRequest
	lastArrival  time.Duration
	lastDelivery time.Duration
}

// zkRequest is one ZooKeeper request: a read, a write, or a multi.
type zkRequest struct {
	ops    []zkstate.Op
	multi  bool
	fenced bool
	sent   int // the number of the connection on which it was sent; 0 if not sent yet
	done   func([]zkstate.Result, error)
}

func (u *zkRequest) reads() bool { return !u.multi && !u.ops[0].Kind.Writes() }

func newZKClient(n *node) *zkClient {
	c := &zkClient{w: n.s.w, e: n.s.zk, node: n, processID: n.processID}
	c.connect()
	return c
}

// connect tries to reach a server until one accepts.
func (c *zkClient) connect() {
	c.w.schedule(c.w.between(5*time.Millisecond, 60*time.Millisecond), func() {
		c.node.runInProcess(c.processID, func() {
			if c.closed || c.connected {
				return
			}
			if c.node.cutFromZK {
				c.connect()
				return
			}
			if c.node.s.only.restores {
				c.reachAndCompare()
				return
			}
			c.onServerReached(pick(c.w, c.e.servers))
		})
	})
}

func (c *zkClient) onServerReached(s *server) {
	switch {
	case c.e.down:
		c.connect()
		return
	case c.session != nil && c.session.expired:
		old := c.session
		c.session, c.watches, c.lapsed = nil, nil, false
		c.failAll(zkstate.ErrSessionExpired)
		c.w.tracef("node %d: session %d is over", c.node.id, old.id)
		c.node.sessionExpired(old.id)
		c.connect()
		return
	case c.session != nil && s.tree.zxid < c.lastZxid:
		c.connect() // the server refuses a client that has seen a later zxid than its own
		return
	}
	c.connNumber++
	c.connected, c.server = true, s
	fresh := c.session == nil
	if fresh {
		c.session = c.e.open(c)
		c.sessions++
	}
	c.e.cancelExpiry(c.session)
	c.restoreWatches()
	for _, u := range c.outstanding {
		c.send(u)
	}
	switch {
	case fresh:
		c.node.sessionStarted()
	case c.lapsed:
		c.lapsed = false
		c.node.step(controller.SessionReady{Session: c.session.id, Generation: c.sessions})
	case !c.node.s.hasPlantedBug("re-registered watches are trusted"):
		c.node.step(controller.Reconnected{})
	}
}

// restoreWatches sets the watches again on a new connection, and the server fires those whose nodes
// have changed. The watches are sent in several SetWatches requests. If the connection breaks
// between two of them, the client has already seen a later zxid, so the remaining watches miss the
// changes made while it was disconnected.
func (c *zkClient) restoreWatches() {
	kept := c.watches
	c.watches = nil
	if len(kept) == 0 {
		return
	}
	late := c.w.chance(0.5)
	for _, op := range kept {
		since := c.lastZxid
		if late && c.w.chance(0.75) {
			since = c.server.tree.zxid
		}
		n := c.server.tree.nodes[op.Path]
		var missed bool
		switch {
		case op.Kind == zkstate.OpChildren:
			missed = n == nil || n.pzxid > since
		case op.Kind == zkstate.OpExists && op.Version == watchedMissing:
			missed = n != nil
		default:
			missed = n == nil || n.mzxid > since
		}
		if missed {
			c.deliver(func() { c.node.onZnodeChanged(op.Path) })
			continue
		}
		c.watches = append(c.watches, op)
		c.server.addWatch(c, op)
	}
}

// watchedMissing marks a watch that was set on a node that did not exist.
const watchedMissing int32 = -2

// cut breaks the connection. Requests in flight may or may not have been applied.
func (c *zkClient) cut() {
	if !c.connected {
		return
	}
	c.connected = false
	c.server.forget(c)
	c.e.startExpiry(c.session)
	var kept []*zkRequest
	for _, u := range c.outstanding {
		if u.reads() {
			kept = append(kept, u)
			continue
		}
		u := u
		c.w.schedule(0, func() { c.node.runInProcess(c.processID, func() { u.done(nil, zkstate.ErrConnectionLoss) }) })
	}
	c.outstanding = kept
	c.connect()
	if c.node.s.only.resets {
		c.planLapse()
	}
}

// planLapse tells the controller that its session is over if the client stays disconnected for the
// session timeout, as the controller's shell does for zkstate.SessionLapsed.
func (c *zkClient) planLapse() {
	lost := c.connNumber
	c.node.later(sessionTimeout, func() {
		if c.connNumber != lost || c.session == nil {
			return
		}
		c.w.tracef("node %d: session %d lapses", c.node.id, c.session.id)
		c.node.s.Done.Lapses++
		c.lapsed = true
		c.node.step(controller.SessionExpired{Session: c.session.id})
	})
}

func (c *zkClient) close() {
	c.closed = true
	if c.connected {
		c.connected = false
		c.server.forget(c)
	}
}

func (c *zkClient) failAll(err error) {
	failed := c.outstanding
	c.outstanding = nil
	for _, u := range failed {
		u.done(nil, err)
	}
}

// run carries out a batch of the controller's ZooKeeper operations.
func (c *zkClient) run(b controller.ZKBatch, done func([]zkstate.Result, error)) {
	if c.session == nil || b.Generation != c.sessions {
		c.w.schedule(0, func() { c.node.runInProcess(c.processID, func() { done(nil, zkstate.ErrSessionExpired) }) })
		return
	}
	fence := zkstate.Check(zkstate.ControllerEpochPath, b.Fence)
	if b.Multi {
		if c.node.s.hasPlantedBug("a controller is made first and its epoch then") && b.Ops[0].Path == zkstate.ControllerPath {
			c.submitEach(b.Ops, nil, done)
			return
		}
		ops := b.Ops
		if b.Fence >= 0 {
			ops = append([]zkstate.Op{fence}, ops...)
		}
		c.submit(&zkRequest{ops: ops, multi: true, fenced: b.Fence >= 0, done: func(results []zkstate.Result, err error) {
			results, err = stripEpochCheck(results, err, b.Fence >= 0)
			done(results, err)
		}})
		return
	}
	results := make([]zkstate.Result, len(b.Ops))
	left := len(b.Ops)
	for i, op := range b.Ops {
		u := &zkRequest{ops: []zkstate.Op{op}}
		if op.Kind.Writes() && b.Fence >= 0 {
			u.ops, u.multi, u.fenced = []zkstate.Op{fence, op}, true, true
		}
		u.done = func(rs []zkstate.Result, err error) {
			rs, err = stripEpochCheck(rs, err, u.fenced)
			if len(rs) > 0 {
				results[i] = rs[0]
			}
			if err != nil {
				results[i].Err = err
			}
			left--
			if left == 0 {
				done(results, nil)
			}
		}
		if !c.readsWithoutDelay(op) {
			c.submit(u)
			continue
		}
		r := c.server.tree.read(op)
		if op.Watch {
			c.watch(op, r)
		}
		c.w.schedule(0, func() { c.node.runInProcess(c.processID, func() { u.done([]zkstate.Result{r}, nil) }) })
	}
}

// readsWithoutDelay selects the reads of mirrored topics in a cluster that never had one. Their delays
// would shift the random numbers, so that the saved seeds would no longer reach their faults.
func (c *zkClient) readsWithoutDelay(op zkstate.Op) bool {
	return c.connected && !op.Kind.Writes() && strings.HasPrefix(op.Path, mirrorstate.TopicsRoot) &&
		c.server.e.leader.read(zkstate.Exists(mirrorstate.TopicsRoot)).Err != nil
}

// submitEach submits the operations of a multi separately, and stops at the first failure.
func (c *zkClient) submitEach(ops []zkstate.Op, sofar []zkstate.Result, done func([]zkstate.Result, error)) {
	if len(ops) == 0 {
		done(sofar, nil)
		return
	}
	c.submit(&zkRequest{ops: ops[:1], done: func(rs []zkstate.Result, err error) {
		if err != nil || len(rs) == 0 || rs[0].Err != nil {
			done(append(sofar, rs...), err)
			return
		}
		c.submitEach(ops[1:], append(sofar, rs[0]), done)
	}})
}

// stripEpochCheck removes the result of the controller epoch check.
func stripEpochCheck(results []zkstate.Result, err error, fenced bool) ([]zkstate.Result, error) {
	if !fenced || len(results) == 0 {
		return results, err
	}
	if errors.Is(results[0].Err, zkstate.ErrBadVersion) || errors.Is(results[0].Err, zkstate.ErrNoNode) {
		err = zkstate.ErrFenced
	}
	return results[1:], err
}

func (c *zkClient) submit(u *zkRequest) {
	c.outstanding = append(c.outstanding, u)
	if c.connected {
		c.send(u)
	}
}

// send sends a request, after all earlier ones.
func (c *zkClient) send(u *zkRequest) {
	link := c.connNumber
	u.sent = link
	c.lastArrival = max(c.lastArrival, c.w.now+c.w.between(200*time.Microsecond, 3*time.Millisecond))
	c.w.schedule(c.lastArrival-c.w.now, func() {
		if c.connNumber == link && c.connected {
			c.server.handle(c, link, u)
		}
	})
}

// handle is the server's side of a request.
func (s *server) handle(c *zkClient, link int, u *zkRequest) {
	switch {
	case c.session.expired:
		c.cut()
	case u.reads() && u.ops[0].Kind != zkstate.OpSync:
		op := u.ops[0]
		r := s.tree.read(op)
		switch {
		case op.Watch && c.node.s.hasPlantedBug("watches are left after the read"):
			c.w.schedule(20*time.Millisecond, func() {
				if c.connNumber == link && c.connected {
					c.watch(op, r)
				}
			})
		case op.Watch:
			c.watch(op, r)
		}
		c.reply(s, link, u, []zkstate.Result{r}, nil)
	default:
		s.e.w.schedule(s.e.w.between(200*time.Microsecond, 4*time.Millisecond), func() {
			// Once the client has reconnected, the ZooKeeper leader refuses requests from the old
			// connection.
			if c.session == nil || c.session.expired || c.connNumber != link {
				return
			}
			results, err := s.e.write(c, u)
			s.onceApplied(s.e.leader.zxid, func() { c.reply(s, link, u, results, err) })
		})
	}
}

// write applies a request at the ZooKeeper leader.
func (e *ensemble) write(c *zkClient, u *zkRequest) ([]zkstate.Result, error) {
	if u.ops[0].Kind == zkstate.OpSync {
		return []zkstate.Result{{Path: u.ops[0].Path}}, nil
	}
	ops := u.ops
	if u.fenced && e.ignoreFence {
		ops = slices.Clone(ops)
		ops[0].Version = zkstate.AnyVersion
	}
	c.node.s.checkWrite(c.node, u)
	if e.rootDeniesDelete && slices.ContainsFunc(ops, func(op zkstate.Op) bool { return op.Kind == zkstate.OpDelete && op.Path == zkstate.ControllerPath }) {
		return nil, zkstate.ErrNoAuth
	}
	return e.commit(c.session.id, ops)
}

func (c *zkClient) watch(op zkstate.Op, r zkstate.Result) {
	if errors.Is(r.Err, zkstate.ErrNoNode) {
		if op.Kind != zkstate.OpExists {
			return // only an Exists request sets a watch on a missing node
		}
		op.Version = watchedMissing
	}
	c.watches = slices.DeleteFunc(c.watches, func(o zkstate.Op) bool {
		return o.Path == op.Path && (o.Kind == zkstate.OpChildren) == (op.Kind == zkstate.OpChildren)
	})
	c.watches = append(c.watches, op)
	c.server.addWatch(c, op)
}

func (c *zkClient) watchFired(s *server, path string, children bool) {
	if !c.connected || c.server != s {
		return
	}
	c.watches = slices.DeleteFunc(c.watches, func(o zkstate.Op) bool {
		return o.Path == path && (o.Kind == zkstate.OpChildren) == children
	})
	zxid := s.tree.zxid
	link := c.connNumber
	c.deliver(func() {
		if c.connNumber == link {
			c.lastZxid = max(c.lastZxid, zxid)
		}
		c.node.onZnodeChanged(path)
	})
}

func (c *zkClient) reply(s *server, link int, u *zkRequest, results []zkstate.Result, err error) {
	zxid := s.tree.zxid
	c.deliver(func() {
		if c.connNumber != link || !c.connected || !slices.Contains(c.outstanding, u) {
			return
		}
		c.lastZxid = max(c.lastZxid, zxid)
		c.outstanding = slices.DeleteFunc(c.outstanding, func(o *zkRequest) bool { return o == u })
		u.done(results, err)
	})
}

// deliver passes a response or watch event to the node, after all earlier ones.
func (c *zkClient) deliver(do func()) {
	c.lastDelivery = max(c.lastDelivery, c.w.now+c.w.between(200*time.Microsecond, 3*time.Millisecond))
	c.w.schedule(c.lastDelivery-c.w.now, func() { c.node.runInProcess(c.processID, do) })
}
