package controller

import (
	"errors"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

type replicaState int8

const (
	nonExistentReplica replicaState = iota
	newReplica
	onlineReplica
	offlineReplica
	deletionStarted
	deletionSuccessful
	// deletionIneligible means that the replica could not be deleted, because its broker is offline
	// or returned an error.
	deletionIneligible
	// lostReplica is never stored as a state. Callers pass it to transitionReplicas to move a
	// replica to offlineReplica when it stays assigned, as after a broker failure or shutdown.
	lostReplica
)

func (s replicaState) String() string {
	return [...]string{"NonExistent", "New", "Online", "Offline", "DeletionStarted", "DeletionSuccessful", "DeletionIneligible"}[s]
}

// replicaTransitions gives, for each state, the states that it may be entered from.
var replicaTransitions = map[replicaState][]replicaState{
	newReplica:         {nonExistentReplica},
	onlineReplica:      {newReplica, onlineReplica, offlineReplica, deletionIneligible},
	offlineReplica:     {newReplica, onlineReplica, offlineReplica, deletionIneligible},
	deletionStarted:    {offlineReplica},
	deletionSuccessful: {deletionStarted},
	deletionIneligible: {offlineReplica, deletionStarted},
	nonExistentReplica: {deletionSuccessful},
}

// transitionReplicas changes the state of replicas, updates the ISRs, and sends the resulting
// controller requests. It returns an error only if this broker is no longer the controller.
func (c *Core) transitionReplicas(replicas []replica, to replicaState) error {
	lost := to == lostReplica
	if lost {
		to = offlineReplica
	}
	byBroker, legal := map[int32][]replica{}, replicaTransitions[to]
	for _, r := range replicas {
		if p := c.cluster.partition(r.TopicPartition); p == nil {
			c.stateChangef(LogWarn, "Cannot change replica %d of unknown partition %s to state %s", r.broker, r.TopicPartition, to)
		} else if from := p.replicas[r.broker]; !slices.Contains(legal, from) {
			c.stateChangef(LogError, "Invalid state change of replica %d of partition %s from %s to %s", r.broker, r.TopicPartition, from, to)
		} else if to == offlineReplica {
			byBroker[r.broker] = append(byBroker[r.broker], r)
		} else {
			c.transitionReplica(r, to)
		}
	}
	for _, id := range lists.SortedKeys(byBroker) {
		if err := c.takeOffline(id, byBroker[id], lost); err != nil {
			return err
		}
	}
	c.outbox.flush(c)
	return nil
}

func (c *Core) transitionReplica(r replica, to replicaState) {
	p := c.cluster.partition(r.TopicPartition)
	switch to {
	case newReplica:
		if p.leadership != nil {
			if p.leadership.leader == r.broker {
				c.stateChangef(LogError, "Replica %d of partition %s is the leader and cannot change to state New", r.broker, r.TopicPartition)
				return
			}
			c.outbox.leaderAndISR(c, []int32{r.broker}, r.TopicPartition, true)
		}
	case onlineReplica:
		// See noteRoleOfKept. Only the response tells that an offline replica is back.
		needless := c.cluster.deleted.Keeps(r.Topic) && !c.cluster.offlineDirs[r.broker][r.TopicPartition]
		if p.replicas[r.broker] != newReplica && p.leadership != nil && !needless {
			c.outbox.leaderAndISR(c, []int32{r.broker}, r.TopicPartition, false)
		}
	case deletionStarted:
		c.outbox.stopReplica(c, r.broker, r.TopicPartition, true)
	case nonExistentReplica:
		p.assignment = p.assignment.removeReplica(r.broker)
		delete(p.replicas, r.broker)
		p.check.Removed(r.broker)
		c.cluster.setDamaged(r, false)
		return
	}
	p.replicas[r.broker] = to
}

// takeOffline stops replicas of one broker and takes them out of their ISRs.
func (c *Core) takeOffline(id int32, replicas []replica, lost bool) error {
	var led []topicref.TopicPartition
	for _, r := range replicas {
		c.outbox.stopReplica(c, id, r.TopicPartition, false)
		if c.cluster.partition(r.TopicPartition).leadership != nil {
			led = append(led, r.TopicPartition)
			continue
		}
		c.outbox.updateAllBrokers(r.TopicPartition)
		c.cluster.partition(r.TopicPartition).replicas[id] = offlineReplica
	}
	failed := map[topicref.TopicPartition]error{}
	states, err := c.updateStates(led, failed, func(tp topicref.TopicPartition, l leadership) (leadership, bool) {
		return c.withoutReplica(replica{tp, id}, l, lost)
	})
	if err != nil {
		return err
	}
	for _, tp := range sortedPartitions(states) {
		p := c.cluster.partition(tp)
		p.setLeadership(states[tp])
		p.replicas[id] = offlineReplica
		if !c.cluster.beingDeleted(tp.Topic) {
			c.outbox.leaderAndISR(c, lists.Without(p.assignment.replicas, []int32{id}), tp, false)
		}
	}
	for _, tp := range sortedPartitions(failed) {
		if c.cluster.queuedForDeletion(tp.Topic) && errors.Is(failed[tp], zkstate.ErrNoNode) {
			// An earlier controller may have removed the state before it could finish the deletion.
			c.cluster.partition(tp).replicas[id] = offlineReplica
			continue
		}
		c.stateChangef(LogError, "Cannot take replica %d of partition %s offline: %v", id, tp, failed[tp])
		if c.cluster.beingDeleted(tp.Topic) {
			// Without a pause, the brokers' responses would begin the deletion again at once, for ever.
			c.haltDeletion([]string{tp.Topic}, "the state of partition "+tp.String()+" cannot be changed")
			c.emit(SetTimer{ID: TimerDeletion, After: deletionRetry})
		}
	}
	return nil
}

// withoutReplica returns a partition's state after a replica has gone offline, and whether that is
// a new state.
func (c *Core) withoutReplica(r replica, l leadership, lost bool) (leadership, bool) {
	p, isr := c.cluster.partition(r.TopicPartition), lists.Without(l.isr, []int32{r.broker})
	// Never remove the last assigned replica from the ISR: the ISR has to record which broker has the
	// committed records.
	if !slices.ContainsFunc(isr, func(other int32) bool { return slices.Contains(p.assignment.replicas, other) }) {
		isr = l.isr
	}
	leaderIsUp := l.leader != r.broker && len(c.reachableReplicas(r.TopicPartition, []int32{l.leader})) > 0
	switch {
	case !slices.Contains(l.isr, r.broker):
		return l, false
	case lost && (!leaderIsUp || slices.Contains(p.check.Unconfirmed(), l.leader)):
		// Keep the whole ISR: any member may come back as the only one with an intact log.
		return l.withLeader(noLeader, l.isr), true
	case lost && p.check.StaysInISR(r.broker):
		return l, false
	case l.leader == r.broker:
		return l.withLeader(noLeader, isr), true
	}
	return l.withLeader(l.leader, isr), true
}

func (c *Core) replicasInState(name string, s replicaState) []replica {
	var found []replica
	for _, r := range c.cluster.replicasOf(c.cluster.partitionsOf(name)) {
		if c.cluster.partition(r.TopicPartition).replicas[r.broker] == s {
			found = append(found, r)
		}
	}
	return found
}
