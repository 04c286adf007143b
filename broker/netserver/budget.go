package netserver

import (
	"container/list"
	"errors"
	"sync"
	"sync/atomic"
)

// memoryBudget bounds the bytes of requests that are being read or handled, over all connections.
//
// Invariants: used is the sum of all claims. It exceeds limit by at most one frame, the one with
// the overdraft. Frames are charged as their bytes arrive, so a client that announces 100 MB and
// sends nothing holds nothing. As a result, many half-read frames could use up the budget and
// deadlock. The overdraft prevents that: the oldest waiting frame may exceed the limit until its
// request completes. Some small frames are not charged: see frameReader.mayExceedBudget.
//
// While no frame waits, requests take no lock. A waiter raises waiters and then reads used, and a
// release lowers used and then reads waiters, so at least one of them sees the other.
type memoryBudget struct {
	limit int64 // in bytes; 0 means no limit, and nothing is counted

	used    atomic.Int64
	waiters atomic.Int32 // the length of waiting

	mu        sync.Mutex
	overdrawn bool
	waiting   list.List // of *claim, oldest first
}

// memoryClaim is the share of the memory budget that one request frame holds.
type memoryClaim struct {
	// These are atomic because a request may be completed while its handler panics, and both release.
	held      atomic.Int64
	overdraft atomic.Bool

	want    int64
	granted chan struct{}
}

var errGivenUp = errors.New("connection closed while waiting for memory")

func newBudget(limit int64) *memoryBudget { return &memoryBudget{limit: max(limit, 0)} }

// take charges n more bytes to c without waiting. It returns false if they are not available.
func (b *memoryBudget) take(c *memoryClaim, n int64) bool {
	if b.limit == 0 {
		return true
	}
	if c.overdraft.Load() {
		b.used.Add(n)
	} else if b.hasWaiters() || !b.addIfFits(n) {
		return false
	}
	c.held.Add(n)
	return true
}

func (b *memoryBudget) addIfFits(n int64) bool {
	for used := b.used.Load(); used+n <= b.limit; used = b.used.Load() {
		if b.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
	return false
}

// wait charges n more bytes to c when they are available, or fails if giveUp is closed first.
func (b *memoryBudget) wait(c *memoryClaim, n int64, giveUp <-chan struct{}) error {
	b.mu.Lock()
	c.want = n
	c.granted = make(chan struct{})
	place := b.waiting.PushBack(c)
	b.waiters.Add(1)
	b.grantLocked()
	b.mu.Unlock()
	select {
	case <-c.granted:
		return nil
	case <-giveUp:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	// The bytes were granted meanwhile. They are released later with the rest of the claim.
	case <-c.granted:
	default:
		b.waiting.Remove(place)
		b.waiters.Add(-1)
		b.grantLocked()
	}
	return errGivenUp
}

// release gives back all that c holds.
func (b *memoryBudget) release(c *memoryClaim) {
	if b.limit == 0 {
		return
	}
	b.used.Add(-c.held.Swap(0))
	if !c.overdraft.Load() && !b.hasWaiters() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.overdraft.Swap(false) {
		b.overdrawn = false
	}
	b.grantLocked()
}

// hasWaiters reports whether any frame is waiting for memory.
func (b *memoryBudget) hasWaiters() bool { return b.waiters.Load() > 0 }

// grantLocked grants the waiting claims, oldest first, while they fit.
func (b *memoryBudget) grantLocked() {
	for b.waiting.Len() > 0 {
		oldest := b.waiting.Front()
		c := oldest.Value.(*memoryClaim)
		if !b.addIfFits(c.want) {
			if b.overdrawn {
				return
			}
			b.overdrawn = true
			c.overdraft.Store(true)
			b.used.Add(c.want)
		}
		b.waiting.Remove(oldest)
		b.waiters.Add(-1)
		c.held.Add(c.want)
		close(c.granted)
	}
}
