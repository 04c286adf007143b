package sockets

import (
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
)

func connect(t *testing.T) (client, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	client, err = net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	server, err = listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Close() })
	return client, server
}

func TestTheKernelQueuesLittleForAClientThatDoesNotRead(t *testing.T) {
	_, server := connect(t)
	s := New(Config{Send: memory.NewPool(1)}).Open(server)
	s.WillSend(32 * mib)
	for written := 1; written > 0; { // until the socket takes no more
		require.NoError(t, server.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
		var err error
		written, err = server.Write(make([]byte, 32*mib))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	}
	unsent, _ := s.kernel.sendState()
	require.LessOrEqual(t, unsent, int64(SendAllowance+leastGrant))
}

func TestTheKernelKeepsAndGrowsAReceiveBuffer(t *testing.T) {
	client, server := connect(t)
	kernel := kernelSocketOf(server).(linuxSocket)
	kernel.growReceiveWindow(mib)
	size := kernel.receiveSize()
	require.GreaterOrEqual(t, size, int64(mib))

	_, err := client.Write(make([]byte, 1000))
	require.NoError(t, err)
	_, err = server.Read(make([]byte, 1))
	require.NoError(t, err, "a reader still wakes for a few bytes")
	require.EqualValues(t, 999, kernel.unread())

	if !kernel.setReceiveLock(false) {
		t.Skip("SO_BUF_LOCK needs Linux 5.14")
	}
	kernel.lockReceiveBuffer()
	kernel.growReceiveWindow(2 * mib)
	require.Equal(t, size, kernel.receiveSize())
	kernel.unlockReceiveBuffer(2 * mib)
	require.Greater(t, kernel.receiveSize(), size)
}
