package partition

// The controller has to know which replicas are damaged, or it would let them lead, and a
// reassignment could delete their only good copies. Its requests are the only way to tell it. So each
// LeaderAndIsr response names the damaged replicas, and the broker asks for another request when they
// have changed.

import (
	"maps"
	"sync"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// damageReportInterval limits how often a failing disk makes the controller send all partitions.
const damageReportInterval = time.Second

// damageReports is what the controller has been told about damage, or is about to be.
type damageReports struct {
	sync.Mutex
	damaged     map[topicref.TopicPartition]bool // nil until a controller has asked for log reports
	requestedAt time.Time
}

// lacksRecords reports whether a log has offsets that it cannot serve until they are repaired.
func lacksRecords(log *commitlog.Log) bool {
	if log == nil || log.Err() != nil {
		return false
	}
	_, listed := log.FirstListed()
	return listed
}

// reportDamage marks the damaged replicas in the results of a LeaderAndIsr request.
func (m *Manager) reportDamage(each []PartitionError) {
	r := &m.damageReports
	r.Lock()
	defer r.Unlock()
	if r.damaged == nil {
		r.damaged = map[topicref.TopicPartition]bool{}
	}
	for i := range each {
		if each[i].Damaged = lacksRecords(m.logs.Get(each[i].TP)); each[i].Damaged {
			r.damaged[each[i].TP] = true
		} else {
			delete(r.damaged, each[i].TP)
		}
	}
}

// reportChangedDamage asks for a LeaderAndIsr request if damage has been found or repaired since the
// last report.
func (m *Manager) reportChangedDamage() {
	r, now := &m.damageReports, m.cfg.Now()
	r.Lock()
	defer r.Unlock()
	if r.damaged == nil || now.Sub(r.requestedAt) < damageReportInterval {
		return
	}
	damaged := map[topicref.TopicPartition]bool{}
	for _, log := range m.logs.ToRepair() {
		if !log.IsFuture() && lacksRecords(log) {
			damaged[log.TP()] = true
		}
	}
	if !maps.Equal(damaged, r.damaged) {
		r.damaged, r.requestedAt = damaged, now
		m.requestLeaderAndISR()
	}
}
