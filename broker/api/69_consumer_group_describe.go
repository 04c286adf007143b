package api

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/protocol/refusal"
)

// ConsumerGroupDescribe, key 69, versions 0 and 1 (KIP-848). Changes by version:
//
//	1  member types (KIP-1099)
//
// After UNSUPPORTED_VERSION (the protocol is disabled) or GROUP_ID_NOT_FOUND (a classic group), the
// admin client uses DescribeGroups.
func (d *Dispatcher) consumerGroupDescribe(c *call, req *kmsg.ConsumerGroupDescribeRequest) {
	d.committedGroups.Delete(c.Conn)
	if d.deps.ConsumerGroups != nil && exceedsMaxRepeats(req.Groups, identity) {
		c.Close(errRepeats)
		return
	}
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	if len(req.Groups) == 0 {
		c.respond(resp)
		return
	}
	var left atomic.Int32
	left.Store(int32(len(req.Groups)))
	for i, name := range req.Groups {
		reply := func(from consumergroup.Description, err error) {
			g := kmsg.NewConsumerGroupDescribeResponseGroup()
			if err == nil {
				g, err = d.describedConsumerGroup(c, &from)
			}
			if err == nil && req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = d.authorizedOperations(c, kmsg.ACLResourceTypeGroup, name)
			}
			g.Group = name
			g.ErrorCode, g.ErrorMessage = errorCodeAndMessage(err)
			resp.Groups[i] = g
			if left.Add(-1) == 0 {
				c.respond(resp)
			}
		}
		switch {
		case d.deps.ConsumerGroups == nil:
			reply(consumergroup.Description{}, kerr.UnsupportedVersion)
		case !d.mayGroup(c, kmsg.ACLOperationDescribe, name):
			reply(consumergroup.Description{}, kerr.GroupAuthorizationFailed)
		default:
			d.deps.ConsumerGroups.ConsumerDescribe(name, reply)
		}
	}
}

// describedConsumerGroup converts a group's description for the response. It returns an error
// instead if the client may not describe one of the assigned topics.
func (d *Dispatcher) describedConsumerGroup(c *call, from *consumergroup.Description) (kmsg.ConsumerGroupDescribeResponseGroup, error) {
	snapshot, permissions, hidden := d.deps.Metadata.Load(), d.topicPermissions(c, kmsg.ACLOperationDescribe), false
	assignment := func(sorted []consumergroup.Partition) (a kmsg.Assignment) {
		for id, partitions := range consumergroup.ByTopic(sorted) {
			if t := snapshot.TopicByID(id); t != nil {
				hidden = hidden || !permissions.allow(t.Name)
				a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: id, Topic: t.Name, Partitions: partitions})
			}
		}
		return a
	}
	g := kmsg.NewConsumerGroupDescribeResponseGroup()
	g.State, g.Epoch, g.AssignmentEpoch, g.AssignorName = from.State, from.Epoch, from.TargetEpoch, from.Assignor
	for _, m := range from.Members {
		memberType := int8(1)
		if m.Classic != nil {
			memberType = 0
		}
		g.Members = append(g.Members, kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: m.InstanceID, RackID: m.RackID, MemberEpoch: m.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
			SubscribedTopics: m.Topics, SubscribedTopicRegex: &m.Regex, MemberType: memberType,
			Assignment: assignment(m.Assigned), TargetAssignment: assignment(m.Target),
		})
	}
	if hidden {
		return kmsg.NewConsumerGroupDescribeResponseGroup(), refusal.New(kerr.TopicAuthorizationFailed,
			"the group is assigned topics that the client may not describe")
	}
	return g, nil
}
