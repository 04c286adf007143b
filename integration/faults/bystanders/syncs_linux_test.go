package bystanders

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/exp/trace"

	"barnabas/integration/cluster"
)

// serialSyncs is the most syncs that one goroutine has waited for, one after the other.
type serialSyncs struct {
	fetcher int // a replica fetcher, in all its rounds
	request int // the handler of one request
}

// goroutine is what a syncCounter knows of one goroutine.
type goroutine struct {
	syncs     []trace.Time // when each sync began that it has waited for
	blockedAt trace.Time   // 0 unless it waits for a lock or for other goroutines

	isFetcher, isConnection bool
}

// syncCounter follows an execution trace. A goroutine waits for its own syncs. If it blocks on a lock or
// a WaitGroup, it also waits for those that the goroutine which wakes it has waited for meanwhile.
type syncCounter struct {
	goroutines map[trace.GoID]*goroutine
	most       serialSyncs
	sawFetcher bool
}

func (c *syncCounter) goroutine(id trace.GoID) *goroutine {
	if c.goroutines[id] == nil {
		c.goroutines[id] = new(goroutine)
	}
	return c.goroutines[id]
}

func (c *syncCounter) observe(e trace.Event) {
	change := e.StateTransition()
	if change.Resource.Kind != trace.ResourceGoroutine {
		return
	}
	g := c.goroutine(change.Resource.Goroutine())
	switch from, to := change.Goroutine(); {
	case from == trace.GoRunning && to == trace.GoSyscall:
		switch c.enter(g, change.Stack) {
		case "syscall.Fsync", "syscall.Fdatasync":
			g.syncs = append(g.syncs, e.Time())
		case "syscall.read":
			if g.isConnection {
				g.syncs = nil // the next request begins; files are read with pread
			}
		}
	case from == trace.GoRunning && to == trace.GoWaiting && strings.HasPrefix(change.Reason, "sync"):
		c.enter(g, change.Stack)
		g.blockedAt = e.Time()
	case from == trace.GoWaiting && to == trace.GoRunnable && g.blockedAt != 0:
		for _, at := range c.goroutine(e.Goroutine()).syncs {
			if at > g.blockedAt {
				g.syncs = append(g.syncs, at)
			}
		}
		g.blockedAt = 0
	}
	if g.isFetcher {
		c.most.fetcher = max(c.most.fetcher, len(g.syncs))
	}
	if g.isConnection {
		c.most.request = max(c.most.request, len(g.syncs))
	}
}

// enter learns a goroutine's job from its stack, and returns the innermost function.
func (c *syncCounter) enter(g *goroutine, stack trace.Stack) (innermost string) {
	for frame := range stack.Frames() {
		if innermost == "" {
			innermost = frame.Func
		}
		g.isFetcher = g.isFetcher || strings.HasSuffix(frame.Func, "/broker/fetcher.(*loop).run")
		g.isConnection = g.isConnection || strings.HasSuffix(frame.Func, "/broker/netserver.(*conn).serve")
	}
	c.sawFetcher = c.sawFetcher || g.isFetcher
	return innermost
}

// traceSyncs begins to count the syncs of the broker that serves its profiles at addr. The function
// that it returns ends the count.
func traceSyncs(t *testing.T, addr string) (end func() *syncCounter) {
	ctx, cancel := context.WithCancel(t.Context())
	var resp *http.Response
	cluster.Eventually(t, patience, func() error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/debug/pprof/trace?seconds=3600", nil)
		require.NoError(t, err)
		resp, err = http.DefaultClient.Do(req)
		return err
	})
	require.Equal(t, http.StatusOK, resp.StatusCode)

	counter := &syncCounter{goroutines: map[trace.GoID]*goroutine{}}
	var endedAt atomic.Pointer[time.Time]
	result := make(chan error, 1)
	go func() {
		defer resp.Body.Close()
		defer cancel()
		events, err := trace.NewReader(resp.Body)
		for err == nil {
			var e trace.Event
			switch e, err = events.ReadEvent(); {
			case err != nil:
			case e.Kind() == trace.EventStateTransition:
				counter.observe(e)
			case e.Kind() == trace.EventSync:
				// The trace comes in parts of about a second, each after an event with its time.
				if clock, at := e.Sync().ClockSnapshot, endedAt.Load(); clock != nil && at != nil && clock.Wall.After(*at) {
					result <- nil
					return
				}
			}
		}
		result <- err
	}()
	return func() *syncCounter {
		endedAt.Store(new(time.Now()))
		require.NoError(t, <-result, "reading the execution trace")
		return counter
	}
}
