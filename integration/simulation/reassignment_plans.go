package simulation

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller"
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
	taken := map[controller.TopicPartition]bool{}
	for range 8 {
		tp, ok := s.somePartition()
		if !ok || taken[tp] {
			continue
		}
		taken[tp] = true
		if target := s.replicasFor(tp.Topic); s.mayReassign(tp, target) {
			plan = append(plan, zkstate.Reassignment{TopicPartition: zkstate.TopicPartition(tp), Replicas: target})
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
			plan = append(plan, zkstate.Reassignment{TopicPartition: zkstate.TopicPartition{Topic: name, Partition: p}})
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
		s.w.tracef("partition %s is to be reassigned to %v", controller.TopicPartition(r.TopicPartition), r.Replicas)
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
