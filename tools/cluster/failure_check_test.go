package cluster

import (
	"errors"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A server that closes each connection after a request has shown neither TLS nor SASL.
func TestAClosedConnectionGetsNoHintWithoutEvidence(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_ = conn.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	client, err := kgo.NewClient(kgo.SeedBrokers(l.Addr().String()))
	require.NoError(t, err)
	defer client.Close()
	closed := client.Ping(t.Context())
	require.ErrorContains(t, closed, "is TLS missing?")

	explained := New(client).WithCause(closed)
	assert.EqualError(t, explained, "the broker closed the connection")
	assert.True(t, IsUnreachable(explained), "the exit code stays")

	left := New(client).WithCause(errors.New("unknown broker"))
	assert.ErrorContains(t, left, "its broker is not in the cluster")
	assert.True(t, IsUnreachable(left), "the exit code stays")

	other := errors.New("the topic exists")
	assert.Same(t, other, New(client).WithCause(other))
}
