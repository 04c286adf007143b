package sharing

// This file decides how long a queue stays in memory, and what its stored state has to know. Its
// functions have no side effects.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/sharestate"
)

// survivesRole decides whether a queue of the leader epoch queueEpoch stays valid, with its locks, when
// this broker learns its role at roleEpoch.
func survivesRole(queueEpoch int32, leads bool, roleEpoch int32) bool {
	switch {
	case !leads:
		return false
	case roleEpoch > queueEpoch+1:
		return false // another broker may have led in between, and changed the state
	}
	// The controller raises the epoch by one whenever a follower stops. Releasing the locks then would
	// deliver records twice during each rolling restart. A lower epoch is a late notification.
	return true
}

// queueUse is what may still need a queue.
type queueUse struct {
	members            int
	unstoredChanges    bool
	sendingDeadLetters bool
}

// keepsQueueOpen decides whether a queue has to stay in memory.
func (u queueUse) keepsQueueOpen() bool {
	switch {
	case u.members > 0:
		return true
	case u.unstoredChanges:
		return true // the last member's acknowledgements would be lost, and its records delivered again
	case u.sendingDeadLetters:
		return true // the remaining letters would wait until a member fetches again
	}
	return false
}

// isFenced reports whether the share coordinator has refused an operation because a later leader has
// claimed the state, or the state was reset. A retry would fail too.
func isFenced(err error) bool {
	return errors.Is(err, kerr.FencedLeaderEpoch) || errors.Is(err, kerr.FencedStateEpoch)
}

// needsLogPosition decides whether an operation is a reset that has to be completed with the status of
// the partition's leader.
func needsLogPosition(op sharestate.Operation) bool {
	switch {
	case op.Action != sharestate.Reset:
		return false
	case op.State.Start == sharestate.None:
		return false // share.auto.offset.reset chooses the offset later
	}
	// The group coordinator asks for it by the leader epoch None; see sharestate's FORMAT.md.
	return op.State.LeaderEpoch == sharestate.None
}

// withLogPosition returns the state of a reset, completed with the status of the partition's leader.
// status is nil if that has not responded; the next leader then adds the epoch when it loads the state.
func withLogPosition(reset sharestate.State, status *sharestate.Status) sharestate.State {
	if status == nil {
		return reset
	}
	if status.StartEpoch != nil {
		// Without the epoch, a truncation below the start offset would go unnoticed, and new records at
		// those offsets would be skipped.
		reset.LogEpoch = *status.StartEpoch
	}
	if status.LogStart > reset.Start {
		// The records that were deleted before the reset must not count as lost by the group.
		reset.Floor = status.LogStart
	}
	return reset
}
