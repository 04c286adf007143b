package controller

import (
	"cmp"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
)

// This file decides when reassignments take their steps. Events note the work in a backlog. It is
// done in batches, and the next batch goes to the end of the event queue, so that a broker failure
// or a request never waits for a whole plan.
//
// A reassignment that waits for its batch is listed like a running one. If a cancellation waits
// behind it, it is never started: some reassignments complete as they start, such as one that only
// removes replicas.
//
// The backlog is lost with the controller. A waiting API request then gets NOT_CONTROLLER, and the
// next controller finds all other work in ZooKeeper.

const (
	// defaultReassignmentBatch is the most partitions in a batch. A larger one delays elections for
	// longer, and a smaller one rewrites a large topic's znode more often.
	defaultReassignmentBatch = 1000
	// brokerWait and gatherWait are the longest that a batch waits for responses and for more steps.
	brokerWait = 5 * time.Second
	gatherWait = time.Second
)

// nextReassignments is the event that runs one batch.
type nextReassignments struct{}

func (nextReassignments) event() {}

// dueStep is what a running reassignment needs. A higher step includes the lower.
type dueStep int8

const (
	// completeIfCaughtUp follows a change that may have ended the wait for the target replicas.
	completeIfCaughtUp dueStep = iota + 1
	// resumeOrComplete also sends the assignment again, which a replica may have missed.
	resumeOrComplete
)

type reassignmentBacklog struct {
	// requests are started in their order, so that a cancellation never overtakes what it cancels.
	// They go before the due steps, since a client or a tool waits for them.
	requests []*reassignmentRequest
	due      map[topicref.TopicPartition]dueStep
	// gathering holds the due steps back until they fill a batch; see takeDueSteps.
	gathering bool
}

// reassignmentRequest is a request whose partitions have not all been started.
type reassignmentRequest struct {
	remaining []topicref.TopicPartition
	api       *alterReassignmentsCall // nil for /admin/reassign_partitions
}

// holdsRequest reports whether a later batch will respond to the API request with this id.
func (b *reassignmentBacklog) holdsRequest(id uint64) bool {
	return slices.ContainsFunc(b.requests, func(r *reassignmentRequest) bool { return r.api != nil && r.api.id == id })
}

// cancellationOf returns the first API request in the backlog that has yet to cancel the partition's
// reassignment, or nil. It is called for the oldest request, which it leaves out.
func (b *reassignmentBacklog) cancellationOf(tp topicref.TopicPartition) *alterReassignmentsCall {
	for _, r := range b.requests[1:] {
		if r.api != nil && r.api.cancels(tp) {
			return r.api
		}
	}
	return nil
}

// waitingAssignments returns the assignments that later batches will start. A waiting cancellation
// changes nothing here, since it may still be refused.
func (c *Core) waitingAssignments() map[topicref.TopicPartition]assignment {
	waiting := map[topicref.TopicPartition]assignment{}
	add := func(tp topicref.TopicPartition, target []int32) {
		waiting[tp] = c.cluster.partition(tp).assignment.reassignTo(target)
	}
	plan := c.cluster.reassignNode.plan
	for _, tp := range sortedPartitions(plan) {
		if c.checkTargetReplicas(tp, plan[tp], false) == nil {
			add(tp, plan[tp])
		}
	}
	// An API request overrides the znode, and a later request an earlier one.
	for _, request := range c.cluster.backlog.requests {
		if request.api == nil {
			continue
		}
		for _, tp := range request.remaining {
			if !request.api.cancels(tp) && c.checkRequestedTarget(request.api, tp) == nil {
				add(tp, request.api.wanted[tp])
			}
		}
	}
	return waiting
}

// markDue notes a step for those of the partitions that are being reassigned.
func (c *cluster) markDue(step dueStep, tps ...topicref.TopicPartition) {
	for _, tp := range tps {
		if p := c.partition(tp); p != nil && p.reassigning {
			c.backlog.due[tp] = max(c.backlog.due[tp], step)
		}
	}
}

func (c *cluster) reassigningPartitions() []topicref.TopicPartition {
	return c.partitionsWhere(func(_ topicref.TopicPartition, _ *topic, p *partition) bool { return p.reassigning })
}

// resumeReassignments queues the reassignments in the znode and those of the previous controller.
func (c *Core) resumeReassignments() error {
	if err := c.dropUnassignedFromISR(c.cluster.partitionsWhere(func(_ topicref.TopicPartition, t *topic, _ *partition) bool { return !t.beingDeleted })); err != nil {
		return err
	}
	c.cluster.markDue(resumeOrComplete, c.cluster.reassigningPartitions()...)
	return c.reassignmentNodeChanged()
}

func (c *Core) reassignmentBatchSize() int {
	return cmp.Or(c.cfg.ReassignmentBatch, defaultReassignmentBatch)
}

// queueReassignmentRequest adds a request to the backlog. If nothing is ahead of it, its first batch
// runs at once, so that a small plan takes effect before a later request, such as for an election.
func (c *Core) queueReassignmentRequest(request *reassignmentRequest) error {
	backlog := &c.cluster.backlog
	backlog.requests = append(backlog.requests, request)
	if len(backlog.requests) > 1 {
		return nil
	}
	return c.runReassignmentBatch()
}

// scheduleReassignments queues the next batch if it may run. It is called after every event.
func (c *Core) scheduleReassignments() {
	if c.cluster != nil && c.reassignmentBatchIsReady() {
		c.enqueue(nextReassignments{})
	}
}

func (c *Core) reassignmentBatchIsReady() bool {
	backlog := &c.cluster.backlog
	enoughDue := len(backlog.due) >= c.reassignmentBatchSize() || len(backlog.due) > 0 && !backlog.gathering
	if len(backlog.requests) == 0 && !enoughDue || c.cluster.reassignmentsAwaitHandover() {
		return false
	}
	// Slow brokers must not make a client time out: its retry would repeat all the work.
	urgent := func(r *reassignmentRequest) bool { return r.api != nil && !c.now.Before(r.api.urgentAt) }
	awaited := func(id int32) bool { return c.cluster.brokers[id].awaitedResponses > 0 }
	return slices.ContainsFunc(backlog.requests, urgent) || !slices.ContainsFunc(c.cluster.registered(), awaited)
}

// runReassignmentBatch runs the next batch, unless it has to wait.
func (c *Core) runReassignmentBatch() error {
	switch {
	case !c.reassignmentBatchIsReady():
		return nil
	case len(c.cluster.backlog.requests) > 0:
		request := c.cluster.backlog.requests[0]
		tps := request.remaining[:min(len(request.remaining), c.reassignmentBatchSize())]
		next := func(tp topicref.TopicPartition) (assignment, bool) { return c.requestedAssignment(request, tp) }
		return c.handOverBatch(tps, next, func() error { return c.startRequested(tps) })
	}
	tps := c.nextDueSteps()
	return c.handOverBatch(tps, c.cluster.runningAssignment, func() error { return c.takeDueSteps(tps) })
}

// startRequested starts the next partitions of the oldest request.
func (c *Core) startRequested(tps []topicref.TopicPartition) error {
	backlog := &c.cluster.backlog
	request := backlog.requests[0]
	if len(request.remaining) < len(tps) || !slices.Equal(request.remaining[:len(tps)], tps) {
		return nil // the znode has changed during the handover, so another batch is next
	}
	request.remaining = request.remaining[len(tps):]
	var err error
	if request.api != nil {
		err = c.startFromAPI(request.api, tps)
	} else {
		err = c.startFromNode(tps)
	}
	if err != nil || len(request.remaining) == 0 {
		backlog.requests = slices.Delete(backlog.requests, 0, 1)
		if request.api != nil {
			c.endAlterReassignments(request.api, err)
		}
	}
	return err
}

// nextDueSteps returns the partitions of the next batch of due steps. It takes them in sorted order, so
// that a batch has few topics.
func (c *Core) nextDueSteps() (tps []topicref.TopicPartition) {
	for _, tp := range sortedPartitions(c.cluster.backlog.due) {
		if len(tps) == c.reassignmentBatchSize() {
			break
		}
		if p := c.cluster.partition(tp); p != nil && p.reassigning {
			tps = append(tps, tp)
		} else {
			delete(c.cluster.backlog.due, tp)
		}
	}
	return tps
}

// takeDueSteps resumes or completes running reassignments.
func (c *Core) takeDueSteps(tps []topicref.TopicPartition) error {
	due := c.cluster.backlog.due
	var resuming, checking reassignmentBatch
	for _, tp := range tps {
		switch p := c.cluster.partition(tp); {
		case p == nil || !p.reassigning:
		case due[tp] == resumeOrComplete:
			resuming = append(resuming, newReassignment(tp, p, p.assignment))
		default:
			checking = append(checking, newReassignment(tp, p, p.assignment))
		}
		delete(due, tp)
	}
	if err := c.watchISRs(checking); err != nil {
		return err
	}
	caughtUp, _, err := c.splitCaughtUp(checking)
	if err != nil {
		return err
	}
	b := slices.Concat(resuming, caughtUp)
	rewritten := c.cluster.entriesRewrittenBy(b)
	if err := c.runBatch(b); err != nil {
		return err
	}
	c.logFailures(b)
	// Replicas that catch up one by one would have a large znode rewritten for each. So after such a
	// write, the next steps wait until they fill a batch.
	if rewritten >= c.reassignmentBatchSize() {
		c.cluster.backlog.gathering = true
		c.emit(SetTimer{ID: timerGatherWait, After: gatherWait})
	}
	return nil
}

// runBatch reassigns the partitions, which includes any step that was due for them.
func (c *Core) runBatch(b reassignmentBatch) error {
	if err := c.reassign(b); err != nil {
		return err
	}
	for r := range b.active() {
		delete(c.cluster.backlog.due, r.tp)
	}
	c.paceReassignments(b)
	return nil
}

// entriesRewrittenBy counts the partitions in the znodes that the completion of a batch rewrites.
func (c *cluster) entriesRewrittenBy(b reassignmentBatch) int {
	if len(b) == 0 {
		return 0
	}
	entries := len(c.reassignNode.plan)
	for _, name := range b.topics() {
		entries += len(c.topics[name].partitions)
	}
	return entries
}

// paceReassignments makes the next batch wait after a full one, until the brokers have responded. A
// broker handles the controller's requests in order, so an election would otherwise reach it only
// after the whole plan.
func (c *Core) paceReassignments(b reassignmentBatch) {
	if len(b) < c.reassignmentBatchSize() {
		return
	}
	for _, id := range c.cluster.registered() {
		c.cluster.brokers[id].awaitedResponses = c.cluster.brokers[id].pendingResponses
	}
	c.emit(SetTimer{ID: timerBrokerWait, After: brokerWait})
}

// endBrokerWait lets the next batch run, so that a silent broker does not hold up the plan.
func (c *cluster) endBrokerWait() {
	for _, id := range c.registered() {
		c.brokers[id].awaitedResponses = 0
	}
}

// noteResponse counts a response of the broker. That to a request of an earlier controller epoch
// was never counted as pending.
func (b *broker) noteResponse() {
	b.pendingResponses = max(0, b.pendingResponses-1)
	b.awaitedResponses = max(0, b.awaitedResponses-1)
}
