package partition

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

// ApplyLeaderAndISR applies a LeaderAndIsr request. The result all rejects the whole request:
// STALE_CONTROLLER_EPOCH (hazard H25), or STALE_BROKER_EPOCH if the request was meant for an
// earlier registration of this broker (KIP-380, hazard H26). A newer broker epoch than the known
// one is accepted. The result each has the partitions' errors, in request order:
//
//   - STALE_CONTROLLER_EPOCH: the leader epoch is not newer than the known one
//   - UNKNOWN_TOPIC_OR_PARTITION: this broker is not among the replicas
//   - INCONSISTENT_TOPIC_ID: the local replica belongs to another topic of that name from the same
//     controller, or it may be the same topic under a new id
//   - KAFKA_STORAGE_ERROR: the log cannot be opened
//
// If a log belongs to an earlier topic of the same name that the current controller has not
// mentioned, it is renamed as stray rather than deleted, and a new log is created (KIP-516, hazard
// H36). A full request (type 2) names every replica of this broker, so all other logs are renamed
// as stray too (hazard H34).
//
// A role change that hangs may end after ApplyLeaderAndISR has returned: see delayed.go.
//
//lint:ignore ST1008 the top-level error precedes the partition errors, as in the response
func (m *Manager) ApplyLeaderAndISR(req LeaderAndISR) (all error, each []PartitionError) {
	m.requests.Lock()
	defer m.requests.Unlock()
	if err := m.checkEpochs(req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, "LeaderAndIsr"); err != nil {
		return err, nil
	}
	m.requests.handovers.needless = req.ReplacesDamagedLeaders
	if req.Type == RequestFull {
		m.markStrayLogs(&req)
	}
	req.Partitions = slices.Clone(req.Partitions) // copied because the entries are modified below
	for i := range req.Partitions {
		o := &req.Partitions[i]
		m.setMirrorRules(&req, o)
		if o.Leader == m.cfg.BrokerID && !slices.Contains(o.ISR, o.Leader) {
			// The leader is not in the ISR, so the state was edited by hand. Kafka accepts the
			// leadership anyway; add the leader to the ISR.
			o.ISR = append(slices.Clone(o.ISR), o.Leader)
		}
	}
	m.updateAndSaveDoubts(func(d *lossDoubts) { m.reviewDoubts(d, &req) })

	each = make([]PartitionError, len(req.Partitions))
	for i := range req.Partitions {
		o := &req.Partitions[i]
		each[i] = PartitionError{TP: topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}, TopicID: o.TopicID}
		if o.controllerComparesLogs && o.doubt != logreport.None {
			o.Leader = None
		}
		m.noteElectionResult(o)
		o.awaited = m.mustAwaitResult(o, each[i].TP)
	}
	m.changeRoles(req.Partitions, each, req.LiveLeaders)
	for i := range req.Partitions {
		if req.Partitions[i].awaited {
			m.awaitDelayed(each[i].TP)
		}
	}
	m.renewLimits(&req)
	if req.ComparesLogs {
		m.describeLogs(&req, each)
		m.reportDamage(each)
	}
	return nil, each
}

// changeRoles applies the partition states of a LeaderAndIsr request, and sets the errors in each.
func (m *Manager) changeRoles(states []LeaderAndISRPartition, each []PartitionError, liveLeaders map[int32]Endpoint) {
	brokers := m.aliveBrokers()
	endpoint := func(id int32) (Endpoint, bool) {
		if b, ok := brokers[id]; ok {
			return b.Endpoint, true
		}
		e, ok := liveLeaders[id]
		return e, ok
	}
	var leaders, followers []transition
	var renamed []FetchFrom
	for i := range states {
		o := &states[i]
		m.requests.progress.Add(1)
		if d := m.requests.delayed[each[i].TP]; d != nil {
			state, out := []LeaderAndISRPartition{*o}, each[i:i+1]
			if !o.awaited {
				out = slices.Clone(out) // the response is sent meanwhile
			}
			d.later = append(d.later, func() { m.changeRoles(state, out, liveLeaders) })
			d.p.stopLeadingEarly(o)
			continue
		}
		p, err := m.replicaForTransition(o, each[i].TP)
		if p == nil {
			each[i].Err = err
			if err == nil {
				renamed = append(renamed, m.refetchWithID(o, each[i].TP, endpoint)...)
			}
			continue
		}
		if o.Leader == m.cfg.BrokerID {
			leaders = append(leaders, transition{p: p, request: o, out: &each[i]})
		} else {
			leader, alive := endpoint(o.Leader)
			leader.ID = o.Leader
			followers = append(followers, transition{
				p: p, request: o, out: &each[i], leader: leader, leaderNotAlive: !alive, resigns: p.mustResignForElection(o),
			})
		}
	}
	m.notifyStrayLogs()
	leaders = m.makeLeaders(leaders)
	followers = m.makeFollowers(followers)
	if len(renamed) > 0 {
		m.fetchers.Add(renamed)
	}
	m.announceRoles(leaders, followers)
}

// checkEpochs rejects a controller request with a stale broker epoch or controller epoch.
func (m *Manager) checkEpochs(controller, controllerEpoch int32, brokerEpoch int64, what string) error {
	if own := m.brokerEpoch.Load(); brokerEpoch >= 0 && brokerEpoch < own {
		m.cfg.Log.Warnf("Ignoring %s from controller %d: it is for broker epoch %d, and the current one is %d", what, controller, brokerEpoch, own)
		return kerr.StaleBrokerEpoch
	}
	if controllerEpoch < m.requests.controllerEpoch {
		m.cfg.Log.Warnf(
			"Ignoring %s from controller %d: its controller epoch %d is older than %d",
			what, controller, controllerEpoch, m.requests.controllerEpoch)
		return kerr.StaleControllerEpoch
	}
	m.requests.controllerEpoch = controllerEpoch
	return nil
}

// ControllerSeen records the controller epoch of an UpdateMetadata request, and rejects an older
// one with STALE_CONTROLLER_EPOCH. All controller requests share this epoch. A new controller sends
// UpdateMetadata first, which fences the previous controller's requests (hazard H25).
func (m *Manager) ControllerSeen(controllerEpoch int32) error {
	m.requests.Lock()
	defer m.requests.Unlock()
	if controllerEpoch < m.requests.controllerEpoch {
		return kerr.StaleControllerEpoch
	}
	m.requests.controllerEpoch = controllerEpoch
	return nil
}

// replicaForTransition finds or creates the replica for one partition of a LeaderAndIsr request. It
// returns nil and the partition's result if there is nothing more to do.
func (m *Manager) replicaForTransition(o *LeaderAndISRPartition, tp topicref.TopicPartition) (*Partition, error) {
	m.mu.RLock()
	p, known := m.mu.partitions[tp]
	m.mu.RUnlock()
	back := known && p == nil && !m.isOvertaken(o, tp) && m.tryClearOffline(o, tp)
	if known && p == nil && !back {
		return nil, kerr.KafkaStorageError
	}
	if !slices.Contains(o.Replicas, m.cfg.BrokerID) {
		m.stateChanges.WithField("partition", tp.String()).Warnf(
			"Ignoring LeaderAndIsr: this broker is not among the assigned replicas %s", lists.Join(o.Replicas))
		return nil, kerr.UnknownTopicOrPartition
	}

	if log := m.logs.Get(tp); log != nil && log.Err() == nil {
		if err := log.RestoreTopicID(o.TopicID); err != nil {
			return nil, err
		}
	}
	if log := m.logs.Get(tp); log != nil && !o.TopicID.IsZero() && !log.TopicID().IsZero() && log.TopicID() != o.TopicID {
		if !o.IsNew && (p != nil && p.controllerEpoch() == m.requests.controllerEpoch || o.reliesOnLog(m.cfg.BrokerID, log)) {
			m.cfg.Log.WithField("partition", tp.String()).Errorf(
				"Topic id %s in the log does not match %s in the LeaderAndIsr request, so the replica in %s serves no requests. "+
					"Its records are kept; run 'barnabas doctor' for the remedy",
				log.TopicID(), o.TopicID, log.Dir())
			return nil, &extension.TopicIDMismatch{Topic: tp.Topic, Partition: tp.Partition, Dir: log.Dir(),
				InLog: log.TopicID().String(), InZooKeeper: o.TopicID.String()}
		}
		m.cfg.Log.WithField("partition", tp.String()).Warnf(
			"Renaming the log as stray: it belongs to an earlier topic of the same name (topic id %s, current id %s). "+
				"Its records are kept; see 'barnabas unreferenced list'",
			log.TopicID(), o.TopicID)
		if err := m.markStray(tp); err != nil {
			return nil, err
		}
		p = nil
	}

	if p == nil && !back && m.controllerMissedCrash(o, tp) {
		if len(o.ISR) > 1 && m.isOnlyLiveBrokerOf(o.ISR) {
			// The controller is about to remove the dead ISR members, in a new leader epoch. Do not
			// return KAFKA_STORAGE_ERROR: Apache Kafka's controller would then elect no leader.
			return nil, kerr.StaleControllerEpoch
		}
		m.cfg.Log.WithField("partition", tp.String()).Warnf(
			"Not resuming leadership in leader epoch %d: this broker crashed as the leader, and may have lost "+
				"records of that epoch", o.LeaderEpoch)
		m.mu.Lock()
		m.setLocked(tp, nil)
		m.mu.offline[tp] = offlineReplica{recovered: true, endOffset: None}
		m.mu.Unlock()
		return nil, kerr.KafkaStorageError
	}
	if p == nil {
		m.mu.Lock()
		p = newPartition(m, tp)
		p.state.brokers = m.aliveBrokers()
		m.setLocked(tp, p)
		m.mu.Unlock()
		p.backOnline = back
		return p, nil
	}
	_, epoch := p.leaderHint()
	if o.LeaderEpoch > epoch {
		return p, nil
	}
	if m.requests.taken[tp] == (takenRole{o.TopicID, epoch}) {
		p.dropRemovedReplicas(o)
	}
	// While inter.broker.protocol.version is raised past 2.8, controllers start and stop using
	// topic ids without a leader election.
	if log := p.Log(); log != nil && o.LeaderEpoch == epoch {
		switch {
		case log.TopicID().IsZero() && !o.TopicID.IsZero():
			return nil, log.SetTopicID(o.TopicID)
		case !log.TopicID().IsZero() && o.TopicID.IsZero() && o.Leader != m.cfg.BrokerID:
			return nil, nil
		}
	}
	return nil, kerr.StaleControllerEpoch
}

// reliesOnLog reports whether the request may rely on a log's records even though the log has a
// different topic id. Tools from before Kafka 2.8 drop the id when they rewrite a topic's znode,
// and the next controller generates a new one. If every replica then set its log aside as stray,
// the partition would lose all its records.
func (o *LeaderAndISRPartition) reliesOnLog(id int32, log *commitlog.Log) bool {
	latest, _ := log.LatestEpoch()
	return slices.Contains(o.ISR, id) && log.EndOffset() > 0 && o.LeaderEpoch >= latest
}

// isOnlyLiveBrokerOf reports whether this broker is the only live one among ids.
func (m *Manager) isOnlyLiveBrokerOf(ids []int32) bool {
	brokers := m.aliveBrokers()
	return !slices.ContainsFunc(ids, func(id int32) bool {
		_, alive := brokers[id]
		return alive != (id == m.cfg.BrokerID)
	})
}

// refetchWithID returns the fetcher update for a partition whose topic gained or lost its id.
func (m *Manager) refetchWithID(o *LeaderAndISRPartition, tp topicref.TopicPartition, endpoint func(int32) (Endpoint, bool)) []FetchFrom {
	leader, alive := endpoint(o.Leader)
	p := m.lookup(tp)
	if p == nil || !alive || o.Leader == m.cfg.BrokerID || m.requests.closed {
		return nil
	}
	leader.ID = o.Leader
	return []FetchFrom{{Partition: p, TopicID: o.TopicID, Leader: leader, LeaderEpoch: o.LeaderEpoch}}
}

func (p *Partition) controllerEpoch() int32 {
	p.role.RLock()
	defer p.role.RUnlock()
	return p.state.controllerEpoch
}
