package api

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

type shareOffset = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition

// shareOffsetsRetry covers a change of leader. A partition that is offline delays the others this long.
const shareOffsetsRetry = time.Second

// DescribeShareGroupOffsets, key 90, versions 0 and 1 (KIP-932). Changes by version:
//
//	1  lag (KIP-1226)
//
// A state that cannot be read gives an error. Kafka reports it as a partition without an offset.
func (d *Dispatcher) describeShareGroupOffsets(c *call, req *kmsg.DescribeShareGroupOffsetsRequest) {
	d.deps.Sharing.Go(func(ctx context.Context) {
		resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		var reads shareOffsetReads
		for _, g := range req.Groups {
			resp.Groups = append(resp.Groups, d.listShareOffsets(c, g, &reads))
		}
		results := d.deps.Sharing.Store().Do(ctx, reads.ops, shareOffsetsRetry)
		for i, row := range reads.rows {
			if status := fillShareOffset(row, results[2*i], results[2*i+1]); status != nil && sharestate.WantsStatus(req) {
				status.Missing = reads.initialized[i] && results[2*i].State == nil
				status.AssignedMs = reads.assignedMs[i]
				sharestate.PutStatus(row, status)
			}
		}
		c.respond(resp)
	})
}

// shareOffsetReads has a Read and an Inspect for each row that may have a state.
type shareOffsetReads struct {
	rows        []*shareOffset
	initialized []bool
	assignedMs  []int64
	ops         []sharestate.Operation
}

func (d *Dispatcher) listShareOffsets(
	c *call, req kmsg.DescribeShareGroupOffsetsRequestGroup, reads *shareOffsetReads,
) kmsg.DescribeShareGroupOffsetsResponseGroup {
	resp, snapshot := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: req.GroupID}, d.deps.Metadata.Load()
	g, err := d.awaitShareGroup(c, req.GroupID)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.InvalidGroupID) {
		resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(err)
		return resp
	}
	all, stored := req.Topics == nil, map[sharestate.Key]bool{} // true if the partition is initialized
	for _, t := range g.Shared {
		for _, index := range t.Partitions() {
			_, stored[sharestate.Key{Group: req.GroupID, TopicID: t.ID, Partition: index}] = slices.BinarySearch(t.Initialized, index)
		}
		if live := snapshot.TopicByID(t.ID); all && live != nil && d.mayQuietly(c, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, live.Name) {
			req.Topics = append(req.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: live.Name, Partitions: t.Partitions()})
		}
	}
	assignedMs := g.AssignedMs(time.Now().UnixMilli())
	for _, t := range req.Topics {
		topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Topic, Partitions: make([]shareOffset, len(t.Partitions))}
		var code int16
		if !d.mayTopic(c, kmsg.ACLOperationDescribe, t.Topic) {
			code = kerr.TopicAuthorizationFailed.Code
		} else if live := snapshot.Topic(t.Topic); live != nil {
			topic.TopicID = live.ID
		}
		for i, index := range t.Partitions {
			topic.Partitions[i] = shareOffset{Partition: index, StartOffset: sharestate.None, Lag: sharestate.None, ErrorCode: code}
			key := sharestate.Key{Group: req.GroupID, TopicID: topic.TopicID, Partition: index}
			if initialized, found := stored[key]; found {
				reads.rows, reads.initialized = append(reads.rows, &topic.Partitions[i]), append(reads.initialized, initialized)
				reads.assignedMs = append(reads.assignedMs, assignedMs[consumergroup.Partition{Topic: topic.TopicID, Index: index}])
				reads.ops = append(reads.ops, sharestate.Operation{Action: sharestate.Read, Key: key}, sharestate.Operation{Action: sharestate.Inspect, Key: key})
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// fillShareOffset returns nil after an error. If only the leader failed, the start offset is set.
func fillShareOffset(row *shareOffset, read, inspected sharestate.Result) *sharestate.Status {
	if read.Err != nil {
		row.ErrorCode, row.ErrorMessage = errorCodeAndMessage(refusal.New(kerr.CoordinatorNotAvailable, "%s is not available: %v", sharestate.Topic, read.Err))
		return nil
	}
	s, status := cmp.Or(read.State, &sharestate.State{Start: sharestate.None}), inspected.Status
	row.StartOffset, row.LeaderEpoch = s.Start, max(s.LeaderEpoch, 0)
	if row.ErrorCode, row.ErrorMessage = errorCodeAndMessage(inspected.Err); status == nil {
		return nil
	}
	row.Lag = s.Lag(status.End)
	status.AddState(s, time.Now().UnixMilli())
	return status
}
