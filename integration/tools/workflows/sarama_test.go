package workflows

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/Shopify/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

const group = "billing"

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewRoundRobinPartitioner
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 100 * time.Millisecond
	config.Consumer.Group.Session.Timeout = time.Minute
	config.Consumer.Group.Heartbeat.Interval = 100 * time.Millisecond
	config.Consumer.Group.Rebalance.Retry.Backoff = 100 * time.Millisecond
	config.Consumer.MaxWaitTime = 50 * time.Millisecond
	return config
}

// member is one sarama consumer of the group.
type member struct {
	leave func()

	mu       sync.Mutex
	assigned []int32
	values   map[string]int // how often each was consumed
}

func join(t *testing.T, seeds []string) *member {
	consumer, err := sarama.NewConsumerGroup(seeds, group, saramaConfig())
	require.NoError(t, err)
	m := &member{values: map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			// Consume returns at each rebalance, and while the offsets topic is being created.
			if err := consumer.Consume(ctx, []string{topic}, m); err != nil {
				t.Logf("consume: %v", err)
			}
		}
	})
	m.leave = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		assert.NoError(t, consumer.Close())
	})
	t.Cleanup(m.leave)
	return m
}

func (m *member) Setup(s sarama.ConsumerGroupSession) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.assigned = s.Claims()[topic]
	return nil
}

func (m *member) Cleanup(sarama.ConsumerGroupSession) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.assigned = nil
	return nil
}

func (m *member) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.mu.Lock()
		m.values[string(message.Value)]++
		m.mu.Unlock()
		s.MarkMessage(message, "")
	}
	return nil
}

func (m *member) state() (assigned []int32, values map[string]int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.assigned, maps.Clone(m.values)
}

// waitForAssignment waits until every member has a partition and every partition one member.
func (h *harness) waitForAssignment(members ...*member) {
	h.t.Helper()
	cluster.Eventually(h.t, waitLimit, func(c *assert.CollectT) {
		var all []int32
		for _, m := range members {
			assigned, _ := m.state()
			assert.NotEmpty(c, assigned)
			all = append(all, assigned...)
		}
		assert.ElementsMatch(c, []int32{0, 1, 2}, all)
	})
}

// waitForNoLag waits until kafka-consumer-groups shows each partition committed at this offset.
func (h *harness) waitForNoLag(offset int) {
	h.t.Helper()
	want := []string{strconv.Itoa(offset), strconv.Itoa(offset), "0"}
	cluster.Eventually(h.t, waitLimit, func(c *assert.CollectT) {
		out, err := h.tryTool("kafka-consumer-groups", "--describe", "--group", group)
		require.NoError(c, err, out)
		done := 0
		for line := range strings.Lines(out) {
			if f := strings.Fields(line); len(f) > 5 && f[1] == topic && slices.Equal(f[3:6], want) {
				done++
			}
		}
		assert.Equal(c, partitions, done, out)
	})
}

func TestSaramaGroupSharesATopicAndResumesFromCommittedOffsets(t *testing.T) {
	const perPartition = 20
	h := start(t, "1:2:3,2:3:1,3:1:2", 3)
	producer, err := sarama.NewSyncProducer(h.Seeds(), saramaConfig())
	require.NoError(t, err)
	defer producer.Close()
	want := map[string]int{}
	produce := func() {
		for range perPartition * partitions {
			value := strconv.Itoa(len(want))
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
			require.NoError(t, err)
			want[value] = 1
		}
	}

	first, second := join(t, h.Seeds()), join(t, h.Seeds())
	h.waitForAssignment(first, second)
	produce()
	h.waitForNoLag(perPartition)

	first.leave()
	h.waitForAssignment(second)
	produce()
	h.waitForNoLag(2 * perPartition)

	_, got := first.state()
	_, more := second.state()
	for value, times := range more {
		got[value] += times
	}
	assert.Equal(t, want, got, "how often each record was consumed")
}
