package simulation

import (
	"maps"
	"slices"
	"time"

	"barnabas/zkstate"
)

const (
	zkServers      = 3
	sessionTimeout = 2 * time.Second
)

// ensemble models ZooKeeper. Writes are ordered in one log. Three servers apply it with independent
// lag, so reads may be stale. A watch fires once, when its server applies the change.
type ensemble struct {
	w        *world
	leader   *tree
	log      []transaction
	servers  []*server
	sessions map[int64]*session
	lastID   int64
	// onCommit is called for every transaction before any client sees it. author is the writing
	// session.
	onCommit func(author int64, t transaction, before *tree)
	maxLag   time.Duration
	down     bool // no server accepts a connection, and no session expires
	// ignoreFence is set by a planted bug. It makes ZooKeeper ignore the check of the controller
	// epoch.
	ignoreFence bool
	// rootDeniesDelete is an ACL that keeps the brokers from deleting /controller.
	rootDeniesDelete bool
}

type session struct {
	id     int64
	client *zkClient // the client that currently holds the session
	// expiryTimerID identifies the current expiry timer. It increases whenever the client
	// disconnects or is heard from, which cancels the earlier timer.
	expiryTimerID int
	expired       bool
}

// server applies the log in order, with its own lag.
type server struct {
	e       *ensemble
	tree    *tree
	applied int // the number of log entries applied
	waiting []func() bool
	// data and children are the watches by path, in the order in which they were set.
	data, children map[string][]*zkClient
}

func newEnsemble(w *world) *ensemble {
	e := &ensemble{w: w, leader: newTree(), sessions: map[int64]*session{}, lastID: 100, maxLag: 5 * time.Millisecond}
	for range zkServers {
		e.servers = append(e.servers, &server{e: e, tree: newTree(), data: map[string][]*zkClient{}, children: map[string][]*zkClient{}})
	}
	return e
}

// commit applies a session's operations. If they change nothing, no transaction is logged.
func (e *ensemble) commit(author int64, ops []zkstate.Op) ([]zkstate.Result, error) {
	zxid := e.leader.zxid + 1
	results, changes, err := e.leader.applyAtomically(zxid, author, ops)
	if err != nil || len(changes) == 0 {
		return results, err
	}
	e.append(author, transaction{zxid, changes})
	return results, nil
}

func (e *ensemble) append(author int64, t transaction) {
	e.log = append(e.log, t)
	if e.onCommit != nil {
		e.onCommit(author, t, e.leader)
	}
	for _, s := range e.servers {
		e.w.schedule(e.w.between(0, e.maxLag), s.catchUp)
	}
}

// catchUp applies the next log entry. Each entry schedules one call on each server. The calls may
// run in any order, but the entries are always applied in log order.
func (s *server) catchUp() {
	if s.applied == len(s.e.log) {
		return
	}
	t := s.e.log[s.applied]
	s.applied++
	for _, c := range t.changes {
		s.tree.apply(t.zxid, c)
		s.tree.zxid = t.zxid
		s.fire(c)
	}
	s.waiting = slices.DeleteFunc(s.waiting, func(ready func() bool) bool { return ready() })
}

// onceApplied calls do once the server has applied up to zxid.
func (s *server) onceApplied(zxid int64, do func()) {
	if s.tree.zxid >= zxid {
		do()
		return
	}
	s.waiting = append(s.waiting, func() bool {
		if s.tree.zxid < zxid {
			return false
		}
		do()
		return true
	})
}

func (s *server) fire(c change) {
	parent, _ := parentOf(c.path)
	s.notify(s.data, c.path, false)
	switch c.kind {
	case zkstate.OpCreate:
		s.notify(s.children, parent, true)
	case zkstate.OpDelete:
		s.notify(s.children, c.path, true)
		s.notify(s.children, parent, true)
	}
}

func (s *server) notify(watches map[string][]*zkClient, path string, children bool) {
	watchers := watches[path]
	delete(watches, path)
	for _, c := range watchers {
		c.watchFired(s, path, children)
	}
}

// addWatch sets a watch on a node.
func (s *server) addWatch(c *zkClient, op zkstate.Op) {
	watches := s.data
	if op.Kind == zkstate.OpChildren {
		watches = s.children
	}
	if !slices.Contains(watches[op.Path], c) {
		watches[op.Path] = append(watches[op.Path], c)
	}
}

func (s *server) forget(c *zkClient) {
	for _, watches := range []map[string][]*zkClient{s.data, s.children} {
		for path := range watches {
			watches[path] = slices.DeleteFunc(watches[path], func(other *zkClient) bool { return other == c })
		}
	}
}

func (e *ensemble) open(c *zkClient) *session {
	e.lastID++
	s := &session{id: e.lastID, client: c}
	e.sessions[s.id] = s
	return s
}

// startExpiry starts the expiry timer of a session. The method heard cancels the timer.
func (e *ensemble) startExpiry(s *session) {
	s.expiryTimerID++
	mine := s.expiryTimerID
	e.w.schedule(sessionTimeout+e.w.between(0, sessionTimeout/4), func() {
		if s.expiryTimerID == mine && !e.down {
			e.expire(s)
		}
	})
}

func (e *ensemble) cancelExpiry(s *session) { s.expiryTimerID++ }

// stop begins an outage, as when the ensemble loses its quorum.
func (e *ensemble) stop() {
	e.w.tracef("zookeeper: is down")
	e.down = true
	for _, s := range e.liveSessions() {
		s.client.cut()
	}
}

// restart ends an outage. As in ZooKeeper, every session gets a whole timeout, even a dead process's.
func (e *ensemble) restart() {
	e.w.tracef("zookeeper: is back")
	e.down = false
	for _, s := range e.liveSessions() {
		e.startExpiry(s)
	}
}

func (e *ensemble) liveSessions() (live []*session) {
	for _, id := range slices.Sorted(maps.Keys(e.sessions)) {
		if !e.sessions[id].expired {
			live = append(live, e.sessions[id])
		}
	}
	return live
}

// expire ends a session, and deletes its ephemeral nodes in one transaction.
func (e *ensemble) expire(s *session) {
	if s.expired {
		return
	}
	s.expired = true
	e.w.tracef("zookeeper: session %d expires", s.id)
	var paths []string
	for path, n := range e.leader.nodes {
		if n.owner == s.id {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	if len(paths) == 0 {
		return
	}
	t := transaction{zxid: e.leader.zxid + 1}
	for _, path := range paths {
		t.changes = append(t.changes, change{kind: zkstate.OpDelete, path: path})
	}
	for _, c := range t.changes {
		e.leader.apply(t.zxid, c)
	}
	e.leader.zxid = t.zxid
	e.append(0, t)
}
