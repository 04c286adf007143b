package sockets

import "math/bits"

const (
	// SendAllowance is how many unsent bytes every socket may hold. The kernel may add one packet of up
	// to 64 KiB. Bytes in flight do not count, so the window is not limited. A larger queue saves
	// wake-ups, and keeps the link busy while the broker's cores are.
	SendAllowance = 16 << 10
	leastGrant    = 64 << 10
	largestGrant  = 4 << 20
	// A client keeps its grant if it reads as much between two reviews, or at least briskProgress.
	briskProgress = 1 << 20

	// A client earns a grant of the fraction 1/earnedDivisor of what it reads between two reviews, up
	// to largestEarned. So the network's bandwidth bounds the sum of those grants.
	earnedDivisor = 64
	largestEarned = 512 << 10
)

// sendGrant returns how many unsent bytes a socket may hold for responses of the given size, or 0.
// others is what the other sockets hold of the pool, and read is what the client has read lately.
//
// A socket gets a quarter of what is free, so that the first slow consumers do not take it all. If
// clients that have stopped reading have filled the pool, a socket still gets what it has earned,
// until the pool is at twice its bound.
func sendGrant(responses, bound, others, read int64) int64 {
	most := (bound - others) / 4
	if others < 2*bound {
		most = max(most, min(read/earnedDivisor, largestEarned))
	}
	wanted := int64(1) << bits.Len64(uint64(responses-1))
	grant := min(max(wanted, leastGrant), largestGrant)
	for grant >= leastGrant && grant > most {
		grant /= 2
	}
	if grant < leastGrant {
		return 0
	}
	return grant
}

// sendState is what is known of a socket's send queue.
type sendState struct {
	held      int64 // the grant, or what is still unsent after the grant has ended
	delivered int64 // at the last review
	newGrant  bool  // the grant was raised since the last review
	written   int64 // the bytes of the responses that began since the review numbered period
	period    int64
}

// Roomy reports whether the socket has more than its allowance for sending. Its writer may then use
// larger buffers too.
func (s *Socket) Roomy() bool { return s == nil || s.grant.Load() > 0 }

// WillSend widens the send queue for responses of the given size, if the pool has space. The earlier
// responses must have been written.
func (s *Socket) WillSend(responses int64) {
	if s == nil || responses <= SendAllowance || min(responses, largestGrant) <= s.grant.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	state := &s.mu.send
	period := s.account.reviews.Load()
	if period != state.period {
		state.period = period
		state.written = 0
	}
	pool := s.account.send
	grant := sendGrant(responses, pool.Bound(), pool.Used()-state.held, state.written)
	state.written += responses
	if grant <= s.grant.Load() || s.mu.closed {
		return
	}
	s.holdSendLocked(max(grant, state.held))
	s.grant.Store(grant)
	state.newGrant = true
	s.kernel.limitUnsent(grant)
}

// reviewSend ends the grant of a client that is idle or slow, and so gains nothing from it. What is
// queued already stays charged until it is sent.
func (s *Socket) reviewSend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := &s.mu.send
	unsent, delivered := s.kernel.sendState()
	progress := delivered - state.delivered
	state.delivered = delivered
	if state.newGrant { // the client has not had a whole period yet
		state.newGrant = false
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
	s.holdSendLocked(min(unsent, state.held))
}

func (s *Socket) holdSendLocked(bytes int64) {
	if bytes == s.mu.send.held {
		return
	}
	s.account.send.Add(bytes - s.mu.send.held)
	s.mu.send.held = bytes
	s.account.sending.set(s, bytes > 0)
}
