package partition

import (
	"slices"
	"time"
)

// A cluster of one broker has no replication to rely on. So under FlushThinISR its broker syncs an
// acks=all write before it responds. The flushers do that, and one sync serves all writes that wait
// for a log. The high watermark does not wait, so that writes with acks=0 or acks=1 cause no sync,
// and reach consumers as early as without this rule.

// syncsAsLoneBroker reports whether acks=all writes to this leader are synced before their
// responses. The caller holds role.
func (p *Partition) syncsAsLoneBroker() bool {
	cfg := &p.m.cfg
	return cfg.Flush == FlushThinISR && len(p.state.replicas) == 1 && cfg.Lone != nil && cfg.Lone()
}

// planLoneSync adds a lone broker's sync to the result of an append. The caller holds role.
func (p *Partition) planLoneSync(req *ProduceRequest, a *appendResult) {
	if !p.syncsAsLoneBroker() {
		return
	}
	// Each append would otherwise check all producers that wait for the next sync.
	a.step.sparesProducers = true
	if req.Acks == -1 && !req.SkipLoneSync {
		a.awaitsSync = true
		a.step.flush = true
	}
}

// minSyncTimeout is the least time for which a request waits for its syncs.
const minSyncTimeout = 30 * time.Second

// withTimeForSyncs returns how long a request with the given timeout waits. That timeout is meant for
// replication. It never expires on a single Kafka broker, so clients may send any, even 0.
func (w *produceWait) withTimeForSyncs(timeout time.Duration) time.Duration {
	if slices.ContainsFunc(w.pending, func(a pendingAppend) bool { return a.awaitsSync }) {
		return max(timeout, minSyncTimeout)
	}
	return timeout
}

// isSyncedUpTo reports whether the records below offset are on disk.
func (p *Partition) isSyncedUpTo(offset int64) bool {
	log := p.Log()
	return log != nil && log.RecoveryPoint() >= offset
}

// SyncIfLone syncs the log if a lone broker leads it. A coordinator calls it before it acts on records
// that it has loaded: their writer may have been stopped while it waited for their sync.
func (p *Partition) SyncIfLone() error {
	p.role.RLock()
	log, err := p.localLog(None, true)
	lone := p.syncsAsLoneBroker()
	p.role.RUnlock()
	if err != nil || !lone || log.RecoveryPoint() >= log.EndOffset() {
		return nil
	}
	return log.Flush()
}
