package api

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/internal/protocol/refusal"
)

// DescribeGroups, key 15, versions 0 to 5, and 6 with the consumer protocol enabled. Changes by
// version:
//
//	3  authorized operations
//	4  group instance ids
//	5  flexible encoding
//	6  GROUP_ID_NOT_FOUND, with a message (KIP-1043)
//
// A group that does not exist is reported as Dead, and before version 6 without an error. Member
// metadata and assignments are included only while the group is stable.
func (d *Dispatcher) describeGroups(c *call, req *kmsg.DescribeGroupsRequest) {
	d.committedGroups.Delete(c.Conn)
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	if len(req.Groups) == 0 {
		d.groupHistories(c, req, resp)
		return
	}
	var left atomic.Int32
	left.Store(int32(len(req.Groups)))
	for i, name := range req.Groups {
		d.describeGroup(c, name, func(g group.Description) {
			if req.Version >= 6 && g.Err == nil && g.State == group.Dead.String() {
				g.Err = refusal.New(kerr.GroupIDNotFound, "Group %s not found.", name)
			}
			resp.Groups[i] = describedGroup(&g)
			if req.IncludeAuthorizedOperations && g.Err == nil {
				resp.Groups[i].AuthorizedOperations = d.authorizedOperations(c, kmsg.ACLResourceTypeGroup, name)
			}
			if left.Add(-1) == 0 {
				c.respond(resp)
			}
		})
	}
}

func (d *Dispatcher) describeGroup(c *call, name string, reply func(group.Description)) {
	if !d.mayGroup(c, kmsg.ACLOperationDescribe, name) {
		reply(group.Description{Group: name, Err: kerr.GroupAuthorizationFailed})
		return
	}
	d.deps.Groups.Describe(name, reply)
}

func describedGroup(g *group.Description) kmsg.DescribeGroupsResponseGroup {
	to := kmsg.NewDescribeGroupsResponseGroup()
	to.Group, to.State, to.ProtocolType, to.Protocol = g.Group, g.State, g.ProtocolType, g.Protocol
	to.ErrorCode, to.ErrorMessage = errorCodeAndMessage(g.Err)
	to.Members = make([]kmsg.DescribeGroupsResponseGroupMember, len(g.Members))
	for i := range g.Members {
		from, m := &g.Members[i], &to.Members[i]
		m.MemberID, m.InstanceID, m.ClientID, m.ClientHost = from.MemberID, from.InstanceID, from.ClientID, from.ClientHost
		m.ProtocolMetadata, m.MemberAssignment = from.Metadata, from.Assignment
	}
	return to
}
