package simulation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition/logends"
	"barnabas/controller"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// node is one server: the product's controller state machine, and models of the ZooKeeper client,
// the controller's request queues, timers and the broker.
type node struct {
	s  *Sim
	id int32
	// processID increases at each start and crash. Events scheduled for an earlier process are
	// dropped.
	processID       int
	deniesUntil     time.Duration // the end of the time in which an ACL denies the controller's requests
	up              bool
	paused          bool
	heldWhilePaused []func()
	needsCheck      bool // the node has run since its replicas were last checked
	// cutFromZK keeps the node from reaching any ZooKeeper server.
	cutFromZK bool

	zk          *zkClient
	oldSessions []int64
	// previousSession is the ZooKeeper session of the previous process if that was killed, as
	// recorded in the log directory.
	previousSession *session
	core            *controller.Core
	status          controller.StatusChanged
	queues          map[int32]*controlQueue
	timers          map[controller.TimerID]int
	waiting         map[uint64]func(kmsg.Response)
	broker          *broker
	failureDetector *failureDetector // nil without fencing
	// requestSeq numbers the controller requests that the node has sent, across restarts.
	requestSeq int
	// disk keeps its content when the process ends.
	disk   *vfstest.CrashFS
	volume volume
	// undoneOps is how many of the last disk operations a crash comes before; see mayDieSince.
	undoneOps int
	// logEnds is the host's shared memory, or nil if the next process does not find the last one's.
	logEnds *logends.Heap
	// logEndsCopy is their copy in the log directory. It is void after a power cut, and on another disk.
	logEndsCopy logends.HeapCopy
	powerLost   time.Duration // when the node last lost power
	clockOffset time.Duration
	stopped     time.Duration // when the node's process last ended

	// generation and generationInZK are the log directory's generation (see generations.go) as
	// stored on disk and in ZooKeeper.
	generation, generationInZK int64
	olderDiskCopy              *diskCopy
	incompleteLogs             map[incarnation]lossReason
	damaged                    map[topicref.TopicPartition]bool // logs that count as damaged until a scrub passes
	damagedRecords             map[topicref.TopicPartition][]damagedRecords
	badBlocks                  []badBlock
	// idsBeforeDamage holds the topic id of each log whose partition.metadata was damaged.
	idsBeforeDamage map[topicref.TopicPartition]topicref.TopicID
	// filesWereDamaged is set once any of the node's files were lost or damaged.
	filesWereDamaged bool
	// lostGeneration is set if the log directory's generation was lost and no LeaderAndIsr request
	// has arrived since.
	lostGeneration bool
	// lostWrites is set once a power cut or a disk error may have lost writes.
	lostWrites     bool
	listsAreVoid   bool // the lists of segments were void at a start, and may still be
	diskFailsUntil time.Duration
	stalledUntil   time.Duration
	// checkpointedWatermarks holds the high watermarks that the broker had to checkpoint when it
	// last advanced its generation. See soleISRWatermarks.
	checkpointedWatermarks map[incarnation]int64
}

// runInProcess runs do in the given process: now, after it resumes, or never if it has ended.
func (n *node) runInProcess(processID int, do func()) {
	switch {
	case n.processID != processID || !n.up:
	case n.paused:
		n.heldWhilePaused = append(n.heldWhilePaused, do)
	default:
		n.needsCheck = true
		do()
	}
}

// later schedules do for the node's current process.
func (n *node) later(after time.Duration, do func()) {
	processID := n.processID
	n.s.w.schedule(after, func() { n.runInProcess(processID, do) })
}

func (n *node) start() {
	n.processID++
	n.up, n.paused, n.heldWhilePaused, n.oldSessions = true, false, nil, nil
	n.s.w.tracef("node %d: starts", n.id)
	n.status = controller.StatusChanged{ControllerID: -1}
	n.queues, n.timers, n.waiting = map[int32]*controlQueue{}, map[controller.TimerID]int{}, map[uint64]func(kmsg.Response){}
	n.awaitReads()
	n.mayVoidSegmentLists()
	n.broker = newBroker(n)
	n.core = controller.NewCore(n.s.coreConfig(n))
	n.zk = newZKClient(n)
	n.later(n.s.w.between(0, tickEvery), n.tick)
	n.planScrub()
	n.startCleaner()
	n.startFailureDetector()
}

// startAgain starts a node that is down.
func (n *node) startAgain() {
	if !n.up {
		n.start()
	}
}

func (n *node) crash(how crashKind) {
	if !n.up {
		return
	}
	if n.s.only.overlaps {
		n.stopWithDamage()
	} else if len(n.damaged) > 0 && !n.broker.failed && !n.broker.closed && n.undoneOps == 0 {
		n.s.avoid(scrubBeforeStop)
		n.scrub(func(log *commitlog.Log) bool { return n.damaged[log.TP()] })
	}
	n.s.w.tracef("node %d: crashes", n.id)
	n.up, n.stopped = false, n.s.w.now
	if how != processCrash {
		n.s.allowTornTails(n)
		n.logEndsCopy.Remove()
	}
	// A container has new shared memory at each start. Other brokers lose it at every third.
	if how != processCrash || n.s.only.containers || n.processID%6 == 5 || n.s.bugInjector.dropsSharedMemory() {
		n.logEnds = nil
	}
	n.processID++
	n.disk.Inject(nil)
	n.disk = n.disk.Image(n.disk.Ops()-n.undoneOps, vfstest.Adversary(how), n.s.w.rand.Uint64())
	n.s.bugInjector.fakeCleanShutdown(n, how)
	n.broker.die()
	n.core.Stop(n.s.wallClock()) // the effects that Stop returns are dropped, as in a crash
	n.zk.close()
	n.previousSession = nil
	if n.zk.session != nil {
		n.s.zk.startExpiry(n.zk.session)
		if how == processCrash {
			n.previousSession = n.zk.session
		}
	}
}

func (n *node) pause() {
	if n.up && !n.paused {
		n.s.w.tracef("node %d: pauses", n.id)
		n.paused = true
		if n.zk.session != nil {
			n.s.zk.startExpiry(n.zk.session)
		}
	}
}

// resume runs the deferred events in order, before the node learns whether its session has expired.
func (n *node) resume() {
	if !n.paused {
		return
	}
	n.s.w.tracef("node %d: goes on", n.id)
	n.paused, n.needsCheck = false, true
	held := n.heldWhilePaused
	n.heldWhilePaused = nil
	for i, do := range held {
		if n.paused || !n.up {
			n.heldWhilePaused = append(n.heldWhilePaused, held[i:]...)
			return
		}
		do()
	}
	switch s := n.zk.session; {
	case s == nil:
	case s.expired:
		n.later(n.s.w.between(0, 20*time.Millisecond), n.zk.cut)
	case n.zk.connected:
		n.s.zk.cancelExpiry(s)
	}
}

// sessionStarted is called by the ZooKeeper client when it has a new session.

func (n *node) sessionStarted() {
	n.endPreviousSession()
	n.register()
}

// endPreviousSession closes the session of the killed previous process, if the scenario enables
// that. At every second restart it waits for the session to expire instead, as a broker on another
// machine would.
func (n *node) endPreviousSession() {
	// processID is odd while a process runs, so this matches every second restart.
	if n.s.only.closesOldSession && n.previousSession != nil && !n.previousSession.expired && n.processID%4 == 3 {
		n.s.Done.Ended++
		n.s.zk.expire(n.previousSession)
	}
	n.previousSession = nil
}

// register creates the broker's ephemeral node. It deletes a node left by its own earlier session,
// and waits for any other to expire.
func (n *node) register() {
	path := zkstate.BrokerIDPath(n.id)
	again := func() { n.later(n.s.w.between(50*time.Millisecond, 200*time.Millisecond), n.register) }
	session := n.zk.session
	if session == nil {
		return
	}
	n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.CreateEphemeral(path, n.registration())}, done: func([]zkstate.Result, error) {
		n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.Get(path)}, done: func(rs []zkstate.Result, err error) {
			switch {
			case n.zk.session != session || errors.Is(err, zkstate.ErrSessionExpired):
			case err != nil || len(rs) == 0 || rs[0].Err != nil:
				again()
			case rs[0].Stat.EphemeralOwner == session.id || n.s.hasPlantedBug("a registration of any session is the own"):
				n.onRegistered(rs[0].Stat.Czxid)
			case slices.Contains(n.oldSessions, rs[0].Stat.EphemeralOwner):
				n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.Delete(path, zkstate.AnyVersion)}, done: func([]zkstate.Result, error) { again() }})
			default:
				again()
			}
		}})
	}})
}

func (n *node) registration() []byte {
	return zkstate.Broker{ID: n.id, Version: 5, JMXPort: -1, Endpoints: []zkstate.Endpoint{
		{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "sim", Port: 9000 + n.id}}}.Encode()
}

func (n *node) onRegistered(epoch int64) {
	if epoch == n.broker.epoch {
		return
	}
	n.s.w.tracef("node %d: registered with broker epoch %d", n.id, epoch)
	n.s.check(epoch > n.broker.epoch, "I9: broker %d had epoch %d and registers with %d", n.id, n.broker.epoch, epoch)
	n.broker.onRegistered(epoch)
	n.noteRunning(epoch)
	n.step(controller.SessionReady{Session: n.zk.session.id, Generation: n.zk.sessions})
}

func (n *node) sessionExpired(id int64) {
	n.oldSessions = append(n.oldSessions, id)
	n.step(controller.SessionExpired{Session: id})
}

func (n *node) onZnodeChanged(path string) { n.step(controller.NodeChanged{Path: path}) }

// step passes an event to the controller state machine and carries out its effects.
func (n *node) step(ev controller.Event) {
	for _, e := range n.core.Step(n.s.wallClock(), ev) {
		n.carryOut(e)
	}
}

func (n *node) carryOut(e controller.Effect) {
	switch e := e.(type) {
	case controller.ZKBatch:
		n.s.checkBatch(n, e)
		n.zk.run(e, func(rs []zkstate.Result, err error) { n.step(controller.ZKDone{Tag: e.Tag, Results: rs, Err: err}) })
	case controller.Connect:
		n.queues[e.To.BrokerID] = &controlQueue{from: n, to: e.To}
	case controller.Disconnect:
		if l := n.queues[e.BrokerID]; l != nil && l.to.BrokerEpoch == e.BrokerEpoch {
			l.closed = true
			delete(n.queues, e.BrokerID)
		}
	case controller.Send:
		l := n.queues[e.BrokerID]
		n.s.check(l != nil && l.to.BrokerEpoch == e.BrokerEpoch, "a request is sent to broker %d epoch %d, which is not connected", e.BrokerID, e.BrokerEpoch)
		if l != nil {
			l.queue = append(l.queue, e.Request)
			l.sendNext()
			n.s.bugInjector.fakeLeaderAndISRResponse(n, e)
		}
	case controller.Respond:
		done := n.waiting[e.ID]
		n.s.check(done != nil, "request %d got two responses, or was never sent", e.ID)
		delete(n.waiting, e.ID)
		if done != nil {
			done(e.Response)
		}
	case controller.SetTimer:
		n.timers[e.ID]++
		mine := n.timers[e.ID]
		n.later(e.After, func() {
			if n.timers[e.ID] == mine {
				n.step(controller.TimerFired{ID: e.ID})
			}
		})
	case controller.StopTimers:
		for id := range n.timers {
			n.timers[id]++
		}
	case controller.StatusChanged:
		n.status = e
		n.s.w.tracef("node %d: controller is %d, active %v, epoch %d", n.id, e.ControllerID, e.Active, e.Epoch)
		n.s.checkControllerStatus(n)
	case controller.Log:
		n.s.w.tracef("node %d: %s", n.id, e.Message)
		n.s.noteFencing(e.Message)
		n.s.check(!strings.Contains(e.Message, "illegal state"), "node %d gave up: %s", n.id, e.Message)
	}
}

// handleRequest passes a request from the network to the controller. done is called once, unless
// the node crashes first.
func (n *node) handleRequest(req kmsg.Request, done func(kmsg.Response)) {
	n.s.lastRequestID++
	id := n.s.lastRequestID
	n.waiting[id] = done
	n.step(controller.Requested{ID: id, Request: req})
}

// controlQueue is the queue of controller requests to one broker registration. One request is in
// flight, and is retried until it gets a response.
type controlQueue struct {
	from    *node
	to      controller.Endpoint
	queue   []kmsg.Request
	attempt int
	busy    bool
	closed  bool
}

const controlTimeout = 700 * time.Millisecond

// maxQueuedRequests is far more than faults can explain: a controller that reaches it is in a loop.
const maxQueuedRequests = 1000

func (l *controlQueue) sendNext() {
	l.from.s.check(len(l.queue) < maxQueuedRequests, "I20: node %d has %d requests queued for broker %d", l.from.id, len(l.queue), l.to.BrokerID)
	if l.busy || l.closed || len(l.queue) == 0 {
		return
	}
	l.busy = true
	l.attempt++
	mine, n, req := l.attempt, l.from, l.queue[0]
	current := func() bool { return !l.closed && l.busy && l.attempt == mine }
	processID := n.processID
	target := n.s.nodes[l.to.BrokerID-1]
	n.requestSeq++
	seq, topics := n.requestSeq, n.s.Done.TopicsCreated
	if n.s.hasPlantedBug("deletions of earlier leader epochs") && hasLeaderEpochs(req) && topics == n.s.Done.TopicsCreated {
		n.s.w.schedule(n.s.w.between(0, 2*time.Second), func() {
			target.runInProcess(target.processID, func() { target.broker.handleControl(encodeAndDecode(req)) })
		})
	}
	n.s.deliverBetweenNodes(n, target, func() {
		// A real connection keeps order, so a request that a later one has overtaken is dropped.
		// The exception is a StopReplica with leader epochs, which the broker can recognize as
		// stale. It is dropped too if a topic was created since, because a new topic's leader
		// epochs start again.
		hasEpochs := hasLeaderEpochs(req) && topics == n.s.Done.TopicsCreated
		if !hasEpochs && seq < target.broker.lastSequence[n.id] {
			n.s.avoid(overtakenControlRequest)
			return
		}
		target.broker.lastSequence[n.id] = max(seq, target.broker.lastSequence[n.id])
		resp := target.broker.handleControl(encodeAndDecode(req))
		if resp == nil {
			return
		}
		n.s.deliverBetweenNodes(target, n, func() {
			if n.processID != processID || !current() {
				return
			}
			l.busy = false
			l.queue = l.queue[1:]
			n.step(controller.BrokerAnswered{BrokerID: l.to.BrokerID, BrokerEpoch: l.to.BrokerEpoch, Request: req, Response: resp})
			l.sendNext()
		})
	})
	n.later(controlTimeout, func() {
		if current() {
			l.busy = false
			if n.s.hasPlantedBug("control requests are sent once") {
				l.queue = l.queue[1:]
			}
			l.sendNext()
		}
	})
}

// hasLeaderEpochs reports whether a request is a StopReplica with a real leader epoch for each
// partition (KIP-570). The special epoch value that marks a topic deletion does not count.
func hasLeaderEpochs(req kmsg.Request) bool {
	stop, ok := req.(*kmsg.StopReplicaRequest)
	if !ok || stop.Version < 3 {
		return false
	}
	for _, t := range stop.Topics {
		for _, p := range t.PartitionStates {
			if p.LeaderEpoch < 0 {
				return false
			}
		}
	}
	return true
}

// encodeAndDecode encodes and decodes a request, which drops the fields that its version lacks.
func encodeAndDecode(req kmsg.Request) kmsg.Request {
	copied := kmsg.RequestForKey(req.Key())
	copied.SetVersion(req.GetVersion())
	if err := copied.ReadFrom(req.AppendTo(nil)); err != nil {
		panic(fmt.Sprintf("%T version %d does not decode: %v", req, req.GetVersion(), err))
	}
	return copied
}
