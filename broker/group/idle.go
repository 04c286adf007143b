package group

import (
	"barnabas/broker/coordinator/footprint"
)

// Most groups of a broker may be abandoned ones, which only keep offsets until these expire. Such a
// group is idle: it has released what only members and pending commits need, and its footprint is
// part of a running total. All other groups are active.
//
// Invariants:
//
//   - a group is either idle and counted in Core.idle, or in Core.active
//   - code that changes a group calls activate first, so an idle group's footprint is constant
//   - a group becomes idle only between events, so it stays active for the rest of an event

// addGroup creates an empty group.
func (c *Core) addGroup(name string, nowMs int64) *group {
	g := newGroup(name, c.cfg.Clock.Stamp(nowMs))
	c.groups[name] = g
	c.active[g] = struct{}{}
	return g
}

// removeGroup forgets a group.
func (c *Core) removeGroup(g *group) {
	c.activate(g)
	c.active = c.activeShrinker.Delete(c.active, g)
	c.groups = c.groupsShrinker.Delete(c.groups, g.name)
}

// groupToChange returns the group with that name as an active group, or nil if there is none.
func (c *Core) groupToChange(name string) *group {
	g := c.groups[name]
	if g != nil {
		c.activate(g)
	}
	return g
}

// activate prepares a group for a change.
func (c *Core) activate(g *group) {
	if !g.idle {
		return
	}
	g.addFootprint(&c.idle, -1)
	g.idle = false
	c.active[g] = struct{}{}
	if g.consumer != nil {
		g.consumer.Unpack()
	}
}

// mayBeIdle reports whether only a new event can change the group: it has no members, and waits for
// no write.
func (g *group) mayBeIdle() bool {
	switch {
	case g.state != Empty, len(g.pending) > 0:
		return false
	case len(g.inFlight) > 0, len(g.pendingTxnOffsets) > 0:
		return false
	case g.consumer != nil:
		return !g.consumer.inUse() && len(g.consumer.waiting) == 0
	}
	return true
}

// deactivate makes an active group idle, if it may be.
func (c *Core) deactivate(g *group) {
	if !g.mayBeIdle() {
		return
	}
	g.members, g.orderedMembers, g.staticMemberIDs, g.pending = nil, nil, nil, nil
	g.unsynced, g.protocolSupportCounts = nil, nil
	g.rebalance, g.syncTimer = nil, nil // neither is set in the state Empty
	g.subscribed = nil                  // it is read only while there are members
	g.inFlight, g.pendingTxnOffsets, g.pendingTxnCount = nil, nil, nil
	if g.activity != nil {
		g.activity.ForgetMembers()
	}
	if g.consumer != nil {
		g.consumer.waiting = nil
		g.consumer.Pack()
	}
	g.idle = true
	g.addFootprint(&c.idle, 1)
	c.active = c.activeShrinker.Delete(c.active, g)
}

// minActiveToSweep lets a few groups without members stay active, such as those of consumers that
// call assign().
const minActiveToSweep = 16

// sweep makes all groups idle that may be. The next sweep is due when the number of active groups
// has doubled, so sweeps take constant time per activation on average.
func (c *Core) sweep() {
	//purecore:anyorder each group for itself
	for g := range c.active {
		c.deactivate(g)
	}
	c.sweepAt = 2*len(c.active) + minActiveToSweep
}

// footprint returns the counts and sizes of all groups. It visits only the active ones.
func (c *Core) footprint() footprint.Groups {
	c.sweep()
	total := c.idle
	//purecore:anyorder they are added up
	for g := range c.active {
		g.addFootprint(&total, 1)
	}
	return total
}

// Estimates of the heap that each part takes, without the strings and bytes of a client's choice.
// TestTheFootprintIsCloseToTheHeap compares them with the real heap.
const (
	groupBytes          = 370 // with its entry in Core.groups
	activityBytes       = 450 // with the cause of the last rebalance and the sender of the commits
	membershipBytes     = 1400
	consumerGroupBytes  = 250 // in addition to consumergroup.Group
	memberBytes         = 400
	pendingMemberBytes  = 220
	offsetBytes         = 120
	offsetActivityBytes = 100
)

// addFootprint adds the group's footprint to a total, multiplied by sign (1 or -1).
func (g *group) addFootprint(total *footprint.Groups, sign int64) {
	own := footprint.Amount{Count: 1, Bytes: int64(groupBytes + len(g.name))}
	offsets := footprint.Amount{Count: int64(g.committed.Len())}
	offsets.Bytes = offsets.Count*offsetBytes + g.metadataBytes
	if g.activity != nil {
		own.Bytes += activityBytes
		offsets.Bytes += offsets.Count * offsetActivityBytes
	}
	members, state, byState := g.classicMembersFootprint(), g.state, &total.Classic
	if k := g.consumer; k != nil {
		ownBytes, membersBytes := k.HeapBytes()
		own.Bytes += consumerGroupBytes + ownBytes
		members = footprint.Amount{Count: int64(k.Size()), Bytes: membersBytes}
		state, byState = k.state(), &total.Consumer
		if g.isShare() {
			byState = &total.Share
		}
	}
	total.Groups.Add(own, sign)
	total.Members.Add(members, sign)
	total.Offsets.Add(offsets, sign)
	byState[state] += sign
	if members.Count == 0 {
		total.Empty += sign
	}
}

func (g *group) classicMembersFootprint() footprint.Amount {
	bytes := len(g.pending) * pendingMemberBytes
	if len(g.members) > 0 {
		bytes += membershipBytes
	}
	for _, m := range g.orderedMembers {
		bytes += memberBytes + len(m.id) + len(m.clientID) + len(m.assignment)
		for _, p := range m.protocols {
			bytes += len(p.Name) + len(p.Metadata)
		}
	}
	return footprint.Amount{Count: int64(len(g.members)), Bytes: int64(bytes)}
}
