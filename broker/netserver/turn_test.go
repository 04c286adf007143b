package netserver

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/purgatory"
	"barnabas/internal/protocol/wire"
)

// turns is a server with Kafka's rules whose requests the test completes, and one client.
type turns struct {
	*client
	server  *Server
	handled chan *wire.Request
	gone    chan struct{}
}

func startTurns(t *testing.T) *turns {
	w := &turns{handled: make(chan *wire.Request, 10), gone: make(chan struct{})}
	w.server = start(t, testConfig(), wire.KafkaOrder{Handler: handler{
		handle:       func(r *wire.Request) { w.handled <- r },
		disconnected: func(*wire.Conn) { close(w.gone) },
	}})
	w.client = dial(t, w.server)
	return w
}

func requestOf(key kmsg.Key) []byte { return []byte{0, byte(key), 0, 3} }

// sendBehind sends two requests, and returns the first once the second waits for it.
func (w *turns) sendBehind(earlier, next kmsg.Key) *wire.Request {
	w.send(requestOf(earlier))
	first := <-w.handled
	w.send(requestOf(next))
	eventually(w.t, "the second request is read", func() bool {
		c := w.server.openConns()[0]
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.mu.readingAhead || len(w.handled) > 0
	})
	require.Empty(w.t, w.handled, "%s was handled before the response to %s", next.Name(), earlier.Name())
	return first
}

func TestARequestIsHandledAfterTheResponseBeforeIt(t *testing.T) {
	w := startTurns(t)
	for _, pair := range [][2]kmsg.Key{
		{kmsg.Fetch, kmsg.ListOffsets}, {kmsg.Fetch, kmsg.Fetch}, {kmsg.Produce, kmsg.ListOffsets},
		{kmsg.CreateTopics, kmsg.Metadata}, {kmsg.OffsetCommit, kmsg.OffsetFetch}, {kmsg.AddPartitionsToTxn, kmsg.Produce},
	} {
		echo(w.sendBehind(pair[0], pair[1]))
		echo(<-w.handled)
		require.Equal(t, requestOf(pair[0]), w.receive())
		require.Equal(t, requestOf(pair[1]), w.receive())
	}
}

// waitingFetch is a fetch for which no records arrive.
type waitingFetch struct{ request *wire.Request }

func (waitingFetch) TryComplete(int) bool { return false }
func (f waitingFetch) Complete(bool)      { echo(f.request) }

func TestProduceAndFindCoordinatorEndTheWaitOfAFetch(t *testing.T) {
	w, fetches := startTurns(t), purgatory.New(1)
	defer fetches.Close()
	for _, next := range []kmsg.Key{kmsg.Produce, kmsg.FindCoordinator} {
		w.send(requestOf(kmsg.Fetch))
		fetch := <-w.handled
		fetches.Park(waitingFetch{fetch}, new(purgatory.Wait), time.Hour, &fetch.Conn.Fetches)
		w.send(requestOf(next))
		require.Equal(t, requestOf(kmsg.Fetch), w.receive())
		echo(<-w.handled)
		require.Equal(t, requestOf(next), w.receive())
	}
}

func TestATLSConnectionGoesOnAfterARawReadAheadIsInterrupted(t *testing.T) {
	w := &turns{handled: make(chan *wire.Request, 10)}
	w.server = start(t, tlsConfig(t, "none"), wire.KafkaOrder{Handler: handler{handle: func(r *wire.Request) {
		r.Conn.SetBrief(true)
		w.handled <- r
	}}})
	var err error
	w.client, err = dialTLS(t, w.server, withoutCertificate)
	require.NoError(t, err)
	for range 3 {
		echo(w.sendBehind(kmsg.Fetch, kmsg.ListOffsets))
		echo(<-w.handled)
		require.Equal(t, requestOf(kmsg.Fetch), w.receive())
		require.Equal(t, requestOf(kmsg.ListOffsets), w.receive())
	}
}

func TestWritesOfOneKindArePipelined(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.OffsetCommit} {
		w := startTurns(t)
		for range 5 {
			w.send(requestOf(key))
		}
		eventually(t, "all are in progress", func() bool { return len(w.handled) == 5 })
		for range 5 {
			echo(<-w.handled)
			w.receive()
		}
	}
}

func TestBytesThatAreReadAheadStayInOrder(t *testing.T) {
	w := startTurns(t)
	first := w.sendBehind(kmsg.JoinGroup, kmsg.Metadata)
	large := append(requestOf(kmsg.Produce), bytes.Repeat([]byte("1234567"), maxReadAhead/6)...)
	w.send(large)
	echo(first)
	echo(<-w.handled)
	echo(<-w.handled)
	for _, want := range [][]byte{requestOf(kmsg.JoinGroup), requestOf(kmsg.Metadata), large} {
		require.Equal(t, want, w.receive())
	}
}

func TestADisconnectIsNoticedWhileARequestWaitsForItsTurn(t *testing.T) {
	w := startTurns(t)
	w.sendBehind(kmsg.Metadata, kmsg.Produce)
	require.NoError(t, w.Close())
	<-w.gone
	require.Len(t, w.handled, 1, "a producer with acks=0 does not wait before it closes")
}

func TestAShutdownDropsARequestThatWaitsForItsTurn(t *testing.T) {
	w := startTurns(t)
	first := w.sendBehind(kmsg.Fetch, kmsg.ListOffsets)
	closed := make(chan error)
	go func() { closed <- w.server.Close(context.Background()) }()
	<-w.gone
	echo(first)
	require.Equal(t, requestOf(kmsg.Fetch), w.receive())
	require.NoError(t, <-closed)
	require.Empty(t, w.handled)
}
