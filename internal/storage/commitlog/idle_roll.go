package commitlog

import (
	"math"

	"barnabas/internal/storage/commitlog/internal/millis"
)

// rollIfOverdue rolls an active segment whose first batch has waited for max.compaction.lag.ms, since
// the cleaner skips that segment and no append may come to roll it. It returns when to check again.
func (l *Log) rollIfOverdue(nowMs int64) (dueMs int64, err error) {
	c := l.Config()
	if !c.CleanupCompact || c.MaxCompactionLagMs == math.MaxInt64 || l.IsFuture() {
		return never, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	if s.Size.Load() == 0 || l.Err() != nil {
		return never, nil
	}
	if l.IsFrozen() || l.env.isFull(l.parent) { // the cleaner could not use the segment
		return dueAtNextRun, nil
	}
	sinceMs, err := s.FirstTime()
	if err != nil {
		return dueAtNextRun, l.readError(err)
	}
	if sinceMs < 0 {
		sinceMs = s.Created
	}
	// A timestamp from the future does not delay the roll, and a replay does not roll at every check.
	sinceMs = max(min(sinceMs, s.Modified), l.arrivals.Load().Latest(s.Base, s.Base+1))
	if dueMs = millis.After(sinceMs, c.MaxCompactionLagMs); dueMs > nowMs {
		return dueMs, nil
	}
	return never, l.rollLocked(l.EndOffset())
}
