package consumergroup

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/refusal"
)

// Special values of the member epoch in a heartbeat request.
const (
	JoinEpoch        = 0
	leaveEpoch       = -1
	staticLeaveEpoch = -2 // the member keeps its partitions until its session ends
)

// Request is a ConsumerGroupHeartbeat request. A nil field, or a timeout of -1, means that the
// value has not changed since the member's last heartbeat. A ShareGroupHeartbeat has an empty Owned,
// since its member never has to revoke a partition.
type Request struct {
	Group, MemberID      string
	Epoch                int32
	InstanceID, RackID   *string
	RebalanceTimeoutMs   int32
	Topics               []string
	Regex, Assignor      *string
	Owned                []Partition
	ClientID, ClientHost string
	Classic              *Classic // set only for a JoinGroup request
	MayDescribe          func(topic string) bool

	// Created, if not nil, is called if the request creates its group or a member. It must not block.
	Created func(extension.StateKind)
}

// Response is the response to a heartbeat.
type Response struct {
	Err           error
	MemberID      string
	Epoch         int32
	IntervalMs    int32
	HasAssignment bool
	Assignment    []Partition
}

// Validate performs the checks of a request that do not depend on the group's state.
func (r *Request) Validate(cfg *Config) error {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	tooLong := func(s *string) bool { return s != nil && len(*s) > math.MaxInt16 }
	var problem string
	switch join := r.Epoch == JoinEpoch; {
	case blank(&r.MemberID):
		problem = "MemberId is empty"
	case blank(&r.Group):
		problem = "GroupId is empty"
	case blank(r.InstanceID):
		problem = "InstanceId is empty"
	case blank(r.RackID):
		problem = "RackId is empty"
	case tooLong(&r.Group) || tooLong(&r.MemberID) || tooLong(r.Regex):
		problem = "GroupId, MemberId and SubscribedTopicRegex are limited to 32767 bytes"
	case cfg.Share && join && len(r.Topics) == 0:
		problem = "a joining member must send SubscribedTopicNames"
	case cfg.Share && r.Epoch < leaveEpoch:
		problem = fmt.Sprintf("member epoch %d is invalid", r.Epoch)
	case join && r.RebalanceTimeoutMs == -1:
		problem = "a joining member must send RebalanceTimeoutMs"
	case join && (r.Owned == nil || len(r.Owned) > 0):
		problem = "a joining member must send an empty list of TopicPartitions"
	case join && r.Topics == nil && r.Regex == nil:
		problem = "a joining member must send SubscribedTopicNames or SubscribedTopicRegex"
	case r.Epoch == staticLeaveEpoch && r.InstanceID == nil:
		problem = "member epoch -2 requires an InstanceId"
	case r.Epoch < staticLeaveEpoch:
		problem = fmt.Sprintf("member epoch %d is invalid", r.Epoch)
	}
	if problem != "" {
		return refusal.New(kerr.InvalidRequest, "%s", problem)
	}
	if r.Assignor != nil && !slices.Contains(cfg.Assignors, *r.Assignor) {
		return refusal.New(kerr.UnsupportedAssignor, "assignor %q is not supported; use one of: %s", *r.Assignor, strings.Join(cfg.Assignors, ", "))
	}
	if r.Regex != nil {
		if _, err := compileRegex(*r.Regex); err != nil {
			return refusal.New(kerr.InvalidRegularExpression, "SubscribedTopicRegex %q is not a valid RE2 expression: %v", *r.Regex, err)
		}
	}
	return nil
}

// Heartbeat handles a validated request. The response may be sent once Changes are committed.
func (g *Group) Heartbeat(nowMs int64, req *Request, md Metadata) Response {
	if req.Epoch < 0 {
		return g.leave(req, md)
	}
	m, isNew, err := g.findOrAddMember(req)
	if err != nil {
		return Response{Err: err}
	}
	subscription := m.subscription
	changed := g.updateMember(m, req)
	changed = g.resolveRegex(nowMs, m.Regex, md, req.MayDescribe) || changed
	if changed && !isNew {
		g.noteChange(m.ClientID, m.ClientHost, m.ID, "changed its subscription", false)
	}
	g.maybeBumpGroupEpoch(md, changed || isNew)
	if g.epoch > g.targetEpoch {
		g.assign(nowMs, md)
	}
	before := m.Assigned
	g.reconcile(nowMs, m, req.Owned)
	if m.state == unrevoked && m.subscription != subscription {
		g.revokeUnsubscribed(nowMs, m, md)
	}
	g.extendSession(m, nowMs)

	_, intervalMs := g.cfg.timeouts(g.name)
	resp := Response{MemberID: m.ID, Epoch: m.Epoch, IntervalMs: intervalMs}
	// A client sends every field after an error. It may have missed a response then, so it gets its
	// assignment again.
	full := req.RebalanceTimeoutMs != -1 && (req.Topics != nil || req.Regex != nil) && req.Owned != nil
	if full || !slices.Equal(before, m.Assigned) {
		resp.HasAssignment, resp.Assignment = true, m.Assigned
	}
	return resp
}

// findMember returns the member that a request comes from.
func (g *Group) findMember(req *Request) (*member, error) {
	if req.InstanceID == nil {
		if m := g.members[req.MemberID]; m != nil {
			return m, nil
		}
		return nil, refusal.New(kerr.UnknownMemberID, "member %s is not in group %s", req.MemberID, g.name)
	}
	switch m := g.static[*req.InstanceID]; {
	case m == nil:
		return nil, refusal.New(kerr.UnknownMemberID, "instance id %s is not in group %s", *req.InstanceID, g.name)
	case m.ID != req.MemberID:
		return nil, refusal.New(kerr.FencedInstanceID, "instance id %s belongs to member %s", *req.InstanceID, m.ID)
	default:
		return m, nil
	}
}

// findOrAddMember finds or adds the member. It changes nothing if it returns an error.
func (g *Group) findOrAddMember(req *Request) (m *member, isNew bool, err error) {
	if req.Epoch == JoinEpoch {
		return g.join(req)
	}
	m, err = g.findMember(req)
	if err != nil || req.Epoch == m.Epoch {
		return m, false, err
	}
	// The previous epoch is accepted because the response with the new one may have been lost.
	foreign := func(p Partition) bool { return !contains(m.Assigned, p) }
	if req.Epoch > m.Epoch || req.Epoch != m.previousEpoch || req.Owned == nil || slices.ContainsFunc(req.Owned, foreign) {
		return nil, false, refusal.New(kerr.FencedMemberEpoch, "member epoch %d is not the current epoch %d; give up all partitions and rejoin", req.Epoch, m.Epoch)
	}
	return m, false, nil
}

func (g *Group) join(req *Request) (m *member, isNew bool, err error) {
	m = g.members[req.MemberID]
	var holder *member
	if req.InstanceID != nil {
		holder = g.static[*req.InstanceID]
	}
	switch {
	case m != nil && req.InstanceID != nil && holder != m:
		return nil, false, refusal.New(kerr.InvalidRequest, "member %s joined with another instance id", m.ID)
	case holder != nil && holder != m && holder.Epoch != staticLeaveEpoch && holder.Classic == nil && req.Classic == nil:
		return nil, false, refusal.New(kerr.UnreleasedInstanceID, "instance id %s is in use by member %s", *req.InstanceID, holder.ID)
	case m != nil && m.Epoch != staticLeaveEpoch:
		return m, false, nil
	case m != nil || holder != nil:
		if m == nil {
			m = holder
		}
		g.queueLogMessage("static member %q rejoined with member id %q", *m.InstanceID, req.MemberID)
		g.remove(m)
		if m.ID != req.MemberID {
			g.replacedSessionDeadlines[m.ID] = m.sessionEndMs
		}
		m.ID, m.Epoch, m.previousEpoch = req.MemberID, JoinEpoch, JoinEpoch
	case len(g.members) >= g.cfg.MaxSize:
		return nil, false, refusal.New(kerr.GroupMaxSizeReached, "group %s has reached group.%s.max.size of %s", g.name, g.Protocol(), phrase.Count(g.cfg.MaxSize, "member"))
	default:
		g.queueLogMessage("member %q joined", req.MemberID)
		g.noteChange(req.ClientID, req.ClientHost, req.MemberID, "joined", false)
		m, isNew = &member{Member: Member{ID: req.MemberID, InstanceID: req.InstanceID}, revokeEndMs: never}, true
		m.internSubscription()
	}
	g.add(m)
	return m, isNew, nil
}

func equalStrings(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

// updateMember copies the fields of a request into its member, and reports whether the target
// assignment may have to change.
func (g *Group) updateMember(m *member, req *Request) (changed bool) {
	was := *m
	m.ClientID, m.ClientHost, m.Classic = req.ClientID, req.ClientHost, req.Classic
	if req.RackID != nil {
		m.RackID = req.RackID
	}
	if req.RebalanceTimeoutMs != -1 {
		m.RebalanceTimeoutMs = req.RebalanceTimeoutMs
	}
	if req.Assignor != nil && !equalStrings(req.Assignor, m.assignor) {
		before := g.assignor()
		m.assignor = req.Assignor
		// A member's preferred assignor is only one vote. It matters only if it changes the group's
		// assignor (KAFKA-20434).
		changed = g.assignor() != before
	}
	if req.Topics != nil {
		m.Topics = slices.Compact(slices.Sorted(slices.Values(req.Topics)))
	}
	if req.Regex != nil {
		m.Regex = *req.Regex
	}
	if m.Regex != was.Regex || req.Topics != nil && !slices.Equal(m.Topics, was.Topics) {
		m.internSubscription()
		g.dropUnusedRegex(was.Regex)
	}
	changed = changed || m.subscription != was.subscription
	if changed || !equalStrings(m.assignor, was.assignor) || m.Classic != was.Classic || m.ClientID != was.ClientID || m.ClientHost != was.ClientHost ||
		!equalStrings(m.RackID, was.RackID) || m.RebalanceTimeoutMs != was.RebalanceTimeoutMs {
		g.dirty[Key{memberRecord, m.ID}] = true
	}
	return changed
}

func (g *Group) leave(req *Request, md Metadata) Response {
	m, err := g.findMember(req)
	if err != nil {
		return Response{Err: err}
	}
	if req.Epoch == leaveEpoch {
		g.fenceMember(m, md, "it left the group")
		return Response{MemberID: m.ID, Epoch: leaveEpoch}
	}
	g.queueLogMessage("static member %q left temporarily", *m.InstanceID)
	g.releasePartitions(m)
	m.Epoch, m.revoking, m.revokeEndMs = staticLeaveEpoch, nil, never
	m.assignedInEpoch = nil // When the static member restarts, its partitions count as assigned since epoch 0.
	g.claimPartitions(m)
	g.dirty[Key{currentAssignmentRecord, m.ID}] = true
	return Response{MemberID: m.ID, Epoch: staticLeaveEpoch}
}

// ownsAny reports whether a member may own one of the sorted partitions. A nil owned means that the
// member did not report its partitions.
func ownsAny(owned, sorted []Partition) bool {
	return len(sorted) > 0 && (owned == nil || slices.ContainsFunc(owned, func(p Partition) bool { return contains(sorted, p) }))
}

// reconcile moves a member one step towards its target assignment.
func (g *Group) reconcile(nowMs int64, m *member, owned []Partition) {
	if m.state == stable && m.Epoch == g.targetEpoch || m.state == unrevoked && ownsAny(owned, m.revoking) {
		return
	}
	lost := slices.DeleteFunc(slices.Clone(m.Assigned), func(p Partition) bool { return contains(m.Target, p) })
	g.releasePartitions(m)
	m.previousEpoch = m.Epoch
	if ownsAny(owned, lost) {
		m.Assigned = slices.DeleteFunc(slices.Clone(m.Assigned), func(p Partition) bool { return contains(lost, p) })
		m.state, m.revoking, m.revokeEndMs = unrevoked, lost, nowMs+int64(m.RebalanceTimeoutMs)
	} else {
		free := slices.DeleteFunc(slices.Clone(m.Target), func(p Partition) bool { return g.owners[p] != nil })
		since := make(map[Partition]int32, len(free))
		for _, p := range free {
			since[p] = g.targetEpoch
			if contains(m.Assigned, p) {
				since[p] = m.assignedInEpoch[p]
			}
		}
		m.Epoch, m.Assigned, m.assignedInEpoch = g.targetEpoch, free, since
		m.state, m.revoking, m.revokeEndMs = stable, nil, never
		if len(free) < len(m.Target) {
			m.state = unreleased
		}
	}
	g.claimPartitions(m)
	g.dirty[Key{currentAssignmentRecord, m.ID}] = true
}

// revokeUnsubscribed extends a pending revocation by the partitions of topics that the member has
// just unsubscribed from. Otherwise they would stay assigned to the member until that revocation
// ends (KAFKA-19431).
func (g *Group) revokeUnsubscribed(nowMs int64, m *member, md Metadata) {
	subscribed := map[[16]byte]bool{}
	for _, name := range g.topicsOf(m) {
		id, _ := md.Topic(name)
		subscribed[id] = true
	}
	var kept, lost []Partition
	for _, p := range m.Assigned {
		if subscribed[p.Topic] {
			kept = append(kept, p)
		} else {
			lost = append(lost, p)
		}
	}
	if len(lost) == 0 {
		return
	}
	m.Assigned, m.revoking, m.revokeEndMs = kept, append(lost, m.revoking...), nowMs+int64(m.RebalanceTimeoutMs)
	slices.SortFunc(m.revoking, comparePartitions)
	g.dirty[Key{currentAssignmentRecord, m.ID}] = true
}

// CheckFetch checks the member of an OffsetFetch request.
func (g *Group) CheckFetch(memberID string, epoch int32) error {
	switch m := g.members[memberID]; {
	case m == nil:
		return kerr.UnknownMemberID
	case m.Epoch != epoch:
		return kerr.StaleMemberEpoch
	}
	return nil
}

// CheckCommit checks that a member may commit an offset for a partition. An older epoch is
// accepted if the member has owned the partition since then (KIP-1251).
func (g *Group) CheckCommit(memberID string, epoch int32, p Partition) error {
	if m := g.members[memberID]; m != nil && epoch < m.Epoch && g.owners[p] == m && epoch >= m.assignedInEpoch[p] {
		return nil
	}
	return g.CheckFetch(memberID, epoch)
}
