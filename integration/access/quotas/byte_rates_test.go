package quotas

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const (
	byteRateLimit = 256 << 10 // bytes per second
	totalBytes    = 4 * byteRateLimit
	batch         = 32 << 10
	// burst is how many bytes can pass unthrottled: with two quota samples of one second each, the
	// broker measures only the last two seconds.
	burst       = 2 * byteRateLimit
	minDuration = time.Duration(float64(totalBytes-burst) / byteRateLimit * float64(time.Second))
	// maxDuration is far above minDuration, because a busy machine is slower.
	maxDuration = 30 * minDuration
)

// throttleRecorder records the throttle times that a client receives.
type throttleRecorder struct{ throttled, longest atomic.Int64 }

func (h *throttleRecorder) OnBrokerThrottle(_ kgo.BrokerMetadata, pause time.Duration, _ bool) {
	h.throttled.Add(1)
	for {
		longest := h.longest.Load()
		if int64(pause) <= longest || h.longest.CompareAndSwap(longest, int64(pause)) {
			return
		}
	}
}

func dial(t *testing.T, c *cluster.Cluster, id string, more ...kgo.Opt) (*kgo.Client, *throttleRecorder) {
	t.Helper()
	h := &throttleRecorder{}
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Seeds()...), kgo.ClientID(id), kgo.WithHooks(h), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(batch + 4096)}, more...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client, h
}

func timeProducing(ctx context.Context, t *testing.T, client *kgo.Client) time.Duration {
	t.Helper()
	began := time.Now()
	for range totalBytes / batch {
		require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "data", Value: make([]byte, batch)}).FirstErr())
	}
	return time.Since(began)
}

func consume(ctx context.Context, t *testing.T, client *kgo.Client) time.Duration {
	t.Helper()
	began := time.Now()
	for got := 0; got < totalBytes; {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got += len(r.Value) })
	}
	return time.Since(began)
}

// Barnabas and Kafka enforce the same quotas.
func TestQuotasAreEnforced(t *testing.T) {
	for name, program := range map[string]cluster.Program{"Barnabas": cluster.Barnabas, "Kafka": cluster.Kafka("3.9.1")} {
		t.Run(name, func(t *testing.T) {
			if name == "Kafka" {
				lane.KafkaJars(t, "3.9.1")
			}
			brokers := net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
			c := cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), 1, map[string]string{"quota.window.num": "2", "controller.quota.window.num": "5", "zookeeper.session.timeout.ms": "30000",
				"listeners": "PLAINTEXT://${addr},BROKERS://" + brokers, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT", "inter.broker.listener.name": "BROKERS",
				"listener.name.brokers.max.connections": "1000"},
				func(int) map[string]string { return nil })
			ctx := lane.Patience(t)
			t.Run("bytes", func(t *testing.T) { checkByteRateQuotas(ctx, t, c) })
			t.Run("time", func(t *testing.T) { checkRequestQuota(ctx, t, c) })
			t.Run("partitions", func(t *testing.T) { checkMutationQuota(ctx, t, c) })
			t.Run("connections", func(t *testing.T) { checkConnectionLimits(ctx, t, c.Seeds()[0], brokers) })
		})
	}
}

// checkByteRateQuotas checks three things: a client with a byte-rate quota is slowed and gets
// throttle times, a client without a quota is not slowed, and removing the quota ends the
// throttling.
func checkByteRateQuotas(ctx context.Context, t *testing.T, c *cluster.Cluster) {
	free, throttled := dial(t, c, "free")
	admin := kadm.NewClient(free)
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "data")
	require.NoError(t, err)
	alter := func(remove bool) {
		for _, key := range []string{"producer_byte_rate", "consumer_byte_rate"} {
			setOrRemoveQuota(ctx, t, admin, key, byteRateLimit, remove)
		}
	}
	alter(false)

	producer, producerThrottles := dial(t, c, "limited")
	require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "data", Value: []byte("warm")}).FirstErr())
	took := timeProducing(ctx, t, producer)
	assert.GreaterOrEqual(t, took, minDuration, "producer")
	assert.Less(t, took, maxDuration, "producer")
	assert.Positive(t, producerThrottles.throttled.Load(), "the producer was told")

	consumer, consumerThrottles := dial(t, c, "limited", kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"data": {0: kgo.NewOffset().AtStart()}}))
	read := consume(ctx, t, consumer)
	assert.GreaterOrEqual(t, read, minDuration, "consumer")
	assert.Less(t, read, maxDuration, "consumer")
	assert.Positive(t, consumerThrottles.throttled.Load(), "the consumer was told")
	t.Logf("%d bytes at %d a second: sent in %s (%d pauses, at most %s), read in %s (%d, %s)", totalBytes, byteRateLimit,
		took, producerThrottles.throttled.Load(), time.Duration(producerThrottles.longest.Load()), read, consumerThrottles.throttled.Load(), time.Duration(consumerThrottles.longest.Load()))

	timeProducing(ctx, t, free)
	assert.Zero(t, throttled.throttled.Load(), "a client without a quota is not throttled")

	alter(true)
	for deadline := time.Now().Add(maxDuration); ; { // brokers learn of the quota change from ZooKeeper
		again, pauses := dial(t, c, "limited")
		timeProducing(ctx, t, again)
		if pauses.throttled.Load() == 0 {
			break
		}
		require.True(t, time.Now().Before(deadline), "the limit was lifted")
	}
}
