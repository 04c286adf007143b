//go:build !linux

package sockets

import "net"

// kernelSocketOf returns nil: on other systems, the configured buffer sizes are set as they are.
func kernelSocketOf(net.Conn) kernelSocket { return nil }
