package group

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/internal/consumergroup"
)

// Online migration: a classic group becomes a consumer group when the first member of that protocol
// joins, and a classic group again after the last one has left. In between, the functions here
// serve the classic members.

func classicMember(sessionTimeoutMs int32, protocols []Protocol) *consumergroup.Classic {
	classic := &consumergroup.Classic{SessionTimeoutMs: sessionTimeoutMs}
	for _, p := range protocols {
		classic.Protocols = append(classic.Protocols, consumergroup.Protocol(p))
	}
	return classic
}

// upgrade converts a classic group with members. It waits for the end of a rebalance, since the
// owners of the partitions are not known during one.
func (c *Core) upgrade(nowMs int64, g *group) error {
	env := c.cfg.Consumer
	switch {
	case !g.isConsumers():
		return consumergroup.Errorf(kerr.GroupIDNotFound, "group %s is not a group of consumers", g.name)
	case !env.Upgrade:
		return consumergroup.Errorf(kerr.GroupIDNotFound, "group %s has classic members; stop them first, or set group.consumer.migration.policy=bidirectional", g.name)
	case g.state != Stable || g.joining > 0 || len(g.unsynced) > 0:
		return consumergroup.Errorf(kerr.CoordinatorLoadInProgress, "classic group %s is rebalancing", g.name)
	}
	var joins []*consumergroup.Request
	var assignments [][]byte
	for _, m := range g.order {
		assignments = append(assignments, m.assignment)
		joins = append(joins, &consumergroup.Request{
			MemberID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost,
			RebalanceTimeoutMs: m.rebalanceTimeoutMs, Classic: classicMember(m.sessionTimeoutMs, m.protocols),
		})
	}
	members, err := consumergroup.Upgrade(nowMs, g.name, &env.Config, g.generation, joins, assignments, env.Metadata())
	if err != nil {
		return err
	}
	c.remark("Group %q: upgrading to the consumer protocol with %d classic members", g.name, len(joins))
	for len(g.order) > 0 {
		c.remove(g, g.order[0])
	}
	g.state, g.protocol, g.subscribed = Empty, nil, nil
	c.attach(g, members)
	return nil
}

// downgrade converts a stable consumer group of classic members. The rebalance that follows elects
// a leader, which has to watch the topics from then on.
func (c *Core) downgrade(nowMs int64, g *group) {
	k, md := g.consumer, c.cfg.Consumer.Metadata()
	from := k.Describe()
	c.timers.cancel(k.timer)
	g.consumer, g.generation, g.state, g.stateMs = nil, from.Epoch, Stable, nowMs
	g.leftover = k.Tombstones()
	for _, was := range from.Members {
		m := &member{
			id: was.ID, instanceID: was.InstanceID, clientID: was.ClientID, clientHost: was.ClientHost,
			rebalanceTimeoutMs: was.RebalanceTimeoutMs, sessionTimeoutMs: was.Classic.SessionTimeoutMs,
			assignment: consumergroup.ClassicAssignment(was.Assigned, md),
		}
		for _, p := range was.Classic.Protocols {
			m.protocols = append(m.protocols, Protocol(p))
		}
		c.drop(g, m.id) // it may still be pending from before the upgrade
		g.add(m, consumerProtocolType)
		c.watch(g, m)
		c.heard(m, nowMs)
	}
	g.protocol = new(g.choose())
	g.subscribed = g.subscriptions()
	classic := coordinator.KeyValue{Key: groupKey(g.name), Value: c.cfg.Format.groupValue(g, g.assignments())}
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Records: append(consumerTombstones(g.name, k.Group), classic), Alone: true})
	c.prepareRebalance(g, nowMs, "the last member with the consumer protocol has left")
}

func (c *Core) joinConsumerGroup(nowMs int64, g *group, req *JoinRequest, reply func(JoinResult)) {
	k, env, id := g.consumer, c.cfg.Consumer, req.MemberID
	if found, _ := k.Has(id); req.ProtocolType != consumerProtocolType || !found && !env.Upgrade && !env.Downgrade {
		c.refuseJoin(reply, id, kerr.InconsistentGroupProtocol)
		return
	}
	if id == "" {
		id = c.newMemberID(*cmp.Or(req.InstanceID, &req.ClientID))
		if req.InstanceID == nil && req.RequireMemberID {
			c.refuseJoin(reply, id, kerr.MemberIDRequired)
			return
		}
	}
	join := &consumergroup.Request{
		MemberID: id, InstanceID: req.InstanceID, ClientID: req.ClientID, ClientHost: req.ClientHost,
		RebalanceTimeoutMs: req.RebalanceTimeoutMs, Classic: classicMember(req.SessionTimeoutMs, req.Protocols),
	}
	var resp consumergroup.Response
	c.submit(nowMs, g, consumerEvent{
		run: func(nowMs int64) { resp = k.ClassicJoin(nowMs, join, req.MemberID != "", env.Metadata()) },
		done: func(err error) {
			if err = cmp.Or(err, resp.Err); err != nil {
				c.refuseJoin(reply, req.MemberID, err)
				return
			}
			// No member is the leader: the coordinator assigns.
			r := JoinResult{Generation: resp.Epoch, MemberID: id, ProtocolType: &req.ProtocolType, Protocol: &req.Protocols[0].Name}
			c.answer(func() { reply(r) })
		},
	})
}

func (c *Core) syncConsumerGroup(nowMs int64, g *group, req *SyncRequest, reply func(SyncResult)) {
	k, r := g.consumer, SyncResult{ProtocolType: new(consumerProtocolType), Protocol: new("")}
	c.submit(nowMs, g, consumerEvent{
		run: func(nowMs int64) {
			from := &consumergroup.Request{MemberID: req.MemberID, InstanceID: req.InstanceID, Epoch: req.Generation}
			r.Assignment, *r.Protocol, r.Err = k.ClassicSync(nowMs, from, c.cfg.Consumer.Metadata())
		},
		done: func(err error) {
			if err = cmp.Or(err, r.Err); err != nil {
				r = SyncResult{Err: err}
			}
			c.answer(func() { reply(r) })
		},
	})
}

func (c *Core) heartbeatConsumerGroup(nowMs int64, g *group, req *HeartbeatRequest, reply func(error)) {
	k := g.consumer
	var result error
	c.submit(nowMs, g, consumerEvent{
		run: func(nowMs int64) {
			from := &consumergroup.Request{MemberID: req.MemberID, InstanceID: req.InstanceID, Epoch: req.Generation}
			result = k.ClassicHeartbeat(nowMs, from, c.cfg.Consumer.Metadata())
		},
		done: func(err error) { c.answer(func() { reply(cmp.Or(err, result)) }) },
	})
}

func (c *Core) leaveConsumerGroup(nowMs int64, g *group, req *LeaveRequest, reply func(LeaveResult)) {
	k, r := g.consumer, LeaveResult{Members: make([]error, len(req.Members))}
	c.submit(nowMs, g, consumerEvent{
		run: func(int64) {
			for i, m := range req.Members {
				r.Members[i] = k.Remove(m.MemberID, m.InstanceID, c.cfg.Consumer.Metadata())
			}
		},
		done: func(err error) {
			if err != nil {
				r = LeaveResult{Err: err}
			}
			c.answer(func() { reply(r) })
		},
	})
}
