package sockqueue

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

	// receiveAllowance is the size with which Linux starts a receive buffer.
	receiveAllowance = 128 << 10
	// leastGrowth is what one step of the kernel's autotuning can add to a new buffer.
	leastGrowth = 512 << 10
)

// sendGrant returns how many unsent bytes a socket may hold for responses of the given size, or 0. A
// socket gets at most a quarter of what is free, so that the first slow consumers do not take it all.
func sendGrant(responses, free int64) int64 {
	wanted := int64(1) << bits.Len64(uint64(responses-1))
	grant := min(max(wanted, leastGrant), largestGrant)
	for grant >= leastGrant && grant > free/4 {
		grant /= 2
	}
	if grant < leastGrant {
		return 0
	}
	return grant
}

// allowedGrowth returns how far a receive buffer may exceed its allowance: by what the others leave,
// and at least by an equal share among the buffers that have grown.
func allowedGrowth(bound, others int64, grown int) int64 {
	return max(bound-others, bound/int64(max(grown, 1)))
}

// receiveAction is what is done to a receive buffer.
type receiveAction int

const (
	leave  receiveAction = iota
	lock                 // turn off autotuning, and keep the size
	unlock               // turn autotuning on again
	shrink               // set a smaller size, which also locks it
)

// fitReceive decides about a receive buffer that exceeds its allowance by growth bytes.
func fitReceive(growth, allowed int64, locked bool) receiveAction {
	// One step of autotuning can double a buffer. Locking it before that is better than shrinking it
	// afterwards, which drops packets that the client was allowed to send.
	mayOutgrow := growth > allowed/2 || allowed < leastGrowth
	switch {
	case growth > allowed:
		return shrink
	case mayOutgrow && !locked:
		return lock
	case !mayOutgrow && locked && growth < allowed/4:
		return unlock
	}
	return leave
}

// fitInterval returns how many bytes a socket may receive until its buffer is checked again. A buffer
// grows only with the bytes that are read from it.
func fitInterval(growth, allowed int64, locked bool) int64 {
	const least, most = 64 << 10, 1 << 20
	if locked {
		return most
	}
	return min(max((allowed-growth)/64, least), most)
}
