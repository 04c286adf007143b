package partition

import (
	"slices"
	"time"

	"barnabas/internal/extension/elr"
)

// This file is the leader's part in eligible leader replicas (KIP-966).
//
// Below min.insync.replicas the high watermark stands still, so replicas outside the ISR may have all
// committed records. The controller cannot rely on that by itself: the config can change at any time,
// and Kafka before 3.7 lacks the rule. So the leader stores a commit limit in the partition's state,
// by an AlterPartition request that leaves the ISR as it is. From that request on it commits nothing,
// until it knows of a state without the limit. Any other AlterPartition request removes it. Nor does it
// acknowledge an acks=1 write until then: without the limit the partition would wait for this leader,
// and keep the records.

// commitLimit is a leader's state for that.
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
	// noReviewUntil is the backoff after a rejected change of the limit, as by Barnabas 1.0.0.
	noReviewUntil time.Time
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
	wanted := checkable && c.underMinISR(minISR) && c.exposedEnd <= offset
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
