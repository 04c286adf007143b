package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
)

// FinishShared joins a share group, acknowledges n records of a topic with one status, and leaves.
func (c *Cluster) FinishShared(t *testing.T, group, topic string, n int, status kgo.AckStatus) (records []*kgo.Record) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(50*time.Millisecond), kgo.MetadataMinAge(50*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	for ctx := lane.Patience(t); len(records) < n; {
		fetches := client.PollRecords(ctx, n-len(records))
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { r.Ack(status) })
		require.NoError(t, client.FlushAcks(ctx))
		records = append(records, fetches.Records()...)
	}
	return records
}
