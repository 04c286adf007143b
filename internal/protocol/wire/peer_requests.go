package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

// The replica ids with which a broker asks when it is not following.
const (
	// ConsumerReplicaID sees what a consumer sees: the leader's log, up to the high watermark.
	ConsumerReplicaID int32 = -1
	// DebuggingReplicaID may also ask a follower.
	DebuggingReplicaID int32 = -2
)

// The timestamps with which NewListOffsets asks for the end and for the start of a log.
const (
	LatestTimestamp   int64 = -1
	EarliestTimestamp int64 = -2
)

// AnyLeaderEpoch is the leader epoch that the other broker does not check.
const AnyLeaderEpoch int32 = -1

// Target is a partition in a request, with the leader epoch that the other broker must be in.
type Target struct {
	topicref.TopicPartition
	LeaderEpoch int32
}

// NewTarget returns a Target.
func NewTarget(topic string, partition, leaderEpoch int32) Target {
	return Target{topicref.TopicPartition{Topic: topic, Partition: partition}, leaderEpoch}
}

// NewListOffsets builds a request for the offsets at a timestamp. It keeps the order of the targets;
// neighbours of one topic share an entry. The caller sets or negotiates the version.
func NewListOffsets(replicaID int32, timestamp int64, targets ...Target) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = replicaID
	for i, t := range targets {
		if i == 0 || targets[i-1].Topic != t.Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: t.Topic})
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.Timestamp = t.Partition, t.LeaderEpoch, timestamp
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, p)
	}
	return req
}

// NewFetch builds a request for the records of one partition, without a fetch session and without a
// wait. The caller sets or negotiates the version; from version 13 on, id names the topic.
func NewFetch(replicaID int32, t Target, id topicref.TopicID, offset int64, maxBytes int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.FetchOffset, p.PartitionMaxBytes = t.Partition, t.LeaderEpoch, offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch = replicaID, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// OnlyOffset returns the partition of a NewListOffsets response, or nil unless it has exactly one.
func OnlyOffset(resp kmsg.Response) *kmsg.ListOffsetsResponseTopicPartition {
	r, ok := resp.(*kmsg.ListOffsetsResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil
	}
	return &r.Topics[0].Partitions[0]
}

// OnlyFetched returns the partition of a NewFetch response, or nil unless it has exactly one.
func OnlyFetched(resp kmsg.Response) *kmsg.FetchResponseTopicPartition {
	r, ok := resp.(*kmsg.FetchResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil
	}
	return &r.Topics[0].Partitions[0]
}
