package sharing

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/sharing/delivery"
	"barnabas/internal/host/vfs"
)

// threeBatches returns a read at offset 5 with the offsets 10 to 39, in batches of 10 and 100 bytes.
func threeBatches() *extent {
	return &extent{
		records:   vfs.FileRange{Length: 300},
		from:      5,
		batches:   []delivery.Batch{{First: 10, Last: 19}, {First: 20, Last: 29}, {First: 30, Last: 39}},
		positions: []int64{0, 100, 200, 300},
	}
}

func TestAReadIsReusedOnlyFromItsOffsetOnAndAtItsIsolationLevel(t *testing.T) {
	assert.True(t, batchRead{first: 5}.mayStartIn(threeBatches()))
	assert.False(t, batchRead{first: 4}.mayStartIn(threeBatches()))
	assert.False(t, batchRead{first: 5, readCommitted: true}.mayStartIn(threeBatches()))
}

func TestTheSizeOfAReadFollowsThePreviousOne(t *testing.T) {
	const margin = 4096 + 2*100
	assert.EqualValues(t, margin+990, batchRead{first: 40, last: 119, maxBytes: 1 << 20}.estimateBytes(threeBatches()))
	assert.EqualValues(t, margin+9900, batchRead{first: 40, last: 1 << 62, maxBytes: 800}.estimateBytes(threeBatches()))
}

func TestAReadIsRepeatedOnlyIfALargerOneCanFindMore(t *testing.T) {
	for name, c := range map[string]struct {
		readCommitted bool
		got           readOutcome
		want          bool
	}{
		"it lacks the last offset":        {got: readOutcome{end: 19, highWatermark: 50, lastStable: 19, bytes: 10}},
		"it has the last offset":          {got: readOutcome{end: 20, highWatermark: 50, bytes: 10}, want: true},
		"it ends at the high watermark":   {got: readOutcome{end: 15, highWatermark: 15, bytes: 10}, want: true},
		"it ends at an open transaction":  {readCommitted: true, got: readOutcome{end: 15, highWatermark: 50, lastStable: 15, bytes: 10}, want: true},
		"it has asked for all that fits":  {got: readOutcome{end: 15, highWatermark: 50, requestedBytes: 1000, bytes: 10}, want: true},
		"a smaller one has found as much": {got: readOutcome{end: 15, highWatermark: 50, bytes: 10, previousBytes: 10}, want: true},
	} {
		read := batchRead{first: 10, last: 19, maxBytes: 1000, readCommitted: c.readCommitted}
		assert.Equal(t, c.want, read.isSufficient(c.got), name)
	}
}

func TestBatchesToOffer(t *testing.T) {
	for name, c := range map[string]struct {
		first, last, maxBytes int64
		responseIsEmpty       bool
		wantFirstOffsets      []int64
	}{
		"one batch":                          {first: 20, last: 29, maxBytes: 1000, wantFirstOffsets: []int64{20}},
		"parts of two":                       {first: 19, last: 20, maxBytes: 1000, wantFirstOffsets: []int64{10, 20}},
		"compaction has removed five":        {first: 5, last: 15, maxBytes: 1000, wantFirstOffsets: []int64{10, 20}},
		"two fit exactly":                    {first: 10, last: 39, maxBytes: 200, wantFirstOffsets: []int64{10, 20}},
		"none fits":                          {first: 10, last: 39, maxBytes: 99},
		"none fits, but the response is new": {first: 10, last: 39, maxBytes: 99, responseIsEmpty: true, wantFirstOffsets: []int64{10}},
	} {
		var firstOffsets []int64
		for _, b := range threeBatches().batchesToOffer(c.first, c.last, c.maxBytes, c.responseIsEmpty) {
			firstOffsets = append(firstOffsets, b.First)
		}
		assert.Equal(t, c.wantFirstOffsets, firstOffsets, name)
	}
}
