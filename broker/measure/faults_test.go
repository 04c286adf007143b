package measure

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

func TestLossesAreCountedByPartitionAndCertainty(t *testing.T) {
	known, possible := extension.Loss{End: 5, Committed: 9}, extension.Loss{Partition: 1, End: -1}
	agreed := extension.Loss{Partition: 2, End: 5, Committed: 5, Expires: 1}
	count := func(more int, list ...extension.Loss) lossCounts {
		return countLosses(&extension.Losses{Topics: []extension.TopicLosses{{Losses: list, More: more}}})
	}
	assert.Equal(t, lossCounts{known: 1, possible: 1}, count(0, known, known, possible, agreed))
	assert.Equal(t, lossCounts{}, count(0, agreed))
	assert.Equal(t, lossCounts{possible: 1}, count(7))
}

func TestOnlyAHighWatermarkThatStaysIsStuck(t *testing.T) {
	var w watermarks
	now := time.Now()
	scrape := func(marks ...watermark) int {
		waiting := map[topicref.TopicPartition]watermark{}
		for _, mark := range marks {
			waiting[topicref.TopicPartition{Topic: "orders"}] = mark
		}
		now = now.Add(stuckAfter)
		return w.stuck(waiting, now)
	}
	assert.Zero(t, scrape(watermark{epoch: 1, offset: 10}))
	assert.Zero(t, scrape(watermark{epoch: 1, offset: 20}), "a busy partition")
	assert.Equal(t, 1, scrape(watermark{epoch: 1, offset: 20}))
	assert.Zero(t, scrape(watermark{epoch: 2, offset: 20}), "a new leader epoch")
	assert.Zero(t, scrape())
	assert.Zero(t, scrape(watermark{epoch: 2, offset: 20}))
}

func TestAnOutageNeitherDelaysScrapesNorChangesAReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r slowReading[int]
		get := func(read func(context.Context) (int, error)) *int {
			time.Sleep(slowReadingPause)
			began := time.Now()
			defer func() { assert.LessOrEqual(t, time.Since(began), slowReadingWait) }()
			return r.get(t.Context(), read)
		}
		fails := func(context.Context) (int, error) { return 0, errors.New("no session") }
		hangs := func(ctx context.Context) (int, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		}
		require.Nil(t, get(fails), "unknown is not 0")
		require.Equal(t, 3, *get(func(context.Context) (int, error) { return 3, nil }))
		require.Equal(t, 3, *get(fails))
		require.Equal(t, 3, *get(hangs))
		cleared := func(context.Context) (int, error) { return 0, nil }
		require.Equal(t, 3, *get(cleared), "one reading at a time")
		time.Sleep(slowReadingTimeout)
		require.Equal(t, 0, *get(cleared))
	})
}
