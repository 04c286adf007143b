package sharing

// This file decides which requests and acknowledgements a share session accepts. Its functions have no
// side effects.

import (
	"cmp"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/refusal"
)

// The session epochs that open and close a session.
const (
	openEpoch  = 0
	closeEpoch = -1
)

// nextEpoch returns the session epoch of the request after one with epoch. After the highest comes 1,
// since 0 and -1 would open and close the session.
func nextEpoch(epoch int32) int32 {
	if epoch == math.MaxInt32 {
		return 1
	}
	return epoch + 1
}

// sessionError returns why a request does not fit its member's session, or nil. existing is that
// session, or nil. sessions is how many the broker has, and maxSessions its limit.
func sessionError(req *Request, existing *session, sessions, maxSessions int) error {
	if req.Epoch == openEpoch {
		return openingError(req, existing != nil, sessions, maxSessions)
	}
	switch {
	case existing == nil:
		return kerr.ShareSessionNotFound
	case req.Epoch == closeEpoch:
		return nil // a member can close its session without knowing the epoch
	case req.Epoch != existing.epoch:
		return kerr.InvalidShareSessionEpoch // a request or a response was lost, so the client must start again
	}
	return nil
}

// openingError returns why a request may not open a session, or nil. replaces says that the member
// already has one. sessions is how many the broker has, and maxSessions its limit.
func openingError(req *Request, replaces bool, sessions, maxSessions int) error {
	switch {
	case req.Fetch == nil:
		return kerr.InvalidShareSessionEpoch // only ShareFetch opens a session
	case req.hasAcknowledgements():
		return refusal.New(kerr.InvalidRequest, "the request that opens a share session must have no acknowledgements")
	case replaces:
		return nil // the number of sessions stays, so the limit must not lock the member out
	case sessions >= maxSessions:
		return refusal.New(kerr.ShareSessionLimitReached, "the broker has reached group.share.max.share.sessions=%d", maxSessions)
	}
	return nil
}

// acknowledgementError returns why the acknowledgements of a partition are refused before their records
// are looked at, or nil. accessErr is why the client may not read the partition, or nil. renews is the
// request's IsRenewAck. An unknown topic id is reported first, then invalid acknowledgements.
func acknowledgementError(acks []delivery.Acknowledgement, renews bool, accessErr error) error {
	if errors.Is(accessErr, kerr.UnknownTopicID) {
		return accessErr
	}
	return cmp.Or(delivery.Validate(acks, renews), accessErr)
}
