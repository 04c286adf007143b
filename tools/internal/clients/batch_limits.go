package clients

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/internal/connect"
)

// batchLimits holds each topic's max.message.bytes. The Java producer splits a batch that is too
// large, but franz-go fails all its records, so batches are kept within the topic's limit.
type batchLimits struct {
	limit   int32 // from the producer config
	mu      sync.Mutex
	byTopic map[string]int32
}

func newBatchLimits(most int32) *batchLimits {
	return &batchLimits{limit: most, byTopic: map[string]int32{}}
}

// of returns a topic's limit in bytes. The client calls it when it first sees the topic.
func (l *batchLimits) of(topic string) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if limit, known := l.byTopic[topic]; known {
		return limit
	}
	return l.limit
}

// learn fetches a topic's limit before the first record is sent to it. If the topic does not exist
// yet or its config cannot be read, the producer's limit applies.
func (l *batchLimits) learn(ctx context.Context, client *kgo.Client, topic string) {
	const timeout = 10 * time.Second
	l.mu.Lock()
	_, known := l.byTopic[topic]
	l.mu.Unlock()
	if known {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	limit := l.limit
	if ofTopic, err := connect.ReadTopicLimit(ctx, client, topic); err == nil {
		limit = min(limit, ofTopic.MaxMessageBytes)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byTopic[topic] = limit
}
