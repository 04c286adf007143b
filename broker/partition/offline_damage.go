package partition

// A role change may have to read its log, for example to find where a drill began. If damage fails
// that read, the replica cannot take its role and goes offline. The log is examined and repaired
// all the same, and the replica then comes back like one whose log directory was full (offline.go).

import (
	"slices"

	"barnabas/internal/base/topicref"
)

// markDamaged records that a replica went offline because of damage in its log.
func (m *Manager) markDamaged(tp topicref.TopicPartition) {
	if m.logs.Get(tp) == nil {
		return // nothing repairs a log that could not be opened
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.offline[tp] = offlineReplica{endOffset: m.mu.offline[tp].endOffset, damaged: true}
}

// releaseRepaired lets the replicas of markDamaged come back online once their logs are found intact
// or are repaired, and asks the controller for their state.
func (m *Manager) releaseRepaired() {
	var waiting []topicref.TopicPartition
	m.mu.RLock()
	for tp, o := range m.mu.offline {
		if o.damaged {
			waiting = append(waiting, tp)
		}
	}
	m.mu.RUnlock()
	slices.SortFunc(waiting, topicref.TopicPartition.Compare)
	released := false
	for _, tp := range waiting {
		log := m.logs.Get(tp)
		if log == nil || log.Err() != nil || log.NeedsRepair() {
			continue
		}
		m.mu.Lock()
		o := m.mu.offline[tp]
		if o.damaged {
			m.mu.offline[tp] = offlineReplica{recovered: true, endOffset: o.endOffset}
		}
		m.mu.Unlock()
		if o.damaged {
			released = true
			m.cfg.Log.WithField("partition", tp.String()).Warn("The replica comes back online: its log can be read again")
		}
	}
	if released {
		m.requestLeaderAndISR()
	}
}
