package partition

import (
	"slices"
	"time"

	"barnabas/internal/storage/commitlog"
)

// The high watermark of a leader is the smallest log end among
//
//   - the leader itself,
//   - every member of the maximal ISR: the committed one plus the replica that an expansion in
//     flight would add. A leader cannot know whether the controller has already committed the
//     expansion; counting the new member is the stricter and therefore safe reading (KIP-497,
//     hazard H12). For a shrink in flight the old, larger set counts for the same reason,
//   - every assigned live replica that is caught up although it is not in the ISR. Otherwise the
//     high watermark of an ISR of one would stay ahead of that replica forever, and it could never
//     join. A replica whose expansion was rejected does not count until it may be proposed again: a
//     broker that shuts down is caught up, stops fetching, and would block acks=all requests. Nor
//     does one that is fenced for its disk, which the controller would reject.
//
// A leader that is the only ISR member counts only its flushed records (flush_policy.go).
//
// The high watermark does not advance while the committed ISR has a member that is no longer an
// assigned replica. That happens during a reassignment: the member's log end is unknown, and a new
// controller may still elect it (hazard H19). Kafka ignores such a member. The member leaves soon:
// the controller removes it, or this leader requests its removal.
//
// Nor does it advance while the committed ISR is below the effective min.insync.replicas: consumers
// must not see records with fewer copies than the topic requires (KIP-966). A commit limit
// holds it until the controller has removed that (commit_limit.go).

// maybeRaiseHighWatermark raises the high watermark as far as the rules allow and reports whether
// it moved. end is the leader's log end. It must be called whenever an input changes, including the
// live brokers and the time: a producer that waits for the high watermark may be the only source of
// further appends.
func (c *core) maybeRaiseHighWatermark(now time.Time, end commitlog.Position, minISR int32) bool {
	held := c.underMinISR(minISR) || c.limit != nil || c.hasUnassignedMember()
	if c.role != roleLeader || held {
		return false
	}
	to := end
	if c.commitsFlushedOnly() && c.durable.Offset < to.Offset {
		to = c.durable
	}
	for i := range c.remotes {
		r := &c.remotes[i]
		if r.end.Offset < to.Offset && (c.inMaximalISR(r.id) || c.aboutToJoinISR(r, end, now)) {
			to = r.end
		}
	}
	if to.Offset <= c.hw.Offset {
		return false
	}
	c.hw = to
	return true
}

// hasUnassignedMember reports whether the committed ISR has a member that is not an assigned
// replica.
func (c *core) hasUnassignedMember() bool {
	for _, id := range c.isr {
		if id != c.self && findRemote(c.remotes, id) < 0 {
			return true
		}
	}
	return false
}

// inMaximalISR reports whether a replica is in the maximal ISR.
func (c *core) inMaximalISR(id int32) bool {
	return slices.Contains(c.isr, id) || (c.inFlight != nil && c.inFlight.adds == id)
}

// maximalISR returns the maximal ISR, which the high watermark and acknowledgements use.
func (c *core) maximalISR() []int32 {
	if c.inFlight == nil || c.inFlight.adds == None {
		return c.isr
	}
	return append(slices.Clone(c.isr), c.inFlight.adds)
}

func (c *core) aboutToJoinISR(r *remoteReplica, end commitlog.Position, now time.Time) bool {
	return !r.expansionRejected && c.inSync(r, end.Offset, now) && c.mayJoinISR(r) && (c.brokerDown == nil || !c.brokerDown(r.id))
}

// inSync reports whether a follower is at the leader's log end, or was within the last
// replica.lag.time.max.ms. The follower of an idle partition stays in sync however long it does not
// fetch, because its log end equals the leader's (hazard H15).
func (c *core) inSync(r *remoteReplica, end int64, now time.Time) bool {
	if r.end.Offset == end {
		return true
	}
	caughtUp := r.caughtUpAt()
	return !caughtUp.IsZero() && now.Sub(caughtUp) <= c.maxLag
}

// followerHW returns a follower's high watermark after a fetch: the leader's, limited to the local
// log.
func followerHW(leaderHW, logStart, end int64) int64 {
	return max(logStart, min(leaderHW, end))
}

// lowWatermark is the smallest log start among the leader and its live followers: DeleteRecords
// completes when it reaches the requested offset. A live follower that has not fetched yet counts
// as -1.
func (c *core) lowWatermark(logStart int64) int64 {
	low := logStart
	for i := range c.remotes {
		r := &c.remotes[i]
		if _, alive := c.brokers[r.id]; alive && r.logStart < low {
			low = r.logStart
		}
	}
	return low
}
