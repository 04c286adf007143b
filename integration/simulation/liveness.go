package simulation

import (
	"errors"
	"slices"
	"strings"
	"time"

	"barnabas/broker/detector"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/liveness"
)

// This file models package broker/detector. The probing, the decision to fence and the
// controller's fencing are the real code.

const (
	// failureTimeout is shorter than lagMax and the session timeout, as it is in the product's
	// defaults.
	failureTimeout = 400 * time.Millisecond
	probation      = 250 * time.Millisecond

	plantedNoStates = "brokers wait to be told their roles"
)

// failureDetector runs the failure detector of one broker process.
type failureDetector struct {
	*liveness.Witness
	n          *node
	reports    liveness.Reports
	readAt     int64 // the result of lastLivenessZxid when reports was last read
	publishing bool
	fencing    liveness.Fencing // what follows from reports
	reading    bool             // the state znodes that were last read have yet to be applied
}

// detectFailures enables fencing, and adds the faults that only failure detection notices.
func (s *Sim) detectFailures() {
	for _, path := range []string{"/cluster", liveness.Dir} {
		if _, err := s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(path, nil)}); err != nil {
			panic(err)
		}
	}
	if s.only.kinds == nil {
		s.faults.kinds = append(s.faults.kinds, cutOneWay, reportStall)
	}
}

// noteFencing follows a controller's fences by the lines that it logs.
func (s *Sim) noteFencing(line string) {
	if strings.HasPrefix(line, "Fenced broker ") {
		s.Done.Fenced++
	}
}

func (n *node) startFailureDetector() {
	n.failureDetector = nil
	if n.s.only.fencing {
		n.failureDetector = &failureDetector{Witness: liveness.NewWitness(n.id, failureTimeout), n: n}
		n.failureDetector.planTick()
	}
}

// planTick schedules the next tick. It avoids node.later, which would trigger an invariant check of
// all the node's replicas.
func (w *failureDetector) planTick() {
	n := w.n
	n.s.w.schedule(2*w.TickEvery(), func() {
		if n.failureDetector != w || !n.up {
			return
		}
		w.planTick()
		if !n.paused {
			w.tick()
		}
	})
}

func (w *failureDetector) tick() {
	n, s := w.n, w.n.s
	if n.zk.connected && n.zk.server.tree.nodes[liveness.Dir] != nil && w.readAt != lastLivenessZxid(n.zk.server.tree, w.reports) {
		w.reports, _ = w.reports.Refresh(liveness.Dir, w.read)
		w.SetReports(w.reports)
		w.fencing = liveness.Judge(w.reports)
		w.readAt = lastLivenessZxid(n.zk.server.tree, w.reports)
	}
	writes := []liveness.Writes{{Dir: "logs", Patience: 1}, {Dir: "logs", Patience: 3, MayBeSlow: true}}
	if !s.faultsOver && s.w.now < max(n.stalledUntil, n.broker.hung.writes) {
		writes[0].Pending = 1
	}
	if n.broker.hung.abandon != nil {
		writes[1].Pending = 1
	}
	w.SetEmpty(n.broker.replicas.Manager == nil || !n.broker.replicas.HasReplicas())
	for _, to := range w.Tick(s.wallClock(), writes, func(int32) bool { return true }) {
		w.probe(to)
	}
	if published, exists := w.reports[n.id]; !exists || !published.Equal(w.Report()) {
		w.publish()
	}
	if n.zk.connected && n.broker.epoch > 0 && !w.reading && (w.fencing.Missed(n.id) || w.fencing.Fenced(n.id)) {
		w.readStates()
	}
}

func (w *failureDetector) read(ops ...zkstate.Op) (results []zkstate.Result, _ error) {
	for _, op := range ops {
		results = append(results, w.n.zk.server.tree.read(op))
	}
	return results, nil
}

// lastLivenessZxid returns the zxid of the latest change to the liveness reports. Polling it
// replaces the real broker's watches.
func lastLivenessZxid(t *tree, known liveness.Reports) int64 {
	zxid := t.nodes[liveness.Dir].pzxid
	for id := range known {
		if report := t.nodes[liveness.Path(id)]; report != nil {
			zxid = max(zxid, report.mzxid)
		}
	}
	return zxid
}

func (w *failureDetector) probe(to liveness.Peer) {
	s, other := w.n.s, w.n.s.nodes[to.ID-1]
	switch {
	case !other.up || other.paused || s.isCut(w.n, other) || s.isCut(other, w.n):
		w.Failed(to)
	case !s.faultsOver && s.w.chance(s.faults.delay/4):
		s.w.schedule(s.w.between(0, 2*failureTimeout), func() { w.Failed(to) })
	default:
		w.Responded(to, true)
	}
}

func (w *failureDetector) publish() {
	n, path := w.n, liveness.Path(w.n.id)
	if w.publishing || !n.zk.connected || n.s.zk.leader.nodes[zkstate.BrokerIDPath(n.id)] == nil || n.broker.epoch <= 0 {
		return
	}
	w.publishing = true
	data := w.Report().Encode()
	n.s.w.tracef("node %d: reports %s", n.id, data)
	n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.CreateEphemeral(path, data)}, done: func(rs []zkstate.Result, err error) {
		if !errors.Is(err, zkstate.ErrNodeExists) && (len(rs) == 0 || !errors.Is(rs[0].Err, zkstate.ErrNodeExists)) {
			w.publishing = false
			return
		}
		n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.Set(path, data, zkstate.AnyVersion)}, done: func([]zkstate.Result, error) { w.publishing = false }})
	}})
}

// readStates takes the broker's roles from the state znodes if the controller cannot reach it. The
// states can be outdated by the time that they are applied, and be overtaken by controller requests.
func (w *failureDetector) readStates() {
	n, b := w.n, w.n.broker
	if c, _ := detector.ReadController(w.read); c < 0 || !w.fencing.Uninformed(n.id, c) || b.logs == nil || b.failed || b.closed {
		return
	}
	var tps []topicref.TopicPartition
	for _, p := range b.replicas.All() {
		tps = append(tps, p.TP())
	}
	slices.SortFunc(tps, topicref.TopicPartition.Compare)
	states := detector.ReadRoles(w.read, tps)
	if w.fencing.Down(n.id) {
		for _, l := range b.replicas.Leaderships() {
			lost := func(s partition.LeaderAndISRPartition) bool {
				return s.Topic == l.TP.Topic && s.Partition == l.TP.Partition && s.LeaderEpoch > l.Epoch && s.Leader != n.id
			}
			if slices.ContainsFunc(states, lost) && l.MarkReplaced() {
				n.s.w.tracef("node %d: finds that it no longer leads %s", n.id, l.TP)
			}
		}
		return
	}
	if n.s.hasPlantedBug(plantedNoStates) {
		return
	}
	delay := n.s.w.between(time.Millisecond, 20*time.Millisecond)
	if !n.s.faultsOver && n.s.w.chance(n.s.faults.delay) {
		delay = n.s.w.between(0, 3*time.Second)
	}
	w.reading = true
	n.later(delay, func() {
		if w.reading = false; !b.failed && !b.closed {
			b.replicas.TakeRoles(states)
			b.afterStep()
		}
	})
}

// cutOneWay drops the messages from one node to another. Requests in the other direction arrive and
// are carried out.
func (s *Sim) cutOneWay(n *node) restriction {
	link := [2]int32{n.id, pick(s.w, s.nodes).id}
	if link[0] == link[1] || s.oneWay[link] {
		return noTarget
	}
	s.Done.Cuts++
	s.w.tracef("node %d: what it sends to node %d is lost", link[0], link[1])
	s.oneWay[link] = true
	long := s.w.between(500*time.Millisecond, 4*time.Second)
	s.tookEffect(cutOneWay, long)
	s.duringFaults(long, func() { delete(s.oneWay, link) })
	return permitted
}

// reportStall makes a node falsely report a stalled disk while it keeps writing.
func (s *Sim) reportStall(n *node) restriction {
	if n.up && !n.paused {
		s.tookEffectWhile(reportStall, func() bool { return n.up && !s.faultsOver && s.w.now < n.stalledUntil })
	} else if !s.only.skips { // saved seeds depend on the draw below
		return noTarget
	}
	s.w.tracef("node %d: takes its disk for stalled", n.id)
	n.stalledUntil = s.w.now + s.w.between(failureTimeout, 4*time.Second)
	return permitted
}
