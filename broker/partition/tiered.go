package partition

// On a broker without tiered storage, replicas of topics with remote.storage.enable=true (KIP-405)
// stay offline. The local log of such a topic is only its newest part. A leader would hide the rest
// from consumers, and its followers would adopt its log start offset and delete the remote segments
// when they lead.

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

var errTiered = fmt.Errorf("the topic has remote.storage.enable=true and tiered storage is off on this broker; "+
	"set remote.log.storage.system.enable=true and the rsm.config.* keys of the other brokers, or reassign the replica: %w", kerr.KafkaStorageError)

func (m *Manager) refusesTiered(tp topicref.TopicPartition) bool {
	if m.cfg.Remote != nil {
		return false
	}
	if log := m.logs.Get(tp); log != nil {
		return log.Config().Tiered
	}
	return m.cfg.Tiered != nil && m.cfg.Tiered(tp.Topic)
}

// markTiered lets StopReplica delete a replica that went offline with errTiered.
func (m *Manager) markTiered(tp topicref.TopicPartition, cause error) {
	if !errors.Is(cause, errTiered) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.offline[tp] = offlineReplica{endOffset: None, tiered: true}
}

// StopTiered takes the replicas of topics that have become tiered offline. It then asks the
// controller for a LeaderAndIsr request, whose response reports them as offline. The caller must
// already have applied the configs in byTopic to the logs. With Config.Remote, it does nothing.
func (m *Manager) StopTiered(byTopic map[string]commitlog.Config) {
	if m.cfg.Remote != nil || !slices.ContainsFunc(slices.Collect(maps.Values(byTopic)), func(c commitlog.Config) bool { return c.Tiered }) {
		return
	}
	m.requests.Lock() // Wait for a controller request in progress, which may have seen the previous config.
	gone := slices.DeleteFunc(m.All(), func(p *Partition) bool { return !byTopic[p.tp.Topic].Tiered })
	if len(gone) > 0 {
		m.takeOffline(gone)
	}
	for _, p := range gone {
		m.markTiered(p.tp, errTiered)
		m.cfg.Log.WithField("partition", p.tp.String()).WithError(errTiered).Error("The replica is offline")
	}
	m.requests.Unlock()
	if len(gone) > 0 {
		m.notifyOffline(gone)
		m.requestLeaderAndISR()
	}
}
