package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
	"barnabas/internal/extension/logreport"
)

// transition is the role change of one partition in a LeaderAndIsr request.
type transition struct {
	p              *Partition
	request        *LeaderAndISRPartition
	out            *PartitionError
	leader         Endpoint // the leader to follow
	leaderNotAlive bool     // the role does not change, because the leader to follow is not alive
	step           *step    // changes the role
}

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
	if req.Type == RequestFull {
		m.markStrayLogs(&req)
	}
	req.Partitions = slices.Clone(req.Partitions) // copied because the entries are modified below
	for i := range req.Partitions {
		if o := &req.Partitions[i]; o.Leader == m.cfg.BrokerID && !slices.Contains(o.ISR, o.Leader) {
			// The leader is not in the ISR, so the state was edited by hand. Kafka accepts the
			// leadership anyway; add the leader to the ISR.
			o.ISR = append(slices.Clone(o.ISR), o.Leader)
		}
	}
	m.updateAndSaveDoubts(func(d *lossDoubts) { m.reviewDoubts(d, &req) })

	each = make([]PartitionError, len(req.Partitions))
	for i := range req.Partitions {
		o := &req.Partitions[i]
		each[i] = PartitionError{TP: commitlog.TopicPartition{Topic: o.Topic, Partition: o.Partition}, TopicID: o.TopicID}
		if o.controllerComparesLogs && o.doubt != logreport.None {
			o.Leader = None
		}
		o.awaited = m.mustAwaitResult(o, each[i].TP)
	}
	m.changeRoles(req.Partitions, each, req.LiveLeaders)
	for i := range req.Partitions {
		if req.Partitions[i].awaited {
			m.awaitDelayed(each[i].TP)
		}
	}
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
			followers = append(followers, transition{p: p, request: o, out: &each[i], leader: leader, leaderNotAlive: !alive})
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

// announceRoles tells the movers, the log, the doubts and OnRoles of completed role changes.
func (m *Manager) announceRoles(leaders, followers []transition) {
	m.resumeMoves(leaders)
	m.resumeMoves(followers)
	m.reportRoles(leaders, followers)
	m.updateAndSaveDoubts(func(d *lossDoubts) { d.dropAccepted(slices.Concat(leaders, followers)) })
	m.notifyRoles(leaders, followers)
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
func (m *Manager) replicaForTransition(o *LeaderAndISRPartition, tp commitlog.TopicPartition) (*Partition, error) {
	m.mu.RLock()
	p, known := m.mu.partitions[tp]
	m.mu.RUnlock()
	back := known && p == nil && !m.isOvertaken(o, tp) && m.tryClearOffline(o, tp)
	if known && p == nil && !back {
		return nil, kerr.KafkaStorageError
	}
	if !slices.Contains(o.Replicas, m.cfg.BrokerID) {
		m.stateChanges.WithField("partition", tp.String()).Warnf(
			"Ignoring LeaderAndIsr: this broker is not among the assigned replicas %s", joinIDs(o.Replicas))
		return nil, kerr.UnknownTopicOrPartition
	}

	if log := m.logs.Get(tp); log != nil && log.Err() == nil {
		if err := log.RestoreTopicID(o.TopicID); err != nil {
			return nil, err
		}
		if !o.IsNew {
			log.DoubtEpochsAbove(o.LeaderEpoch)
		}
	}
	if log := m.logs.Get(tp); log != nil && !o.TopicID.IsZero() && !log.TopicID().IsZero() && log.TopicID() != o.TopicID {
		if !o.IsNew && (p != nil && p.controllerEpoch() == m.requests.controllerEpoch || o.reliesOnLog(m.cfg.BrokerID, log)) {
			m.cfg.Log.WithField("partition", tp.String()).Errorf(
				"Topic id %s in the log does not match %s in the LeaderAndIsr request. Stop the broker, then remove "+
					"partition.metadata from %s if it is the same topic, or else the whole directory",
				log.TopicID(), o.TopicID, log.Dir())
			return nil, kerr.InconsistentTopicID
		}
		m.cfg.Log.WithField("partition", tp.String()).Warnf(
			"Renaming the log as stray: it belongs to a deleted topic of the same name (topic id %s, current id %s)",
			log.TopicID(), o.TopicID)
		if err := m.markStray(tp); err != nil {
			return nil, err
		}
		p = nil
	}

	if p == nil && !back && m.controllerMissedCrash(o, tp) {
		if m.isOnlyLiveBrokerOf(o.ISR) {
			// The controller is about to remove the dead ISR members, in a new leader epoch. Do not
			// return KAFKA_STORAGE_ERROR: Apache Kafka's controller would then elect no leader.
			return nil, kerr.StaleControllerEpoch
		}
		m.cfg.Log.WithField("partition", tp.String()).Warnf(
			"Not resuming leadership in leader epoch %d: this broker crashed as the leader, and other replicas are in "+
				"the ISR", o.LeaderEpoch)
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
func (m *Manager) refetchWithID(o *LeaderAndISRPartition, tp commitlog.TopicPartition, endpoint func(int32) (Endpoint, bool)) []FetchFrom {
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

// runTransitions runs do for each transition, several at a time. It returns the transitions for
// which do has returned, and delays the others.
func (m *Manager) runTransitions(ts []transition, do func(*transition) error) (done []transition) {
	steps := make([]*step, 0, len(ts))
	for i := range ts {
		t := &ts[i]
		t.step = &step{run: func() error { return do(t) }}
		if m.driven == nil || !m.driven.hangs(t.p.tp) {
			steps = append(steps, t.step)
		}
	}
	m.runSteps(steps, maxConcurrentTransitions)
	var hung []transition
	for _, t := range ts {
		if t.step.done.Load() {
			done = append(done, t)
		} else {
			hung = append(hung, t)
		}
	}
	m.delay(hung)
	return done
}

// recordErrors records how role changes ended, and takes replicas with a storage error offline.
func (m *Manager) recordErrors(ts []transition) {
	for _, t := range ts {
		err := t.step.err
		t.out.Err = err
		if errors.Is(err, kerr.KafkaStorageError) {
			m.cfg.Log.WithField("partition", t.p.tp.String()).WithError(err).Error("The replica is offline")
			m.takeOffline([]*Partition{t.p})
			m.markTiered(t.p.tp, err)
			if errors.Is(err, errIncompleteLog) {
				m.markIncomplete(t.p.tp, t.request.LeaderEpoch)
			}
		}
	}
}

// makeLeaders stops the fetchers of the given replicas and makes them leaders. It returns the
// transitions that are not delayed.
func (m *Manager) makeLeaders(ts []transition) []transition {
	if len(ts) == 0 {
		return nil
	}
	m.fetchers.Remove(topicPartitions(ts))
	ts = m.runTransitions(ts, func(t *transition) error { return t.p.becomeLeader(t.request) })
	m.startLeading(ts)
	return ts
}

func (m *Manager) startLeading(ts []transition) {
	if len(ts) == 0 {
		return
	}
	m.recordErrors(ts)
	m.newEpochs.begin(m.cfg.Now(), ts)
	m.wakeAll(replicasOf(ts))
}

// makeFollowers changes the roles first, so that clients can no longer append, and then starts
// fetching. A partition whose leader is not alive keeps its state; only its log is created, so that
// its high watermark stays in the checkpoint (KAFKA-1647). It returns the transitions that are not
// delayed.
func (m *Manager) makeFollowers(ts []transition) []transition {
	ts = m.runTransitions(ts, func(t *transition) error {
		if t.leaderNotAlive {
			return t.p.makeLog(t.request)
		}
		if err := t.p.becomeFollower(t.request); err != nil {
			return err
		}
		// FollowerState flushes the log if needed. Calling it here flushes several logs at a time;
		// the fetchers would flush them one by one.
		_, err := t.p.FollowerState(t.request.LeaderEpoch)
		return err
	})
	m.startFollowing(ts)
	return ts
}

// startFollowing stops the old fetchers, wakes the waiting requests and starts fetching.
func (m *Manager) startFollowing(ts []transition) {
	if len(ts) == 0 {
		return
	}
	m.recordErrors(ts)
	m.logWithoutLiveLeader(ts)
	follow := slices.DeleteFunc(slices.Clone(ts), func(t transition) bool {
		return t.out.Err != nil || t.leaderNotAlive
	})
	m.fetchers.Remove(topicPartitions(follow))
	m.wakeAll(replicasOf(follow))
	from := make([]FetchFrom, 0, len(follow))
	for _, t := range follow {
		if !m.stopping.Load() || slices.Contains(t.request.ISR, m.cfg.BrokerID) {
			from = append(from, FetchFrom{Partition: t.p, TopicID: t.request.TopicID, Leader: t.leader, LeaderEpoch: t.request.LeaderEpoch})
		}
	}
	if !m.requests.closed {
		m.fetchers.Add(from)
	}
}

// wakeAll wakes the waiting requests of some replicas. A fetch that completes reads from the disk.
func (m *Manager) wakeAll(ps []*Partition) { m.forEach(ps, (*Partition).wakeAll) }

func replicasOf(ts []transition) []*Partition {
	ps := make([]*Partition, len(ts))
	for i, t := range ts {
		ps[i] = t.p
	}
	return ps
}

func topicPartitions(ts []transition) []commitlog.TopicPartition {
	tps := make([]commitlog.TopicPartition, len(ts))
	for i, t := range ts {
		tps[i] = t.p.tp
	}
	return tps
}

func (m *Manager) notifyRoles(leaders, followers []transition) {
	if m.cfg.OnRoles == nil {
		return
	}
	var roles []Role
	for _, t := range slices.Concat(leaders, followers) {
		if t.out.Err == nil && !t.leaderNotAlive {
			roles = append(roles, Role{TP: t.p.tp, Leader: t.request.Leader == m.cfg.BrokerID, LeaderEpoch: t.request.LeaderEpoch})
		}
	}
	if len(roles) > 0 {
		m.cfg.OnRoles(roles)
	}
}

// becomeLeader takes leadership in the request's epoch.
func (p *Partition) becomeLeader(o *LeaderAndISRPartition) error {
	p.io.Lock()
	s, err := p.becomeLeaderLocked(o)
	p.io.Unlock()
	if err != nil {
		return err
	}
	p.performActions(s)
	return nil
}

func (p *Partition) becomeLeaderLocked(o *LeaderAndISRPartition) (actions, error) {
	if err := p.makeLogLocked(o); err != nil {
		return actions{}, err
	}
	log := p.role.log
	if err := p.m.refuseIncompleteLog(log, o); err != nil {
		return actions{}, err
	}
	end := log.EndPosition()
	if err := log.AssignEpochStart(o.LeaderEpoch, end.Offset); err != nil {
		return actions{}, fmt.Errorf("record the start offset of leader epoch %d: %w", o.LeaderEpoch, err)
	}
	log.HighWatermarkPosition() // may read the log, and then keeps the result for the call below
	now := p.m.cfg.Now()
	p.role.Lock()
	defer p.role.Unlock()
	p.state.Lock()
	defer p.state.Unlock()
	wasAlone := p.state.isOnlyISRMember() && o.LeaderEpoch == p.state.leaderEpoch+1
	if p.state.role != roleLeader && o.LeaderEpoch > 0 && p.m.hasFollowed.Load() {
		p.leaderSince.Store(&now)
	}
	p.state.lead(now, o, end, log.HighWatermarkPosition(), log.RecoveryPoint())
	p.leadership.Store(int64(o.LeaderEpoch) + 1)
	p.state.flushRecorded = o.flushRecorded
	p.noteISRLocked(wasAlone)
	p.reportChange()
	s := actions{highWatermark: p.state.maybeRaiseHighWatermark(now, end, log.Config().MinInsync)}
	p.applyStep(log, &s)
	p.m.stateChanges.WithField("partition", p.tp.String()).Debugf(
		"Leader in leader epoch %d from offset %d, partition epoch %d, high watermark %d, ISR %s, replicas %s",
		o.LeaderEpoch, end.Offset, o.PartitionEpoch, p.state.hw.Offset, joinIDs(o.ISR), joinIDs(o.Replicas))
	return s, nil
}

// becomeFollower makes the replica follow the request's leader.
func (p *Partition) becomeFollower(o *LeaderAndISRPartition) error {
	p.io.Lock()
	defer p.io.Unlock()
	p.leaderSince.Store(nil)
	p.m.hasFollowed.Store(true)
	if err := p.makeLogLocked(o); err != nil {
		return err
	}
	if err := p.m.refuseIncompleteLog(p.role.log, o); err != nil {
		return err
	}
	p.role.Lock()
	if p.state.role == roleLeader {
		p.role.term++
	}
	p.role.keepsTruncated = o.topicHasLosses
	p.state.Lock()
	p.state.follow(o)
	p.leadership.Store(0)
	p.reportChange()
	p.state.Unlock()
	p.role.Unlock()
	p.m.stateChanges.WithField("partition", p.tp.String()).Debugf("Follower of broker %d in leader epoch %d, log end offset %d, high watermark %d",
		o.Leader, o.LeaderEpoch, p.role.log.EndOffset(), p.role.log.HighWatermark())
	return nil
}

func (p *Partition) makeLog(o *LeaderAndISRPartition) error {
	p.io.Lock()
	defer p.io.Unlock()
	return p.makeLogLocked(o)
}

// makeLogLocked opens or creates the partition's log. While a log directory is offline only a
// partition that is known to be new gets a new log: an older partition's log may be in the offline
// directory (hazard H45). The caller holds io for writing.
func (p *Partition) makeLogLocked(o *LeaderAndISRPartition) error {
	if p.role.dead != nil {
		return p.role.dead
	}
	m := p.m
	if p.role.log == nil {
		if m.logs.Get(p.tp) == nil && !o.IsNew {
			if dir := m.logs.OfflineDir(); dir != "" {
				return fmt.Errorf("log directory %s is offline and may hold the log: %w", dir, kerr.KafkaStorageError)
			}
		}
		if m.cfg.BeforeLog != nil {
			m.cfg.BeforeLog(p.tp.Topic, o.TopicID)
		}
		if m.refusesTiered(p.tp) {
			return errTiered
		}
		log, err := m.logs.GetOrCreate(p.tp, o.TopicID, false)
		if err != nil {
			return fmt.Errorf("open log: %w", err)
		}
		log.OnStartMoved(p.reportChange)
		p.role.Lock()
		p.role.log, p.role.logEnd = log, m.cfg.LogEnds.Track(p.tp.Topic, p.tp.Partition, log.EndOffset())
		p.resumeMoveLocked()
		p.role.Unlock()
	}
	if err := p.role.log.Err(); err != nil {
		return err
	}
	m.clearLossOutsideISR(p.role.log, o)
	if !o.TopicID.IsZero() && p.role.log.TopicID().IsZero() {
		return p.role.log.SetTopicID(o.TopicID)
	}
	return nil
}
