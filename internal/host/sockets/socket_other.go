//go:build !linux

package sockqueue

import "net"

// kernelSocketOf returns nil: on other systems, the configured buffer sizes are set as they are.
func kernelSocketOf(net.Conn) kernelSocket { return nil }
