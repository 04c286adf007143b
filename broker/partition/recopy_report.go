package partition

import (
	"barnabas/broker/partition/recopyplan"
	"barnabas/internal/protocol/extension"
)

// Recopy describes the replica's recopy, or returns nil if it has none.
func (p *Partition) Recopy() *extension.Recopy {
	if r := p.recopy.Load(); r != nil {
		return r.describe()
	}
	return nil
}

func (r *recopy) describe() *extension.Recopy {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, d := &r.state, &extension.Recopy{Reason: r.reason}
	switch {
	case s.Phase == recopyplan.Copying:
		d.State, d.Bytes = extension.RecopyCopying, s.Bytes
	case s.Phase == recopyplan.Refilling:
		d.State, d.Detail = extension.RecopyRefilling, "the old log was deleted, because the disk had no space for both"
	case s.Phase != recopyplan.Waiting:
		d.State, d.Bytes = extension.RecopyReplacing, s.Bytes
	case s.Blocked:
		d.State, d.Detail = extension.RecopyBlocked, blockedDetail(s.Leader)
	case r.failure != nil:
		d.State, d.Detail = extension.RecopyWaiting, "it begins again after an error: "+r.failure.Error()
	default:
		d.State, d.Detail = extension.RecopyWaiting, "other recopies use the disk space first"
	}
	return d
}

func blockedDetail(leader recopyplan.Leader) string {
	const noSpace = "the disk has no space for the new copy"
	switch leader {
	case recopyplan.Damaged:
		return noSpace + ", and the old log is kept because the leader's log is damaged"
	case recopyplan.Silent:
		return noSpace + ", and the old log is kept because the leader does not report whether its log is damaged"
	}
	return noSpace
}

// RecopyBytes returns how much of a log directory's disk is taken by copies and by the logs that they have
// replaced. That space is given up before the disk is full.
func (m *Manager) RecopyBytes(dir string) int64 {
	bytes := m.logs.RecopyLeftovers(dir)
	for _, r := range m.recopierOf(dir).active() {
		if s, next := r.current(); next != nil {
			bytes += s.Bytes
		}
	}
	return bytes
}
