package simulation

import (
	"fmt"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
	"barnabas/zkstate/shorttopic"
)

// This file starts the coordinators' topics with one or two replicas and a mark. The controller must
// raise them to three while groups and transactions use them, unless an operator reassigns them first.

var shortTopicsScenario = scenario{
	shortTopics: true, groups: &groupKinds{plain: true, transforms: true}, closesOldSession: true,
	kinds:    []faultKind{crash, powerCut, pause, cutLink, isolate, endSession, breakConnection, deposeController, controlledShutdown},
	adminOps: []func(*Sim){createTopic, electByAPI, reassignPlainPartition, reassignShortTopic, stopAddedBroker, stopAddedBroker},
	// A single replica survives a power cut only under this policy. The brokers' minimum is the override's.
	prepare: func(s *Sim) {
		s.flush, s.logConfig.MinInsync, s.faults.every = partition.FlushAlways, 1, 1500*time.Millisecond
	},
}

// shortTopics is what the checks know of the marked topics.
type shortTopics struct {
	marks map[string]shorttopic.Mark
	// touched has the topics for which an operator has requested a reassignment.
	touched map[string]bool
	// adding has the partitions to which replicas are being added.
	adding            map[topicref.TopicPartition]bool
	raised, cancelled int
}

// writeShortTopic models the creation of a coordinator's topic while one or two brokers run.
func (s *Sim) writeShortTopic(name string) {
	if s.short.marks == nil {
		s.short = shortTopics{marks: map[string]shorttopic.Mark{}, touched: map[string]bool{}, adding: map[topicref.TopicPartition]bool{}}
		for _, path := range []string{zkstate.ClusterPath, brokerstate.RunningRoot, zkstate.ConfigChangesPath} {
			_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(path, nil)})
		}
	}
	mark := shorttopic.Mark{Replicas: map[int32][]int32{}}
	if name == transactionTopic {
		mark.MinISR = "2"
	}
	node := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	replicas := []int32{1, 2}[:1+s.w.rand.IntN(2)]
	for p := range int32(durablePartitions) {
		mark.Replicas[p] = replicas
		node.Partitions[p] = zkstate.ReplicaAssignment{Replicas: replicas}
	}
	s.w.tracef("topic %s is created short: %v", name, node.Partitions)
	s.facts.noteTopicCreated(name)
	_, _ = s.zk.commit(adminSessionID, []zkstate.Op{
		zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), zkstate.EntityConfig{shorttopic.MinISRConfig: shorttopic.MinISR}.Encode()),
		zkstate.Create(zkstate.TopicPath(name), node.Encode()),
		zkstate.Create(shorttopic.Path(name), mark.Encode()),
	})
	s.short.marks[name] = mark
}

// noteRunning models the write with which a broker shows its release, soon after it has registered.
func (n *node) noteRunning(epoch int64) {
	s := n.s
	if !s.only.shortTopics {
		return
	}
	n.later(s.w.between(0, 500*time.Millisecond), func() {
		if epoch != n.broker.epoch {
			return
		}
		path, data := brokerstate.RunningPath(n.id), brokerstate.Running{BrokerEpoch: epoch}.Encode()
		op := zkstate.Set(path, data, zkstate.AnyVersion)
		if s.zk.leader.nodes[path] == nil {
			op = zkstate.Create(path, data)
		}
		_, _ = s.zk.commit(adminSessionID, []zkstate.Op{op})
	})
}

func reassignPlainPartition(s *Sim) {
	if tp, ok := s.somePlainPartition(); ok {
		s.alterReassignment(tp, s.replicasFor(tp.Topic))
	}
}

// reassignShortTopic lets an operator reassign a partition or cancel its reassignment, in few runs.
func reassignShortTopic(s *Sim) {
	tp, ok := s.partitionAmong(lists.SortedKeys(s.short.marks))
	if !ok || !s.w.chance(0.06) {
		return
	}
	s.short.touched[tp.Topic] = true
	s.alterReassignment(tp, pick(s.w, [][]int32{nil, s.replicasFor(tp.Topic)}))
}

// stopAddedBroker stops a broker that is being added to a short topic.
func stopAddedBroker(s *Sim) {
	for _, tp := range sortedPartitions(s.short.adding) {
		a, _, _ := s.topicNode(tp.Topic)
		if adding := a.Partitions[tp.Partition].Adding; len(adding) > 0 && s.w.chance(0.5) {
			s.inject(pick(s.w, []faultKind{crash, controlledShutdown}), s.nodes[pick(s.w, adding)-1])
			return
		}
	}
}

// checkShortTopicChange checks the controller's writes for the topics that no operator has touched.
func (s *Sim) checkShortTopicChange(author int64, c change) {
	if author == adminSessionID || s.short.marks == nil {
		return
	}
	for _, name := range lists.SortedKeys(s.short.marks) {
		switch {
		case s.short.touched[name]:
		case c.path == zkstate.TopicPath(name):
			s.checkRaise(name)
		case c.path == shorttopic.Path(name):
			s.short.raised++
			err := s.hasThreeReplicas(name)
			s.check(err == nil, "the mark is removed too early: %v", err)
		case c.path == zkstate.EntityPath(zkstate.TopicEntity, name):
			s.check(s.zk.leader.nodes[shorttopic.Path(name)] == nil, "the config of %s changes while it keeps its mark", name)
		}
	}
}

// checkRaise checks that a partition keeps its first replicas, and goes from those straight to three.
func (s *Sim) checkRaise(name string) {
	a, _, _ := s.topicNode(name)
	for _, p := range lists.SortedKeys(a.Partitions) {
		tp, now, created := topicref.TopicPartition{Topic: name, Partition: p}, a.Partitions[p], s.short.marks[name].Replicas[p]
		isShort := len(now.Replicas) == len(created)
		s.check(lists.Subset(created, now.Replicas) && len(now.Removing) == 0 && (isShort || len(now.Replicas) == 3),
			"%s was created with replicas %v, and has %+v", tp, created, now)
		if isShort && s.short.adding[tp] {
			s.short.cancelled++
		}
		s.short.adding[tp] = len(now.Adding) > 0
	}
}

func (s *Sim) hasThreeReplicas(name string) error {
	a, _, _ := s.topicNode(name)
	var leaders []int32
	for _, p := range lists.SortedKeys(a.Partitions) {
		r := a.Partitions[p]
		if len(r.Replicas) != 3 || r.Reassigning() {
			return fmt.Errorf("%s-%d is still short: %+v", name, p, r)
		}
		if slices.Contains(leaders, r.Replicas[0]) {
			return fmt.Errorf("two partitions of %s prefer broker %d", name, r.Replicas[0])
		}
		leaders = append(leaders, r.Replicas[0])
	}
	return nil
}

// shortTopicsConverged returns an error while a mark is left, or an untouched topic lacks its three
// replicas or its minimum.
func (s *Sim) shortTopicsConverged() error {
	for _, name := range lists.SortedKeys(s.short.marks) {
		if s.zk.leader.nodes[shorttopic.Path(name)] != nil {
			return fmt.Errorf("%s is still marked as short", name)
		}
		if s.short.touched[name] {
			continue
		}
		if err := s.hasThreeReplicas(name); err != nil {
			return err
		}
		config, _ := zkstate.DecodeEntityConfig(s.zk.leader.nodes[zkstate.EntityPath(zkstate.TopicEntity, name)].data)
		if got, want := config[shorttopic.MinISRConfig], s.short.marks[name].MinISR; got != want {
			return fmt.Errorf("%s has min.insync.replicas %q, and not %q", name, got, want)
		}
	}
	return nil
}
