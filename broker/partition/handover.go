package partition

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/storage/commitlog"
)

// Kafka's controller knows nothing of damage, and may elect a damaged
// replica again at any time. Nor does the replica know whether its successor is whole. So it hands
// over again, but stays the leader once leadership has come straight back a few times.
const (
	mostHandoversInARow = 3
	handoverRowEnds     = time.Minute // without leadership
)

// handovers decides whether damaged leaders hand over.
type handovers struct {
	needless bool // the controller replaces damaged leaders itself
	byLog    map[*commitlog.Log]handoverRow
}

// handoverRow counts the handovers of a replica that was elected again soon after each.
type handoverRow struct {
	count       int
	leaderEpoch int32     // in which it last led
	ledAt       time.Time // when it was last seen to lead
}

// next returns the row of a replica that leads now, and whether it is to hand over.
func (r handoverRow) next(now time.Time, leaderEpoch int32) (_ handoverRow, due bool) {
	if leaderEpoch != r.leaderEpoch && now.Sub(r.ledAt) >= handoverRowEnds {
		r.count = 0
	}
	return handoverRow{min(r.count+1, mostHandoversInARow), leaderEpoch, now}, r.count < mostHandoversInARow
}

// take reports whether the leader of a damaged log is to hand over now. New damage begins a new row.
func (h *handovers) take(log *commitlog.Log, now time.Time, leaderEpoch int32) (due bool) {
	if h.needless || !lacksRecords(log) {
		return false
	}
	if log.TakeHandover() {
		maps.DeleteFunc(h.byLog, func(l *commitlog.Log, _ handoverRow) bool { return l == log || !lacksRecords(l) })
	}
	if h.byLog == nil {
		h.byLog = map[*commitlog.Log]handoverRow{}
	}
	h.byLog[log], due = h.byLog[log].next(now, leaderEpoch)
	return due
}

// HandOver gives up the leadership of a damaged log, if another ISR member can take it and the
// controller does not see to that. Consumers then need not wait for the repair.
//
// The replica goes offline and is ready to come back at once (offline.go). That makes any
// controller, including Kafka's, elect another leader. The replica then follows, and rejoins the
// ISR.
func (m *Manager) HandOver(log *commitlog.Log) {
	m.requests.Lock()
	defer m.requests.Unlock()
	p := m.lookup(log.TP())
	if p == nil || p.Log() != log || m.requests.delayed[p.tp] != nil || m.requests.closed || m.stopping.Load() {
		return
	}
	status, brokers := p.Status(), m.aliveBrokers()
	successor := slices.ContainsFunc(status.ISR, func(id int32) bool {
		_, alive := brokers[id]
		return alive && id != m.cfg.BrokerID && !m.isDown(id)
	})
	if !status.IsLeader || !successor || !m.requests.handovers.take(log, m.cfg.Now(), status.LeaderEpoch) {
		return
	}
	m.cfg.Log.WithField("partition", p.tp.String()).Warnf("Giving up leadership in leader epoch %d because the log is damaged", status.LeaderEpoch)
	m.takeOffline([]*Partition{p})
	m.mu.Lock()
	m.mu.offline[p.tp] = offlineReplica{recovered: true, endOffset: m.mu.offline[p.tp].endOffset}
	m.mu.Unlock()
	if m.cfg.OnRoles != nil {
		m.cfg.OnRoles([]Role{{TP: p.tp, LeaderEpoch: status.LeaderEpoch, Stopped: true}})
	}
	m.requestLeaderAndISR()
}
