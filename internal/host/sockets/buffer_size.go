package sockets

import (
	"fmt"
	"os"
)

// This file decides whether a configured socket buffer size is set on the socket or left to
// the kernel.
//
// Setting a size turns off Linux's autotuning of that buffer, and a connection then carries no more
// than twice that size per round trip. Kafka's defaults (100 KiB, 64 KiB for followers) are far
// below the size to which the kernel grows a busy buffer, and cost both throughput and CPU time. So
// a configured size is treated as a minimum, and is set only if autotuning would not provide it: a
// small buffer, or a very large one.

// minAutotuned is the smallest configured size that is left to the kernel's autotuning. A smaller
// size is set on the socket, since the operator presumably wants to save memory.
const minAutotuned = 64 << 10

// ReceiveBufferToSet returns the size in bytes to set for a receive buffer whose configured size is wanted, or
// 0 to leave it to the kernel.
func ReceiveBufferToSet(wanted int) int {
	return sizeToSet(wanted, maxAutotuned("/proc/sys/net/ipv4/tcp_rmem"))
}

// SendBufferToSet is like ReceiveBufferToSet, but for a send buffer.
func SendBufferToSet(wanted int) int {
	return sizeToSet(wanted, maxAutotuned("/proc/sys/net/ipv4/tcp_wmem"))
}

func sizeToSet(wanted, maxAutotuned int) int {
	// The kernel doubles the size that is set, hence 2*wanted.
	if wanted < 0 || minAutotuned <= wanted && 2*wanted <= maxAutotuned {
		return 0
	}
	return wanted
}

// maxAutotuned is the size up to which the kernel grows a buffer, 0 if it is unknown.
func maxAutotuned(path string) int {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	var least, first, largest int
	if _, err := fmt.Sscan(string(text), &least, &first, &largest); err != nil {
		return 0
	}
	return largest
}
