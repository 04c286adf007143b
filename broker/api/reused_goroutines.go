package api

import (
	"context"
	"sync"
	"sync/atomic"
)

const maxIdleGoroutines = 64

// reusedGoroutines runs each function at once, on a goroutine of its own. It keeps the goroutines for
// later functions, because growing a new goroutine's stack costs a quarter as much as a small append.
type reusedGoroutines struct {
	next    chan func() // the idle goroutines receive from it
	stopped <-chan struct{}
	stop    context.CancelFunc
	idle    atomic.Int32
	running sync.WaitGroup
}

func newReusedGoroutines() *reusedGoroutines {
	ctx, stop := context.WithCancel(context.Background())
	return &reusedGoroutines{next: make(chan func()), stopped: ctx.Done(), stop: stop}
}

func (g *reusedGoroutines) run(f func()) {
	select {
	case g.next <- f:
	default:
		g.running.Go(func() {
			for next := f; next != nil; next = g.awaitNext() {
				next()
			}
		})
	}
}

// awaitNext returns nil if the goroutine must end.
func (g *reusedGoroutines) awaitNext() func() {
	idle := g.idle.Add(1)
	defer g.idle.Add(-1)
	if idle > maxIdleGoroutines {
		return nil
	}
	select {
	case f := <-g.next:
		return f
	case <-g.stopped:
		return nil
	}
}

// close waits for the functions that are running.
func (g *reusedGoroutines) close() {
	g.stop()
	g.running.Wait()
}
