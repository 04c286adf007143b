package fetcher

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// fetchedAt returns a partition's response with one record, at offset 10.
func fetchedAt(t *testing.T, highWatermark int64, size int) kmsg.FetchResponseTopicPartition {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: 10})
	b.Append(0, nil, make([]byte, size))
	batch, err := b.Build()
	require.NoError(t, err)
	return kmsg.FetchResponseTopicPartition{HighWatermark: highWatermark, RecordBatches: batch}
}

func responseWith(partitions ...kmsg.FetchResponseTopicPartition) *kmsg.FetchResponse {
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: partitions}}}
}

func TestOnlyALargeResponseOfLaggingReplicasIsABacklog(t *testing.T) {
	lagging, inSync := fetchedAt(t, 11, 200<<10), fetchedAt(t, 10, 200<<10)
	idle := kmsg.FetchResponseTopicPartition{HighWatermark: 10}
	assert.True(t, isBacklog(responseWith(lagging, idle, lagging)))
	assert.False(t, isBacklog(responseWith(lagging)), "small")
	assert.False(t, isBacklog(responseWith(inSync, inSync)))
	assert.False(t, isBacklog(responseWith(lagging, lagging, fetchedAt(t, 10, 1))), "a producer may wait for the last one")
	assert.False(t, isBacklog(nil))
}

func TestBacklogsLeaveACoreToClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backlog, turns := responseWith(fetchedAt(t, 11, 1<<20)), newCatchUpTurns(3)
		waited := func(ctx context.Context, resp *kmsg.FetchResponse) time.Duration {
			began := time.Now()
			turns.take(ctx, resp)()
			return time.Since(began)
		}
		endFirst := turns.take(t.Context(), backlog)
		assert.Zero(t, waited(t.Context(), backlog), "two of three cores")

		endHung := turns.take(t.Context(), backlog)
		assert.Zero(t, waited(t.Context(), responseWith(fetchedAt(t, 10, 1<<20))), "an in-sync replica")
		stopped, stop := context.WithCancel(t.Context())
		stop()
		assert.Zero(t, waited(stopped, backlog), "a stopped fetcher")
		time.AfterFunc(30*time.Millisecond, endFirst)
		assert.Equal(t, 30*time.Millisecond, waited(t.Context(), backlog))

		time.Sleep(70 * time.Millisecond)
		synctest.Wait()
		assert.Empty(t, turns.taken, "an append that hangs has lost its turn")
		endHung()
	})
	assert.Equal(t, 1, cap(newCatchUpTurns(1).taken))
}
