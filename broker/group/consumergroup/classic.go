package consumergroup

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/refusal"
)

// Classic is the extra state of a consumer group member that uses JoinGroup, SyncGroup and
// Heartbeat. The member's generation is its member epoch, and each JoinGroup is one step of
// reconciliation.
type Classic struct {
	SessionTimeoutMs int32
	Protocols        []Protocol // at least one
}

// Protocol is an assignor that a classic member supports, with the member's encoded subscription.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Subscribe fills in a classic member's topics, rack and owned partitions from its first protocol.
func (r *Request) Subscribe(md Metadata) error {
	var s kmsg.ConsumerMemberMetadata
	if len(r.Classic.Protocols) == 0 || s.ReadFrom(r.Classic.Protocols[0].Metadata) != nil {
		return refusal.New(kerr.InconsistentGroupProtocol, "the subscription of member %s cannot be read", r.MemberID)
	}
	r.Topics, r.Regex, r.RackID, r.Owned = append([]string{}, s.Topics...), new(""), s.Rack, []Partition{}
	for _, t := range s.OwnedPartitions {
		r.Owned = appendTopicPartitions(r.Owned, md, t.Topic, t.Partitions)
	}
	return nil
}

func appendTopicPartitions(to []Partition, md Metadata, topic string, indexes []int32) []Partition {
	if id, count := md.Topic(topic); count > 0 {
		for _, index := range indexes {
			to = append(to, Partition{id, index})
		}
	}
	return to
}

// ClassicAssignment encodes partitions as SyncGroup and DescribeGroups carry them.
func ClassicAssignment(sorted []Partition, md Metadata) []byte {
	var a kmsg.ConsumerMemberAssignment
	for id, partitions := range ByTopic(sorted) {
		if name := md.Name(id); name != "" {
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: partitions})
		}
	}
	return a.AppendTo(nil)
}

// Downgradable reports whether the group is stable and has only classic members.
func (g *Group) Downgradable() bool {
	return !slices.ContainsFunc(g.order, func(m *member) bool { return m.Classic == nil }) && g.State() == "Stable"
}

// Has reports whether a member is in the group, and whether it is a classic one.
func (g *Group) Has(memberID string) (found, classic bool) {
	m := g.members[memberID]
	return m != nil, m != nil && m.Classic != nil
}

// sharesProtocol reports whether all other classic members support one of the request's protocols.
// The group needs a common protocol to be downgraded to a classic group later.
func (g *Group) sharesProtocol(req *Request) bool {
	return slices.ContainsFunc(req.Classic.Protocols, func(p Protocol) bool {
		return !slices.ContainsFunc(g.order, func(m *member) bool {
			return m.ID != req.MemberID && m.Classic != nil &&
				!slices.ContainsFunc(m.Classic.Protocols, func(q Protocol) bool { return q.Name == p.Name })
		})
	})
}

// ClassicJoin handles a JoinGroup request. hadID is whether the client sent the member id.
func (g *Group) ClassicJoin(nowMs int64, req *Request, hadID bool, md Metadata) Response {
	err := req.Subscribe(md)
	switch found, classic := g.Has(req.MemberID); {
	case err != nil:
	case found && !classic:
		err = kerr.UnknownMemberID
	case !g.sharesProtocol(req):
		err = kerr.InconsistentGroupProtocol
	case hadID && req.InstanceID != nil:
		_, err = g.findMember(req)
	}
	if err != nil {
		return Response{Err: err}
	}
	return g.Heartbeat(nowMs, req, md)
}

func (g *Group) findClassic(req *Request) (*member, error) {
	m, err := g.findMember(req)
	switch {
	case err != nil:
		return nil, err
	case m.Classic == nil:
		return nil, kerr.UnknownMemberID
	case m.Epoch != req.Epoch:
		return nil, kerr.IllegalGeneration
	}
	return m, nil
}

// ClassicSync returns the assignment and protocol of a classic member. A member that joined before
// the upgrade expects the protocol that the classic group chose, which need not be the first one in
// the member's list.
func (g *Group) ClassicSync(nowMs int64, req *Request, expected *string, md Metadata) (assignment []byte, protocol string, err error) {
	m, err := g.findClassic(req)
	if err != nil {
		return nil, "", err
	}
	g.extendSession(m, nowMs)
	i := slices.IndexFunc(m.Classic.Protocols, func(p Protocol) bool { return equalStrings(&p.Name, expected) })
	return ClassicAssignment(m.Assigned, md), m.Classic.Protocols[max(i, 0)].Name, nil
}

// ClassicHeartbeat handles a classic member's Heartbeat request. It returns REBALANCE_IN_PROGRESS
// if the member must rejoin to get closer to its target assignment. The member then has its
// rebalance timeout to send a JoinGroup request.
func (g *Group) ClassicHeartbeat(nowMs int64, req *Request, md Metadata) error {
	m, err := g.findClassic(req)
	if err != nil {
		return err
	}
	g.maybeBumpGroupEpoch(md, false)
	heldByOther := func(p Partition) bool { return g.owners[p] != nil && g.owners[p] != m }
	if m.Epoch < g.epoch || m.state == unrevoked || m.state == unreleased && !slices.ContainsFunc(m.Target, heldByOther) {
		m.revokeEndMs, err = min(m.revokeEndMs, nowMs+int64(m.RebalanceTimeoutMs)), kerr.RebalanceInProgress
	}
	g.extendSession(m, nowMs)
	return err
}

// Remove removes one member that a LeaveGroup request names. An administrator can also send that
// request to remove a static member of either protocol.
func (g *Group) Remove(memberID string, instanceID *string, md Metadata) error {
	if instanceID != nil && memberID == "" && g.static[*instanceID] != nil {
		memberID = g.static[*instanceID].ID
	}
	return g.leave(&Request{MemberID: memberID, InstanceID: instanceID, Epoch: leaveEpoch}, md).Err
}
