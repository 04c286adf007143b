package group

import (
	"strings"
	"time"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/verdict"
)

// A group's activity is recorded only for health reports (package verdict). No decision of the
// coordinator depends on it, and it is not stored in the log.

// History is a group's state, offsets and activity at one moment.
type History struct {
	Description Description
	Offsets     []FetchedOffset
	Report      *verdict.Report // nil if the group does not exist
}

func keyOf(tp topicref.TopicPartition) verdict.Key {
	return verdict.Key{Topic: tp.Topic, ID: tp.Partition}
}

// recorded returns the activity, to record something in it. A group that is unused since it was
// loaded has none.
func (o *offsets) recorded() *verdict.Activity {
	if o.activity == nil {
		o.activity = &verdict.Activity{}
	}
	return o.activity
}

func (c *Core) history(nowMs int64, name string) History {
	h, g := History{Description: c.Describe(name)}, c.groups[name]
	if g == nil || g.isShare() {
		return h
	}
	activity := g.activity
	if activity == nil {
		activity = &verdict.Activity{} // not kept, or a scrape would enlarge every abandoned group
	}
	var keys []verdict.Key
	for _, tp := range g.sorted(matchAllOffsets) {
		v := g.committed.At(tp)
		// An offset that was loaded from the log has no recorded activity yet.
		activity.Found(keyOf(tp), v.commitMs, v.offset, true)
		keys, h.Offsets = append(keys, keyOf(tp)), append(h.Offsets, FetchedOffset{TopicPartition: tp, Offset: v.offset})
	}
	var members []string
	for _, m := range h.Description.Members {
		members = append(members, m.MemberID)
	}
	h.Report = activity.Report(nowMs, keys, members)
	return h
}

// History replies with a group's state, offsets and activity. Errors are reported in
// Description.Err.
func (c *Coordinator) History(name string, reply func(History)) {
	c.DoAsConfirmedLeader(name, func(core *Core, nowMs int64) {
		h := core.history(nowMs, name)
		core.queueReply(func() { reply(h) })
	}, func(err error) { reply(History{Description: Description{Err: err, Group: name}}) })
}

// listWithIdleness returns the groups in no particular order.
func (c *Core) listWithIdleness(nowMs int64) []Listed {
	list := make([]Listed, 0, len(c.groups))
	for _, g := range c.groups {
		l := g.listed()
		l.Idle = l.State == Empty && !l.Share && (g.activity == nil || g.activity.Quiet(nowMs))
		if l.Idle {
			for _, v := range g.committed.Unordered() {
				l.LastCommitHour = max(l.LastCommitHour, int32(min(v.commitMs, nowMs)/time.Hour.Milliseconds()))
			}
		}
		list = append(list, l)
	}
	return list
}

// ListWithIdleness is like List, and also tells which groups are idle. A scrape then needs no
// History of the abandoned groups for which it has no space.
func (c *Coordinator) ListWithIdleness(reply func([]Listed, error)) {
	coordinator.Collect(c.shell, (*Core).listWithIdleness, func(all []Listed, err error) {
		sortListed(all)
		reply(all, err)
	})
}

// withoutEmptyReason removes the trailing "client reason" label if the client gave no reason.
func withoutEmptyReason(reason string) string { return strings.TrimSuffix(reason, "; client reason: ") }

// noteRemoval records a member's removal in the group's activity, with its client id and host.
func (g *group) noteRemoval(m *member, reason string) {
	g.recorded().Removed("client " + m.clientID + " at " + strings.TrimPrefix(m.clientHost, "/") + ": " + withoutEmptyReason(reason))
}

// noteWrite records in the group's activity whether its records are too large to be written.
func (g *group) noteWrite(nowMs int64, err error) {
	switch {
	case g.idle:
		// The members have left meanwhile, and an idle group must not change.
	case isTooLarge(err):
		g.recorded().TooLarge(nowMs, "its records cannot be written: "+err.Error())
	case err == nil && g.state == Stable:
		g.recorded().Assigned()
	}
}

// noteMembership records the committed membership changes of a consumer group in its activity.
func (g *group) noteMembership(nowMs int64) {
	for _, change := range g.consumer.MembershipChanges() {
		if change.First {
			g.recorded().Joined(nowMs)
		}
		g.recorded().Rebalanced(nowMs, change.Cause)
		if change.Removal {
			g.recorded().Removed(change.Cause)
		}
	}
}
