package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group/consumergroup"
)

// group is the state of one group. Members are kept in join order, so that nothing depends on a
// map's order. The leader is the first of them, unless that member has not rejoined.
//
// Invariants:
//
//   - joining is the number of members with a waiting JoinGroup request
//   - supporters counts for each protocol the members that support it
//   - static maps an instance id to the one member that has it
//   - a member id is pending or a member, never both
//   - in Empty and Dead no request is waiting
type group struct {
	name     string
	stateMs  int64 // time of the last state change; NoTime for records from before Kafka 2.1
	state    State
	idle     bool // see idle.go
	reducing bool // tombstones of leftoverConsumerKeys are in flight

	generation   int32
	protocolType *string
	protocol     *string
	leader       string // the leader's member id; empty: no leader

	// The maps are nil until a member needs them.
	members               map[string]*member
	orderedMembers        []*member
	staticMemberIDs       map[string]string
	pending               map[string]*timer // member ids that were issued but have not joined yet (KIP-394)
	unsynced              map[string]bool   // members of this generation that have not sent SyncGroup
	protocolSupportCounts map[string]int
	joining               int

	// In PreparingRebalance: the rebalance timeout, and the state of the initial delay.
	rebalance *timer
	initial   initialDelay
	syncTimer *timer // SyncGroup timeout; set while unsynced is not empty

	subscribed map[string]bool // the topics that the members subscribe to; nil: unknown

	consumer *consumerProtocolGroup // nil for a classic group
	// leftoverConsumerKeys holds the keys of the records that this group wrote when it last used
	// the consumer protocol. Their tombstones are written without waiting and may have failed, so
	// these keys are overwritten if the group uses that protocol again.
	leftoverConsumerKeys []consumergroup.Key
	refusal              string // see logRefusalOnce

	offsets
}

// initialDelay is the wait for more members before an empty group's first rebalance (KIP-134). It
// ends when no member has joined for group.initial.rebalance.delay.ms, or at the rebalance timeout.
// Kafka checks for new members only at the end of each delay, so members that start together wait
// twice.
type initialDelay struct {
	on    bool
	endMs int64 // the time beyond which the delay is not extended
}

func newGroup(name string, nowMs int64) *group {
	return &group{name: name, state: Empty, stateMs: nowMs}
}

// sharedConsumerType is the protocol type of nearly all groups, which need no copy of their own.
var sharedConsumerType = consumerProtocolType

func (g *group) setProtocolType(name string) {
	if name == consumerProtocolType {
		g.protocolType = &sharedConsumerType
		return
	}
	g.protocolType = new(strings.Clone(name))
}

func (g *group) hasConsumerProtocolType() bool {
	return g.protocolType != nil && *g.protocolType == "consumer"
}

// supportsProtocols reports whether a member with these protocols may join: all members must share
// a protocol.
func (g *group) supportsProtocols(protocolType string, protocols []Protocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	if g.protocolType == nil || *g.protocolType != protocolType {
		return false
	}
	return slices.ContainsFunc(protocols, func(p Protocol) bool { return g.protocolSupportCounts[p.Name] == len(g.members) })
}

func (g *group) add(m *member, protocolType string) {
	if len(g.members) == 0 {
		g.setProtocolType(protocolType)
	}
	if g.members == nil {
		g.members, g.staticMemberIDs = map[string]*member{}, map[string]string{}
		g.unsynced, g.protocolSupportCounts = map[string]bool{}, map[string]int{}
	}
	if m.isStatic() {
		g.staticMemberIDs[*m.instanceID] = m.id
	}
	if g.leader == "" {
		g.leader = m.id
	}
	g.members[m.id] = m
	g.orderedMembers = append(g.orderedMembers, m)
	g.addProtocolSupport(m, 1)
	if m.joining != nil {
		g.joining++
	}
}

// addProtocolSupport adds n to the support count of each of a member's distinct protocols.
func (g *group) addProtocolSupport(m *member, n int) {
	seen := map[string]bool{}
	for i := range m.protocols {
		name := m.protocols[i].Name
		if seen[name] {
			continue
		}
		seen[name] = true
		g.protocolSupportCounts[name] += n
		if g.protocolSupportCounts[name] == 0 {
			delete(g.protocolSupportCounts, name)
		}
	}
}

// remove removes a member. The caller has completed its waiting requests and cancelled its timer.
func (g *group) remove(m *member) {
	delete(g.members, m.id)
	g.orderedMembers = slices.DeleteFunc(g.orderedMembers, func(x *member) bool { return x == m })
	g.addProtocolSupport(m, -1)
	if m.joining != nil {
		g.joining--
		m.joining = nil
	}
	if m.isStatic() {
		delete(g.staticMemberIDs, *m.instanceID)
	}
	if g.leader == m.id {
		g.leader = ""
		if len(g.orderedMembers) > 0 {
			g.leader = g.orderedMembers[0].id
		}
	}
	delete(g.unsynced, m.id)
}

// update stores the protocols and timeouts of a member that rejoins.
func (g *group) update(m *member, protocols []Protocol, rebalanceTimeoutMs, sessionTimeoutMs int32) {
	g.addProtocolSupport(m, -1)
	m.protocols = protocols
	g.addProtocolSupport(m, 1)
	m.rebalanceTimeoutMs, m.sessionTimeoutMs = rebalanceTimeoutMs, sessionTimeoutMs
}

func (g *group) allJoined() bool { return g.joining == len(g.members) && len(g.pending) == 0 }

// ensureJoinedLeader makes sure that the leader has rejoined, electing another if needed. It
// reports whether there is such a leader.
func (g *group) ensureJoinedLeader() bool {
	if g.leader == "" {
		return false
	}
	if g.members[g.leader].joining != nil {
		return true
	}
	for _, m := range g.orderedMembers {
		if m.joining != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}

func (g *group) rebalanceTimeoutMs() int64 {
	longest := int32(0)
	for _, m := range g.orderedMembers {
		longest = max(longest, m.rebalanceTimeoutMs)
	}
	return int64(longest)
}

// duplicateProtocols returns the protocols that some member lists more than once.
func (g *group) duplicateProtocols() map[string]bool {
	twice, lastBy := map[string]bool{}, map[string]*member{}
	for _, m := range g.orderedMembers {
		for _, p := range m.protocols {
			if lastBy[p.Name] == m {
				twice[p.Name] = true
			}
			lastBy[p.Name] = m
		}
	}
	return twice
}

// selectProtocol selects the next generation's protocol: the one with the most votes among those
// that all members support. A tie goes to the first one voted for. A protocol that a member lists
// twice is chosen only as a last resort, because Kafka counts each mention and so does not see it
// as common to all.
func (g *group) selectProtocol() string {
	twice := g.duplicateProtocols()
	candidates, repeated := map[string]bool{}, map[string]bool{}
	for _, p := range g.orderedMembers[0].protocols {
		switch {
		case g.protocolSupportCounts[p.Name] != len(g.members):
		case twice[p.Name]:
			repeated[p.Name] = true
		default:
			candidates[p.Name] = true
		}
	}
	if len(candidates) == 0 {
		candidates = repeated
	}
	votes := map[string]int{}
	var ballot []string
	for _, m := range g.orderedMembers {
		v := m.vote(candidates)
		if votes[v] == 0 {
			ballot = append(ballot, v)
		}
		votes[v]++
	}
	best := ballot[0]
	for _, v := range ballot {
		if votes[v] > votes[best] {
			best = v
		}
	}
	return best
}

// nextGeneration begins a generation with the current members.
func (g *group) nextGeneration(nowMs int64) {
	g.generation++
	g.protocol = nil
	to := Empty
	if len(g.members) > 0 {
		chosen := g.selectProtocol()
		g.protocol = &chosen
		to = CompletingRebalance
	}
	g.subscribed = g.subscriptions()
	g.enter(to, nowMs)
	clear(g.unsynced)
}

// joinedMembers returns the member list for the leader's JoinGroup response.
func (g *group) joinedMembers() []JoinedMember {
	list := make([]JoinedMember, len(g.orderedMembers))
	for i, m := range g.orderedMembers {
		list[i] = JoinedMember{MemberID: m.id, InstanceID: m.instanceID, Metadata: m.metadata(*g.protocol)}
	}
	return list
}

// validateMember validates a request's member. It returns FENCED_INSTANCE_ID if the instance id now
// belongs to another member (KIP-345, H56), and UNKNOWN_MEMBER_ID if there is no such member.
func (g *group) validateMember(memberID string, instanceID *string) (*member, error) {
	if instanceID != nil {
		switch current, found := g.staticMemberIDs[*instanceID]; {
		case !found:
			return nil, kerr.UnknownMemberID
		case current != memberID:
			return nil, kerr.FencedInstanceID
		}
	}
	m := g.members[memberID]
	if m == nil {
		return nil, kerr.UnknownMemberID
	}
	return m, nil
}

// describe shows the group as DescribeGroups does.
func (g *group) describe() Description {
	d := Description{Group: g.name, State: g.state.String()}
	if g.protocolType != nil {
		d.ProtocolType = *g.protocolType
	}
	stable := g.state == Stable && g.protocol != nil
	if stable {
		d.Protocol = *g.protocol
	}
	d.Members = make([]DescribedMember, len(g.orderedMembers))
	for i, m := range g.orderedMembers {
		d.Members[i] = DescribedMember{MemberID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost}
		if stable {
			d.Members[i].Metadata, d.Members[i].Assignment = m.metadata(d.Protocol), m.assignment
		}
	}
	return d
}
