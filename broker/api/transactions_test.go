package api

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/metadata"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
)

// singleBroker is a cluster of one broker that leads every partition in its metadata.
type singleBroker struct {
	cache *metadata.Cache
	d     func() *Dispatcher
}

func (a singleBroker) Leader(tp topicref.TopicPartition) (int32, bool) {
	return 1, a.cache.Load().Partition(tp.Topic, tp.Partition) != nil
}

func (singleBroker) Deleted(context.Context, topicref.TopicPartition) bool { return true }

func (a singleBroker) Coordinator(int32) int32 {
	if a.cache.Load().Topic(transactionsTopic) == nil {
		return txn.NoBroker
	}
	return 1
}

func (a singleBroker) WriteMarkers(_ context.Context, _ int32, markers []*txn.Marker) [][]error {
	written := make(chan [][]error, 1)
	a.d().WriteMarkers(markers, func(results [][]error) { written <- results })
	return <-written
}

func (a singleBroker) Verify(context.Context, int32, []*txn.PartitionsRequest) [][]error { return nil }

// newTransactions returns a transaction coordinator that leads all 50 partitions of the transaction
// topic, and so coordinates every transactional id.
func newTransactions(t testing.TB, cache *metadata.Cache, ids txn.ProducerIDs, d func() *Dispatcher) *txn.Coordinator {
	c := txn.New(txn.Config{
		BrokerID: 1, Core: txn.CoreConfig{MaxTimeoutMs: 900_000, IDExpirationMs: time.Hour.Milliseconds()},
		AbortCheck: time.Hour, ExpiryCheck: time.Hour,
		Partitions: func() (int32, bool) { return 50, true }, Now: time.Now, Log: discardLogger(),
	}, &fakeTopic{}, ids, singleBroker{cache, d})
	t.Cleanup(c.Close)
	for p := range int32(50) {
		c.Lead(p, 0)
	}
	require.Eventually(t, func() bool {
		loaded := make(chan error, 1)
		c.List(&txn.ListRequest{LongerMs: -1}, func(_ []txn.Listed, err error) { loaded <- err })
		return <-loaded == nil
	}, time.Minute, time.Millisecond)
	return c
}
