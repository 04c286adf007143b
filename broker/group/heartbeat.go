package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// Heartbeat extends a member's session. REBALANCE_IN_PROGRESS tells the member to rejoin.
func (c *Core) Heartbeat(nowMs int64, req *HeartbeatRequest, reply func(error)) {
	if g := c.groups[req.Group]; g != nil && g.consumer != nil && !g.isShare() {
		c.heartbeatConsumerGroup(nowMs, g, req, reply)
		return
	}
	err := c.heartbeat(nowMs, req)
	c.queueReply(func() { reply(err) })
}

func (c *Core) heartbeat(nowMs int64, req *HeartbeatRequest) error {
	g := c.groups[req.Group]
	if g == nil {
		return kerr.UnknownMemberID
	}
	m, err := g.validateMember(req.MemberID, req.InstanceID)
	switch {
	case err != nil:
		return err
	case req.Generation != g.generation:
		return kerr.IllegalGeneration
	}
	c.extendSession(m, nowMs)
	if g.state == PreparingRebalance {
		return kerr.RebalanceInProgress
	}
	return nil
}

// Leave removes members from a group.
func (c *Core) Leave(nowMs int64, req *LeaveRequest, reply func(LeaveResult)) {
	r := LeaveResult{Members: make([]error, len(req.Members))}
	g := c.groups[req.Group]
	if g != nil && g.consumer != nil && !g.isShare() {
		c.leaveConsumerGroup(nowMs, g, req, reply)
		return
	}
	for i := range req.Members {
		if g == nil {
			r.Members[i] = kerr.UnknownMemberID
		} else {
			r.Members[i] = c.leaveOne(g, nowMs, &req.Members[i])
		}
	}
	c.queueReply(func() { reply(r) })
}

func (c *Core) leaveOne(g *group, nowMs int64, l *LeavingMember) error {
	id := l.MemberID
	switch {
	case id == "":
		if l.InstanceID == nil || g.staticMemberIDs[*l.InstanceID] == "" {
			return kerr.UnknownMemberID
		}
		id = g.staticMemberIDs[*l.InstanceID]
	case g.pending[id] != nil:
		c.drop(g, id)
		c.completeIfJoined(g, nowMs)
		return nil
	}
	m, err := g.validateMember(id, l.InstanceID)
	if err != nil {
		return err
	}
	c.leave(g, m, nowMs, "member "+id+" left the group; client reason: "+l.Reason)
	return nil
}
