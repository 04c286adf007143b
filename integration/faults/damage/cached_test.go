package damage

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// The segments of the matrix are too small for a broker to remember what it has checked.
func TestALargeSegmentIsCheckedAgainAfterItHasChanged(t *testing.T) {
	t.Parallel()
	const records, damagedAt = 40, 3_050_000
	b := cluster.Start(t, zktest.Embedded(t).Addr(), 1, nil).Brokers[0]
	b.ExpectDamage()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.MaxVersions(kversion.V3_0_0()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	// fetch returns the batches from offset 20 on, which are in the middle of the segment.
	fetch := func(topic string) []byte {
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = 20, 10<<20
		req.MaxBytes, req.SessionEpoch, req.Topics = 10<<20, -1, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(lane.Patience(t), client.Broker(int(b.ID)))
		require.NoError(t, err)
		return resp.Topics[0].Partitions[0].RecordBatches
	}
	changes := map[string]func(path string) error{
		"truncated": func(path string) error { return os.Truncate(path, damagedAt) },
		"flipped": func(path string) error {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			require.NoError(t, err)
			defer f.Close()
			_, err = f.WriteAt([]byte("w"), damagedAt)
			return err
		},
	}
	for topic := range changes {
		cluster.CreateTopic(t, client, topic, 1, 1)
		for _, r := range cluster.Records(topic, 0, records, bytes.Repeat([]byte("v"), 100_000)) {
			cluster.Produce(t, client, r)
		}
	}
	time.Sleep(600 * time.Millisecond) // newer records are never checked
	for topic, change := range changes {
		whole := fetch(topic)
		size := batchSize(whole)
		require.Len(t, whole, 20*size)
		path := filepath.Join(b.Dir, topic+"-0", "00000000000000000000.log")
		require.NoError(t, change(path))
		good := fetch(topic)
		require.LessOrEqual(t, len(good), 10*size, "%s: the batch at offset 30 is damaged", topic)
		require.True(t, bytes.HasPrefix(whole, good), topic)
	}
	assert.NotContains(t, logOf(b), "cannot read records to send")
}
