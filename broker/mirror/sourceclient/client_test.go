package sourceclient

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/peer"
)

func TestGivingUpOnASilentSourceSaysSo(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	go func() {
		if conn, err := silent.Accept(); err == nil {
			defer conn.Close()
			_, _ = conn.Read(make([]byte, 1))
			giveUp()
			<-t.Context().Done()
		}
	}()
	c, err := New(ctx, []string{silent.Addr().String()}, "test", peer.Security{}, nil)
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Metadata(false)
	require.ErrorIs(t, err, errNoResponse)
}
