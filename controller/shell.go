package controller

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/logging"
	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
)

// Config configures a Controller.
type Config struct {
	BrokerID int32
	// IBP is inter.broker.protocol.version, such as "3.9" or "2.7-IV2".
	IBP string
	// Listener names the listener on which brokers are reached: control.plane.listener.name, else
	// the inter-broker one.
	Listener string
	// LeaderListener names the listener on which followers reach their leaders, which is the
	// inter-broker listener. If it is empty, Listener is used.
	LeaderListener string
	// DeleteTopics is delete.topic.enable.
	DeleteTopics bool
	// Undelete enables the records of deleted topics. DeletedTopicRetention is
	// barnabas.deleted.topic.retention.ms.
	Undelete              bool
	DeletedTopicRetention time.Duration
	// Clock corrects the times until which deleted topics are kept. It may be nil.
	Clock *clusterclock.Clock
	// TopicACLs returns from memory the ACLs that apply to a topic, or nil without an authorizer. It may be nil.
	TopicACLs func(topic string) []acl.Entry
	// UncleanElection is unclean.leader.election.enable; see SetUncleanElection.
	UncleanElection bool
	// ElectionWait is how long an election waits for a minority of offline replicas before it takes
	// the most complete online log. Unless it is positive, the election waits until they return.
	ElectionWait time.Duration
	// AutoRebalance is auto.leader.rebalance.enable.
	AutoRebalance bool
	// RebalanceInterval is leader.imbalance.check.interval.seconds; 0 means 300 s.
	RebalanceInterval time.Duration
	// RebalancePercent is leader.imbalance.per.broker.percentage.
	RebalancePercent int
	// Fencing enables the fencing of brokers that are registered but cannot work, and supplies the
	// default of min.insync.replicas that this needs. If it is nil, no broker is fenced.
	Fencing interface{ DefaultMinISR() int }
	Log     *logrus.Entry
}

// Controller runs the Core on one broker: it takes part in the controller election, and acts as the
// controller when elected. It has one goroutine for the event loop, which owns the core, one for
// the outstanding ZooKeeper batch, one that forwards watches, and one per broker while active. Stop
// ends them all and waits.
type Controller struct {
	cfg                    Config
	core                   *Core
	zk                     *zkstate.Client
	sender                 Sender
	log                    *logrus.Entry
	uncleanElectionDefault atomic.Bool
	status                 atomic.Pointer[StatusChanged]
	stats                  atomic.Pointer[Stats]
	refusals               atomic.Pointer[[]MetadataRefusal]

	onBrokerChange atomic.Pointer[func(time.Duration)]

	// The fields below are accessed only by the event loop's goroutine.
	channels  map[int32]*brokerChannel
	timers    map[TimerID]*time.Timer
	callbacks map[uint64]func(kmsg.Response)
	busySince time.Time
	busy      time.Duration
	changed   bool // the state changed since the metrics were last computed

	// brokerChange is the core's running procedure while that handles a change of the live brokers.
	brokerChange      *procedure
	brokerChangeBegan time.Time

	mu struct {
		sync.Mutex
		inbox   []item
		stopped bool
	}
	wake     chan struct{}
	quit     chan struct{}
	started  atomic.Bool
	nextID   atomic.Uint64
	finished sync.WaitGroup
	// batch is the ZooKeeper batch outstanding; it is cancelled when the session is lost.
	batch struct {
		cancel context.CancelFunc
		done   chan struct{}
	}
}

// New makes a controller that does nothing before Start and SessionReady.
func New(cfg Config, zk *zkstate.Client, sender Sender) (*Controller, error) {
	ibp, err := ParseIBP(cfg.IBP)
	if err != nil {
		return nil, err
	}
	if cfg.RebalanceInterval <= 0 {
		cfg.RebalanceInterval = 300 * time.Second
	}
	c := &Controller{
		cfg: cfg, zk: zk, sender: sender, log: cfg.Log,
		channels: map[int32]*brokerChannel{}, timers: map[TimerID]*time.Timer{}, callbacks: map[uint64]func(kmsg.Response){},
		wake: make(chan struct{}, 1), quit: make(chan struct{}),
	}
	c.uncleanElectionDefault.Store(cfg.UncleanElection)
	c.status.Store(&StatusChanged{ControllerID: -1})
	c.stats.Store(&Stats{})
	c.refusals.Store(new([]MetadataRefusal))
	c.core = NewCore(CoreConfig{
		BrokerID: cfg.BrokerID, IBP: ibp, Listener: cfg.Listener, LeaderListener: cfg.LeaderListener, DeleteTopics: cfg.DeleteTopics,
		UncleanElection: c.uncleanElectionDefault.Load, AutoRebalance: cfg.AutoRebalance, RebalanceInterval: cfg.RebalanceInterval,
		RebalancePercent: cfg.RebalancePercent, Random: rand.Reader, ElectionWait: cfg.ElectionWait,
		Undelete: cfg.Undelete, DeletedTopicRetention: cfg.DeletedTopicRetention, Clock: cfg.Clock, TopicACLs: cfg.TopicACLs,
		Fencing: cfg.Fencing != nil, MinISR: func() int { return cfg.Fencing.DefaultMinISR() }, Probation: defaultProbation,
		Handovers:        true,
		RaiseShortTopics: true,
	})
	stateChange := logging.Named(c.log, logging.StateChange)
	c.core.wantsDebug = func() bool {
		return c.log.Logger.IsLevelEnabled(logrus.DebugLevel) || stateChange.Logger.IsLevelEnabled(logrus.DebugLevel)
	}
	return c, nil
}

// Start starts the loop. The broker runs for controller at the first SessionReady.
func (c *Controller) Start() {
	if c.started.Swap(true) {
		return
	}
	sub := c.zk.Subscribe()
	c.finished.Go(func() {
		defer sub.Close()
		c.forwardZooKeeperEvents(sub.C())
	})
	c.finished.Go(c.loop)
}

// Stop resigns without touching ZooKeeper (closing the session does that), responds to pending
// requests with NOT_CONTROLLER, and waits for every goroutine.
func (c *Controller) Stop() {
	c.mu.Lock()
	already := c.mu.stopped
	c.mu.stopped = true
	c.mu.Unlock()
	if already || !c.started.Load() {
		return
	}
	close(c.quit)
	c.finished.Wait()
}

// SessionReady says that the broker is registered in the current ZooKeeper session, so it runs for
// controller. Calling it again for the same session changes nothing.
func (c *Controller) SessionReady() {
	if id, generation := c.zk.Session(); id != 0 {
		c.put(item{event: SessionReady{Session: id, Generation: generation}})
	}
}

// SessionExpired says that the session is over: the controller resigns at once, whatever it is
// doing. Calling it again changes nothing.
func (c *Controller) SessionExpired() { c.putFirst(item{event: SessionExpired{}}) }

// IsActive tells whether this broker is the controller.
func (c *Controller) IsActive() bool { return c.status.Load().Active }

// ControllerID returns the id of the controller as far as this broker knows, or -1.
func (c *Controller) ControllerID() int32 { return c.status.Load().ControllerID }

// SetUncleanElection changes the cluster's default of unclean.leader.election.enable. Turning it on
// makes the controller try again for partitions without a leader.
func (c *Controller) SetUncleanElection(on bool) {
	if !c.uncleanElectionDefault.Swap(on) && on {
		c.put(item{event: UncleanElectionEnabled{}})
	}
}

// UncleanElectionEnabled says that a topic's own configuration now allows unclean elections.
func (c *Controller) UncleanElectionEnabled(topic string) {
	c.put(item{event: UncleanElectionEnabled{Topic: topic}})
}

// Do submits a request that only the controller can handle: AlterPartition, ControlledShutdown,
// ElectLeaders, AlterPartitionAssignments, ListPartitionReassignments, AllocateProducerIDs or
// UpdateFeatures. The response has the request's version. done is called exactly once, from any
// goroutine, and must not block. A broker that is not the controller responds with NOT_CONTROLLER.
func (c *Controller) Do(req kmsg.Request, done func(kmsg.Response)) {
	if !c.put(item{event: Requested{ID: c.nextID.Add(1), Request: req}, done: done}) {
		done(errorResponse(req, notController))
	}
}
