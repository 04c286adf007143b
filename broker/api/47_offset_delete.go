package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/internal/base/topicref"
)

// OffsetDelete, key 47, version 0 (KIP-496).
//
// Offsets of topics that the group subscribes to are not deleted, and get
// GROUP_SUBSCRIBED_TO_TOPIC. A response with a top-level error lists no topics.
func (d *Dispatcher) offsetDelete(c *call, req *kmsg.OffsetDeleteRequest) {
	if !d.mayGroup(c, kmsg.ACLOperationDelete, req.Group) {
		resp := kmsg.NewPtrOffsetDeleteResponse()
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		c.respond(resp)
		return
	}
	permissions := d.topicPermissions(c, kmsg.ACLOperationRead)
	refused := map[string]error{} // by topic; the error applies to all of its partitions
	var known []topicref.TopicPartition
	snapshot := d.deps.Metadata.Load()
	for i := range req.Topics {
		if !permissions.allow(req.Topics[i].Topic) {
			refused[req.Topics[i].Topic] = kerr.TopicAuthorizationFailed
			continue
		}
		if snapshot.Topic(req.Topics[i].Topic) == nil {
			refused[req.Topics[i].Topic] = kerr.UnknownTopicOrPartition
			continue
		}
		for _, p := range req.Topics[i].Partitions {
			if snapshot.Partition(req.Topics[i].Topic, p.Partition) != nil {
				known = append(known, topicref.TopicPartition{Topic: req.Topics[i].Topic, Partition: p.Partition})
			}
		}
	}
	d.deps.Groups.DeleteOffsets(req.Group, known, func(r group.DeleteOffsetsResult) {
		resp := kmsg.NewPtrOffsetDeleteResponse()
		resp.ErrorCode, _ = errorCodeAndMessage(r.Err)
		if r.Err == nil {
			resp.Topics = deletedOffsets(req, refused, known, r.Errs)
		}
		c.respond(resp)
	})
}

func deletedOffsets(req *kmsg.OffsetDeleteRequest, refused map[string]error, known []topicref.TopicPartition, errs []error) []kmsg.OffsetDeleteResponseTopic {
	outcome := make(map[topicref.TopicPartition]error, len(known))
	for i, tp := range known {
		outcome[tp] = errs[i]
	}
	var topics []kmsg.OffsetDeleteResponseTopic
	at := make(map[string]int, len(req.Topics))
	returned := make(map[topicref.TopicPartition]bool, len(known))
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if len(req.Topics[i].Partitions) == 0 && refused[name] == nil {
			continue // a topic without partitions is omitted from the response
		}
		if _, again := at[name]; !again { // a topic that is named twice has one entry in the response
			at[name] = len(topics)
			t := kmsg.NewOffsetDeleteResponseTopic()
			t.Topic = name
			topics = append(topics, t)
		}
		t := &topics[at[name]]
		for _, from := range req.Topics[i].Partitions {
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: from.Partition}
			err, requested := outcome[tp]
			if requested && returned[tp] {
				continue // a duplicate partition is sent to the coordinator, and listed, only once
			}
			returned[tp] = true
			if err == nil {
				err = refused[t.Topic]
			}
			if !requested && err == nil {
				err = kerr.UnknownTopicOrPartition
			}
			p := kmsg.NewOffsetDeleteResponseTopicPartition()
			p.Partition = from.Partition
			p.ErrorCode, _ = errorCodeAndMessage(err)
			t.Partitions = append(t.Partitions, p)
		}
	}
	return topics
}
