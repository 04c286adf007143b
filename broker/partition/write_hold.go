package partition

import (
	"slices"
	"time"

	"barnabas/internal/protocol/extension/writehold"
)

// This file is the leader's part in a planned election, without I/O; held_writes.go is its shell.
//
// A leader acknowledges an acks=1 write alone, and truncates it if the next leader lacks it. So before
// a planned election the controller begins a hold: the leader appends no further acks=1 write, and says
// whether the successor has the earlier ones. The hold ends when the leader learns the result, or after
// writehold.MaxHold. The held writes were never appended, so their retry stores no duplicate.

// writeHold is a replica's state for holds.
type writeHold struct {
	// acksOneEnd is the end of the records that may have been acknowledged with acks=1. A new leader
	// counts its whole log, since its election has only waited for its own copy.
	acksOneEnd int64
	appending  int // the admitted acks=1 writes that are not in acksOneEnd yet

	heldUntil      time.Time // zero unless a hold is in effect
	holdController int32     // the controller epoch of the hold's last request
	// superseded is set if a hold's result is known to be another leader, but the role has yet to change.
	superseded bool

	held []*heldWrite // in the order of their arrival
	// released are the writes of ended holds, in the same order. Each stays until it has its result.
	released []*heldWrite
}

// admission says what happens to a new acks=1 write.
type admission int8

const (
	admitted      admission = iota // the caller has to call finishAcksOne
	mustHold                       // the caller has to call holdWrite
	afterReleased                  // the write must not overtake the released ones
	refused
)

// admitAcksOne decides about an acks=1 write. A released write was held once, and is not held again.
func (h *writeHold) admitAcksOne(isReleased bool) admission {
	switch {
	case h.holds() && !isReleased:
		return mustHold
	case h.superseded:
		return refused
	case len(h.released) > 0 && !isReleased:
		return afterReleased
	}
	h.appending++
	return admitted
}

// finishAcksOne notes the end of an admitted write, or None if it has failed.
func (h *writeHold) finishAcksOne(end int64) {
	h.appending--
	h.acksOneEnd = max(h.acksOneEnd, end)
}

func (h *writeHold) holds() bool { return !h.heldUntil.IsZero() }

// beginHold begins a hold unless one is in effect. It is never extended, so that no write waits for
// longer than writehold.MaxHold.
func (h *writeHold) beginHold(now time.Time, controllerEpoch int32) {
	h.holdController = controllerEpoch
	if !h.holds() {
		h.heldUntil = now.Add(writehold.MaxHold)
	}
}

// holdWrite keeps a write. If the hold has ended since the write's admission, it is released at once.
func (h *writeHold) holdWrite(w *heldWrite, leads bool) {
	if last := len(h.held) - 1; last >= 0 && h.held[last].refused {
		w.refused = true // it would otherwise be stored before the retry of the earlier write
	}
	h.held = append(h.held, w)
	if !h.holds() {
		h.endHold(leads)
	}
}

// endHold releases the held writes. They are refused unless this replica leads on.
func (h *writeHold) endHold(leads bool) {
	for _, w := range h.held {
		w.refused = w.refused || !leads || h.superseded
	}
	h.released = append(h.released, h.held...)
	h.held = nil
	h.heldUntil = time.Time{}
}

// reviewHold ends a hold that has expired, or whose replica no longer leads.
func (h *writeHold) reviewHold(now time.Time, leads bool) {
	if h.holds() && (!leads || !now.Before(h.heldUntil)) {
		h.endHold(leads)
	}
}

// noteSuccessor is called when a LeaderAndIsr request names another leader. The role changes of a large
// request can outlast the hold, and no write may be acknowledged meanwhile.
func (h *writeHold) noteSuccessor() { h.superseded = h.superseded || h.holds() }

// lacksAcksOne reports whether a follower may lack a write that is or will be acknowledged with acks=1.
func (c *core) lacksAcksOne(follower int32) bool {
	if c.appending > 0 || len(c.released) > 0 {
		return true
	}
	if c.acksOneEnd <= c.hw.Offset && slices.Contains(c.isr, follower) {
		return false
	}
	i := findRemote(c.remotes, follower)
	return i < 0 || c.remotes[i].end.Offset < c.acksOneEnd
}
