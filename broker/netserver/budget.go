package netserver

import (
	"container/list"
	"errors"
	"sync"
)

// memoryBudget bounds the bytes of requests that are being read or handled, over all connections.
//
// Invariants: used is the sum of all claims. It exceeds limit by at most one frame, the one with
// the overdraft. Frames are charged as their bytes arrive, so a client that announces 100 MB and
// sends nothing holds nothing. As a result, many half-read frames could use up the budget and
// deadlock. The overdraft prevents that: the oldest waiting frame may exceed the limit until its
// request completes. Some small frames are not charged: see frameReader.mayExceedBudget.
type memoryBudget struct {
	limit int64 // in bytes; 0 means no limit, and nothing is counted

	mu        sync.Mutex
	used      int64
	overdrawn bool
	waiting   list.List // of *claim, oldest first
}

// memoryClaim is the share of the memory budget that one request frame holds.
type memoryClaim struct {
	held      int64
	overdraft bool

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
	b.mu.Lock()
	defer b.mu.Unlock()
	if !c.overdraft && (b.waiting.Len() > 0 || b.used+n > b.limit) {
		return false
	}
	c.held += n
	b.used += n
	return true
}

// wait charges n more bytes to c when they are available, or fails if giveUp is closed first.
func (b *memoryBudget) wait(c *memoryClaim, n int64, giveUp <-chan struct{}) error {
	b.mu.Lock()
	c.want = n
	c.granted = make(chan struct{})
	place := b.waiting.PushBack(c)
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
		b.grantLocked()
	}
	return errGivenUp
}

// release gives back all that c holds.
func (b *memoryBudget) release(c *memoryClaim) {
	if b.limit == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= c.held
	if c.overdraft {
		b.overdrawn = false
	}
	c.held, c.overdraft = 0, false
	b.grantLocked()
}

// hasWaiters reports whether any frame is waiting for memory.
func (b *memoryBudget) hasWaiters() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting.Len() > 0
}

// grantLocked grants the waiting claims, oldest first, while they fit.
func (b *memoryBudget) grantLocked() {
	for b.waiting.Len() > 0 {
		oldest := b.waiting.Front()
		c := oldest.Value.(*memoryClaim)
		if b.used+c.want > b.limit {
			if b.overdrawn {
				return
			}
			b.overdrawn, c.overdraft = true, true
		}
		b.waiting.Remove(oldest)
		c.held += c.want
		b.used += c.want
		close(c.granted)
	}
}
