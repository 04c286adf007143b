package consumergroup

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"unique"
)

// Config is the group.consumer.* or group.share.* configs.
type Config struct {
	Share               bool // the groups are share groups
	SessionTimeoutMs    int32
	HeartbeatIntervalMs int32
	MaxSize             int
	Assignors           []string // the first is the default

	// Timeouts, if set, returns a group's own session timeout and heartbeat interval, which
	// override the broker-wide values above.
	Timeouts func(group string) (sessionMs, heartbeatMs int32)
	// OnRebalance, if set, is called when a group's epoch is raised.
	OnRebalance func()
}

func (c *Config) timeouts(group string) (sessionMs, heartbeatMs int32) {
	if c.Timeouts != nil {
		return c.Timeouts(group)
	}
	return c.SessionTimeoutMs, c.HeartbeatIntervalMs
}

// Metadata is a snapshot of the cluster's topics. Two values that compare equal with == describe
// the same topics.
type Metadata interface {
	// Topic returns a topic's id and partition count. The count is 0 if the topic does not exist.
	Topic(name string) (id [16]byte, partitions int32)
	Name(id [16]byte) string
	Names() iter.Seq[string]
}

// Partition identifies a partition by topic id, so the partitions of a recreated topic are distinct
// from those of the deleted one.
type Partition struct {
	Topic [16]byte
	Index int32
}

func comparePartitions(a, b Partition) int {
	if a.Topic == b.Topic {
		return cmp.Compare(a.Index, b.Index)
	}
	return bytes.Compare(a.Topic[:], b.Topic[:])
}

func contains(sorted []Partition, p Partition) bool {
	_, found := slices.BinarySearchFunc(sorted, p, comparePartitions)
	return found
}

// ByTopic splits sorted partitions into topic ids and partition numbers.
func ByTopic(sorted []Partition) iter.Seq2[[16]byte, []int32] {
	return func(yield func([16]byte, []int32) bool) {
		for rest := sorted; len(rest) > 0; {
			id := rest[0].Topic
			var indexes []int32
			for ; len(rest) > 0 && rest[0].Topic == id; rest = rest[1:] {
				indexes = append(indexes, rest[0].Index)
			}
			if !yield(id, indexes) {
				return
			}
		}
	}
}

// memberState is a member's reconciliation state. The numbers are those in Kafka's records.
type memberState int8

const (
	stable     memberState = iota
	unrevoked              // the member has partitions to revoke
	unreleased             // the member waits for partitions that others have to revoke
)

// Member is the exported state of a member. Its slices are sorted and never modified in place.
type Member struct {
	ID, ClientID, ClientHost string
	InstanceID, RackID       *string
	Topics                   []string
	Regex                    string
	Epoch                    int32
	RebalanceTimeoutMs       int32
	Classic                  *Classic // nil if the member uses the consumer protocol
	Assigned, Target         []Partition
}

type member struct {
	Member
	assignor        *string
	previousEpoch   int32
	state           memberState
	revoking        []Partition
	assignedInEpoch map[Partition]int32   // the epoch in which each owned partition was assigned
	subscription    unique.Handle[string] // equal for members with equal subscriptions

	sessionEndMs, revokeEndMs int64
}

func (m *member) internSubscription() {
	m.subscription = unique.Make(fmt.Sprintf("%q %q", m.Topics, m.Regex))
}

// firstEpoch is the epoch of a group that has never had a member.
const firstEpoch = 1

const never = math.MaxInt64

// Group is one consumer group or share group.
type Group struct {
	name string
	cfg  *Config

	epoch, targetEpoch int32
	targetMs           int64
	hash               int64              // hash of the subscribed topics' ids and partition counts
	covered            assignmentCoverage // the coverage after the last assignment; zero if unknown
	members            map[string]*member
	order              []*member // the members, sorted by id
	static             map[string]*member
	owners             map[Partition]*member
	regexes            map[string]*resolvedRegex
	shared             map[[16]byte]*SharedTopic // by topic id; nil in a consumer group
	seen               Metadata                  // the metadata that hash was computed from
	nextMs             int64                     // lower bound of all member deadlines

	stored    map[Key][]byte // the committed records
	packed    []Change       // holds them instead between Pack and Unpack
	dirty     map[Key]bool
	uncertain map[Key]bool // keys of failed writes, which may be in the log
	// replacedSessionDeadlines holds the session deadlines of static members whose replacement is
	// not committed yet.
	replacedSessionDeadlines map[string]int64
	batch                    batch
	logMessages              []string
	changes                  []MembershipChange
}

// New returns an empty group without records.
func New(name string, cfg *Config) *Group {
	return &Group{
		name: name, cfg: cfg, epoch: firstEpoch, targetEpoch: firstEpoch, nextMs: never,
		members: map[string]*member{}, static: map[string]*member{}, owners: map[Partition]*member{},
		regexes: map[string]*resolvedRegex{},
		stored:  map[Key][]byte{}, dirty: map[Key]bool{}, uncertain: map[Key]bool{},
		replacedSessionDeadlines: map[string]int64{},
	}
}

// Size is the number of members.
func (g *Group) Size() int { return len(g.members) }

// State is the group's state by Kafka's name.
func (g *Group) State() string {
	switch {
	case len(g.members) == 0:
		return "Empty"
	case g.cfg.Share:
		return "Stable"
	case g.epoch > g.targetEpoch:
		return "Assigning"
	case slices.ContainsFunc(g.order, func(m *member) bool { return m.state != stable || m.Epoch != g.targetEpoch }):
		return "Reconciling"
	}
	return "Stable"
}

// Description is a group as ConsumerGroupDescribe shows it.
type Description struct {
	State, Assignor    string
	Epoch, TargetEpoch int32
	Members            []Member
	Shared             []SharedTopic
	TargetMs           int64 // when the target assignment was computed
}

// Describe returns a description that later changes do not affect.
func (g *Group) Describe() Description {
	d := Description{State: g.State(), Assignor: g.assignor(), Epoch: g.epoch, TargetEpoch: g.targetEpoch, Shared: g.SharedTopics(), TargetMs: g.targetMs}
	for _, m := range g.order {
		shown := m.Member
		if len(m.revoking) > 0 { // it owns them until it confirms their revocation
			shown.Assigned = slices.Concat(m.Assigned, m.revoking)
			slices.SortFunc(shown.Assigned, comparePartitions)
		}
		d.Members = append(d.Members, shown)
	}
	return d
}

// Remarks returns the log messages that the group has queued since the last call.
func (g *Group) Remarks() []string {
	out := g.logMessages
	g.logMessages = nil
	return out
}

// MembershipChange is the cause of a rebalance.
type MembershipChange struct {
	Cause   string
	First   bool // the group had no members
	Removal bool
}

// MembershipChanges returns the membership changes since the last call.
func (g *Group) MembershipChanges() []MembershipChange {
	out := g.changes
	g.changes = nil
	return out
}

func (g *Group) noteChange(clientID, host, id, what string, removal bool) {
	cause := fmt.Sprintf("client %s at %s: member %s %s", clientID, strings.TrimPrefix(host, "/"), id, what)
	g.changes = append(g.changes, MembershipChange{cause, !removal && len(g.members) == 0, removal})
}

// String names the group at the start of a log message.
func (g *Group) String() string {
	if g.cfg.Share {
		return fmt.Sprintf("Share group %q", g.name)
	}
	return fmt.Sprintf("Consumer group %q", g.name)
}

// Protocol returns "consumer" or "share".
func (g *Group) Protocol() string {
	if g.cfg.Share {
		return "share"
	}
	return "consumer"
}

func (g *Group) queueLogMessage(format string, args ...any) {
	g.logMessages = append(g.logMessages, g.String()+": "+fmt.Sprintf(format, args...))
}

func (g *Group) position(id string) int {
	i, _ := slices.BinarySearchFunc(g.order, id, func(m *member, id string) int { return strings.Compare(m.ID, id) })
	return i
}

func (g *Group) add(m *member) {
	g.members[m.ID] = m
	g.order = slices.Insert(g.order, g.position(m.ID), m)
	if m.InstanceID != nil {
		g.static[*m.InstanceID] = m
	}
	g.claimPartitions(m)
	g.markMemberDirty(m.ID)
}

func (g *Group) remove(m *member) {
	delete(g.members, m.ID)
	i := g.position(m.ID)
	g.order = slices.Delete(g.order, i, i+1)
	if m.InstanceID != nil {
		delete(g.static, *m.InstanceID)
	}
	g.releasePartitions(m)
	g.markMemberDirty(m.ID)
}

func (g *Group) markMemberDirty(id string) {
	for _, kind := range []int16{memberRecord, targetAssignmentRecord, currentAssignmentRecord} {
		g.dirty[Key{kind, id}] = true
	}
}

func (g *Group) claimPartitions(m *member) {
	if g.cfg.Share {
		return // its partitions have no owner
	}
	for _, p := range slices.Concat(m.Assigned, m.revoking) {
		g.owners[p] = m
	}
}

func (g *Group) releasePartitions(m *member) {
	for _, p := range slices.Concat(m.Assigned, m.revoking) {
		delete(g.owners, p)
	}
}

// fenceMember removes a member from the group. Its partitions are reassigned at the next heartbeat
// of another member.
func (g *Group) fenceMember(m *member, md Metadata, why string) {
	g.queueLogMessage("removed member %q: %s", m.ID, why)
	g.noteChange(m.ClientID, m.ClientHost, m.ID, "was removed: "+why, true)
	g.remove(m)
	g.dropUnusedRegex(m.Regex)
	g.maybeBumpGroupEpoch(md, true)
	if len(g.members) == 0 { // the empty assignment needs no assignor
		g.targetEpoch = g.epoch
		g.dirty[Key{Kind: targetEpochRecord}] = true
	}
}

// Next returns when Tick is due, or false if there is no deadline.
func (g *Group) Next() (atMs int64, ok bool) { return g.nextMs, g.nextMs != never }

// Tick removes the members whose session or rebalance timeout has passed. Once the batch is full
// (see HasRoom), the remaining ones wait for the next Tick.
func (g *Group) Tick(nowMs int64, md Metadata, batchBytes int) {
	g.nextMs = never
	for _, m := range slices.Clone(g.order) {
		switch dueMs := min(m.sessionEndMs, m.revokeEndMs); {
		case dueMs > nowMs || !g.HasRoom(batchBytes):
			g.nextMs = min(g.nextMs, dueMs)
		case m.sessionEndMs <= nowMs:
			g.fenceMember(m, md, "no heartbeat within the session timeout")
		default:
			g.fenceMember(m, md, "it did not revoke its partitions or rejoin within the rebalance timeout")
		}
	}
}

// Shift moves all deadlines by byMs, to compensate for a jump of the wall clock.
func (g *Group) Shift(byMs int64) {
	shift := func(atMs *int64) {
		if *atMs != never {
			*atMs += byMs
		}
	}
	shift(&g.nextMs)
	for _, m := range g.order {
		shift(&m.sessionEndMs)
		shift(&m.revokeEndMs)
	}
}

func (g *Group) extendSession(m *member, nowMs int64) {
	sessionMs, _ := g.cfg.timeouts(g.name)
	m.sessionEndMs = nowMs + int64(sessionMs)
	if m.Classic != nil {
		m.sessionEndMs = nowMs + int64(m.Classic.SessionTimeoutMs)
	}
	g.nextMs = min(g.nextMs, m.sessionEndMs, m.revokeEndMs)
}

func sortedNames[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Environment is what a coordinator needs to serve consumer groups.
type Environment struct {
	Config
	Upgrade, Downgrade bool // the conversions that group.consumer.migration.policy allows
	Metadata           func() Metadata
	// MayWrite returns nil if consumer group records may be written now, and otherwise the reason
	// why they may not.
	MayWrite func() error
}
