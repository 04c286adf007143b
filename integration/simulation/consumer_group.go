package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group"
	"barnabas/broker/senders"
	"barnabas/internal/base/topicref"
)

// consumerGroup is the client side of a consumer group. Its members join, share the partitions of a
// topic, process them, pause, leave or crash, and rejoin.
type consumerGroup struct {
	s       *Sim
	name    string
	topic   string // the subscribed topic
	members []*member
	offsets *offsetHistory
}

// member is one client of a group.
type member struct {
	s        *Sim
	group    *consumerGroup
	instance *string // the group.instance.id; nil unless the member is static
	t        *transformer

	id          string // empty until the coordinator assigns it
	generation  int32
	coordinator *node // the node from which the member got its assignment
	assigned    []topicref.TopicPartition
	at          map[topicref.TopicPartition]int64 // the position in each partition
	known       map[topicref.TopicPartition]bool  // whether the committed offset has been fetched
	// joinCount counts the member's joins. Callbacks from an earlier join are ignored.
	joinCount int
	gone      bool
	// wasReplaced is set when another process has replaced this member.
	wasReplaced     bool
	asleep          bool
	heldWhilePaused []func()

	toBrokers connections
}

const (
	memberSessionTimeout   = 1000 * time.Millisecond
	memberRebalanceTimeout = 1500 * time.Millisecond
	requestTimeout         = 700 * time.Millisecond
	rangeProtocol          = "range"
)

// sendRequest sends a client's request to a node. onResponse is called once, with the response or
// after the timeout. A request that arrives after the timeout takes effect only if late is set,
// because a real connection keeps its requests in order.
func sendRequest[R any](m *member, n *node, timeout time.Duration, late bool, do func(*broker, func(R)), onResponse func(r R, responded bool)) {
	sendRequestVia(m, n, timeout, late, m.s.deliverClientRequest, do, onResponse)
}

// sendRequestVia is like sendRequest, but the caller supplies the function carry, which delivers
// the request to the node.
func sendRequestVia[R any](m *member, n *node, timeout time.Duration, late bool, carry func(*node, func()),
	do func(*broker, func(R)), onResponse func(r R, responded bool)) {
	s, over := m.s, false
	finish := func(r R, responded bool) {
		if !over {
			over = true
			m.runWhenAwake(func() { onResponse(r, responded) })
		}
	}
	if n == nil {
		timeout = 100 * time.Millisecond
	}
	s.w.schedule(timeout, func() {
		var none R
		finish(none, false)
	})
	if n == nil {
		return
	}
	carry(n, func() {
		if over && !late || n.broker.logs == nil || n.broker.epoch == 0 || n.broker.failed {
			return
		}
		processID := n.processID
		do(n.broker, func(r R) {
			if n.processID == processID && !n.broker.failed {
				s.deliverClientResponse(n, func() { finish(r, true) })
			}
		})
		n.broker.afterStep()
	})
}

// begin starts a client process.
func (m *member) begin() {
	m.gone, m.id, m.toBrokers = false, "", nil
	m.rejoin("")
}

// runWhenAwake runs do now, or after the process resumes if it is paused.
func (m *member) runWhenAwake(do func()) {
	if m.asleep {
		m.heldWhilePaused = append(m.heldWhilePaused, do)
	} else {
		do()
	}
}

func (m *member) schedule(after time.Duration, do func()) {
	m.s.w.schedule(after, func() { m.runWhenAwake(do) })
}

// sleep pauses the process. It then continues with its old generation and producer epoch (H56).
func (m *member) sleep(long time.Duration) (wasAwake bool) {
	if m.asleep {
		return false
	}
	m.s.tookEffect(pauseMember, long)
	m.s.w.tracef("%s of %s sleeps", m, m.group.name)
	m.asleep = true
	m.s.w.schedule(long, func() {
		m.s.w.tracef("%s of %s wakes up", m, m.group.name)
		m.asleep = false
		held := m.heldWhilePaused
		m.heldWhilePaused = nil
		for _, do := range held {
			m.runWhenAwake(do)
		}
	})
	return true
}

// rejoin drops the member's assignment and joins the group again.
func (m *member) rejoin(why string) {
	if m.gone {
		return
	}
	if m.wasReplaced {
		m.end(false)
		return
	}
	m.joinCount++
	turn := m.joinCount
	if why != "" {
		m.s.w.tracef("%s of %s joins again: %s", m, m.group.name, why)
	}
	m.assigned, m.coordinator = nil, nil
	m.at, m.known = map[topicref.TopicPartition]int64{}, map[topicref.TopicPartition]bool{}
	m.schedule(m.s.w.between(20*time.Millisecond, 120*time.Millisecond), func() {
		if m.joinCount == turn {
			m.join(turn)
		}
	})
}

func (m *member) String() string {
	if m.instance != nil {
		return *m.instance
	}
	return "member " + m.id
}

func (m *member) join(turn int) {
	to := m.s.leaderFor(coordinatorPartition(offsetsTopic, m.group.name))
	req := &group.JoinRequest{Group: m.group.name, MemberID: m.id, InstanceID: m.instance, RequireMemberID: m.instance == nil,
		CanSkipAssignment: true, ClientID: "client", ClientHost: "sim",
		RebalanceTimeoutMs: int32(memberRebalanceTimeout.Milliseconds()), SessionTimeoutMs: int32(memberSessionTimeout.Milliseconds()), ProtocolType: "consumer",
		Protocols: []group.Protocol{{Name: rangeProtocol, Metadata: []byte(m.group.topic)}}}
	m.s.bugInjector.removeInstanceID(req)
	sendRequest(m, to, memberRebalanceTimeout+requestTimeout, true, func(b *broker, reply func(group.JoinResult)) {
		b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) { core.Join(nowMs, req, reply) },
			func(err error) { reply(group.JoinResult{Err: err}) })
	}, func(r group.JoinResult, responded bool) {
		switch {
		case m.joinCount != turn:
		case !responded:
			m.rejoin("nobody answers")
		case r.Err == kerr.MemberIDRequired:
			m.id = r.MemberID
			m.rejoin("")
		case r.Err != nil:
			m.onCoordinatorError(r.Err)
		default:
			m.id, m.generation = r.MemberID, r.Generation
			m.sync(turn, to, m.assign(&r))
		}
	})
}

// onCoordinatorError handles an error response from the coordinator.
func (m *member) onCoordinatorError(err error) {
	switch err {
	case kerr.UnknownMemberID:
		m.id = ""
	case kerr.FencedInstanceID:
		m.end(false) // another member has the same instance id
		return
	}
	m.rejoin(err.Error())
}

// assign assigns the partitions round-robin if this member is the group leader.
func (m *member) assign(r *group.JoinResult) []group.Assignment {
	if r.LeaderID != r.MemberID || r.SkipAssignment {
		return nil
	}
	ids := make([]string, len(r.Members))
	for i := range r.Members {
		ids[i] = r.Members[i].MemberID
	}
	slices.Sort(ids)
	list := make([]group.Assignment, len(ids))
	for i, id := range ids {
		list[i].MemberID = id
	}
	for p := range durablePartitions {
		to := &list[p%len(list)]
		to.Data = fmt.Appendf(to.Data, "%s %d,", m.group.topic, p)
	}
	return list
}

func (m *member) sync(turn int, to *node, list []group.Assignment) {
	protocol, kind := rangeProtocol, "consumer"
	req := &group.SyncRequest{Group: m.group.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance,
		ProtocolType: &kind, Protocol: &protocol, Assignments: list}
	generation, id := m.generation, m.id
	sendRequest(m, to, memberRebalanceTimeout+requestTimeout, true, func(b *broker, reply func(group.SyncResult)) {
		b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) {
			core.Sync(nowMs, req, func(r group.SyncResult) {
				if r.Err == nil {
					m.group.offsets.recordAssignment(m, id, generation, parseAssignment(r.Assignment))
				}
				reply(r)
			})
		}, func(err error) { reply(group.SyncResult{Err: err}) })
	}, func(r group.SyncResult, responded bool) {
		switch {
		case m.joinCount != turn:
		case !responded:
			m.rejoin("nobody brings an assignment")
		case r.Err != nil:
			m.onCoordinatorError(r.Err)
		default:
			m.assigned, m.coordinator = parseAssignment(r.Assignment), to
			m.s.Done.Joins++
			m.scheduleHeartbeat(turn)
			m.scheduleProcessing(turn)
		}
	})
}

func parseAssignment(data []byte) []topicref.TopicPartition {
	var list []topicref.TopicPartition
	for part := range strings.SplitSeq(string(data), ",") {
		var tp topicref.TopicPartition
		if _, err := fmt.Sscanf(part, "%s %d", &tp.Topic, &tp.Partition); err == nil {
			list = append(list, tp)
		}
	}
	return list
}

func (m *member) scheduleHeartbeat(turn int) {
	m.schedule(m.s.w.between(150*time.Millisecond, 300*time.Millisecond), func() {
		if m.joinCount != turn {
			return
		}
		req := &group.HeartbeatRequest{Group: m.group.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance}
		sendRequest(m, m.coordinator, requestTimeout, true, func(b *broker, reply func(error)) {
			b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) { core.Heartbeat(nowMs, req, reply) }, reply)
		}, func(err error, responded bool) {
			switch {
			case m.joinCount != turn:
			case !responded:
				m.rejoin("no heart is heard")
			case err == kerr.CoordinatorLoadInProgress, err == nil:
				m.scheduleHeartbeat(turn)
			default:
				m.onCoordinatorError(err)
			}
		})
	})
}

// scheduleProcessing periodically processes one of the member's partitions.
func (m *member) scheduleProcessing(turn int) {
	m.schedule(m.s.w.between(10*time.Millisecond, 60*time.Millisecond), func() {
		if m.joinCount != turn {
			return
		}
		next := func() { m.scheduleProcessing(turn) }
		if len(m.assigned) == 0 {
			next()
			return
		}
		tp := pick(m.s.w, m.assigned)
		switch {
		case !m.known[tp]:
			m.fetchOffset(turn, tp, next)
		case m.t != nil:
			m.t.transform(turn, tp, next)
		case m.s.faultsOver:
			next()
		default:
			m.commit(turn, tp, next)
		}
	})
}

// fetchOffset fetches the committed offset of a partition from the coordinator. It waits for
// offsets that an open transaction may still change.
func (m *member) fetchOffset(turn int, tp topicref.TopicPartition, next func()) {
	req := &group.FetchOffsetsRequest{Group: m.group.name, Partitions: []topicref.TopicPartition{tp}, RequireStable: true}
	if m.s.hasPlantedBug("open offsets are taken for stable") {
		req.RequireStable = false
	}
	sendRequest(m, m.coordinator, requestTimeout, true, func(b *broker, reply func(group.FetchOffsetsResult)) {
		b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) {
			core.FetchOffsets(nowMs, req, func(r group.FetchOffsetsResult) {
				m.group.offsets.checkFetched(b.n, &r.Offsets[0])
				reply(r)
			})
		}, func(err error) { reply(group.FetchOffsetsResult{Err: err}) })
	}, func(r group.FetchOffsetsResult, responded bool) {
		switch {
		case m.joinCount != turn:
		case !responded:
			m.rejoin("nobody knows the offset")
		case r.Err != nil:
			m.onCoordinatorError(r.Err)
		case r.Offsets[0].Err != nil:
			next()
		default:
			m.known[tp], m.at[tp] = true, max(0, r.Offsets[0].Offset)
			next()
		}
	})
}

// commit advances the offset of a non-transactional member and commits it.
func (m *member) commit(turn int, tp topicref.TopicPartition, next func()) {
	offset := m.at[tp] + int64(1+m.s.w.rand.IntN(3))
	a := m.group.offsets.newCommitAttempt(m, tp, offset)
	req := &group.CommitRequest{Group: m.group.name, Generation: m.generation, MemberID: m.id, InstanceID: m.instance,
		Offsets: []group.Commit{{TopicPartition: tp, Offset: offset, LeaderEpoch: -1, Metadata: a.metadata(), TimeMs: group.NoTime, RetentionMs: group.NoTime}}}
	a.member, a.sent = m.id, m.s.w.now
	sendLateCheckedRequest(m, m.coordinator, false, func(b *broker, c *connection, reply func(error)) {
		m.group.offsets.noteDelivered(a)
		req.From = c.requestOrigin(senders.Member(req.Group, a.member), senders.Commits)
		m.s.bugInjector.alterStaleCommit(m.group, req)
		b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) {
			a.coordinator = core
			core.Commit(nowMs, req, func(r group.CommitResult) {
				if r.Errs[0] == nil {
					m.group.offsets.checkAcceptedCommit(a)
					m.group.offsets.checkLate(a)
					m.group.offsets.raiseOldestFetchable(a)
				}
				reply(r.Errs[0])
			})
		}, reply)
	}, func(err error, responded bool) {
		switch {
		case m.joinCount != turn:
		case !responded:
			next() // the outcome of the commit is unknown
		case err != nil:
			m.onCoordinatorError(err)
		default:
			m.at[tp] = offset
			m.s.Done.Commits++
			next()
		}
	})
}

// end stops a client process, with or without LeaveGroup. A new process starts some time later.
func (m *member) end(sendLeave bool) {
	if m.gone {
		return
	}
	m.gone = true
	m.joinCount++
	if sendLeave && m.coordinator != nil {
		req := &group.LeaveRequest{Group: m.group.name, Members: []group.LeavingMember{{MemberID: m.id, InstanceID: m.instance}}}
		sendRequest(m, m.coordinator, requestTimeout, true, func(b *broker, reply func(group.LeaveResult)) {
			b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) { core.Leave(nowMs, req, reply) }, func(error) {})
		}, func(group.LeaveResult, bool) {})
	}
	if !m.wasReplaced {
		m.s.w.schedule(m.s.w.between(100*time.Millisecond, 3*time.Second), m.begin)
	}
}
