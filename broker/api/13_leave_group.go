package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/internal/protocol/extension"
)

// LeaveGroup, key 13, versions 0 to 5. Changes by version:
//
//	3  several members, also by their instance ids (KIP-345); before, the single member's error
//	   is the top-level error
//	4  flexible encoding
//	5  reason (KIP-800)
func (d *Dispatcher) leaveGroup(c *call, req *kmsg.LeaveGroupRequest) {
	if !d.mayGroup(c, kmsg.ACLOperationRead, req.Group) {
		resp := kmsg.NewPtrLeaveGroupResponse()
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		c.respond(resp)
		return
	}
	request := &group.LeaveRequest{Group: req.Group}
	if req.Version < 3 {
		request.Members = []group.LeavingMember{{MemberID: req.MemberID, Reason: "not provided"}}
	}
	for _, m := range req.Members {
		l := group.LeavingMember{MemberID: m.MemberID, InstanceID: m.InstanceID, Reason: "not provided"}
		if m.Reason != nil {
			l.Reason = *m.Reason
		}
		// Java's consumer then fails its commit without a request.
		if strings.HasPrefix(l.Reason, "consumer poll timeout has expired") {
			c.client.Refused(c.Received, extension.PollTimeout, req.Group, 0, "")
		}
		request.Members = append(request.Members, l)
	}
	c.countLeave(req)
	d.deps.Groups.Leave(request, func(r group.LeaveResult) {
		resp := kmsg.NewPtrLeaveGroupResponse()
		resp.ErrorCode, _ = errorCodeAndMessage(r.Err)
		if req.Version < 3 && r.Err == nil {
			resp.ErrorCode, _ = errorCodeAndMessage(r.Members[0])
		}
		for i, err := range r.Members {
			m := kmsg.NewLeaveGroupResponseMember()
			m.MemberID, m.InstanceID = request.Members[i].MemberID, request.Members[i].InstanceID
			m.ErrorCode, _ = errorCodeAndMessage(err)
			resp.Members = append(resp.Members, m)
		}
		c.respond(resp)
	})
}
