package sourceclient

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/peer"
)

func TestAProxyWithoutItsBrokerDoesNotHideTheOtherBrokers(t *testing.T) {
	var servers []string
	var tried [2]atomic.Bool
	for i := range tried {
		proxy, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		require.NoError(t, err)
		t.Cleanup(func() { _ = proxy.Close() })
		servers = append(servers, proxy.Addr().String())
		go func() {
			for conn, err := proxy.AcceptTCP(); err == nil; conn, err = proxy.AcceptTCP() {
				tried[i].Store(true)
				_ = conn.CloseWrite()
				_, _ = io.Copy(io.Discard, conn)
				_ = conn.Close()
			}
		}()
	}
	c, err := New(t.Context(), servers, "test", peer.Security{}, nil)
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Metadata(false)
	require.Error(t, err)
	require.True(t, tried[0].Load() && tried[1].Load())
}
