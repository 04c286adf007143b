package sockqueue

import (
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/internal/base/memory"
)

// kernelSocket is what the account needs of a socket. Errors are not reported: a socket that was closed
// holds no memory, and one that refuses an option keeps the kernel's behaviour.
type kernelSocket interface {
	limitUnsent(bytes int64)
	// sendState returns the bytes that wait to be sent, and all bytes that the client has received.
	sendState() (unsent, delivered int64)
	receiveSize() int64
	setReceiveSize(bytes int64)
	lockReceiveSize(locked bool) (supported bool)
}

// Account holds the queues of a server's sockets within two pools.
type Account struct {
	send, receive *memory.Pool

	mu struct {
		sync.Mutex
		sending map[*Socket]struct{} // the sockets that hold part of send
		grown   map[*Socket]struct{} // the sockets that hold part of receive
	}
}

// New returns an account. With a nil receive pool, receive buffers are left alone.
func New(send, receive *memory.Pool) *Account {
	a := &Account{send: send, receive: receive}
	a.mu.sending = map[*Socket]struct{}{}
	a.mu.grown = map[*Socket]struct{}{}
	return a
}

// Socket is the queues of one connection. A nil Socket stands for one whose queues cannot be limited.
type Socket struct {
	account *Account
	kernel  kernelSocket
	grant   atomic.Int64 // the limit of unsent bytes, if it is above SendAllowance; changes under mu

	untilFit int64 // bytes to receive before the next check; only the reader uses it

	// mu is taken before the account's lock.
	mu struct {
		sync.Mutex
		closed    bool
		sendHeld  int64 // the grant, or what is still unsent after the grant has ended
		delivered int64 // at the last review
		newGrant  bool  // it was raised since the last review
		growth    int64 // of the receive buffer, beyond its allowance
		locked    bool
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
	return &Socket{account: a, kernel: kernel, untilFit: fitInterval(0, 0, false)}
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
	s.holdGrowthLocked(0)
}

// Roomy reports whether the socket has more than its allowance for sending. Its writer may then use
// larger buffers too.
func (s *Socket) Roomy() bool { return s == nil || s.grant.Load() > 0 }

// WillSend widens the send queue for responses of the given size, if the pool has space.
func (s *Socket) WillSend(responses int64) {
	if s == nil || responses <= SendAllowance || min(responses, largestGrant) <= s.grant.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pool := s.account.send
	grant := sendGrant(responses, pool.Bound()-pool.Used()+s.mu.sendHeld)
	if grant <= s.grant.Load() || s.mu.closed {
		return
	}
	s.holdSendLocked(max(grant, s.mu.sendHeld))
	s.grant.Store(grant)
	s.mu.newGrant = true
	s.kernel.limitUnsent(grant)
}

// reviewSend ends the grant of a client that is idle or slow, and so gains nothing from it. What is
// queued already stays charged until it is sent.
func (s *Socket) reviewSend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	unsent, delivered := s.kernel.sendState()
	progress := delivered - s.mu.delivered
	s.mu.delivered = delivered
	if s.mu.newGrant { // the client has not had a whole period yet
		s.mu.newGrant = false
		return
	}
	if grant := s.grant.Load(); grant > 0 {
		if progress >= min(grant, briskProgress) {
			return
		}
		s.grant.Store(0)
		s.kernel.limitUnsent(SendAllowance)
	}
	if unsent <= SendAllowance+leastGrant {
		unsent = 0
	}
	s.holdSendLocked(min(unsent, s.mu.sendHeld))
}

func (s *Socket) holdSendLocked(bytes int64) {
	s.account.hold(s, s.account.send, s.account.mu.sending, s.mu.sendHeld, bytes)
	s.mu.sendHeld = bytes
}

// Received counts bytes that were read, and now and then fits the receive buffer to the pool.
func (s *Socket) Received(n int) {
	if s == nil {
		return
	}
	s.untilFit -= int64(n)
	if s.untilFit <= 0 {
		s.untilFit = s.fitReceive()
	}
}

// fitReceive returns the number of bytes after which it is due again.
func (s *Socket) fitReceive() int64 {
	pool := s.account.receive
	s.mu.Lock()
	defer s.mu.Unlock()
	if pool == nil || s.mu.closed {
		return fitInterval(0, 0, true)
	}
	growth := s.measureGrowthLocked()
	allowed := allowedGrowth(pool.Bound(), pool.Used()-growth, s.account.grownCount())
	switch fitReceive(growth, allowed, s.mu.locked) {
	case lock:
		s.mu.locked = s.kernel.lockReceiveSize(true)
	case unlock:
		s.mu.locked = false
		if supported := s.kernel.lockReceiveSize(false); !supported {
			s.kernel.setReceiveSize(receiveAllowance + allowed/2)
			s.mu.locked = true
		}
	case shrink:
		s.kernel.setReceiveSize(receiveAllowance + allowed/2)
		s.mu.locked = true
		growth = s.measureGrowthLocked()
	}
	return fitInterval(growth, allowed, s.mu.locked)
}

func (s *Socket) measureGrowthLocked() int64 {
	s.holdGrowthLocked(max(s.kernel.receiveSize()-receiveAllowance, 0))
	return s.mu.growth
}

func (s *Socket) holdGrowthLocked(bytes int64) {
	s.account.hold(s, s.account.receive, s.account.mu.grown, s.mu.growth, bytes)
	s.mu.growth = bytes
}

// hold changes what a socket holds of a pool, and keeps the set of that pool's holders.
func (a *Account) hold(s *Socket, pool *memory.Pool, holders map[*Socket]struct{}, before, after int64) {
	if before == after {
		return
	}
	pool.Add(after - before)
	a.mu.Lock()
	defer a.mu.Unlock()
	if after > 0 {
		holders[s] = struct{}{}
	} else {
		delete(holders, s)
	}
}

func (a *Account) grownCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.mu.grown)
}

func (a *Account) list(holders map[*Socket]struct{}) []*Socket {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(holders))
}

// Estimate returns what the kernel holds at most for the pools' holders, and for the given numbers of
// sockets that are not being read and that are being written.
func (a *Account) Estimate(unread, writing int) int64 {
	bytes := a.send.Used() + int64(unread)*receiveAllowance + int64(writing)*(SendAllowance+leastGrant)
	if a.receive != nil {
		bytes += a.receive.Used()
	}
	return bytes
}

// Review takes back what idle and slow sockets hold. It is called about once a second.
func (a *Account) Review() {
	for _, s := range a.list(a.mu.sending) {
		s.reviewSend()
	}
	if a.receive == nil || a.receive.Used() <= a.receive.Bound() {
		return
	}
	// Buffers that grew while they were few exceed their share now, and their readers may be waiting.
	for _, s := range a.list(a.mu.grown) {
		s.fitReceive()
	}
}
