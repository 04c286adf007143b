//go:build !linux

package netserver

import (
	"io"
	"net"

	"barnabas/internal/host/sockets"
)

func newSender(socket net.Conn, touch func(), queues *sockets.Socket) sender {
	return &copySender{socket: socket, touch: touch, queues: queues}
}

func newRawReader(socket net.Conn) io.Reader { return socket }

func newNonBlockingWrite(net.Conn) func([]byte) (int, error) { return nil }
