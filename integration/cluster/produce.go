package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
)

// Produce sends the records together, and fails the test unless all are acknowledged. Acks,
// idempotence, retries and partitioning are the client's.
func Produce(t testing.TB, client *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	require.NoError(t, client.ProduceSync(lane.Patience(t), records...).FirstErr())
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
