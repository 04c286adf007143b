package laterequests

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

// A script is commands for the client (see client), and these steps:
//
//	hold API      the proxy holds the next such request, and cuts its sender off
//	deliver       the held request, which has been retried, reaches the broker
//	overtake API  a copy of the next such request goes ahead on a newer connection
//	retried       that request was refused, although its sender was still waiting, and was retried
//	settled       no transaction is open, and all markers are written
//
// Every command must succeed. In the end a read_committed consumer sees records, and the group has
// offset.
var scripts = []struct {
	name, steps, records string
	offset               int64
}{
	{"commit", "init; begin; send a; hold EndTxn; commit; begin; send x; deliver; send y; abort", "a", -1},
	{"abort", "init; begin; send x; hold EndTxn; abort; begin; send a; deliver; send b; commit", "a b", -1},
	{"add", "init; hold AddPartitionsToTxn; begin; send a; commit; settled; deliver", "a", -1},
	{"produce-within", "init; begin; hold Produce; send x; abort; begin; send a; deliver; send b; commit", "a b", -1},
	{"produce-between", "init; begin; hold Produce; send a; commit; settled; deliver; begin; send b; commit", "a b", -1},
	{"marker", "init; begin; send x; hold WriteTxnMarkers; abort; begin; send a; deliver; send b; commit", "a b", -1},
	{"txn-offset", "init; begin; send a; hold TxnOffsetCommit; offset 1; commit; begin; send b; offset 2; deliver; commit", "a b", 2},
	{"offset", "join; hold OffsetCommit; store 1; store 2; deliver", "", 2},
	{"rewind", "join; store 4; hold OffsetCommit; store 5; store 2; deliver", "", 2},

	// This request names no sender, so it is applied: it fences the producer and aborts its transaction.
	{"init", "hold InitProducerID; init; begin; send x; deliver", "", -1},

	{"refused-add", "init; overtake AddPartitionsToTxn; begin; send a; retried; commit", "a", -1},
	{"refused-produce", "init; begin; overtake Produce; send a; retried; send b; commit", "a b", -1},
	{"refused-txn-offset", "init; begin; send a; overtake TxnOffsetCommit; offset 1; commit; retried", "a", 1},
	{"refused-commit", "init; begin; send a; overtake EndTxn; commit; retried; begin; send b; commit", "a b", -1},
	{"refused-marker", "init; begin; send a; overtake WriteTxnMarkers; commit; settled; retried", "a", -1},
	{"refused-heartbeat", "join consumer; store 1; overtake ConsumerGroupHeartbeat; retried; store 2", "", 2},
}

// canRun reports whether a library has the group protocol that a script needs. Java 3.9.1 has only
// a preview of the consumer protocol.
func canRun(library, steps string) bool {
	return !strings.Contains(steps, "join consumer") || slices.Contains([]string{"franz-go", "librdkafka", "java-4.4.0"}, library)
}

func TestALateRequestChangesNothing(t *testing.T) {
	s := start(t)
	run := func(name string, connect func(t *testing.T, bootstrap string) client) {
		t.Run(name, func(t *testing.T) {
			c := connect(t, s.bootstrap)
			for _, script := range scripts {
				if !canRun(name, script.steps) {
					continue
				}
				t.Run(script.name, func(t *testing.T) {
					id := script.name + "-" + name
					s.createOn(t, id, 2)
					require.NoError(t, c("open", id))
					s.runScript(t, c, id, script.steps)
					s.awaitSettled(t, id)
					assert.Equal(t, script.records, s.committedRecords(t, id))
					assert.Equal(t, script.offset, s.committedOffset(t, id))
				})
			}
		})
	}
	run("franz-go", franzClient)
	run("sarama", saramaClient)
	run("librdkafka", librdkafka)
	for _, version := range lane.Sample(t, []string{"2.8.2", "3.9.1", "4.4.0"}, 1) {
		run("java-"+version, func(t *testing.T, bootstrap string) client { return javaClient(t, version, bootstrap) })
	}
}

const waitTimeout = 3 * time.Minute

// testCluster is two brokers behind the proxy. Broker 1 is the coordinator and broker 2 leads the
// topics, so markers pass the proxy too.
type testCluster struct {
	injector
	cluster   *cluster.Cluster
	bootstrap string
	client    *kgo.Client
}

func start(t *testing.T) *testCluster {
	s := &testCluster{cluster: cluster.Prepare(t, zktest.Embedded(t).Addr(), 2, map[string]string{
		"zookeeper.session.timeout.ms": "18000", "auto.create.topics.enable": "false", "transaction.state.log.min.isr": "1",
		"group.initial.rebalance.delay.ms": "0", "group.coordinator.rebalance.protocols": "classic,consumer",
		"group.consumer.heartbeat.interval.ms": "200", "group.consumer.min.heartbeat.interval.ms": "200",
	}, func(int) map[string]string { return nil })}
	for _, b := range s.cluster.Brokers {
		s.bootstrap = s.listen(t, b.Addr)
		b.Set("advertised.listeners", "PLAINTEXT://"+s.bootstrap)
		b.Launch(t)
	}
	s.cluster.WaitTogether(t)
	var err error
	s.client, err = kgo.NewClient(kgo.SeedBrokers(s.bootstrap), kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(s.client.Close)
	s.createOn(t, "__transaction_state", 1)
	s.createOn(t, "__consumer_offsets", 1)
	s.awaitSettled(t, "none")
	s.committedOffset(t, "none") // wait until both coordinators have loaded
	return s
}

func (s *testCluster) createOn(t *testing.T, name string, broker int32) {
	cluster.CreateTopicOn(t, s.client, name, [][]int32{{broker}})
	s.cluster.WaitWhole(t, name, 1, 1)
}

func (s *testCluster) runScript(t *testing.T, c client, id, steps string) {
	var planned *fault
	for step := range strings.SplitSeq(steps, "; ") {
		switch command, arg, _ := strings.Cut(step, " "); command {
		case "hold", "overtake":
			planned = s.armFault(keyOf(t, arg), command == "overtake")
		case "deliver":
			require.Greater(t, s.seen(), 1, "the held request was not retried")
			planned.deliver(t)
		case "retried":
			cluster.Eventually(t, waitTimeout, func(t *assert.CollectT) {
				require.Greater(t, s.seen(), 1, "the overtaken request was not retried")
			})
		case "settled":
			s.awaitSettled(t, id)
		default:
			require.NoError(t, c(command, arg), step)
		}
	}
}

func keyOf(t *testing.T, api string) kmsg.Key {
	for key := range kmsg.Key(kmsg.MaxKey) {
		if key.Name() == api {
			return key
		}
	}
	t.Fatalf("there is no API %s", api)
	return 0
}

func (s *testCluster) awaitSettled(t *testing.T, id string) {
	ctx, state := lane.Patience(t), ""
	cluster.Eventually(t, waitTimeout, func(t *assert.CollectT) {
		resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).RequestWith(ctx, s.client)
		require.NoError(t, err)
		require.Contains(t, []int16{0, kerr.TransactionalIDNotFound.Code}, resp.TransactionStates[0].ErrorCode)
		state = resp.TransactionStates[0].State
		require.NotContains(t, state, "Prepare")
	})
	require.NotEqual(t, "Ongoing", state)
}

func (s *testCluster) committedOffset(t *testing.T, id string) int64 {
	ctx, offset := lane.Patience(t), int64(-1)
	cluster.Eventually(t, waitTimeout, func(t *assert.CollectT) {
		offsets, err := kadm.NewClient(s.client).FetchOffsets(ctx, id)
		require.NoError(t, err)
		if o, found := offsets.Lookup(id, 0); found {
			require.NoError(t, o.Err)
			offset = o.At
		}
	})
	return offset
}

// committedRecords appends a last record, and reads up to it.
func (s *testCluster) committedRecords(t *testing.T, topic string) string {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.bootstrap), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableIdempotentWrite())
	require.NoError(t, err)
	defer cl.Close()
	ctx := lane.Patience(t)
	require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
	var values []string
	for {
		fetches := cl.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "after %v", values)
		for r := range fetches.RecordsAll() {
			if r.Value == nil {
				return strings.Join(values, " ")
			}
			values = append(values, string(r.Value))
		}
	}
}
