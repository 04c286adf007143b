package simulation

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// This file makes plans, which reassign several partitions by one request or one znode.

// reassignmentBatch returns the batch size of a controller that starts. The default is larger than
// any plan here, so most get a small one: faults then fall between the batches too.
func (s *Sim) reassignmentBatch() int {
	if !s.only.plans {
		return 0
	}
	return pick(s.w, []int{0, 1, 2, 3, 5})
}

func (s *Sim) choosesPlan() bool { return s.only.plans && s.w.chance(0.6) }

// somePlan gives random replicas to up to eight partitions.
func (s *Sim) somePlan() []zkstate.Reassignment {
	var plan []zkstate.Reassignment
	taken := map[topicref.TopicPartition]bool{}
	for range 8 {
		tp, ok := s.somePartition()
		if !ok || taken[tp] {
			continue
		}
		taken[tp] = true
		if target := s.replicasFor(tp.Topic); s.mayReassign(tp, target) {
			plan = append(plan, zkstate.Reassignment{TopicPartition: tp, Replicas: target})
		}
	}
	return plan
}

// cancellationOfAll names every partition, so it also cancels reassignments that have yet to start.
func (s *Sim) cancellationOfAll() []zkstate.Reassignment {
	var plan []zkstate.Reassignment
	for _, name := range s.topicNames() {
		a, _, _ := s.topicNode(name)
		for p := range int32(len(a.Partitions)) {
			plan = append(plan, zkstate.Reassignment{TopicPartition: topicref.TopicPartition{Topic: name, Partition: p}})
		}
	}
	return plan
}

// sendPlan sends a plan as an AlterPartitionReassignments request.
func (s *Sim) sendPlan(plan []zkstate.Reassignment) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for _, r := range plan {
		p := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: r.Partition, Replicas: r.Replicas}
		req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: r.Topic,
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}})
		s.w.tracef("partition %s is to be reassigned to %v", r.TopicPartition, r.Replicas)
	}
	s.sendAdminRequest(req, func(kmsg.Response) {
		s.Done.Reassignments++
		s.countPlan(plan)
	})
}

// writePlan creates /admin/reassign_partitions, unless it exists.
func (s *Sim) writePlan(plan []zkstate.Reassignment) {
	data := zkstate.EncodeReassignments(plan)
	if _, err := s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Create(zkstate.ReassignPartitionsPath, data)}); err == nil {
		s.w.tracef("reassignment by node: %s", data)
		s.countPlan(plan)
	}
}

func (s *Sim) countPlan(plan []zkstate.Reassignment) {
	if len(plan) > 1 {
		s.Done.Plans++
	}
}

// writePlanAndCancelListed models `barnabas reassign cancel --all` soon after a plan was written to
// /admin/reassign_partitions. It must be the only admin operation of its run that reassigns.
func writePlanAndCancelListed(s *Sim) {
	s.writePlan(s.somePlan())
	s.duringFaults(s.w.between(time.Millisecond, 150*time.Millisecond), func() {
		n := s.activeController()
		if n == nil {
			return
		}
		n.handleRequest(kmsg.NewPtrListPartitionReassignmentsRequest(), func(resp kmsg.Response) {
			listed := listedTargets(resp.(*kmsg.ListPartitionReassignmentsResponse))
			if len(listed) > 0 && s.isLatestController(n) {
				s.checkPlanIsListed(listed)
				s.duringFaults(0, func() { s.cancelListed(listed) })
			}
		})
	})
}

func (s *Sim) isLatestController(n *node) bool {
	_, replaced := s.facts.controllers[n.status.Epoch+1]
	return n.status.Active && !replaced
}

func listedTargets(resp *kmsg.ListPartitionReassignmentsResponse) map[topicref.TopicPartition][]int32 {
	targets := map[topicref.TopicPartition][]int32{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			removed := func(id int32) bool { return slices.Contains(p.RemovingReplicas, id) }
			targets[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = slices.DeleteFunc(slices.Clone(p.Replicas), removed)
		}
	}
	return targets
}

// planInZnode returns the entries of /admin/reassign_partitions, and the zxid that created it.
func (s *Sim) planInZnode() (plan []zkstate.Reassignment, czxid int64) {
	n := s.zk.leader.nodes[zkstate.ReassignPartitionsPath]
	if n == nil {
		return nil, 0
	}
	plan, err := zkstate.DecodeReassignments(n.data)
	s.check(err == nil, "I19: %s is %q", zkstate.ReassignPartitionsPath, n.data)
	return plan, n.czxid
}

// checkPlanIsListed checks that a controller that has read the znode lists each entry that changes a
// partition, also those that it has not started (H38).
func (s *Sim) checkPlanIsListed(listed map[topicref.TopicPartition][]int32) {
	plan, _ := s.planInZnode()
	isListed := func(r zkstate.Reassignment) bool {
		return slices.Equal(listed[r.TopicPartition], r.Replicas)
	}
	if !slices.ContainsFunc(plan, isListed) {
		return // the controller's watch may not have fired yet
	}
	for _, r := range plan {
		tp := r.TopicPartition
		a, _, _ := s.topicNode(tp.Topic)
		stored := a.Partitions[tp.Partition]
		_, led := s.facts.states[s.statePath(tp.Topic, tp.Partition)]
		// The controller may not know a partition without a state yet.
		if led && !stored.Reassigning() && !slices.Equal(stored.Replicas, r.Replicas) {
			s.Done.ListedWaiting++
			s.check(isListed(r), "H38: %s waits for %v, and is listed with %v", tp, r.Replicas, listed[tp])
		}
	}
}

// cancelListed cancels reassignments, and checks that none of those that the controller calls
// cancelled can still start or complete (H38).
func (s *Sim) cancelListed(listed map[topicref.TopicPartition][]int32) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for _, tp := range sortedPartitions(listed) {
		req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: tp.Topic,
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: tp.Partition}}})
	}
	_, before := s.planInZnode()
	s.sendAdminRequest(req, func(resp kmsg.Response) {
		plan, czxid := s.planInZnode()
		if czxid != before && czxid != 0 {
			return // the next plan may name the same partitions
		}
		for _, t := range resp.(*kmsg.AlterPartitionAssignmentsResponse).Topics {
			a, _, _ := s.topicNode(t.Topic)
			for _, p := range t.Partitions {
				tp := topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}
				planned := slices.ContainsFunc(plan, func(r zkstate.Reassignment) bool { return r.TopicPartition == tp })
				goesOn := planned || a.Partitions[p.Partition].Reassigning()
				s.check(p.ErrorCode != 0 || !goesOn, "H38: the reassignment of %s goes on after its cancellation", tp)
			}
		}
	})
}
