package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// DeleteRecords, key 21, versions 0 to 2. Changes by version:
//
//	1  throttled after the response instead of before it (no change in this handler)
//	2  flexible encoding
//
// Offset -1 means the high watermark. The response waits until every live replica has advanced its
// log start offset.
func (d *Dispatcher) deleteRecords(c *call, req *kmsg.DeleteRecordsRequest) {
	snapshot := d.deps.Metadata.Load()
	offsets := make(map[topicref.TopicPartition]int64)
	refused := make(map[topicref.TopicPartition]partition.DeleteRecordsResult)
	permissions := d.topicPermissions(c, kmsg.ACLOperationDelete)
	for i := range req.Topics {
		t := &req.Topics[i]
		for _, p := range t.Partitions {
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			switch {
			case !permissions.allow(t.Topic):
				refused[tp] = partition.DeleteRecordsResult{LowWatermark: -1, Err: kerr.TopicAuthorizationFailed}
			case snapshot.Partition(t.Topic, p.Partition) == nil:
				refused[tp] = partition.DeleteRecordsResult{LowWatermark: -1, Err: kerr.UnknownTopicOrPartition}
			case topicref.OfCoordinator(t.Topic):
				refused[tp] = partition.DeleteRecordsResult{LowWatermark: -1, Err: kerr.InvalidTopicException}
			default:
				offsets[tp] = p.Offset
			}
		}
	}
	done := func(results map[topicref.TopicPartition]partition.DeleteRecordsResult) {
		c.respond(deleteRecordsResponse(req, func(tp topicref.TopicPartition) partition.DeleteRecordsResult {
			if r, ok := refused[tp]; ok {
				return r
			}
			r := results[tp]
			d.logUnexpected("DeleteRecords", r.Err)
			r.Err = notLeaderIfExists(snapshot, tp.Topic, tp.Partition, r.Err)
			return r
		}))
	}
	if len(offsets) == 0 {
		done(nil)
		return
	}
	d.deps.Replicas.DeleteRecords(offsets, millis(req.TimeoutMillis), done)
}

// deleteRecordsResponse builds a response that lists each partition once, in the request's order.
func deleteRecordsResponse(req *kmsg.DeleteRecordsRequest, result func(topicref.TopicPartition) partition.DeleteRecordsResult) *kmsg.DeleteRecordsResponse {
	resp := kmsg.NewPtrDeleteRecordsResponse()
	topicAt := make(map[string]int)
	returned := make(map[topicref.TopicPartition]struct{})
	for i := range req.Topics {
		topic := req.Topics[i].Topic
		for _, p := range req.Topics[i].Partitions {
			tp := topicref.TopicPartition{Topic: topic, Partition: p.Partition}
			if _, twice := returned[tp]; twice {
				continue
			}
			returned[tp] = struct{}{}
			at, found := topicAt[topic]
			if !found {
				at = len(resp.Topics)
				topicAt[topic] = at
				t := kmsg.NewDeleteRecordsResponseTopic()
				t.Topic = topic
				resp.Topics = append(resp.Topics, t)
			}
			r := result(tp)
			row := kmsg.NewDeleteRecordsResponseTopicPartition()
			row.Partition, row.LowWatermark = p.Partition, r.LowWatermark
			row.ErrorCode, _ = errorCodeAndMessage(r.Err)
			resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, row)
		}
	}
	return resp
}
