package partition

// The last in-sync replica whose log came back from a crash without records that it had committed.
// Leading would make the loss final, and another replica may have those records. So it refuses with
// KAFKA_STORAGE_ERROR, which every controller handles, and the partition has no leader.
//
// A controller sends nothing more about an offline replica, and would elect it again as soon as it
// came back. So it stays offline until an operator has decided, and then asks for a LeaderAndIsr:
//
//   - an unclean election has made another replica the leader: it follows
//   - unclean.leader.election.enable is true for the topic: it may lead
//   - the topic is being deleted: it is deleted

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
)

var errShortLog = errors.New("the only in-sync replica has lost committed records and does not lead")

// leaderInDeletion is the leader that metadata name for a topic that is being deleted.
const leaderInDeletion = -2

// lostAlone refuses leadership to a short replica, unless its topic allows unclean elections.
func (m *Manager) lostAlone(log *commitlog.Log, o *LeaderAndISRPartition) error {
	if m.cfg.Flush == FlushAsKafka || !log.LacksCommitted() || len(o.ISR) != 1 || settled(o) < 2 {
		return nil
	}
	end, committed := log.EndOffset(), log.Recovery().KnownCommitted
	if !log.Config().UncleanElection {
		return fmt.Errorf("%w: its log ends at offset %d and was committed up to %d before the crash. "+
			"To accept the loss, elect another replica (kafka-leader-election --election-type unclean) "+
			"or set unclean.leader.election.enable=true for the topic: %w", errShortLog, end, committed, kerr.KafkaStorageError)
	}
	m.cfg.Log.WithField("partition", log.TP().String()).Warnf(
		"Data loss: committed offsets %d to %d were lost in a crash; leading without them because unclean.leader.election.enable is true",
		end, committed-1)
	return log.AcceptLoss()
}

// leftISR ends the refusal for a replica outside the ISR: it gets back in only by catching up, or
// by an unclean election.
func (m *Manager) leftISR(log *commitlog.Log, o *LeaderAndISRPartition) {
	if !slices.Contains(o.ISR, m.cfg.BrokerID) && log.LacksCommitted() {
		log.ForgetLoss()
	}
}

// markShort notes why a replica went offline.
func (m *Manager) markShort(tp commitlog.TopicPartition, leaderEpoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.offline[tp] = offline{held: None, short: true, refused: leaderEpoch}
}

// releaseShort lets short replicas come back where the operator has decided, and asks the
// controller for their state. decided gives the reason, or "" for none.
func (m *Manager) releaseShort(decided func(commitlog.TopicPartition, offline) string) {
	var waiting []commitlog.TopicPartition
	m.mu.RLock()
	for tp, o := range m.mu.offline {
		if o.short && !o.back {
			waiting = append(waiting, tp)
		}
	}
	m.mu.RUnlock()
	slices.SortFunc(waiting, commitlog.TopicPartition.Compare)
	released := false
	for _, tp := range waiting {
		m.mu.RLock()
		o := m.mu.offline[tp]
		m.mu.RUnlock()
		why := decided(tp, o)
		if why == "" {
			continue
		}
		m.mu.Lock()
		if o.short && m.mu.offline[tp] == o {
			m.mu.offline[tp], released = offline{back: true, held: None}, true
		}
		m.mu.Unlock()
		m.cfg.Log.WithField("partition", tp.String()).Warnf("Replica that lost committed records in a crash comes back online: %s", why)
	}
	if released {
		m.announceReturn()
	}
}

// releaseByConfig looks for short replicas whose topic allows unclean elections.
func (m *Manager) releaseByConfig() {
	m.releaseShort(func(tp commitlog.TopicPartition, _ offline) string {
		if log := m.logs.Get(tp); log != nil && log.Config().UncleanElection {
			return "unclean.leader.election.enable is true"
		}
		return ""
	})
}

// releaseByMetadata looks for short replicas that have another leader or are being deleted.
func (m *Manager) releaseByMetadata(told []Assigned) {
	m.releaseShort(func(tp commitlog.TopicPartition, o offline) string {
		i := slices.IndexFunc(told, func(a Assigned) bool { return a.TP == tp })
		if i < 0 {
			return ""
		}
		switch a := told[i]; {
		case a.Leader == leaderInDeletion:
			return "its topic is being deleted"
		case a.Leader >= 0 && a.Leader != m.cfg.BrokerID && a.LeaderEpoch > o.refused:
			return fmt.Sprintf("broker %d won an unclean election; records that it does not have are lost", a.Leader)
		}
		return ""
	})
}
