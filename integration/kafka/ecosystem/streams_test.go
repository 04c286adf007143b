package ecosystem

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	products       = 17
	orderInterval  = 20 * time.Millisecond // interval between order timestamps
	ordersPerRound = 20                    // orders sent at once
	roundPause     = 100 * time.Millisecond
	progressOrders = 400 // number of further orders that awaitProgress waits for
	// maxUncounted limits how far the producer may run ahead of the application, so that the
	// application catches up on a busy machine.
	maxUncounted = 2000
)

// streamsWorkload produces orders while the Streams application (testdata/Sales.java) counts them.
// The number of orders determines the expected results: order i is for product i%products, and its
// timestamp is orderInterval after the previous one.
type streamsWorkload struct {
	t        *testing.T
	cluster  *cluster.Cluster
	client   *kgo.Client
	sold     atomic.Int64
	stop     chan struct{}
	selling  sync.WaitGroup
	opened   time.Time
	programs []*program

	results      *kgo.Client
	counted      atomic.Int64 // orders covered by the results
	counts       map[string]int
	minuteTotals map[string]string
	paid         map[string]string
}

func product(order int64) string { return fmt.Sprintf("product-%d", order%products) }

// Two instances of a Streams application run with two threads each and standby replicas. One is
// killed and returns as the same static member, a broker is killed, and then the other instance is
// killed permanently. Each running count is emitted once and in order, and each minute's total and
// each payment once. The internal topics have the expected configs, consumed repartition records
// are deleted, and the reset tool works.
func TestAStreamsApplicationCountsEachOrderOnceWhateverIsKilled(t *testing.T) {
	classpath := compileJava(t, "Sales.java")
	s := startStreamsWorkload(t, threeBrokers(t))
	instances := map[string]*program{}
	for _, name := range []string{"first", "second"} {
		instances[name] = launch(t, name, classpath, "Sales", writeProperties(t, s.appConfigs(name)))
		s.programs = append(s.programs, instances[name])
	}
	s.awaitProgress("the application has started")

	instances["second"].kill()
	instances["second"].start(t)
	s.awaitProgress("an instance was killed and came back")

	coordinator := s.coordinator()
	coordinator.Kill(t)
	s.awaitProgress("the coordinator of the group was killed")
	coordinator.Start(t)
	coordinator.WaitReady(t)

	instances["first"].kill()
	s.programs = []*program{instances["second"]}
	s.awaitProgress("the other instance was killed")

	s.close()
	s.awaitAllResults()
	instances["second"].stop(t)
	s.requireResults()
	s.requireInternalTopics()
	s.requireApplicationReset(classpath)
	t.Logf("%d orders", s.sold.Load())
}

func startStreamsWorkload(t *testing.T, c *cluster.Cluster) *streamsWorkload {
	s := &streamsWorkload{t: t, cluster: c, client: client(t, c), stop: make(chan struct{}), opened: time.Now().Truncate(time.Minute), counts: map[string]int{}, minuteTotals: map[string]string{}, paid: map[string]string{}}
	for _, topic := range []string{"orders", "payments", "counts", "minutes", "paid"} {
		cluster.CreateTopic(t, s.client, topic, 3, -1)
		c.WaitWhole(t, topic, 3, 3)
	}
	s.results = client(t, c, kgo.ConsumeTopics("counts", "minutes", "paid"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	s.selling.Go(s.sell)
	t.Cleanup(func() {
		s.stopSelling()
		s.selling.Wait()
	})
	return s
}

func (s *streamsWorkload) appConfigs(instance string) map[string]string {
	return map[string]string{
		"application.id": "sales", "bootstrap.servers": s.cluster.Bootstrap(), "state.dir": s.t.TempDir(), "processing.guarantee": "exactly_once_v2",
		"num.stream.threads": "2", "num.standby.replicas": "1", "group.instance.id": instance, "session.timeout.ms": "10000", "heartbeat.interval.ms": "1000",
		"statestore.cache.max.bytes": "0", "repartition.purge.interval.ms": "500",
		"default.key.serde": "org.apache.kafka.common.serialization.Serdes$StringSerde", "default.value.serde": "org.apache.kafka.common.serialization.Serdes$StringSerde",
	}
}

// sell sends orders and their payments until it is told to stop.
func (s *streamsWorkload) sell() {
	for {
		if s.sold.Load()-s.counted.Load() < maxUncounted {
			s.sellRound()
		}
		select {
		case <-s.stop:
			return
		case <-time.After(roundPause):
		}
	}
}

func (s *streamsWorkload) sellRound() {
	for range ordersPerRound {
		i := s.sold.Load()
		at := s.opened.Add(time.Duration(i) * orderInterval)
		s.send("orders", i, product(i), at)
		s.send("payments", i, "paid", at)
		s.sold.Add(1)
	}
}

func (s *streamsWorkload) send(topic string, order int64, value string, at time.Time) {
	s.client.Produce(s.t.Context(), &kgo.Record{Topic: topic, Key: strconv.AppendInt(nil, order, 10), Value: []byte(value), Timestamp: at}, func(_ *kgo.Record, err error) {
		if err != nil && s.t.Context().Err() == nil {
			assert.NoError(s.t, err, "%s %d", topic, order)
		}
	})
}

func (s *streamsWorkload) stopSelling() {
	select {
	case <-s.stop:
	default:
		close(s.stop)
	}
}

// close stops producing orders. It then sends an unpaid order for each product with a timestamp two
// hours later, which closes all of the application's time windows.
func (s *streamsWorkload) close() {
	s.t.Helper()
	s.stopSelling()
	s.selling.Wait()
	sold := s.sold.Load()
	s.await("all is counted", func() bool { return s.counted.Load() == sold })
	late := s.opened.Add(time.Duration(sold)*orderInterval + 2*time.Hour)
	for i := range int64(products) {
		s.send("orders", sold+i, product(i), late)
	}
	require.NoError(s.t, s.client.Flush(lane.Patience(s.t)))
}

// awaitAllResults waits for the results of a closed workload.
func (s *streamsWorkload) awaitAllResults() {
	s.t.Helper()
	s.await("all is told", func() bool {
		return s.counted.Load() == s.sold.Load()+products && len(s.paid) == int(s.sold.Load()) && len(s.minuteTotals) == len(s.expectedMinuteTotals())
	})
}

// awaitProgress waits until further orders are paid and counted for each product.
func (s *streamsWorkload) awaitProgress(after string) {
	s.t.Helper()
	sold, each := s.sold.Load()+progressOrders, map[string]int{}
	for i := range sold {
		each[product(i)]++
	}
	s.await(after, func() bool {
		for product, n := range each {
			if s.counts[product] < n {
				return false
			}
		}
		for i := range sold {
			if s.paid[strconv.FormatInt(i, 10)] == "" {
				return false
			}
		}
		return true
	})
}

// await consumes the application's results until the condition holds.
func (s *streamsWorkload) await(what string, holds func() bool) {
	s.t.Helper()
	began := time.Now()
	defer func() { s.t.Logf("%s: %.1f s", what, time.Since(began).Seconds()) }()
	await(s.t, func() string {
		ctx, cancel := context.WithTimeout(s.t.Context(), 100*time.Millisecond)
		defer cancel()
		s.results.PollFetches(ctx).EachRecord(s.checkResult)
		if holds() {
			return ""
		}
		return fmt.Sprintf("%s: of %d orders %d are counted, %d are paid, and %d minutes told of", what, s.sold.Load(), s.counted.Load(), len(s.paid), len(s.minuteTotals))
	}, s.programs...)
}

// checkResult checks one result. A running count must follow the previous one; other results must
// be the first of their key.
func (s *streamsWorkload) checkResult(r *kgo.Record) {
	key, value := string(r.Key), string(r.Value)
	switch r.Topic {
	case "counts":
		s.counts[key]++
		require.Equal(s.t, strconv.Itoa(s.counts[key]), value, "count of %s at offset %d of partition %d", key, r.Offset, r.Partition)
		s.counted.Add(1)
	case "minutes":
		require.NotContains(s.t, s.minuteTotals, key)
		s.minuteTotals[key] = value
	case "paid":
		require.NotContains(s.t, s.paid, key)
		s.paid[key] = value
	}
}

// expectedMinuteTotals returns the expected totals per minute.
func (s *streamsWorkload) expectedMinuteTotals() map[string]string {
	sold := map[string]int{}
	for i := range s.sold.Load() {
		minute := s.opened.Add(time.Duration(i) * orderInterval).Truncate(time.Minute)
		sold[fmt.Sprintf("%s@%d", product(i), minute.UnixMilli())]++
	}
	told := map[string]string{}
	for key, n := range sold {
		told[key] = strconv.Itoa(n)
	}
	return told
}

func (s *streamsWorkload) requireResults() {
	s.t.Helper()
	require.Equal(s.t, s.expectedMinuteTotals(), s.minuteTotals)
	for i := range s.sold.Load() {
		require.Equal(s.t, product(i)+" paid", s.paid[strconv.FormatInt(i, 10)], "order %d", i)
	}
}

// coordinator is the broker that coordinates the application's group.
func (s *streamsWorkload) coordinator() *cluster.Broker {
	s.t.Helper()
	found := kadm.NewClient(s.client).FindGroupCoordinators(lane.Patience(s.t), "sales")
	require.NoError(s.t, found.Error())
	return s.cluster.Brokers[found["sales"].NodeID-1]
}

// The application's internal topics, with the configs that Kafka Streams 3.9 sets. Streams retains
// a windowed changelog for as long as its entries can change, plus one day.
var salesTopics = map[string]map[string]string{
	"by-product-repartition":          {"cleanup.policy": "delete", "retention.ms": "-1", "segment.bytes": "52428800"},
	"counts-changelog":                {"cleanup.policy": "compact"},
	"minutes-changelog":               {"cleanup.policy": "compact,delete", "retention.ms": "90060000"},
	"closed-store-changelog":          {"cleanup.policy": "compact"},
	"paid-this-join-store-changelog":  {"cleanup.policy": "delete", "retention.ms": "97200000"},
	"paid-other-join-store-changelog": {"cleanup.policy": "delete", "retention.ms": "97200000"},
}

func (s *streamsWorkload) requireInternalTopics() {
	s.t.Helper()
	admin := kadm.NewClient(s.client)
	listed, err := admin.ListTopics(lane.Patience(s.t))
	require.NoError(s.t, err)
	var internal []string
	for _, topic := range listed.Names() {
		if name, ok := strings.CutPrefix(topic, "sales-"); ok {
			internal = append(internal, name)
			want := maps.Clone(salesTopics[name])
			require.NotNil(s.t, want, topic)
			want["message.timestamp.type"] = "CreateTime"
			assert.Equal(s.t, want, topicOverrides(s.t, admin, topic), topic)
			require.Len(s.t, listed[topic].Partitions, 3, topic)
			for _, p := range listed[topic].Partitions {
				assert.Len(s.t, p.Replicas, 3, topic)
			}
		}
	}
	assert.ElementsMatch(s.t, slices.Collect(maps.Keys(salesTopics)), internal)
	starts, err := admin.ListStartOffsets(lane.Patience(s.t), "sales-by-product-repartition")
	require.NoError(s.t, err)
	starts.Each(func(o kadm.ListedOffset) {
		assert.NoError(s.t, o.Err)
		assert.Positive(s.t, o.Offset, "what was read of partition %d of the repartition topic is deleted", o.Partition)
	})
}

// requireApplicationReset runs the application reset tool while the stopped static member is still
// in the group.
func (s *streamsWorkload) requireApplicationReset(classpath string) {
	s.t.Helper()
	output := runToEnd(s.t, classpath, "org.apache.kafka.tools.StreamsResetter", "--application-id", "sales", "--bootstrap-server", s.cluster.Bootstrap(), "--input-topics", "orders,payments", "--force")
	require.Contains(s.t, output, "Done.")
	admin := kadm.NewClient(s.client)
	await(s.t, func() string {
		listed, err := admin.ListTopics(lane.Patience(s.t))
		require.NoError(s.t, err)
		return strings.Join(slices.DeleteFunc(listed.Names(), func(topic string) bool { return !strings.HasPrefix(topic, "sales-") }), ", ")
	})
	offsets, err := admin.FetchOffsets(lane.Patience(s.t), "sales")
	require.NoError(s.t, err)
	for _, topic := range []string{"orders", "payments"} {
		for p := range int32(3) {
			offset, ok := offsets.Lookup(topic, p)
			require.True(s.t, ok, "%s %d", topic, p)
			require.Zero(s.t, offset.At, "%s %d", topic, p)
		}
	}
}
