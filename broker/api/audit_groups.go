package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/admin/audit"
)

func groupResource(name string) audit.Resource { return audit.Resource{Kind: audit.Group, Name: name} }

// isAdminClient reports whether the client id is the console's, or the default of Java's admin client.
func (c *call) isAdminClient() bool {
	return strings.HasPrefix(c.clientID(), "adminclient-") || c.clientID() == extension.ConsoleClientID
}

// readOldOffsets queues a read at the coordinator, ahead of the change.
func (a *auditedCall) readOldOffsets(name string) {
	if !a.d.allows(a.subject, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, name) {
		return
	}
	a.d.deps.Groups.FetchOffsets(&group.FetchOffsetsRequest{Group: name, All: true}, func(r group.FetchOffsetsResult) {
		if r.Err != nil {
			return
		}
		offsets := map[string]audit.Value{}
		for _, o := range r.Offsets {
			offsets[audit.Partition(o.Topic, o.Partition)] = audit.Text(o.Offset)
		}
		a.oldOffsets.Store(name, offsets)
	})
}

// offsetsBefore returns a group's offsets by partition, or nil if they could not be read.
func (a *auditedCall) offsetsBefore(name string) map[string]audit.Value {
	stored, _ := a.oldOffsets.Load(name)
	offsets, _ := stored.(map[string]audit.Value)
	return offsets
}

func (a *auditedCall) addOffset(name, partition string, code int16, to audit.Value) {
	from := audit.Unknown
	if offsets := a.offsetsBefore(name); offsets != nil {
		from = cmp.Or(offsets[partition], audit.None)
	}
	change := audit.Change(partition, from, to)
	if from == to { // unchanged, or a coordinator in doubt of its leadership let the change overtake the read
		change = audit.Set(partition, to)
	}
	a.add(groupResource(name), code, change)
}

func auditOffsetCommit(a *auditedCall, req *kmsg.OffsetCommitRequest) func(*kmsg.OffsetCommitResponse) {
	if req.Version > 0 { // the offsets of version 0 are in ZooKeeper
		a.readOldOffsets(req.Group)
	}
	nameOf := func(topic string, id [16]byte, partition int32) string {
		if req.Version >= offsetTopicIDMinVersion {
			topic = topicref.TopicID(id).String()
			if t := a.before.TopicByID(id); t != nil {
				topic = t.Name
			}
		}
		return audit.Partition(topic, partition)
	}
	offsets := map[string]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			offsets[nameOf(t.Topic, t.TopicID, p.Partition)] = p.Offset
		}
	}
	return func(resp *kmsg.OffsetCommitResponse) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				name := nameOf(t.Topic, t.TopicID, p.Partition)
				a.addOffset(req.Group, name, p.ErrorCode, audit.Text(offsets[name]))
				if slices.Contains(unauditedErrors, p.ErrorCode) || p.ErrorCode == kerr.CoordinatorNotAvailable.Code { // audit the retry
					a.d.committedGroups.Delete(a.conn)
				}
			}
		}
	}
}

func auditOffsetDelete(a *auditedCall, req *kmsg.OffsetDeleteRequest) func(*kmsg.OffsetDeleteResponse) {
	a.readOldOffsets(req.Group)
	return func(resp *kmsg.OffsetDeleteResponse) {
		if resp.ErrorCode != 0 {
			a.add(groupResource(req.Group), resp.ErrorCode)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				a.addOffset(req.Group, audit.Partition(t.Topic, p.Partition), p.ErrorCode, audit.None)
			}
		}
	}
}

func auditDeleteGroups(a *auditedCall, req *kmsg.DeleteGroupsRequest) func(*kmsg.DeleteGroupsResponse) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(req.Groups))) {
		a.readOldOffsets(name)
	}
	return func(resp *kmsg.DeleteGroupsResponse) {
		for _, g := range resp.Groups {
			a.add(groupResource(g.Group), g.ErrorCode)
			for _, partition := range slices.Sorted(maps.Keys(a.offsetsBefore(g.Group))) {
				a.addOffset(g.Group, partition, g.ErrorCode, audit.None)
			}
		}
	}
}

// isMemberRemoval tells a tool's request from that of a member, which names itself and no other.
func isMemberRemoval(_ *Dispatcher, c *call, req *kmsg.LeaveGroupRequest) bool {
	return len(req.Members) > 1 || len(req.Members) == 1 && (req.Members[0].MemberID == "" || c.isAdminClient())
}

func auditLeaveGroup(a *auditedCall, req *kmsg.LeaveGroupRequest) func(*kmsg.LeaveGroupResponse) {
	a.common.Operation = "RemoveMembers"
	return func(resp *kmsg.LeaveGroupResponse) {
		if resp.ErrorCode != 0 {
			a.add(groupResource(req.Group), resp.ErrorCode)
			return
		}
		for _, m := range resp.Members {
			a.add(groupResource(req.Group), m.ErrorCode, audit.Change("member", audit.Text(cmp.Or(stringOrEmpty(m.InstanceID), m.MemberID)), audit.None))
		}
	}
}

func auditAlterShareOffsets(a *auditedCall, req *kmsg.AlterShareGroupOffsetsRequest) func(*kmsg.AlterShareGroupOffsetsResponse) {
	return func(resp *kmsg.AlterShareGroupOffsetsResponse) {
		if resp.ErrorCode != 0 {
			a.add(groupResource(req.GroupID), resp.ErrorCode)
		}
		for i, t := range resp.Topics {
			for j, p := range t.Partitions {
				offset := audit.Text(req.Topics[i].Partitions[j].StartOffset)
				a.add(groupResource(req.GroupID), p.ErrorCode, audit.Set(audit.Partition(t.Topic, p.Partition), offset))
			}
		}
	}
}

func auditDeleteShareOffsets(a *auditedCall, req *kmsg.DeleteShareGroupOffsetsRequest) func(*kmsg.DeleteShareGroupOffsetsResponse) {
	return func(resp *kmsg.DeleteShareGroupOffsetsResponse) {
		if resp.ErrorCode != 0 {
			a.add(groupResource(req.GroupID), resp.ErrorCode)
		}
		for _, t := range resp.Topics {
			a.add(groupResource(req.GroupID), t.ErrorCode, audit.Change("topic", audit.Text(t.Topic), audit.None))
		}
	}
}
