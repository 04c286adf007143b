package partition

// After a power cut, being the last ISR member proves nothing: the controller may have made a broker
// the last member after it lost power, or before it had flushed. So a broker records in its log
// directories which replicas have flushed every committed record, and only those are trusted.
//
// The record must never be on disk while it is false:
//
//   - A leader that has become the only ISR member flushes, and is then recorded.
//   - It goes on committing only flushed records after its ISR has grown, until the record is gone.
//   - A replica follows another leader only after the record is gone (lossDoubts.reviewFlushRecord).
//
// Under FlushAlways one record covers all replicas.

import (
	"maps"
	"slices"

	"barnabas/internal/storage/commitlog"
)

// isOnlyISRMember reports whether this leader has followers, but none of them is in the ISR.
// Replicas that a reassignment is adding do not count as ISR members here.
func (c *core) isOnlyISRMember() bool {
	return c.role == roleLeader && len(c.remotes) > 0 && !slices.ContainsFunc(c.isr, c.isOtherNonAddingReplica)
}

// noteISRLocked asks for a new generation if p has become the only ISR member, or if its flush
// record is out of date. The caller holds p.state.
func (p *Partition) noteISRLocked(wasAlone bool) {
	alone := p.state.isOnlyISRMember()
	if (wasAlone || !alone) && (p.state.flush != FlushThinISR || alone == p.state.flushRecorded) {
		return
	}
	changed := &p.m.doubtState.changedISRs
	changed.Lock()
	if changed.of == nil {
		changed.of = map[*Partition]bool{}
	}
	changed.of[p] = true
	changed.Unlock()
	if p.m.cfg.OnAlone != nil {
		p.m.cfg.OnAlone()
	}
}

// takeChangedISRs returns the partitions that noteISRLocked has collected since the last call.
func (m *Manager) takeChangedISRs() []*Partition {
	changed := &m.doubtState.changedISRs
	changed.Lock()
	defer changed.Unlock()
	taken := slices.SortedFunc(maps.Keys(changed.of), func(a, b *Partition) int { return a.tp.Compare(b.tp) })
	changed.of = nil
	return taken
}

// flushIfAlone flushes the log of an only ISR member, and returns the leader epoch in which it may
// be recorded, or None.
func (p *Partition) flushIfAlone() (epoch int32) {
	p.role.RLock()
	p.state.Lock()
	log, alone, epoch := p.role.log, p.role.dead == nil && p.state.isOnlyISRMember(), p.state.leaderEpoch
	p.state.flushRecorded = p.state.flushRecorded || alone && p.state.flush == FlushThinISR
	p.state.Unlock()
	p.role.RUnlock()
	if !alone || p.m.cfg.Flush == FlushAsKafka || !flushed(log) {
		return None
	}
	return epoch
}

// flushed flushes a log and reports whether that worked. An error has already taken the directory
// offline, or the log was deleted.
func flushed(log *commitlog.Log) bool {
	return log.RecoveryPoint() >= log.EndOffset() || log.Flush() == nil
}

// updateFlushRecords flushes the given leaders that are alone in their ISRs, and changes the flush
// records in memory. The caller saves them.
func (m *Manager) updateFlushRecords(changed []*Partition) {
	v := &m.doubtState
	all := m.cfg.Flush == FlushAlways
	v.mu.Lock()
	recordedAll := v.doubts.allFlushed
	v.mu.Unlock()
	if all && !recordedAll { // the previous process may have had another policy
		logs := m.logs.All()
		// In a fixed order, so that a simulated disk fault hits the same log at each replay.
		slices.SortFunc(logs, func(a, b *commitlog.Log) int { return a.TP().Compare(b.TP()) })
		all = !slices.ContainsFunc(logs, func(l *commitlog.Log) bool { return !flushed(l) })
	}
	epochs := make([]int32, len(changed))
	for i, p := range changed {
		epochs[i] = p.flushIfAlone()
	}
	m.requests.Lock() // no role changes between the check and the record
	defer m.requests.Unlock()
	for i, p := range changed {
		p.role.RLock()
		current, leads := p.role.dead == nil, p.state.role == roleLeader && p.state.leaderEpoch == epochs[i]
		p.role.RUnlock()
		leads = leads && m.requests.delayed[p.tp] == nil
		if current && m.cfg.Flush == FlushThinISR {
			v.mu.Lock()
			v.doubts.setFlushed(p.tp, leads)
			v.mu.Unlock()
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.doubts.allFlushed = all
	for tp := range v.doubts.flushed {
		if m.cfg.Flush != FlushThinISR || m.logs.Get(tp) == nil {
			v.doubts.setFlushed(tp, false)
		}
	}
}

// commitUnflushedIfUnrecorded lets a leader commit unflushed records again if its flush record is no
// longer on disk.
func (p *Partition) commitUnflushedIfUnrecorded() {
	v := &p.m.doubtState
	v.mu.Lock()
	_, recorded := v.doubts.flushed[p.tp]
	v.mu.Unlock()
	if !recorded {
		// No high watermark waits for this: a flush is queued whenever one would advance it.
		p.state.Lock()
		p.state.flushRecorded = false
		p.state.Unlock()
	}
}
