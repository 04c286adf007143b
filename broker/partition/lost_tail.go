package partition

import (
	"slices"

	"barnabas/broker/commitlog"
)

// A replica outside the ISR may have lost its last records, above its high watermark. If it led with
// their offsets, no replica could repair them, and none could follow it. So it leaves them out of
// its log report, and truncates them if it is elected all the same.

// endToReport returns the end offset for a log report, and keeps it if it is below the log's.
func (m *Manager) endToReport(log *commitlog.Log, o *LeaderAndISRPartition) int64 {
	end := log.EndOffset()
	var shortened *int64
	if stored := max(log.StoredEndOffset(), log.PresumedHighWatermark()); stored < end && !slices.Contains(o.ISR, m.cfg.BrokerID) {
		end, shortened = stored, &stored
	}
	if p := m.lookup(log.TP()); p != nil {
		p.reportedEnd.Store(shortened)
	}
	return end
}

// truncateToReportedEnd removes the offsets that the election did not count. They stay if some have
// been repaired since, are known to be committed, or may be in remote storage. The caller holds io
// for writing.
func (p *Partition) truncateToReportedEnd(log *commitlog.Log) error {
	reported, end := p.reportedEnd.Swap(nil), log.EndOffset()
	if reported == nil || *reported >= end || *reported != log.StoredEndOffset() || *reported < log.PresumedHighWatermark() ||
		log.Config().Tiered || p.leadership.Load() != 0 {
		return nil
	}
	entry := p.m.cfg.Log.WithField("partition", p.tp.String())
	entry.Warnf("Elected without offsets %d to %d, which are lost and above the high watermark; truncating them", *reported, end-1)
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	if err := log.TruncateTo(*reported); err != nil {
		entry.WithError(err).Warn("Cannot truncate the lost offsets; they stay damaged")
	}
	return log.Err()
}
