package partition

import (
	"slices"

	"barnabas/broker/commitlog"
)

// HandOver gives up the leadership of a damaged log, if another ISR member can take it. Consumers
// then need not wait for the repair.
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
	if !status.IsLeader || !successor || !log.TakeHandover() {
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
