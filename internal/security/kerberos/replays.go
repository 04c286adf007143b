package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

// Replays is a replay cache (RFC 4120, 3.2.3). It remembers authenticators for as long as they are
// valid, so that an eavesdropper cannot reuse a request. Only requests with a valid ticket are
// stored.
type Replays struct {
	mu    sync.Mutex
	began time.Time
	// current and previous hold the hashes of the authenticators seen in the current period and in
	// the period before it.
	current, previous map[[sha256.Size]byte]struct{}
}

// seen records an authenticator and reports whether it was seen before. The cache keeps each
// authenticator for at least span and at most twice span.
func (r *Replays) seen(authenticator []byte, now time.Time, span time.Duration) bool {
	id := sha256.Sum256(authenticator)
	r.mu.Lock()
	defer r.mu.Unlock()
	if age := now.Sub(r.began); age > span {
		r.previous = r.current
		if age > 2*span {
			r.previous = nil
		}
		r.current, r.began = map[[sha256.Size]byte]struct{}{}, now
	}
	_, current := r.current[id]
	_, previous := r.previous[id]
	r.current[id] = struct{}{}
	return current || previous
}
