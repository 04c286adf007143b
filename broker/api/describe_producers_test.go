package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func TestDescribeProducersListsAllProducersOrOnlyTheOpenTransactions(t *testing.T) {
	const producers, inTransaction = 200, 77
	w := newWorld(t, 1, readCluster(t))
	log := w.d.deps.Replicas.Partition("fresh", 0).Log()
	for id := range int64(producers) {
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: id, Epoch: 3, BaseSequence: 5, Transactional: id == inTransaction}})
		b.Append(goldenTime, nil, []byte("v"))
		batch, err := b.Build()
		require.NoError(t, err)
		epoch, _ := log.LatestEpoch()
		_, err = log.AppendAsLeader(batch, max(epoch, 0), commitlog.AppendOptions{})
		require.NoError(t, err)
	}
	open := kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
		ProducerID: inTransaction, ProducerEpoch: 3, LastSequence: 5, LastTimestamp: goldenTime, CoordinatorEpoch: -1,
		CurrentTxnStartOffset: log.EndOffset() - producers + inTransaction,
	}

	req := producersOf("fresh", 99, 0)
	rows := w.request(req).(*kmsg.DescribeProducersResponse).Topics[0].Partitions
	require.NotZero(t, rows[0].ErrorCode)
	require.Len(t, rows[1].ActiveProducers, producers)
	require.Equal(t, open, rows[1].ActiveProducers[inTransaction])

	extension.LimitToOpenTxns(req)
	rows = w.request(req).(*kmsg.DescribeProducersResponse).Topics[0].Partitions
	require.Len(t, rows[1].ActiveProducers, 1)
	require.Equal(t, open, rows[1].ActiveProducers[0])
}
