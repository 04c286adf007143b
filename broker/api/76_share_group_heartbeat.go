package api

import (
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

// shareGroups is the group coordinator as share groups use it.
type shareGroups interface {
	ShareHeartbeat(req *consumergroup.Request, reply func(consumergroup.Response))
	ShareDescribe(name string, reply func(consumergroup.Description, error))
	ResetShareOffsets(name string, topics []sharestate.StartOffsets, reply func(error))
	DeleteShareOffsets(name string, topics [][16]byte, reply func(deleted [][16]byte, err error))
}

// ShareGroupHeartbeat, key 76, version 1 (KIP-932).
func (d *Dispatcher) shareGroupHeartbeat(c *call, req *kmsg.ShareGroupHeartbeatRequest) {
	reply := func(r consumergroup.Response) {
		from, resp := consumerHeartbeatResponse(r), kmsg.NewPtrShareGroupHeartbeatResponse()
		resp.ErrorCode, resp.ErrorMessage = from.ErrorCode, from.ErrorMessage
		resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = from.MemberID, from.MemberEpoch, from.HeartbeatIntervalMillis
		if from.Assignment != nil {
			resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
			for _, t := range from.Assignment.Topics {
				resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions, kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition(t))
			}
		}
		c.respond(resp)
	}
	permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
	switch err := d.checkShareMember(c, &req.GroupID, &req.MemberID); {
	case err != nil:
		reply(consumergroup.Response{Err: err})
	case slices.ContainsFunc(req.SubscribedTopicNames, func(topic string) bool { return !permissions.allow(topic) }):
		reply(consumergroup.Response{Err: kerr.TopicAuthorizationFailed})
	default:
		d.deps.ShareGroups.ShareHeartbeat(&consumergroup.Request{
			Group: req.GroupID, MemberID: req.MemberID, Epoch: req.MemberEpoch, RackID: req.RackID, Topics: req.SubscribedTopicNames,
			Owned: []consumergroup.Partition{}, ClientID: c.clientID(), ClientHost: javaAddress(c.Conn.Remote), Created: c.groupCounter(req.GroupID),
		}, reply)
	}
}

func (d *Dispatcher) checkShareMember(c *call, group, member *string) error {
	const maxMemberID = 36
	switch {
	case group == nil:
		return refusal.New(kerr.InvalidRequest, "GroupId is null")
	case !d.mayGroup(c, kmsg.ACLOperationRead, *group):
		return kerr.GroupAuthorizationFailed
	case stringOrEmpty(member) == "" || utf8.RuneCountInString(*member) > maxMemberID:
		return refusal.New(kerr.InvalidRequest, "MemberId must have 1 to %d characters", maxMemberID)
	}
	return nil
}
