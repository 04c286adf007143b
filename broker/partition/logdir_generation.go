package partition

// A log directory restored from an older copy agrees with its own checkpoints, so only state kept
// elsewhere can reveal that it is outdated. The broker therefore keeps a counter, the generation,
// and stores it in each log directory and then in ZooKeeper. At startup it suspects a directory
// whose generation is behind ZooKeeper's.
//
// A generation begins at each start, at each clean shutdown, and when a leader becomes the last
// member of its ISR. Until a leader is the last member, other ISR members can confirm its log. From
// then on its checkpoints cover all records that the other replicas have.

import (
	"maps"
	"slices"
	"sync"

	"github.com/sirupsen/logrus"

	"barnabas/broker/commitlog"
	"barnabas/internal/extension/logreport"
)

// doubtState holds the Manager's log directory generation and doubts.
type doubtState struct {
	// saving is held while the state is stored. A LeaderAndIsr request that changes no doubt does
	// not take it, and so is not blocked by a stalled disk.
	saving sync.Mutex

	mu               sync.Mutex // locked after saving
	logDirGeneration int64
	doubts           lossDoubts

	onlyISRMember struct {
		sync.Mutex
		since map[*Partition]bool // leaders that became the last ISR member in this generation
	}
}

// SaveDoubts stores which replicas may lack committed records, judging by the log directories as
// they were opened. The next checkpoint or a failed start would erase that evidence.
func SaveDoubts(logs *commitlog.Manager, recorded Recorded, log *logrus.Entry) {
	dirs := logs.DirsAtStart()
	for _, dir := range dirs {
		var missing []string
		for _, tp := range dir.Missing {
			if logs.Get(tp) == nil {
				missing = append(missing, tp.String())
			}
		}
		if len(missing) > 0 {
			log.WithField("dir", dir.Path).Warnf("The checkpoints list %s without a directory: %s", countPartitions(len(missing)), abbreviateList(missing))
		}
	}
	d, generation := checkDirs(logs, dirs, recorded, log)
	logs.SaveReplicaState(d.toReplicaState(generation))
}

// LoadDoubts loads which replicas may lack committed records. Call it after SaveDoubts, once no
// other process is registered as this broker, since such a process could have begun further
// generations. Then call NextGeneration, and then register the broker.
func (m *Manager) LoadDoubts(recorded Recorded) {
	v := &m.doubtState
	v.mu.Lock()
	defer v.mu.Unlock()
	v.doubts, v.logDirGeneration = checkDirs(m.logs, m.logs.DirsAtStart(), recorded, m.cfg.Log)
}

func checkDirs(logs *commitlog.Manager, dirs []commitlog.DirAtStart, recorded Recorded, log *logrus.Entry) (d lossDoubts, generation int64) {
	generation = recorded.Generation
	for _, dir := range dirs {
		generation = max(generation, dir.State.Generation)
		if dir.State.Generation < recorded.Generation {
			log.WithField("dir", dir.Path).Warnf("The log directory is new, emptied or an older copy: it has generation %d, and ZooKeeper has %d. "+
				"Its replicas do not lead until they have caught up or were compared with the others", dir.State.Generation, recorded.Generation)
		}
	}
	var found []foundLog
	for _, l := range logs.All() {
		found = append(found, foundLog{l.TP(), l.ParentDir(), l.Recovery()})
	}
	return doubtsAtStart(dirs, found, recorded), generation
}

// NextGeneration begins a generation in the log directories, and returns it for ZooKeeper. It
// returns false if no directory could store it.
func (m *Manager) NextGeneration() (generation int64, ok bool) {
	v := &m.doubtState
	v.onlyISRMember.Lock()
	alone := slices.SortedFunc(maps.Keys(v.onlyISRMember.since), func(a, b *Partition) int { return a.tp.Compare(b.tp) })
	v.onlyISRMember.since = nil
	v.onlyISRMember.Unlock()
	for _, p := range alone {
		// Flush, so that the recovery point covers all committed records. A new leader's high
		// watermark may not cover them yet.
		if log := p.Log(); log != nil && m.cfg.Flush != FlushAsKafka && log.RecoveryPoint() < log.EndOffset() {
			// An error needs no handling: it has already taken the directory offline, or the log
			// was deleted.
			_ = log.Flush()
		}
	}
	if len(alone) > 0 {
		m.logs.CheckpointRecoveryPoints()
		m.logs.CheckpointHighWatermarks()
	}
	return m.saveDoubts(1)
}

// saveDoubts stores the doubts, with the generation incremented by step.
func (m *Manager) saveDoubts(step int64) (generation int64, ok bool) {
	v := &m.doubtState
	v.saving.Lock()
	defer v.saving.Unlock()
	v.mu.Lock()
	v.logDirGeneration += step
	state := v.doubts.toReplicaState(v.logDirGeneration)
	v.mu.Unlock()
	return state.Generation, m.logs.SaveReplicaState(state)
}

// updateAndSaveDoubts applies change to the doubts and returns once they are stored. Its caller
// holds Manager.requests.
func (m *Manager) updateAndSaveDoubts(change func(*lossDoubts)) {
	v := &m.doubtState
	v.mu.Lock()
	change(&v.doubts)
	unsaved := v.doubts.unsaved
	v.mu.Unlock()
	if !unsaved {
		return
	}
	if _, ok := m.saveDoubts(0); ok {
		v.mu.Lock()
		v.doubts.unsaved = false
		v.mu.Unlock()
	}
}

// isOnlyISRMember reports whether this leader has followers, but none of them is in the ISR.
// Replicas that a reassignment is adding do not count as ISR members here.
func (c *core) isOnlyISRMember() bool {
	return c.role == roleLeader && len(c.remotes) > 0 && !slices.ContainsFunc(c.isr, c.isOtherNonAddingReplica)
}

// recordOnlyISRMember records that p has become the only ISR member of a partition that has
// followers.
func (m *Manager) recordOnlyISRMember(p *Partition) {
	alone := &m.doubtState.onlyISRMember
	alone.Lock()
	if alone.since == nil {
		alone.since = map[*Partition]bool{}
	}
	alone.since[p] = true
	alone.Unlock()
	if m.cfg.OnAlone != nil {
		m.cfg.OnAlone()
	}
}

// reviewDoubts updates the doubts from a LeaderAndIsr request, and marks the request's partitions
// that remain in doubt. The doubts must be stored before a log is created or written to, which
// would erase the evidence.
func (m *Manager) reviewDoubts(d *lossDoubts, req *LeaderAndISR) {
	remaining := map[commitlog.TopicPartition]logreport.Doubt{}
	for i := range req.Partitions {
		o := &req.Partitions[i]
		o.controllerComparesLogs = req.ComparesLogs
		tp := commitlog.TopicPartition{Topic: o.Topic, Partition: o.Partition}
		log := m.logs.Get(tp)
		// LacksCommitted can also become true after startup, when a log directory is reopened.
		if log != nil && log.LacksCommitted() || log == nil && m.lostLogWhileOffline(tp) {
			d.raise(tp, logreport.Suspect)
		}
		if o.Leader == None && len(o.ISR) > 1 && m.mayReturnWithLoss(tp) {
			d.raise(tp, logreport.Unverified)
		}
		d.applyState(m.cfg.BrokerID, o, log != nil)
		o.doubt = d.byPartition[tp]
		if o.doubt != logreport.None {
			remaining[tp] = o.doubt
		}
	}
	anyOffline := m.logs.OfflineDir() != ""
	d.finishRequest(remaining, func(tp commitlog.TopicPartition) bool { return anyOffline || m.logs.Get(tp) != nil || m.isOffline(tp) })
}

// dropAccepted clears the doubts about replicas that the configs allowed to lead or follow anyway:
// see refuseIncompleteLog.
func (d *lossDoubts) dropAccepted(ts []transition) {
	for _, t := range ts {
		if t.request.doubt != logreport.None && t.out.Err == nil && !t.leaderNotAlive {
			d.drop(t.p.tp)
		}
	}
}
