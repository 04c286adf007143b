package netserver

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

func (m *requestMemory) held() int64 { return m.read().Used }
func (m *requestMemory) queued() int { return m.read().Waiting }

// frameOfKind returns a request of the given size that begins with an API key.
func frameOfKind(key kmsg.Key, size int) []byte {
	frame := make([]byte, size)
	binary.BigEndian.PutUint16(frame, uint16(key))
	return frame
}

func acknowledge(r *wire.Request) { r.Reply(framed(nil)) }

// beginFrame sends the start of a produce request.
func (c *client) beginFrame(size, sent int) {
	_, err := c.Write(startOfFrame(size, sent))
	require.NoError(c.t, err)
}

// startOfFrame returns the length of a produce request, and its first bytes.
func startOfFrame(size, sent int) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(size)), make([]byte, sent)...)
}

func TestOnlySlowSendersWaitBehindSlowSenders(t *testing.T) {
	const size, sent = 1_000_000, 60_000 // larger than the shared memory
	cfg := testConfig()
	cfg.QueuedMaxBytes = 1 << 20
	s := start(t, cfg, wire.KafkaOrder{Handler: handler{handle: acknowledge}})
	var slow []*client
	for range 12 {
		c := dial(t, s)
		c.beginFrame(size, sent)
		slow = append(slow, c)
	}
	eventually(t, "slow senders wait", func() bool { return s.memory.queued() == len(slow)-1 })

	for name, frame := range map[string][]byte{
		"a heartbeat":               frameOfKind(kmsg.Heartbeat, 50),
		"a small produce request":   frameOfKind(kmsg.Produce, maxSmallFrame),
		"a larger produce request":  frameOfKind(kmsg.Produce, 500_000),
		"a follower's full fetch":   frameOfKind(kmsg.Fetch, 300_000),
		"the controller's metadata": frameOfKind(kmsg.UpdateMetadata, 3<<20),
	} {
		c := dial(t, s)
		c.send(frame)
		require.Empty(t, c.receive(), name)
	}
	require.True(t, s.memory.hasWaiters())

	var senders sync.WaitGroup
	for _, c := range slow {
		senders.Go(func() { _, _ = c.Write(make([]byte, size-sent)) })
	}
	for _, c := range slow {
		require.Empty(t, c.receive())
	}
	senders.Wait()
	eventually(t, "all is given back", func() bool { return s.memory.held() == 0 })
}

// pipedReader is a connection in virtual time, whose frames are read and freed at once.
type pipedReader struct {
	conn   *conn
	client net.Conn
	frames atomic.Int32
}

func newPipedReader(t *testing.T, s *Server) *pipedReader {
	near, far := net.Pipe()
	c := newConn(s, near, netip.Addr{}, Listener{})
	t.Cleanup(func() { c.kill(nil) })
	p := &pipedReader{conn: c, client: far}
	go func() {
		for {
			x, err := c.in.next()
			if err != nil {
				return
			}
			x.freeFrame()
			p.frames.Add(1)
		}
	}()
	return p
}

// send returns when the server has read all that it will, and reports whether that completed a frame.
func (p *pipedReader) send(bytes []byte) bool {
	before := p.frames.Load()
	go func() { _, _ = p.client.Write(bytes) }() // it fails only at the end of the test
	synctest.Wait()
	return p.frames.Load() > before
}

// inATenthOfAContainer returns a server with a tenth of the memory of an idle broker in 512 MiB, which has
// borrowed all that it may.
func inATenthOfAContainer() *Server {
	s := unstarted(Config{MaxRequestBytes: 1 << 30, QueuedMaxBytes: 92 << 20 / 10})
	s.memory.borrow(s.memory.spare(460<<20/10, 30<<20/10), s.memory.limit)
	return s
}

func TestRequestsBorrowOnlyMemoryThatIsUnused(t *testing.T) {
	const limit, softLimit = 160, 800
	m := newRequestMemory(limit)
	for _, step := range []struct {
		why                         string
		softLimit, live, used, want int64
	}{
		{why: "no memory limit", softLimit: math.MaxInt64, live: 5000, want: 2 * limit},
		{why: "a full broker", softLimit: softLimit, live: 500, want: 110},
		{why: "up to half of the soft limit", softLimit: softLimit, live: 200, want: 200},
		{why: "the requests are part of the live heap", softLimit: softLimit, live: 250, used: 150, want: 300},
		{why: "what is in use is not taken back", softLimit: softLimit, live: 700, used: 280, want: 300},
		{why: "afterwards it is", softLimit: softLimit, live: 420, used: 10, want: 110},
	} {
		m.shared.used.Store(step.used)
		m.borrow(m.spare(step.softLimit, step.live), limit)
		require.Equal(t, step.want, m.shared.bound.Load(), step.why)
	}
}

func TestALimitThatIsNotSetGrowsByTheBytesOfStoppedSenders(t *testing.T) {
	const limit, sent = 1 << 20, 8 * largestPiece
	for mayGrow, want := range map[bool][2]int64{
		false: {limit / 16 * 11, limit / 16 * 11},
		true:  {limit / 4 * 5, limit/4*5 + sent},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := unstarted(Config{MaxRequestBytes: limit, QueuedMaxBytes: limit, QueuedMayGrow: mayGrow})
			s.responses = newResponseMemory(limit)
			sender := newPipedReader(t, s)
			s.conns.open = map[*conn]struct{}{sender.conn: {}}
			sender.send(startOfFrame(sent+1, sent))
			watch := memoryWatch{server: s}
			defer watch.reportSockets(0)
			watch.tick(time.Now())
			require.Equal(t, want[0], s.memory.shared.bound.Load(), "the sender has only paused")
			time.Sleep(memoryCheckInterval)
			watch.tick(time.Now())
			require.Equal(t, want[1], s.memory.shared.bound.Load())
		})
	}
}

// The sizes are a tenth of the real ones. No time passes, so no request can have waited for a stopped
// sender to be disconnected.
func TestStoppedSendersDoNotDelayAWorkingOne(t *testing.T) {
	const usual, huge = 100_000, 6_000_000
	for name, row := range map[string]struct {
		senders, size, sent int
		wereQuick           bool
		// The largest frames that pass, on a new connection and on one that has been quick.
		fromNew, fromQuick int
	}{
		"after the length":                 {senders: 1000, size: usual, fromNew: huge, fromQuick: huge},
		"after one byte":                   {senders: 500, size: usual, sent: 1, fromNew: huge, fromQuick: huge},
		"after one byte of a huge request": {senders: 100, size: huge, sent: 1, fromNew: huge, fromQuick: huge},
		"quick ones after one byte":        {senders: 300, size: usual, sent: 1, wereQuick: true, fromNew: 10 * usual, fromQuick: 10 * usual},
		"in the middle of huge requests":   {senders: 2, size: huge, sent: huge / 2, fromNew: 10 * usual, fromQuick: 10 * usual},
		"at 99 % of huge requests":         {senders: 6, size: huge, sent: huge / 100 * 99, fromNew: 10 * usual, fromQuick: 10 * usual},
		"at 99 %":                          {senders: 170, size: usual, sent: usual / 100 * 99, fromNew: usual, fromQuick: usual},
		"quick ones at 99 %":               {senders: 170, size: usual, sent: usual / 100 * 99, wereQuick: true, fromNew: usual, fromQuick: usual},
		"more than fit":                    {senders: 300, size: usual, sent: usual / 100 * 99, fromNew: usual / 10 * 8, fromQuick: usual},
		"more quick ones than fit":         {senders: 300, size: usual, sent: usual / 100 * 99, wereQuick: true, fromNew: usual / 10 * 8, fromQuick: usual / 10 * 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := inATenthOfAContainer()
				quick := newPipedReader(t, s)
				require.True(t, quick.send(startOfFrame(row.fromQuick, row.fromQuick)))
				var stopped []*pipedReader
				whole := startOfFrame(row.size, row.size)
				for range row.senders {
					p := newPipedReader(t, s)
					if row.wereQuick {
						require.True(t, p.send(whole))
					}
					stopped = append(stopped, p)
				}
				for _, p := range stopped {
					require.False(t, p.send(whole[:4+row.sent]))
				}
				require.LessOrEqual(t, s.memory.held(), s.memory.read().Bound+int64(2*row.size))

				require.True(t, newPipedReader(t, s).send(startOfFrame(row.fromNew, row.fromNew)), "a new connection")
				require.True(t, quick.send(startOfFrame(row.fromQuick, row.fromQuick)), "a connection that has been quick")
			})
		})
	}
}

func TestTricklingSendersDoNotDelayAWorkingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, step = 100_000, 10_000
		s := inATenthOfAContainer()
		var trickling []*pipedReader
		for range 150 {
			p := newPipedReader(t, s)
			p.send(startOfFrame(size, 0))
			trickling = append(trickling, p)
		}
		for sent := step; sent <= size; sent += step {
			time.Sleep(time.Second)
			for _, p := range trickling {
				require.Equal(t, sent == size, p.send(make([]byte, step)))
			}
			require.True(t, newPipedReader(t, s).send(startOfFrame(size, size)), "after %d bytes", sent)
		}
		require.Zero(t, s.memory.held())
	})
}

func TestAWaitingFrameGoesOnWhenSharedMemoryIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, size = 4 << 20, 1 << 20
		s := unstarted(Config{MaxRequestBytes: 1 << 30, QueuedMaxBytes: limit})
		require.False(t, newPipedReader(t, s).send(startOfFrame(2*limit, kindBytes)), "it stops, and holds the reserve")
		require.True(t, s.memory.shared.take(piece{bytes: s.memory.ownShared()}))
		waiting := newPipedReader(t, s)
		require.False(t, waiting.send(startOfFrame(size, size)))

		s.memory.shared.Release(s.memory.ownShared())
		synctest.Wait()
		require.EqualValues(t, 1, waiting.frames.Load())
		require.EqualValues(t, 2*limit, s.memory.held())
	})
}

func TestLanes(t *testing.T) {
	m := newRequestMemory(64 << 20)
	require.Equal(t, replicationLane, m.laneOf(50<<20, true, false))
	require.Equal(t, smallLane, m.laneOf(maxSmallFrame, false, false))
	require.Equal(t, quickLane, m.laneOf(1<<20, false, true))
	require.Equal(t, slowLane, m.laneOf(1<<20, false, false))
	require.Equal(t, slowLane, m.laneOf(50<<20, false, true), "it would take the reserve many times over")
}

func TestAConnectionsOnlyTinyRequestWaitsForNoMemory(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 1
	held := make(chan *wire.Request, 10)
	s := start(t, cfg, handler{handle: func(r *wire.Request) { held <- r }})
	dial(t, s).send(make([]byte, 2*largestBuffer))
	large := <-held
	dial(t, s).send(make([]byte, largestBuffer+1))
	eventually(t, "a second waits", func() bool { return s.memory.queued() == 1 })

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

	for _, r := range []*wire.Request{large, first} {
		echo(r)
	}
	echo(<-held)
	echo(<-held)
	eventually(t, "all is given back", func() bool { return s.memory.held() == 0 })
}

func TestOnlySendersThatHaveStoppedAreClosedWhenMemoryIsShort(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 1
	cfg.IdleTimeout = time.Hour
	s := start(t, cfg, handler{handle: acknowledge})
	stopped := dial(t, s)
	stopped.beginFrame(1<<20, kindBytes)
	eventually(t, "it has the memory", func() bool { return s.memory.held() == 1<<20 })
	waiting := dial(t, s)
	waiting.send(make([]byte, maxSmallFrame+1))
	eventually(t, "another waits", s.memory.hasWaiters)

	s.closeStalled(time.Now().Add(stallAfter / 2))
	require.Equal(t, 2, s.Connections(), "not yet")
	// Only that sender's progress is dated back. With a later clock, the other one would look
	// stalled too as soon as it gets the memory.
	conns := s.openConns()
	sender := conns[slices.IndexFunc(conns, func(c *conn) bool { return c.wire.Remote.String() == stopped.LocalAddr().String() })]
	eventually(t, "its frame is being read", func() bool { return sender.in.progressAt.Load() != 0 })
	sender.in.progressAt.Add(-int64(2 * stallAfter))
	s.closeStalled(time.Now())
	stopped.requireClosed()
	require.Empty(t, waiting.receive())
}

func TestAWaitForMemoryIsNotIdleTime(t *testing.T) {
	cfg := testConfig()
	cfg.QueuedMaxBytes = 1
	cfg.IdleTimeout = time.Hour
	s := start(t, cfg, handler{handle: acknowledge})
	s.memory.reserves[slowLane].Add(1)
	waiting := dial(t, s)
	waiting.send(make([]byte, maxSmallFrame+1))
	eventually(t, "it waits", s.memory.hasWaiters)
	s.closeIdle(time.Now().Add(2 * cfg.IdleTimeout))
	s.memory.reserves[slowLane].Release(1)
	require.Empty(t, waiting.receive())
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

func TestAFrameThatStallsAfterAFastStartIsKeptWhileNoOtherWaits(t *testing.T) {
	const size = 32 << 20
	cfg := testConfig()
	cfg.MaxRequestBytes = size
	s := start(t, cfg, handler{})
	c := dial(t, s)
	_, err := c.Write(append(binary.BigEndian.AppendUint32(nil, size), make([]byte, size-1)...))
	require.NoError(t, err)
	eventually(t, "it counts as stalled", func() bool {
		return len(s.openConns()) == 1 && s.openConns()[0].in.stalled(time.Now().Add(stallAfter+time.Second))
	})
	s.closeStalled(time.Now().Add(stallAfter + time.Second))
	_, err = c.Write([]byte{0})
	require.NoError(t, err)
	require.Len(t, c.receive(), size, "no request waited for its memory")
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

// pacedSender is a client in virtual time.
type pacedSender struct {
	key    kmsg.Key
	sizes  []int
	rate   int  // bytes per second
	gaveUp bool // it disconnects within its last frame
}

func randomSender(random *rand.Rand, limit int) pacedSender {
	p := pacedSender{
		key:    []kmsg.Key{kmsg.Produce, kmsg.Produce, kmsg.JoinGroup, kmsg.Fetch}[random.IntN(4)],
		rate:   []int{2_000, 100_000, 1 << 30}[random.IntN(3)],
		gaveUp: random.IntN(6) == 0,
	}
	for range 1 + random.IntN(4) {
		most := []int{largestBuffer, maxSmallFrame, limit / 8, 2 * limit}[random.IntN(4)]
		p.sizes = append(p.sizes, kindBytes+random.IntN(most))
	}
	return p
}

func (p pacedSender) send(to net.Conn) {
	defer to.Close()
	for i, size := range p.sizes {
		stream := append(binary.BigEndian.AppendUint32(nil, uint32(size)), frameOfKind(p.key, size)...)
		if p.gaveUp && i == len(p.sizes)-1 {
			stream = stream[:len(stream)/2]
		}
		for len(stream) > 0 {
			n := min(len(stream), 16<<10)
			time.Sleep(time.Duration(n) * time.Second / time.Duration(p.rate))
			_, _ = to.Write(stream[:n]) // the reader's count of frames shows a failure
			stream = stream[n:]
		}
	}
}

// Senders of every size and speed share far too little memory. synctest fails the test if all of them
// are blocked. A produce request keeps its frame until a follower's fetch was read, as one that waits
// for the verification of its transaction does.
func TestWaitingForRequestMemoryCannotDeadlock(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runSenders(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runSenders(t *testing.T, random *rand.Rand) {
	limit := 64 << 10 << random.IntN(4)
	largest := max(2*limit, maxSmallFrame) + kindBytes
	s := unstarted(Config{MaxRequestBytes: 1 << 30, QueuedMaxBytes: int64(limit)})
	s.handler = wire.KafkaOrder{}
	// Each of the four reserves may be exceeded by one frame.
	most := int64(limit + 4*largest)

	var serve func(p pacedSender)
	serve = func(p pacedSender) {
		near, far := net.Pipe()
		defer near.Close()
		go p.send(far)
		c := newConn(s, near, netip.Addr{}, Listener{})
		for i, size := range p.sizes {
			x, err := c.in.next()
			if p.gaveUp && i == len(p.sizes)-1 {
				assert.ErrorIs(t, err, io.EOF)
				return
			}
			if !assert.NoError(t, err) {
				return
			}
			assert.Len(t, x.Frame, size)
			assert.LessOrEqual(t, s.memory.held(), most)
			if p.key == kmsg.Produce {
				serve(pacedSender{key: kmsg.Fetch, sizes: []int{2 * largestBuffer}, rate: 1 << 30})
			}
			x.freeFrame()
		}
	}
	var senders sync.WaitGroup
	for range 5 + random.IntN(25) {
		p := randomSender(random, limit)
		senders.Go(func() { serve(p) })
	}
	senders.Wait()
	require.Zero(t, s.memory.held())
	require.False(t, s.memory.hasWaiters())
}
