package clients

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

func TestABatchOfSeveralShareFetchesIsDecodedOnce(t *testing.T) {
	batchAt := func(base int64) []byte {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: base})
		for range 10 {
			builder.Append(1, nil, []byte("v"))
		}
		batch, err := builder.Build()
		require.NoError(t, err)
		return batch
	}
	m := &shareMember{shareFetches: shareFetches{acks: map[int32][]ackRange{}, decoded: map[int32]decodedBatches{}}}
	var batches decodedBatches
	decodings := 0
	for first := int64(0); first < 20; first += 2 {
		p := kmsg.ShareFetchResponseTopicPartition{Records: batchAt(first / 10 * 10),
			AcquiredRecords: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{FirstOffset: first, LastOffset: first + 1}}}
		m.decode(kmsg.ShareFetchResponseTopicPartition{Partition: 1, Records: batchAt(first)}) // the partitions take turns
		previous := batches
		if batches = m.decode(p); !slices.Equal(batches.records, previous.records) {
			decodings++
		}
		m.take(p, batches)
	}
	require.Equal(t, 2, decodings)
	require.Len(t, m.records, 20)
	for i, r := range m.records {
		require.EqualValues(t, i, r.Offset)
	}
	require.Empty(t, m.acks, "there is no gap")
}
