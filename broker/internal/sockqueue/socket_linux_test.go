package sockqueue

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/memory"
)

func TestTheKernelQueuesLittleForAClientThatDoesNotRead(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	server, err := listener.Accept()
	require.NoError(t, err)
	defer server.Close()

	s := New(memory.NewPool(1), nil).Open(server)
	s.WillSend(32 * mib)
	for written := 1; written > 0; { // until the socket takes no more
		require.NoError(t, server.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
		written, err = server.Write(make([]byte, 32*mib))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	}
	unsent, _ := s.kernel.sendState()
	require.LessOrEqual(t, unsent, int64(SendAllowance+leastGrant))

	s.kernel.setReceiveSize(200 << 10)
	require.EqualValues(t, 200<<10, s.kernel.receiveSize())
}
