package netserver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

func (c *client) closeWrite() {
	require.NoError(c.t, c.Conn.(interface{ CloseWrite() error }).CloseWrite())
}

func TestAHalfClosedConnectionGetsItsDelayedResponses(t *testing.T) {
	for _, secure := range []bool{false, true} {
		w := &turns{handled: make(chan *wire.Request, 10), gone: make(chan struct{})}
		h := wire.KafkaOrder{Handler: handler{
			handle:       func(r *wire.Request) { w.handled <- r },
			disconnected: func(*wire.Conn) { close(w.gone) },
		}}
		if secure {
			var err error
			w.client, err = dialTLS(t, start(t, tlsConfig(t, "none"), h), withoutCertificate)
			require.NoError(t, err)
		} else {
			w.client = dial(t, start(t, testConfig(), h))
		}
		for range 3 {
			w.send(requestOf(kmsg.Produce))
		}
		w.closeWrite()
		<-w.gone
		for range 3 {
			echo(<-w.handled)
			require.Equal(t, requestOf(kmsg.Produce), w.receive())
		}
		w.requireClosed()
	}
}

func TestTheRequestsOfAHalfClosedConnectionWaitForTheirTurn(t *testing.T) {
	w := startTurns(t)
	produce := w.sendBehind(kmsg.Produce, kmsg.ListOffsets)
	w.closeWrite()
	eventually(t, "the end is read", w.server.openConns()[0].inputEnded.Load)
	require.Empty(t, w.handled)
	echo(produce)
	echo(<-w.handled)
	require.Equal(t, requestOf(kmsg.Produce), w.receive())
	require.Equal(t, requestOf(kmsg.ListOffsets), w.receive())
	w.requireClosed()
}

func TestAProduceRequestFurtherBackIsHandledAfterAClose(t *testing.T) {
	w := startTurns(t)
	w.sendBehind(kmsg.Metadata, kmsg.Metadata)
	w.send(requestOf(kmsg.Produce))
	require.NoError(t, w.Close())
	<-w.gone
	require.Len(t, w.handled, 2)
}

func TestAClosedConnectionWhoseRequestNeverEndsIsIdle(t *testing.T) {
	cfg := testConfig()
	cfg.IdleTimeout = time.Hour
	handled := make(chan struct{})
	s := start(t, cfg, handler{handle: func(*wire.Request) { close(handled) }})
	c := dial(t, s)
	c.send(requestOf(kmsg.JoinGroup))
	<-handled
	require.NoError(t, c.Close())
	eventually(t, "the connection is released", func() bool {
		s.closeIdle(time.Now().Add(2 * cfg.IdleTimeout))
		return len(s.openConns()) == 0
	})
}
