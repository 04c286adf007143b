package netserver

import (
	"encoding/binary"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/wire"
)

// held returns the bytes currently charged to the budget.
func (b *memoryBudget) held() int64 { return b.used.Load() }

func waitInBackground(b *memoryBudget, c *memoryClaim, n int64, giveUp chan struct{}) chan error {
	result := make(chan error, 1)
	go func() { result <- b.wait(c, n, giveUp) }()
	return result
}

func (b *memoryBudget) queued() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting.Len()
}

func TestBudgetGrantsWaitingClaimsInOrder(t *testing.T) {
	b := newBudget(100)
	var a, over, c, d memoryClaim
	require.True(t, b.take(&a, 90))
	require.False(t, b.take(&over, 20))
	require.NoError(t, b.wait(&over, 20, nil), "the first to wait goes beyond the limit")
	require.True(t, over.overdraft.Load())
	second := waitInBackground(b, &c, 15, nil)
	eventually(t, "second waits", func() bool { return b.queued() == 1 })
	third := waitInBackground(b, &d, 1, nil)
	eventually(t, "third waits", func() bool { return b.queued() == 2 })
	require.True(t, b.take(&over, 1000), "the one with the overdraft never waits again")
	b.release(&a)
	b.release(&over)
	require.NoError(t, <-second)
	require.NoError(t, <-third)
	require.EqualValues(t, 16, b.held())
	b.release(&c)
	b.release(&d)
	require.Zero(t, b.held())
}

func TestBudgetForgetsCancelledClaims(t *testing.T) {
	b := newBudget(10)
	var a, over, c, d memoryClaim
	require.True(t, b.take(&a, 10))
	require.NoError(t, b.wait(&over, 1, nil))
	giveUp := make(chan struct{})
	quitter := waitInBackground(b, &c, 8, giveUp)
	eventually(t, "it waits", func() bool { return b.queued() == 1 })
	behind := waitInBackground(b, &d, 2, nil)
	eventually(t, "another waits behind it", func() bool { return b.queued() == 2 })
	close(giveUp)
	require.ErrorIs(t, <-quitter, errGivenUp)
	b.release(&over)
	require.NoError(t, <-behind)
	b.release(&a)
	b.release(&d)
	b.release(&c)
	require.Zero(t, b.held())
}

func TestReadingPausesWhileMemoryIsShort(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 10_000
	held := make(chan *wire.Request, 10)
	s := start(t, cfg, handler{handle: func(r *wire.Request) { held <- r }})
	var clients []*client
	for i := range 4 {
		c := dial(t, s)
		c.send(append([]byte{byte(i)}, make([]byte, 5_999)...))
		clients = append(clients, c)
		if i < 2 { // the first fits the budget, and the second may exceed it
			eventually(t, "it is read", func() bool { return len(held) == i+1 })
		}
	}
	first, second := <-held, <-held
	eventually(t, "two wait", func() bool { return s.memory.queued() == 2 })
	require.Empty(t, held)
	require.EqualValues(t, 12_000, s.memory.held())
	for _, r := range []*wire.Request{first, second, nil, nil} {
		if r == nil {
			r = <-held
		}
		from := r.Frame[0]
		echo(r)
		require.Len(t, clients[from].receive(), 6_000)
	}
	eventually(t, "all is given back", func() bool { return s.memory.held() == 0 })
}

func TestOneSmallRequestOnAnInterBrokerListenerWaitsForNoMemory(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes, cfg.Protected = 1, []string{"TEST"}
	held := make(chan *wire.Request, 10)
	s := start(t, cfg, handler{handle: func(r *wire.Request) { held <- r }})
	dial(t, s).send(make([]byte, 2*largestBuffer))
	overdraft := <-held
	dial(t, s).send(make([]byte, largestBuffer+1))
	eventually(t, "a large request waits", func() bool { return s.memory.queued() == 1 })

	prober := dial(t, s)
	for _, size := range []int{20, largestBuffer, 20} {
		prober.send(make([]byte, size))
		echo(<-held)
		require.Len(t, prober.receive(), size)
	}
	prober.send([]byte("first"))
	prober.send([]byte("second"))
	first := <-held
	eventually(t, "a connection's second request waits", func() bool { return s.memory.queued() == 2 })

	echo(first)
	echo(overdraft)
	echo(<-held)
	echo(<-held)
	eventually(t, "all is given back", func() bool { return s.memory.held() == 0 })
}

func TestManyHalfReadFramesDoNotBlockEachOther(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 300_000
	s := start(t, cfg, handler{handle: func(r *wire.Request) { r.Reply(framed(nil)) }})
	const each = 1_000_000 // each request is larger than the whole budget
	var clients []*client
	for range 6 {
		c := dial(t, s)
		_, err := c.Write(binary.BigEndian.AppendUint32(nil, each))
		require.NoError(t, err)
		clients = append(clients, c)
	}
	for _, c := range clients {
		go func() { _, _ = c.Write(make([]byte, each)) }()
	}
	for _, c := range clients {
		require.Empty(t, c.receive())
	}
	eventually(t, "all is given back", func() bool { return s.memory.held() == 0 })
}

func TestStalledSendersAreClosedWhenMemoryIsShort(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 2 * initialFrameBuffer
	s := start(t, cfg, handler{})
	var stalled []*client
	for range 3 { // two frames fill the budget, and the third may exceed it
		c := dial(t, s)
		_, err := c.Write(append(binary.BigEndian.AppendUint32(nil, 10*initialFrameBuffer), 'x'))
		require.NoError(t, err)
		stalled = append(stalled, c)
	}
	eventually(t, "memory is gone", func() bool { return s.memory.held() == 3*initialFrameBuffer })
	waiting := dial(t, s)
	waiting.send([]byte("my turn?"))
	eventually(t, "one waits", s.memory.hasWaiters)
	s.closeStalled(time.Now().Add(stallAfter / 2))
	require.Equal(t, 4, s.Connections(), "not yet")
	s.closeStalled(time.Now().Add(stallAfter + time.Second))
	require.Equal(t, "my turn?", string(waiting.receive()))
	for _, c := range stalled {
		c.requireClosed()
	}
}

func TestAFrameThatStallsAfterAFastStartClosesTheConnection(t *testing.T) {
	const size = 32 << 20
	cfg := testConfig()
	cfg.MaxRequestBytes = size
	s := start(t, cfg, handler{})
	c := dial(t, s)
	_, err := c.Write(append(binary.BigEndian.AppendUint32(nil, size), make([]byte, size-1)...))
	require.NoError(t, err)
	eventually(t, "it is closed", func() bool {
		s.closeStalled(time.Now().Add(stallAfter + time.Second))
		return s.Connections() == 0
	})
}

// A waiting request must be able to free its frame. Otherwise Produce requests that wait for
// followers could hold all memory and block the followers' fetches.
func TestARequestThatWaitsCanGiveItsMemoryBack(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 10_000
	parked := make(chan *wire.Request, 10)
	s := start(t, cfg, handler{handle: func(r *wire.Request) {
		if len(r.Frame) < 100 {
			echo(r)
			return
		}
		r.FreeFrame()
		r.FreeFrame()
		parked <- r
	}})
	producer, follower := dial(t, s), dial(t, s)
	for range cap(parked) {
		producer.send(make([]byte, 9_000))
	}
	eventually(t, "all are handled", func() bool { return len(parked) == cap(parked) })
	require.Zero(t, s.memory.held())
	follower.send([]byte("fetch"))
	require.Equal(t, "fetch", string(follower.receive()))
	for range cap(parked) {
		r := <-parked
		r.Reply(framed([]byte("acked")))
		r.FreeFrame()
		require.Equal(t, "acked", string(producer.receive()))
	}
	require.Zero(t, s.memory.held())
}

func TestConcurrentClaimsKeepTheLimitAndAreAllGranted(t *testing.T) {
	const limit, half = 100, 30
	b := newBudget(limit)
	var frames sync.WaitGroup
	for range 8 {
		frames.Go(func() {
			for range 2000 {
				var c memoryClaim
				for range 2 {
					if !b.take(&c, half) && b.wait(&c, half, nil) != nil || b.held() > limit+2*half {
						t.Errorf("a claim failed, or %d bytes are held", b.held())
					}
					runtime.Gosched()
				}
				b.release(&c)
			}
		})
	}
	frames.Wait()
	require.Zero(t, b.held())
	require.False(t, b.hasWaiters())
}
