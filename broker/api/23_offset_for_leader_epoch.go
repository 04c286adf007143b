package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
)

// OffsetForLeaderEpoch, key 23, versions 0 to 4, from followers (KIP-101) and consumers (KIP-320).
// Changes by version:
//
//	1  the response has the leader epoch that was found
//	2  current leader epoch, throttle time
//	3  replica id
//	4  flexible encoding
//
// A request without topics may be a private one: see audit.go and mirrors.go.
func (d *Dispatcher) offsetForLeaderEpoch(c *call, req *kmsg.OffsetForLeaderEpochRequest) {
	if d.handleWritesQuery(c, req) || d.handleMirrorPeer(c, req) {
		return
	}
	snapshot := d.deps.Metadata.Load()
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
	if d.mayClusterQuietly(c, kmsg.ACLOperationClusterAction) {
		permissions.setForAllTopics(true)
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		to := kmsg.NewOffsetForLeaderEpochResponseTopic()
		to.Topic = t.Topic
		for j := range t.Partitions {
			if !permissions.allow(t.Topic) {
				row := noEndOfEpoch(t.Partitions[j].Partition)
				row.ErrorCode = kerr.TopicAuthorizationFailed.Code
				to.Partitions = append(to.Partitions, row)
				continue
			}
			to.Partitions = append(to.Partitions, d.endOfEpoch(snapshot, t.Topic, &t.Partitions[j]))
		}
		resp.Topics = append(resp.Topics, to)
	}
	c.respond(resp)
}

func noEndOfEpoch(id int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	to := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
	to.Partition, to.LeaderEpoch, to.EndOffset = id, partition.None, partition.None
	return to
}

func (d *Dispatcher) endOfEpoch(snapshot *metadata.Snapshot, topic string,
	request *kmsg.OffsetForLeaderEpochRequestTopicPartition) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	to := noEndOfEpoch(request.Partition)
	epoch, end, err := d.deps.Replicas.OffsetForLeaderEpoch(topic, request.Partition, request.CurrentLeaderEpoch, request.LeaderEpoch)
	if err != nil {
		d.logUnexpected("OffsetsForLeaderEpoch", err)
		to.ErrorCode, _ = errorCodeAndMessage(notLeaderIfExists(snapshot, topic, request.Partition, err))
		return to
	}
	to.LeaderEpoch, to.EndOffset = epoch, end
	return to
}
