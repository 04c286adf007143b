package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
)

// This file has the APIs AlterPartitionReassignments and ListPartitionReassignments (KIP-455), and
// the checks that they share with /admin/reassign_partitions (reassignment_znode.go).

// reassignmentPlan holds the target replicas of partitions.
type reassignmentPlan map[topicref.TopicPartition][]int32

func (p reassignmentPlan) has(tp topicref.TopicPartition, target []int32) bool {
	planned, ok := p[tp]
	return ok && slices.Equal(planned, target)
}

// refusalOf returns the error with which to report a requested reassignment, or nil if it succeeded.
func (c *Core) refusalOf(r *reassignment) *partitionError {
	switch {
	case r.err == nil:
		return nil
	case errors.Is(r.err, errWouldLose):
		return &partitionError{kerr.InvalidReplicaAssignment.Code, r.err.Error()}
	}
	c.logf(LogError, "Cannot reassign partition %s: %v", r.tp, r.err)
	return partitionErrorOf(kerr.UnknownServerError)
}

// checkTargetReplicas returns the reason why a partition cannot be reassigned to the target
// replicas, or nil. If alive is set, the brokers of the added replicas must be alive;
// AlterPartitionReassignments requires that, and the znode does not.
func (c *Core) checkTargetReplicas(tp topicref.TopicPartition, target []int32, alive bool) *partitionError {
	refuse := func(e *kerr.Error, format string, args ...any) *partitionError {
		return &partitionError{e.Code, fmt.Sprintf(format, args...)}
	}
	if len(lists.Distinct(target)) < len(target) { // Kafka checks for duplicates first
		return refuse(kerr.InvalidReplicaAssignment, "Duplicate replica ids in partition reassignment replica list: %s", scalaBuffer(target))
	}
	if slices.ContainsFunc(target, func(id int32) bool { return id < 0 }) {
		return refuse(kerr.InvalidReplicaAssignment, "Invalid broker id in replica list: %s", scalaBuffer(target))
	}
	if len(target) == 0 {
		return refuse(kerr.InvalidReplicaAssignment, "Empty replica list specified in partition reassignment.")
	}
	var present assignment
	p := c.cluster.partition(tp)
	if p != nil {
		present = p.assignment
	}
	if adding := present.reassignTo(target).adding; alive && slices.ContainsFunc(adding, func(id int32) bool { return !c.cluster.alive(id) }) {
		return refuse(kerr.InvalidReplicaAssignment, "Replica assignment has brokers that are not alive. Replica list: %s, live broker list: %s",
			scalaBuffer(adding), scalaSet(slices.DeleteFunc(c.cluster.registered(), func(id int32) bool { return !c.cluster.alive(id) })))
	}
	if p == nil || c.cluster.queuedForDeletion(tp.Topic) {
		return noPartition
	}
	return nil
}

// scalaBuffer and scalaSet format ids as the Scala collections in Kafka's error messages.
func scalaBuffer(ids []int32) string { return "ArrayBuffer(" + phrase.Join(ids, ", ") + ")" }

func scalaSet(ids []int32) string {
	if len(ids) > 4 {
		return "HashSet(" + phrase.Join(ids, ", ") + ")"
	}
	return "Set(" + phrase.Join(ids, ", ") + ")"
}

// wantedAssignments returns the partitions of a request in order, and their target replicas. If a
// partition occurs more than once, the last entry counts. Topics without partitions are omitted.
func wantedAssignments(req *kmsg.AlterPartitionAssignmentsRequest) (order []topicref.TopicPartition, wanted reassignmentPlan) {
	wanted = reassignmentPlan{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if _, again := wanted[tp]; !again {
				order = append(order, tp)
			}
			wanted[tp] = p.Replicas
		}
	}
	return order, wanted
}

// alterReassignmentsCall is an AlterPartitionReassignments request that has no response yet.
type alterReassignmentsCall struct {
	id      uint64
	req     *kmsg.AlterPartitionAssignmentsRequest
	order   []topicref.TopicPartition
	wanted  reassignmentPlan
	refused map[topicref.TopicPartition]*partitionError
	// withdrawn has the partitions that an earlier API request has not started, because this request
	// cancels them.
	withdrawn map[topicref.TopicPartition]bool
	// urgentAt is when the request's batches stop waiting for the brokers.
	urgentAt time.Time
}

// cancels reports whether the request cancels the partition's reassignment.
func (call *alterReassignmentsCall) cancels(tp topicref.TopicPartition) bool {
	target, named := call.wanted[tp]
	return named && target == nil
}

// usualRequestTimeout is the default request.timeout.ms of Java's admin client.
const usualRequestTimeout = 30 * time.Second

// patienceOf returns how long a request may wait for slow brokers. That is half of its timeout, which
// leaves time for the last wait and the remaining batches.
func patienceOf(req *kmsg.AlterPartitionAssignmentsRequest) time.Duration {
	if req.TimeoutMillis <= 0 {
		return usualRequestTimeout / 2
	}
	return min(time.Duration(req.TimeoutMillis)*time.Millisecond, usualRequestTimeout) / 2
}

// alterReassignments handles AlterPartitionReassignments (api 45). It starts or supersedes
// reassignments; a null replica list cancels one. The response follows the last batch, when all
// assignments are in ZooKeeper.
func (c *Core) alterReassignments(id uint64, req *kmsg.AlterPartitionAssignmentsRequest) error {
	order, wanted := wantedAssignments(req)
	call := &alterReassignmentsCall{id: id, req: req, order: order, wanted: wanted, refused: map[topicref.TopicPartition]*partitionError{},
		withdrawn: map[topicref.TopicPartition]bool{}, urgentAt: c.now.Add(patienceOf(req))}
	return c.queueReassignmentRequest(&reassignmentRequest{remaining: order, api: call})
}

// startFromAPI starts one batch of a request. It checks the partitions only now, since brokers and
// topics may have changed between the batches.
func (c *Core) startFromAPI(call *alterReassignmentsCall, tps []topicref.TopicPartition) error {
	var b reassignmentBatch
	overridden := map[topicref.TopicPartition]bool{}
	for _, tp := range tps {
		if refused := c.checkRequest(call, tp); refused != nil {
			call.refused[tp] = refused
			continue
		}
		overridden[tp] = true
		p, cancellation := c.cluster.partition(tp), c.cluster.backlog.cancellationOf(tp)
		switch {
		case c.cluster.beingDeleted(tp.Topic):
			// A deletion that has not begun waits for the reassignment, and the cancellation lets it begin.
			// Kafka refuses that too, and copies the whole partition only to delete it.
			call.refused[tp] = noPartition
		case call.cancels(tp) && p.assignment.reassigning():
			b = append(b, newReassignment(tp, p, p.assignment.reassignTo(p.assignment.origin())))
		case call.cancels(tp):
			// The reassignment has not started, so at most its entry in the znode is left.
		case cancellation != nil:
			cancellation.withdrawn[tp] = true
		default:
			b = append(b, newReassignment(tp, p, p.assignment.reassignTo(call.wanted[tp])))
		}
	}
	// An API request overrides an earlier request in /admin/reassign_partitions, so remove these
	// partitions from that znode.
	if err := c.removeFromReassignNode(func(tp topicref.TopicPartition, _ []int32) bool { return overridden[tp] }); err != nil {
		return err
	}
	if err := c.runBatch(b); err != nil {
		return err
	}
	for _, r := range b {
		call.refused[r.tp] = c.refusalOf(r)
	}
	return c.noteOperatorReassignments(b)
}

// checkRequest returns the reason why a request cannot have what it wants for a partition, or nil.
func (c *Core) checkRequest(call *alterReassignmentsCall, tp topicref.TopicPartition) *partitionError {
	if !call.cancels(tp) {
		return c.checkRequestedTarget(call, tp)
	}
	p := c.cluster.partition(tp)
	_, inZnode := c.cluster.reassignNode.plan[tp]
	if p != nil && (p.assignment.reassigning() || inZnode || call.withdrawn[tp]) {
		return nil
	}
	return partitionErrorOf(kerr.NoReassignmentInProgress)
}

// checkRequestedTarget is checkRequest for a partition that the request gives target replicas.
func (c *Core) checkRequestedTarget(call *alterReassignmentsCall, tp topicref.TopicPartition) *partitionError {
	target := call.wanted[tp]
	if refused := c.checkTargetReplicas(tp, target, true); refused != nil {
		return refused
	}
	factorIsFixed := call.req.Version >= 1 && !call.req.AllowReplicationFactorChange
	if factor := len(c.cluster.partition(tp).assignment.target()); factorIsFixed && factor != len(target) {
		return &partitionError{kerr.InvalidReplicationFactor.Code, fmt.Sprintf("The replication factor is changed from %d to %d", factor, len(target))}
	}
	return nil
}

// endAlterReassignments responds to a request after its last batch, or after one that ended with an
// error. A controller that has lost its role responds when it resigns.
func (c *Core) endAlterReassignments(call *alterReassignmentsCall, err error) {
	switch {
	case err == nil:
		c.respond(call.id, call.response())
	case !endsControllership(err):
		c.respond(call.id, errorResponse(call.req, unknownServerError))
	}
}

func (call *alterReassignmentsCall) response() kmsg.Response {
	resp := call.req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = call.req.AllowReplicationFactorChange
	rows := map[string]int{}
	for _, tp := range call.order {
		at, there := rows[tp.Topic]
		if !there {
			at = len(resp.Topics)
			rows[tp.Topic] = at
			resp.Topics = append(resp.Topics, kmsg.AlterPartitionAssignmentsResponseTopic{Topic: tp.Topic})
		}
		part := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: tp.Partition}
		if failed := call.refused[tp]; failed != nil {
			part.ErrorCode, part.ErrorMessage = failed.code, &failed.text
		}
		resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, part)
	}
	return resp
}

// listReassignments handles ListPartitionReassignments (api 46), for the named partitions or for
// all. It includes the reassignments that wait for a later batch. One of those has neither adding nor
// removing replicas if it only changes their order.
func (c *Core) listReassignments(id uint64, req *kmsg.ListPartitionReassignmentsRequest) {
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	waiting := c.waitingAssignments()
	list := func(tp topicref.TopicPartition, p *partition) {
		if p == nil {
			return
		}
		a, waits := waiting[tp]
		if !waits {
			a = p.assignment
		}
		if !a.reassigning() && a.equal(p.assignment) {
			return
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != tp.Topic {
			resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: tp.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
			Partition: tp.Partition, Replicas: a.replicas, AddingReplicas: a.adding, RemovingReplicas: a.removing,
		})
	}
	if req.Topics == nil {
		c.cluster.each(func(tp topicref.TopicPartition, _ *topic, p *partition) { list(tp, p) })
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: p}
			list(tp, c.cluster.partition(tp))
		}
	}
	c.addPendingDeletions(req, resp)
	c.addMetadataRefusals(req, resp)
	c.respond(id, resp)
}
