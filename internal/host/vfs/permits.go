package vfs

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// maxPermits is Go's limit of threads, past which a process aborts.
const maxPermits = 10_000

// Permits bounds how many goroutines are in a blocking system call, where each takes a thread.
// The others wait in order, without a thread. A nil *Permits has no limit.
//
// A permit is held for system calls on files only, never while waiting for a socket, a lock or
// another permit, so permits cannot deadlock.
type Permits struct {
	free atomic.Int64 // number of free permits; if negative, minus the number of waiters
	// surplus counts the permits in use that exceed a lowered limit. Release discards that many
	// instead of freeing them.
	surplus atomic.Int64
	granted chan struct{} // permits passed to waiters

	stall *stallReporter // nil: long waits are not reported

	resizing sync.Mutex
	limit    int
}

// stallReporter reports long waits for the permits of one directory, one at a time.
type stallReporter struct {
	after    time.Duration
	report   func(waited time.Duration, over bool)
	reported atomic.Bool
}

func newPermits(limit int, s *stallReporter) *Permits {
	// The channel can have a huge capacity because its elements take no memory. So Release never
	// blocks on it.
	p := &Permits{granted: make(chan struct{}, math.MaxInt32), stall: s}
	p.resize(limit)
	return p
}

// Acquire waits for a permit.
func (p *Permits) Acquire() {
	if p != nil && p.free.Add(-1) < 0 {
		p.wait()
	}
}

func (p *Permits) wait() {
	if p.stall == nil {
		<-p.granted
		return
	}
	began := time.Now()
	timer := time.NewTimer(p.stall.after)
	defer timer.Stop()
	select {
	case <-p.granted:
		return
	case <-timer.C:
	}
	if !p.stall.reported.CompareAndSwap(false, true) {
		<-p.granted
		return
	}
	p.stall.report(p.stall.after, false)
	<-p.granted
	waited := time.Since(began)
	// Report on another goroutine: logging may block, and this goroutine now holds a permit.
	go func() {
		p.stall.report(waited, true)
		p.stall.reported.Store(false)
	}()
}

// tryAcquire takes a permit if one is free.
func (p *Permits) tryAcquire() bool { return p == nil || decrementIfPositive(&p.free) }

// Release returns a permit.
func (p *Permits) Release() {
	if p != nil && !decrementIfPositive(&p.surplus) && p.free.Add(1) <= 0 {
		p.granted <- struct{}{}
	}
}

// resize changes the limit without waiting for permits in use.
func (p *Permits) resize(limit int) {
	p.resizing.Lock()
	defer p.resizing.Unlock()
	limit = min(max(limit, 1), maxPermits)
	for ; p.limit < limit; p.limit++ {
		p.Release()
	}
	for ; p.limit > limit; p.limit-- {
		if !p.tryAcquire() {
			p.surplus.Add(1)
		}
	}
}

// decrementIfPositive subtracts one from n if n is positive, and reports whether it did.
func decrementIfPositive(n *atomic.Int64) bool {
	for {
		now := n.Load()
		if now <= 0 {
			return false
		}
		if n.CompareAndSwap(now, now-1) {
			return true
		}
	}
}
