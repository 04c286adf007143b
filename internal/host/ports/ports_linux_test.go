package ports

import (
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAPortStaysReservedWhileItsServerRestarts(t *testing.T) {
	var ours, others Reservations
	defer ours.Release()
	defer others.Release()
	port, err := ours.Reserve(0)
	require.NoError(t, err)
	ours.AllowListeners()
	address := fmt.Sprint("127.0.0.1:", port)

	for range 2 {
		_, err := others.Reserve(port)
		assert.ErrorIs(t, err, syscall.EADDRINUSE)
		_, err = net.Dial("tcp", address)
		assert.ErrorIs(t, err, syscall.ECONNREFUSED)

		server, err := net.Listen("tcp", address)
		require.NoError(t, err)
		require.NoError(t, server.Close())
	}
}

func TestAPortWithAListenerCannotBeReserved(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	var r Reservations
	_, err = r.Reserve(server.Addr().(*net.TCPAddr).Port)
	assert.ErrorIs(t, err, syscall.EADDRINUSE)
	assert.Empty(t, r.sockets)
}
