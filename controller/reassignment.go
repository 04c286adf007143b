package controller

import (
	"errors"
	"fmt"
	"slices"

	"barnabas/controller/internal/lists"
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

// errReassignment means that a reassignment could not start or complete. The controller stays
// active.
var errReassignment = errors.New("reassignment failed")

// errWouldLose rejects a reassignment that would drop every replica that has the committed records.
var errWouldLose = fmt.Errorf("%w: it would lose records", errReassignment)

// errLeaderless means that no target replica is eligible as leader.
var errLeaderless = fmt.Errorf("%w: no target replica is eligible as leader", errReassignment)

// reassign starts, supersedes, continues or completes the reassignment of one partition.
func (c *Core) reassign(tp TopicPartition, to assignment) error {
	if p := c.cluster.partition(tp); p.leadership == nil {
		if p.state != newPartition {
			return fmt.Errorf("%w: the state of partition %s is not known", errReassignment, tp)
		}
		return c.assignDirectly(tp, to)
	}
	c.haltDeletion([]string{tp.Topic}, "a reassignment is in progress")
	if err := c.applyReassignment(tp, to); err != nil {
		return err
	}
	complete, err := c.reassignmentComplete(tp, to)
	if err != nil {
		return err
	}
	if complete {
		return c.completeReassignment(tp, to)
	}
	if err := c.bumpLeaderEpoch(tp, to); err != nil {
		return err
	}
	var starting []replica
	for _, id := range to.adding {
		if s := c.cluster.partition(tp).replicas[id]; s == nonExistentReplica {
			starting = append(starting, replica{tp, id})
		}
	}
	return c.transitionReplicas(starting, newReplica)
}

// assignDirectly gives a partition that never had a leader its target replicas at once: there is
// nothing to move.
func (c *Core) assignDirectly(tp TopicPartition, to assignment) error {
	p := c.cluster.partition(tp)
	before := p.assignment
	p.assignment = assignment{replicas: to.target()}
	if !before.equal(p.assignment) {
		if err := c.writeAssignment(c.cluster.topics[tp.Topic]); err != nil {
			p.assignment = before
			return err
		}
	}
	p.replicas = map[int32]replicaState{}
	for _, id := range p.assignment.replicas {
		p.replicas[id] = newReplica
	}
	p.reassigning = false
	if err := c.removeFromReassignNode(func(asked TopicPartition, target []int32) bool {
		return asked == tp && slices.Equal(target, p.assignment.replicas)
	}); err != nil {
		return err
	}
	if _, err := c.bringOnline([]TopicPartition{tp}, forOffline); err != nil {
		return err
	}
	return c.transitionReplicas(c.cluster.replicasOf([]TopicPartition{tp}), onlineReplica)
}

// checkDropKeepsISR returns an error if dropping these replicas would leave none in the ISR, or only
// damaged ones.
func (c *Core) checkDropKeepsISR(tp TopicPartition, ids []int32) error {
	outcomes := map[TopicPartition]error{}
	states, err := c.readStates([]TopicPartition{tp}, outcomes)
	if err != nil {
		return err
	}
	l, ok := states[tp]
	if !ok {
		return fmt.Errorf("%w: partition %s: %w", errReassignment, tp, outcomes[tp])
	}
	if confirmed := lists.Without(l.isr, c.cluster.partition(tp).check.Unconfirmed()); lists.Subset(confirmed, ids) && len(lists.Without(l.isr, ids)) < len(l.isr) {
		return wouldEmptyISRError(tp, l)
	}
	if kept := lists.Without(l.isr, ids); len(kept) < len(l.isr) && lists.Subset(kept, c.cluster.partition(tp).damaged) {
		return fmt.Errorf("%w of partition %s: it would keep only damaged replicas (%s) of the ISR; wait for their repair", errWouldLose, tp, lists.Join(kept))
	}
	if c.cfg.IBP.alterPartition() || !slices.Contains(ids, l.leader) {
		return nil
	}
	// Before inter-broker protocol 2.7-IV2 the leader writes the ISR to ZooKeeper itself, and could
	// remove the other members at any moment. Bump the leader epoch without telling the leader, so
	// that its writes fail and the ISR stays as it is checked here.
	if l, err = c.writeNextEpoch(tp); err != nil {
		return err
	}
	p := c.cluster.partition(tp)
	p.leadership = &l
	if !lists.Subset(l.isr, ids) {
		return nil
	}
	if err := c.bumpLeaderEpoch(tp, p.assignment); err != nil {
		return err
	}
	return wouldEmptyISRError(tp, l)
}

func wouldEmptyISRError(tp TopicPartition, l leadership) error {
	return fmt.Errorf("%w of partition %s: it would remove every replica in the ISR (%s)", errWouldLose, tp, lists.Join(l.isr))
}

// applyReassignment marks the partition as reassigning. If the assignment differs from the current
// one, it writes it to ZooKeeper and then drops the replicas that are no longer needed.
func (c *Core) applyReassignment(tp TopicPartition, to assignment) error {
	p := c.cluster.partition(tp)
	if before := p.assignment; !before.equal(to) {
		unneeded := lists.Without(before.replicas, to.replicas)
		if len(unneeded) > 0 {
			if err := c.checkDropKeepsISR(tp, unneeded); err != nil {
				return err
			}
		}
		p.assignment = to
		if err := c.writeAssignment(c.cluster.topics[tp.Topic]); err != nil {
			p.assignment = before
			return err
		}
		// Keep the added replicas from winning an unclean election until they have acknowledged the
		// next leader epoch, which is higher than that of any request for an earlier assignment.
		p.check.Await(lists.Without(to.adding, before.adding), p.leadership.leaderEpoch+1)
		c.logf(LogInfo, "Reassigning partition %s from replicas %s to %s (adding %s, removing %s)", tp,
			lists.Join(lists.Without(before.replicas, before.adding)), lists.Join(lists.Without(to.replicas, to.removing)),
			lists.Join(to.adding), lists.Join(to.removing))
		if slices.Contains(unneeded, p.leadership.leader) {
			// The leader is among the replicas to drop, so elect a new one now. No later event
			// would trigger that election.
			if _, err := c.bringOnline([]TopicPartition{tp}, forOffline); err != nil {
				return err
			}
		}
		if len(unneeded) > 0 {
			// Bump the leader epoch in two cases. First, if no dropped replica is in the ISR: only
			// a removal from the ISR bumps the epoch by itself, so the replicas would get a
			// StopReplica with the epoch that they already have, which brokers before 3.5 reject as
			// stale. Second, if leaders write the ISR to ZooKeeper themselves: the controller then
			// does not know the current ISR, and only a new epoch keeps a leader from adding a
			// replica back while it is being deleted.
			if !c.cfg.IBP.alterPartition() || len(lists.Without(unneeded, p.leadership.isr)) == len(unneeded) {
				if err := c.bumpLeaderEpoch(tp, to); err != nil {
					return err
				}
			}
			if err := c.dropReplicas(tp, unneeded); err != nil {
				return err
			}
		}
	}
	p.reassigning = true
	if !c.cfg.IBP.alterPartition() {
		// Without AlterPartition, leaders write the ISR to ZooKeeper themselves. Watch the
		// partition's state znode to learn when the new replicas have caught up.
		_, err := c.zk.Read(zkstate.Exists(zkstate.PartitionStatePath(tp.Topic, tp.Partition)).Watched())
		return err
	}
	return nil
}

// reassignmentComplete reports whether every target replica is in the ISR in ZooKeeper. It returns
// false while one of them may have lost records in a restart (see package logcheck), or none is
// known to be without damage.
func (c *Core) reassignmentComplete(tp TopicPartition, a assignment) (bool, error) {
	if !a.reassigning() {
		return true, nil
	}
	outcomes := map[TopicPartition]error{}
	states, err := c.readStates([]TopicPartition{tp}, outcomes)
	if err != nil {
		return false, err
	}
	l, ok := states[tp]
	return ok && lists.Subset(a.target(), lists.Without(l.isr, c.cluster.partition(tp).check.Unconfirmed())) && c.keepsWholeReplica(tp, a), nil
}

// bumpLeaderEpoch bumps the leader epoch and sends the assignment to the replicas. The original
// replicas must already have the partition; the added ones may create it.
func (c *Core) bumpLeaderEpoch(tp TopicPartition, a assignment) error {
	l, err := c.writeNextEpoch(tp)
	if err != nil {
		return err
	}
	c.cluster.partition(tp).leadership = &l
	c.outbox.leaderAndISR(c, a.origin(), tp, false)
	c.outbox.leaderAndISR(c, a.adding, tp, true)
	c.outbox.flush(c)
	return nil
}

// writeNextEpoch writes the partition's state znode with the same leader and ISR and the next
// leader epoch. It sends no request to the brokers.
func (c *Core) writeNextEpoch(tp TopicPartition) (leadership, error) {
	failed := map[TopicPartition]error{}
	written, err := c.writeNextEpochs([]TopicPartition{tp}, failed)
	if err == nil && failed[tp] != nil {
		err = fmt.Errorf("%w: partition %s: %w", errReassignment, tp, failed[tp])
	}
	return written[tp], err
}

// writeNextEpochs is writeNextEpoch for many partitions. It records their errors in failed.
func (c *Core) writeNextEpochs(tps []TopicPartition, failed map[TopicPartition]error) (map[TopicPartition]leadership, error) {
	return c.updateStates(tps, failed, func(tp TopicPartition, l leadership) (leadership, bool) {
		l, _ = electSameLeader(candidate{current: l})
		if m := c.cluster.mirrorOf(tp.Topic); m != nil {
			l.leaderEpoch = max(l.leaderEpoch, m.MinEpoch)
		}
		return l, true
	})
}

// completeReassignment finishes a reassignment whose target replicas are all in the ISR: it moves
// the leadership if needed, deletes the old replicas and writes the final assignment. This is phase
// B in the comment at the top of this file.
func (c *Core) completeReassignment(tp TopicPartition, a assignment) error {
	p := c.cluster.partition(tp)
	var added []replica
	for _, id := range a.adding {
		added = append(added, replica{tp, id})
	}
	if err := c.transitionReplicas(added, onlineReplica); err != nil {
		return err
	}
	done := assignment{replicas: a.target()}
	p.assignment = done
	// Before replicas are dropped, one of the remaining replicas must be the leader. A cancelled
	// reassignment completes even without a leader: the partition gets one when its broker returns.
	switch err := c.moveLeaderIfRequired(tp, done); {
	case errors.Is(err, errLeaderless) && !a.reassigning():
		c.logf(LogWarn, "Partition %s stays offline: none of replicas %s is eligible as leader", tp, lists.Join(done.replicas))
	case err != nil:
		p.assignment = a
		return err
	}
	if len(a.removing) > 0 && !lists.Subset(done.replicas, p.leadership.isr) {
		// A leader that writes the ISR itself has removed a target replica meanwhile, so the old
		// replicas are still needed.
		p.assignment = a
		return c.bumpLeaderEpoch(tp, a)
	}
	if err := c.dropReplicas(tp, a.removing); err != nil {
		return err
	}
	p.assignment = done
	if err := c.writeAssignment(c.cluster.topics[tp.Topic]); err != nil {
		return err
	}
	p.reassigning = false
	if err := c.removeFromReassignNode(func(asked TopicPartition, to []int32) bool {
		return asked == tp && slices.Equal(to, done.replicas)
	}); err != nil {
		return err
	}
	c.broadcastMetadata(tp)
	c.logf(LogInfo, "Reassignment of partition %s completed; replicas: %s", tp, lists.Join(done.replicas))
	return c.resumeDeletionOf([]string{tp.Topic})
}

// moveLeaderIfRequired elects a leader among the target replicas. If the current leader can stay,
// it is sent the final assignment instead.
func (c *Core) moveLeaderIfRequired(tp TopicPartition, done assignment) error {
	p := c.cluster.partition(tp)
	if p.leadership == nil {
		return fmt.Errorf("%w: partition %s has never had a leader", errReassignment, tp)
	}
	leader := p.leadership.leader
	if slices.Contains(done.replicas, leader) && c.cluster.online(leader, tp) {
		return c.bumpLeaderEpoch(tp, done)
	}
	if _, err := c.bringOnline([]TopicPartition{tp}, forReassigned); err != nil {
		return err
	}
	if !slices.Contains(done.replicas, p.leadership.leader) {
		return fmt.Errorf("%w: partition %s, replicas %s", errLeaderless, tp, lists.Join(done.replicas))
	}
	return nil
}

// dropReplicas removes replicas from the ISR and deletes them, without waiting for the responses.
// An offline broker finds out on its return that it is no longer a replica.
func (c *Core) dropReplicas(tp TopicPartition, ids []int32) error {
	var gone []replica
	for _, id := range ids {
		gone = append(gone, replica{tp, id})
	}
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
func (c *Core) dropUnassignedFromISR(tps []TopicPartition) error {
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
		var stopped []replica
		for _, id := range strays {
			stopped = append(stopped, replica{tp, id})
			p.replicas[id] = onlineReplica
		}
		if slices.Contains(strays, p.leadership.leader) {
			if _, err := c.bringOnline([]TopicPartition{tp}, forOffline); err != nil {
				return err
			}
		}
		// The leader may have a stale assignment and would add the removed replicas back to the
		// ISR.
		if err := c.logReassignmentError(tp, c.bumpLeaderEpoch(tp, p.assignment)); err != nil {
			return err
		}
		if err := c.transitionReplicas(stopped, offlineReplica); err != nil {
			return err
		}
		for _, r := range stopped {
			c.transitionReplica(r, nonExistentReplica)
		}
	}
	return nil
}

// resumeReassignmentsWhere resumes the ongoing reassignments that ok selects.
func (c *Core) resumeReassignmentsWhere(ok func(TopicPartition, *partition) bool) error {
	running := c.cluster.partitionsWhere(func(tp TopicPartition, _ *topic, p *partition) bool { return p.reassigning && ok(tp, p) })
	for _, tp := range running {
		if p := c.cluster.partition(tp); p != nil {
			if err := c.logReassignmentError(tp, c.reassign(tp, p.assignment)); err != nil {
				return err
			}
		}
	}
	return nil
}

// logReassignmentError logs and drops an errReassignment. It returns any other error.
func (c *Core) logReassignmentError(tp TopicPartition, err error) error {
	if errors.Is(err, errReassignment) {
		c.logf(LogError, "Cannot continue the reassignment of partition %s: %v", tp, err)
		return nil
	}
	return err
}

// reassignedISRChanged handles the watch on a partition's state znode. Where leaders write the ISR
// themselves, it signals that added replicas may have caught up. It also runs after an election
// that leaves all target replicas in the ISR.
func (c *Core) reassignedISRChanged(tp TopicPartition) error {
	p := c.cluster.partition(tp)
	if p == nil || !p.reassigning {
		return nil
	}
	if _, err := c.zk.Read(zkstate.Exists(zkstate.PartitionStatePath(tp.Topic, tp.Partition)).Watched()); err != nil {
		return err
	}
	return c.completeIfCaughtUp(tp)
}

// completeIfCaughtUp completes a reassignment whose target has joined the ISR.
func (c *Core) completeIfCaughtUp(tp TopicPartition) error {
	p := c.cluster.partition(tp)
	if p == nil || !p.reassigning {
		return nil
	}
	complete, err := c.reassignmentComplete(tp, p.assignment)
	if err != nil || !complete {
		return err
	}
	return c.logReassignmentError(tp, c.reassign(tp, p.assignment))
}
