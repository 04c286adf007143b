package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// A rebalance starts with prepareRebalance, after which JoinGroup requests wait. completeJoin runs
// when all members have rejoined, or after their longest rebalance timeout, or after the initial
// delay of an empty group. It removes the dynamic members that did not rejoin and begins a
// generation. The leader's SyncGroup then brings the assignment (sync.go). Members that send no
// SyncGroup within the same timeout are removed, which causes another rebalance.

// rebalance starts a rebalance, unless the group is in PreparingRebalance.
func (c *Core) rebalance(g *group, nowMs int64, reason string) {
	switch g.state {
	case Stable, CompletingRebalance, Empty:
		c.prepareRebalance(g, nowMs, reason)
	}
}

func (c *Core) prepareRebalance(g *group, nowMs int64, reason string) {
	if g.state == CompletingRebalance {
		c.propagateAssignment(g, nowMs, nil, kerr.RebalanceInProgress)
	}
	c.clearPendingSyncs(g)
	waitMs := g.rebalanceTimeoutMs()
	g.initial = initialDelay{}
	if g.state == Empty {
		delayMs := c.cfg.InitialRebalanceDelayMs
		g.initial = initialDelay{on: true, endMs: nowMs + max(waitMs, delayMs)}
		waitMs = delayMs
		g.recorded().Joined(nowMs)
	}
	g.recorded().Rebalanced(nowMs, withoutEmptyReason(reason))
	c.logf("Preparing to rebalance group %s in state %s with old generation %d (members: %d; reason: %s)", printable(g.name),
		g.state, g.generation, len(g.members), printable(reason))
	g.enter(PreparingRebalance, nowMs)
	if g.rebalance == nil {
		g.rebalance = newTimer(func(nowMs int64) { c.onJoinTimeout(g, nowMs) })
	}
	c.timers.cancel(g.rebalance)
	c.timers.set(g.rebalance, nowMs+waitMs)
	c.completeIfJoined(g, nowMs)
}

// completeIfJoined completes the join phase once all members have rejoined, except during the
// initial delay.
func (c *Core) completeIfJoined(g *group, nowMs int64) {
	if g.state == PreparingRebalance && !g.initial.on && g.allJoined() {
		c.completeJoin(g, nowMs)
	}
}

// extendInitialDelay restarts the initial delay, because another member has joined.
func (c *Core) extendInitialDelay(g *group, nowMs int64) {
	if g.initial.on {
		c.timers.set(g.rebalance, min(nowMs+c.cfg.InitialRebalanceDelayMs, g.initial.endMs))
	}
}

func (c *Core) onJoinTimeout(g *group, nowMs int64) {
	if g.state == PreparingRebalance {
		c.completeJoin(g, nowMs)
	}
}

// completeJoin begins the next generation with the members that have rejoined. Static members stay
// too, until their sessions expire.
func (c *Core) completeJoin(g *group, nowMs int64) {
	c.timers.cancel(g.rebalance)
	for _, m := range append([]*member(nil), g.orderedMembers...) {
		if m.joining == nil && !m.isStatic() {
			c.logf("Group %q: removed member %s, which did not rejoin within the rebalance timeout", g.name, m.id)
			g.noteRemoval(m, "member "+m.id+" did not rejoin within the rebalance timeout")
			c.remove(g, m)
		}
	}
	if !g.ensureJoinedLeader() && len(g.members) > 0 {
		// Only absent static members are left. Wait until they rejoin or their sessions expire.
		c.logf("Group %q: no member has rejoined; waiting for its static members", g.name)
		g.initial = initialDelay{}
		c.timers.set(g.rebalance, nowMs+max(g.rebalanceTimeoutMs(), 1000))
		return
	}
	g.initial = initialDelay{}
	g.nextGeneration(c.cfg.Clock.Stamp(nowMs))
	if g.state == Empty {
		c.logf("Group %s with generation %d is now empty", printable(g.name), g.generation)
		c.storeGroup(g, nil, func(_ int64, err error) {
			// If this write fails, the next coordinator loads the previous generation's members,
			// which then time out.
			if err != nil {
				c.logf("Group %q: cannot write the metadata of the empty group: %v", g.name, err)
			}
		})
		return
	}
	c.logf("Stabilized group %s generation %d with %d members", printable(g.name), g.generation, len(g.members))
	for _, m := range g.orderedMembers {
		c.replyToJoin(g, m, g.joinResultFor(m))
		c.extendSession(m, nowMs)
		m.fresh = false
		g.unsynced[m.id] = true
	}
	if g.syncTimer == nil {
		g.syncTimer = newTimer(func(nowMs int64) { c.onSyncTimeout(g, nowMs) })
	}
	c.timers.set(g.syncTimer, nowMs+g.rebalanceTimeoutMs())
}

// onSyncTimeout drops members that joined the generation but never asked for
// their assignment.
func (c *Core) onSyncTimeout(g *group, nowMs int64) {
	if g.state != CompletingRebalance && g.state != Stable || len(g.unsynced) == 0 {
		return
	}
	for _, m := range append([]*member(nil), g.orderedMembers...) {
		if g.unsynced[m.id] {
			c.logf("Group %q: removed member %s, which sent no SyncGroup request within the rebalance timeout", g.name, m.id)
			c.remove(g, m)
		}
	}
	c.prepareRebalance(g, nowMs, "removed members that sent no SyncGroup request")
}

func (c *Core) clearPendingSyncs(g *group) {
	clear(g.unsynced)
	c.timers.cancel(g.syncTimer)
}

func (c *Core) markMemberSynced(g *group, id string) {
	delete(g.unsynced, id)
	if len(g.unsynced) == 0 {
		c.timers.cancel(g.syncTimer)
	}
}

// newSessionTimer creates a member's session timer.
func (c *Core) newSessionTimer(g *group, m *member) {
	m.session = newTimer(func(nowMs int64) {
		if m.survivesSessionTimeout() {
			return // the timer is set again when its request completes
		}
		c.logf("Member %s in group %s has failed, removing it from the group: no heartbeat within its session timeout", printable(m.id), printable(g.name))
		c.leave(g, m, nowMs, "member "+m.id+" missed its heartbeats")
	})
}

// extendSession extends a member's session.
func (c *Core) extendSession(m *member, nowMs int64) {
	c.timers.set(m.session, nowMs+int64(m.sessionTimeoutMs))
}

// leave removes a member and starts a rebalance of the remaining members.
func (c *Core) leave(g *group, m *member, nowMs int64, reason string) {
	c.remove(g, m)
	c.rebalance(g, nowMs, reason)
	g.noteRemoval(m, reason)
	c.completeIfJoined(g, nowMs)
}

// remove removes a member. Its waiting requests get UNKNOWN_MEMBER_ID, so that a live client joins
// again.
func (c *Core) remove(g *group, m *member) {
	c.replyToJoin(g, m, JoinResult{Err: kerr.UnknownMemberID, Generation: NoGeneration})
	c.replyToSync(m, SyncResult{Err: kerr.UnknownMemberID})
	c.timers.cancel(m.session)
	g.remove(m)
	if len(g.unsynced) == 0 {
		c.timers.cancel(g.syncTimer)
	}
}

// drop removes the member or pending member with that id.
func (c *Core) drop(g *group, id string) {
	if m := g.members[id]; m != nil {
		c.remove(g, m)
	}
	if t := g.pending[id]; t != nil {
		c.timers.cancel(t)
		delete(g.pending, id)
	}
}
