package field

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

const (
	uncommitted = int8(0)
	committed   = int8(1)
)

// laterTimestamp is the timestamp of the records after the open transaction. It is later than the
// transaction's, and close enough to be in the same segment.
var laterTimestamp = time.Now().Add(30 * time.Minute).UnixMilli()

// visibleOffset returns the ListOffsets result for a timestamp at an isolation level.
func visibleOffset(c *conn, topic string, isolation int8, timestamp int64) int64 {
	c.t.Helper()
	req := withVersion(5, kmsg.NewPtrListOffsetsRequest())
	req.ReplicaID, req.IsolationLevel = -1, isolation
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Timestamp, part.CurrentLeaderEpoch = timestamp, -1
	in := kmsg.NewListOffsetsRequestTopic()
	in.Topic, in.Partitions = topic, append(in.Partitions, part)
	req.Topics = append(req.Topics, in)
	got := roundTrip[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0]
	// A new leader returns this error until its high watermark has caught up.
	if got.ErrorCode == kerr.OffsetNotAvailable.Code {
		return -2
	}
	require.Zero(c.t, got.ErrorCode)
	return got.Offset
}

func fetchIsolated(c *conn, topic string, isolation int8, offset int64, wait int32) kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	req := fetchRequest(11, topic, 0, offset, 10<<20)
	req.IsolationLevel, req.MaxWaitMillis = isolation, wait
	got := roundTrip[*kmsg.FetchResponse](c, req).Topics[0].Partitions[0]
	require.Zero(c.t, got.ErrorCode)
	return got
}

// lastOffset is the last offset of the batches in a fetch, or -1.
func lastOffset(t *testing.T, records []byte) int64 {
	t.Helper()
	last := int64(-1)
	for len(records) > 0 {
		var b kmsg.RecordBatch
		require.NoError(t, b.ReadFrom(records))
		last = b.FirstOffset + int64(b.LastOffsetDelta)
		records = records[12+b.Length:]
	}
	return last
}

// openTransaction writes offsets 0 to 4 in a transaction that stays open, and 5 to 7 outside any
// transaction.
func openTransaction(t *testing.T, addr, topic string) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AlwaysRetryEOF(), kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic(topic))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	require.NoError(t, client.BeginTransaction())
	for range 5 {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("open")}).FirstErr())
	}
	require.EqualValues(t, 5, mustProduce(dial(t, addr), topic, 0, batch{records: recordsAt(laterTimestamp, "a", "b", "c")}))
	return client
}

// requireHidden checks that read_committed ends where the open transaction begins, in every API.
func requireHidden(t *testing.T, addr, topic string) {
	t.Helper()
	c := dial(t, addr)
	assert.EqualValues(t, 0, visibleOffset(c, topic, committed, latestTimestamp))
	assert.EqualValues(t, 8, visibleOffset(c, topic, uncommitted, latestTimestamp))
	assert.EqualValues(t, -1, visibleOffset(c, topic, committed, laterTimestamp), "a time beyond the last stable offset")
	assert.EqualValues(t, 5, visibleOffset(c, topic, uncommitted, laterTimestamp))
	for offset := range int64(8) {
		got := fetchIsolated(c, topic, committed, offset, 1)
		assert.Empty(t, got.RecordBatches, "offset %d", offset)
		assert.EqualValues(t, 0, got.LastStableOffset)
		assert.EqualValues(t, 8, got.HighWatermark)
		assert.EqualValues(t, 7, lastOffset(t, fetchIsolated(c, topic, uncommitted, offset, 1).RecordBatches))
	}
}

// requireAborted checks that a fetch lists the aborted transaction with its records, and that
// everything is readable.
func requireAborted(t *testing.T, addr, topic string) {
	t.Helper()
	c := dial(t, addr)
	assert.EqualValues(t, 9, visibleOffset(c, topic, committed, latestTimestamp), "eight records and a marker")
	got := fetchIsolated(c, topic, committed, 0, 1)
	assert.EqualValues(t, 8, lastOffset(t, got.RecordBatches))
	require.Len(t, got.AbortedTransactions, 1)
	assert.EqualValues(t, 0, got.AbortedTransactions[0].FirstOffset)
	p := kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: 0, IsolationLevel: kgo.ReadCommitted()}
	fetched, _ := kgo.ProcessFetchPartition(p, &got, kgo.DefaultDecompressor(), nil)
	var all []string
	for _, r := range fetched.Records {
		all = append(all, string(r.Value))
	}
	assert.Equal(t, []string{"a", "b", "c"}, all)
}

// BR-022: nothing of an open transaction, and nothing behind its first record, is visible to
// read_committed.
func TestReadCommittedEndsWhereAnOpenTransactionBegins(t *testing.T) {
	eachBroker(t, func(t *testing.T, addr string) {
		topic := newTopic(t, addr, 1)
		waiting := dial(t, addr)
		parked := fetchRequest(11, topic, 0, 0, 10<<20)
		parked.IsolationLevel, parked.MaxWaitMillis = committed, 1500
		correlation := waiting.send(parked)
		client := openTransaction(t, addr, topic)
		woken, err := waiting.readResponse(parked, correlation)
		require.NoError(t, err)
		assert.Empty(t, woken.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches, "a fetch that waited")
		requireHidden(t, addr, topic)
		require.NoError(t, client.EndTransaction(t.Context(), kgo.TryAbort))
		cluster.Eventually(t, patience, func() bool { return visibleOffset(dial(t, addr), topic, committed, latestTimestamp) == 9 }, "the marker is there")
		requireAborted(t, addr, topic)
	})
}

// BR-022: an open transaction stays hidden after a clean or unclean restart and a leader change,
// before anything new is written.
func TestAnOpenTransactionStaysHiddenOverRestartsAndLeaders(t *testing.T) {
	settings := map[string]string{"transaction.state.log.replication.factor": "2", "transaction.state.log.min.isr": "1", "transaction.state.log.num.partitions": "1", "zookeeper.session.timeout.ms": "3000", "offsets.topic.num.partitions": "1", "auto.leader.rebalance.enable": "false"}
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 2, settings)
	const topic = "held"
	createWritableTopic(t, c.Brokers[0].Addr, topic, 1, 2)
	client := openTransaction(t, leaderOf(t, c, topic).Addr, topic)
	for _, end := range []func(*cluster.Broker){func(b *cluster.Broker) { b.Stop(t) }, func(b *cluster.Broker) { b.Kill(t) }} {
		old := leaderOf(t, c, topic)
		awaitISR(t, old.Addr, 2)
		end(old)
		now := leaderOf(t, c, topic)
		require.NotEqual(t, old.ID, now.ID)
		cluster.Eventually(t, patience, func() bool { return visibleOffset(dial(t, now.Addr), topic, uncommitted, latestTimestamp) == 8 }, "the new leader knows what all have")
		requireHidden(t, now.Addr, topic)
		old.Start(t)
		old.WaitReady(t)
		awaitISR(t, now.Addr, 2)
	}
	require.NoError(t, client.EndTransaction(t.Context(), kgo.TryAbort))
	cluster.Eventually(t, patience, func() bool {
		return visibleOffset(dial(t, leaderOf(t, c, topic).Addr), topic, committed, latestTimestamp) == 9
	}, "the marker is there")
	// Wait until the transaction is logged as complete. A coordinator that is killed before then
	// would send the marker again.
	cluster.Eventually(t, patience, func() bool {
		described, err := kadm.NewClient(client).DescribeTransactions(t.Context(), topic)
		return err == nil && described[topic].State == "CompleteAbort"
	}, "the transaction is over")
	for _, b := range c.Brokers {
		b.Kill(t)
	}
	cluster.StartAll(t, c.Brokers...)
	for _, b := range c.Brokers {
		b.WaitReady(t)
	}
	leader := leaderOf(t, c, topic)
	cluster.Eventually(t, patience, func() bool { return visibleOffset(dial(t, leader.Addr), topic, uncommitted, latestTimestamp) == 9 }, "the followers have it")
	requireAborted(t, leader.Addr, topic)
}

// leaderOf waits until a running broker reports itself as the leader of partition 0.
func leaderOf(t *testing.T, c *cluster.Cluster, topic string) *cluster.Broker {
	t.Helper()
	var leader *cluster.Broker
	cluster.Eventually(t, patience, func() bool {
		for _, b := range c.Brokers {
			if !b.Running() {
				continue
			}
			conn := dial(t, b.Addr)
			first := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == 0 && p.Leader == int32(b.ID) }
			if known := describe(conn, topic).Topics; !slices.ContainsFunc(known[0].Partitions, first) {
				continue
			}
			if got := listOffset(conn, 5, topic, 0, latestTimestamp).ErrorCode; got == 0 || got == kerr.OffsetNotAvailable.Code {
				leader = b
				return true
			}
		}
		return false
	}, "%s has a leader", topic)
	return leader
}
