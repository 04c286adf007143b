package sockets

import "time"

const (
	// initialReceiveBuffer is the size with which Linux starts a receive buffer.
	initialReceiveBuffer = 128 << 10
	// A buffer grows only with the bytes that are read from it, and fastest at first. So the bytes
	// between two checks double from firstCheck to lastCheck.
	firstCheck = 64 << 10
	lastCheck  = 1 << 20
	// leastBacklog is the number of unread bytes from which the broker is behind a socket's client.
	leastBacklog = 32 << 10
	// restartWindow is more than a new socket offers. Linux grows a buffer only when more arrives in
	// a round trip than ever before, which the window of a buffer that was locked may not allow.
	restartWindow = 256 << 10

	// A client gains from a large buffer if it is at least leastDistance away, or if it sends leastBusy
	// bytes between two reviews. Linux also grows the buffer of any other client that sends one burst.
	leastDistance = 3 * time.Millisecond
	leastBusy     = 8 << 20
)

// receiveState is what is known of a socket's receive queue.
type receiveState struct {
	unread   int64 // at the last measurement; charged to the pool
	growth   int64 // of the buffer beyond its initial size, at the last measurement
	received int64 // since the last review
	wasBusy  bool  // the socket received leastBusy bytes before the last review
	watched  bool  // the account reviews the socket
	active   bool  // the socket was read, or began to wait, since the last review
	keepsUp  bool  // the last review found no backlog
	locked   bool  // the buffer does not grow
	enlarged bool  // the buffer was given its configured size
}

// Received counts bytes that were read, and now and then checks the receive queue.
func (s *Socket) Received(n int) {
	if s == nil {
		return
	}
	s.untilCheck -= int64(n)
	if s.untilCheck > 0 {
		return
	}
	received := s.checkInterval - s.untilCheck
	s.checkInterval = min(2*s.checkInterval, lastCheck)
	s.untilCheck = s.checkInterval
	s.checkReceive(received)
}

// CheckReceive charges the socket's unread bytes, and has the reviews follow them until the socket
// is idle. A reader calls it before a long pause, during which the queue may fill.
func (s *Socket) CheckReceive() {
	if s != nil {
		s.checkReceive(0)
	}
}

func (s *Socket) checkReceive(received int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return
	}
	state := &s.mu.receive
	if !state.enlarged && s.account.minReceive > initialReceiveBuffer {
		s.kernel.growReceiveWindow(s.account.minReceive)
		state.enlarged = true
	}
	state.active = true
	state.received += received
	s.watchReceiveLocked(true)
	s.measureReceiveLocked()
	s.fitReceiveLocked()
}

// reviewReceive measures the queue at a moment that does not depend on the reader. A backlog at such
// a moment shows that the broker limits the client's rate, and that a larger buffer would only fill.
func (s *Socket) reviewReceive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return
	}
	state := &s.mu.receive
	s.measureReceiveLocked()
	state.wasBusy = state.received >= leastBusy
	state.received = 0
	state.keepsUp = state.unread < leastBacklog
	if state.keepsUp && !state.active {
		// An idle socket says nothing about its next burst, and keeps its lock until then.
		state.keepsUp = false
		s.holdUnreadLocked(0)
		s.watchReceiveLocked(false)
		return
	}
	state.active = false
	s.fitReceiveLocked()
}

// mustLockLocked reports whether the buffer must stop growing. A buffer is never shrunk, since that
// drops packets that the client was allowed to send.
func (s *Socket) mustLockLocked() bool {
	state := &s.mu.receive
	pool := s.account.receive
	// The other half of the pool is for the buffers to fill.
	short := pool.Used() > pool.Bound()/2
	if short && !state.keepsUp {
		return true
	}
	// Empty buffers cost nothing, but they all fill at once when the broker falls behind. So only those
	// that need it grow further, once the pool could not hold them all.
	crowded := s.account.growth.Load() > pool.Bound()
	busy := state.wasBusy || state.received >= leastBusy
	return crowded && !busy && s.kernel.roundTrip() < leastDistance
}

func (s *Socket) fitReceiveLocked() {
	state := &s.mu.receive
	lock := s.mustLockLocked()
	if lock == state.locked || s.account.fixedReceive {
		return
	}
	state.locked = lock
	if lock {
		s.kernel.lockReceiveBuffer()
	} else {
		s.kernel.unlockReceiveBuffer(max(restartWindow, s.account.minReceive))
	}
}

func (s *Socket) measureReceiveLocked() {
	s.holdUnreadLocked(s.kernel.unread())
	s.holdGrowthLocked(max(s.kernel.receiveSize()-initialReceiveBuffer, 0))
}

func (s *Socket) holdGrowthLocked(bytes int64) {
	s.account.growth.Add(bytes - s.mu.receive.growth)
	s.mu.receive.growth = bytes
}

func (s *Socket) holdUnreadLocked(bytes int64) {
	s.account.receive.Add(bytes - s.mu.receive.unread)
	s.mu.receive.unread = bytes
}

func (s *Socket) watchReceiveLocked(watched bool) {
	if watched != s.mu.receive.watched {
		s.mu.receive.watched = watched
		s.account.receiving.set(s, watched)
	}
}
