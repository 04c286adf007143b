package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/controller"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/zkstate"
)

// invariantHistory is the history that the invariants need in addition to ZooKeeper's current
// state.
type invariantHistory struct {
	// controllers maps each controller epoch to its controller.
	controllers map[int32]int32
	// terms has the controller epochs in which a controller has taken office.
	terms map[int32]bool
	// leaders holds the leader of each leader epoch, per partition and topic incarnation.
	leaders map[leaderTerm]int32
	// topicCreations counts how many times a topic of each name was created.
	topicCreations        map[string]int
	removals              removalHistory
	states                map[string]zkstate.PartitionState
	producerIDBlockStarts []int64
}

type leaderTerm struct {
	path          string
	topicCreation int
	epoch         int32
}

func newInvariantHistory() invariantHistory {
	return invariantHistory{controllers: map[int32]int32{}, terms: map[int32]bool{}, leaders: map[leaderTerm]int32{}, topicCreations: map[string]int{},
		removals: newRemovalHistory(), states: map[string]zkstate.PartitionState{}}
}

func (f *invariantHistory) noteTopicCreated(name string) { f.topicCreations[name]++ }

// statePath returns zkstate.PartitionStatePath from a cache, to avoid an allocation at each step.
func (s *Sim) statePath(topic string, partition int32) string {
	tp := topicref.TopicPartition{Topic: topic, Partition: partition}
	path, known := s.statePaths[tp]
	if !known {
		path = zkstate.PartitionStatePath(topic, partition)
		s.statePaths[tp] = path
	}
	return path
}

// checkBatch checks that every ZooKeeper write of the controller, except its election, is fenced by
// the controller epoch.
func (s *Sim) checkBatch(n *node, b controller.ZKBatch) {
	for i, op := range b.Ops {
		if i > 0 && b.Multi && op.Kind == zkstate.OpDelete && strings.HasPrefix(op.Path, zkstate.TopicsPath+"/") {
			s.Done.DeletedTogether++
		}
		if op.Kind.Writes() && b.Fence < 0 && op.Path != zkstate.ControllerPath && op.Path != zkstate.ControllerEpochPath {
			s.check(false, "node %d writes %s without a fence", n.id, op.Path)
		}
	}
	if b.Fence >= 0 {
		s.check(n.status.Active || len(b.Ops) == 1 && b.Ops[0].Path == zkstate.ControllerPath, "node %d writes as controller and is none", n.id)
	}
}

// checkWrite checks that a deposed controller's write does not reach ZooKeeper's log (H23).
func (s *Sim) checkWrite(n *node, u *zkRequest) {
	if !u.fenced {
		return
	}
	held := u.ops[0].Version == s.zk.leader.nodes[zkstate.ControllerEpochPath].version
	if !held && s.zk.ignoreFence {
		s.check(false, "H23: node %d writes %s though another controller was elected", n.id, u.ops[1].Path)
	}
}

// checkZKTransaction checks each committed ZooKeeper transaction.
func (s *Sim) checkZKTransaction(author int64, t transaction, _ *tree) {
	s.Done.Transactions++
	for _, c := range t.changes {
		s.w.tracef("zxid %d by session %d: %s %s %.200s", t.zxid, author, c.kind, c.path, c.data)
		s.undeletes.noteChange(c)
		s.checkShortTopicChange(author, c)
		switch {
		case c.path == zkstate.ControllerEpochPath:
			s.checkControllerEpochWrite(author, c, t)
		case strings.HasSuffix(c.path, "/state"):
			s.checkPartitionStateChange(c)
		}
	}
}

// checkControllerEpochWrite checks that each controller epoch is created once, in the same
// transaction as /controller (I8, H24).
func (s *Sim) checkControllerEpochWrite(author int64, c change, t transaction) {
	epoch, err := zkstate.DecodeControllerEpoch(c.data)
	s.check(err == nil, "I19: /controller_epoch is %q", c.data)
	if epoch == 0 {
		return
	}
	i := slices.IndexFunc(t.changes, func(c change) bool {
		return c.path == zkstate.ControllerPath && (c.owner != 0 || c.kind == zkstate.OpSet)
	})
	s.check(i >= 0, "H24: controller epoch %d is made without /controller", epoch)
	if i < 0 {
		return
	}
	s.check(s.zk.leader.nodes[zkstate.ControllerPath].owner == author, "H24: controller epoch %d is made with the /controller of another session", epoch)
	owner, err := zkstate.DecodeController(t.changes[i].data)
	s.check(err == nil, "I19: /controller is %q", t.changes[i].data)
	_, taken := s.facts.controllers[epoch]
	s.check(!taken, "I8: epoch %d is made twice", epoch)
	s.facts.controllers[epoch] = owner.BrokerID
	s.Done.Elections++
}

// checkControllerStatus checks that a node that acts as the controller of an epoch is the one that
// created it, and takes office in it only once (I8).
func (s *Sim) checkControllerStatus(n *node) {
	if n.status.Active {
		s.check(s.facts.controllers[n.status.Epoch] == n.id, "I8: node %d calls itself controller of epoch %d, which node %d made",
			n.id, n.status.Epoch, s.facts.controllers[n.status.Epoch])
		s.check(!s.facts.terms[n.status.Epoch], "I8: node %d takes office again in controller epoch %d", n.id, n.status.Epoch)
		s.facts.terms[n.status.Epoch] = true
	}
}

// checkPartitionStateChange checks a partition's new state, and the transition from its previous
// state.
func (s *Sim) checkPartitionStateChange(c change) {
	if c.kind == zkstate.OpDelete {
		delete(s.facts.states, c.path)
		return
	}
	now, err := zkstate.DecodePartitionState(c.data)
	s.check(err == nil, "I19: %s is %q", c.path, c.data)
	s.Done.ISRChanges++
	s.check(len(now.ISR) > 0, "%s has an empty ISR", c.path)
	s.check(now.Leader == -1 || slices.Contains(now.ISR, now.Leader), "I5: %s has leader %d outside of ISR %v", c.path, now.Leader, now.ISR)
	topic := strings.Split(strings.TrimPrefix(c.path, zkstate.TopicsPath+"/"), "/")
	partition := topic[2]
	if now.Leader >= 0 {
		s.checkOneLeaderPerEpoch(c.path, topic[0], now.LeaderEpoch, now.Leader)
	}
	var replicas []int32
	if a, _, ok := s.topicNode(topic[0]); ok {
		for p, r := range a.Partitions {
			if fmt.Sprint(p) == partition {
				replicas = r.Replicas
			}
		}
	}
	before, known := s.facts.states[c.path]
	s.facts.states[c.path] = now
	if !known {
		return
	}
	s.check(now.LeaderEpoch >= before.LeaderEpoch, "I7: %s goes from leader epoch %d to %d", c.path, before.LeaderEpoch, now.LeaderEpoch)
	s.check(now.Leader == before.Leader || now.LeaderEpoch > before.LeaderEpoch, "I7: %s has a new leader in epoch %d", c.path, now.LeaderEpoch)
	s.check(now.ControllerEpoch >= before.ControllerEpoch, "I8: %s is written under controller epoch %d after %d", c.path,
		now.ControllerEpoch, before.ControllerEpoch)
	common := slices.ContainsFunc(now.ISR, func(id int32) bool { return slices.Contains(before.ISR, id) })
	number, err := strconv.Atoi(partition)
	s.check(err == nil, "I19: %s", c.path)
	in := s.incarnation(topicref.TopicPartition{Topic: topic[0], Partition: int32(number)})
	eligible := s.noteCommitLimit(in, before, now, elr.InState(c.data))
	s.noteElection(in, before, now, eligible)
	if eligible {
		s.Done.EligibleElections++ // no loss is allowed, so checkNewLeader requires every committed record
	} else if !common && s.unclean {
		s.Done.Unclean++
		s.checkUncleanElection(c.path, now)
		h := s.history(in)
		h.lossAllowed, h.lossy, h.uncleanLeaderUnseen, h.uncleanEpoch = true, true, true, now.LeaderEpoch
	} else if !common && !slices.ContainsFunc(before.ISR, func(id int32) bool {
		return s.nodes[id-1].incompleteLogs[in] == 0 && !s.timedOut(in, now, id) && !s.regainsLostRecords(in, id, now.Leader)
	}) {
		// The leader was elected from outside the ISR because every ISR member may have lost
		// records, or has stayed away for the whole wait. This is not an unclean election: see acceptRecordedLoss.
		s.Done.Outsiders++
		s.history(in).outsiderEpoch = now.LeaderEpoch
		s.checkUncleanElection(c.path, now)
	} else {
		s.check(common, "H22: %s: no member of ISR %v was in %v, and committed records are lost", c.path, now.ISR, before.ISR)
	}
	for _, id := range now.ISR {
		s.check(slices.Contains(before.ISR, id) || replicas == nil || !s.alterPartition || slices.Contains(replicas, id),
			"%s: %d joins the ISR and is no replica of %v", c.path, id, replicas)
		if now.LeaderEpoch == before.LeaderEpoch && !slices.Contains(before.ISR, id) {
			s.checkJoiningFollower(s.nodes[id-1], in)
		}
	}
}

// checkUncleanElection checks that a leader elected from outside the ISR is the new ISR's only
// member, and is marked as recovering (KIP-704). After an unclean election, the records that the
// leader lacks count as an accepted loss, and the history continues from its log (see
// history.divergence).
func (s *Sim) checkUncleanElection(path string, now zkstate.PartitionState) {
	s.check(slices.Equal(now.ISR, []int32{now.Leader}), "H22: %s has leader %d after an unclean election, and ISR %v", path, now.Leader, now.ISR)
	s.check(now.Recovering || !s.ibp.AtLeast(3, 2, 0), "H22: %s has leader %d after an unclean election, which is not marked as recovering", path, now.Leader)
}

func (s *Sim) checkOneLeaderPerEpoch(path, topic string, epoch, leader int32) {
	term := leaderTerm{path, s.facts.topicCreations[topic], epoch}
	if other, taken := s.facts.leaders[term]; taken {
		s.check(other == leader, "I7: %s is led by %d and by %d in epoch %d", path, other, leader, epoch)
	}
	s.facts.leaders[term] = leader
}

// checkDeletion checks that a broker does not delete a replica that is in the ISR in ZooKeeper (I6,
// H27).
func (s *Sim) checkDeletion(n *node, tp topicref.TopicPartition, id topicref.TopicID) {
	a, _, ok := s.topicNode(tp.Topic)
	if !ok || s.zk.leader.nodes[zkstate.DeleteTopicPath(tp.Topic)] != nil || id != a.ID {
		return
	}
	s.history(s.incarnation(tp)).forgetFlushed(n)
	state := s.facts.states[s.statePath(tp.Topic, tp.Partition)]
	s.check(!slices.Contains(state.ISR, n.id), "H27: broker %d deletes its replica of %s, which is in the ISR %v", n.id, tp, state.ISR)
}

// converged returns an error if the cluster has not converged after the last fault.
func (s *Sim) converged() error {
	var active []int32
	for _, n := range s.nodes {
		if n.status.Active {
			active = append(active, n.id)
		}
		if n.broker.epoch == 0 || s.zk.leader.nodes[zkstate.BrokerIDPath(n.id)] == nil {
			return fmt.Errorf("broker %d is not registered", n.id)
		}
		// Delayed operations never time out in the simulation, so each must have completed.
		if c := n.broker.replicas.Counts(); c.WaitingProduces+c.WaitingDeletes > 0 && !s.hostsStray(n) {
			return fmt.Errorf("I20: %d produces and %d deletions of records still wait at broker %d", c.WaitingProduces, c.WaitingDeletes, n.id)
		}
		if len(n.waiting) > 0 && !n.core.Busy() {
			return fmt.Errorf("node %d has not responded to %d requests", n.id, len(n.waiting))
		}
	}
	if len(active) != 1 {
		return fmt.Errorf("the controllers are %v", active)
	}
	if left := sortedNames(s.zk.leader.nodes[zkstate.DeleteTopicsPath].children); len(left) > 0 {
		return fmt.Errorf("%s has %v", zkstate.DeleteTopicsPath, left)
	}
	for _, path := range []string{zkstate.ISRChangeNotificationPath, zkstate.LogDirEventNotificationPath} {
		if left := sortedNames(s.zk.leader.nodes[path].children); len(left) > 0 {
			return fmt.Errorf("%s has %v", path, left)
		}
	}
	for _, path := range []string{zkstate.ReassignPartitionsPath, zkstate.PreferredReplicaElectionPath} {
		if n := s.zk.leader.nodes[path]; n != nil {
			return fmt.Errorf("%s is left over: %s", path, n.data)
		}
	}
	known := map[topicref.TopicPartition]bool{}
	for _, name := range s.topicNames() {
		a, _, ok := s.topicNode(name)
		if !ok {
			continue // writeMalformedZnodes made this znode invalid on purpose
		}
		for p := range int32(len(a.Partitions)) {
			tp := topicref.TopicPartition{Topic: name, Partition: p}
			known[tp] = true
			if err := s.partitionConverged(tp, a); err != nil {
				return err
			}
		}
	}
	for _, n := range s.nodes {
		for _, tp := range sortedPartitions(n.broker.metadata) {
			if !known[tp] {
				return fmt.Errorf("broker %d has metadata of %s, which does not exist", n.id, tp)
			}
		}
	}
	if refusals := s.nodes[active[0]-1].core.MetadataRefusals(); len(refusals) > 0 {
		return fmt.Errorf("the controller reports that broker %d refuses UpdateMetadata", refusals[0].BrokerID)
	}
	return s.clientsConverged()
}

// hostsStray reports whether a broker has a replica that is not assigned to it. If a replica is
// reassigned away and its topic is deleted while the broker has no session, it stays until a
// restart. Its delayed operations are left to time out (see strayReplica).
func (s *Sim) hostsStray(n *node) bool {
	for _, p := range n.broker.replicas.All() {
		if a, _, _ := s.topicNode(p.TP().Topic); !slices.Contains(a.Partitions[p.TP().Partition].Replicas, n.id) {
			return true
		}
	}
	return false
}

func (s *Sim) partitionConverged(tp topicref.TopicPartition, a zkstate.TopicAssignment) error {
	r := a.Partitions[tp.Partition]
	if r.Reassigning() {
		return fmt.Errorf("%s is still being reassigned: %+v", tp, r)
	}
	if s.ibp.AtLeast(2, 8, 0) && a.ID == (topicref.TopicID{}) {
		return fmt.Errorf("topic %s has no id", tp.Topic)
	}
	state, led := s.facts.states[s.statePath(tp.Topic, tp.Partition)]
	if !led || state.Leader < 0 {
		return fmt.Errorf("%s has no leader", tp)
	}
	if state.Leader != r.Replicas[0] {
		return fmt.Errorf("%s is led by %d and prefers %d", tp, state.Leader, r.Replicas[0])
	}
	isr, replicas := slices.Sorted(slices.Values(state.ISR)), slices.Sorted(slices.Values(r.Replicas))
	if !slices.Equal(isr, replicas) {
		return fmt.Errorf("%s has replicas %v and ISR %v", tp, replicas, isr)
	}
	for _, n := range s.nodes {
		m, cached := n.broker.metadata[tp]
		if !cached || m.Leader != state.Leader || m.LeaderEpoch != state.LeaderEpoch || !slices.Equal(m.Replicas, r.Replicas) {
			return fmt.Errorf("broker %d believes of %s: %+v; it is %+v with replicas %v", n.id, tp, m, state, r.Replicas)
		}
		status, hosted := n.broker.status(tp)
		if !slices.Contains(r.Replicas, n.id) {
			continue
		}
		if !hosted {
			return fmt.Errorf("broker %d has no replica of %s", n.id, tp)
		}
		if status.Leader != state.Leader || status.LeaderEpoch != state.LeaderEpoch {
			return fmt.Errorf("broker %d follows %d in epoch %d for %s; it is %+v", n.id, status.Leader, status.LeaderEpoch, tp, state)
		}
	}
	return s.logsConverged(tp, a)
}

// logsConverged returns an error unless all replicas end at the same offset and all records are
// committed.
func (s *Sim) logsConverged(tp topicref.TopicPartition, a zkstate.TopicAssignment) error {
	in := s.incarnation(tp)
	for _, p := range s.producers {
		if st := p.to[in]; st != nil && st.values != nil {
			return fmt.Errorf("producer %d has no response for %v to %s", p.id, st.values, tp)
		}
	}
	var end, hw int64 = -1, -1
	for _, id := range a.Partitions[tp.Partition].Replicas {
		log := s.nodes[id-1].broker.logOf(tp, a.ID)
		if log == nil {
			return fmt.Errorf("broker %d has no log of %s", id, tp)
		}
		if end < 0 {
			end, hw = log.EndOffset(), log.HighWatermark()
		}
		if log.LastStableOffset() != log.HighWatermark() {
			return fmt.Errorf("%s has a transaction that does not end, at broker %d: %s, last stable %d", tp, id, logOffsets{log}, log.LastStableOffset())
		}
		if log.EndOffset() != end || log.HighWatermark() != hw || hw != end {
			return fmt.Errorf("%s ends at %d with high watermark %d, and at broker %d: %s", tp, end, hw, id, logOffsets{log})
		}
	}
	return nil
}

func sortedPartitions[V any](m map[topicref.TopicPartition]V) []topicref.TopicPartition {
	keys := make([]topicref.TopicPartition, 0, len(m))
	for tp := range m {
		keys = append(keys, tp)
	}
	slices.SortFunc(keys, func(a, b topicref.TopicPartition) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition - b.Partition)
	})
	return keys
}
