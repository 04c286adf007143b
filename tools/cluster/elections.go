package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/tools/plan"
)

// ElectionType is the type of a leader election, as the protocol numbers it (KIP-460).
type ElectionType int8

// ElectPreferred elects the first replica if it is in the ISR. ElectUnclean elects a replica
// outside the ISR if no ISR member is alive; the records that it lacks are lost.
const (
	ElectPreferred ElectionType = 0
	ElectUnclean   ElectionType = 1
)

func (e ElectionType) String() string {
	if e == ElectUnclean {
		return "UNCLEAN"
	}
	return "PREFERRED"
}

// Elect sends ElectLeaders to the controller; nil means all partitions. A partition that is missing
// from the result needed no election.
func (c *Cluster) Elect(ctx context.Context, kind ElectionType, partitions []plan.Partition) (map[plan.Partition]error, error) {
	if len(partitions) <= apis.MaxUnknownTopics {
		return c.electAtOnce(ctx, kind, partitions)
	}
	results := make(map[plan.Partition]error, len(partitions))
	for some := range slices.Chunk(partitions, apis.MaxUnknownTopics) {
		more, err := c.electAtOnce(ctx, kind, some)
		if err != nil {
			return nil, err
		}
		maps.Copy(results, more)
	}
	return results, nil
}

func (c *Cluster) electAtOnce(ctx context.Context, kind ElectionType, partitions []plan.Partition) (map[plan.Partition]error, error) {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.TimeoutMillis = int8(kind), TimeoutMs
	if partitions != nil {
		req.Topics = []kmsg.ElectLeadersRequestTopic{}
		byTopic := map[string][]int32{}
		for _, p := range partitions {
			byTopic[p.Topic] = append(byTopic[p.Topic], p.ID)
		}
		for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
			t := kmsg.NewElectLeadersRequestTopic()
			t.Topic, t.Partitions = topic, byTopic[topic]
			req.Topics = append(req.Topics, t)
		}
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil, err
	}
	if err := ErrorOf(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	results := map[plan.Partition]error{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			results[plan.Partition{Topic: t.Topic, ID: p.Partition}] = ErrorOf(p.ErrorCode, p.ErrorMessage)
		}
	}
	return results, nil
}

// SilentBrokers returns those of the brokers that do not respond within a few seconds, sorted.
func (c *Cluster) SilentBrokers(ctx context.Context, brokers []int32) []int32 {
	_, failures := requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (*kmsg.MetadataResponse, error) {
		return listBrokers(ctx, c.client.Broker(int(id)))
	})
	return slices.Sorted(maps.Keys(failures))
}
