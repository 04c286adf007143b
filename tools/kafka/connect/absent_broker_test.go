package connect

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// listen serves each connection on its own goroutine. It ends a connection in order, since a client
// retries a reset by itself.
func listen(t *testing.T, serve func(net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer conn.Close()
				serve(conn)
				_ = conn.(*net.TCPConn).CloseWrite()
				_, _ = io.Copy(io.Discard, conn)
			})
		}
	})
	return l.Addr().String()
}

func ping(t *testing.T, props map[string]string, more ...kgo.Opt) error {
	client, err := NewClient(props, more...)
	require.NoError(t, err)
	defer client.Close()
	return client.Ping(t.Context())
}

func TestAPortWithoutItsBrokerIsNotBlamedOnTLS(t *testing.T) {
	published := listen(t, func(net.Conn) {}) // as Docker's proxy, while nothing listens in the container
	for name, err := range map[string]error{
		"plaintext": ping(t, map[string]string{"bootstrap.servers": published}),
		"TLS":       ping(t, map[string]string{"bootstrap.servers": published, "security.protocol": "SSL"}),
		// The dialer does not know this address as a bootstrap address.
		"advertised": ping(t, map[string]string{"bootstrap.servers": "127.0.0.1:1"}, kgo.SeedBrokers(published)),
	} {
		assert.ErrorContains(t, err, "while its broker is starting", name)
		assert.NotContains(t, err.Error(), "TLS", name)
	}
}

func TestAListenerWithAnotherProtocolIsStillBlamedOnTLS(t *testing.T) {
	secure := listen(t, func(conn net.Conn) { _ = tls.Server(conn, &tls.Config{}).Handshake() })
	assert.ErrorContains(t, ping(t, map[string]string{"bootstrap.servers": secure}), "The listener at "+secure+" uses TLS")

	plain := listen(t, func(conn net.Conn) { _, _ = io.ReadFull(conn, make([]byte, 4)) })
	assert.ErrorContains(t, ping(t, map[string]string{"bootstrap.servers": plain, "security.protocol": "SSL"}), "is TLS misconfigured")
}
