package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// Produce sends the records together, and fails the test unless all are acknowledged. Acks,
// idempotence, retries and partitioning are the client's.
func Produce(t testing.TB, client *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	require.NoError(t, client.ProduceSync(lane.Patience(t), records...).FirstErr())
}

// RefreshBrokers waits until the client and each running broker know just the running brokers.
//
// A transactional producer needs that after a broker has stopped. franz-go looks its coordinator up
// twice for AddPartitionsToTxn, and fails permanently with "unknown broker" if a metadata update
// removes that broker in between. It does so on Kafka too.
func (c *Cluster) RefreshBrokers(t testing.TB, client *kgo.Client) {
	t.Helper()
	var running []int
	for _, b := range c.Brokers {
		if b.Running() {
			running = append(running, b.ID)
		}
	}
	ctx := lane.Patience(t)
	for _, id := range running {
		Eventually(t, startTimeout, func() error {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{}
			resp, err := req.RequestWith(ctx, client.Broker(id))
			if err != nil {
				return err
			}
			var listed []int
			for _, b := range resp.Brokers {
				listed = append(listed, int(b.NodeID))
			}
			if slices.Sort(listed); !slices.Equal(listed, running) {
				return fmt.Errorf("broker %d lists brokers %v, but %v are running", id, listed, running)
			}
			return nil
		})
	}
	Eventually(t, startTimeout, func() error { return client.Ping(ctx) }) // updates the client's list
}

// Records returns n records with the same value. Their partition counts only with
// kgo.ManualPartitioner.
func Records(topic string, partition int32, n int, value []byte) []*kgo.Record {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: partition, Value: value}
	}
	return records
}
