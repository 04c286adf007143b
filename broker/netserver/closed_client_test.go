package netserver

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// withWaitingJoin runs a test over plaintext and TLS, with a client whose JoinGroup has no response.
func withWaitingJoin(t *testing.T, test func(t *testing.T, w *turns, join *wire.Request)) {
	for name, secure := range map[string]bool{"plaintext": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &turns{handled: make(chan *wire.Request, 10)}
			h := wire.KafkaOrder{Handler: handler{handle: func(r *wire.Request) { w.handled <- r }}}
			if secure {
				var err error
				w.server = start(t, tlsConfig(t, "none"), h)
				w.client, err = dialTLS(t, w.server, withoutCertificate)
				require.NoError(t, err)
			} else {
				w.server = start(t, testConfig(), h)
				w.client = dial(t, w.server)
			}
			w.send(requestOf(kmsg.JoinGroup))
			test(t, w, <-w.handled)
		})
	}
}

func TestAClosedConnectionIsReleasedWhileItsJoinWaits(t *testing.T) {
	withWaitingJoin(t, func(t *testing.T, w *turns, join *wire.Request) {
		require.NoError(t, w.Close())
		eventually(t, "the connection is released", func() bool { return len(w.server.openConns()) == 0 })
		echo(join)
	})
}

func TestALeaveBehindTheJoinOfAClosedConnectionIsHandled(t *testing.T) {
	withWaitingJoin(t, func(t *testing.T, w *turns, join *wire.Request) {
		w.send(requestOf(kmsg.LeaveGroup))
		require.NoError(t, w.Close())
		leave := <-w.handled
		eventually(t, "the connection is released", func() bool { return len(w.server.openConns()) == 0 })
		echo(join)
		echo(leave)
	})
}

func TestAHalfClosedConnectionGetsItsWholeJoinResponseAfterTheProbe(t *testing.T) {
	withWaitingJoin(t, func(t *testing.T, w *turns, join *wire.Request) {
		w.send(requestOf(kmsg.Heartbeat))
		w.closeWrite()
		c := w.server.openConns()[0]
		eventually(t, "the first byte is sent", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.mu.head.sentFirstByte && !c.mu.writing
		})
		c.probeClient()
		require.Empty(t, w.handled)
		echo(join)
		echo(<-w.handled)
		require.Equal(t, requestOf(kmsg.JoinGroup), w.receive())
		require.Equal(t, requestOf(kmsg.Heartbeat), w.receive())
		w.requireClosed()
	})
}

func TestAResponseThatContradictsItsFirstByteIsNotSent(t *testing.T) {
	rest, err := withoutFirstByte(wire.Response{Parts: []wire.Part{{Bytes: []byte{1, 0, 0, 0}}}}, nil)
	require.ErrorIs(t, err, errProbedSize)
	require.Empty(t, rest.Parts)
}
