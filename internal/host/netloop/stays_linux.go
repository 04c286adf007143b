package netloop

const (
	// A stay on the loops of under shortStay requests saves less than joining and leaving cost.
	shortStay = 32
	// longestRest is the most requests for which short stays keep a socket on its goroutine.
	longestRest = 512
)

// stays keeps a socket off the loops if it always leaves them soon, as for a client that mixes other
// requests with its quick ones. From the second short stay in a row on, the socket rests, each time for
// twice as many requests.
type stays struct {
	joined   bool
	requests int // of the present stay
	rest     int // requests that are left of the present rest
	nextRest int
}

// handled counts a request, and reports whether the socket rests.
func (s *stays) handled(onLoops bool) (rests bool) {
	switch {
	case onLoops:
		s.requests = min(s.requests+1, shortStay)
	case s.joined && s.requests == shortStay:
		*s = stays{}
	case s.joined:
		*s = stays{rest: s.nextRest, nextRest: min(max(2*s.nextRest, shortStay), longestRest)}
	case s.rest > 0:
		s.rest--
	}
	return s.rest > 0
}
