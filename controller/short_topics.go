package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
	"barnabas/zkstate/shorttopic"
)

// This file raises the short topics (package shorttopic) to three replicas, by ordinary reassignments.
// Each review reads the mark and derives its step from the assignment, so any controller can continue:
//
//  1. Cancel the reassignments whose added broker has stopped.
//  2. Once three brokers run this release, reassign the short partitions.
//  3. Once all ISRs are full, elect the preferred leaders, and then give the topic its
//     min.insync.replicas and remove the mark in one multi.
//
// Reviews run on a timer, since brokers write the znodes that show their release after they register.

const shortTopicReviewInterval = 2 * time.Second

// coordinatorTopics is cached because the core looks at these topics after every event.
var coordinatorTopics = topicref.CoordinatorTopics()

// mayBeShort reports whether a topic has a mark, or its mark has not been read yet.
func (c *Core) mayBeShort(t *topic) bool {
	return c.cfg.RaiseShortTopics && t != nil && !t.unmarked && topicref.OfCoordinator(t.name)
}

// shortTopicsToReview leaves out the topics for which a small cluster has nothing to do.
func (c *Core) shortTopicsToReview() (topics []*topic) {
	for i := range coordinatorTopics {
		t := c.cluster.topics[coordinatorTopics[i].Name]
		if c.mayBeShort(t) && (len(c.cluster.brokers) >= brokerstate.UsualFactor || c.anyReassigning(t)) {
			topics = append(topics, t)
		}
	}
	return topics
}

// scheduleShortTopicReview is called after every event.
func (c *Core) scheduleShortTopicReview() {
	if c.cluster != nil && !c.cluster.reviewTimerRunning && len(c.shortTopicsToReview()) > 0 {
		c.cluster.reviewTimerRunning = true
		c.emit(SetTimer{ID: timerShortTopics, After: shortTopicReviewInterval})
	}
}

func (c *Core) reviewShortTopics() (failure error) {
	c.cluster.reviewTimerRunning = false
	if len(c.cluster.backlog.requests) > 0 {
		return nil // an operator's reassignment of one of the topics may be waiting
	}
	for _, t := range c.shortTopicsToReview() {
		err := c.reviewShortTopic(t)
		if endsControllership(err) {
			return err
		}
		failure = errors.Join(failure, err)
	}
	return failure
}

func (c *Core) reviewShortTopic(t *topic) error {
	mark, err := c.readShortMark(t)
	if err != nil || t.unmarked {
		return err
	}
	if t.wasReassignedSince(mark) {
		return c.leaveToOperator(t)
	}
	if err := c.runOwnReassignments(c.cancellationsOfRaise(t)); err != nil {
		return err
	}
	switch {
	case t.queuedForDeletion:
		return nil
	case c.hasThreeInSync(t):
		return c.finishRaise(t, mark)
	}
	return c.startRaise(t)
}

// readShortMark sets t.unmarked if the topic has no mark that this release understands.
func (c *Core) readShortMark(t *topic) (shorttopic.Mark, error) {
	path := shorttopic.Path(t.name)
	results, err := c.zk.Read(zkstate.Get(path))
	switch {
	case err != nil:
		return shorttopic.Mark{}, err
	case errors.Is(results[0].Err, zkstate.ErrNoNode):
		t.unmarked = true
		return shorttopic.Mark{}, nil
	case results[0].Err != nil:
		return shorttopic.Mark{}, fmt.Errorf("reading %s: %w", path, results[0].Err)
	}
	mark, err := shorttopic.Decode(results[0].Data)
	if err != nil {
		c.logf(LogError, "Topic %s gets no further replicas, because %s is invalid: %v", t.name, path, err)
		t.unmarked = true
	}
	return mark, nil
}

// wasReassignedSince reports whether a partition has an assignment that no raise leads to. A controller
// of Kafka or of an earlier release leaves the mark in place when an operator reassigns the topic.
func (t *topic) wasReassignedSince(mark shorttopic.Mark) bool {
	return slices.ContainsFunc(t.partitionsInOrder(), func(p numberedPartition) bool {
		created, target := mark.Replicas[p.id], p.assignment.target()
		hasExpectedSize := len(target) == len(created) || len(target) == brokerstate.UsualFactor
		return !hasExpectedSize || !lists.Subset(created, target) || len(p.assignment.removing) > 0
	})
}

// noteOperatorReassignments removes the marks of the topics that an operator has reassigned, or
// whose reassignment an operator has cancelled.
func (c *Core) noteOperatorReassignments(b reassignmentBatch) error {
	for _, name := range b.topics() {
		if t := c.cluster.topics[name]; c.mayBeShort(t) {
			if err := c.leaveToOperator(t); err != nil {
				return err
			}
		}
	}
	return nil
}

// leaveToOperator removes a topic's mark. The override stays, since a higher minimum could refuse
// writes during the operator's reassignment.
func (c *Core) leaveToOperator(t *topic) error {
	path := shorttopic.Path(t.name)
	results, err := c.zk.Write(zkstate.Delete(path, zkstate.AnyVersion))
	if err != nil {
		return err
	}
	t.unmarked = true
	switch err := results[0].Err; {
	case err == nil:
		c.logf(LogWarn, "Topic %s was reassigned, so the controller no longer raises it to %d replicas. It keeps its override %s=%s until you change that",
			t.name, brokerstate.UsualFactor, shorttopic.MinISRConfig, shorttopic.MinISR)
	case !errors.Is(err, zkstate.ErrNoNode):
		c.logf(LogError, "Cannot remove %s: %v", path, err)
	}
	return nil
}

func (c *Core) runOwnReassignments(b reassignmentBatch) error {
	if len(b) == 0 {
		return nil
	}
	b = b[:min(len(b), c.reassignmentBatchSize())] // the next review takes the others
	if err := c.runBatch(b); err != nil {
		return err
	}
	c.logFailures(b)
	return nil
}

// cancellationsOfRaise cancels where an added broker has stopped. It leaves a partition alone unless
// the original replicas are in sync, since an added one may otherwise have the only copy of a record.
func (c *Core) cancellationsOfRaise(t *topic) (b reassignmentBatch) {
	for _, tp := range c.cluster.partitionsOf(t.name) {
		p := c.cluster.partition(tp)
		origin := p.assignment.origin()
		stopped := slices.ContainsFunc(p.assignment.adding, func(id int32) bool { return !c.cluster.alive(id) })
		if stopped && c.cluster.areInSync(tp, origin) {
			b = append(b, newReassignment(tp, p, p.assignment.reassignTo(origin)))
		}
	}
	if len(b) > 0 {
		c.logf(LogInfo, "Cancelling the addition of replicas to topic %s, because a broker has stopped", t.name)
	}
	return b
}

// areInSync reports whether a partition has a leader, and these replicas are trusted online ISR members.
func (c *cluster) areInSync(tp topicref.TopicPartition, ids []int32) bool {
	p := c.partition(tp)
	return p.leadership != nil && p.leadership.leader != noLeader && len(c.offlineReplicas(tp, ids)) == 0 &&
		lists.Subset(ids, lists.Without(p.leadership.isr, p.check.Unconfirmed()))
}

func (c *Core) hasThreeInSync(t *topic) bool {
	return !slices.ContainsFunc(c.cluster.partitionsOf(t.name), func(tp topicref.TopicPartition) bool {
		p := c.cluster.partition(tp)
		return p.reassigning || len(p.assignment.replicas) < brokerstate.UsualFactor || !c.cluster.areInSync(tp, p.assignment.replicas)
	})
}

// startRaise reassigns the short partitions whose replicas are all in sync.
func (c *Core) startRaise(t *topic) error {
	var raised [][]int32
	var short []topicref.TopicPartition
	for _, tp := range c.cluster.partitionsOf(t.name) {
		switch p := c.cluster.partition(tp); {
		case len(p.assignment.replicas) >= brokerstate.UsualFactor:
			raised = append(raised, p.assignment.replicas)
		case !p.reassigning && c.cluster.areInSync(tp, p.assignment.replicas):
			short = append(short, tp)
		}
	}
	if len(short) == 0 {
		return nil
	}
	targets, err := c.brokersForRaise()
	if err != nil || len(targets) < brokerstate.UsualFactor {
		return err
	}
	c.logf(LogInfo, "Raising topic %s to %d replicas, because brokers %s are running", t.name, brokerstate.UsualFactor, lists.Join(targets))
	placement := newRaisePlacement(targets, c.cluster.rackOf, raised)
	for _, tp := range short {
		placement.countReplicas(c.cluster.partition(tp).assignment.replicas)
	}
	var b reassignmentBatch
	for _, tp := range short {
		p := c.cluster.partition(tp)
		b = append(b, newReassignment(tp, p, p.assignment.reassignTo(placement.raise(p.assignment.replicas))))
	}
	return c.runOwnReassignments(b)
}

// brokersForRaise returns the live brokers that run this release, and are neither drained nor fenced.
func (c *Core) brokersForRaise() ([]int32, error) {
	ids := lists.Filter(c.cluster.registered(), func(id int32) bool { return c.cluster.alive(id) && !c.cluster.fences.Fenced(id) })
	ops := []zkstate.Op{zkstate.Children(brokerstate.DrainedRoot)}
	for _, id := range ids {
		ops = append(ops, zkstate.Get(brokerstate.RunningPath(id)))
	}
	results, err := c.zk.Read(ops...)
	if err != nil {
		return nil, err
	}
	drained, err := childrenOf(results[0])
	if err != nil {
		return nil, err
	}
	var current []int32
	for i, id := range ids {
		if brokerstate.DecodeRunning(results[i+1].Data).BrokerEpoch == c.cluster.brokers[id].epoch {
			current = append(current, id)
		}
	}
	return lists.Without(current, brokerstate.IDs(drained)), nil
}

// rackOf returns "" for a broker that has no rack or is not registered.
func (c *cluster) rackOf(id int32) string {
	if b := c.brokers[id]; b != nil && b.info.Rack != nil {
		return *b.info.Rack
	}
	return ""
}

// finishRaise spreads the leaders, and removes the mark. After a conflict or a lost response, the next
// review finds out what is left to do.
func (c *Core) finishRaise(t *topic, mark shorttopic.Mark) error {
	misled := slices.DeleteFunc(c.cluster.partitionsOf(t.name), c.isLedByPreferredReplica)
	if _, err := c.bringOnline(misled, forPreferred); err != nil {
		return err
	}
	ops, err := c.restoreMinISR(t, mark)
	if err != nil {
		return err
	}
	err = c.zk.Multi(append(ops, zkstate.Delete(shorttopic.Path(t.name), zkstate.AnyVersion))...)
	switch {
	case zkio.NeedsReread(err):
		return nil
	case err != nil:
		return fmt.Errorf("removing the mark of topic %s: %w", t.name, err)
	}
	t.unmarked = true
	t.minISRCachedUntil = time.Time{}
	c.logf(LogInfo, "Topic %s has %d replicas in sync now, and its usual %s", t.name, brokerstate.UsualFactor, shorttopic.MinISRConfig)
	return nil
}

// restoreMinISR returns the writes that give a topic the minimum of its mark. There are none if an
// operator has changed the override.
func (c *Core) restoreMinISR(t *topic, mark shorttopic.Mark) ([]zkstate.Op, error) {
	path := zkstate.EntityPath(zkstate.TopicEntity, t.name)
	results, err := c.zk.Read(zkstate.Get(path))
	if err != nil {
		return nil, err
	}
	stored := results[0]
	if stored.Err != nil && !errors.Is(stored.Err, zkstate.ErrNoNode) {
		return nil, fmt.Errorf("reading %s: %w", path, stored.Err)
	}
	config, malformed := zkstate.DecodeEntityConfig(stored.Data)
	if malformed != nil || config[shorttopic.MinISRConfig] != shorttopic.MinISR {
		return nil, nil
	}
	if mark.MinISR == "" {
		delete(config, shorttopic.MinISRConfig)
	} else {
		config[shorttopic.MinISRConfig] = mark.MinISR
	}
	return []zkstate.Op{
		zkstate.Set(path, config.Encode(zkstate.KeyOrder(stored.Data)...), stored.Stat.Version),
		zkstate.ConfigNotification(zkstate.TopicEntity, t.name),
	}, nil
}
