package group

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/coordinator/footprint"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/leanmap"
)

// CoreConfig configures a Core.
type CoreConfig struct {
	InitialRebalanceDelayMs int64 // group.initial.rebalance.delay.ms
	MaxSize                 int   // group.max.size
	OffsetMetadataMaxBytes  int   // offset.metadata.max.bytes
	OffsetsRetentionMs      int64 // offsets.retention.minutes
	// ExtendsRetention keeps offsets beyond OffsetsRetentionMs while their topic keeps its records.
	ExtendsRetention bool

	// Clock corrects the times by which offsets expire, but no timeout. It may be nil.
	Clock *clusterclock.Clock

	Format Format // the record versions to write

	// NewID returns the unique suffix of a new member id.
	NewID func() string

	// OnRebalance, if set, is called when a classic group has completed a rebalance.
	OnRebalance func()

	// Consumer is nil if the consumer protocol (KIP-848) is disabled.
	Consumer *consumergroup.Environment
	// Share is nil if share groups (KIP-932) are disabled.
	Share *consumergroup.Environment
}

// newMemberJoinTimeoutMs limits how long a new member's JoinGroup may wait. Such a member does not
// know its id yet, so it sends no heartbeats, and may have disconnected long ago (KAFKA-7610).
const newMemberJoinTimeoutMs = 5 * 60 * 1000

// Core is the state machine of all groups in one partition of __consumer_offsets; it does no I/O.
// Its methods are called one at a time, with a time that never decreases. They do not call reply
// functions directly, but queue the calls for Take.
type Core struct {
	cfg    CoreConfig
	groups map[string]*group

	// See idle.go for these.
	active         map[*group]struct{}
	idle           footprint.Groups
	sweepAt        int // the size of active at which the next sweep is due
	groupsShrinker leanmap.Shrinker[string, *group]
	activeShrinker leanmap.Shrinker[*group, struct{}]

	growth         map[*group]*growth // see added_partitions.go
	growthShrinker leanmap.Shrinker[*group, *growth]
	unconfirmed    unconfirmedTombstones // see deletion.go
	// retentionsWanted has the topics whose retention decides whether offsets expire; see expiry.go.
	retentionsWanted []string

	// openTxnGroups maps each producer with an open transaction to the groups that it may have
	// committed offsets to.
	openTxnGroups map[int64][]string
	timers        timers
	out           coordinator.Effects
	stateCalls    []stateCall
}

// NewCore returns a Core without groups.
func NewCore(cfg CoreConfig) *Core {
	return &Core{cfg: cfg, groups: map[string]*group{}, active: map[*group]struct{}{}, openTxnGroups: map[int64][]string{},
		growth: map[*group]*growth{}}
}

// Take returns the effects queued since the last call: replies, appends and log lines.
func (c *Core) Take() coordinator.Effects {
	if len(c.active) >= c.sweepAt {
		c.sweep()
	}
	out := c.out
	c.out = coordinator.Effects{}
	return out
}

// Next returns when Tick is due, or false if no timer is set.
func (c *Core) Next() (atMs int64, any bool) { return c.timers.next() }

// Tick fires the timers that are due.
func (c *Core) Tick(nowMs int64) {
	for t := c.timers.due(nowMs); t != nil; t = c.timers.due(nowMs) {
		t.fire(nowMs)
	}
}

// Shift moves all timers after a jump of the clock, so that no session gets longer or shorter.
func (c *Core) Shift(byMs int64) {
	for _, t := range c.timers.heap {
		t.atMs += byMs
		t.heapMs += byMs
	}
	//purecore:anyorder each group for itself
	for _, g := range c.groups {
		g.initial.endMs += byMs
		if g.activity != nil {
			g.activity.Shift(byMs)
		}
		if g.consumer != nil {
			g.consumer.Shift(byMs)
		}
	}
}

func (c *Core) logf(format string, args ...any) {
	c.out.Remarks = append(c.out.Remarks, fmt.Sprintf(format, args...))
}

// logRefusalOnce logs why a group has refused a member, unless that was the last reason too: clients
// retry.
func (c *Core) logRefusalOnce(g *group, member, reason string) {
	if g.refusal != reason {
		g.refusal = reason
		c.logf("Group %q: refused %s: %s", g.name, member, printable(reason))
	}
}

// printable escapes the characters of a client's string that could break a log line. It adds no
// quotes.
func printable(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

func (c *Core) queueReply(f func()) { c.out.Answers = append(c.out.Answers, f) }

// storeGroup writes the group's metadata. On failure, done gets the error for the members.
func (c *Core) storeGroup(g *group, assignments map[string][]byte, done func(nowMs int64, err error)) {
	records := []coordinator.KeyValue{{Key: groupKey(g.name), Value: c.cfg.Format.groupValue(g, assignments)}}
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Name: g.name, Records: records, Alone: true, Done: func(nowMs, _ int64, err error) {
		done(nowMs, storeError(err))
		g.noteWrite(nowMs, err)
	}})
}

// Unload removes all groups after the coordinator has moved. Waiting requests get NOT_COORDINATOR.
func (c *Core) Unload(nowMs int64) {
	for _, name := range c.names() {
		g := c.groups[name]
		for _, m := range g.orderedMembers {
			c.replyToJoin(g, m, JoinResult{Err: kerr.NotCoordinator, Generation: NoGeneration, MemberID: m.id})
			c.replyToSync(m, SyncResult{Err: kerr.NotCoordinator})
			c.timers.cancel(m.session)
		}
		c.refuseHeldFetches(g, kerr.NotCoordinator)
		c.discard(g, nowMs)
	}
}

// discard removes a group and cancels its timers. Its members' requests must already be completed.
func (c *Core) discard(g *group, nowMs int64) {
	for _, t := range []*timer{g.rebalance, g.syncTimer} {
		c.timers.cancel(t)
	}
	//purecore:anyorder each is cancelled by itself
	for _, t := range g.pending {
		c.timers.cancel(t)
	}
	if g.consumer != nil {
		c.timers.cancel(g.consumer.timer)
	}
	c.removeGroup(g)
	g.enter(Dead, nowMs)
	c.reviewGrowth(g)
}

// names returns the names of all groups, sorted.
func (c *Core) names() []string {
	names := make([]string, 0, len(c.groups))
	//purecore:anyorder they are sorted
	for name := range c.groups {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// sortedGroups returns the groups for which pass is true, sorted by name.
func (c *Core) sortedGroups(pass func(*group) bool) []*group {
	var list []*group
	for _, g := range c.groups {
		if pass(g) {
			list = append(list, g)
		}
	}
	slices.SortFunc(list, func(a, b *group) int { return strings.Compare(a.name, b.name) })
	return list
}

// replyToJoin completes a member's waiting JoinGroup, if there is one.
func (c *Core) replyToJoin(g *group, m *member, r JoinResult) {
	if reply := m.joining; reply != nil {
		m.joining = nil
		g.joining--
		c.queueReply(func() { reply(r) })
	}
}

// replyToSync completes a member's waiting SyncGroup, if there is one.
func (c *Core) replyToSync(m *member, r SyncResult) bool {
	reply := m.syncing
	if reply == nil {
		return false
	}
	m.syncing = nil
	c.queueReply(func() { reply(r) })
	return true
}

// awaitJoin keeps a member's JoinGroup waiting for the rebalance. If the member already has a
// waiting JoinGroup, that earlier request gets REBALANCE_IN_PROGRESS.
func (c *Core) awaitJoin(g *group, m *member, reply func(JoinResult)) {
	c.replyToJoin(g, m, JoinResult{Err: kerr.RebalanceInProgress, Generation: NoGeneration, MemberID: m.id})
	m.joining = reply
	g.joining++
}
