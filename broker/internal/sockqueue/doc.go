// Package sockqueue bounds the memory that the kernel holds in the queues of a broker's sockets. A
// container pays for that memory, and Linux lets each queue grow to several MiB.
//
// Each socket has a small allowance in both directions, which counts as the memory of its connection.
// What a socket has beyond that comes from two pools. No client ever waits for them: when they are
// used up, a socket keeps to its allowance.
package sockqueue
