package cluster

import (
	"context"
	"time"

	"barnabas/internal/protocol/extension"
)

// BytesOut counts the bytes that consumers have fetched from a broker since it started.
type BytesOut struct {
	Uptime time.Duration
	Total  int64
	// Topics has the bytes by topic. The broker drops a topic's count when it no longer has a
	// replica of that topic.
	Topics map[string]int64
}

// BytesOut reads the brokers' counters of bytes fetched by consumers. It leaves out brokers that do
// not report them, such as Apache Kafka brokers.
func (c *Cluster) BytesOut(ctx context.Context, brokers []int32) map[int32]BytesOut {
	reports, _ := requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (*extension.Clients, error) {
		return clientsOf(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.ClientsQuery{BytesOut: true})
	})
	counters := map[int32]BytesOut{}
	for id, r := range reports {
		if r != nil && r.BytesOut != nil {
			counters[id] = BytesOut{time.Duration(*r.UptimeMs) * time.Millisecond, r.BytesOut.Total, r.BytesOut.Topics}
		}
	}
	return counters
}
