package controller

import (
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// This file implements partition reassignment (KIP-455). The assignment in /brokers/topics/T holds
// the old and the new replicas together, and lists those being added and removed, so any controller
// can continue it. ORS is the original replica set, TRS the target replica set.
//
//	A  Until all of TRS is in the ISR: write the assignment with both ORS and TRS, send it to the
//	   leader with a new leader epoch, and start the added replicas.
//	B  Then: mark the added replicas online, elect a leader from TRS if needed, remove the old
//	   replicas from the ISR and delete them, write TRS as the assignment, and remove the entry
//	   from /admin/reassign_partitions.
//
// The removed replicas are deleted before the final assignment is written; after a failover in
// between, the new controller repeats B. A reassignment to another target, or back to ORS (a
// cancellation), supersedes the running one. Replicas that only the superseded one needed are
// stopped with a higher leader epoch, so that brokers do not reject the StopReplica as stale. The
// new reassignment is rejected if only those replicas are in sync: an added replica may have become
// the leader, and dropping it would lose committed records.
//
// Each step is taken for a whole batch of partitions before the next, so that they share the writes
// and the requests. A partition goes through the same steps as it would alone, and leaves the batch
// at the step that fails for it. reassignment_backlog.go decides which batch runs when.

// errReassignment means that a reassignment could not start or complete. The controller stays
// active.
var errReassignment = errors.New("reassignment failed")

// errWouldLose rejects a reassignment that would drop every replica that has the committed records.
var errWouldLose = fmt.Errorf("%w: it would lose records", errReassignment)

// errLeaderless means that no target replica is eligible as leader.
var errLeaderless = fmt.Errorf("%w: no target replica is eligible as leader", errReassignment)

// reassign starts, supersedes, continues or completes reassignments. Like all its steps, it records
// a partition's failure in the batch, and returns only an error that ends the procedure.
func (c *Core) reassign(b reassignmentBatch) error {
	led, neverLed := b.split(func(r *reassignment) bool { return r.p.leadership != nil })
	if err := c.assignDirectly(neverLed); err != nil {
		return err
	}
	c.haltDeletion(led.topics(), "a reassignment is in progress")
	if err := c.applyReassignments(led); err != nil {
		return err
	}
	caughtUp, behind, err := c.splitCaughtUp(led)
	if err != nil {
		return err
	}
	if err := c.bumpLeaderEpochs(behind); err != nil {
		return err
	}
	starting := behind.replicas(func(r *reassignment) []int32 {
		return lists.Filter(r.to.adding, func(id int32) bool { return r.p.replicas[id] == nonExistentReplica })
	})
	if err := c.transitionReplicas(starting, newReplica); err != nil {
		return err
	}
	return c.completeReassignments(caughtUp)
}

// assignDirectly gives partitions that never had a leader their target replicas at once: there is
// nothing to move.
func (c *Core) assignDirectly(b reassignmentBatch) error {
	for r := range b.active() {
		r.to = assignment{replicas: r.to.target()}
		if r.p.state != newPartition {
			r.err = fmt.Errorf("%w: the state of partition %s is not known", errReassignment, r.tp)
		}
	}
	if err := c.storeAssignments(b.where((*reassignment).changesAssignment)); err != nil {
		return err
	}
	for r := range b.active() {
		r.p.replicas = map[int32]replicaState{}
		for _, id := range r.to.replicas {
			r.p.replicas[id] = newReplica
		}
	}
	if err := c.endReassignments(b); err != nil {
		return err
	}
	if _, err := c.bringOnline(b.partitions(), forOffline); err != nil {
		return err
	}
	return c.transitionReplicas(c.cluster.replicasOf(b.partitions()), onlineReplica)
}

// applyReassignments marks the partitions as reassigning. Where the assignment differs from the
// current one, it writes it to ZooKeeper and then drops the replicas that are no longer needed.
func (c *Core) applyReassignments(b reassignmentBatch) error {
	changed := b.where((*reassignment).changesAssignment)
	dropping := changed.where(func(r *reassignment) bool { return len(r.unneeded()) > 0 })
	if err := c.checkDropKeepsISR(dropping); err != nil {
		return err
	}
	if err := c.storeAssignments(changed); err != nil {
		return err
	}
	for r := range changed.active() {
		// Keep the added replicas from winning an unclean election until they have acknowledged the
		// next leader epoch, which is higher than that of any request for an earlier assignment.
		r.p.check.Await(lists.Without(r.to.adding, r.from.adding), r.p.leadership.leaderEpoch+1)
		c.logf(LogInfo, "Reassigning partition %s from replicas %s to %s (adding %s, removing %s)", r.tp,
			lists.Join(r.from.origin()), lists.Join(r.to.target()), lists.Join(r.to.adding), lists.Join(r.to.removing))
	}
	if err := c.dropUnneededReplicas(dropping); err != nil {
		return err
	}
	for r := range b.active() {
		r.p.reassigning = true
	}
	return c.watchISRs(b)
}

// checkDropKeepsISR rejects the reassignments whose unneeded replicas would leave none in the ISR,
// or only damaged ones.
func (c *Core) checkDropKeepsISR(b reassignmentBatch) error {
	failed := map[topicref.TopicPartition]error{}
	states, err := c.readStates(b.partitions(), failed)
	if err != nil {
		return err
	}
	b.fail(failed)
	for r := range b.active() {
		r.err = r.checkDrop(states[r.tp])
	}
	if c.cfg.IBP.alterPartition() {
		return nil
	}
	// Before inter-broker protocol 2.7-IV2 the leader writes the ISR to ZooKeeper itself, and could
	// remove the other members at any moment. Bump the leader epoch without telling the leader, so
	// that its writes fail and the ISR stays as it is checked here.
	droppingLeader := b.where(func(r *reassignment) bool { return slices.Contains(r.unneeded(), states[r.tp].leader) })
	if err := c.storeNextEpochs(droppingLeader); err != nil {
		return err
	}
	tooLate := droppingLeader.where(func(r *reassignment) bool { return lists.Subset(r.p.leadership.isr, r.unneeded()) })
	if err := c.bumpLeaderEpochs(tooLate); err != nil {
		return err
	}
	for r := range tooLate.active() {
		r.err = wouldEmptyISRError(r.tp, *r.p.leadership)
	}
	return nil
}

// checkDrop is the rule of checkDropKeepsISR for a partition in state l.
func (r *reassignment) checkDrop(l leadership) error {
	kept := lists.Without(l.isr, r.unneeded())
	switch {
	case len(kept) == len(l.isr):
		return nil
	case lists.Subset(kept, r.p.check.Unconfirmed()):
		return wouldEmptyISRError(r.tp, l)
	case lists.Subset(kept, r.p.damaged):
		return fmt.Errorf("%w of partition %s: it would keep only damaged replicas (%s) of the ISR; wait for their repair", errWouldLose, r.tp, lists.Join(kept))
	}
	return nil
}

func wouldEmptyISRError(tp topicref.TopicPartition, l leadership) error {
	return fmt.Errorf("%w of partition %s: it would remove every replica in the ISR (%s)", errWouldLose, tp, lists.Join(l.isr))
}

// storeAssignments makes the new assignments the current ones, in ZooKeeper and in memory. If a
// topic's znode cannot hold them all, it rejects the later half until the others fit.
func (c *Core) storeAssignments(b reassignmentBatch) error {
	for len(b.partitions()) > 0 {
		for r := range b.active() {
			r.p.assignment = r.to
		}
		failed, err := c.writeAssignments(b.topics())
		var unwritten reassignmentBatch
		for r := range b.active() {
			r.stored = err == nil && failed[r.tp.Topic] == nil
			if !r.stored {
				r.p.assignment = r.from
				unwritten = append(unwritten, r)
			}
		}
		if err != nil {
			return err
		}
		for i, r := range unwritten {
			cause := failed[r.tp.Topic]
			if i >= len(unwritten)/2 || !errors.Is(cause, zkstate.ErrTooLarge) {
				r.fail(cause)
			}
		}
		b = unwritten
	}
	return nil
}

// dropUnneededReplicas deletes the replicas that only a superseded reassignment needed.
func (c *Core) dropUnneededReplicas(b reassignmentBatch) error {
	// Where the leader is among them, elect a new one now. No later event would trigger that election.
	droppingLeader := b.where(func(r *reassignment) bool { return slices.Contains(r.unneeded(), r.p.leadership.leader) })
	if _, err := c.bringOnline(droppingLeader.partitions(), forOffline); err != nil {
		return err
	}
	// Bump the leader epoch in two cases. First, if no dropped replica is in the ISR: only a removal
	// from the ISR bumps the epoch by itself, so the replicas would get a StopReplica with the epoch
	// that they already have, which brokers before 3.5 reject as stale. Second, if leaders write the
	// ISR to ZooKeeper themselves: the controller then does not know the current ISR, and only a new
	// epoch keeps a leader from adding a replica back while it is being deleted.
	needEpoch := b.where(func(r *reassignment) bool {
		inISR := func(id int32) bool { return slices.Contains(r.p.leadership.isr, id) }
		return !c.cfg.IBP.alterPartition() || !slices.ContainsFunc(r.unneeded(), inISR)
	})
	if err := c.bumpLeaderEpochs(needEpoch); err != nil {
		return err
	}
	return c.dropReplicas(b.replicas((*reassignment).unneeded))
}

// watchISRs watches the partitions' state znodes, to learn when the new replicas have caught up.
// That is needed only without AlterPartition, where leaders write the ISR to ZooKeeper themselves.
func (c *Core) watchISRs(b reassignmentBatch) error {
	if c.cfg.IBP.alterPartition() {
		return nil
	}
	var ops []zkstate.Op
	for r := range b.active() {
		ops = append(ops, zkstate.Exists(zkstate.PartitionStatePath(r.tp.Topic, r.tp.Partition)).Watched())
	}
	_, err := c.zk.Read(ops...)
	return err
}

// splitCaughtUp returns the reassignments whose target replicas are all in the ISR in ZooKeeper,
// and the others. A target has not caught up while one of its replicas may have lost records in a
// restart (see package logcheck), or none is known to be without damage.
func (c *Core) splitCaughtUp(b reassignmentBatch) (caughtUp, behind reassignmentBatch, err error) {
	waiting := b.where(func(r *reassignment) bool { return r.to.reassigning() })
	states, err := c.readStates(waiting.partitions(), map[topicref.TopicPartition]error{})
	if err != nil {
		return nil, nil, err
	}
	caughtUp, behind = b.split(func(r *reassignment) bool {
		if !r.to.reassigning() {
			return true
		}
		l, readable := states[r.tp]
		if len(c.joinedSinceReview(r.tp, l.isr)) > 0 {
			c.enqueue(look{zkstate.PartitionStatePath(r.tp.Topic, r.tp.Partition)}) // a later batch has the handover
			return false
		}
		return readable && lists.Subset(r.to.target(), lists.Without(l.isr, r.p.check.Unconfirmed())) && c.keepsWholeReplica(r.tp, r.to)
	})
	return caughtUp, behind, nil
}

// bumpLeaderEpochs bumps the leader epochs and sends the current assignments to the replicas. The
// original replicas must already have the partition; the added ones may create it.
func (c *Core) bumpLeaderEpochs(b reassignmentBatch) error {
	if err := c.storeNextEpochs(b); err != nil {
		return err
	}
	for r := range b.active() {
		c.outbox.leaderAndISR(c, r.p.assignment.origin(), r.tp, false)
		c.outbox.leaderAndISR(c, r.p.assignment.adding, r.tp, true)
	}
	c.outbox.flush(c)
	return nil
}

// storeNextEpochs bumps the leader epochs, in ZooKeeper and in memory. It sends no request.
func (c *Core) storeNextEpochs(b reassignmentBatch) error {
	failed := map[topicref.TopicPartition]error{}
	written, err := c.writeNextEpochs(b.partitions(), failed)
	if err != nil {
		return err
	}
	b.fail(failed)
	for r := range b.active() {
		r.p.leadership = new(written[r.tp])
	}
	return nil
}

// writeNextEpochs writes the partitions' state znodes with the same leader and ISR and the next
// leader epoch. It records their errors in failed.
func (c *Core) writeNextEpochs(tps []topicref.TopicPartition, failed map[topicref.TopicPartition]error) (map[topicref.TopicPartition]leadership, error) {
	return c.updateStates(tps, failed, func(tp topicref.TopicPartition, l leadership) (leadership, bool) {
		l, _ = electSameLeader(candidate{current: l})
		if m := c.cluster.mirrorOf(tp.Topic); m != nil {
			l.leaderEpoch = max(l.leaderEpoch, m.MinEpoch)
		}
		return l, true
	})
}

// completeReassignments finishes reassignments whose target replicas are all in the ISR: it moves
// the leadership if needed, deletes the old replicas and writes the final assignment. This is phase
// B in the comment at the top of this file.
func (c *Core) completeReassignments(b reassignmentBatch) error {
	added := b.replicas(func(r *reassignment) []int32 { return r.to.adding })
	if err := c.transitionReplicas(added, onlineReplica); err != nil {
		return err
	}
	for _, r := range b {
		r.p.assignment = assignment{replicas: r.to.target()}
	}
	err := c.moveLeadersIfRequired(b)
	// A leader that writes the ISR itself may have removed a target replica meanwhile, so that the
	// old replicas are still needed.
	shrunk, done := b.split(func(r *reassignment) bool {
		return len(r.to.removing) > 0 && !lists.Subset(r.to.target(), r.p.leadership.isr)
	})
	// The topic's znode is written from memory, so an unfinished partition needs its assignment back
	// before the write for the others.
	for _, r := range b {
		if err != nil || r.err != nil {
			r.p.assignment = r.to
		}
	}
	for _, r := range shrunk {
		r.p.assignment = r.to
	}
	if err != nil {
		return err
	}
	if err := c.bumpLeaderEpochs(shrunk); err != nil {
		return err
	}
	if err := c.dropReplicas(done.replicas(func(r *reassignment) []int32 { return r.to.removing })); err != nil {
		return err
	}
	if err := c.writeFinalAssignments(done); err != nil {
		return err
	}
	if err := c.endReassignments(done); err != nil {
		return err
	}
	for r := range done.active() {
		c.outbox.updateAllBrokers(r.tp)
		c.logf(LogInfo, "Reassignment of partition %s completed; replicas: %s", r.tp, lists.Join(r.p.assignment.replicas))
	}
	c.outbox.flush(c)
	return c.resumeDeletionOf(done.topics())
}

// moveLeadersIfRequired elects leaders among the target replicas, since one of those must lead
// before the others are dropped. A leader that can stay is sent the final assignment instead.
func (c *Core) moveLeadersIfRequired(b reassignmentBatch) error {
	ledByTarget := func(r *reassignment) bool { return slices.Contains(r.to.target(), r.p.leadership.leader) }
	staying, electing := b.split(func(r *reassignment) bool { return ledByTarget(r) && c.cluster.online(r.p.leadership.leader, r.tp) })
	if err := c.bumpLeaderEpochs(staying); err != nil {
		return err
	}
	if _, err := c.bringOnline(electing.partitions(), forReassigned); err != nil {
		return err
	}
	for _, r := range electing {
		switch {
		case ledByTarget(r):
		case r.to.reassigning():
			r.err = fmt.Errorf("%w: partition %s, replicas %s", errLeaderless, r.tp, lists.Join(r.to.target()))
		default:
			// A cancellation completes even without a leader: the partition gets one when its broker
			// returns.
			c.logf(LogWarn, "Partition %s stays offline: none of replicas %s is eligible as leader", r.tp, lists.Join(r.to.replicas))
		}
	}
	return nil
}

// writeFinalAssignments writes the topics of completed reassignments. A cancellation or a change of
// the replicas' order has stored its final assignment already.
func (c *Core) writeFinalAssignments(b reassignmentBatch) error {
	unwritten := b.where(func(r *reassignment) bool { return r.to.reassigning() || !r.stored })
	failed, err := c.writeAssignments(unwritten.topics())
	if err != nil {
		return err
	}
	for _, r := range unwritten {
		if cause := failed[r.tp.Topic]; cause != nil {
			r.fail(cause)
		}
	}
	return nil
}

// endReassignments marks the partitions as no longer reassigning, and removes the entries of
// /admin/reassign_partitions that they fulfil.
func (c *Core) endReassignments(b reassignmentBatch) error {
	reached := reassignmentPlan{}
	for r := range b.active() {
		r.p.reassigning = false
		reached[r.tp] = r.to.target()
	}
	if len(reached) == 0 {
		return nil
	}
	return c.removeFromReassignNode(reached.has)
}

// dropReplicas removes replicas from the ISR and deletes them, without waiting for the responses.
// An offline broker finds out on its return that it is no longer a replica.
func (c *Core) dropReplicas(gone []replica) error {
	for _, to := range []replicaState{offlineReplica, deletionStarted, deletionSuccessful, nonExistentReplica} {
		if err := c.transitionReplicas(gone, to); err != nil {
			return err
		}
	}
	return nil
}

// dropUnassignedFromISR removes ISR members that are not assigned replicas. They occur if a
// controller failed between writing an assignment and dropping the old replicas, or if a leader
// that writes the ISR itself had a stale assignment. Their logs are kept: a manual edit of the
// topic's znode looks the same, and then the assigned replicas may have no records yet.
func (c *Core) dropUnassignedFromISR(tps []topicref.TopicPartition) error {
	var affected reassignmentBatch
	var ledByStray []topicref.TopicPartition
	var stopped []replica
	for _, tp := range tps {
		p := c.cluster.partition(tp)
		if p == nil || p.leadership == nil {
			continue
		}
		strays := lists.Without(p.leadership.isr, p.assignment.replicas)
		if len(strays) == 0 || len(strays) == len(p.leadership.isr) {
			continue
		}
		c.logf(LogWarn, "The ISR of partition %s contains brokers that are not its replicas: %s", tp, lists.Join(strays))
		affected = append(affected, newReassignment(tp, p, p.assignment))
		for _, id := range strays {
			stopped = append(stopped, replica{tp, id})
			p.replicas[id] = onlineReplica
		}
		if slices.Contains(strays, p.leadership.leader) {
			ledByStray = append(ledByStray, tp)
		}
	}
	if _, err := c.bringOnline(ledByStray, forOffline); err != nil {
		return err
	}
	// The leader may have a stale assignment and would add the removed replicas back to the ISR.
	if err := c.bumpLeaderEpochs(affected); err != nil {
		return err
	}
	c.logFailures(affected)
	if err := c.transitionReplicas(stopped, offlineReplica); err != nil {
		return err
	}
	for _, r := range stopped {
		c.transitionReplica(r, nonExistentReplica)
	}
	return nil
}

// logFailures logs the failures of a batch that no request waits for.
func (c *Core) logFailures(b reassignmentBatch) {
	for _, r := range b {
		if r.err != nil {
			c.logf(LogError, "Cannot continue the reassignment of partition %s: %v", r.tp, r.err)
		}
	}
}
