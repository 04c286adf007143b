package api

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
)

// OffsetFetch, key 9, versions 0 to 9, and 10 with the consumer protocol enabled. Changes by
// version:
//
//	0  offsets from ZooKeeper, under /consumers
//	1  offsets from the coordinator
//	2  a null list means all partitions that have an offset; a top-level error code
//	5  leader epochs
//	6  flexible encoding
//	7  require_stable: UNSTABLE_OFFSET_COMMIT where a transaction may still change
//	   an offset (KIP-447)
//	8  several groups
//	9  member id and epoch, which only the consumer protocol uses
//	10 topic ids instead of names
//
// Version 1 has no top-level error, so an error of the group is set on each requested partition.
// (Kafka 3.9 omits the partitions, so the client sees no error.)
func (d *Dispatcher) offsetFetch(c *call, req *kmsg.OffsetFetchRequest) {
	if req.Version == 0 {
		d.runOnWorker(c, func(ctx context.Context) { c.respond(d.fetchLegacy(ctx, c, req)) })
		return
	}
	if req.Version < 8 {
		request := &group.FetchOffsetsRequest{Group: req.Group, All: req.Topics == nil, RequireStable: req.RequireStable}
		for i := range req.Topics {
			request.Partitions = appendTopicPartitions(request.Partitions, req.Topics[i].Topic, req.Topics[i].Partitions)
		}
		request.Partitions = uniquePartitions(request.Partitions)
		d.fetchOffsets(c, request, func(r group.FetchOffsetsResult) { c.respond(offsetFetchSingle(req.Version, request, r)) })
		return
	}
	d.offsetFetchGroups(c, req)
}

func (d *Dispatcher) offsetFetchGroups(c *call, req *kmsg.OffsetFetchRequest) {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(req.Groups))
	if len(req.Groups) == 0 {
		c.respond(resp)
		return
	}
	snapshot := d.deps.Metadata.Load()
	var left atomic.Int32
	left.Store(int32(len(req.Groups)))
	for i := range req.Groups {
		from, to := &req.Groups[i], &resp.Groups[i]
		request := &group.FetchOffsetsRequest{Group: from.Group, All: from.Topics == nil, RequireStable: req.RequireStable}
		request.MemberID, request.MemberEpoch = from.MemberID, from.MemberEpoch
		var unknown []kmsg.OffsetFetchResponseGroupTopic
		for _, t := range from.Topics {
			if req.Version >= offsetTopicIDMinVersion {
				known := snapshot.TopicByID(t.TopicID)
				if known == nil {
					unknown = append(unknown, unknownTopicIDOffsets(&t))
					continue
				}
				t.Topic = known.Name
			}
			request.Partitions = appendTopicPartitions(request.Partitions, t.Topic, t.Partitions)
		}
		request.Partitions = uniquePartitions(request.Partitions)
		d.fetchOffsets(c, request, func(r group.FetchOffsetsResult) {
			*to = offsetFetchGroup(request.Group, r)
			if req.Version >= offsetTopicIDMinVersion && r.Err == nil {
				to.Topics = append(withTopicIDs(to, snapshot), unknown...)
			}
			if left.Add(-1) == 0 {
				c.respond(resp)
			}
		})
	}
}

func unknownTopicIDOffsets(from *kmsg.OffsetFetchRequestGroupTopic) kmsg.OffsetFetchResponseGroupTopic {
	t := kmsg.OffsetFetchResponseGroupTopic{TopicID: from.TopicID}
	for _, p := range from.Partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition: p, Offset: group.NoOffset, LeaderEpoch: -1, Metadata: new(""), ErrorCode: kerr.UnknownTopicID.Code,
		})
	}
	return t
}

// withTopicIDs returns a group's topics with their ids, and without those that are deleted. Topics
// have no ids under a controller below inter.broker.protocol.version 2.8. The group then gets a
// retriable error, since a client would take a missing topic for one without offsets.
func withTopicIDs(g *kmsg.OffsetFetchResponseGroup, snapshot *metadata.Snapshot) []kmsg.OffsetFetchResponseGroupTopic {
	kept := g.Topics[:0]
	for _, t := range g.Topics {
		known := snapshot.Topic(t.Topic)
		if known == nil {
			continue
		}
		if known.ID == (topicref.TopicID{}) {
			g.ErrorCode = kerr.CoordinatorLoadInProgress.Code
			return nil
		}
		t.TopicID = known.ID
		kept = append(kept, t)
	}
	return kept
}

func appendTopicPartitions(to []topicref.TopicPartition, topic string, partitions []int32) []topicref.TopicPartition {
	for _, p := range partitions {
		to = append(to, topicref.TopicPartition{Topic: topic, Partition: p})
	}
	return to
}

// uniquePartitions removes duplicates, so that each partition appears once in the response.
func uniquePartitions(partitions []topicref.TopicPartition) []topicref.TopicPartition {
	seen := make(map[topicref.TopicPartition]bool, len(partitions))
	return slices.DeleteFunc(partitions, func(tp topicref.TopicPartition) bool {
		again := seen[tp]
		seen[tp] = true
		return again
	})
}

// fetchOffsets fetches the group's offsets for the topics that the client may describe. Other
// topics get TOPIC_AUTHORIZATION_FAILED, or are omitted if all offsets were requested.
func (d *Dispatcher) fetchOffsets(c *call, request *group.FetchOffsetsRequest, reply func(group.FetchOffsetsResult)) {
	if !d.mayGroup(c, kmsg.ACLOperationDescribe, request.Group) {
		reply(group.FetchOffsetsResult{Err: kerr.GroupAuthorizationFailed})
		return
	}
	if d.deps.Authorizer == nil {
		d.deps.Groups.FetchOffsets(request, reply)
		return
	}
	permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
	var hidden []group.FetchedOffset
	allowed := *request
	allowed.Partitions = slices.DeleteFunc(slices.Clone(request.Partitions), func(tp topicref.TopicPartition) bool {
		if permissions.allow(tp.Topic) {
			return false
		}
		hidden = append(hidden, group.FetchedOffset{TopicPartition: tp, Err: kerr.TopicAuthorizationFailed, Offset: group.NoOffset, LeaderEpoch: -1})
		return true
	})
	d.deps.Groups.FetchOffsets(&allowed, func(r group.FetchOffsetsResult) {
		if r.Err == nil {
			r.Offsets = slices.DeleteFunc(r.Offsets, func(o group.FetchedOffset) bool { return !permissions.allow(o.Topic) })
			r.Offsets = append(r.Offsets, hidden...)
		}
		reply(r)
	})
}

func offsetFetchGroup(name string, r group.FetchOffsetsResult) kmsg.OffsetFetchResponseGroup {
	to := kmsg.NewOffsetFetchResponseGroup()
	to.Group = name
	to.ErrorCode, _ = errorCodeAndMessage(r.Err)
	at := make(map[string]int)
	for i := range r.Offsets {
		o := &r.Offsets[i]
		k, known := at[o.Topic]
		if !known {
			k = len(to.Topics)
			at[o.Topic] = k
			t := kmsg.NewOffsetFetchResponseGroupTopic()
			t.Topic = o.Topic
			to.Topics = append(to.Topics, t)
		}
		p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = o.Partition, o.Offset, o.LeaderEpoch, &o.Metadata
		p.ErrorCode, _ = errorCodeAndMessage(o.Err)
		to.Topics[k].Partitions = append(to.Topics[k].Partitions, p)
	}
	return to
}

// offsetFetchSingle builds the response for versions 0 to 7, which request one group.
func offsetFetchSingle(version int16, request *group.FetchOffsetsRequest, r group.FetchOffsetsResult) *kmsg.OffsetFetchResponse {
	if version < 2 && r.Err != nil {
		for _, tp := range request.Partitions {
			r.Offsets = append(r.Offsets, group.FetchedOffset{TopicPartition: tp, Err: r.Err, Offset: group.NoOffset, LeaderEpoch: -1})
		}
	}
	resp := kmsg.NewPtrOffsetFetchResponse()
	g := offsetFetchGroup(request.Group, r)
	resp.ErrorCode = g.ErrorCode
	for i := range g.Topics {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = g.Topics[i].Topic
		for _, from := range g.Topics[i].Partitions {
			p := kmsg.NewOffsetFetchResponseTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata, p.ErrorCode = from.Partition, from.Offset, from.LeaderEpoch, from.Metadata, from.ErrorCode
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// fetchLegacy responds to version 0.
func (d *Dispatcher) fetchLegacy(ctx context.Context, c *call, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	var r group.FetchOffsetsResult
	snapshot := d.deps.Metadata.Load()
	mayGroup := d.mayGroup(c, kmsg.ACLOperationDescribe, req.Group)
	permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
	var requested []topicref.TopicPartition
	for i := range req.Topics {
		requested = appendTopicPartitions(requested, req.Topics[i].Topic, req.Topics[i].Partitions)
	}
	for _, tp := range uniquePartitions(requested) {
		o := group.FetchedOffset{TopicPartition: tp, Offset: group.NoOffset, LeaderEpoch: -1}
		found := false
		switch {
		case !mayGroup:
			o.Err = kerr.GroupAuthorizationFailed
		case !permissions.allow(tp.Topic):
			o.Err = kerr.TopicAuthorizationFailed
		case snapshot.Partition(tp.Topic, tp.Partition) != nil:
			var at int64
			at, found, o.Err = d.deps.LegacyOffsets.Fetch(ctx, req.Group, tp.Topic, tp.Partition)
			if found {
				o.Offset = at
			}
		}
		if !found && o.Err == nil {
			o.Err = kerr.UnknownTopicOrPartition
		}
		r.Offsets = append(r.Offsets, o)
	}
	return offsetFetchSingle(req.Version, &group.FetchOffsetsRequest{Group: req.Group}, r)
}
