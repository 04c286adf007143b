package simulation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
)

// This file has a share group and its members. Every member consumes every partition, so the group
// coordinator is left out.

const (
	// jobsTopic is never deleted. Otherwise it is a plain topic, which may lose records.
	jobsTopic       = "jobs"
	deadLetterTopic = "dlq.jobs"
)

// shareGroup consumes jobsTopic, and tableTopic with its transactions and gaps if the run has it.
type shareGroup struct {
	s                                *Sim
	rules                            delivery.Rules
	latest, readCommitted            bool
	updatesPerSnapshot, pruneRecords int
	partitions                       []*sharePartition
}

func isShareGroupTopic(topic string) bool {
	return topic == sharestate.Topic || topic == deadLetterTopic
}

func (s *Sim) createShareGroup() {
	if !s.only.queues {
		return
	}
	w := s.w
	g := &shareGroup{
		s: s, latest: w.chance(0.3), readCommitted: w.chance(0.7),
		updatesPerSnapshot: pick(w, []int{2, 500}), pruneRecords: pick(w, []int{5, 40}),
		rules: delivery.Rules{
			LockMs: pick(w, []int64{400, 1500}), DeliveryLimit: pick(w, []int16{2, 3, 5}), MaxLocks: pick(w, []int64{20, 2000}),
			MayRenew: true, DeadLetters: w.chance(0.8),
		},
	}
	s.shares = g
	if s.drawsEverything() && w.chance(0.7) {
		// A record needs three partitions at once. At the usual rates of faults, few are finished.
		f := &s.faults
		s.only.warmUp, f.every, f.lose, f.delay = 3*time.Second, max(f.every, time.Second), f.lose/5, f.delay/5
	}
	s.writeTopic(sharestate.Topic, coordinatorPartitions)
	s.writeTopic(deadLetterTopic, 1)
	s.writeTopic(jobsTopic, durablePartitions)
	for index := range int32(durablePartitions) {
		g.consume(topicref.TopicPartition{Topic: jobsTopic, Partition: index})
	}
	if s.compaction != nil {
		g.consume(topicref.TopicPartition{Topic: tableTopic})
	}
	g.planJob()
}

func (g *shareGroup) consume(tp topicref.TopicPartition) {
	p := &sharePartition{shareGroup: g, tp: tp, key: sharestate.Key{Group: "workers", Partition: tp.Partition}, jobs: map[int64][]*job{}}
	copy(p.key.TopicID[:], tp.Topic)
	g.partitions = append(g.partitions, p)
	p.resets = tp.Topic == jobsTopic && tp.Partition == 0 && !g.latest
	after := pick(g.s.w, []time.Duration{0, 0, g.s.w.between(0, faultPhase/2)})
	switch {
	case p.resets && g.s.only.lateReset:
		g.s.w.schedule(after+faultPhase/2, p.planReset)
	case p.resets:
		g.s.w.schedule(after, p.planReset)
	default:
		g.s.w.schedule(after, p.planCreation)
	}
	for i := range 3 {
		m := &shareMember{sharePartition: p, demand: delivery.Request{
			Member: fmt.Sprint("worker", i), MaxRecords: pick(g.s.w, []int64{2, 7, 500}), BatchSize: pick(g.s.w, []int64{1, 500}), Strict: g.s.w.chance(0.5),
		}}
		m.planRequest()
	}
}

// planJob writes to jobsTopic until the faults end, and now and then deletes records.
func (g *shareGroup) planJob() {
	s := g.s
	s.duringFaults(s.w.between(20*time.Millisecond, 150*time.Millisecond), func() {
		if tp := pick(s.w, g.partitions[:durablePartitions]).tp; s.w.chance(0.01) {
			s.runUnlessDropped(func() { s.deleteRecordsOf(tp) })
		} else {
			pick(s.w, s.producers).writeTo(s.incarnation(tp))
		}
		g.planJob()
	})
}

// loseJobs lets a leader of jobsTopic commit alone, and kills it.
func loseJobs(s *Sim) {
	p := pick(s.w, s.shares.partitions[:durablePartitions])
	tp := p.tp
	n := s.leaderFor(tp)
	if n == nil || !s.w.chance(0.4) {
		return
	}
	for _, id := range n.broker.metadata[tp].Replicas {
		s.cutLink(n, s.nodes[id-1], 3*lagMax, 3*lagMax)
	}
	crashAfter := s.w.between(2*lagMax, 3*lagMax)
	if p.resets {
		// The reset reads an end that only this leader has.
		s.w.schedule(crashAfter-time.Millisecond, p.planReset)
	}
	s.duringFaults(crashAfter, func() {
		if s.inject(crash, n); n.previousSession != nil && !n.previousSession.expired {
			s.zk.expire(n.previousSession)
		}
	})
}

// replaceQueueLeader has a leader replaced that still reaches members and the share coordinator.
func replaceQueueLeader(s *Sim) {
	p := pick(s.w, s.shares.partitions)
	n := s.leaderFor(p.tp)
	if n != nil && n != s.leaderFor(p.statePartition()) && !slices.ContainsFunc(s.nodes, func(o *node) bool { return o.cutFromZK }) {
		s.inject(cutFromZooKeeper, n)
		s.inject(endSession, n)
	}
}

// planCreation creates the state, as the group coordinator does, or an operator after its loss.
func (p *sharePartition) planCreation() {
	p.createBy(sharestate.Create, sharestate.State{Start: sharestate.None})
}

// createBy repeats an operation until the partition has a state.
func (p *sharePartition) createBy(action sharestate.Action, state sharestate.State) {
	p.s.w.schedule(200*time.Millisecond, func() {
		if p.created {
			return
		}
		p.pollsFrom = p.s.w.now + 3*lagMax
		n := pick(p.s.w, p.s.nodes)
		n.later(0, func() {
			n.broker.callShareCoordinator(p, action, state, func(r sharestate.Result) {
				// A reset is fenced if an earlier attempt has succeeded without a response.
				p.created = p.created || r.Err == nil || errors.Is(r.Err, kerr.FencedStateEpoch)
			})
		})
		p.createBy(action, state)
	})
}

// planReset creates the state by a reset, as soon as the partition has a leader.
func (p *sharePartition) planReset() {
	if p.resetBegun {
		return
	}
	state, ok := p.resetToEnd()
	if !ok {
		p.s.w.schedule(200*time.Millisecond, p.planReset)
		return
	}
	p.resetBegun = true
	p.createBy(sharestate.Reset, state)
}

// resetToEnd returns the state of `group reset --to-latest`, with the epoch that the leader reports.
// Its state epoch is 0, so it replaces no state.
func (p *sharePartition) resetToEnd() (state sharestate.State, ok bool) {
	n := p.s.leaderFor(p.tp)
	if n == nil || !n.up || n.paused || n.broker.logs == nil || n.broker.failed {
		return state, false
	}
	replica := n.broker.replicas.Partition(p.tp.Topic, p.tp.Partition)
	if replica == nil || !replica.Leading() || replica.Log() == nil {
		return state, false
	}
	end, epoch := replica.Log().HighWatermark(), replica.Status().LeaderEpoch
	state = sharestate.State{Start: end, LeaderEpoch: sharestate.None, LogEpoch: delivery.EpochBefore(end, replica.Log(), epoch)}
	if p.s.hasPlantedBug(plantedResetWithoutEpoch) {
		state.LogEpoch = sharestate.None
	}
	p.latestEnds = append(p.latestEnds, loadedEnd{end, epoch})
	p.began = max(p.began, end)
	return state, true
}

// shareMember is one member's work on one partition.
type shareMember struct {
	*sharePartition
	demand  delivery.Request
	session *shareSession
	held    []heldOffset // ascending
}

// heldOffset is an acquired offset. job is nil if it has no record for the application.
type heldOffset struct {
	offset int64
	job    *job
	ack    int8
}

// shareSession is a member's connection to a broker.
type shareSession struct {
	member string
	n      *node
	closed bool // the broker has seen its end
}

func (m *shareMember) planRequest() {
	w, pause := m.s.w, 250*time.Millisecond
	if len(m.held) > 0 {
		if pause = 40 * time.Millisecond; !m.s.faultsOver && w.chance(0.15) {
			pause = 2 * time.Duration(m.rules.LockMs) * time.Millisecond
		}
	}
	w.schedule(w.between(0, pause), m.request)
}

// request sends a ShareFetch with acknowledgements.
func (m *shareMember) request() {
	s := m.s
	if m.session != nil && !s.faultsOver && s.w.chance(0.04) {
		m.disconnect()
	}
	if m.session == nil {
		n := s.leaderFor(m.tp)
		if n == nil || !m.created || m.resets && m.s.w.now < m.pollsFrom {
			m.planRequest()
			return
		}
		m.session = &shareSession{member: m.demand.Member, n: n}
	}
	session, acks, ended := m.session, m.process(), false
	end := func(acquired []heldOffset, err error) {
		if ended {
			return
		}
		ended, m.held = true, append(acquired, m.held...)
		slices.SortStableFunc(m.held, func(a, b heldOffset) int { return int(a.offset - b.offset) })
		m.held = slices.CompactFunc(m.held, func(a, b heldOffset) bool { return a.offset == b.offset })
		if err != nil {
			m.disconnect()
		}
		m.planRequest()
	}
	s.w.schedule(clientTimeout, func() { end(nil, errNoShareResponse) })
	s.deliverClientRequest(session.n, func() {
		session.n.broker.shareFetch(m.sharePartition, session, acks, m.demand, func(acquired []heldOffset, err error) {
			s.deliverClientResponse(session.n, func() { end(acquired, err) })
		})
	})
}

// process returns the next acknowledgements. The member keeps the records that it renews or omits.
func (m *shareMember) process() (acks []heldOffset) {
	w, held := m.s.w, m.held
	erratic := !m.s.faultsOver && w.chance(0.5)
	m.held = nil
	for _, h := range held {
		switch {
		case erratic && w.chance(0.1):
			m.held = append(m.held, h)
			continue
		case h.job == nil:
			h.ack = delivery.Gap
		case h.offset%23 == 7: // a poison record
			h.ack = delivery.Release
		case erratic:
			h.ack = pick(w, []int8{delivery.Accept, delivery.Accept, delivery.Release, delivery.Release, delivery.Reject, delivery.Renew, delivery.Renew})
		default:
			h.ack = delivery.Accept
		}
		if acks = append(acks, h); h.ack == delivery.Renew {
			m.held = append(m.held, h)
		}
	}
	return acks
}

// disconnect gives up the member's records. The broker may notice only after the member's return.
func (m *shareMember) disconnect() {
	session := m.session
	m.session, m.held = nil, nil
	session.n.later(m.s.w.between(0, 200*time.Millisecond), func() {
		session.closed = true
		if q := session.n.broker.queues[m.tp]; q != nil {
			q.detach(session)
		}
	})
}

// encodeAcknowledgements joins consecutive offsets, with one type if they all have the same.
func encodeAcknowledgements(acks []heldOffset) (list []delivery.Acknowledgement) {
	for i, h := range acks {
		if i == 0 || h.offset != acks[i-1].offset+1 {
			list = append(list, delivery.Acknowledgement{First: h.offset})
		}
		a := &list[len(list)-1]
		a.Last, a.Types = h.offset, append(a.Types, h.ack)
	}
	for i, a := range list {
		if slices.Min(a.Types) == slices.Max(a.Types) {
			list[i].Types = a.Types[:1]
		}
	}
	return list
}
