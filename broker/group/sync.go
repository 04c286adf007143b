package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// Sync replies with the member's assignment: at once in a stable group, otherwise when the leader's
// assignment is in the log.
func (c *Core) Sync(nowMs int64, req *SyncRequest, reply func(SyncResult)) {
	g := c.groups[req.Group]
	if g != nil && g.consumer != nil && !g.isShare() {
		c.syncConsumerGroup(nowMs, g, req, reply)
		return
	}
	m, err := c.maySync(g, req)
	switch {
	case err != nil:
	case g.state == Empty:
		err = kerr.UnknownMemberID
	case g.state == PreparingRebalance:
		err = kerr.RebalanceInProgress
	}
	if err != nil {
		c.queueReply(func() { reply(SyncResult{Err: err}) })
		return
	}
	c.markMemberSynced(g, m.id)
	if g.state == Stable {
		r := SyncResult{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
		c.queueReply(func() { reply(r) })
		c.extendSession(m, nowMs)
		return
	}
	c.replyToSync(m, SyncResult{Err: kerr.RebalanceInProgress}) // fail any earlier SyncGroup of the member
	m.syncing = reply
	if g.leader == m.id {
		c.assign(g, req.Assignments)
	}
}

func (c *Core) maySync(g *group, req *SyncRequest) (*member, error) {
	if g == nil {
		return nil, kerr.UnknownMemberID
	}
	m, err := g.validateMember(req.MemberID, req.InstanceID)
	switch {
	case err != nil:
		return nil, err
	case req.Generation != g.generation:
		return nil, kerr.IllegalGeneration
	case req.ProtocolType != nil && !equalAndNotNil(req.ProtocolType, g.protocolType),
		req.Protocol != nil && !equalAndNotNil(req.Protocol, g.protocol):
		return nil, kerr.InconsistentGroupProtocol
	}
	return m, nil
}

func equalAndNotNil(a, b *string) bool { return a != nil && b != nil && *a == *b }

// assign writes the leader's assignment, and sends it to the members when it is committed. It is
// discarded if the group has moved to another generation by then.
func (c *Core) assign(g *group, list []Assignment) {
	assignments := make(map[string][]byte, len(list))
	for _, a := range list {
		assignments[a.MemberID] = a.Data
	}
	generation := g.generation
	c.storeGroup(g, assignments, func(nowMs int64, err error) {
		if g.state != CompletingRebalance || g.generation != generation {
			return
		}
		if err != nil {
			c.propagateAssignment(g, nowMs, nil, err)
			c.rebalance(g, nowMs, "the assignment could not be written to __consumer_offsets")
			return
		}
		c.propagateAssignment(g, nowMs, assignments, nil)
		g.enter(Stable, nowMs)
		if c.cfg.OnRebalance != nil {
			c.cfg.OnRebalance()
		}
	})
}

// propagateAssignment sets the members' assignments (empty where the leader gave none), completes
// their SyncGroup requests and restarts their sessions.
func (c *Core) propagateAssignment(g *group, nowMs int64, assignments map[string][]byte, err error) {
	for _, m := range g.orderedMembers {
		m.assignment = assignments[m.id]
		r := SyncResult{Err: err}
		if err == nil {
			r = SyncResult{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
		}
		if c.replyToSync(m, r) {
			c.extendSession(m, nowMs)
		}
	}
}

func (g *group) assignments() map[string][]byte {
	all := make(map[string][]byte, len(g.orderedMembers))
	for _, m := range g.orderedMembers {
		all[m.id] = m.assignment
	}
	return all
}
