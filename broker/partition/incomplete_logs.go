package partition

// This file handles ISR members that may lack committed records at the end of their logs
// (doubts.go). If such a replica led, the loss would be final, although another replica may have
// those records.
//
// Under a controller that compares logs, such a replica neither leads nor follows, and the response
// describes its log. The controller then elects another ISR member, or the most complete log.
//
// Any other controller gets KAFKA_STORAGE_ERROR, and takes the replica out of the ISR unless it is
// the last member. That controller sends nothing more about an offline replica, and would elect the
// last member again as soon as the member came back. So the replica stays offline, and asks for a
// LeaderAndIsr request when
//
//   - another replica leads, if need be by an unclean election: it follows
//   - unclean.leader.election.enable is true for the topic: it may lead
//   - the topic is being deleted: it is deleted

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

var errIncompleteLog = errors.New("the replica may have lost committed records")

// leaderInDeletion is the leader id in UpdateMetadata for a topic that is being deleted.
const leaderInDeletion = -2

// refuseIncompleteLog keeps a replica that may lack committed records from leading or following,
// unless the configs overrule that.
func (m *Manager) refuseIncompleteLog(log *commitlog.Log, o *LeaderAndISRPartition) error {
	if o.doubt == logreport.None || m.cfg.Flush == FlushAsKafka || len(o.ISR) == 1 && log.Config().UncleanElection {
		return m.acceptLoss(log, o)
	}
	why := fmt.Sprintf("its log ends at offset %d, and its directory was emptied, replaced or truncated in recovery", log.EndOffset())
	if log.LacksCommitted() {
		why = fmt.Sprintf("its log ends at offset %d and was committed up to %d", log.EndOffset(), log.Recovery().KnownCommitted)
	}
	if len(o.ISR) > 1 {
		return fmt.Errorf("%w and leaves the ISR: %s. If no other ISR member returns, %s: %w", errIncompleteLog, why, incompleteLogRemedy, kerr.KafkaStorageError)
	}
	return fmt.Errorf("%w and does not lead as the only in-sync replica: %s. To go on, %s: %w", errIncompleteLog, why, incompleteLogRemedy, kerr.KafkaStorageError)
}

const incompleteLogRemedy = "elect another replica (kafka-leader-election --election-type unclean) or set unclean.leader.election.enable=true for the topic"

// acceptLoss lets a replica continue although its log ends below the offsets in its checkpoint
// files.
func (m *Manager) acceptLoss(log *commitlog.Log, o *LeaderAndISRPartition) error {
	if !log.LacksCommitted() {
		return nil
	}
	if o.Leader != m.cfg.BrokerID {
		log.ForgetLoss()
		return nil
	}
	m.cfg.Log.WithField("partition", log.TP().String()).Warnf(
		"Data loss: committed offsets %d to %d were lost, according to the checkpoints; leading without them",
		log.EndOffset(), log.Recovery().KnownCommitted-1)
	return log.AcceptLoss()
}

// clearLossOutsideISR clears a log's mark that it lacks committed records, once the replica is
// outside the ISR. The replica can rejoin only by catching up, or by an election that has compared
// its log.
func (m *Manager) clearLossOutsideISR(log *commitlog.Log, o *LeaderAndISRPartition) {
	if !slices.Contains(o.ISR, m.cfg.BrokerID) && log.LacksCommitted() {
		log.ForgetLoss()
	}
}

// describeLogs adds a description of each leaderless replica's log to the response, so that a
// Barnabas controller can elect the replica with the most complete log. It also describes a leader's
// log that lacks committed records and an only replica that was emptied, which the controller records
// as losses, and the log of a returning replica.
func (m *Manager) describeLogs(req *LeaderAndISR, each []PartitionError) {
	var doubted []string
	for i := range req.Partitions {
		o, out := &req.Partitions[i], &each[i]
		out.Log = o.logBefore
		if o.emptied {
			out.Log = &logreport.Log{Emptied: true}
		}
		if o.Leader != None || errors.Is(out.Err, kerr.KafkaStorageError) {
			continue
		}
		// Report an empty log, unless the broker has a log for this topic.
		out.Log = &logreport.Log{Doubt: o.doubt}
		if log := m.logs.Get(out.TP); log != nil && (out.Err == nil || errors.Is(out.Err, kerr.StaleControllerEpoch)) {
			out.Log = describeLogUpTo(log, o.doubt, m.endToReport(log, o))
			out.Log.SameBoot = o.doubt == logreport.Unverified && m.cfg.LogEnds.SameBoot()
			out.Log.Eligible = m.becomeEligible(log, o)
		}
		out.Log.Emptied = o.emptied
		if o.doubt.Level() == logreport.Suspect {
			doubted = append(doubted, out.TP.String())
		}
	}
	if len(doubted) > 0 {
		m.cfg.Log.Warnf("The replicas of %s may have lost committed records, and do not lead before the controller has compared logs: %s",
			phrase.Count(len(doubted), "partition"), lists.Abbreviate(doubted))
	}
}

// describeReturning describes the log with which a replica comes back to a topic that may have lost
// records, before it follows. The controller thus learns whether an election without it lost any. It
// returns nil in all other cases, and if an earlier process may have truncated the evidence.
func (m *Manager) describeReturning(log *commitlog.Log, o *LeaderAndISRPartition, doubt logreport.Doubt) *logreport.Log {
	if !o.topicHasLosses || log == nil || log.Err() != nil || o.Leader == None || slices.Contains(o.ISR, m.cfg.BrokerID) || m.lookup(log.TP()) != nil {
		return nil
	}
	if _, err := m.cfg.FS.Stat(filepath.Join(log.Dir(), commitlog.QuarantineDir)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	l := describeLog(log, doubt)
	l.Returned = true
	return l
}

func describeLog(log *commitlog.Log, doubt logreport.Doubt) *logreport.Log {
	return describeLogUpTo(log, doubt, log.EndOffset())
}

func describeLogUpTo(log *commitlog.Log, doubt logreport.Doubt, end int64) *logreport.Log {
	l := &logreport.Log{Doubt: doubt, HighWatermark: log.PresumedHighWatermark(), End: end}
	if log.StartOffset() == l.End {
		// Without a record, the offset may come from a damaged log-start-offset-checkpoint. It is no
		// reason to distrust an ISR member with a shorter log.
		l.HighWatermark = 0
	}
	l.Committed = l.HighWatermark
	if log.LacksCommitted() {
		l.Committed = log.Recovery().KnownCommitted
	}
	for end := l.End; end > 0 && len(l.Epochs) < logreport.MaxEpochs; {
		epoch, known := log.EpochAt(end - 1)
		if !known {
			break
		}
		// A replica that has copied compacted offsets takes them for the previous epoch's, and the
		// controller would see a divergence there. So an earlier epoch counts only with its last batch.
		// That costs a read, which is spared below the high watermark.
		if end < l.End && log.Config().CleanupCompact && (end < l.HighWatermark || !log.HasBatchOfEpoch(end-1, epoch)) {
			break
		}
		start := log.StartOffset()
		if epoch > 0 {
			_, start = log.EndOffsetForEpoch(epoch - 1)
		}
		l.Epochs, end = append(l.Epochs, logreport.Epoch{Epoch: epoch, Start: start}), start
	}
	return l
}

// markIncomplete records that a replica went offline because it may lack committed records.
func (m *Manager) markIncomplete(tp topicref.TopicPartition, leaderEpoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.offline[tp] = offlineReplica{endOffset: None, incomplete: true, refusedEpoch: leaderEpoch}
}

// releaseIncomplete lets replicas that may lack committed records come back online once an operator
// has decided, and asks the controller for their state. decided returns the reason to release a
// replica, or "" to keep it offline.
func (m *Manager) releaseIncomplete(decided func(topicref.TopicPartition, offlineReplica) string) {
	var waiting []topicref.TopicPartition
	m.mu.RLock()
	for tp, o := range m.mu.offline {
		if o.incomplete && !o.recovered {
			waiting = append(waiting, tp)
		}
	}
	m.mu.RUnlock()
	slices.SortFunc(waiting, topicref.TopicPartition.Compare)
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
		if o.incomplete && m.mu.offline[tp] == o {
			m.mu.offline[tp], released = offlineReplica{recovered: true, endOffset: None}, true
		}
		m.mu.Unlock()
		m.cfg.Log.WithField("partition", tp.String()).Warnf("Replica that may have lost committed records comes back online: %s", why)
	}
	if released {
		m.requestLeaderAndISR()
	}
}

// releaseIfUncleanAllowed lets replicas that may lack committed records come back online if their
// topic allows unclean elections.
func (m *Manager) releaseIfUncleanAllowed() {
	m.releaseIncomplete(func(tp topicref.TopicPartition, _ offlineReplica) string {
		if log := m.logs.Get(tp); log != nil && log.Config().UncleanElection {
			return "unclean.leader.election.enable is true"
		}
		return ""
	})
}

// releaseIfReplacedOrDeleted lets replicas that may lack committed records come back online if
// their partition has another leader or is being deleted.
func (m *Manager) releaseIfReplacedOrDeleted(assignments []Assigned) {
	index := sync.OnceValue(func() map[topicref.TopicPartition]int { // most brokers have no such replica
		at := make(map[topicref.TopicPartition]int, len(assignments))
		for i, a := range assignments {
			at[a.TP] = i
		}
		return at
	})
	m.releaseIncomplete(func(tp topicref.TopicPartition, o offlineReplica) string {
		i, assigned := index()[tp]
		if !assigned {
			return ""
		}
		switch a := assignments[i]; {
		case a.Leader == leaderInDeletion:
			return "its topic is being deleted"
		case a.Leader >= 0 && a.Leader != m.cfg.BrokerID && a.LeaderEpoch > o.refusedEpoch:
			return fmt.Sprintf("broker %d leads; records that it does not have are lost", a.Leader)
		}
		return ""
	})
}
