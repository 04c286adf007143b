package heavyclients

import (
	"cmp"
	"sync"
	"time"
)

// group is the clients of one neighbour. Their connections stay open until the group ends.
type group struct {
	*comparison
	over    chan struct{}
	running sync.WaitGroup
	undo    func() // if set, it is called at the end

	mu      sync.Mutex
	conns   []*conn
	ended   bool
	problem string
}

// dial returns a connection that the end of the group closes.
func (g *group) dial(addr string) (*conn, error) {
	c, err := g.run.dialAt(addr)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns = append(g.conns, c)
	if g.ended {
		c.abort()
	}
	return c, nil
}

// start runs n clients, each on its own connection, and does not wait for them.
func (g *group) start(what string, n int, addr string, client func(i int, c *conn) error) {
	for i := range n {
		g.running.Go(func() {
			c, err := g.dial(addr)
			if err == nil {
				err = client(i, c)
			}
			if err != nil {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.problem = cmp.Or(g.problem, what+": "+err.Error())
			}
		})
	}
}

// pause reports whether the group goes on after the given time.
func (g *group) pause(d time.Duration) bool {
	select {
	case <-g.over:
		return false
	case <-time.After(d):
		return true
	}
}

func (g *group) firstProblem() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.problem
}

func (g *group) end() {
	close(g.over)
	g.mu.Lock()
	g.ended = true
	for _, c := range g.conns {
		c.abort()
	}
	g.mu.Unlock()
	g.running.Wait()
	if g.undo != nil {
		g.undo()
	}
}
