package simulation

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/zkstate"
)

// This file checks eligible leader replicas (KIP-966).

const (
	plantedAnyEligible = "every replica is eligible"
	plantedKeptLimit   = "a leader commits before its limit is removed"
)

// noteCommitLimit is called for each change of a partition's state, with its new limit. It reports
// whether the change elects an eligible leader replica from outside the ISR.
func (s *Sim) noteCommitLimit(in incarnation, before, now zkstate.PartitionState, limit *elr.Limit) (eligible bool) {
	h := s.history(in)
	l, found := s.findingOf(in, now.LeaderEpoch)
	outsider := now.Leader >= 0 && !slices.Contains(before.ISR, now.Leader)
	eligible = h.limit != nil && outsider && !(found && l.Leader == now.Leader)
	if h.limit != nil && limit == nil && now.Leader == before.Leader && slices.Equal(now.ISR, before.ISR) {
		s.Done.LimitsRemoved++
	}
	if h.limitPassed {
		s.check(limit == nil || limit.Offset > h.limit.Offset, "H22: %s keeps a commit limit below an acknowledged record", in.tp)
		s.check(!eligible, "H22: %s elects an eligible replica by a commit limit below an acknowledged record", in.tp)
	}
	h.limit = limit
	h.limitPassed = false
	if _, exists := s.exists(in); exists && limit != nil && !h.lossy && s.site == nil {
		s.check(h.end <= limit.Offset, "H22: %s has the commit limit %d, and committed is all up to %d", in.tp, limit.Offset, h.end)
	}
	return eligible
}

// checkAcknowledgedBelowLimit is called when the current leader acknowledges an acks=1 write. Without
// eligible replicas, a partition would keep the record by waiting for its last ISR member.
func (s *Sim) checkAcknowledgedBelowLimit(n *node, in incarnation, offset int64) {
	h := s.history(in)
	if h.limit == nil || offset < h.limit.Offset {
		return
	}
	// A new controller drops the limit of a restarted leader without a write (controller.mayIgnoreLimit).
	// noteCommitLimit checks that its next write does not have it.
	h.limitPassed = true
	current, _ := zkstate.DecodeControllerEpoch(s.zk.leader.nodes[zkstate.ControllerEpochPath].data)
	writer := s.facts.states[s.statePath(in.tp.Topic, in.tp.Partition)].ControllerEpoch
	s.check(writer < current, "H22: node %d acknowledges %s offset %d beyond the commit limit %d", n.id, in.tp, offset, h.limit.Offset)
}

// drawLimitPause chooses how long an acks=1 write prevents commit limits. With the product's hour in
// every run, few such writes would meet a limit.
func (s *Sim) drawLimitPause(seed uint64) {
	s.limitPause = time.Hour
	if !s.only.defaults {
		pauses := []time.Duration{time.Millisecond, 100 * time.Millisecond, 2 * time.Second, time.Hour}
		s.limitPause = pauses[seed/4%4]
	}
}

// lowAcks is what a replica has done about acks=1 writes and commit limits.
type lowAcks struct {
	acceptedAt time.Time  // of the last acknowledged write
	requested  *elr.Limit // the last limit that the replica has requested
}

func (b *broker) lowAcksOf(p *partition.Partition) *lowAcks {
	if b.lowAcks[p] == nil {
		b.lowAcks[p] = &lowAcks{}
	}
	return b.lowAcks[p]
}

// watchLowAcks is called before a write. It returns the function that checks the write's result, and one to
// call when Produce has returned.
func (b *broker) watchLowAcks(tp topicref.TopicPartition, acks int16) (checkResult func(error), noteIfHeld func()) {
	s, p := b.n.s, b.replicas.Partition(tp.Topic, tp.Partition)
	if acks != 1 || p == nil || p.Log() == nil {
		return func(error) {}, func() {}
	}
	log := p.Log()
	began, end := s.wallClock(), log.EndOffset()
	held := false // for an election, so that the write meets a limit only later
	noteIfHeld = func() { held = s.only.handovers && log.EndOffset() == end }
	return func(err error) {
		seen := b.lowAcksOf(p)
		switch {
		case err == nil && began.After(seen.acceptedAt):
			seen.acceptedAt = began
		case errors.Is(err, kerr.NotEnoughReplicas) && !held:
			s.Done.RefusedAtLimit++
			s.check(log.EndOffset() == end, "H22: node %d appends an acks=1 write to %s that it refuses", b.n.id, tp)
			s.check(s.wallClock().Equal(began), "H22: node %d lets an acks=1 write to %s wait for its refusal", b.n.id, tp)
		}
	}, noteIfHeld
}

// checkLimitPause checks that a leader requests no new commit limit soon after an acks=1 write.
func (b *broker) checkLimitPause(req partition.ISRChange) {
	if req.Limit == nil {
		return
	}
	s, seen := b.n.s, b.lowAcksOf(b.replicas.Partition(req.TP.Topic, req.TP.Partition))
	isRetry := req.Limit == seen.requested
	seen.requested = req.Limit
	since := s.wallClock().Sub(seen.acceptedAt)
	s.check(isRetry || since >= s.limitPause, "H22: node %d requests a commit limit for %s %v after an acks=1 write", b.n.id, req.TP, since)
}

// changeMinISR changes min.insync.replicas, which each broker learns at another time. s.logConfig has
// the lowest value.
func changeMinISR(s *Sim) {
	minISR := pick(s.w, []int32{1, 2, 3, 3})
	for _, n := range s.nodes {
		s.duringFaults(s.w.between(0, time.Second), func() { n.setMinISR(minISR) })
	}
}

// setMinISR lasts until the broker restarts.
func (n *node) setMinISR(minISR int32) {
	n.s.w.tracef("node %d: has min.insync.replicas=%d", n.id, minISR)
	for _, p := range n.broker.everyPartition() {
		if log := p.Log(); log != nil {
			config := *log.Config()
			config.MinInsync = minISR
			log.SetConfig(config)
		}
	}
}

// stopOneByOne kills all brokers in turn, and starts them in any order.
func stopOneByOne(s *Sim) {
	if slices.ContainsFunc(s.nodes, func(n *node) bool { return !n.up }) || !s.w.chance(0.3) {
		return
	}
	step := s.w.between(lagMax, 2*lagMax)
	all := time.Duration(len(s.nodes)) * step
	for i, at := range s.w.rand.Perm(len(s.nodes)) {
		n := s.nodes[at]
		s.duringFaults(time.Duration(i)*step, func() { s.kill(n) })
		s.duringFaults(all+s.w.between(0, 2*sessionTimeout), n.startAgain)
	}
}

// skipsLimitRemoval reports whether the planted bug confirms a change without sending it.
func (c *isrChanges) skipsLimitRemoval(req partition.ISRChange) bool {
	if !c.b.n.s.hasPlantedBug(plantedKeptLimit) {
		return false
	}
	status, _ := c.b.status(req.TP)
	return req.Limit == nil && len(req.ISR) == len(status.ISR)
}
