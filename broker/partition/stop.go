package partition

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
)

// StopReplicas applies a StopReplica request: it stops fetching, and deletes replicas where
// requested. Top-level errors are those of ApplyLeaderAndISR; per partition, in request order:
// FENCED_LEADER_EPOCH when the request's leader epoch is older than the replica's (KIP-570, hazard
// H27), KAFKA_STORAGE_ERROR.
//
//lint:ignore ST1008 the top-level error precedes the partition errors, as in the response
func (m *Manager) StopReplicas(req StopReplicas) (all error, each []PartitionError) {
	m.requests.Lock()
	defer m.requests.Unlock()
	if err := m.checkEpochs(req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, "StopReplica"); err != nil {
		return err, nil
	}
	return nil, m.stopReplicas(req)
}

func (m *Manager) stopReplicas(req StopReplicas) []PartitionError {
	each := make([]PartitionError, len(req.Partitions))
	var stop []int
	returned := false
	for i, r := range req.Partitions {
		tp := topicref.TopicPartition{Topic: r.Topic, Partition: r.Partition}
		each[i].TP = tp
		if d := m.requests.delayed[tp]; d != nil && !r.Delete {
			d.later = append(d.later, func() { m.stopReplicas(StopReplicas{ControllerID: req.ControllerID, Partitions: []StopReplica{r}}) })
			continue
		}
		m.awaitDelayed(tp)
		each[i].Err = m.mayStop(tp, r)
		if each[i].Err == nil {
			stop = append(stop, i)
		} else if m.awaitsLeaderAndISR(tp) {
			returned = true
		}
	}

	// Stop the fetchers first: they append to logs that may be deleted.
	tps := make([]topicref.TopicPartition, len(stop))
	for j, i := range stop {
		tps[j] = each[i].TP
	}
	m.fetchers.Remove(tps)
	var roles []Role
	var deleted []string
	for _, i := range stop {
		tp, del := each[i].TP, req.Partitions[i].Delete
		if del {
			hosted := m.logs.Get(tp) != nil
			each[i].Err = m.removeReplica(tp, m.disposal(tp, req.Partitions[i].LeaderEpoch == EpochDuringDelete, req.Keep[tp.Topic]))
			if hosted && each[i].Err == nil {
				deleted = append(deleted, tp.String())
			}
		} else if p := m.lookup(tp); p != nil && p.isStaleStop(req.Partitions[i].LeaderEpoch) {
			m.offlineUntilLeaderAndISR(p)
			returned = true
		} else if p != nil {
			m.wakeAll([]*Partition{p})
		}
		if each[i].Err == nil {
			roles = append(roles, Role{TP: tp, LeaderEpoch: req.Partitions[i].LeaderEpoch, Stopped: true, Deleted: del})
		}
	}
	if len(deleted) > 0 {
		m.logs.CheckpointRemovals() // before the response, which lets the topic be created again
		m.cfg.Log.Infof("Deleted the replicas of %s at the request of controller %d: %s", phrase.Count(len(deleted), "partition"), req.ControllerID, lists.Abbreviate(deleted))
	}
	if m.cfg.OnRoles != nil && len(roles) > 0 {
		m.cfg.OnRoles(roles)
	}
	if returned {
		m.requestLeaderAndISR()
	}
	return each
}

// mayStop compares the request's leader epoch with the replica's. A topic deletion does not raise
// the epoch and carries EpochDuringDelete. Request versions without the field carry EpochNotGiven.
func (m *Manager) mayStop(tp topicref.TopicPartition, r StopReplica) error {
	m.mu.RLock()
	p, known := m.mu.partitions[tp]
	m.mu.RUnlock()
	epoch, stopped := m.requests.unassigned[tp]
	switch {
	case p != nil:
		_, epoch = p.leaderHint()
	case known && !(r.Delete && m.mayDelete(tp)):
		return kerr.KafkaStorageError
	case known || !stopped:
		// The replica is not loaded, but its log may still be on disk, for example if the broker
		// was down meanwhile.
		return nil
	}
	if r.LeaderEpoch == EpochDuringDelete || r.LeaderEpoch == EpochNotGiven || r.LeaderEpoch >= epoch {
		return nil
	}
	m.stateChanges.WithField("partition", tp.String()).Warnf(
		"Ignoring StopReplica (delete: %t): its leader epoch %d is older than %d", r.Delete, r.LeaderEpoch, epoch)
	return kerr.FencedLeaderEpoch
}

// removeReplica stops a replica and calls do to dispose of its log.
func (m *Manager) removeReplica(tp topicref.TopicPartition, do func(topicref.TopicPartition) error) error {
	delete(m.requests.taken, tp)
	delete(m.requests.unassigned, tp)
	m.mu.Lock()
	p := m.mu.partitions[tp]
	if p != nil {
		m.dropLocked(tp)
		m.detachTrafficLocked(p)
	} else if m.mu.offline[tp].deletable() {
		m.dropLocked(tp)
	}
	m.mu.Unlock()
	if p != nil {
		p.forgetFuture()
		p.shutDown(kerr.NotLeaderForPartition)
	}
	m.cfg.LogEnds.Forget(tp.Topic, tp.Partition)
	return errors.Join(do(tp), m.logs.DeleteFuture(tp))
}

// markStray stops a replica and renames its log as stray. A future log is only a copy of it, and is
// deleted, unless it is all that is left.
func (m *Manager) markStray(tp topicref.TopicPartition) error {
	m.fetchers.Remove([]topicref.TopicPartition{tp})
	m.requests.strayLogs = append(m.requests.strayLogs, Role{TP: tp, Stopped: true, Deleted: true})
	if m.logs.Get(tp) == nil {
		return m.removeReplica(tp, m.logs.MarkFutureStray)
	}
	return m.removeReplica(tp, m.logs.MarkStray)
}

// notifyStrayLogs reports stray logs to OnRoles as deleted. It must run before new logs are
// created. Otherwise they would get the earlier topic's configs, and a coordinator would keep the
// state loaded from the earlier log.
func (m *Manager) notifyStrayLogs() {
	if m.cfg.OnRoles != nil && len(m.requests.strayLogs) > 0 {
		m.cfg.OnRoles(m.requests.strayLogs)
	}
	m.requests.strayLogs = nil
}

// markStrayLogs renames every log that a full LeaderAndIsr request does not assign to this broker:
// topics deleted or replicas reassigned while the broker was away (hazard H34).
func (m *Manager) markStrayLogs(req *LeaderAndISR) {
	named := make(map[topicref.TopicPartition]bool, len(req.Partitions))
	for i := range req.Partitions {
		o := &req.Partitions[i]
		if slices.Contains(o.Replicas, m.cfg.BrokerID) {
			named[topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = true
		}
	}
	// Future logs come first: once its current log is renamed, one would look as if it had none.
	for _, log := range slices.Concat(m.logs.AllFuture(), m.logs.All()) {
		tp := log.TP()
		if named[tp] {
			continue
		}
		if log.IsFuture() && m.logs.Get(tp) != nil {
			continue // a future log is handled together with its current log
		}
		m.cfg.Log.WithField("partition", tp.String()).Warn(
			"Renamed the log as stray: the controller's full LeaderAndIsr request does not assign it to this broker")
		m.awaitDelayed(tp)
		if err := m.markStray(tp); err != nil {
			m.cfg.Log.WithField("partition", tp.String()).WithError(err).Error("Cannot rename the stray log")
		}
	}
}
