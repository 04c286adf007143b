package controller

import (
	"slices"

	"barnabas/controller/internal/logcheck"
	"barnabas/internal/base/lists"
	"barnabas/zkstate/liveness"
)

// This file chooses leaders, in pure functions. Each selector returns (leadership, true) for a
// successful election, or false if no replica may lead. Every election increments the leader epoch,
// even if the leader stays, so that a broker can tell the new state from the old (KIP-101,
// KIP-279).
//
// Invariants of every result: the leader is in the ISR. The ISR is a non-empty subset of the
// previous ISR, unless the leader was elected from outside it; then it contains only the leader.
// Package logcheck has the selector for partitions without a leader.

// candidate is the input of one partition's leader election: its current state and the replicas
// that can be elected.
type candidate struct {
	current leadership
	// replicas are in order of preference. They are the assigned replicas, or the target replicas
	// of a reassignment.
	replicas []int32
	// online lists the brokers that are alive, are not shutting down, and have the partition in a
	// working log directory.
	online []int32
	// adding are the replicas that a reassignment is adding.
	adding []int32
	// unconfirmed are the ISR members that may have lost records.
	unconfirmed []int32
	// stopping are the brokers that asked for a controlled shutdown; they may be alive but must not
	// win.
	stopping []int32
	fences   liveness.Fencing
}

func (c candidate) forCheck(unclean bool) logcheck.Partition {
	p := logcheck.Partition{Leader: c.current.leader, ISR: c.current.isr, Replicas: c.replicas, Adding: c.adding, Online: c.online, Unclean: unclean}
	if c.current.limit != nil {
		// As the only ISR member, a fenced broker would block the partition even after the others return.
		p.MayBeEligible = lists.Filter(c.online, func(id int32) bool { return !c.fences.Fenced(id) })
	}
	return p
}

// electionResult is the outcome of an election, with the state to write if it found a leader.
type electionResult struct {
	logcheck.Result
	leadership
}

func (c candidate) eligible(id int32) bool {
	return slices.Contains(c.online, id) && c.inISR(id) && !slices.Contains(c.unconfirmed, id)
}

func (c candidate) inISR(id int32) bool { return slices.Contains(c.current.isr, id) }

func firstWhere(ids []int32, ok func(int32) bool) (int32, bool) {
	if i := slices.IndexFunc(ids, ok); i >= 0 {
		return ids[i], true
	}
	return noLeader, false
}

// electSameLeader keeps the leader and the ISR, and only bumps the leader epoch, so that brokers
// accept a changed replica list.
func electSameLeader(c candidate) (leadership, bool) {
	return c.current.withLeader(c.current.leader, c.current.isr), true
}

// electReassigned moves the leadership to the first eligible of some replicas, such as the target
// set of a reassignment.
func electReassigned(c candidate) (leadership, bool) {
	leader, ok := firstWhere(c.replicas, c.eligible)
	if !ok {
		return leadership{}, false
	}
	return c.current.withLeader(leader, c.current.isr), true
}

// electPreferred elects the first replica of the assignment, and fails if that one is not eligible.
func electPreferred(c candidate) (leadership, bool) {
	if len(c.replicas) == 0 || !c.eligible(c.replicas[0]) {
		return leadership{}, false
	}
	return c.current.withLeader(c.replicas[0], c.current.isr), true
}

// electControlledShutdown moves the leadership away from brokers that are about to stop, and takes
// them out of the ISR in the same step. Here online includes the stopping brokers: they are still
// running, so they still receive the change.
func electControlledShutdown(c candidate) (leadership, bool) {
	leader, ok := firstWhere(c.replicas, func(id int32) bool { return c.eligible(id) && !slices.Contains(c.stopping, id) })
	if !ok {
		return leadership{}, false
	}
	return c.current.withLeader(leader, lists.Without(c.current.isr, c.stopping)), true
}
