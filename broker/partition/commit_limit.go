package partition

import (
	"slices"
	"time"

	"barnabas/internal/protocol/elr"
)

// This file is the leader's part in eligible leader replicas (KIP-966).
//
// Below min.insync.replicas the high watermark stands still, so replicas outside the ISR may have all
// committed records. The controller cannot rely on that by itself: the config can change at any time,
// and Kafka before 3.7 lacks the rule. So the leader stores a commit limit in the partition's state,
// by an AlterPartition request that leaves the ISR as it is. From that request on it commits nothing,
// until it knows of a state without the limit. Any other AlterPartition request removes it.
//
// Writes with acks=0 or acks=1 ("low acks") go on below min.insync.replicas, and an eligible replica
// would lose them. So a partition that has recently had such a write stores no limit, and waits for
// an ISR member as on Kafka 3.9. An acks=1 write that still meets a limit is acknowledged only after
// the limit's removal.

const (
	// lowAcksPause is how long a partition stores no limit after a write with low acks.
	lowAcksPause = time.Hour
	// removalWait is how long acks=1 writes wait for the removal of a limit. It is short because
	// responses are sent in order, so the other topics of the connection wait too.
	removalWait = time.Second
)

// commitLimit is a replica's state for commit limits.
type commitLimit struct {
	limit *elr.Limit // the limit that the partition's state may have
	// inheritedEnd is the log end at which this replica took over from previousLeader, whose high
	// watermark may have been that far.
	inheritedEnd   int64
	previousLeader int32
	// exposedEnd is the end of the records that clients rely on even if they are not committed: those
	// of acks=0 and acks=1, and those that a group coordinator serves. A partition with such records
	// waits for an ISR member, since an eligible replica would lose them. It is not stored, so a new
	// leader counts its whole log.
	exposedEnd int64
	// noReviewUntil is the backoff after a rejected change of the limit.
	noReviewUntil time.Time

	pause time.Duration // lowAcksPause, except in a simulation
	// lowAcksAt is when this replica last accepted or fetched a write with low acks. A follower keeps
	// the time for its own leadership: in a planned stop, ZooKeeper may be gone before the producer's
	// first write reaches the new leader, which could then not remove a limit.
	lowAcksAt  time.Time
	lowAcksEnd int64 // the end of the last such write that this leader has accepted

	// removalDue is when acks=1 writes stop waiting for the removal of limit. It is zero until such a
	// write has met the limit.
	removalDue    time.Time
	refusalLogged bool
}

// epochLog is what a commit limit says about a log.
type epochLog interface {
	StartOffset() int64
	EpochAt(offset int64) (int32, bool)
}

// reviewLimit returns the ISR change that stores, renews or removes the limit, if one is due.
// controller is the epoch of a controller that takes this partition's limit, or 0.
func (c *core) reviewLimit(now time.Time, log epochLog, minISR, controller int32) *ISRChange {
	backsOff := c.limit != nil && now.Before(c.noReviewUntil)
	if c.inFlight != nil || c.hasUnassignedMember() || backsOff {
		return nil
	}
	offset, start := max(c.hw.Offset, c.inheritedEnd), log.StartOffset()
	if c.limit != nil {
		offset = c.limit.Offset
	}
	epoch, hasEpoch := log.EpochAt(offset - 1)
	checkable := controller > 0 && (hasEpoch || start == offset)
	losesNothing := c.exposedEnd <= offset
	wanted := checkable && c.underMinISR(minISR) && losesNothing && !c.hasRecentLowAcks(now)
	current := c.limit != nil && c.limit.Controller == controller && c.limit.LogStart == start
	switch {
	case wanted && current, !wanted && c.limit == nil:
		return nil
	}
	c.propose(c.isr, None)
	c.inFlight.keepsISR = true
	if wanted {
		c.limit = &elr.Limit{
			Offset: offset, LastEpoch: epoch, LogStart: start, HighWatermark: min(c.hw.Offset, offset),
			Replicas: c.outsidersWith(offset), Controller: controller,
		}
		c.inFlight.limit = c.limit
	}
	return c.pendingISRRequest()
}

// outsidersWith returns the replicas outside the ISR that are known to have had the records below an
// offset.
func (c *core) outsidersWith(offset int64) (ids []int32) {
	for _, r := range c.remotes {
		had := r.id == c.previousLeader && offset == c.inheritedEnd || slices.Contains(c.limit.Eligible(), r.id)
		if (had || r.end.Offset >= offset) && !slices.Contains(c.isr, r.id) {
			ids = append(ids, r.id)
		}
	}
	return ids
}

// expose notes that clients are going to rely on the records below end. The next review removes a
// limit that they are beyond.
func (c *core) expose(end int64) { c.exposedEnd = max(c.exposedEnd, end) }

// isBeyondLimit reports whether an eligible replica may be elected without some record below end.
func (c *core) isBeyondLimit(end int64) bool { return c.limit != nil && c.limit.Offset < end }

// resetLimit takes the limit of a new partition state, which may be nil. No write has waited for it.
func (c *core) resetLimit(limit *elr.Limit) {
	c.limit = limit
	c.removalDue = time.Time{}
	c.refusalLogged = false
}

// acceptLowAcks notes an appended write with acks=0 or acks=1 that ends at end. It reports whether
// the response has to wait for the removal of a limit.
func (c *core) acceptLowAcks(now time.Time, acks int16, end int64) (waits bool) {
	c.expose(end)
	c.lowAcksAt = now
	c.lowAcksEnd = max(c.lowAcksEnd, end)
	waits = acks == 1 && c.isBeyondLimit(end)
	if waits && c.removalDue.IsZero() {
		c.removalDue = now.Add(removalWait)
	}
	return waits
}

func (c *core) hasRecentLowAcks(now time.Time) bool {
	return !c.lowAcksAt.IsZero() && now.Sub(c.lowAcksAt) < c.pause
}

// hasLowAcksFrom reports whether this leader has recently accepted a write with low acks that a
// follower at offset has yet to fetch.
func (c *core) hasLowAcksFrom(now time.Time, offset int64) bool {
	return offset < c.lowAcksEnd && c.hasRecentLowAcks(now)
}

// isRemovalOverdue reports whether acks=1 writes are refused, because one has waited in vain for the
// removal of the current limit.
func (c *core) isRemovalOverdue(now time.Time) bool {
	return !c.removalDue.IsZero() && !now.Before(c.removalDue)
}
