package consumergroup

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/refusal"
)

// ClassicGroup describes the classic group that Upgrade converts to a consumer group.
type ClassicGroup struct {
	Name, Assignor string
	Generation     int32
	Rebalancing    bool
	Joins          []*Request // each member's last JoinGroup request
	Assignments    [][]byte   // each member's last assignment; empty if a rebalance has discarded it
	Returning      *string    // the instance id of the member that causes the upgrade
}

// Upgrade converts a classic group. A member is assumed to own its last assignment and the
// partitions that it reported in its last JoinGroup, which covers all that it can own during a
// rebalance. If the first write fails, the group rolls back to this converted state, and the next
// write includes its records.
func Upgrade(nowMs int64, cfg *Config, from *ClassicGroup, md Metadata) (*Group, error) {
	g := New(from.Name, cfg)
	g.epoch = max(from.Generation, firstEpoch)
	g.targetEpoch = g.epoch
	g.dirty[Key{Kind: groupRecord}], g.dirty[Key{Kind: targetEpochRecord}] = true, true
	for i, req := range from.Joins {
		assigned, err := from.decodeMember(i, md)
		if err != nil {
			return nil, err
		}
		m := &member{Member: Member{ID: req.MemberID, InstanceID: req.InstanceID, Epoch: g.epoch}, previousEpoch: g.epoch, revokeEndMs: never}
		m.internSubscription()
		g.add(m)
		g.updateMember(m, req)
		g.extendSession(m, nowMs)
		if !g.inheritPartitions(m, assigned) {
			// The error is retriable, since the next rebalance may correct the assignment (KAFKA-21684).
			return nil, refusal.New(kerr.CoordinatorLoadInProgress,
				"classic group %s cannot be upgraded while its assignor %s gives a partition to several members", g.name, from.Assignor)
		}
	}
	settled := !from.Rebalancing && g.assignsEverything(md)

	// The cooperative protocol moves a partition in two rebalances. Between them the partition is
	// in no member's assignment, but its old owner still has it until that member rejoins.
	unassigned := make([][]Partition, len(from.Joins))
	for i, req := range from.Joins {
		// Skip the static member that is being replaced: its old process is gone and owns nothing.
		if from.Returning == nil || !equalStrings(req.InstanceID, from.Returning) {
			unassigned[i] = slices.DeleteFunc(req.Owned, func(p Partition) bool { return g.owners[p] != nil })
		}
	}
	for i, req := range from.Joins {
		if !g.inheritPartitions(g.members[req.MemberID], unassigned[i]) {
			return nil, refusal.New(kerr.CoordinatorLoadInProgress, "classic group %s is rebalancing, and several members report the same partition", g.name)
		}
		settled = settled && len(unassigned[i]) == 0
	}

	// A static member that replaces its classic process needs no rebalance (KAFKA-18687), so store
	// the current topics hash. If the assignment is not settled, store a wrong hash instead, which
	// makes the next heartbeat raise the group epoch.
	g.hash = g.topicsHash(md)
	if !settled {
		g.hash = ^g.hash
	}
	changes := g.Changes()
	g.Commit(changes)
	for _, c := range changes {
		g.uncertain[c.Key], g.dirty[c.Key] = true, true
	}
	return g, nil
}

// decodeMember fills in the subscription of the i-th member's JoinGroup request, and returns that
// member's decoded assignment.
func (from *ClassicGroup) decodeMember(i int, md Metadata) (assigned []Partition, err error) {
	var a kmsg.ConsumerMemberAssignment
	req, data := from.Joins[i], from.Assignments[i]
	if req.Subscribe(md) != nil || len(data) > 0 && a.ReadFrom(data) != nil {
		return nil, refusal.New(kerr.GroupIDNotFound, "classic group %s cannot be upgraded: the subscription or assignment "+
			"of member %s cannot be read", from.Name, req.MemberID)
	}
	if len(a.UserData) > 0 {
		return nil, refusal.New(kerr.GroupIDNotFound, "classic group %s cannot be upgraded online: its assignor %s puts user data into assignments; "+
			"stop all members first, or change partition.assignment.strategy", from.Name, from.Assignor)
	}
	for _, t := range a.Topics {
		assigned = appendTopicPartitions(assigned, md, t.Topic, t.Partitions)
	}
	return assigned, nil
}

// inheritPartitions adds partitions to a member's assignment and target. It returns false if one of
// them already has another owner.
func (g *Group) inheritPartitions(m *member, partitions []Partition) bool {
	if slices.ContainsFunc(partitions, func(p Partition) bool { return g.owners[p] != nil && g.owners[p] != m }) {
		return false
	}
	all := slices.Concat(m.Assigned, partitions)
	slices.SortFunc(all, comparePartitions)
	m.Assigned, m.assignedInEpoch = slices.Compact(all), map[Partition]int32{}
	m.Target = m.Assigned
	for _, p := range m.Assigned {
		m.assignedInEpoch[p] = g.epoch
	}
	g.claimPartitions(m)
	return true
}

// assignsEverything reports whether the target assignments cover exactly the subscribed partitions,
// and give each to a member that subscribes to its topic. They may not, if the leader of the
// classic group has not noticed new partitions yet.
func (g *Group) assignsEverything(md Metadata) bool {
	p, partitions, complete := g.newPlan(md), 0, true
	p.keepPreviousTargets()
	p.each(func(owner int, _ Partition) { partitions, complete = partitions+1, complete && owner != unowned })
	return complete && partitions == len(g.owners)
}
