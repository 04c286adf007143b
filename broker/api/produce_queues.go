package api

import (
	"sync"
	"sync/atomic"

	"barnabas/internal/protocol/wire"
)

// produceQueues keeps a connection's produce requests in order while one waits for transaction
// verification, since the next request may carry the next sequence number. A request that needs no
// verification is appended at once, so it blocks no later request.
type produceQueues struct {
	held atomic.Int32 // number of connections that have an entry in mu.waiting

	mu struct {
		sync.Mutex
		waiting map[*wire.Conn][]func() bool
	}
}

func newProduceQueues() *produceQueues {
	t := &produceQueues{}
	t.mu.waiting = map[*wire.Conn][]func() bool{}
	return t
}

// empty reports whether no connection has a request that waits for verification. The caller can
// then skip queue, and avoid allocating a closure.
func (t *produceQueues) empty() bool { return t.held.Load() == 0 }

// queue queues f behind the connection's waiting request. It returns false if there is none.
func (t *produceQueues) queue(conn *wire.Conn, f func() bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	waiting, held := t.mu.waiting[conn]
	if held {
		t.mu.waiting[conn] = append(waiting, f)
	}
	return held
}

// hold makes the connection's later requests wait until release.
func (t *produceQueues) hold(conn *wire.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, held := t.mu.waiting[conn]; !held {
		t.mu.waiting[conn] = nil
		t.held.Add(1)
	}
}

// release runs the connection's queued requests in order. It stops at one that returns true,
// because that request now waits for verification itself.
func (t *produceQueues) release(conn *wire.Conn) {
	for {
		next := t.next(conn)
		if next == nil || next() {
			return
		}
	}
}

func (t *produceQueues) next(conn *wire.Conn) func() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	waiting := t.mu.waiting[conn]
	if len(waiting) == 0 {
		delete(t.mu.waiting, conn)
		t.held.Add(-1)
		return nil
	}
	t.mu.waiting[conn] = waiting[1:]
	return waiting[0]
}
