package memory

import (
	"sync/atomic"
	"time"
)

// Lease is bytes of a pool whose holder may have to wait for a disk or another broker.
type Lease struct {
	pool  *Pool
	bytes atomic.Int64
}

// Lease is like Acquire. It returns nil if cancel is closed first.
func (p *Pool) Lease(n int64, cancel <-chan struct{}) *Lease {
	if !p.Acquire(n, cancel) {
		return nil
	}
	return p.leaseOf(n)
}

// LeaseNow is like Add.
func (p *Pool) LeaseNow(n int64) *Lease {
	p.Add(n)
	return p.leaseOf(n)
}

func (p *Pool) leaseOf(n int64) *Lease {
	l := &Lease{pool: p}
	l.bytes.Store(n)
	return l
}

// Shrink gives back all but n bytes.
func (l *Lease) Shrink(n int64) {
	for held := l.bytes.Load(); held > n; held = l.bytes.Load() {
		if l.bytes.CompareAndSwap(held, n) {
			l.pool.Release(held - n)
			return
		}
	}
}

// Release gives back all bytes. It may be called again.
func (l *Lease) Release() { l.Shrink(0) }

// stallTimeout is far longer than a working disk or link takes for one lease's bytes.
const stallTimeout = 2 * time.Second

// ReleaseIfStalled is called before the holder waits for a disk or a socket, and stop after it. A
// holder that hangs no longer counts, so that one failing disk or broker does not stop the users of
// all others.
func (l *Lease) ReleaseIfStalled() (stop func()) {
	timer := time.AfterFunc(stallTimeout, l.Release)
	return func() { timer.Stop() }
}
