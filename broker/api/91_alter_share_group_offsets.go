package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
)

// AlterShareGroupOffsets, key 91, version 0 (KIP-932). The group must have no members.
func (d *Dispatcher) alterShareGroupOffsets(c *call, req *kmsg.AlterShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	reply := func(err error) {
		if resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(err); err != nil {
			resp.Topics = nil
		}
		c.respond(resp)
	}
	if !d.mayGroup(c, kmsg.ACLOperationRead, req.GroupID) {
		reply(kerr.GroupAuthorizationFailed)
		return
	}
	if topic, partition, sent := sharestate.WantsForget(req); sent != nil {
		d.forgetExhausted(c, req.GroupID, topic, partition, sent, reply)
		return
	}
	var resets []sharestate.StartOffsets
	offsets := map[string]map[int32]int64{}
	for _, t := range req.Topics {
		live, refused := d.readableTopic(c, t.Topic)
		row := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: live.ID}
		for _, p := range t.Partitions {
			result := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			switch {
			case refused != nil || live.Partition(p.Partition) == nil:
				result.ErrorCode = cmp.Or(refused, kerr.UnknownTopicOrPartition).Code
			case p.StartOffset < sharestate.None:
				result.ErrorCode, result.ErrorMessage = kerr.InvalidRequest.Code, new("the start offset must be -1 or more")
			case offsets[t.Topic] == nil:
				offsets[t.Topic] = map[int32]int64{p.Partition: p.StartOffset}
				resets = append(resets, sharestate.StartOffsets{Topic: t.Topic, TopicID: live.ID, Offsets: offsets[t.Topic]})
			default:
				offsets[t.Topic][p.Partition] = p.StartOffset
			}
			row.Partitions = append(row.Partitions, result)
		}
		resp.Topics = append(resp.Topics, row)
	}
	d.deps.ShareGroups.ResetShareOffsets(req.GroupID, resets, reply)
}

// forgetExhausted removes the records that a redrive has sent from those that wait for one. The group may
// have members.
func (d *Dispatcher) forgetExhausted(c *call, group, topic string, partition int32, sent *sharestate.State, reply func(error)) {
	live, refused := d.readableTopic(c, topic)
	if refused != nil {
		reply(refused)
		return
	}
	op := sharestate.Operation{
		Action: sharestate.Forget, Key: sharestate.Key{Group: group, TopicID: live.ID, Partition: partition}, State: *sent,
	}
	d.deps.Sharing.Go(func(ctx context.Context) {
		reply(d.deps.Sharing.Store().Do(ctx, []sharestate.Operation{op}, shareOffsetsRetry)[0].Err)
	})
}

// readableTopic returns a topic that the client may read, or an empty one and the error.
func (d *Dispatcher) readableTopic(c *call, name string) (*metadata.Topic, *kerr.Error) {
	if !d.mayTopic(c, kmsg.ACLOperationRead, name) {
		return &metadata.Topic{}, kerr.TopicAuthorizationFailed
	}
	if t := d.deps.Metadata.Load().Topic(name); t != nil && t.ID != (topicref.TopicID{}) {
		return t, nil
	}
	return &metadata.Topic{}, kerr.UnknownTopicOrPartition
}
