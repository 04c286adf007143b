package producer

import (
	"context"
	"fmt"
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

	"barnabas/tools/kafka/tooltest"
)

// leader is partition t-0 of a fake broker. It stores the batches for which refuse returns nil.
type leader struct {
	refuse func(batchBytes int) *kerr.Error

	mu      sync.Mutex
	values  []string
	batches int
}

func (l *leader) respond(req kmsg.Request) kmsg.Response {
	l.mu.Lock()
	defer l.mu.Unlock()
	raw := req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records
	var result kmsg.ProduceResponseTopicPartition
	if err := l.refuse(len(raw)); err != nil {
		result.ErrorCode = err.Code
	} else {
		l.batches++
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: raw}, kgo.DefaultDecompressor(), nil)
		for _, r := range fetched.Records {
			l.values = append(l.values, string(r.Value))
		}
	}
	return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "t", Partitions: []kmsg.ProduceResponseTopicPartition{result}}}}
}

func limitedTo(limit int, refusal *kerr.Error) *leader {
	return &leader{refuse: func(batchBytes int) *kerr.Error {
		if batchBytes > limit {
			return refusal
		}
		return nil
	}}
}

func (l *leader) producer(t *testing.T, config Config, opts ...kgo.Opt) *Producer {
	opts = append([]kgo.Opt{kgo.SeedBrokers(tooltest.FakeBroker(t, l.respond)), kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.MetadataMinAge(10 * time.Millisecond)}, opts...)
	config.Open = func(more ...kgo.Opt) (*kgo.Client, error) { return kgo.NewClient(slices.Concat(opts, more)...) }
	p, err := New(config)
	require.NoError(t, err)
	t.Cleanup(p.Close)
	return p
}

// sendAll returns the errors by value.
func sendAll(t *testing.T, p *Producer, values []string) map[string]error {
	var mu sync.Mutex
	failures, results := map[string]error{}, 0
	for _, value := range values {
		p.Produce(context.Background(), &kgo.Record{Value: []byte(value)}, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			results++
			if err != nil {
				failures[value] = err
			}
		})
	}
	require.NoError(t, p.Flush(context.Background()))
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
		assert.Empty(t, sendAll(t, l.producer(t, Config{}), values))
		assert.True(t, slices.Equal(values, l.values), "with a limit of %d, %d records are stored", c.limit, len(l.values))
	}
}

// The broker would accept the small batch that follows each refusal.
func TestNoLaterRecordOvertakesARefusedBatch(t *testing.T) {
	for range 20 {
		refused := false
		l := &leader{refuse: func(batchBytes int) *kerr.Error {
			if !refused && batchBytes > 5000 {
				refused = true
				return kerr.MessageTooLarge
			}
			return nil
		}}
		values := numbered(10_000, 10)
		assert.Empty(t, sendAll(t, l.producer(t, Config{}), values))
		require.True(t, slices.Equal(values, l.values))
	}
}

func TestOnlyARecordAboveTheLimitFails(t *testing.T) {
	l, small, large := limitedTo(10_000, kerr.MessageTooLarge), numbered(400, 50), strings.Repeat("x", 11_000)
	failures := sendAll(t, l.producer(t, Config{}), slices.Insert(slices.Clone(small), 200, large))
	require.Len(t, failures, 1)
	assert.ErrorIs(t, failures[large], kerr.MessageTooLarge)
	assert.Equal(t, small, l.values)
}

func TestHeldRecordsAreSentWithoutAnotherCall(t *testing.T) {
	l := limitedTo(1000, kerr.MessageTooLarge)
	p := l.producer(t, Config{}, kgo.ProducerLinger(100*time.Millisecond))
	var results sync.WaitGroup
	for _, value := range numbered(100, 100) {
		results.Add(1)
		p.Produce(context.Background(), &kgo.Record{Value: []byte(value)}, func(_ *kgo.Record, err error) {
			assert.NoError(t, err)
			results.Done()
		})
	}
	results.Wait()
	assert.Len(t, l.values, 100)
}

func TestBatchSizeLimitsBatchesButNotRecords(t *testing.T) {
	l := limitedTo(1<<20, kerr.MessageTooLarge)
	p := l.producer(t, Config{BatchBytes: 1000}, kgo.ProducerLinger(time.Minute))
	assert.Empty(t, sendAll(t, p, numbered(100, 100)))
	assert.GreaterOrEqual(t, l.batches, 10)
	assert.Empty(t, sendAll(t, p, numbered(3, 5000)))
	assert.Len(t, l.values, 103)
}

func TestOnlyRefusalsUseUpRetries(t *testing.T) {
	responses := slices.Concat(slices.Repeat([]*kerr.Error{kerr.NotLeaderForPartition}, 3), slices.Repeat([]*kerr.Error{kerr.NotEnoughReplicas}, 2))
	l := &leader{refuse: func(int) (err *kerr.Error) {
		if len(responses) > 0 {
			err, responses = responses[0], responses[1:]
		}
		return err
	}}
	p := l.producer(t, Config{Retries: &Retries{Count: 1}})
	var notices []error
	p.OnRetry(func(_ string, _ int32, err error) { notices = append(notices, err) })

	assert.ErrorIs(t, p.ProduceSync(&kgo.Record{Value: []byte("refused")}), kerr.NotEnoughReplicas)
	assert.Empty(t, responses)
	assert.ErrorContains(t, p.Retrying(), "t-0: NOT_ENOUGH_REPLICAS")
	assert.Equal(t, []error{kerr.NotEnoughReplicas}, notices)

	assert.NoError(t, p.ProduceSync(&kgo.Record{Value: []byte("stored")}))
	assert.NoError(t, p.Retrying())
	assert.Equal(t, []string{"stored"}, l.values)
}

func TestRetriesLastAsLongAsTheJavaProducers(t *testing.T) {
	assert.Equal(t, 700*time.Millisecond, (&Retries{3, 100 * time.Millisecond, time.Second}).duration())
	assert.Equal(t, 3500*time.Millisecond, (&Retries{6, 100 * time.Millisecond, time.Second}).duration())
}

func TestARecordThatIsSentAgainKeepsItsPartition(t *testing.T) {
	chooser := keepingPinned{kgo.RoundRobinPartitioner()}.ForTopic("t").(kgo.TopicBackupPartitioner)
	again := &kgo.Record{Partition: 2, Context: pin(context.Background())}
	assert.True(t, chooser.RequiresConsistency(again), "the client must offer all partitions")
	assert.Equal(t, 2, chooser.PartitionByBackup(again, 3, nil))
	assert.Equal(t, 0, chooser.PartitionByBackup(&kgo.Record{Partition: 2}, 3, nil))
}
