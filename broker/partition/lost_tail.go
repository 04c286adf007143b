package partition

import (
	"slices"

	"barnabas/internal/storage/commitlog"
)

// A replica outside the ISR may have lost its last records, above its high watermark. If it led with
// their offsets, no replica could repair them, and none could follow it. So it leaves them out of
// its log report, and truncates them if it wins against all other replicas.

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

// truncateToReportedEnd removes the offsets that the election did not count. The caller holds io for
// writing.
func (p *Partition) truncateToReportedEnd(log *commitlog.Log, o *LeaderAndISRPartition) error {
	reported, end := p.reportedEnd.Swap(nil), log.EndOffset()
	switch {
	case reported == nil || *reported >= end || p.leadership.Load() != 0:
		return nil
	case !o.ComparedAll || log.Config().Tiered:
		return nil // an offline replica or remote storage may have them
	case *reported != log.StoredEndOffset() || *reported < log.PresumedHighWatermark():
		return nil // some have been repaired since, or are known to be committed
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
