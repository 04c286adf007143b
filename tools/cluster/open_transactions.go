package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

// producersInTransactions is like Producers, but the result may leave out the producers without an
// open transaction. That spares a broker with millions of leaked producer ids a huge response.
func (c *Cluster) producersInTransactions(ctx context.Context, partitions []plan.Partition, broker *int32) (map[plan.Partition][]ActiveProducer, error) {
	if err := c.requireAPI(ctx, kmsg.NewPtrDescribeProducersRequest(), "DESCRIBE_PRODUCERS"); err != nil {
		return nil, err
	}
	if broker != nil {
		return c.describeOpenAt(ctx, partitions, *broker)
	}
	// The client's own routing drops tagged fields, so the leaders are addressed directly.
	led := c.groupByLeader(ctx, partitions)
	described, _ := requestEachBroker(ctx, slices.Collect(maps.Keys(led)), func(ctx context.Context, id int32) (map[plan.Partition][]ActiveProducer, error) {
		return c.describeOpenAt(ctx, led[id], id)
	})
	active := map[plan.Partition][]ActiveProducer{}
	for _, some := range described {
		maps.Copy(active, some)
	}
	rest := slices.DeleteFunc(slices.Clone(partitions), func(p plan.Partition) bool {
		_, done := active[p]
		return done
	})
	if len(rest) == 0 {
		return active, nil
	}
	// The client's routing follows a leader change, or else reports the cause of the failure.
	more, err := c.describeProducers(ctx, describeProducersRequest(rest), nil)
	if err != nil {
		return nil, err
	}
	maps.Copy(active, more)
	return active, nil
}

func (c *Cluster) describeOpenAt(ctx context.Context, partitions []plan.Partition, broker int32) (map[plan.Partition][]ActiveProducer, error) {
	req := describeProducersRequest(partitions)
	extension.LimitToOpenTxns(req)
	return c.describeProducers(ctx, req, &broker)
}

// groupByLeader groups partitions by their leaders. It leaves out the partitions whose leader is unknown.
func (c *Cluster) groupByLeader(ctx context.Context, partitions []plan.Partition) map[int32][]plan.Partition {
	req := kmsg.NewPtrMetadataRequest()
	wanted, topics := map[plan.Partition]bool{}, map[string]bool{}
	for _, p := range partitions {
		if !topics[p.Topic] {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &p.Topic})
		}
		wanted[p] = true
		topics[p.Topic] = true
	}
	if len(req.Topics) == 0 {
		return nil // the request would be for all topics
	}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return nil
	}
	led := map[int32][]plan.Partition{}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		for _, described := range t.Partitions {
			p := plan.Partition{Topic: *t.Topic, ID: described.Partition}
			if wanted[p] && described.Leader >= 0 {
				led[described.Leader] = append(led[described.Leader], p)
			}
		}
	}
	return led
}
