package delivery

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// entryOf returns a batch with a number of records.
func entryOf(t *testing.T, o record.BuilderOptions, records int) record.Entry {
	b := record.NewBuilder(o)
	for range records {
		b.Append(0, nil, nil)
	}
	batch, err := b.Build()
	require.NoError(t, err)
	return record.Entry(batch)
}

func TestABatchIsAbortedFromTheStartOfItsTransactionToItsMarker(t *testing.T) {
	aborted := NewAborted([]commitlog.AbortedTxn{
		{ProducerID: 1, FirstOffset: 8},
		{ProducerID: 2, FirstOffset: 2},
		{ProducerID: 1, FirstOffset: 1},
	})
	for offset, c := range []struct {
		what             string
		producer         int64
		marker           bool
		notTransactional bool
		want             bool
	}{
		0: {what: "before its aborted transaction", producer: 1},
		1: {what: "the first batch of an aborted transaction", producer: 1, want: true},
		2: {what: "another aborted transaction", producer: 2, want: true},
		3: {what: "a producer that commits", producer: 3},
		4: {what: "outside any transaction", producer: 1, notTransactional: true},
		5: {what: "the marker", producer: 1, marker: true},
		6: {what: "after its marker", producer: 1},
		7: {what: "after another producer's marker", producer: 2, want: true},
		8: {what: "its next aborted transaction", producer: 1, want: true},
	} {
		entry := entryOf(t, record.BuilderOptions{
			BaseOffset: int64(offset),
			Control:    c.marker,
			Producer:   &record.Producer{ID: c.producer, Transactional: !c.notTransactional},
		}, 1)
		assert.Equal(t, c.want, aborted.Batch(entry, int64(offset)).Aborted, c.what)
	}
}

func TestABatchHasTheOffsetsAndTheEpochOfItsHeader(t *testing.T) {
	aborted := NewAborted(nil)
	entry := entryOf(t, record.BuilderOptions{BaseOffset: 7, LeaderEpoch: new(int32(4))}, 3)
	assert.Equal(t, Batch{First: 7, Last: 9, Epoch: 4}, aborted.Batch(entry, 5))
}

func TestALegacyMessageStartsAfterThePreviousEntry(t *testing.T) {
	const magic, offset = 1, 9
	aborted := NewAborted(nil)
	message := record.AppendMessage(nil, magic, 0, false, offset, 0, nil, []byte("value"))
	assert.Equal(t, Batch{First: 5, Last: 9, Epoch: sharestate.None}, aborted.Batch(message, 5))
}
