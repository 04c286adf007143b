package connect

import (
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/tooltest"
)

func TestAFrozenBootstrapServerIsAvoidedUntilItResponds(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts its connections
	require.NoError(t, err)
	defer listener.Close()
	frozen, healthy := listener.Addr().String(), tooltest.FakeBroker(t, nil)
	servers := newSilentServers([]string{frozen, healthy})
	defer servers.cancel()
	dial := servers.avoid(new(net.Dialer).DialContext)
	reach := func(address string) error {
		conn, err := dial(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	assert.NoError(t, reach(healthy))
	assert.ErrorIs(t, reach(frozen), errSilent)

	thawed, err := listener.Accept()
	require.NoError(t, err)
	defer thawed.Close()
	_, err = thawed.Write([]byte{0})
	require.NoError(t, err)
	<-servers.pending[frozen]
	assert.NoError(t, reach(frozen))
}
