package logcheck

import (
	"slices"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
)

const noLeader = -1

// Partition is what an election needs to know besides the logs.
type Partition struct {
	Leader   int32
	ISR      []int32
	Replicas []int32 // in order of preference
	Adding   []int32 // those that a reassignment is adding
	Online   []int32 // those on live brokers that are not shutting down, in working log directories
	Unclean  bool    // a leader from outside the ISR is allowed, at the price of committed records
	// MayBeEligible are the replicas that can be elected for having all records below the commit limit.
	MayBeEligible []int32
}

type election struct {
	Partition
	round
}

// Elect finds a leader for a partition that needs one: the first trusted ISR member, else an eligible
// leader replica, else the replica with the most complete log.
// The caller passes the result to Elected or Defer.
func (k *Check) Elect(p Partition, now time.Time) (r Result) {
	c := election{p, k.round}
	c.Unclean = c.Unclean || k.requested
	switch trusted, eligible, pending := c.trusted(), c.eligible(), c.pendingMembers(); {
	case len(trusted)+len(eligible) > 0 && len(pending) > 0:
		r.Pending = pending
	case len(trusted) > 0:
		r = c.electTrusted(trusted)
	case len(eligible) > 0:
		r = c.electMostComplete(eligible)
		r.Eligible = true
	case slices.ContainsFunc(c.Online, c.inISR), c.Unclean && len(c.Online) > 0:
		r = c.electByComparison(k.HasWaited(now))
	}
	r.logs, r.Requested = k.logs, k.requested
	return r
}

// HasTrustedMember reports whether an online ISR member may lead without a comparison.
func (k *Check) HasTrustedMember(p Partition) bool { return len(election{p, k.round}.trusted()) > 0 }

func (c election) inISR(id int32) bool { return slices.Contains(c.ISR, id) }

func (c election) trusted() []int32 {
	return lists.Filter(lists.Without(c.Replicas, c.unconfirmed), func(id int32) bool {
		return slices.Contains(c.Online, id) && c.inISR(id) && !c.lacksCommittedRecords(id)
	})
}

func (c election) eligible() []int32 {
	return lists.Filter(c.MayBeEligible, func(id int32) bool { return c.logs[id].Eligible && !c.lacksCommittedRecords(id) })
}

// pendingMembers returns the online ISR members whose reports are worth waiting for, so that members
// that restart together all stay in the ISR.
func (c election) pendingMembers() []int32 {
	if c.Leader != noLeader || c.overdue {
		return nil
	}
	return lists.Filter(c.Online, func(id int32) bool {
		_, reported := c.logs[id]
		return c.inISR(id) && slices.Contains(c.unconfirmed, id) && !reported
	})
}

func (c election) electTrusted(trusted []int32) Result {
	// The trust can be misplaced, as in a virtual machine that was reverted to a snapshot.
	if known := lists.Filter(lists.Filter(c.Online, c.inISR), c.hasKnownLog); c.Leader == noLeader && lists.Subset(trusted, known) {
		if best := c.electMostComplete(known); !lists.Subset(trusted, best.ISR) {
			return best
		}
	}
	leader := trusted[0]
	if slices.Contains(trusted, c.Leader) {
		leader = c.Leader
	}
	return Result{Elected: true, Leader: leader, ISR: lists.Filter(c.ISR, func(id int32) bool {
		return slices.Contains(trusted, id) || slices.Contains(c.presumed, leader) && slices.Contains(c.unconfirmed, id)
	})}
}

// electMostComplete elects the most complete of some logs. If that is an ISR member's, the members
// that equal it stay.
func (c election) electMostComplete(among []int32) Result {
	leader := c.mostComplete(among)
	r := Result{Elected: true, Compared: true, Leader: leader, ISR: []int32{leader}}
	if c.inISR(leader) {
		r.ISR = lists.Filter(c.ISR, func(id int32) bool { return slices.Contains(among, id) && sameEnd(c.logs[id], c.logs[leader]) })
	}
	return r
}

// electByComparison compares the logs of the online replicas, or returns those that it waits for.
func (c election) electByComparison(waited bool) Result {
	known := lists.Filter(c.Online, c.hasKnownLog)
	refused := lists.Filter(c.Online, func(id int32) bool { return c.logs[id].length == lengthFailed })
	if pending := lists.Without(c.Online, slices.Concat(known, refused)); len(pending) > 0 && !c.overdue {
		return Result{Pending: pending}
	}
	// A replica that is being added may have been in the ISR and left it, so it is waited for too. It
	// does not count for the majority, since it may as well have no log.
	counted := lists.Without(c.Replicas, lists.Without(c.Adding, c.ISR))
	missing, members := lists.Without(c.Replicas, known), lists.Filter(known, c.inISR)
	majority := len(members) > 0 && 2*len(lists.Without(counted, known)) < len(counted)
	sound := slices.ContainsFunc(members, func(id int32) bool {
		return c.logs[id].Doubt.Level() < logreport.Suspect && !c.lacksCommittedRecords(id)
	})
	// Without a majority, it takes a member with no sign of a loss, and a second one unless it is the
	// last. Only overlapping failures can have taken records from those.
	enough := majority || sound && len(members) >= min(2, len(c.ISR))
	among, cause := known, extension.LossCompared
	switch {
	case len(missing) == 0 && len(known) > 0:
	case c.Unclean && sound:
		cause = extension.LossUnclean
	case c.Unclean && len(known)+len(refused) > 0:
		among, cause = slices.Concat(known, refused), extension.LossUnclean
	case enough && waited:
		cause = extension.LossTimed
	default:
		return Result{Missing: missing, mayStopWaiting: enough}
	}
	r := c.electMostComplete(among)
	r.Missing, r.Loss = missing, cause
	r.Agreed = c.hasKnownLog(r.Leader) && !slices.ContainsFunc(known, func(id int32) bool { return !c.agrees(id, r.Leader, known) })
	return r
}
