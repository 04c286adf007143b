package deadletters

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// evenLogs has equal partitions with the offsets from start up to end, and counts the requests.
type evenLogs struct {
	site
	start, end int64
	value      []byte
	requests   int
}

func (s *evenLogs) Read(_ context.Context, _ int32, _ plan.Partition, from int64, maxBytes int32) (piece cluster.Piece, _ error) {
	if s.requests++; from < s.start || from > s.end {
		return piece, kerr.OffsetOutOfRange
	}
	piece.Next = min(from+max(int64(maxBytes)/int64(len(s.value)), 1), s.end)
	for offset := from; offset < piece.Next; offset++ {
		piece.Records = append(piece.Records, &kgo.Record{Offset: offset, Value: s.value})
	}
	return piece, nil
}

func (s *evenLogs) Offsets(_ context.Context, partitions []plan.Partition, _ int64) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	s.requests++
	return map[plan.Partition]int64{partitions[0]: s.start}, nil, nil
}

// findInTurn looks up the offsets below end, each in all partitions.
func (s *evenLogs) findInTurn(t *testing.T, partitions int) *Topic {
	topic := &Topic{src: s, fetched: map[plan.Partition]fetched{}, consumedPartitions: partitions}
	for offset := range s.end {
		for id := range int32(partitions) {
			r, err := topic.original(t.Context(), plan.Partition{Topic: "jobs", ID: id}, offset)
			require.NoError(t, err)
			require.Equal(t, offset >= s.start, r != nil && r.Offset == offset, "offset %d", offset)
		}
	}
	return topic
}

func TestLettersOfManyPartitionsShareTheirFetches(t *testing.T) {
	logs := &evenLogs{end: 50, value: make([]byte, 100)}
	logs.findInTurn(t, 300)
	assert.Equal(t, 300, logs.requests)
}

func TestDeletedOriginalsTakeNoFetchEach(t *testing.T) {
	logs := &evenLogs{start: 1000, end: 1010, value: make([]byte, 100)}
	logs.findInTurn(t, 1)
	assert.Equal(t, 3, logs.requests)
}

func TestTheKeptOriginalsAreBounded(t *testing.T) {
	logs := &evenLogs{end: 2, value: make([]byte, 1<<20)}
	topic := logs.findInTurn(t, 300)
	assert.Len(t, topic.fetched, maxKeptBytes>>20-1)
	assert.LessOrEqual(t, topic.fetchedBytes, maxKeptBytes)
}
