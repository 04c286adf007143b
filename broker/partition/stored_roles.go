package partition

import (
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
)

// TakeRoles applies partition states that were read from ZooKeeper because the controller cannot
// reach this broker. They only change the roles of replicas that have one. Creating a replica,
// deleting one and settling a doubt about its log are left to the controller's requests.
func (m *Manager) TakeRoles(states []LeaderAndISRPartition) {
	m.requests.Lock()
	defer m.requests.Unlock()
	if m.requests.closed || m.stopping.Load() {
		return
	}
	states = slices.DeleteFunc(slices.Clone(states), func(o LeaderAndISRPartition) bool { return !m.mayTakeRole(&o) })
	if len(states) == 0 {
		return
	}
	m.stateChanges.Warnf("Taking the roles of %s from ZooKeeper, because the controller cannot reach this broker", phrase.Count(len(states), "partition"))
	results := make([]PartitionError, len(states))
	for i, o := range states {
		results[i].TP = topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}
		if m.requests.taken == nil {
			m.requests.taken = map[topicref.TopicPartition]takenRole{}
		}
		m.requests.taken[results[i].TP], states[i].fromZooKeeper = takenRole{o.TopicID, o.LeaderEpoch}, true
		// An election that loses records follows an epoch without a leader, which this replica missed.
		if p := m.lookup(results[i].TP); p != nil && !slices.Contains(o.ISR, m.cfg.BrokerID) {
			_, epoch := p.leaderHint()
			states[i].topicHasLosses = o.LeaderEpoch > epoch+1
		}
	}
	m.updateAndSaveDoubts(func(d *lossDoubts) {
		for i := range states {
			d.reviewFlushRecord(m.cfg.BrokerID, &states[i])
		}
	})
	m.changeRoles(states, results, nil)
}

// takenRole is the last state of a partition that came from ZooKeeper.
type takenRole struct {
	topicID topicref.TopicID
	epoch   int32
}

// isOvertaken reports whether a role from ZooKeeper is newer than a request, which was still on its
// way. A replica that has gone offline since no longer knows its leader epoch, and would go back to
// the older one. The caller holds m.requests.
func (m *Manager) isOvertaken(o *LeaderAndISRPartition, tp topicref.TopicPartition) bool {
	taken, found := m.requests.taken[tp]
	return found && o.TopicID == taken.topicID && o.LeaderEpoch < taken.epoch && !o.IsNew
}

// dropRemovedReplicas handles the controller's request for a leader epoch that this leader took from
// ZooKeeper. The last epoch of a reassignment is written before its final assignment, so the role may
// have come with the removed replicas. They would count for min.insync.replicas until the next epoch.
func (p *Partition) dropRemovedReplicas(o *LeaderAndISRPartition) {
	p.role.RLock()
	log := p.role.log
	if log == nil || p.role.dead != nil {
		p.role.RUnlock()
		return
	}
	var s actions
	p.state.Lock()
	if p.state.narrowAssignment(o) {
		s = p.advanceHighWatermark(log)
		s.lowWatermark = true // DeleteRecords may wait for a removed replica
		p.applyStep(log, &s)
		p.reportChange()
	}
	p.state.Unlock()
	p.role.RUnlock()
	p.performActions(s)
}

func (m *Manager) mayTakeRole(o *LeaderAndISRPartition) bool {
	self, tp := m.cfg.BrokerID, topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	p := m.lookup(tp)
	if p == nil || m.requests.delayed[tp] != nil {
		return false
	}
	// A replica that is being added may have a StopReplica request waiting that deletes it (H27).
	if !slices.Contains(o.Replicas, self) || slices.Contains(o.Adding, self) || !slices.Contains(o.ISR, o.Leader) {
		return false
	}
	_, epoch := p.leaderHint()
	_, leaderKnown := m.aliveBrokers()[o.Leader]
	log := p.Log()
	if epoch == None || o.LeaderEpoch <= epoch || !leaderKnown || log == nil || log.TopicID() != o.TopicID || log.LacksCommitted() {
		return false
	}
	m.doubtState.mu.Lock()
	defer m.doubtState.mu.Unlock()
	return m.doubtState.doubts.byPartition[tp] == logreport.None
}
