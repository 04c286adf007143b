package simulation

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/extension/writehold"
)

// This file has the holds of acks=1 writes before planned elections (H65), and the scenario in which
// leaders change only as planned, so that no such write may be lost (I40).

const (
	plantedNoHold = "acks=1 writes are not held for an election"
	plantedNoWait = "a successor counts as caught up"
)

// plannedChanges is the scenario without faults. Its followers pause now and then, so
// that a successor can be behind for longer than an election takes.
var plannedChanges = scenario{handovers: true, plannedOnly: true, eligible: true, plans: true, kinds: []faultKind{}, groups: &groupKinds{},
	adminOps: []func(*Sim){createTopic, flipLeader, flipLeader, electByAPI, reassignByAPI, reassignByZnode, cancelReassignment, restartAsPlanned},
	prepare: func(s *Sim) {
		s.faults.lose, s.faults.delay, s.faults.repeat = 0, 0, 0
		s.zk.maxLag = min(s.zk.maxLag, 10*time.Millisecond)
	}}

// canHoldWrites is false for the brokers that stand for Kafka or Barnabas 1.6: all in a run without
// handovers, and the fifth in a run with faults.
func (b *broker) canHoldWrites() bool {
	only := &b.n.s.only
	return only.handovers && (only.plannedOnly || b.n.id != 5)
}

func (b *broker) holdWrites(req *kmsg.LeaderAndISRRequest, holds writehold.Request) kmsg.Response {
	s := b.n.s
	s.check(b.canHoldWrites(), "H65: broker %d is asked to hold writes, and has not said that it can", b.n.id)
	if s.hasPlantedBug(plantedNoHold) {
		holds.Hold = nil
	}
	result, err := b.replicas.HoldWrites(partition.HoldWrites{
		ControllerID: req.ControllerID, ControllerEpoch: req.ControllerEpoch, BrokerEpoch: req.BrokerEpoch, Request: holds,
	})
	if err == nil {
		b.checkEpochsNotStale(req.ControllerEpoch, req.BrokerEpoch)
		s.w.tracef("node %d: holds %v, releases %v; behind are %v", b.n.id, holds.Hold, holds.Release, result.Behind)
		s.Done.Holds += len(holds.Hold) - len(result.Behind)
		s.Done.SuccessorsBehind += len(result.Behind)
	}
	if s.hasPlantedBug(plantedNoWait) {
		result.Behind = nil
	}
	resp := req.ResponseKind().(*kmsg.LeaderAndISRResponse)
	resp.ErrorCode = codeOf(err)
	result.Attach(resp)
	return resp
}

// followerPause is the time between a follower's fetches.
func (s *Sim) followerPause() time.Duration {
	if s.only.plannedOnly && s.w.chance(0.2) {
		return s.w.between(0, lagMax/4)
	}
	return time.Millisecond
}

// startAcksOneProducers makes it likely that an election meets an acks=1 write.
func (s *Sim) startAcksOneProducers() {
	for range 4 {
		p := &producer{s: s, id: len(s.producers), acks: 1, to: map[incarnation]*partitionProducer{}}
		s.producers = append(s.producers, p)
		p.scheduleWrite()
	}
}

// checkAcksOneKept checks that the current leader has every write that was acknowledged with acks=1 (I40).
func (s *Sim) checkAcksOneKept(n *node, in incarnation, entries []entry) {
	stored := make(map[string]bool, len(entries))
	for i := range entries {
		stored[entries[i].value] = true
	}
	for _, value := range s.history(in).acksOne {
		if !stored[value] {
			s.check(false, "I40: leader %d of %s lacks %q, which was acknowledged with acks=1", n.id, in.tp, value)
		}
	}
}

// restartAsPlanned is a step of a rolling restart.
func restartAsPlanned(s *Sim) {
	n := pick(s.w, s.nodes)
	if s.restarting || slices.ContainsFunc(s.nodes, func(n *node) bool { return !n.up || n.broker.epoch == 0 }) {
		return
	}
	s.restarting = true
	n.shutDownInOrder(shutdownAttempts, func() {
		s.w.schedule(2*sessionTimeout, func() {
			n.startAgain()
			s.restarting = false
		})
	})
}

// shutdownAttempts is controlled.shutdown.max.retries.
const shutdownAttempts = 3

// shutDownInOrder stops a broker after its controlled shutdown. Only the attempts that the controller has
// carried out count, so the broker then leads no partition that has a successor.
func (n *node) shutDownInOrder(attempts int, stopped func()) {
	again := func() { n.later(100*time.Millisecond, func() { n.shutDownInOrder(attempts, stopped) }) }
	active := n.s.activeController()
	if active == nil {
		again()
		return
	}
	req := kmsg.NewPtrControlledShutdownRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 3, n.id, n.broker.epoch
	n.broker.replicas.BeginShutdown()
	call(n, active, 10*time.Second, func(c *node, respond func(kmsg.Response)) { c.handleRequest(encodeAndDecode(req), respond) }, func(r kmsg.Response) {
		resp, responded := r.(*kmsg.ControlledShutdownResponse)
		if !responded || resp.ErrorCode != 0 {
			again()
			return
		}
		attempts--
		if len(resp.PartitionsRemaining) > 0 && attempts > 0 {
			again()
			return
		}
		n.broker.replicas.RefuseHeldWrites()
		n.stopCleanly()
		stopped()
	})
}
