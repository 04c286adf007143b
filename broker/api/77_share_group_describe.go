package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
)

// ShareGroupDescribe, key 77, version 1 (KIP-932).
func (d *Dispatcher) shareGroupDescribe(c *call, req *kmsg.ShareGroupDescribeRequest) {
	d.deps.Sharing.Go(func(context.Context) {
		resp := kmsg.NewPtrShareGroupDescribeResponse()
		for _, name := range req.GroupIDs {
			var described kmsg.ConsumerGroupDescribeResponseGroup
			from, err := d.awaitShareGroup(c, name)
			if err == nil {
				described, err = d.describedConsumerGroup(c, &from)
			}
			g := asShareGroup(&described)
			if err == nil && req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = d.authorizedOperations(c, kmsg.ACLResourceTypeGroup, name)
			}
			g.GroupID = name
			g.ErrorCode, g.ErrorMessage = errorCodeAndMessage(err)
			resp.Groups = append(resp.Groups, g)
		}
		c.respond(resp)
	})
}

// awaitShareGroup returns the description of a share group, if the client may have it.
func (d *Dispatcher) awaitShareGroup(c *call, name string) (g consumergroup.Description, err error) {
	if !d.mayGroup(c, kmsg.ACLOperationDescribe, name) {
		return g, kerr.GroupAuthorizationFailed
	}
	done := make(chan struct{})
	d.deps.ShareGroups.ShareDescribe(name, func(found consumergroup.Description, failure error) {
		g, err = found, failure
		close(done)
	})
	<-done
	return g, err
}

func asShareGroup(from *kmsg.ConsumerGroupDescribeResponseGroup) kmsg.ShareGroupDescribeResponseGroup {
	g := kmsg.NewShareGroupDescribeResponseGroup()
	g.GroupState, g.GroupEpoch, g.AssignmentEpoch, g.Assignor = from.State, from.Epoch, from.AssignmentEpoch, from.AssignorName
	for _, m := range from.Members {
		var assigned kmsg.ShareGroupDescribeResponseGroupMemberAssignment
		for _, t := range m.Assignment.TopicPartitions {
			assigned.TopicPartitions = append(assigned.TopicPartitions, kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition(t))
		}
		g.Members = append(g.Members, kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: m.MemberID, RackID: m.RackID, MemberEpoch: m.MemberEpoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
			SubscribedTopicNames: m.SubscribedTopics, Assignment: assigned,
		})
	}
	return g
}
