package partition

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/elr"
	"barnabas/internal/storage/commitlog"
)

// pendingISR is an ISR change that awaits its response.
type pendingISR struct {
	serial       int64 // matches a response to this change
	adds         int32 // the replica an expansion would add; None for a shrink
	want         []ISRMember
	retryAt      time.Time // when to resend the change; zero while a response is awaited
	tries        int
	afterRestart bool // the shrink is due to a follower's restart, not its lag; used in log messages
	passesOver   bool // the shrink is due to full disks; used in log messages

	// keepsISR is set if the change only stores limit or, if that is nil, removes the commit limit.
	keepsISR bool
	limit    *elr.Limit
	fetched  []int32 // the followers that have fetched during such a change

	// rejected is set once the controller has rejected the change, while an earlier attempt may still
	// reach it. withdrawing is set while the request to send is the withdrawal, not the change.
	rejected, withdrawing bool
}

// Backoff between attempts of an ISR change whose outcome is unknown.
const (
	minISRRetryBackoff = 50 * time.Millisecond
	maxISRRetryBackoff = 5 * time.Second
)

// expandBackoff is how long a leader waits after a rejected ISR expansion before it requests
// another. Followers fetch many times a second, and each fetch would otherwise repeat the request.
const expandBackoff = time.Second

// mayJoinISR reports whether a replica may be added to the ISR: its broker is alive, and the
// position the leader knows was fetched under the broker's current broker epoch (KIP-903; Kafka
// checks the latter in KRaft mode only).
func (c *core) mayJoinISR(r *remoteReplica) bool {
	b, alive := c.brokers[r.id]
	if !alive || r.restarted {
		return false
	}
	return b.Epoch < 0 || r.brokerEpoch < 0 || r.brokerEpoch == b.Epoch
}

// maybeExpand requests an ISR expansion when the follower has reached the high watermark and the
// start of this leader's epoch. Without the second condition, a follower could join, be elected,
// and lose records that were committed before this leader's high watermark caught up (KAFKA-7128,
// hazard H11).
func (c *core) maybeExpand(now time.Time, i int) *ISRChange {
	r := &c.remotes[i]
	if f := c.inFlight; f != nil && f.keepsISR && !slices.Contains(f.fetched, r.id) {
		f.fetched = append(f.fetched, r.id)
	}
	if c.inFlight != nil || now.Before(c.noExpandUntil) || slices.Contains(c.isr, r.id) || !c.mayJoinISR(r) {
		return nil
	}
	if r.end.Offset < c.hw.Offset || r.end.Offset < c.epochStart || now.Before(r.passedOverUntil) || slices.Contains(c.mayBeDeleted, r.id) {
		return nil
	}
	return c.propose(append(slices.Clone(c.isr), r.id), r.id)
}

// maybeShrink requests the removal of followers that have not caught up within
// replica.lag.time.max.ms, and of members that are no longer assigned (hazard H19).
func (c *core) maybeShrink(now time.Time, end int64) *ISRChange {
	if c.role != roleLeader || c.inFlight != nil {
		return nil
	}
	keep := make([]int32, 0, len(c.isr))
	for _, id := range c.isr {
		i := findRemote(c.remotes, id)
		if id == c.self || (i >= 0 && c.inSync(&c.remotes[i], end, now)) {
			keep = append(keep, id)
		}
	}
	if len(keep) == len(c.isr) {
		return nil
	}
	return c.propose(keep, None)
}

// removeRestarted requests the removal of an ISR member that restarted and lacks committed records.
// It must not be elected.
func (c *core) removeRestarted(id int32) *ISRChange {
	if c.inFlight != nil || !slices.Contains(c.isr, id) {
		return nil
	}
	keep := slices.DeleteFunc(slices.Clone(c.isr), func(m int32) bool { return m == id })
	change := c.propose(keep, None)
	c.inFlight.afterRestart = true
	return change
}

// propose starts an ISR change. Each member carries the broker epoch with which it fetched, also on
// a retry: after a restart its current broker epoch differs (hazard H17).
func (c *core) propose(want []int32, adds int32) *ISRChange {
	c.lastSerial++
	members := make([]ISRMember, len(want))
	for i, id := range want {
		members[i] = ISRMember{ID: id, BrokerEpoch: c.liveBrokerEpoch(id)}
		if j := findRemote(c.remotes, id); j >= 0 {
			members[i].BrokerEpoch = c.remotes[j].brokerEpoch
		}
	}
	c.inFlight = &pendingISR{serial: c.lastSerial, adds: adds, want: members}
	return c.pendingISRRequest()
}

// pendingISRRequest builds the request for the pending ISR change, or for its withdrawal.
func (c *core) pendingISRRequest() *ISRChange {
	change := &ISRChange{
		LeaderID:        c.self,
		LeaderEpoch:     c.leaderEpoch,
		ControllerEpoch: c.controllerEpoch,
		PartitionEpoch:  c.partitionEpoch,
		Recovering:      c.recovering,
		serial:          c.inFlight.serial,
		keepsISR:        c.inFlight.keepsISR,
	}
	if c.inFlight.withdrawing {
		// Kafka's controller writes nothing for the list that it already has, so reverse the order.
		for _, id := range slices.Backward(c.isr) {
			change.ISR = append(change.ISR, ISRMember{ID: id, BrokerEpoch: None})
		}
		return change
	}
	change.ISR, change.Limit = slices.Clone(c.inFlight.want), c.inFlight.limit
	change.flushBeforeSending = c.flush != FlushAsKafka && c.shrinksToLeaderOnly() && len(c.remotes) > 0
	return change
}

// handleISRResponse handles the response to an ISR change:
//
//   - A returned state (with a non-empty ISR) is the committed one, even if it differs from the
//     request: the controller may have newer state.
//   - The same holds for a state that was read back after an error (hazard H16). A newer leader
//     epoch in it means that this leader was replaced and will get a LeaderAndIsr request.
//   - OPERATION_NOT_ATTEMPTED and INELIGIBLE_REPLICA mean that this attempt was not applied. The
//     committed ISR stays, and a later fetch proposes the change again (hazard H18).
//   - They say nothing about an earlier attempt that got no response. It may arrive once the replica
//     is eligible, and add a follower for which this leader no longer waits (hazard H59). So the
//     change stays pending until it is withdrawn: the leader requests the committed ISR, which
//     raises the partition epoch and thereby invalidates every earlier attempt.
//   - After any other error the outcome is unknown. The change stays pending, so that the high
//     watermark and acknowledgements keep using the larger ISR, and is retried. That is safe: the
//     ISRChanger treats an equal stored state as success.
func (c *core) handleISRResponse(now time.Time, serial int64, got ISRChanged, err error, end commitlog.Position, minISR int32) actions {
	f := c.inFlight
	if c.role != roleLeader || f == nil || f.serial != serial {
		return actions{}
	}
	var out *ISRChange
	switch {
	case len(got.ISR) > 0 && got.PartitionEpoch >= 0:
		if got.LeaderEpoch != c.leaderEpoch || got.LeaderID != c.self {
			c.scheduleISRRetry(now, maxISRRetryBackoff)
			return actions{}
		}
		if got.PartitionEpoch < c.partitionEpoch || err != nil && got.PartitionEpoch == c.partitionEpoch {
			// The returned state is stale. That includes the previous state read back after a lost
			// response: a ZooKeeper server may not have the write yet (hazard H33). A retry either
			// applies the change or finds it applied.
			c.scheduleISRRetry(now, minISRRetryBackoff)
			return actions{}
		}
		c.endIdle()
		c.isr = slices.Clone(got.ISR)
		c.partitionEpoch = got.PartitionEpoch
		c.recovering = got.Recovering
		c.inFlight = nil
		if i := findRemote(c.remotes, f.adds); i >= 0 && c.remotes[i].restarted {
			// The follower restarted while the change was in flight. Apache Kafka's controller adds
			// it to the ISR anyway, so request its removal.
			out = c.removeRestarted(f.adds)
		}
		if f.limit == nil || f.withdrawing {
			c.resetLimit(nil)
		}
		for _, id := range f.fetched { // their next fetch may take replica.fetch.wait.max.ms
			if i := findRemote(c.remotes, id); i >= 0 && out == nil {
				out = c.maybeExpand(now, i)
			}
		}
	case errors.Is(err, kerr.OperationNotAttempted), errors.Is(err, kerr.IneligibleReplica):
		c.noExpandUntil = now.Add(expandBackoff)
		if f.keepsISR {
			c.noReviewUntil = c.noExpandUntil
		}
		if i := findRemote(c.remotes, f.adds); i >= 0 {
			c.remotes[i].expansionRejected = true
		}
		if resent := f.tries > 0 || errors.Is(err, kerr.RequestTimedOut); resent && !f.withdrawing {
			f.rejected, f.withdrawing, f.tries = true, true, 0
			return actions{change: c.pendingISRRequest()}
		}
		// Only Kafka's controller rejects a withdrawal, if an ISR member is
		// down or stopping. Holding up writes for that would be worse than Kafka.
		c.inFlight = nil
	case f.rejected && errors.Is(err, kerr.InvalidUpdateVersion):
		// Of the change and its withdrawal, the other one was applied. Its retry returns the state.
		f.withdrawing = !f.withdrawing
		c.scheduleISRRetry(now, minISRRetryBackoff)
		return actions{}
	case errors.Is(err, kerr.FencedLeaderEpoch), errors.Is(err, kerr.InvalidUpdateVersion),
		errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID),
		errors.Is(err, kerr.InvalidRequest), errors.Is(err, kerr.NewLeaderElected):
		// The controller has newer state and should send a LeaderAndIsr request. Retry slowly
		// anyway: that costs little, and resolves the change if the request never comes.
		c.scheduleISRRetry(now, maxISRRetryBackoff)
		return actions{}
	default:
		c.scheduleISRRetry(now, minISRRetryBackoff)
		return actions{}
	}
	return actions{highWatermark: c.maybeRaiseHighWatermark(now, end, minISR), change: out}
}

// scheduleISRRetry schedules the pending ISR change to be sent again.
func (c *core) scheduleISRRetry(now time.Time, first time.Duration) {
	wait := first << min(c.inFlight.tries, 10)
	c.inFlight.tries++
	c.inFlight.retryAt = now.Add(min(wait, maxISRRetryBackoff))
}

// dueISRRetry returns the pending ISR change if it is time to send it again.
func (c *core) dueISRRetry(now time.Time) *ISRChange {
	f := c.inFlight
	if c.role != roleLeader || f == nil || f.retryAt.IsZero() || now.Before(f.retryAt) {
		return nil
	}
	f.retryAt = time.Time{}
	return c.pendingISRRequest()
}
