package group

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Join handles a JoinGroup request. It replies when the member's generation begins, or at once with
// an error. MEMBER_ID_REQUIRED carries the id to rejoin with.
func (c *Core) Join(nowMs int64, req *JoinRequest, reply func(JoinResult)) {
	g := c.groupToChange(req.Group)
	if g == nil {
		if req.MemberID != "" {
			c.refuseJoin(reply, req.MemberID, kerr.UnknownMemberID)
			return
		}
		g = c.addGroup(req.Group, nowMs)
	}
	if g.isShare() {
		c.refuseJoin(reply, req.MemberID, kerr.InconsistentGroupProtocol)
		return
	}
	if g.consumer != nil && !g.consumer.inUse() && req.MemberID == "" {
		c.toClassic(nowMs, g, g.consumer.Group)
	}
	switch {
	case g.consumer.inUse():
		c.joinConsumerGroup(nowMs, g, req, reply)
	case g.consumer != nil:
		c.refuseJoin(reply, req.MemberID, kerr.UnknownMemberID)
	case !c.acceptsMember(g, req.MemberID):
		c.drop(g, req.MemberID)
		c.refuseJoin(reply, "", kerr.GroupMaxSizeReached)
	case !g.supportsProtocols(req.ProtocolType, req.Protocols):
		c.refuseJoin(reply, req.MemberID, kerr.InconsistentGroupProtocol)
	case req.MemberID == "":
		c.joinNew(nowMs, g, req, reply)
	case g.pending[req.MemberID] != nil:
		c.joinPending(nowMs, g, req, reply)
	default:
		c.joinAgain(nowMs, g, req, reply)
	}
	c.completeIfJoined(g, nowMs)
}

func (c *Core) refuseJoin(reply func(JoinResult), memberID string, err error) {
	c.queueReply(func() { reply(JoinResult{Err: err, Generation: NoGeneration, MemberID: memberID}) })
}

// acceptsMember reports whether group.max.size admits the member. During a rebalance only members
// that have rejoined count, so after the limit was lowered, the last ones to rejoin are dropped.
func (c *Core) acceptsMember(g *group, memberID string) bool {
	m := g.members[memberID]
	switch g.state {
	case PreparingRebalance:
		return m != nil && m.joining != nil || g.joining < c.cfg.MaxSize
	case CompletingRebalance, Stable:
		return m != nil || len(g.members) < c.cfg.MaxSize
	}
	return true
}

// joinNew handles a JoinGroup request without a member id.
func (c *Core) joinNew(nowMs int64, g *group, req *JoinRequest, reply func(JoinResult)) {
	if req.InstanceID != nil {
		id := c.newMemberID(*req.InstanceID)
		if old, taken := g.staticMemberIDs[*req.InstanceID]; taken {
			c.logf("Group %q: static member %q rejoined with member id %s; member id %s is fenced", g.name, *req.InstanceID, id, old)
			c.replaceStatic(nowMs, g, g.members[old], id, req, reply)
			return
		}
		c.addMember(nowMs, g, id, req, reply)
		return
	}
	id := c.newMemberID(req.ClientID)
	if !req.RequireMemberID {
		c.addMember(nowMs, g, id, req, reply)
		return
	}
	t := newTimer(func(nowMs int64) {
		delete(g.pending, id)
		c.completeIfJoined(g, nowMs)
	})
	if g.pending == nil {
		g.pending = map[string]*timer{}
	}
	g.pending[id] = t
	c.timers.set(t, nowMs+int64(req.SessionTimeoutMs))
	c.refuseJoin(reply, id, kerr.MemberIDRequired)
}

// newMemberID returns name with a unique suffix. name is truncated to fit a string in the group's
// record.
func (c *Core) newMemberID(name string) string {
	unique := "-" + c.cfg.NewID()
	if room := math.MaxInt16 - len(unique); len(name) > room {
		name = strings.ToValidUTF8(name[:room], "")
	}
	return name + unique
}

// joinPending handles a dynamic member's second JoinGroup, which carries the id from
// MEMBER_ID_REQUIRED (KIP-394).
func (c *Core) joinPending(nowMs int64, g *group, req *JoinRequest, reply func(JoinResult)) {
	if req.InstanceID != nil { // static members never get a pending id; Kafka throws an exception
		c.logRefusalOnce(g, "a member with a group.instance.id", "it has joined with the member id of a dynamic member")
		c.refuseJoin(reply, req.MemberID, kerr.UnknownServerError)
		return
	}
	c.addMember(nowMs, g, req.MemberID, req, reply)
}

func (c *Core) addMember(nowMs int64, g *group, id string, req *JoinRequest, reply func(JoinResult)) {
	if t := g.pending[id]; t != nil {
		c.timers.cancel(t)
		delete(g.pending, id)
	}
	m := &member{
		id: id, instanceID: req.InstanceID, clientID: req.ClientID, clientHost: req.ClientHost,
		rebalanceTimeoutMs: req.RebalanceTimeoutMs, sessionTimeoutMs: req.SessionTimeoutMs,
		protocols: req.Protocols, fresh: true, joining: reply,
	}
	c.newSessionTimer(g, m)
	if g.state == PreparingRebalance && g.generation == 0 {
		c.extendInitialDelay(g, nowMs)
	}
	g.add(m, req.ProtocolType)
	c.timers.set(m.session, nowMs+newMemberJoinTimeoutMs)
	c.rebalance(g, nowMs, "member "+id+" joined; client reason: "+req.Reason)
}

// joinAgain handles a JoinGroup request with the id of an existing member.
func (c *Core) joinAgain(nowMs int64, g *group, req *JoinRequest, reply func(JoinResult)) {
	m, err := g.validateMember(req.MemberID, req.InstanceID)
	if err != nil {
		c.refuseJoin(reply, req.MemberID, err)
		return
	}
	switch same := m.matches(req.Protocols); {
	case g.state == CompletingRebalance && same:
		// The member missed the response to its first JoinGroup of this generation.
		c.replyWithGeneration(g, m, reply)
	case g.state == Stable && same && g.leader != m.id:
		// Nothing changed for this member. Only the leader's rejoin forces a new assignment.
		c.replyWithGeneration(g, m, reply)
	case g.state == Empty || g.state == Dead:
		c.refuseJoin(reply, req.MemberID, kerr.UnknownMemberID)
	default:
		g.update(m, req.Protocols, req.RebalanceTimeoutMs, req.SessionTimeoutMs)
		c.awaitJoin(g, m, reply)
		c.rebalance(g, nowMs, "member "+m.id+" rejoined; client reason: "+req.Reason)
	}
}

// joinResultFor returns a member's JoinGroup result for the current generation.
func (g *group) joinResultFor(m *member) JoinResult {
	r := JoinResult{Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol, LeaderID: g.leader, MemberID: m.id}
	if g.leader == m.id {
		r.Members = g.joinedMembers()
	}
	return r
}

func (c *Core) replyWithGeneration(g *group, m *member, reply func(JoinResult)) {
	r := g.joinResultFor(m)
	c.queueReply(func() { reply(r) })
}

// replaceStatic gives a restarted static member a new member id. A stable group needs no rebalance
// for that, but the id must be in the log before the member gets it. Otherwise a coordinator that
// later loads the group knows only the old id, and fences the live member (KAFKA-8500).
func (c *Core) replaceStatic(nowMs int64, g *group, m *member, id string, req *JoinRequest, reply func(JoinResult)) {
	was := *m
	leader := g.leader
	c.replaceStaticMemberID(g, m, id)
	g.update(m, req.Protocols, req.RebalanceTimeoutMs, req.SessionTimeoutMs)
	c.awaitJoin(g, m, reply)
	c.extendSession(m, nowMs)
	switch g.state {
	case CompletingRebalance:
		// The leader may already be computing an assignment for the old member id.
		c.prepareRebalance(g, nowMs, "static member "+*m.instanceID+" rejoined before the assignment was complete")
	case Stable:
		if g.protocol == nil || g.selectProtocol() != *g.protocol {
			c.prepareRebalance(g, nowMs, "static member "+*m.instanceID+" rejoined and changed the group's protocol")
			return
		}
		c.storeGroup(g, g.assignments(), func(nowMs int64, err error) {
			c.finishReplaceStatic(nowMs, g, m, &was, leader, id, req.CanSkipAssignment, err)
		})
	}
}

// finishReplaceStatic completes replaceStatic. It replies once the new member id is in the log, or
// restores the old id if the write failed. Before JoinGroup version 9 the response names the old
// leader id, so that a restarted leader does not compute an assignment that no member would
// receive.
func (c *Core) finishReplaceStatic(nowMs int64, g *group, m, was *member, leader, id string, canSkip bool, err error) {
	if m.joining == nil || g.members[id] != m || g.state != Stable {
		return // the member was replaced again, or a rebalance will reply
	}
	if err != nil {
		c.logf("Group %q: static member %q keeps its previous member id, because the group metadata could not be written: %v", g.name, *m.instanceID, err)
		r := JoinResult{Err: err, Generation: g.generation, ProtocolType: g.protocolType, Protocol: g.protocol, LeaderID: leader}
		c.replyToJoin(g, m, r)
		g.update(m, was.protocols, was.rebalanceTimeoutMs, was.sessionTimeoutMs)
		c.replaceStaticMemberID(g, m, was.id)
		c.extendSession(m, nowMs)
		return
	}
	r := g.joinResultFor(m)
	if canSkip {
		r.SkipAssignment = g.leader == m.id
	} else {
		r.Members, r.LeaderID = nil, leader
	}
	c.replyToJoin(g, m, r)
}

// replaceStaticMemberID gives a static member a new id, and fences the requests of the old one.
func (c *Core) replaceStaticMemberID(g *group, m *member, id string) {
	old := m.id
	c.replyToJoin(g, m, JoinResult{Err: kerr.FencedInstanceID, Generation: NoGeneration, MemberID: old})
	c.replyToSync(m, SyncResult{Err: kerr.FencedInstanceID})
	delete(g.members, old)
	m.id = id
	g.members[id] = m
	g.staticMemberIDs[*m.instanceID] = id
	if g.leader == old {
		g.leader = id
	}
	if g.unsynced[old] {
		delete(g.unsynced, old)
		g.unsynced[id] = true
	}
}
