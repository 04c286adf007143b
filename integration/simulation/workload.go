package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// planAdminOp schedules admin operations until the fault phase ends.
func (s *Sim) planAdminOp() {
	adminOps := []func(*Sim){createTopic, createTopic, deleteTopic, addPartitions, reassignByAPI, reassignByAPI,
		reassignAwayAndBack, cancelReassignment, reassignByZnode,
		electByZnode, electByAPI, flipLeader, shutDown, allocateProducerIDs, writeMalformedZnodes, deleteRecords}
	if s.only.adminOps != nil {
		adminOps = s.only.adminOps
	}
	s.w.schedule(s.w.between(50*time.Millisecond, 600*time.Millisecond), func() {
		if s.faultsOver {
			return
		}
		work := pick(s.w, adminOps)
		s.runUnlessDropped(func() { work(s) })
		s.planAdminOp()
	})
}

func (s *Sim) topicNames() []string {
	return sortedNames(s.zk.leader.nodes[zkstate.TopicsPath].children)
}

// topicNode returns a topic's assignment and znode. Callers must not change the assignment's maps,
// which are cached for each version of the znode.
func (s *Sim) topicNode(name string) (zkstate.TopicAssignment, *znode, bool) {
	known := s.assignments[name]
	if known == nil {
		known = &cachedAssignment{path: zkstate.TopicPath(name)}
		s.assignments[name] = known
	}
	n := s.zk.leader.nodes[known.path]
	if n == nil {
		return zkstate.TopicAssignment{}, nil, false
	}
	if known.zxid != n.mzxid {
		known.zxid = n.mzxid
		known.assignment, known.err = zkstate.DecodeTopicAssignment(n.data)
	}
	return known.assignment, n, known.err == nil && len(known.assignment.Partitions) > 0
}

type cachedAssignment struct {
	path       string
	zxid       int64
	assignment zkstate.TopicAssignment
	err        error
}

// someReplicas returns a random replica list.
func (s *Sim) someReplicas() []int32 {
	order, factor := s.w.rand.Perm(len(s.nodes)), 1+s.w.rand.IntN(3)
	if s.losesFiles {
		factor = 3
	}
	var ids []int32
	for _, i := range order[:factor] {
		ids = append(ids, int32(i)+1)
	}
	return ids
}

// replicasFor chooses a replica list for a topic, with at least two replicas for a durable topic.
func (s *Sim) replicasFor(topic string) []int32 {
	r := s.someReplicas()
	for mustLoseNoRecords(topic) && len(r) < 2 {
		r = s.someReplicas()
	}
	return r
}

// createTopic models CreateTopics: unless the name is in use or is being deleted, it writes the
// topic's znode.
func createTopic(s *Sim) {
	name := fmt.Sprintf("t%d", s.w.rand.IntN(4))
	if !s.ibp.AtLeast(2, 8, 0) && s.facts.topicCreations[name] > 0 {
		// Without topic ids (KIP-516), topic names are not reused. A replica left behind by a lost
		// StopReplica would be mistaken for a replica of the new topic.
		s.avoid(topicNameReuse)
		name = fmt.Sprintf("t%d", 10+s.Done.TopicsCreated)
		if len(s.plainTopics()) > 5 {
			return
		}
	}
	if s.zk.leader.nodes[zkstate.DeleteTopicPath(name)] != nil || s.zk.leader.nodes[zkstate.TopicPath(name)] != nil || s.undeletes.reserves(name) {
		return
	}
	s.writeTopic(name, 1+s.w.rand.IntN(3))
	s.Done.TopicsCreated++
}

func (s *Sim) writeTopic(name string, partitions int) {
	node := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	if s.w.chance(0.5) && s.ibp.AtLeast(2, 8, 0) {
		_, _ = randReader{s.w.rand}.Read(node.ID[:])
	}
	for p := range int32(partitions) {
		node.Partitions[p] = zkstate.ReplicaAssignment{Replicas: s.replicasFor(name)}
	}
	s.w.tracef("topic %s is created: %v", name, node.Partitions)
	s.facts.noteTopicCreated(name)
	_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), zkstate.EntityConfig{}.Encode())})
	_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.TopicPath(name), node.Encode())})
}

func deleteTopic(s *Sim) {
	names := s.plainTopics()
	if len(names) == 0 {
		return
	}
	s.requestDeletion(pick(s.w, names))
}

func (s *Sim) requestDeletion(name string) {
	if _, err := s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.DeleteTopicPath(name), nil)}); err == nil {
		s.w.tracef("topic %s is to be deleted", name)
		s.Done.TopicsDeleted++
	}
}

func addPartitions(s *Sim) {
	names := s.plainTopics()
	if len(names) == 0 {
		return
	}
	name := pick(s.w, names)
	a, n, ok := s.topicNode(name)
	if !ok || len(a.Partitions) > 4 {
		return
	}
	s.addPartition(name, a, n.version)
}

func (s *Sim) addPartition(name string, a zkstate.TopicAssignment, version int32) {
	a.Partitions = maps.Clone(a.Partitions)
	a.Partitions[int32(len(a.Partitions))] = zkstate.ReplicaAssignment{Replicas: s.someReplicas()}
	s.w.tracef("topic %s gets a partition", name)
	_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Set(zkstate.TopicPath(name), a.Encode(), version)})
}

// changeManyTopics creates, enlarges or deletes so many topics at once that the controller handles
// their watches together.
func changeManyTopics(s *Sim) {
	deletes := s.w.chance(0.5)
	for i := range 20 {
		name := fmt.Sprintf("t%d", 100+i)
		a, n, exists := s.topicNode(name)
		switch {
		case s.zk.leader.nodes[zkstate.DeleteTopicPath(name)] != nil:
		case !exists:
			s.writeTopic(name, 1)
		case deletes || len(a.Partitions) > 1:
			s.requestDeletion(name)
		default:
			s.addPartition(name, a, n.version)
		}
	}
}

// somePartition returns a random partition of any topic.
func (s *Sim) somePartition() (topicref.TopicPartition, bool) {
	return s.partitionAmong(s.topicNames())
}

// somePlainPartition returns a partition of a topic that groups and transactions do not use.
func (s *Sim) somePlainPartition() (topicref.TopicPartition, bool) {
	return s.partitionAmong(s.plainTopics())
}

func (s *Sim) plainTopics() []string {
	return slices.DeleteFunc(s.topicNames(), func(name string) bool { return mustLoseNoRecords(name) || name == jobsTopic })
}

func (s *Sim) partitionAmong(names []string) (topicref.TopicPartition, bool) {
	if len(names) == 0 {
		return topicref.TopicPartition{}, false
	}
	name := pick(s.w, names)
	a, _, ok := s.topicNode(name)
	if !ok {
		return topicref.TopicPartition{}, false
	}
	return topicref.TopicPartition{Topic: name, Partition: int32(s.w.rand.IntN(len(a.Partitions)))}, true
}

// sendAdminRequest sends an admin request, usually to the controller and otherwise to a random
// node.
func (s *Sim) sendAdminRequest(req kmsg.Request, done func(kmsg.Response)) {
	n := s.activeController()
	if n == nil || s.w.chance(0.2) {
		n = pick(s.w, s.nodes)
	}
	if n.up && !n.paused {
		n.handleRequest(encodeAndDecode(req), done)
	}
}

// mayReassign reports whether a target has a replica without unnoticed damage, or is a cancellation.
func (s *Sim) mayReassign(tp topicref.TopicPartition, target []int32) bool {
	if len(target) > 0 && !slices.ContainsFunc(target, func(id int32) bool { return !s.nodes[id-1].hasUnnoticedDamage(tp) }) {
		s.avoid(scrubBeforeReassignment)
		return false
	}
	return true
}

func (s *Sim) alterReassignment(tp topicref.TopicPartition, target []int32) {
	if s.mayReassign(tp, target) {
		s.sendPlan([]zkstate.Reassignment{{TopicPartition: tp, Replicas: target}})
	}
}

func reassignByAPI(s *Sim) {
	if s.choosesPlan() {
		s.sendPlan(s.somePlan())
		return
	}
	if tp, ok := s.somePartition(); ok {
		s.alterReassignment(tp, s.replicasFor(tp.Topic))
	}
}

// reassignAwayAndBack removes one replica and adds it back soon after, while its StopReplica
// request may still be in flight.
func reassignAwayAndBack(s *Sim) {
	tp, ok := s.somePartition()
	if !ok {
		return
	}
	a, _, _ := s.topicNode(tp.Topic)
	replicas := a.Partitions[tp.Partition].Replicas
	if len(replicas) < 2 || mustLoseNoRecords(tp.Topic) && len(replicas) < 3 {
		return
	}
	s.alterReassignment(tp, replicas[:len(replicas)-1])
	s.duringFaults(s.w.between(100*time.Millisecond, time.Second), func() { s.alterReassignment(tp, replicas) })
}

// reassignAwayAndCrash reassigns a partition to one replica, crashes that broker, and adds back a
// replica that the controller cannot reach. Its StopReplica is still pending when it is the only
// candidate for leader (H27).
func reassignAwayAndCrash(s *Sim) {
	tp, ok := s.somePlainPartition()
	active := s.activeController()
	if !ok || active == nil {
		return
	}
	a, _, _ := s.topicNode(tp.Topic)
	replicas := a.Partitions[tp.Partition].Replicas
	if len(replicas) < 2 {
		return
	}
	stays, goes := s.nodes[replicas[0]-1], s.nodes[replicas[1]-1]
	if stays == active || goes == active || !stays.up {
		return
	}
	s.cutLink(active, goes, sessionTimeout, 2*sessionTimeout)
	s.alterReassignment(tp, []int32{stays.id})
	s.duringFaults(s.w.between(100*time.Millisecond, time.Second), func() {
		if !stays.up {
			s.avoid(noTarget) // a later crash would not meet the pending StopReplica
		} else {
			s.Done.Crashes++
			s.kill(stays)
			s.duringFaults(2*sessionTimeout, stays.startAgain)
		}
		s.alterReassignment(tp, []int32{goes.id, stays.id})
	})
}

func cancelReassignment(s *Sim) {
	if s.choosesPlan() {
		s.sendPlan(s.cancellationOfAll())
		return
	}
	if tp, ok := s.somePartition(); ok {
		s.alterReassignment(tp, nil)
	}
}

func reassignByZnode(s *Sim) {
	if s.choosesPlan() {
		s.writePlan(s.somePlan())
		return
	}
	tp, ok := s.somePartition()
	if !ok {
		return
	}
	s.writePlan([]zkstate.Reassignment{{TopicPartition: tp, Replicas: s.replicasFor(tp.Topic)}})
}

func electByZnode(s *Sim) {
	if tp, ok := s.somePartition(); ok {
		data := zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{tp})
		_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.PreferredReplicaElectionPath, data)})
	}
}

// flipLeader makes another replica the preferred leader, has it elected, and reverts at once: two
// failovers, faster than the followers fetch (H02).
func flipLeader(s *Sim) {
	if tp, ok := s.somePartition(); ok {
		s.flipLeaderFor(tp, 100*time.Millisecond, 400*time.Millisecond)
	}
}

// flipTxnCoordinator moves a transaction coordinator away for about a request timeout, so that a
// retry can go to the other one.
func flipTxnCoordinator(s *Sim) {
	if tp, ok := s.partitionAmong([]string{transactionTopic}); ok {
		s.flipLeaderFor(tp, requestTimeout/2, 2*requestTimeout)
	}
}

func (s *Sim) flipLeaderFor(tp topicref.TopicPartition, least, most time.Duration) {
	a, _, _ := s.topicNode(tp.Topic)
	replicas := a.Partitions[tp.Partition].Replicas
	if len(replicas) < 2 {
		return
	}
	other := append(slices.Clone(replicas[1:]), replicas[0])
	prefer := func(order []int32) {
		s.alterReassignment(tp, order)
		s.duringFaults(s.w.between(20*time.Millisecond, 100*time.Millisecond), func() {
			data := zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{tp})
			_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.PreferredReplicaElectionPath, data)})
		})
	}
	s.Done.Flips++
	prefer(other)
	s.duringFaults(s.w.between(least, most), func() { prefer(replicas) })
}

func electByAPI(s *Sim) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.Version = 2
	s.sendAdminRequest(req, func(kmsg.Response) {})
}

func shutDown(s *Sim) { s.inject(controlledShutdown, pick(s.w, s.nodes)) }

// allocateProducerIDs requests a block of producer ids and compares it with all earlier blocks.
func allocateProducerIDs(s *Sim) {
	n := pick(s.w, s.nodes)
	if !n.up || n.broker.epoch == 0 {
		return
	}
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = n.id, n.broker.epoch
	s.sendAdminRequest(req, func(resp kmsg.Response) {
		r := resp.(*kmsg.AllocateProducerIDsResponse)
		if r.ErrorCode == 0 {
			s.check(!slices.Contains(s.facts.producerIDBlockStarts, r.ProducerIDStart), "H52: producer ids from %d are given twice", r.ProducerIDStart)
			s.facts.producerIDBlockStarts = append(s.facts.producerIDBlockStarts, r.ProducerIDStart)
		}
	})
}

// writeMalformedZnodes writes invalid data to znodes that the controller reads.
func writeMalformedZnodes(s *Sim) {
	junk := []byte(pick(s.w, []string{"", "{", "null", `{"version":1,"partitions":[{"topic":7}]}`, `{"version":1,"partitions":{"0":["1","2"]}}`}))
	path := pick(s.w, []string{zkstate.ReassignPartitionsPath, zkstate.PreferredReplicaElectionPath, zkstate.TopicPath("junk"),
		zkstate.ISRChangeNotificationPath + "/isr_change_x", zkstate.LogDirEventNotificationPath + "/log_dir_event_x", zkstate.DeleteTopicPath("nowhere")})
	_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(path, junk)})
}
