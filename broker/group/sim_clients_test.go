package group

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/topicref"
)

type simPartition = consumergroup.Partition

// simClient is one process of a consumer. It has one request in flight, and a request is handled
// before the next one or never; docs/reference/limits.md lists what happens otherwise.
//
// The client owns a partition from the response that assigns it until the client revokes it, stops,
// or its lease ends. The lease ends simTimeoutMs after the client sent the last request whose
// response confirmed all its partitions. If the coordinator removes the client any earlier, the
// check for partitions with two owners fails.
type simClient struct {
	s                  *sim
	name               string
	instance           *string
	classic, eager     bool
	topics             []string
	regex              string
	stopped            bool
	id                 string
	epoch              int32
	owned              []simPartition
	leaseEndMs         int64
	assigned, reported []simPartition // the last assignment received; the partitions last reported as owned
	full               bool           // consumer protocol: the next heartbeat sends all fields
	rejoin             bool           // classic protocol: the client must send JoinGroup next
}

func without(list, unwanted []simPartition) []simPartition {
	return slices.DeleteFunc(append([]simPartition{}, list...), func(p simPartition) bool { return slices.Contains(unwanted, p) })
}

// call sends a request. Exactly one of received and lost is called, unless the client has stopped.
func call[T any](c *simClient, timeoutMs int64, send func(core *Core, reply func(T)), received func(T), lost func()) {
	s, over := c.s, false
	finish := func(f func()) {
		if !over && !c.stopped {
			over = true
			f()
		}
	}
	s.after(timeoutMs, func() { finish(lost) })
	disconnect := func() { s.after(s.between(100, 600), func() { finish(lost) }) }
	s.after(s.between(1, 50), func() {
		if s.core == nil || s.chance(3) {
			s.count("lost request")
			disconnect()
			return
		}
		replied := false
		s.open[&replied] = s.core
		send(s.core, func(response T) {
			if replied {
				s.fail("a request of %s got two responses", c.name)
			}
			replied = true
			delete(s.open, &replied)
			if s.chance(4) {
				s.count("lost response")
				disconnect()
				return
			}
			s.after(s.between(1, 50), func() { finish(func() { received(response) }) })
		})
		s.runEffects()
	})
}

// next schedules the client's next step. A client sometimes stalls for longer than its session.
func (c *simClient) next(delayMs int64) {
	if c.s.chance(1) {
		c.s.count("stall")
		delayMs += c.s.between(0, 2*simTimeoutMs)
	}
	c.s.after(delayMs, c.step)
}

func (c *simClient) step() {
	if c.stopped {
		return
	}
	if len(c.owned) > 0 && c.leaseEndMs <= c.s.nowMs {
		c.s.note("%s: its lease has ended", c.name)
		c.reset()
	}
	switch {
	case len(c.owned) > 0 && c.s.rng.IntN(4) == 0:
		c.commit()
	case !c.classic:
		c.heartbeat()
	case c.rejoin:
		c.join()
	default:
		c.classicHeartbeat()
	}
}

// reset gives up all partitions in order to join again.
func (c *simClient) reset() {
	c.owned, c.assigned, c.epoch, c.full, c.rejoin = nil, nil, 0, true, true
}

func (c *simClient) finishRevoking() { c.owned = without(c.owned, without(c.owned, c.assigned)) }

func (c *simClient) retry() {
	c.full = true
	c.next(c.s.between(50, 300))
}

func (c *simClient) commit() {
	s, p := c.s, c.owned[c.s.rng.IntN(len(c.owned))]
	tp := topicref.TopicPartition{Topic: s.topics.Name(p.Topic), Partition: p.Index}
	req := &CommitRequest{Group: simGroup, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch, BeforeV9: c.classic}
	call(c, simRequestTimeoutMs, func(core *Core, reply func(CommitResult)) {
		s.lastOffset++ // offsets rise in the order in which the coordinator handles them
		req.Offsets = []Commit{{TopicPartition: tp, Offset: s.lastOffset, TimeMs: NoTime, RetentionMs: NoTime}}
		core.Commit(s.nowMs, req, reply)
	}, func(r CommitResult) {
		if r.Errs[0] == nil {
			s.count("commit")
			s.acked[tp] = max(s.acked[tp], req.Offsets[0].Offset)
		}
		c.next(0)
	}, c.retry)
}

func (c *simClient) heartbeat() {
	s, sentMs := c.s, c.s.nowMs
	if s.rng.IntN(3) > 0 {
		c.finishRevoking()
	}
	owned, full := append([]simPartition{}, c.owned...), c.full
	req := consumergroup.Request{Group: simGroup, MemberID: c.id, Epoch: c.epoch, InstanceID: c.instance, RebalanceTimeoutMs: -1, MayDescribe: func(string) bool { return true }}
	if full {
		req.RebalanceTimeoutMs, req.Topics, req.Regex, req.Assignor = simTimeoutMs, c.topics, new(c.regex), &s.assignor
	}
	if full || !slices.Equal(owned, c.reported) {
		req.Owned = owned
	}
	if s.planted == revocationNotAwaited {
		req.Owned = []simPartition{}
	}
	c.full, c.reported = false, owned
	call(c, simRequestTimeoutMs, func(core *Core, reply func(consumergroup.Response)) {
		if full && s.chance(10) {
			s.count("duplicate heartbeat")
			core.consumerHeartbeat(s.nowMs, new(req), func(consumergroup.Response) {})
		}
		core.consumerHeartbeat(s.nowMs, &req, reply)
	}, func(r consumergroup.Response) {
		s.note("%s: heartbeat in epoch %d owning %d: epoch %d, assigned %v %d, error %v", c.name, req.Epoch, len(owned), r.Epoch, r.HasAssignment, len(r.Assignment), r.Err)
		if isAny(r.Err, kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.FencedInstanceID, kerr.GroupIDNotFound) {
			c.reset()
		}
		if r.Err != nil {
			c.retry()
			return
		}
		if c.epoch = r.Epoch; r.HasAssignment {
			c.assigned = r.Assignment
			c.owned = append(c.owned, without(c.assigned, c.owned)...)
		}
		if len(without(owned, c.assigned)) == 0 {
			c.leaseEndMs = sentMs + simTimeoutMs
		}
		c.next(s.between(10, int64(r.IntervalMs)))
	}, c.retry)
}

func (c *simClient) classicFailed(err error) {
	switch {
	case isAny(err, kerr.UnknownMemberID, kerr.FencedInstanceID):
		c.reset()
		c.id = ""
	case errors.Is(err, kerr.IllegalGeneration):
		c.reset()
	case errors.Is(err, kerr.RebalanceInProgress):
		c.rejoin = true
	}
	c.retry()
}

func (c *simClient) classicHeartbeat() {
	s, sentMs := c.s, c.s.nowMs
	req := &HeartbeatRequest{Group: simGroup, Generation: c.epoch, MemberID: c.id, InstanceID: c.instance}
	call(c, simRequestTimeoutMs, func(core *Core, reply func(error)) { core.Heartbeat(s.nowMs, req, reply) }, func(err error) {
		s.note("%s: Heartbeat in generation %d: %v", c.name, req.Generation, err)
		if err != nil {
			c.classicFailed(err)
			return
		}
		c.leaseEndMs = sentMs + simTimeoutMs
		c.next(s.between(10, simIntervalMs))
	}, c.retry)
}

func (c *simClient) join() {
	s := c.s
	if c.finishRevoking(); c.eager {
		c.owned = nil
	}
	// Include user data that changes with the topics. Changed metadata makes the coordinator
	// rebalance even if this member is not the leader.
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.topics, UserData: fmt.Append(nil, s.topics.version, c.id == "")}
	for _, p := range c.owned {
		subscription.OwnedPartitions = append(subscription.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: s.topics.Name(p.Topic), Partitions: []int32{p.Index}})
	}
	req := &JoinRequest{
		Group: simGroup, MemberID: c.id, InstanceID: c.instance, RequireMemberID: c.instance == nil, ClientID: c.name,
		RebalanceTimeoutMs: simTimeoutMs, SessionTimeoutMs: simTimeoutMs, ProtocolType: consumerProtocolType,
		Protocols: []Protocol{{Name: "sticky", Metadata: subscription.AppendTo(nil)}},
	}
	owned, seen := slices.Clone(c.owned), s.topics
	call(c, simTimeoutMs+simRequestTimeoutMs, func(core *Core, reply func(JoinResult)) { core.Join(s.nowMs, req, reply) }, func(r JoinResult) {
		s.note("%s: JoinGroup as %q owning %d: %q, generation %d, leader %q, error %v", c.name, req.MemberID, len(owned), r.MemberID, r.Generation, r.LeaderID, r.Err)
		if r.Err == nil || errors.Is(r.Err, kerr.MemberIDRequired) {
			c.id = r.MemberID
		}
		if r.Err != nil {
			c.classicFailed(r.Err)
			return
		}
		c.epoch = r.Generation
		c.sync(s.assignAsLeader(r.Members), owned, seen, subscription.Topics, req.MemberID == "")
	}, c.retry)
}

func (c *simClient) sync(assignments []Assignment, owned []simPartition, seen *simTopics, topics []string, first bool) {
	s, sentMs := c.s, c.s.nowMs
	req := &SyncRequest{Group: simGroup, Generation: c.epoch, MemberID: c.id, InstanceID: c.instance, Assignments: assignments}
	call(c, simTimeoutMs+simRequestTimeoutMs, func(core *Core, reply func(SyncResult)) { core.Sync(s.nowMs, req, reply) }, func(r SyncResult) {
		var a kmsg.ConsumerMemberAssignment
		if len(r.Assignment) > 0 && a.ReadFrom(r.Assignment) != nil {
			s.fail("%s got an unreadable assignment", c.name)
		}
		s.note("%s: SyncGroup in generation %d: %v, error %v", c.name, req.Generation, a.Topics, r.Err)
		if r.Err != nil {
			c.classicFailed(r.Err)
			return
		}
		c.assigned = nil
		for _, t := range a.Topics {
			c.assigned = append(c.assigned, s.topics.partitions(t.Topic, t.Partitions)...)
		}
		c.owned = append(c.owned, without(c.assigned, c.owned)...)
		revoked := len(without(owned, c.assigned)) > 0
		if !revoked {
			c.leaseEndMs = sentMs + simTimeoutMs
		}
		// Also rejoin after the first join: a restarted static member causes no rebalance with that
		// join, even if its subscription has changed.
		c.rejoin = revoked || seen != s.topics || first || !slices.Equal(topics, c.topics)
		c.next(s.between(1, 200))
	}, c.retry)
}

// assignAsLeader is a cooperative assignor: a partition that changes its owner is first given to no
// member.
func (s *sim) assignAsLeader(members []JoinedMember) (list []Assignment) {
	subscriptions := make([]kmsg.ConsumerMemberMetadata, len(members))
	owners := map[simPartition]int{}
	for i, m := range members {
		if subscriptions[i].ReadFrom(m.Metadata) != nil {
			s.fail("the leader got an unreadable subscription")
		}
		for _, t := range subscriptions[i].OwnedPartitions {
			for _, p := range s.topics.partitions(t.Topic, t.Partitions) {
				owners[p] = i
			}
		}
	}
	assigned := make([]kmsg.ConsumerMemberAssignment, len(members))
	for name := range s.topics.Names() {
		var subscribers []int
		for i := range members {
			if slices.Contains(subscriptions[i].Topics, name) {
				subscribers = append(subscribers, i)
			}
		}
		id, count := s.topics.Topic(name)
		for index := int32(0); index < count && len(subscribers) > 0; index++ {
			to := subscribers[int(index)%len(subscribers)]
			if owner, owned := owners[simPartition{Topic: id, Index: index}]; !owned || owner == to {
				assigned[to].Topics = append(assigned[to].Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: []int32{index}})
			}
		}
	}
	for i, m := range members {
		list = append(list, Assignment{m.MemberID, assigned[i].AppendTo(nil)})
	}
	return list
}

// stop ends the process, with or without leaving the group.
func (c *simClient) stop(leave bool) {
	s := c.s
	c.stopped, c.owned = true, nil
	if !leave || c.classic && (c.instance != nil || c.id == "") {
		return
	}
	s.after(60, func() { // wait until the client's request in flight has been handled
		switch {
		case s.core == nil:
			return
		case c.classic:
			s.core.Leave(s.nowMs, &LeaveRequest{Group: simGroup, Members: []LeavingMember{{MemberID: c.id}}}, func(LeaveResult) {})
		default:
			req := &consumergroup.Request{Group: simGroup, MemberID: c.id, InstanceID: c.instance, Epoch: -1}
			if c.instance != nil {
				req.Epoch = -2
			}
			s.core.consumerHeartbeat(s.nowMs, req, func(consumergroup.Response) {})
		}
		s.runEffects()
	})
}
