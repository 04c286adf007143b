package sockets

import (
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/host/memory"
)

// kernelSocket is what the account needs of a socket. Errors are not reported: a socket that was closed
// holds no memory, and one that refuses an option keeps the kernel's behaviour.
type kernelSocket interface {
	limitUnsent(bytes int64)
	// sendState returns the bytes that wait to be sent, and all bytes that the client has received.
	sendState() (unsent, delivered int64)
	// unread returns the bytes that wait to be read.
	unread() int64
	receiveSize() int64
	// roundTrip returns the shortest round trip to the client so far.
	roundTrip() time.Duration
	// growReceiveWindow enlarges the receive buffer for a window of that size, and leaves autotuning on.
	growReceiveWindow(bytes int64)
	// lockReceiveBuffer turns off the autotuning of the receive buffer, which keeps its size.
	lockReceiveBuffer()
	// unlockReceiveBuffer turns autotuning on again, from a window of at least the given size.
	unlockReceiveBuffer(window int64)
}

// Config describes the queues of a server's sockets.
type Config struct {
	Send, Receive *memory.Pool
	// MinReceive is the window that a socket has at least, once it receives in bulk.
	MinReceive int64
	// FixedReceive says that the sockets have a receive buffer size set, which must not change.
	FixedReceive bool
}

// Account holds the queues of a server's sockets within two pools.
type Account struct {
	send, receive *memory.Pool
	minReceive    int64
	fixedReceive  bool

	reviews   atomic.Int64 // how many there were
	growth    atomic.Int64 // of all receive buffers, beyond their initial size
	sending   socketSet    // the sockets that hold part of send
	receiving socketSet    // the sockets that may hold part of receive
}

// New returns an account without sockets.
func New(cfg Config) *Account {
	return &Account{send: cfg.Send, receive: cfg.Receive, minReceive: cfg.MinReceive, fixedReceive: cfg.FixedReceive}
}

// Socket is the queues of one connection. A nil Socket stands for one whose queues cannot be limited.
type Socket struct {
	account *Account
	kernel  kernelSocket
	grant   atomic.Int64 // the limit of unsent bytes, if it is above SendAllowance; changes under mu

	// The bytes to receive before the next check, and between two checks. Only the reader uses them.
	untilCheck, checkInterval int64

	// mu is taken before the locks of the account's sets.
	mu struct {
		sync.Mutex
		closed  bool
		send    sendState
		receive receiveState
	}
}

// Open starts to limit the queues of a connection.
func (a *Account) Open(conn net.Conn) *Socket {
	kernel := kernelSocketOf(conn)
	if kernel == nil {
		return nil
	}
	return a.open(kernel)
}

func (a *Account) open(kernel kernelSocket) *Socket {
	kernel.limitUnsent(SendAllowance)
	return &Socket{account: a, kernel: kernel, untilCheck: firstCheck, checkInterval: firstCheck}
}

// Close gives back what the socket holds.
func (s *Socket) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.closed = true
	s.holdSendLocked(0)
	s.holdUnreadLocked(0)
	s.holdGrowthLocked(0)
	s.watchReceiveLocked(false)
}

// Estimate returns what the kernel holds for the pools' holders, and at most for the given number of
// sockets that are being written.
func (a *Account) Estimate(writing int) int64 {
	return a.send.Used() + a.receive.Used() + int64(writing)*(SendAllowance+leastGrant)
}

// Review measures the queues, and takes back what idle and slow sockets hold. It is called about once
// a second.
func (a *Account) Review() {
	a.reviews.Add(1)
	for _, s := range a.sending.list() {
		s.reviewSend()
	}
	for _, s := range a.receiving.list() {
		s.reviewReceive()
	}
}

type socketSet struct {
	mu      sync.Mutex
	members map[*Socket]struct{}
}

func (set *socketSet) set(s *Socket, member bool) {
	set.mu.Lock()
	defer set.mu.Unlock()
	if !member {
		delete(set.members, s)
		return
	}
	if set.members == nil {
		set.members = map[*Socket]struct{}{}
	}
	set.members[s] = struct{}{}
}

func (set *socketSet) list() []*Socket {
	set.mu.Lock()
	defer set.mu.Unlock()
	return slices.Collect(maps.Keys(set.members))
}
