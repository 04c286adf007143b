//go:build !linux

package netserver

import (
	"io"
	"net"
)

func newSender(socket net.Conn, touch func()) sender {
	return &copySender{socket: socket, touch: touch}
}

func newRawReader(socket net.Conn) io.Reader { return socket }

func newNonBlockingWrite(net.Conn) func([]byte) (int, error) { return nil }
