package partition

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/logging"
	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
)

// defaultMaxWaiting is the default of Config.MaxWaiting.
const defaultMaxWaiting = 1_000_000

// retryCheckInterval is how often ISR changes with an unknown outcome are checked for a retry.
// It is the failure detector's default interval, so that an idle broker wakes once for both.
const retryCheckInterval = 125 * time.Millisecond

// Manager manages all replicas of this broker.
//
// Goroutines, all started by NewManager and ended by Close: housekeep, which handles ISRs and
// failed directories; those of the purgatories, for timeouts; and the flushers (flush_policy.go).
// Controller requests start short ones for their steps (steps.go), and so does the end of a hold
// (held_writes.go). A log directory with recopies has two more (recopier.go).
type Manager struct {
	cfg      Config
	logs     *commitlog.Manager
	isr      ISRChanger
	fetchers Fetchers

	stateChanges *logrus.Entry // for state-change.log

	LeaderThrottle Throttle // leader.replication.throttled.rate

	brokerEpoch atomic.Int64 // epoch of this broker's registration; -1 until it is registered

	limitsController atomic.Int32 // the controller's epoch if it takes commit limits, else 0
	// These are the constants of the same names, except in a Driven.
	lowAcksPause, removalWait time.Duration

	brokers atomic.Pointer[map[int32]BrokerInfo] // the live brokers; stored under mu

	down        atomic.Pointer[[]int32] // ids of the fenced brokers; see SetDown
	unreachable atomic.Pointer[[]int32] // see SetUnreachable
	// hasFollowed is set once this broker has become a follower of any partition.
	hasFollowed atomic.Bool
	stopping    atomic.Bool // set during a controlled shutdown

	// requests is held while a controller request is applied: one at a time.
	requests struct {
		requestLock
		controllerEpoch int32
		closed          bool
		// strayLogs are the logs that the current request renamed as stray and that OnRoles has not
		// been told about yet.
		strayLogs []Role
		delayed   map[topicref.TopicPartition]*delayedChange
		taken     map[topicref.TopicPartition]takenRole // see isOvertaken
		// unassigned has the last leader epochs of the replicas that StopUnassigned has stopped.
		unassigned map[topicref.TopicPartition]int32
		handovers  handovers
	}

	mu struct {
		sync.RWMutex
		partitions map[topicref.TopicPartition]*Partition // the value is nil for an offline replica
		// sorted caches the result of All. It is nil after partitions has changed.
		sorted  atomic.Pointer[[]*Partition]
		offline map[topicref.TopicPartition]offlineReplica
		traffic map[string]*traffic // by topic
	}

	waiting struct {
		produces, fetches, deletes *purgatory.Purgatory
	}

	counts struct {
		isrExpanded, isrShrunk, isrFailed atomic.Int64
	}

	traffic traffic // totals of all replicas

	retries struct {
		sync.Mutex
		due map[*Partition]bool // partitions with an ISR change to retry
	}

	lagChecks struct {
		sync.Mutex
		due []*Partition // leaders that need the next lag check; see needsNoLagCheck
	}

	newEpochs newEpochTracker // followers of leader epochs that have just begun

	flusher flusher // flushes logs before their records are committed; see flush_policy.go

	doubtState doubtState

	damageReports damageReports

	repeatRequestAt atomic.Pointer[time.Time] // see repeatRequest

	full fullReplicas

	held heldWrites

	recopiers recopiers

	perDir map[string]*dirResources // by path; nil with a single log directory

	stepPatience time.Duration
	driven       *drivenSteps // nil unless this is a Driven

	dirs struct {
		sync.Mutex
		events []dirEvent // in the order in which they happened
		wake   chan struct{}
	}

	stop    chan struct{}
	stopped chan struct{}
}

// NewManager returns a Manager without replicas; the first LeaderAndIsr request creates them.
// Existing logs have the high watermark from their checkpoint, and keep it even if no request ever
// names a leader for them (KAFKA-1647, hazard H34).
func NewManager(cfg Config, logs *commitlog.Manager, isr ISRChanger, fetchers Fetchers) *Manager {
	m := newManager(cfg, logs, isr, fetchers)
	m.stepPatience = stepPatience
	m.startFlushers()
	go m.housekeep()
	return m
}

// newManager is like NewManager, but without goroutines, except for those of the purgatories.
func newManager(cfg Config, logs *commitlog.Manager, isr ISRChanger, fetchers Fetchers) *Manager {
	if cfg.MaxWaiting == 0 {
		cfg.MaxWaiting = defaultMaxWaiting
	}
	if cfg.Movers == nil {
		cfg.Movers = noMovers{}
	}
	m := &Manager{cfg: cfg, logs: logs, isr: isr, fetchers: fetchers, stop: make(chan struct{}), stopped: make(chan struct{})}
	m.stateChanges = logging.Named(cfg.Log, logging.StateChange)
	m.retries.due = map[*Partition]bool{}
	m.dirs.wake = make(chan struct{}, 1)
	m.brokerEpoch.Store(None)
	m.newEpochs.wait = newEpochMaxFetchWait
	m.lowAcksPause, m.removalWait = lowAcksPause, removalWait
	m.mu.partitions = map[topicref.TopicPartition]*Partition{}
	m.mu.offline = map[topicref.TopicPartition]offlineReplica{}
	m.brokers.Store(new(map[int32]BrokerInfo{}))
	m.requests.delayed = map[topicref.TopicPartition]*delayedChange{}
	m.mu.traffic = map[string]*traffic{}
	m.waiting.produces = purgatory.New(cfg.MaxWaiting)
	m.waiting.fetches = purgatory.New(cfg.MaxWaiting)
	m.waiting.deletes = purgatory.New(cfg.MaxWaiting)
	m.doubtState.doubts = doubtsAtStart(nil, nil, Recorded{})
	return m
}

// BeginShutdown keeps the Manager from starting fetchers for replicas outside the ISR. Their
// leaders would request an ISR expansion for each, which the controller rejects during a controlled
// shutdown.
func (m *Manager) BeginShutdown() { m.stopping.Store(true) }

// Close completes the waiting requests and stops the goroutines. The caller closes the fetchers
// before, and the logs after.
func (m *Manager) Close() {
	m.requests.Lock()
	closed := m.requests.closed
	m.requests.closed = true
	m.cancelDelayed()
	m.requests.Unlock()
	if closed {
		return
	}
	close(m.stop)
	<-m.stopped
	m.closeHolds()
	m.recopiers.running.Wait()
	m.stopFlushers()
	m.waiting.produces.Close()
	m.waiting.fetches.Close()
	m.waiting.deletes.Close()
}

// housekeep is the Manager's goroutine. It shrinks ISRs every half of replica.lag.time.max.ms,
// retries ISR changes with an unknown outcome, and takes replicas offline or online when their log
// directory fails or recovers.
func (m *Manager) housekeep() {
	defer close(m.stopped)
	shrink := time.NewTicker(max(m.cfg.ReplicaLagTimeMax/2, time.Millisecond))
	defer shrink.Stop()
	retry := time.NewTimer(wait.UntilNext(retryCheckInterval))
	defer retry.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-shrink.C:
			m.shrinkISRs()
		case <-retry.C:
			m.retryISRs()
			m.leaveISRs()
			m.releaseIfUncleanAllowed()
			m.releaseRepaired()
			m.reportChangedDamage()
			m.repeatRequest()
			retry.Reset(wait.UntilNext(retryCheckInterval))
		case <-m.dirs.wake:
			m.handleDirEvents()
		}
	}
}

func (m *Manager) queueLagCheck(p *Partition) {
	m.lagChecks.Lock()
	m.lagChecks.due = append(m.lagChecks.due, p)
	m.lagChecks.Unlock()
}

func (m *Manager) shrinkISRs() {
	m.lagChecks.Lock()
	due := m.lagChecks.due
	m.lagChecks.due = nil
	m.lagChecks.Unlock()
	slices.SortStableFunc(due, func(a, b *Partition) int { return a.tp.Compare(b.tp) })
	for _, p := range due {
		p.shrinkISR()
	}
}

// retryLater schedules a retry of p's pending ISR change.
func (m *Manager) retryLater(p *Partition) {
	m.retries.Lock()
	m.retries.due[p] = true
	m.retries.Unlock()
}

func (m *Manager) retryISRs() {
	m.retries.Lock()
	due := slices.Collect(maps.Keys(m.retries.due))
	clear(m.retries.due)
	m.retries.Unlock()
	for _, p := range due {
		p.retryISR()
	}
}

// All returns the replicas that are not offline, sorted by name, so that a simulation wakes waiting
// requests in a repeatable order.
func (m *Manager) All() []*Partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if all := m.mu.sorted.Load(); all != nil {
		return slices.Clone(*all)
	}
	all := make([]*Partition, 0, len(m.mu.partitions))
	for _, p := range m.mu.partitions {
		if p != nil {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *Partition) int { return a.tp.Compare(b.tp) })
	m.mu.sorted.Store(&all)
	return slices.Clone(all)
}

// setLocked adds a replica, or marks it as offline if p is nil.
func (m *Manager) setLocked(tp topicref.TopicPartition, p *Partition) {
	m.mu.partitions[tp] = p
	m.mu.sorted.Store(nil)
}

// dropLocked forgets a replica, online or offline.
func (m *Manager) dropLocked(tp topicref.TopicPartition) {
	delete(m.mu.partitions, tp)
	delete(m.mu.offline, tp)
	m.mu.sorted.Store(nil)
}

// Partition returns a replica of this broker, or nil if it has none or it is
// offline.
func (m *Manager) Partition(topic string, partition int32) *Partition {
	return m.lookup(topicref.TopicPartition{Topic: topic, Partition: partition})
}

func (m *Manager) lookup(tp topicref.TopicPartition) *Partition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.partitions[tp]
}

// hostedPartition returns the replica that a client's request is for, or the error to send to the
// client.
func (m *Manager) hostedPartition(tp topicref.TopicPartition) (*Partition, error) {
	m.mu.RLock()
	p, known := m.mu.partitions[tp]
	m.mu.RUnlock()
	switch {
	case p != nil && p.leadership.Load() < 0:
		return nil, kerr.NotLeaderForPartition
	case p != nil:
		return p, nil
	case known:
		return nil, kerr.KafkaStorageError
	case m.cfg.InMetadata != nil && m.cfg.InMetadata(tp):
		return nil, kerr.NotLeaderForPartition
	}
	return nil, kerr.UnknownTopicOrPartition
}

// Counts are numbers of replicas, for metrics.
type Counts struct {
	Replicas, Leaders, Offline          int
	UnderReplicated, UnderMinISR, AtMin int
	Reassigning                         int
	WaitingFetches, WaitingProduces     int
	WaitingDeletes                      int   // DeleteRecords requests in the purgatory
	ISRExpanded, ISRShrunk, ISRFailed   int64 // counted since startup
}

// Counts returns the current numbers.
func (m *Manager) Counts() Counts {
	c := Counts{
		WaitingFetches: m.waiting.fetches.Len(), WaitingProduces: m.waiting.produces.Len(), WaitingDeletes: m.waiting.deletes.Len(),
		ISRExpanded: m.counts.isrExpanded.Load(), ISRShrunk: m.counts.isrShrunk.Load(), ISRFailed: m.counts.isrFailed.Load(),
	}
	m.mu.RLock()
	for _, p := range m.mu.partitions {
		if p == nil {
			c.Offline++
		}
	}
	m.mu.RUnlock()
	for _, p := range m.All() {
		c.Replicas++
		s := p.Status()
		if !s.IsLeader {
			continue
		}
		c.Leaders++
		if len(s.ISR) < len(s.Replicas) {
			c.UnderReplicated++
		}
		if s.UnderMinISR {
			c.UnderMinISR++
		}
		if s.AtMinISR {
			c.AtMin++
		}
		if s.Reassigning {
			c.Reassigning++
		}
	}
	return c
}

// SetBrokerEpoch sets the epoch of this broker's current registration. Controller requests for an
// older broker epoch are rejected (KIP-380, hazard H26).
func (m *Manager) SetBrokerEpoch(epoch int64) { m.brokerEpoch.Store(epoch) }

// SetAliveBrokers sets the live brokers. The map is kept: it must not be changed afterwards. A
// broker whose epoch grew has restarted; leaders forget what they knew of its replicas (KIP-903,
// hazard H17).
func (m *Manager) SetAliveBrokers(alive map[int32]BrokerInfo) {
	m.mu.Lock()
	same := maps.Equal(*m.brokers.Swap(&alive), alive)
	m.mu.Unlock()
	if same {
		return // nothing changed, as after most UpdateMetadata requests
	}
	m.forEach(m.All(), (*Partition).setBrokers)
}

func (m *Manager) aliveBrokers() map[int32]BrokerInfo { return *m.brokers.Load() }

// VerifyTransaction starts, or continues, the check that this partition was added to a producer's
// transaction (KIP-890). It returns a nil guard and no error if the transaction is already open
// here.
func (m *Manager) VerifyTransaction(topic string, partition int32, producerID int64, sequence int32, epoch int16) (*commitlog.VerificationGuard, error) {
	p, err := m.hostedPartition(topicref.TopicPartition{Topic: topic, Partition: partition})
	if err != nil {
		return nil, err
	}
	p.io.RLock()
	defer p.io.RUnlock()
	log, err := p.localLog(None, true)
	if err != nil {
		return nil, err
	}
	if p.isReadOnly() {
		// The coordinator is probably unreachable too, and a producer retries a failed verification
		// without looking for another leader.
		return nil, kerr.NotLeaderForPartition
	}
	return log.VerifyTransaction(producerID, sequence, epoch), nil
}
