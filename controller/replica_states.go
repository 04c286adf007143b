package controller

import (
	"errors"
	"fmt"
	"slices"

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
	for _, id := range sortedKeys(byBroker) {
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
		needless := c.cluster.isKept(r.Topic) && !c.cluster.offlineDirs[r.broker][r.TopicPartition]
		if p.replicas[r.broker] != newReplica && p.leadership != nil && !needless {
			c.outbox.leaderAndISR(c, []int32{r.broker}, r.TopicPartition, false)
		}
	case deletionStarted:
		c.outbox.stopReplica(c, r.broker, r.TopicPartition, true)
	case nonExistentReplica:
		p.assignment = p.assignment.removeReplica(r.broker)
		delete(p.replicas, r.broker)
		delete(p.awaitedAcks, r.broker)
		p.forgetLog(r.broker)
		c.cluster.setDamaged(r, false)
		return
	}
	p.replicas[r.broker] = to
}

// takeOffline stops replicas of one broker and takes them out of their ISRs.
func (c *Core) takeOffline(id int32, replicas []replica, lost bool) error {
	var led []TopicPartition
	for _, r := range replicas {
		c.outbox.stopReplica(c, id, r.TopicPartition, false)
		if c.cluster.partition(r.TopicPartition).leadership != nil {
			led = append(led, r.TopicPartition)
			continue
		}
		c.outbox.updateAllBrokers(r.TopicPartition)
		c.cluster.partition(r.TopicPartition).replicas[id] = offlineReplica
	}
	for len(led) > 0 {
		again, err := c.removeFromISR(id, led, lost)
		if err != nil {
			return err
		}
		led = again
	}
	return nil
}

// removeFromISR makes one attempt to remove a broker from the ISRs. It returns the partitions whose
// state znode changed meanwhile, to be retried.
func (c *Core) removeFromISR(id int32, tps []TopicPartition, lost bool) (again []TopicPartition, err error) {
	failed := map[TopicPartition]error{}
	current, err := c.readStates(tps, failed)
	if err != nil {
		return nil, err
	}
	var changing []TopicPartition
	var ops []zkstate.Op
	for _, tp := range sortedPartitions(current) {
		l := current[tp]
		if !slices.Contains(l.isr, id) {
			c.markReplicaOffline(id, tp, l)
			continue
		}
		// Never remove the last assigned replica from the ISR: the ISR has to record which broker
		// has the committed records.
		isr, leader := without(l.isr, []int32{id}), l.leader
		p := c.cluster.partition(tp)
		if !slices.ContainsFunc(isr, func(other int32) bool { return slices.Contains(p.assignment.replicas, other) }) {
			isr = l.isr
		}
		// If no usable leader is left, keep the whole ISR: any member may come back as the only one
		// with an intact log.
		if lost && (leader == id || len(c.reachableReplicas(tp, []int32{leader})) == 0 || slices.Contains(p.unconfirmedISRMembers(), leader)) {
			isr, leader = l.isr, noLeader
		}
		if lost && leader != noLeader && p.awaitsSurvivor(id) {
			c.markReplicaOffline(id, tp, l)
			continue
		}
		if leader == id {
			leader = noLeader
		}
		l = l.withLeader(leader, isr)
		l.controllerEpoch = c.cluster.epoch
		current[tp] = l
		changing = append(changing, tp)
		ops = append(ops, zkstate.Set(zkstate.PartitionStatePath(tp.Topic, tp.Partition), encodeState(l), l.version))
	}
	results, err := c.write(ops...)
	if err != nil {
		return nil, err
	}
	for i, tp := range changing {
		switch {
		case results[i].Err == nil:
			l := current[tp]
			l.version = results[i].Stat.Version
			c.markReplicaOffline(id, tp, l)
		case errors.Is(results[i].Err, zkstate.ErrBadVersion):
			again = append(again, tp)
		default:
			failed[tp] = fmt.Errorf("writing the partition state: %w", results[i].Err)
		}
	}
	for _, tp := range sortedPartitions(failed) {
		if !c.cluster.queuedForDeletion(tp.Topic) {
			c.stateChangef(LogError, "Cannot take replica %d of partition %s offline: %v", id, tp, failed[tp])
		} else if errors.Is(failed[tp], zkstate.ErrNoNode) {
			c.cluster.partition(tp).replicas[id] = offlineReplica
		}
	}
	return again, nil
}

func (c *Core) markReplicaOffline(id int32, tp TopicPartition, l leadership) {
	p := c.cluster.partition(tp)
	p.setLeadership(l)
	p.replicas[id] = offlineReplica
	if !c.cluster.beingDeleted(tp.Topic) {
		c.outbox.leaderAndISR(c, without(p.assignment.replicas, []int32{id}), tp, false)
	}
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
