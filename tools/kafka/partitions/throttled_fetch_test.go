package partitions

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/plan"
)

func TestReadersWaitOutAThrottle(t *testing.T) {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1, nil, []byte("v"))
	batch, err := b.Build()
	require.NoError(t, err)
	client, err := kgo.NewClient(kgo.SeedBrokers(tooltest.FakeBroker(t, func(req kmsg.Request) kmsg.Response {
		if req.(*kmsg.FetchRequest).MaxBytes > 100_000 {
			return &kmsg.FetchResponse{ThrottleMillis: 1}
		}
		p := kmsg.FetchResponseTopicPartition{HighWatermark: 3, RecordBatches: batch}
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
	})))
	require.NoError(t, err)
	defer client.Close()
	p := plan.Partition{Topic: "t"}

	piece, err := cluster.New(client).Read(t.Context(), 0, p, 0, 1<<20)
	require.NoError(t, err)
	require.Len(t, piece.Records, 1)

	v := &replicaVerifier{client: client, partitions: plan.Assignment{p: {0}}, offsets: map[plan.Partition]int64{}}
	lag, complete, err := v.round(t.Context())
	require.NoError(t, err)
	require.True(t, complete)
	require.Equal(t, greatestLag{p, 2, 1}, lag)
}
