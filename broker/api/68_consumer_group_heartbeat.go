package api

import (
	"slices"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/broker/senders"
)

// ConsumerGroups is the coordinator of the consumer protocol; *group.Coordinator implements it.
type ConsumerGroups interface {
	ConsumerHeartbeat(req *consumergroup.Request, reply func(consumergroup.Response))
	ConsumerDescribe(name string, reply func(consumergroup.Description, error))
}

// ConsumerGroupHeartbeat, key 68, versions 0 and 1 (KIP-848). Changes by version:
//
//	1  regular expressions; the client chooses its member id (KIP-1082)
//
// With the protocol disabled, version 0 is advertised and gets UNSUPPORTED_VERSION, as in Kafka's
// ZooKeeper mode.
func (d *Dispatcher) consumerGroupHeartbeat(c *call, req *kmsg.ConsumerGroupHeartbeatRequest) {
	reply := func(r consumergroup.Response) { c.respond(consumerHeartbeatResponse(r)) }
	permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
	switch {
	case d.deps.ConsumerGroups == nil:
		reply(consumergroup.Response{Err: kerr.UnsupportedVersion})
	case !d.mayGroup(c, kmsg.ACLOperationRead, req.Group):
		reply(consumergroup.Response{Err: kerr.GroupAuthorizationFailed})
	case slices.ContainsFunc(req.SubscribedTopicNames, func(topic string) bool { return !permissions.allow(topic) }):
		reply(consumergroup.Response{Err: kerr.TopicAuthorizationFailed})
	case d.isLateHeartbeat(c, req):
		reply(consumergroup.Response{Err: kerr.NotCoordinator})
	default:
		d.deps.ConsumerGroups.ConsumerHeartbeat(d.consumerHeartbeatRequest(c, req), reply)
	}
}

// isLateHeartbeat reports whether a heartbeat must be refused as late. A change of coordinator is no
// sign of that for a member that leaves: Java and librdkafka do not retry, so its partitions would
// have no consumer until its session ends.
func (d *Dispatcher) isLateHeartbeat(c *call, req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	if req.MemberID == "" {
		return false
	}
	member := senders.Member(req.Group, req.MemberID)
	if req.MemberEpoch < consumergroup.JoinEpoch {
		return d.lateCheckRequest(c, member, senders.Heartbeats).Late()
	}
	return d.groupLateCheckRequest(c, req.Group, member, senders.Heartbeats).Late()
}

func (d *Dispatcher) consumerHeartbeatRequest(c *call, req *kmsg.ConsumerGroupHeartbeatRequest) *consumergroup.Request {
	to := &consumergroup.Request{
		Group: req.Group, MemberID: req.MemberID, Epoch: req.MemberEpoch, InstanceID: req.InstanceID, RackID: req.RackID,
		RebalanceTimeoutMs: req.RebalanceTimeoutMillis, Topics: req.SubscribedTopicNames, Regex: req.SubscribedTopicRegex,
		Assignor: req.ServerAssignor, ClientID: c.clientID(), ClientHost: javaAddress(c.Conn.Remote), Created: c.groupCounter(req.Group),
		MayDescribe: func(topic string) bool {
			return d.mayQuietly(c, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, topic)
		},
	}
	if req.Version == 0 && req.MemberID == "" && req.MemberEpoch == consumergroup.JoinEpoch {
		to.MemberID = uuid.NewV4().String()
	}
	if req.Topics != nil {
		to.Owned = []consumergroup.Partition{}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			to.Owned = append(to.Owned, consumergroup.Partition{Topic: t.TopicID, Index: p})
		}
	}
	return to
}

func consumerHeartbeatResponse(r consumergroup.Response) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(r.Err)
	if r.Err != nil {
		return resp
	}
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = &r.MemberID, r.Epoch, r.IntervalMs
	if r.HasAssignment {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for id, partitions := range consumergroup.ByTopic(r.Assignment) {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: id, Partitions: partitions})
		}
	}
	return resp
}
