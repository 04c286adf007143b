package core

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"sync"
	"time"
)

// loginLimiter limits password guessing: after a wrong password, no password from the same address
// is checked for a while. Delaying only the failures would not help, because a quick response would
// reveal the right password.
type loginLimiter struct {
	mu           sync.Mutex
	BlockedUntil map[netip.Prefix]time.Time // when passwords are checked again

	// One address is checked one request at a time. Other addresses rarely wait for its slow hash.
	checking [256]sync.Mutex
}

const (
	blockAfterFailure   = 300 * time.Millisecond
	maxBlockedAddresses = 1024 // addresses that are blocked at a time
)

var addressSeed = maphash.MakeSeed()

// attempt checks a password, unless its address is blocked.
func (t *loginLimiter) attempt(from netip.Prefix, now time.Time, check func() bool) (right, checked bool) {
	lock := &t.checking[maphash.Comparable(addressSeed, from)%uint64(len(t.checking))]
	lock.Lock()
	defer lock.Unlock()
	if t.blocked(from, now) {
		return false, false
	}
	if check() {
		return true, true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.BlockedUntil[from] = now.Add(blockAfterFailure)
	return false, true
}

func (t *loginLimiter) blocked(from netip.Prefix, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Before(t.BlockedUntil[from]) {
		return true
	}
	delete(t.BlockedUntil, from)
	if len(t.BlockedUntil) >= maxBlockedAddresses {
		maps.DeleteFunc(t.BlockedUntil, func(_ netip.Prefix, until time.Time) bool { return !now.Before(until) })
	}
	return len(t.BlockedUntil) >= maxBlockedAddresses
}

// AddressRange is the range whose attempts count together: an IPv4 address or an IPv6 /64.
func AddressRange(remote string) netip.Prefix {
	addr := addressOf(remote)
	bits := addr.BitLen()
	if addr.Is6() {
		bits = 64
	}
	prefix, _ := addr.Prefix(bits) // the bits fit
	return prefix
}
