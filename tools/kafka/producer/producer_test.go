package producer

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
	"barnabas/tools/kafka/tooltest"
)

// leader is partition t-0 of a fake broker. It checks a batch as Kafka does: first the records, and
// then the sequence number.
type leader struct {
	refuse      func(batchBytes int, values []string) *kerr.Error
	afterAppend func() *kerr.Error

	mu      sync.Mutex
	values  []string
	batches int
	epoch   int16
	recent  [][2]int32 // the first sequence number and the next one, of the last five batches
}

func (l *leader) respond(req kmsg.Request) kmsg.Response {
	l.mu.Lock()
	defer l.mu.Unlock()
	result := kmsg.ProduceResponseTopicPartition{BaseOffset: int64(len(l.values))}
	if err := l.append(req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records); err != nil {
		result.ErrorCode = err.Code
	}
	return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "t", Partitions: []kmsg.ProduceResponseTopicPartition{result}}}}
}

func (l *leader) append(b record.Batch) *kerr.Error {
	var values []string
	for r := range b.Records(record.Limits{}) {
		values = append(values, string(r.Value))
	}
	if l.refuse != nil {
		if err := l.refuse(len(b), values); err != nil {
			return err
		}
	}
	if b.ProducerID() >= 0 {
		sequences := [2]int32{b.BaseSequence(), b.BaseSequence() + b.Count()}
		switch {
		case b.ProducerEpoch() < l.epoch:
			return kerr.InvalidProducerEpoch
		case b.ProducerEpoch() > l.epoch && sequences[0] == 0:
			l.epoch, l.recent = b.ProducerEpoch(), nil
		case b.ProducerEpoch() == l.epoch && slices.Contains(l.recent, sequences):
			return nil
		case len(l.recent) > 0 && (b.ProducerEpoch() > l.epoch || sequences[0] != l.recent[len(l.recent)-1][1]):
			return kerr.OutOfOrderSequenceNumber
		}
		l.recent = append(l.recent[max(len(l.recent)-4, 0):], sequences)
	}
	l.batches++
	l.values = append(l.values, values...)
	if l.afterAppend != nil {
		return l.afterAppend()
	}
	return nil
}

func limitedTo(limit int, refusal *kerr.Error) *leader {
	return &leader{refuse: func(batchBytes int, _ []string) *kerr.Error {
		if batchBytes > limit {
			return refusal
		}
		return nil
	}}
}

func testConfig() Config {
	return Config{Acks: -1, Idempotence: IdempotentIfPossible, InFlight: 5, Partitioner: kgo.ManualPartitioner(),
		BatchBytes: LargeBatch, LargestRecord: LargeBatch, BufferBytes: 32 << 20, Retries: math.MaxInt32,
		Backoff: func(int) time.Duration { return time.Millisecond }, RequestTimeout: time.Minute, MetadataMaxAge: time.Hour}
}

func (l *leader) producer(t *testing.T, change func(*Config)) *Producer {
	config, address := testConfig(), tooltest.FakeBroker(t, l.respond)
	config.Open = func(more ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(append(more, kgo.SeedBrokers(address))...)
	}
	if change != nil {
		change(&config)
	}
	p, err := New(config)
	require.NoError(t, err)
	t.Cleanup(p.Close)
	return p
}

// sendAll returns the errors by value.
func sendAll(t *testing.T, p *Producer, values []string) map[string]error {
	failures, results := map[string]error{}, 0
	for _, value := range values {
		p.Produce(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}, func(_ *kgo.Record, err error) {
			results++
			if err != nil {
				failures[value] = err
			}
		})
	}
	require.NoError(t, p.Flush(t.Context()))
	require.Equal(t, len(values), results, "each record has one result")
	return failures
}

func numbered(n, size int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprintf("%0*d", size, i))
	}
	return values
}

func TestARefusedBatchIsSplitWithoutDuplicatesOrReordering(t *testing.T) {
	for _, c := range []struct {
		limit, records int
		refusal        *kerr.Error
	}{{500_000, 30_000, kerr.MessageTooLarge}, {20_000, 30_000, kerr.RecordListTooLarge}, {1000, 2000, kerr.MessageTooLarge}, {200, 300, kerr.MessageTooLarge}} {
		l, values := limitedTo(c.limit, c.refusal), numbered(c.records, 100)
		assert.Empty(t, sendAll(t, l.producer(t, nil), values))
		assert.True(t, slices.Equal(values, l.values), "with a limit of %d, %d records are stored", c.limit, len(l.values))
	}
}

func TestOnlyARecordAboveTheLimitFails(t *testing.T) {
	for _, size := range []int{11_000, 2 * LargeBatch} { // the topic's limit, and the producer's
		l, small, large := limitedTo(10_000, kerr.MessageTooLarge), numbered(400, 50), strings.Repeat("x", size)
		failures := sendAll(t, l.producer(t, nil), slices.Insert(slices.Clone(small), 200, large))
		require.Len(t, failures, 1)
		assert.ErrorIs(t, failures[large], kerr.MessageTooLarge)
		assert.Equal(t, small, l.values)
	}
}

// The leader names no record. Some of its responses leave open whether a batch was stored.
func TestInvalidRecordsFailAloneAmongOtherFailures(t *testing.T) {
	isInvalid := func(value string) bool { return strings.HasSuffix(value, "777") || value == "00000" }
	for _, batchBytes := range []int{300, 16384, LargeBatch} {
		requests := 0
		sometimes := func(every int, err *kerr.Error) *kerr.Error {
			if requests%every == 0 {
				return err
			}
			return nil
		}
		l := &leader{afterAppend: func() *kerr.Error { return sometimes(11, kerr.RequestTimedOut) }}
		l.refuse = func(_ int, values []string) *kerr.Error {
			requests++
			if slices.ContainsFunc(values, isInvalid) {
				return kerr.InvalidRecord
			}
			return sometimes(17, kerr.NotLeaderForPartition)
		}
		values := numbered(5000, 5)
		failures := sendAll(t, l.producer(t, func(c *Config) { c.BatchBytes = batchBytes }), values)
		assert.Len(t, failures, 6)
		assert.ErrorIs(t, failures["01777"], kerr.InvalidRecord)
		assert.True(t, slices.Equal(slices.DeleteFunc(values, isInvalid), l.values), "batches of %d bytes", batchBytes)
	}
}

func TestBatchSizeLimitsBatchesButNotRecords(t *testing.T) {
	l := limitedTo(1000, kerr.TopicAuthorizationFailed)
	p := l.producer(t, func(c *Config) { c.BatchBytes, c.Linger = 1000, time.Minute })
	assert.Empty(t, sendAll(t, p, numbered(800, 100)))
	assert.Equal(t, 100, l.batches)
	l.refuse = nil
	assert.Empty(t, sendAll(t, p, numbered(3, 5000)))
	assert.Equal(t, 103, l.batches)
}

func TestOnlyRefusalsUseUpRetries(t *testing.T) {
	responses := slices.Concat(slices.Repeat([]*kerr.Error{kerr.NotLeaderForPartition}, 3), slices.Repeat([]*kerr.Error{kerr.NotEnoughReplicas}, 2))
	l := &leader{refuse: func(int, []string) (err *kerr.Error) {
		if len(responses) > 0 {
			err, responses = responses[0], responses[1:]
		}
		return err
	}}
	var notices []error
	p := l.producer(t, func(c *Config) {
		c.Retries, c.Idempotence = 1, NotIdempotent
		c.OnRetry = func(_ string, _ int32, err error) { notices = append(notices, err) }
	})
	assert.ErrorIs(t, sendAll(t, p, []string{"refused"})["refused"], kerr.NotEnoughReplicas)
	assert.Empty(t, responses)
	assert.ErrorContains(t, p.Retrying(), "t-0: NOT_ENOUGH_REPLICAS")
	assert.Equal(t, []error{kerr.NotEnoughReplicas}, notices)

	assert.Empty(t, sendAll(t, p, []string{"stored"}))
	assert.NoError(t, p.Retrying())
	assert.Equal(t, []string{"stored"}, l.values)
}

func TestRecordsFailAtTheDeliveryTimeoutAndAtClose(t *testing.T) {
	l := limitedTo(0, kerr.NotLeaderForPartition)
	p := l.producer(t, func(c *Config) { c.DeliveryTimeout = 50 * time.Millisecond })
	assert.ErrorContains(t, sendAll(t, p, []string{"late"})["late"], "50 ms have passed without an acknowledgement")

	p = l.producer(t, func(c *Config) { c.BufferBytes = 1 })
	var results []error
	keep := func(_ *kgo.Record, err error) { results = append(results, err) }
	p.Produce(t.Context(), &kgo.Record{Topic: "t"}, keep)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	p.Produce(ended, &kgo.Record{Topic: "t"}, keep) // the buffer is full
	p.Close()
	assert.Equal(t, []error{context.Canceled, errClosed}, results)
}

func TestFiveRequestsAreWrittenBeforeTheFirstResponse(t *testing.T) {
	l := &leader{}
	p := l.producer(t, func(c *Config) { c.Idempotence, c.BatchBytes = NotIdempotent, 1 })
	values := numbered(20, 2)
	require.Empty(t, sendAll(t, p, values[:1]))
	l.mu.Lock()
	done := make(chan map[string]error)
	go func() { done <- sendAll(t, p, values[1:]) }()
	assert.Eventually(t, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.brokers[0].inFlight == 5 && p.brokers[0].writing == nil
	}, time.Minute, time.Millisecond)
	l.mu.Unlock()
	assert.Empty(t, <-done)
	assert.Equal(t, values, l.values)
}
