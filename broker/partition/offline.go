package partition

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
)

// Offline replicas (KIP-112, hazard H45) and how they come back online (hazard H46).
//
// An offline replica stays in Manager.mu.partitions as nil, so that clients and the controller get
// KAFKA_STORAGE_ERROR. Of log directories, only one that was full can come back. The broker then asks
// the controller for a LeaderAndIsr request, which recreates the replica as after a restart.
//
// The log may be shorter by then, if an operator freed disk space by hand, while a controller that
// missed the failure still lists the replica as leader or ISR member. A leader that continued in
// the same epoch could reuse an offset, and an ISR member could be elected without committed
// records. So such a request is rejected, unless the replica is to follow and its log is complete.
// The rejection makes the controller remove the replica from leadership and ISR and send
// StopReplica, after which the broker asks again.
//
// That StopReplica can arrive after a LeaderAndIsr request has brought the replica back, with the
// same leader epoch. The controller would then believe that a stopped replica is following. So the
// replica goes offline once more, and the broker asks for another LeaderAndIsr request.

const repeatRequestAfter = 5 * time.Second

// offlineReplica is the state of an offline replica.
type offlineReplica struct {
	recovered bool  // the log is available again
	endOffset int64 // log end offset when it went offline; None: not known

	leavesISR bool // it comes back only outside the ISR, or as its last member; see full_disk.go

	tiered bool // the topic has remote storage enabled; see tiered.go

	damaged bool // its role change could not read the log; see offline_damage.go

	incomplete   bool  // the replica may lack committed records; see refuseIncompleteLog
	refusedEpoch int32 // the leader epoch in which it refused its role
}

func (o offlineReplica) deletable() bool { return o.recovered || o.incomplete || o.tiered || o.damaged }

// dirEvent is a log directory that failed or came back.
type dirEvent struct {
	dir       string
	recovered bool
}

// LogDirFailed takes every replica in a failed log directory offline: KAFKA_STORAGE_ERROR from now
// on, for clients and for the controller (KIP-112, hazard H45). It returns at once and may be
// called from inside an append: the work is done by the Manager's goroutine.
func (m *Manager) LogDirFailed(dir string) { m.queueDirEvent(dirEvent{dir: dir}) }

// LogDirReturned brings a directory's replicas back online after commitlog.Manager.Reopen has
// reopened their logs. It returns at once; Config.OnReturn is called when replicas wait for a
// LeaderAndIsr request.
func (m *Manager) LogDirReturned(dir string) { m.queueDirEvent(dirEvent{dir, true}) }

func (m *Manager) queueDirEvent(e dirEvent) {
	m.dirs.Lock()
	m.dirs.events = append(m.dirs.events, e)
	m.dirs.Unlock()
	wait.Signal(m.dirs.wake)
}

// handleDirEvents handles the events that LogDirFailed and LogDirReturned have queued.
func (m *Manager) handleDirEvents() {
	m.dirs.Lock()
	events := m.dirs.events
	m.dirs.events = nil
	m.dirs.Unlock()
	for _, e := range events {
		if e.recovered {
			m.onlineDir(e.dir)
		} else {
			m.offlineDir(e.dir)
		}
	}
}

func (m *Manager) offlineDir(dir string) {
	var gone []*Partition
	for _, p := range m.All() {
		if log := p.Log(); log != nil && log.ParentDir() == dir {
			gone = append(gone, p)
		} else if future := p.futureLog(); future != nil && future.ParentDir() == dir {
			p.forgetFuture()
			m.logs.ForgetFuture(future)
		}
	}
	m.takeOffline(gone)
	m.cfg.Log.WithField("dir", dir).Errorf("Log directory failed; replicas offline: %d", len(gone))
	m.notifyOffline(gone)
}

// notifyOffline reports offline replicas to OnRoles as stopped: a coordinator of such a partition
// could not write to it.
func (m *Manager) notifyOffline(gone []*Partition) {
	if m.cfg.OnRoles == nil || len(gone) == 0 {
		return
	}
	roles := make([]Role, len(gone))
	for i, p := range gone {
		_, epoch := p.leaderHint()
		roles[i] = Role{TP: p.tp, LeaderEpoch: epoch, Stopped: true}
	}
	m.requests.Lock() // wait for a controller request in progress, so that it calls OnRoles first
	defer m.requests.Unlock()
	m.cfg.OnRoles(roles)
}

// onlineDir marks the replicas of a recovered log directory as ready to be recreated. Once no
// directory is offline, it also marks the replicas that have no log.
func (m *Manager) onlineDir(dir string) {
	all := m.logs.OfflineDir() == ""
	back := 0
	m.mu.Lock()
	for tp, o := range m.mu.offline {
		log := m.logs.Get(tp)
		if log == nil && all || log != nil && log.ParentDir() == dir {
			m.mu.offline[tp] = offlineReplica{recovered: true, endOffset: o.endOffset}
			back++
		}
	}
	m.mu.Unlock()
	m.resumeMovesTo(dir)
	m.cfg.Log.WithField("dir", dir).Warnf("Log directory is online again; replicas back online: %d", back)
	if back > 0 {
		m.requestLeaderAndISR()
	}
}

// tryClearOffline reports whether a LeaderAndIsr request may bring an offline replica back. If so,
// it clears the offline state.
func (m *Manager) tryClearOffline(o *LeaderAndISRPartition, tp topicref.TopicPartition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.mu.offline[tp]
	// A leaderless replica may come back if the controller compares logs: the response reports any
	// records that it may lack.
	reports := o.controllerComparesLogs && o.Leader == None && (known.recovered || known.incomplete)
	if !reports && (!known.recovered || o.assumesCompleteLog(m.cfg.BrokerID) && (o.Leader == m.cfg.BrokerID || known.leavesISR || !known.hasAllRecords(m.logs.Get(tp)))) {
		return false
	}
	m.dropLocked(tp)
	return true
}

// hasAllRecords reports whether the log is as long as when the replica went offline.
func (o offlineReplica) hasAllRecords(log *commitlog.Log) bool {
	return log != nil && o.endOffset != None && log.EndOffset() >= o.endOffset
}

// mayReturnWithLoss reports whether a replica is about to come back online and may have lost
// records.
func (m *Manager) mayReturnWithLoss(tp topicref.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	known := m.mu.offline[tp]
	return known.recovered && !known.hasAllRecords(m.logs.Get(tp))
}

// lostLogWhileOffline reports whether a replica without a log had records when it went offline, and
// its log directory is back: an operator has removed the log to free space.
func (m *Manager) lostLogWhileOffline(tp topicref.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	known := m.mu.offline[tp]
	return known.recovered && known.endOffset > 0
}

// controllerMissedCrash reports whether a LeaderAndIsr request makes this broker the leader in an
// epoch that it led before a crash. That happens when the controller missed the restart, for
// example because it was elected meanwhile. The log may now lack acknowledged records that other
// ISR members have (hazard H20), or uncommitted ones that they would keep beside new records of the
// same epoch. So the replica stays offline until it is told to follow, or is elected again. A new
// partition is exempt: it was recreated over this log, and its ISR lists the live brokers, not those
// that have the records.
func (m *Manager) controllerMissedCrash(o *LeaderAndISRPartition, tp topicref.TopicPartition) bool {
	log := m.logs.Get(tp)
	if log == nil || o.IsNew || o.Leader != m.cfg.BrokerID {
		return false
	}
	latest, known := log.LatestEpoch()
	return o.mayResume || len(o.ISR) > 1 && log.Recovery().Ran && known && o.LeaderEpoch <= latest
}

// assumesCompleteLog reports whether the request assumes that a replica still has all its records.
// The last ISR member of a leaderless partition is exempt: it leads only after an election, in a
// new epoch.
func (o *LeaderAndISRPartition) assumesCompleteLog(id int32) bool {
	last := o.Leader < 0 && len(o.ISR) == 1
	return o.Leader == id || slices.Contains(o.ISR, id) && !last
}

// mayDelete reports whether an offline replica's log directory works, so that its log can be
// deleted.
func (m *Manager) mayDelete(tp topicref.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.offline[tp].deletable()
}

// awaitsLeaderAndISR reports whether an offline replica's log directory has recovered, so that the
// next LeaderAndIsr request brings the replica online.
func (m *Manager) awaitsLeaderAndISR(tp topicref.TopicPartition) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.offline[tp].recovered
}

// isStaleStop reports whether a StopReplica request may be older than the LeaderAndIsr request that
// brought the replica back online. A StopReplica that is not stale either has a later leader epoch,
// or is followed by a deletion, which also works on an offline replica. EpochDuringDelete promises
// no deletion: that may wait for a reassignment, which waits for this replica.
func (p *Partition) isStaleStop(epoch int32) bool {
	_, now := p.leaderHint()
	return p.backOnline && (epoch == now || epoch == EpochNotGiven || epoch == EpochDuringDelete)
}

// offlineUntilLeaderAndISR takes a recovered replica offline until the next LeaderAndIsr request.
func (m *Manager) offlineUntilLeaderAndISR(p *Partition) {
	m.cfg.Log.WithField("partition", p.tp.String()).Warn(
		"A stale StopReplica request stopped a replica that was back online; asking the controller for its " +
			"current state")
	m.takeOffline([]*Partition{p})
	m.mu.Lock()
	m.mu.offline[p.tp] = offlineReplica{recovered: true, endOffset: m.mu.offline[p.tp].endOffset}
	m.mu.Unlock()
}

func (m *Manager) requestLeaderAndISR() {
	if m.cfg.OnReturn != nil {
		again := m.cfg.Now().Add(repeatRequestAfter)
		m.repeatRequestAt.Store(&again)
		m.cfg.OnReturn()
	}
}

// repeatRequest asks for LeaderAndIsr a second time if a replica still waits for it. At the first
// time, Kafka's controller leaves out the replicas that a reassignment is adding.
func (m *Manager) repeatRequest() {
	at := m.repeatRequestAt.Load()
	if at == nil || m.cfg.Now().Before(*at) || !m.repeatRequestAt.CompareAndSwap(at, nil) {
		return
	}
	waiting := false
	m.mu.RLock()
	for _, o := range m.mu.offline {
		waiting = waiting || o.recovered
	}
	m.mu.RUnlock()
	if waiting {
		m.cfg.OnReturn()
	}
}

// resumeMovesTo resumes the moves of online replicas into a log directory that has come back.
func (m *Manager) resumeMovesTo(dir string) {
	var moving []*Partition
	for _, p := range m.All() {
		p.role.Lock()
		if p.role.dead == nil && p.role.log != nil {
			p.resumeMoveLocked()
		}
		if p.role.future != nil && p.role.future.ParentDir() == dir {
			moving = append(moving, p)
		}
		p.role.Unlock()
	}
	if len(moving) > 0 {
		m.cfg.Movers.Start(moving)
	}
}

// failInvariant takes a replica offline because an invariant is violated. Continuing could lose
// records or make replicas diverge; a restart reads the log again.
func (m *Manager) failInvariant(p *Partition, err error) {
	if p.broken.Swap(true) {
		return
	}
	m.cfg.Log.WithField("partition", p.tp.String()).WithError(err).Error("Internal error (invariant broken): the replica is offline until the broker restarts")
	m.markOffline(p)
	p.shutDown(kerr.KafkaStorageError)
	m.cfg.Movers.Stop([]topicref.TopicPartition{p.tp})
}

// markOffline keeps a nil entry for the partition, so that requests get KAFKA_STORAGE_ERROR.
func (m *Manager) markOffline(p *Partition) {
	held := int64(None)
	if log := p.Log(); log != nil {
		held = log.EndOffset()
	}
	m.mu.Lock()
	if m.mu.partitions[p.tp] == p {
		m.setLocked(p.tp, nil)
		m.detachTrafficLocked(p)
		m.mu.offline[p.tp] = offlineReplica{endOffset: held}
	}
	m.mu.Unlock()
}

func (m *Manager) takeOffline(gone []*Partition) {
	tps := make([]topicref.TopicPartition, len(gone))
	for i, p := range gone {
		tps[i] = p.tp
		m.markOffline(p)
		p.shutDown(kerr.KafkaStorageError)
	}
	m.fetchers.Remove(tps)
	m.cfg.Movers.Stop(tps)
}
