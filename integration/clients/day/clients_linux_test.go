package day

import (
	"context"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

// clients is a set of clients in this process that stop together, at the latest with the test.
type clients struct {
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup
	producing sync.RWMutex // held for reading by each producer while it writes
}

func newClients(t *testing.T) *clients {
	c := new(clients)
	c.ctx, c.cancel = context.WithCancel(t.Context())
	t.Cleanup(c.stop)
	return c
}

func (c *clients) stop() {
	c.cancel()
	c.running.Wait()
}

// repeat calls step in the background, with pauses, until the clients stop. Then it calls end.
func (c *clients) repeat(step, end func()) {
	c.running.Go(func() {
		defer end()
		for ; c.ctx.Err() == nil; time.Sleep(*paceFlag) {
			step()
		}
	})
}

// produce is like repeat, but does not write while the clients are paused.
func (c *clients) produce(write, end func()) {
	c.repeat(func() {
		c.producing.RLock()
		defer c.producing.RUnlock()
		write()
	}, end)
}

// whileClientsPause calls f while the producers and all containers but the servers are suspended.
func (d *day) whileClientsPause(f func()) {
	d.clients.producing.Lock()
	defer d.clients.producing.Unlock()
	for _, c := range d.containers {
		if !slices.Contains(d.servers(), c) {
			c.signal(syscall.SIGSTOP)
			defer c.signal(syscall.SIGCONT)
		}
	}
	f()
}
