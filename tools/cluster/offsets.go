package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// The ListOffsets timestamps for a partition's end and start.
const (
	Latest   = -1
	Earliest = -2
)

// Offsets lists the offsets for a timestamp in milliseconds, or for Latest or Earliest. failed has
// the errors by partition. A partition with no record at or after the timestamp is in neither map.
func (c *Cluster) Offsets(
	ctx context.Context, partitions []plan.Partition, at int64,
) (found map[plan.Partition]int64, failed map[plan.Partition]error, err error) {
	return c.listOffsets(ctx, listOffsetsRequest(partitions, at))
}

// StableOffsets is [Cluster.Offsets] for the last stable offsets: where the first open transaction
// begins, or else the high watermark.
func (c *Cluster) StableOffsets(ctx context.Context, partitions []plan.Partition) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	req := listOffsetsRequest(partitions, Latest)
	req.IsolationLevel = 1 // read_committed
	return c.listOffsets(ctx, req)
}

func (c *Cluster) listOffsets(ctx context.Context, req *kmsg.ListOffsetsRequest) (found map[plan.Partition]int64, failed map[plan.Partition]error, err error) {
	found, failed = map[plan.Partition]int64{}, map[plan.Partition]error{}
	if len(req.Topics) == 0 {
		return found, failed, nil
	}
	for _, shard := range c.client.RequestSharded(ctx, req) {
		// One part of the request failed, for example the part for partitions without a leader.
		if shard.Err != nil {
			for _, t := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
				for _, p := range t.Partitions {
					failed[plan.Partition{Topic: t.Topic, ID: p.Partition}] = shard.Err
				}
			}
			continue
		}
		addOffsets(shard.Resp.(*kmsg.ListOffsetsResponse), found, failed)
	}
	return found, failed, ctx.Err()
}

func listOffsetsRequest(partitions []plan.Partition, at int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	byTopic := map[string]int{}
	for len(partitions) > 0 {
		name, n := partitions[0].Topic, 1
		for n < len(partitions) && partitions[n].Topic == name {
			n++
		}
		if _, known := byTopic[name]; !known {
			byTopic[name] = len(req.Topics)
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = name
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[byTopic[name]]
		t.Partitions = slices.Grow(t.Partitions, n)
		for _, p := range partitions[:n] {
			r := kmsg.NewListOffsetsRequestTopicPartition()
			r.Partition, r.Timestamp = p.ID, at
			t.Partitions = append(t.Partitions, r)
		}
		partitions = partitions[n:]
	}
	return req
}

func addOffsets(resp *kmsg.ListOffsetsResponse, found map[plan.Partition]int64, failed map[plan.Partition]error) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			key := plan.Partition{Topic: t.Topic, ID: p.Partition}
			if err := ErrorOf(p.ErrorCode, nil); err != nil {
				failed[key] = err
			} else if p.Offset >= 0 {
				found[key] = p.Offset
			}
		}
	}
}
