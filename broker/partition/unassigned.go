package partition

import (
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/internal/storage/commitlog"
)

// Assigned is a partition's assignment in an UpdateMetadata request.
type Assigned struct {
	TP          topicref.TopicPartition
	TopicID     topicref.TopicID // zero: not known
	LeaderEpoch int32
	Replicas    []int32
	Leader      int32 // -1: none; -2: the topic is being deleted
}

// StopUnassigned stops the replicas that UpdateMetadata no longer assigns to this broker, in a
// later leader epoch or for a recreated topic (hazard H34). A broker without a ZooKeeper session
// gets no StopReplica for a reassignment, and would go on leading for clients with old metadata.
// The log is kept, as after a restart.
//
// UpdateMetadata is also the only request that the controller sends about an offline replica: see
// releaseIfReplacedOrDeleted.
func (m *Manager) StopUnassigned(assignments []Assigned) {
	m.requests.Lock()
	defer m.requests.Unlock()
	m.releaseIfReplacedOrDeleted(assignments)
	var roles []Role
	for i := range assignments {
		a := &assignments[i]
		if slices.Contains(a.Replicas, m.cfg.BrokerID) {
			continue
		}
		m.awaitDelayed(a.TP)
		p := m.lookup(a.TP)
		if p == nil {
			continue
		}
		entry := m.cfg.Log.WithField("partition", a.TP.String())
		_, epoch := p.leaderHint()
		switch {
		case p.ofAnotherTopic(a.TopicID):
			entry.Infof("The replica belongs to a deleted topic: the replicas of the new topic with its name are %s", lists.Join(a.Replicas))
		case epoch < a.LeaderEpoch:
			entry.Infof("The replica was reassigned to another broker: the replicas in leader epoch %d are %s", a.LeaderEpoch, lists.Join(a.Replicas))
		default:
			continue
		}
		m.stopKeepingLog(a.TP)
		if epoch < a.LeaderEpoch {
			if m.requests.unassigned == nil {
				m.requests.unassigned = map[topicref.TopicPartition]int32{}
			}
			m.requests.unassigned[a.TP] = epoch
		}
		roles = append(roles, Role{TP: a.TP, LeaderEpoch: max(epoch, a.LeaderEpoch), Stopped: true})
	}
	if m.cfg.OnRoles != nil && len(roles) > 0 {
		m.cfg.OnRoles(roles)
	}
}

// StopFormerTopics stops the replicas of topics whose znodes were removed by hand, and keeps their logs.
// It goes by the running replicas, because the metadata forgets such a topic when the broker registers
// again or the name is used again.
//
// removed are the topics whose deletion was requested. introduced are the partitions of the topics that
// are new to the metadata. An earlier topic of such a name may have further partitions, which no
// controller request will ever name.
func (m *Manager) StopFormerTopics(removed []removal.Topic, introduced []Assigned) {
	if len(removed)+len(introduced) == 0 {
		return
	}
	m.requests.Lock()
	defer m.requests.Unlock()
	newIDs, named := map[string]topicref.TopicID{}, map[topicref.TopicPartition]bool{}
	for _, a := range introduced {
		newIDs[a.TP.Topic] = a.TopicID
		named[a.TP] = true
	}
	var roles []Role
	for _, tp := range m.hostedOf(func(topic string) bool {
		return !newIDs[topic].IsZero() || slices.ContainsFunc(removed, func(t removal.Topic) bool { return t.Name == topic })
	}) {
		if named[tp] {
			continue
		}
		m.awaitDelayed(tp)
		p := m.lookup(tp)
		if p == nil {
			continue
		}
		entry := m.cfg.Log.WithField("partition", tp.String())
		switch {
		case slices.ContainsFunc(removed, p.ofRemovedTopic):
			entry.Warn("Stopped the replica and kept its log: the topic was deleted, and its znodes were removed by hand")
		case p.ofAnotherTopic(newIDs[tp.Topic]):
			entry.Warn("Stopped the replica and kept its log: a new topic with its name has replaced its topic")
		default:
			continue
		}
		_, epoch := p.leaderHint()
		m.stopKeepingLog(tp)
		roles = append(roles, Role{TP: tp, LeaderEpoch: max(epoch, 0), Stopped: true})
	}
	if m.cfg.OnRoles != nil && len(roles) > 0 {
		m.cfg.OnRoles(roles)
	}
}

// hostedOf returns, in order, the partitions of the selected topics of which this broker has a replica.
func (m *Manager) hostedOf(selected func(topic string) bool) (tps []topicref.TopicPartition) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for tp := range m.mu.partitions {
		if selected(tp.Topic) {
			tps = append(tps, tp)
		}
	}
	slices.SortFunc(tps, topicref.TopicPartition.Compare)
	return tps
}

func (m *Manager) stopKeepingLog(tp topicref.TopicPartition) {
	m.fetchers.Remove([]topicref.TopicPartition{tp})
	if err := m.removeReplica(tp, func(topicref.TopicPartition) error { return nil }); err != nil {
		m.cfg.Log.WithField("partition", tp.String()).WithError(err).Error("Cannot cancel the move to another log directory")
	}
}

// ofRemovedTopic reports whether the replica belongs to t, and not to a later topic with its name.
func (p *Partition) ofRemovedTopic(t removal.Topic) bool {
	log := p.Log()
	return t.Name == p.tp.Topic && (log == nil || t.ID == "" || t.Matches(log.TopicID()))
}

// ofAnotherTopic reports whether id and the id of the replica's log are both known, and differ.
func (p *Partition) ofAnotherTopic(id topicref.TopicID) bool {
	log := p.Log()
	return log != nil && !id.IsZero() && !log.TopicID().IsZero() && log.TopicID() != id
}

// Hosts reports whether the controller has given this broker a replica of the partition, online or
// offline.
func (m *Manager) Hosts(tp topicref.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, known := m.mu.partitions[tp]
	return known
}

// DeleteUnhosted deletes a current or future log at an operator's request, unless a replica uses it.
func (m *Manager) DeleteUnhosted(log *commitlog.Log) (deleted bool, err error) {
	m.requests.Lock()
	defer m.requests.Unlock()
	tp := log.TP()
	switch {
	case m.requests.closed || m.Hosts(tp):
		return false, nil
	case log == m.logs.GetFuture(tp):
		err = m.logs.DeleteFuture(tp)
	case log == m.logs.Get(tp):
		m.cfg.LogEnds.Forget(tp.Topic, tp.Partition)
		err = m.logs.Delete(tp)
	default:
		return false, nil
	}
	if err != nil {
		return false, err
	}
	m.logs.CheckpointRemovals()
	m.cfg.Log.WithField("partition", tp.String()).Info("Deleted the unreferenced log at an operator's request")
	return true, nil
}
