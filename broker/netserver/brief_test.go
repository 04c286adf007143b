package netserver

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/wire"
)

func echoAsShortRequest(r *wire.Request) {
	r.Conn.SetBrief(true)
	echo(r)
}

func TestAConnectionOfShortRequestsReadsFramesOfAnySizeAndDetectsClientClose(t *testing.T) {
	gone := make(chan struct{})
	c := dial(t, start(t, testConfig(), handler{handle: echoAsShortRequest, disconnected: func(*wire.Conn) { close(gone) }}))
	for i, size := range []int{1, 100, smallestBuffer, 5000, largestBuffer, 20_000, 1 << 20, 3} {
		body := bytes.Repeat([]byte{byte(i), 'a', 'b'}, size)[:size]
		c.send(body)
		require.Equal(t, body, c.receive())
	}
	require.NoError(t, c.Close())
	<-gone
}

func TestAConnectionOfShortRequestsClosesWithTheServer(t *testing.T) {
	s := start(t, testConfig(), handler{handle: echoAsShortRequest})
	c := dial(t, s)
	c.send([]byte("request"))
	c.receive()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	closed := make(chan error, 1)
	go func() { closed <- s.Close(ctx) }()
	c.requireClosed()
	require.NoError(t, c.Close())
	require.NoError(t, <-closed)
}
