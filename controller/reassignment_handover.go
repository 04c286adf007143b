package controller

import (
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
)

// A reassignment replaces a leader when it completes, which some do as they start, and when it drops the
// added replicas of an earlier one. A batch that would do either has its handover before its first write.

// handOverBatch runs a batch of reassignments. next returns the assignment that the batch would start or
// continue for a partition that exists, if any.
func (c *Core) handOverBatch(tps []topicref.TopicPartition, next func(topicref.TopicPartition) (assignment, bool), run func() error) error {
	return c.handOver(plannedElection{
		partitions: func() []topicref.TopicPartition { return tps },
		successor: func(tp topicref.TopicPartition, l leadership) (int32, bool) {
			to, reassigns := next(tp)
			if !reassigns {
				return noLeader, false
			}
			return c.leaderAfterStep(tp, l, to)
		},
		run:       run,
		reassigns: true,
	})
}

// leaderAfterStep returns the leader that Core.reassign would elect for a partition with state l and
// the next assignment to, if it elects one.
func (c *Core) leaderAfterStep(tp topicref.TopicPartition, l leadership, to assignment) (int32, bool) {
	p, in := c.cluster.partition(tp), c.candidate(tp, l)
	caughtUp := lists.Subset(to.target(), lists.Without(l.isr, in.unconfirmed)) && c.cluster.hasWholeTarget(p, to)
	switch {
	case !slices.Contains(to.replicas, l.leader):
		in.replicas = to.replicas
	case to.reassigning() && !caughtUp:
		return noLeader, false
	case slices.Contains(to.target(), l.leader) && c.cluster.online(l.leader, tp):
		return noLeader, false
	default:
		in.replicas = to.target()
	}
	in.replicas = c.bestFirst(p, in.replicas, l.isr)
	elected, ok := electReassigned(in)
	return elected.leader, ok
}

// requestedAssignment returns the assignment that the oldest request would start for a partition, if any.
func (c *Core) requestedAssignment(request *reassignmentRequest, tp topicref.TopicPartition) (assignment, bool) {
	present, call := c.cluster.partition(tp).assignment, request.api
	switch {
	case call != nil && call.cancels(tp):
		return present.reassignTo(present.origin()), present.reassigning()
	case c.cluster.backlog.cancellationOf(tp) != nil:
		return assignment{}, false
	case call != nil:
		return present.reassignTo(call.wanted[tp]), c.checkRequestedTarget(call, tp) == nil
	}
	target := c.cluster.reassignNode.plan[tp]
	return present.reassignTo(target), c.checkTargetReplicas(tp, target, false) == nil
}

// runningAssignment returns a partition's assignment if it is being reassigned.
func (c *cluster) runningAssignment(tp topicref.TopicPartition) (assignment, bool) {
	p := c.partition(tp)
	return p.assignment, p.reassigning
}

func (c *cluster) reassignmentsAwaitHandover() bool {
	return slices.ContainsFunc(c.handovers, func(h *handover) bool { return h.reassigns })
}
