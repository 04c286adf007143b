package controller

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
	"barnabas/zkstate/liveness"
	"barnabas/zkstate/losses"
)

// CoreConfig configures a Core. It does not change while the core runs.
type CoreConfig struct {
	BrokerID int32
	IBP      IBP
	// Listener names the listener on which brokers are reached: control.plane.listener.name, or the
	// inter-broker one.
	Listener string
	// LeaderListener names the listener on which followers reach their leaders; empty: Listener.
	LeaderListener string
	// DeleteTopics is delete.topic.enable.
	DeleteTopics bool
	// Undelete enables the records of deleted topics. DeletedTopicRetention is
	// barnabas.deleted.topic.retention.ms.
	Undelete              bool
	DeletedTopicRetention time.Duration
	// TopicACLs returns from memory the ACLs that apply to a topic, or nil without an authorizer. It may be nil.
	TopicACLs func(topic string) []acl.Entry
	// UncleanElection is the cluster's default of unclean.leader.election.enable, called at each
	// election since it may be changed while the broker runs.
	UncleanElection func() bool
	// ElectionWait is how long an election waits for a minority of offline replicas before it takes
	// the most complete online log. Unless it is positive, the election waits until they return.
	ElectionWait time.Duration
	// AutoRebalance is auto.leader.rebalance.enable. The next two fields are
	// leader.imbalance.check.interval.seconds and leader.imbalance.per.broker.percentage.
	AutoRebalance     bool
	RebalanceInterval time.Duration
	RebalancePercent  int
	// Fencing makes the core move leaderships away from brokers that liveness reports show to be
	// unable to work; see fencing.go. MinISR must then return the cluster's default of
	// min.insync.replicas. Probation is how long a fenced broker must be healthy again before it
	// gets its leaderships back.
	Fencing   bool
	Probation time.Duration
	MinISR    func() int
	// Handovers makes planned elections wait until the successors have all acks=1 writes; see handover.go.
	Handovers bool
	// Clock corrects the times until which deleted topics are kept. It may be nil.
	Clock *clusterclock.Clock
	// RaiseShortTopics makes the core add replicas to marked topics; see short_topics.go.
	RaiseShortTopics bool
	// ReassignmentBatch is the most partitions that are reassigned in one event; 0: the default.
	ReassignmentBatch int
	// Random yields the bytes of new topic ids.
	Random io.Reader
}

func (c *CoreConfig) leaderListener() string {
	if c.LeaderListener != "" {
		return c.LeaderListener
	}
	return c.Listener
}

// Errors that end a procedure early.
var (
	// errAbandoned: the session was lost while the procedure waited.
	errAbandoned = errors.New("controller: abandoned")
	// errSessionGone: ZooKeeper says that the session is over.
	errSessionGone = errors.New("controller: the ZooKeeper session expired")
	// errIllegalState: an invariant does not hold. The controller logs an error and resigns, and
	// the next one reloads the state from ZooKeeper.
	errIllegalState = errors.New("controller: illegal state")
)

// endsControllership reports whether an error means that this broker is no longer the controller.
func endsControllership(err error) bool {
	return errors.Is(err, errAbandoned) || errors.Is(err, errSessionGone) || errors.Is(err, zkstate.ErrFenced)
}

// Core is the controller's state machine, driven by Step; see the package comment.
type Core struct {
	cfg CoreConfig
	now time.Time

	// session is the ZooKeeper session in which the core runs for controller, or 0 if there is
	// none. formerSessions lists the ended sessions of this process; the core may remove a
	// /controller znode that one of them left behind.
	session        int64
	generation     int // numbers the ZooKeeper sessions of this process
	formerSessions []int64
	// justResigned keeps the core from running for controller again right after it resigned.
	justResigned bool
	// lastEpoch is the controller epoch of this process's latest term, or 0.
	lastEpoch int32

	status  StatusChanged
	cluster *cluster // nil unless this broker is the controller
	zk      zkio.Conn
	outbox  outbox
	reports reports
	// liveness holds the brokers' liveness reports, even while this broker is not the controller;
	// see fencing.go.
	liveness liveness.Reports
	// reviewed has the partition states from which the current event has last chosen successors; see
	// joinedSinceReview.
	reviewed map[topicref.TopicPartition]leadership
	// wantsDebug tells whether debug lines are written anywhere; nil means that they are.
	wantsDebug func() bool

	queue []Event
	// queuedOnce holds those events in queue that must not be queued a second time; see enqueue.
	queuedOnce   map[Event]bool
	openRequests map[uint64]kmsg.Request
	running      *procedure
	tag          uint64
	out          []Effect
}

// procedure is the handling of one event. It runs as a coroutine: sequential code that is suspended
// at each batch of ZooKeeper operations and resumed with the results.
type procedure struct {
	event   Event
	next    func() (ZKBatch, bool)
	stop    func()
	yield   func(ZKBatch) bool
	tag     uint64
	done    ZKDone
	failure error
}

// Internal events, which the core queues for itself.
type (
	// stand makes the core read /controller and run for controller if the znode does not exist.
	stand struct{}
	// abdicate makes the core resign after a broken invariant or a failed failover.
	abdicate struct{}
	// look makes the core read a znode again, as if its watch had fired.
	look struct{ path string }
)

func (stand) event()    {}
func (abdicate) event() {}
func (look) event()     {}

// NewCore makes a core that does nothing before its first SessionReady.
func NewCore(cfg CoreConfig) *Core {
	c := &Core{cfg: cfg, openRequests: map[uint64]kmsg.Request{}, queuedOnce: map[Event]bool{}, status: StatusChanged{ControllerID: -1}}
	c.zk.Run = func(ops []zkstate.Op, multi bool, fence int32) ([]zkstate.Result, error) {
		return c.awaitZKBatch(ZKBatch{Ops: ops, Multi: multi, Fence: fence})
	}
	c.zk.Warnf = func(format string, args ...any) { c.logf(LogWarn, format, args...) }
	return c
}

// Step handles one event at the given time and returns the effects to carry out, in order.
func (c *Core) Step(now time.Time, ev Event) []Effect {
	c.now = now
	switch ev := ev.(type) {
	case SessionExpired:
		if c.IsCurrentSession(ev) {
			c.loseSession()
		}
	case ZKDone:
		if c.running != nil && c.running.tag == ev.Tag {
			c.running.done = ev
			c.advanceProcedure()
		}
	default:
		c.enqueue(ev)
	}
	for c.running == nil && len(c.queue) > 0 {
		c.startProcedure(c.dequeue())
	}
	out := c.out
	c.out = nil
	return out
}

// IsCurrentSession reports whether ev concerns the core's current session.
func (c *Core) IsCurrentSession(ev SessionExpired) bool {
	return ev.Session == 0 || ev.Session == c.session
}

// Queued returns the number of events in the queue.
func (c *Core) Queued() int { return len(c.queue) }

// Busy reports whether the handling of an event is suspended until a ZooKeeper batch completes.
func (c *Core) Busy() bool { return c.running != nil }

// Stop abandons the running procedure and responds to every pending request with NOT_CONTROLLER.
func (c *Core) Stop(now time.Time) []Effect { return c.Step(now, SessionExpired{}) }

// enqueue adds an event. An event that only triggers a read of the current state, such as a watch,
// is not queued twice.
func (c *Core) enqueue(ev Event) {
	switch ev := ev.(type) {
	case Requested:
		c.openRequests[ev.ID] = ev.Request
	case NodeChanged, Reconnected, TimerFired, look, stand, compareTopics, nextReassignments:
		if c.queuedOnce[ev] {
			return
		}
		c.queuedOnce[ev] = true
	}
	c.queue = append(c.queue, ev)
}

func (c *Core) dequeue() Event {
	ev := c.queue[0]
	c.queue = c.queue[1:]
	switch ev.(type) {
	case NodeChanged, Reconnected, TimerFired, look, stand, compareTopics, nextReassignments:
		delete(c.queuedOnce, ev)
	}
	return ev
}

// topicBacklog is the number of queued watches of topics from which they are handled together. Fewer
// cost little, and keep their turn behind the events of brokers.
const topicBacklog = 16

// takeWatches removes the queued events for the znodes that nameOf accepts, unless there are fewer
// than least. It returns their names together with first, sorted. One read and one round of requests
// then serve all of them. Reading a znode ahead of its turn is safe, since every read may return a
// later state than its event's.
func (c *Core) takeWatches(first string, least int, nameOf func(path string) (string, bool)) []string {
	names, taken := []string{first}, map[Event]bool{}
	for _, ev := range c.queue {
		if name, ok := nameOf(watchedPath(ev)); ok {
			names, taken[ev] = append(names, name), true
		}
	}
	if len(taken) < least {
		return names[:1]
	}
	c.queue = slices.DeleteFunc(c.queue, func(ev Event) bool { return watchedPath(ev) != "" && taken[ev] })
	maps.DeleteFunc(c.queuedOnce, func(ev Event, _ bool) bool { return taken[ev] })
	slices.Sort(names)
	return slices.Compact(names)
}

// watchedPath returns the znode that an event asks to read again, or "".
func watchedPath(ev Event) string {
	switch ev := ev.(type) {
	case NodeChanged:
		return ev.Path
	case look:
		return ev.path
	}
	return ""
}

func (c *Core) dropQueue() {
	c.queue = nil
	clear(c.queuedOnce)
}

func (c *Core) startProcedure(ev Event) {
	p := &procedure{event: ev}
	p.next, p.stop = iter.Pull(func(yield func(ZKBatch) bool) {
		p.yield = yield
		p.failure = c.handle(ev)
		c.reviewed = nil
		if p.failure == nil {
			p.failure = c.replaceDamagedLeaders()
		}
		if p.failure == nil {
			p.failure = c.raiseMirroredEpochs()
		}
	})
	c.running = p
	c.advanceProcedure()
}

// advanceProcedure runs the current procedure until it waits for a ZooKeeper batch or ends.
func (c *Core) advanceProcedure() {
	p := c.running
	batch, more := p.next()
	if more {
		c.tag++
		p.tag = c.tag
		batch.Tag, batch.Generation = c.tag, c.generation
		c.emit(batch)
		return
	}
	c.running = nil
	c.finishProcedure(p)
}

// finishProcedure handles the error with which a procedure ended, if any.
func (c *Core) finishProcedure(p *procedure) {
	switch err := p.failure; {
	case err == nil:
	case errors.Is(err, errSessionGone):
		c.loseSession()
	case errors.Is(err, zkstate.ErrFenced):
		c.logf(LogWarn, "Another broker has become the controller; controller epoch %d is stale", c.epoch())
		c.resign()
		c.dropQueue()
		c.enqueue(stand{})
		// Read the liveness reports again, since their watch events may have been dropped with the
		// queue.
		c.rereadLiveness()
	case errors.Is(err, errIllegalState):
		c.logf(LogError, "Resigning as the controller after an error in event %T: %v", p.event, err)
		c.enqueueFirst(abdicate{})
	default:
		c.logf(LogError, "Controller event %T failed: %v", p.event, err)
	}
	if r, ok := p.event.(Requested); ok {
		if req, pending := c.openRequests[r.ID]; pending && (c.cluster == nil || !c.cluster.holdsRequest(r.ID)) {
			c.respond(r.ID, errorResponse(req, unknownServerError))
		}
	}
	c.scheduleReassignments()
	c.scheduleShortTopicReview()
}

func (c *Core) enqueueFirst(ev Event) { c.queue = append([]Event{ev}, c.queue...) }

// loseSession aborts the running procedure, then drops all other state of the ZooKeeper session.
func (c *Core) loseSession() {
	if p := c.running; p != nil {
		c.running = nil
		before := len(c.out)
		p.stop()
		c.out = c.out[:before]
		c.outbox.clear()
	}
	if c.session != 0 {
		c.formerSessions = append(c.formerSessions, c.session)
		if len(c.formerSessions) > maxFormerSessions {
			c.formerSessions = c.formerSessions[1:]
		}
	}
	c.session, c.liveness = 0, nil
	c.justResigned = false
	c.dropQueue()
	c.resign()
	c.setStatus(StatusChanged{ControllerID: -1})
}

const maxFormerSessions = 8

// resign drops the controller's state without writing to ZooKeeper. No more controller requests are
// sent, and every pending request gets NOT_CONTROLLER.
func (c *Core) resign() {
	if c.cluster != nil {
		c.logf(LogInfo, "Resigned as the controller (controller epoch %d)", c.cluster.epoch)
		for _, id := range c.cluster.registered() {
			c.emit(Disconnect{BrokerID: id, BrokerEpoch: c.cluster.brokers[id].epoch})
		}
		c.emit(StopTimers{})
		c.cluster = nil
		c.outbox.clear()
	}
	for _, id := range lists.SortedKeys(c.openRequests) {
		c.respond(id, errorResponse(c.openRequests[id], notController))
	}
	if c.status.Active {
		c.setStatus(StatusChanged{ControllerID: -1})
	}
}

func (c *Core) epoch() int32 {
	if c.cluster == nil {
		return 0
	}
	return c.cluster.epoch
}

func (c *Core) emit(e Effect) { c.out = append(c.out, e) }

func (c *Core) respond(id uint64, resp kmsg.Response) {
	if _, open := c.openRequests[id]; !open {
		return
	}
	delete(c.openRequests, id)
	c.emit(Respond{ID: id, Response: resp})
}

func (c *Core) setStatus(s StatusChanged) {
	if c.status != s {
		c.status = s
		c.emit(s)
	}
}

// debugging reports whether debug logging is on. Callers check it before formatting a line for each
// partition.
func (c *Core) debugging() bool { return c.wantsDebug == nil || c.wantsDebug() }

// stateChangef logs a change, or a failed change, of the state of partitions or replicas.
func (c *Core) stateChangef(level LogLevel, format string, args ...any) {
	c.emit(Log{Level: level, Message: fmt.Sprintf(format, args...), stateChange: true})
}

func (c *Core) logf(level LogLevel, format string, args ...any) {
	c.emit(Log{Level: level, Message: fmt.Sprintf(format, args...)})
}

// handle is the body of a procedure: one case per kind of event.
func (c *Core) handle(ev Event) error {
	switch ev := ev.(type) {
	case SessionReady:
		return c.sessionReady(ev)
	case stand:
		return c.checkControllerZnode()
	case abdicate:
		return c.resignAndDeleteZnode()
	case NodeChanged:
		return c.nodeChanged(ev.Path)
	case look:
		return c.nodeChanged(ev.path)
	case Reconnected:
		c.resync()
		return nil
	case Requested:
		return c.handleRequest(ev)
	case TimerFired:
		return c.timerFired(ev.ID)
	}
	if c.cluster == nil {
		return nil
	}
	switch ev := ev.(type) {
	case BrokerAnswered:
		return c.handleBrokerResponse(ev)
	case compareTopics:
		return c.resyncTopicsAfter(ev.after)
	case nextReassignments:
		return c.runReassignmentBatch()
	case UncleanElectionEnabled:
		return c.uncleanElectionEnabled(ev.Topic)
	}
	return fmt.Errorf("%w: unknown event %T", errIllegalState, ev)
}

// nodeChanged dispatches a watch event by its path.
func (c *Core) nodeChanged(path string) error {
	if path == zkstate.ControllerPath {
		return c.checkControllerZnode()
	}
	if c.cfg.Fencing && c.session != 0 && liveness.Concerns(path) {
		return c.livenessChanged(path)
	}
	if c.cluster == nil {
		return nil
	}
	switch path {
	case zkstate.BrokerIDsPath:
		return c.brokersChanged()
	case zkstate.TopicsPath:
		return c.topicsChanged()
	case zkstate.DeleteTopicsPath:
		return c.deletionsRequested()
	case zkstate.ISRChangeNotificationPath:
		return c.isrChangesNotified()
	case zkstate.LogDirEventNotificationPath:
		return c.logDirsFailed()
	case losses.Root:
		return c.lossesChanged()
	case mirrorstate.TopicsRoot:
		return c.mirroredTopicsChanged()
	case zkstate.ReassignPartitionsPath:
		return c.reassignmentNodeChanged()
	case zkstate.PreferredReplicaElectionPath:
		return c.preferredElectionNodeChanged()
	}
	if id, ok := brokerIDOf(path); ok {
		return c.brokerInfoChanged(id)
	}
	if name, ok := mirroredTopicOf(path); ok {
		return c.mirroredZnodesChanged(c.takeWatches(name, 1, mirroredTopicOf))
	}
	if name, ok := topicZnodeOf(path); ok {
		return c.partitionsChanged(c.takeWatches(name, topicBacklog, topicZnodeOf)...)
	}
	if tp, ok := topicOf(path); ok {
		// Where leaders write the ISR themselves, added replicas may have caught up.
		c.cluster.markDue(completeIfCaughtUp, tp)
	}
	return nil
}

func (c *Core) timerFired(id TimerID) error {
	switch {
	case id == TimerElect:
		c.justResigned = false
		return c.checkControllerZnode()
	case c.cluster == nil:
		return nil
	case id == TimerRebalance:
		return c.rebalanceLeaders()
	case id == TimerDeletion:
		return c.retryDeletions()
	case id == TimerReports:
		return c.handleLogReportTimeout()
	case id == timerElectionWait:
		return c.endWaits()
	case id == timerLosses:
		return c.expireLosses()
	case id == timerShortTopics:
		return c.reviewShortTopics()
	case id == timerExpiry:
		return c.cluster.deleted.Expire()
	case id == timerUndeletion:
		return c.advanceUndeletions()
	case id == TimerFencing:
		return c.applyFences()
	case id == timerHandovers:
		return c.reviewHandovers()
	case id == timerRefusals:
		c.probeRefusingBrokers()
	case id == timerBrokerWait:
		c.cluster.endBrokerWait()
	case id == timerGatherWait:
		c.cluster.backlog.gathering = false
	}
	return nil
}
