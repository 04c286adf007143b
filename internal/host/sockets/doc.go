// Package sockets bounds the memory that the kernel holds in the queues of a broker's sockets. A
// container pays for that memory, and Linux lets each queue grow to several MiB.
//
// Each direction has a pool. No client ever waits for a pool, and an idle socket holds nothing of
// it. When a pool is used up, a socket keeps the queue that its client can make use of.
package sockets
