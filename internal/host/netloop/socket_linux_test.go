package netloop

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"
)

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(max(2, runtime.GOMAXPROCS(0)))
	goleak.VerifyTestMain(m)
}

const waitTimeout = time.Minute

func newGroup(t *testing.T) *Group {
	g, err := New()
	require.NoError(t, err)
	t.Cleanup(g.Close)
	return g
}

// wantLoops overrules the policy for a moment, whatever the machine's load has made it decide.
func wantLoops(g *Group, loops int) {
	g.decide(func(p *policy) { *p = policy{loops: loops, pauses: p.pauses, windowStart: time.Now().Add(time.Hour)} })
}

func connect(t *testing.T) (client *net.TCPConn, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	dialled, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = dialled.Close() })
	require.NoError(t, dialled.SetDeadline(time.Now().Add(waitTimeout)))
	server, err = listener.Accept()
	require.NoError(t, err)
	return dialled.(*net.TCPConn), server
}

// echo is a client's connection, whose other end passes what it reads to a handler and then returns it.
type echo struct {
	*net.TCPConn
	socket *Socket
	ended  chan error
}

// newEcho returns when the socket is parked on the loops.
func newEcho(t *testing.T, g *Group, handle func(s *Socket, request []byte)) *echo {
	client, server := connect(t)
	e := &echo{TCPConn: client, ended: make(chan error, 1)}
	buf := make([]byte, 4096)
	serve := func() {
		for {
			n, err := e.socket.Read(buf)
			if err == ErrEmpty {
				if e.socket.Park() {
					return
				}
				continue
			}
			if err == nil {
				handle(e.socket, buf[:n])
				_, err = e.socket.Write(buf[:n])
			}
			if err == nil && e.socket.Yield() {
				return
			}
			if err != nil {
				_ = e.socket.Close()
				e.ended <- err
				return
			}
		}
	}
	e.socket = g.Wrap(server, serve)
	t.Cleanup(func() { _ = e.socket.Close() })
	for !e.socket.OnLoops() {
		wantLoops(g, 1)
		e.socket.Handled(0)
	}
	serve()
	return e
}

func (e *echo) send(t *testing.T, text string) {
	_, err := e.Write([]byte(text))
	require.NoError(t, err)
}

func (e *echo) expect(t *testing.T, text string) {
	got := make([]byte, len(text))
	_, err := io.ReadFull(e, got)
	require.NoError(t, err)
	require.Equal(t, text, string(got))
}

func nothing(*Socket, []byte) {}

func TestBlockedOwnersHoldUpNoOtherSocket(t *testing.T) {
	g := newGroup(t)
	release := make(chan struct{})
	var all []*echo
	for range 40 {
		all = append(all, newEcho(t, g, func(_ *Socket, request []byte) {
			if string(request) == "hang" {
				<-release
			}
		}))
	}
	hanging, others := all[:20], all[20:]
	for i := range hanging {
		hanging[i].send(t, "hang")
		others[i].send(t, "ping")
	}
	for _, e := range others {
		e.expect(t, "ping")
	}
	assert.EqualValues(t, 1, g.Counts().Pauses, "one takeover frees all")
	assert.Zero(t, g.Counts().Loops)
	close(release)
	for _, e := range hanging {
		e.expect(t, "hang")
	}
}

func TestLoopsPauseBesideADiskThatStallsBriefly(t *testing.T) {
	g := newGroup(t)
	e := newEcho(t, g, func(*Socket, []byte) { _ = unix.Nanosleep(&unix.Timespec{Nsec: 5e6}, nil) })
	for deadline := time.Now().Add(waitTimeout); g.Counts().Pauses == 0; {
		require.True(t, time.Now().Before(deadline))
		e.send(t, "x")
		e.expect(t, "x")
	}
}

// The watcher is left out, since it takes over only after 30 ms or more. A loaded machine can preempt
// the loop in every step, which hides its sleeps, so the test repeats the pass.
func TestALoopPausesInTheMiddleOfAPassThatSleeps(t *testing.T) {
	const sockets, sleep = 64, 2 * time.Millisecond
	var onLoop atomic.Int32
	for deadline := time.Now().Add(waitTimeout); onLoop.Load() == 0 || onLoop.Load() > sockets/2; {
		require.True(t, time.Now().Before(deadline), "the loop has handled %d of %d slow requests", onLoop.Load(), sockets)
		t.Run("pass", func(t *testing.T) {
			g := newGroup(t)
			g.mu.watching = true
			holds, release := make(chan struct{}), make(chan struct{})
			holder := newEcho(t, g, func(*Socket, []byte) { close(holds); <-release })
			var slow []*echo
			for range sockets {
				slow = append(slow, newEcho(t, g, func(s *Socket, _ []byte) {
					if s.OnLoops() {
						onLoop.Add(1)
						_ = unix.Nanosleep(&unix.Timespec{Nsec: int64(sleep)}, nil)
					}
				}))
			}
			onLoop.Store(0)
			holder.send(t, "x") // while it holds the loop, the others become ready for one pass
			<-holds
			for _, e := range slow {
				e.send(t, "x")
			}
			close(release)
			for _, e := range slow {
				e.expect(t, "x")
			}
		})
	}
}

func TestASocketThatAlwaysLeavesSoonRarelyJoins(t *testing.T) {
	g := newGroup(t)
	_, server := connect(t)
	s := g.Wrap(server, func() {})
	defer s.Close()
	// stay reports whether the socket has joined during that many quick requests, after which it leaves.
	stay := func(requests int) bool {
		for range requests {
			wantLoops(g, 1)
			s.Handled(0)
			s.Park()
			s.claim(nil, hasData)
		}
		defer s.Leave()
		return s.OnLoops()
	}
	joins := 0
	for range 200 {
		if stay(joinCredit + 2) {
			joins++
		}
	}
	assert.Less(t, joins, 12)
	require.True(t, stay(longestRest+joinCredit+shortStay), "it returns once its requests suit the loops")
	assert.True(t, stay(joinCredit), "a long stay ends the rests")
}

func TestTheEndOfInputIsSeenBehindTheLastBytes(t *testing.T) {
	g := newGroup(t)
	for range 50 {
		e := newEcho(t, g, nothing)
		e.send(t, "last")
		require.NoError(t, e.CloseWrite())
		e.expect(t, "last")
		require.ErrorIs(t, <-e.ended, io.EOF)
	}
	require.Zero(t, g.Counts().Sockets)
}

func TestAParkedOwnerIsResumedByADeadlineOrAClose(t *testing.T) {
	g := newGroup(t)
	e := newEcho(t, g, nothing)
	require.NoError(t, e.socket.SetReadDeadline(time.Now().Add(time.Millisecond)))
	require.ErrorIs(t, <-e.ended, os.ErrDeadlineExceeded)

	e = newEcho(t, g, nothing)
	require.NoError(t, e.socket.Close())
	require.Error(t, <-e.ended)
	_, err := e.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF, "no duplicate of the descriptor is left")
}

func TestSocketsOutliveTheirGroup(t *testing.T) {
	g, err := New()
	require.NoError(t, err)
	e := newEcho(t, g, func(s *Socket, _ []byte) { s.Handled(0) })
	g.Close()
	for range 4 * joinCredit {
		e.send(t, "ping")
		e.expect(t, "ping")
	}
	require.False(t, e.socket.OnLoops())
}

func TestASocketLeavesAfterTwoSlowRequestsAndReturnsAfterQuickOnes(t *testing.T) {
	g := newGroup(t)
	_, server := connect(t)
	s := g.Wrap(server, func() {})
	defer s.Close()
	wantLoops(g, 1)
	handle := func(requests int, took time.Duration) bool {
		for range requests {
			s.Handled(took)
		}
		return s.OnLoops()
	}
	require.False(t, handle(joinCredit-1, 0))
	require.True(t, handle(joinCredit+1, 0))
	require.True(t, handle(1, SlowRequest))
	require.False(t, handle(1, SlowRequest))
	require.True(t, handle(joinCredit, 0))
	require.False(t, handle(maxRequestsAtOnce+1, 0), "a client that never pauses")
}

// Each stream's bytes come back whole and in order, while sockets move, fill up, and loops come and go.
func TestNoByteIsLostWhileSocketsMove(t *testing.T) {
	g := newGroup(t)
	var streams, moving sync.WaitGroup
	var all []*echo
	for seed := range uint64(3 * crowdedPass) {
		e := newEcho(t, g, func(s *Socket, _ []byte) {
			for range 3 {
				s.Handled(0)
			}
		})
		all = append(all, e)
		rnd := rand.New(rand.NewPCG(seed, 1))
		streams.Go(func() {
			for range 100 {
				sent := bytes.Repeat([]byte{byte(rnd.Uint32()), byte(rnd.Uint32()), 0}, 1<<rnd.IntN(16))
				var writing sync.WaitGroup
				writing.Go(func() { _, _ = e.Write(sent) })
				got := make([]byte, len(sent))
				_, err := io.ReadFull(e, got)
				writing.Wait()
				if !assert.NoError(t, err) || !assert.True(t, bytes.Equal(sent, got)) {
					return
				}
			}
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	moving.Go(func() {
		for rnd := rand.New(rand.NewPCG(9, 1)); ctx.Err() == nil; time.Sleep(200 * time.Microsecond) {
			wantLoops(g, rnd.IntN(4))
			all[rnd.IntN(len(all))].socket.Leave()
		}
	})
	streams.Wait()
	stop()
	moving.Wait()
}

func TestACoroutineReadsInSequenceAndKeepsItsDeadline(t *testing.T) {
	g := newGroup(t)
	client, server := connect(t)
	var echoing sync.WaitGroup
	echoing.Go(func() { _, _ = io.Copy(client, struct{ io.Reader }{client}) })
	defer echoing.Wait()
	g.Run(t.Context(), func(ctx context.Context) {
		c := CoroutineOf(ctx)
		conn := c.Attach(server)
		defer conn.Close()
		onLoops := 0
		for i := range byte(200) {
			wantLoops(g, 1)
			_, _ = conn.Write([]byte{i, i})
			got := make([]byte, 2)
			_, err := io.ReadFull(conn, got)
			assert.NoError(t, err)
			assert.Equal(t, []byte{i, i}, got)
			if c.Handled(0); c.socket.OnLoops() {
				onLoops++
			}
		}
		assert.Positive(t, onLoops)
		assert.NoError(t, conn.SetDeadline(time.Now().Add(time.Millisecond)))
		_, err := conn.Read(make([]byte, 1))
		assert.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}
