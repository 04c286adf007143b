package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/refusal"
)

// Online migration: a classic group becomes a consumer group (KIP-848) when the first member with
// the consumer protocol joins, and a classic group again after the last such member has left. In
// between, the functions in this file serve the group's classic members.

func classicMember(sessionTimeoutMs int32, protocols []Protocol) *consumergroup.Classic {
	classic := &consumergroup.Classic{SessionTimeoutMs: sessionTimeoutMs}
	for _, p := range protocols {
		classic.Protocols = append(classic.Protocols, consumergroup.Protocol(p))
	}
	return classic
}

// upgrade converts a non-empty classic group to a consumer group, so that the sender of req can
// join. If the conversion is refused, it logs the reason.
func (c *Core) upgrade(nowMs int64, g *group, req *consumergroup.Request) error {
	members, err := c.convertToConsumerGroup(nowMs, g, req)
	if err != nil {
		c.logRefusalOnce(g, "a member with the consumer protocol", err.Error())
		return err
	}
	c.logf("Group %q: upgrading to the consumer protocol with %s", g.name, phrase.Count(members.Size(), "classic member"))
	for _, m := range slices.Clone(g.orderedMembers) {
		c.replyToJoin(g, m, JoinResult{Err: kerr.RebalanceInProgress, Generation: NoGeneration, MemberID: m.id})
		c.replyToSync(m, SyncResult{Err: kerr.RebalanceInProgress})
		c.remove(g, m)
	}
	c.timers.cancel(g.rebalance)
	g.state, g.generation, g.initial = Empty, max(g.generation, 1), initialDelay{}
	g.protocol, g.subscribed, g.refusal = nil, nil, ""
	c.attachConsumerGroup(g, members)
	return nil
}

// convertToConsumerGroup builds the consumer group that replaces a classic group. It does not wait
// for a rebalance to end, since the rebalance may be waiting for the previous process of the
// joining member.
func (c *Core) convertToConsumerGroup(nowMs int64, g *group, req *consumergroup.Request) (*consumergroup.Group, error) {
	env := c.cfg.Consumer
	switch {
	case !g.hasConsumerProtocolType():
		return nil, refusal.New(kerr.GroupIDNotFound, "group %s is not a group of consumers", g.name)
	case !env.Upgrade:
		return nil, refusal.New(kerr.GroupIDNotFound,
			"group %s has classic members; stop them first, or set group.consumer.migration.policy=bidirectional", g.name)
	}
	from := consumergroup.ClassicGroup{
		Name: g.name, Generation: g.generation, Assignor: *cmp.Or(g.protocol, new("")), Returning: req.InstanceID,
		Rebalancing: g.state != Stable || g.joining > 0 || len(g.unsynced) > 0,
	}
	for _, m := range g.orderedMembers {
		if m.fresh {
			continue // this member owns nothing and may not know its id, so it will join as a new member
		}
		from.Assignments = append(from.Assignments, m.assignment)
		from.Joins = append(from.Joins, &consumergroup.Request{
			MemberID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost,
			RebalanceTimeoutMs: m.rebalanceTimeoutMs, Classic: classicMember(m.sessionTimeoutMs, m.protocols),
		})
	}
	return consumergroup.Upgrade(nowMs, &env.Config, &from, env.Metadata())
}

// downgrade converts a stable consumer group with only classic members back to a classic group. The
// rebalance that follows elects a group leader, which is responsible for noticing topic changes
// from then on.
func (c *Core) downgrade(nowMs int64, g *group) {
	k, md := g.consumer, c.cfg.Consumer.Metadata()
	from := k.Describe()
	c.timers.cancel(k.timer)
	g.consumer, g.generation, g.state, g.stateMs = nil, from.Epoch, Stable, nowMs
	g.leftoverConsumerKeys = k.Tombstones()
	for _, was := range from.Members {
		m := &member{
			id: was.ID, instanceID: was.InstanceID, clientID: was.ClientID, clientHost: was.ClientHost,
			rebalanceTimeoutMs: was.RebalanceTimeoutMs, sessionTimeoutMs: was.Classic.SessionTimeoutMs,
			assignment: consumergroup.ClassicAssignment(was.Assigned, md),
		}
		for _, p := range was.Classic.Protocols {
			m.protocols = append(m.protocols, Protocol(p))
		}
		c.drop(g, m.id) // the id may still be pending from before the upgrade
		g.add(m, consumerProtocolType)
		c.newSessionTimer(g, m)
		c.extendSession(m, nowMs)
	}
	g.protocol = new(g.selectProtocol())
	g.subscribed = g.subscriptions()
	classic := coordinator.KeyValue{Key: groupKey(g.name), Value: c.cfg.Format.groupValue(g, g.assignments())}
	c.replaceByClassic(g, classic)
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
			// The response names no leader, since the coordinator computes the assignment.
			r := JoinResult{Generation: resp.Epoch, MemberID: id, ProtocolType: &req.ProtocolType, Protocol: &req.Protocols[0].Name}
			c.queueReply(func() { reply(r) })
		},
	})
}

func (c *Core) syncConsumerGroup(nowMs int64, g *group, req *SyncRequest, reply func(SyncResult)) {
	k, r := g.consumer, SyncResult{ProtocolType: new(consumerProtocolType), Protocol: new("")}
	c.submit(nowMs, g, consumerEvent{
		run: func(nowMs int64) {
			from := &consumergroup.Request{MemberID: req.MemberID, InstanceID: req.InstanceID, Epoch: req.Generation}
			r.Assignment, *r.Protocol, r.Err = k.ClassicSync(nowMs, from, req.Protocol, c.cfg.Consumer.Metadata())
		},
		done: func(err error) {
			if err = cmp.Or(err, r.Err); err != nil {
				r = SyncResult{Err: err}
			}
			c.queueReply(func() { reply(r) })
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
		done: func(err error) { c.queueReply(func() { reply(cmp.Or(err, result)) }) },
	})
}

// leaveConsumerGroup handles a LeaveGroup request for a consumer group. It removes each member in a
// separate event, since the records for all members may not fit into one batch.
func (c *Core) leaveConsumerGroup(nowMs int64, g *group, req *LeaveRequest, reply func(LeaveResult)) {
	k, r := g.consumer, LeaveResult{Members: make([]error, len(req.Members))}
	var failed error
	for i, m := range req.Members {
		k.waiting = append(k.waiting, consumerEvent{
			run:  func(int64) { r.Members[i] = k.Remove(m.MemberID, m.InstanceID, c.cfg.Consumer.Metadata()) },
			done: func(err error) { failed = cmp.Or(failed, err) },
		})
	}
	c.submit(nowMs, g, consumerEvent{
		run: func(int64) {},
		done: func(err error) {
			if err = cmp.Or(failed, err); err != nil {
				r = LeaveResult{Err: err}
			}
			c.queueReply(func() { reply(r) })
		},
	})
}
