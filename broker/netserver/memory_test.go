package netserver

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
	"barnabas/internal/protocol/wire"
)

// startWithLargeResponses serves "large" with more bytes than the pool of responses and the sockets hold.
func startWithLargeResponses(t *testing.T, size int) (s *Server, built *atomic.Int32) {
	built = new(atomic.Int32)
	s = start(t, testConfig(), handler{handle: func(r *wire.Request) {
		switch {
		case string(r.Frame) != "large":
			echo(r)
		case r.Conn.Memory.ReserveForResponse(int64(size)):
			built.Add(1)
			r.Reply(framed(make([]byte, size)))
		default:
			r.NoReply()
		}
	}})
	s.responses.common.SetBound(1 << 20)
	return s, built
}

func askForLarge(t *testing.T, s *Server) *client {
	c := dial(t, s)
	require.NoError(t, c.Conn.(*net.TCPConn).SetReadBuffer(256<<10))
	c.send([]byte("large"))
	return c
}

func TestLargeResponsesAreBuiltOnlyWhenThereIsMemory(t *testing.T) {
	const size = 16 << 20
	s, built := startWithLargeResponses(t, size)
	first := askForLarge(t, s)
	eventually(t, "the first is built", func() bool { return built.Load() == 1 })
	second := askForLarge(t, s)
	eventually(t, "the second waits", s.responses.hasWaiters)

	light := dial(t, s)
	light.send([]byte("small"))
	require.Equal(t, "small", string(light.receive()))
	require.EqualValues(t, 1, built.Load())

	require.Len(t, first.receive(), size)
	require.Len(t, second.receive(), size)
	eventually(t, "all is given back", func() bool { return s.ReadMemory(memory.Responses).Used == 0 })
}

func TestAClientThatStopsReadingIsClosedWhenOthersWaitForItsMemory(t *testing.T) {
	const size = 16 << 20
	s, built := startWithLargeResponses(t, size)
	askForLarge(t, s)
	eventually(t, "the first is built", func() bool { return built.Load() == 1 })
	later := time.Now().Add(2 * stallAfter)
	eventually(t, "it is being written", func() bool { return s.openConns()[0].stoppedReading(later) })
	s.closeStalled(later)
	require.NotZero(t, s.responses.read().Used, "no request waits yet")

	first := s.openConns()[0]
	second := askForLarge(t, s)
	eventually(t, "the second waits", s.responses.hasWaiters)
	// With a later clock, the second would look stalled too as soon as its response is written.
	eventually(t, "the first is closed", func() bool {
		first.wire.Touch(time.Now().Add(-2 * stallAfter))
		s.closeStalled(time.Now())
		return !s.responses.hasWaiters()
	})
	require.Len(t, second.receive(), size)
	eventually(t, "all is given back", func() bool { return s.responses.read().Used == 0 && s.Connections() == 1 })
	require.EqualValues(t, connectionBytes, s.ReadMemory(memory.Connections).Used)
}

func TestAClientThatReadsDoesNotWaitBehindClientsThatDoNot(t *testing.T) {
	const size = 16 << 20
	s, built := startWithLargeResponses(t, size)
	working := askForLarge(t, s)
	require.Len(t, working.receive(), size)
	for range 5 {
		askForLarge(t, s)
	}
	eventually(t, "one holds the memory, and four wait", func() bool { return built.Load() == 2 && s.responses.read().Waiting == 4 })
	for range 3 {
		working.send([]byte("large"))
		require.Len(t, working.receive(), size)
	}
	require.EqualValues(t, 5, built.Load())
	require.Equal(t, 6, s.Connections(), "no client was disconnected for it")
}
