package tier

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestARemoteSegmentExpiresFromItsArrival(t *testing.T) {
	l := Log{History: History{End: 10, Epochs: Epochs{{}}}, RetentionMs: 1000}
	added := Record{Kind: AddSegment, Segment: l.segmentOf(Local{End: 10, Size: 1, MaxTimestamp: 5, ArrivedMs: 70_000})}
	read, err := Decode(added.Encode())
	require.NoError(t, err)
	assert.Equal(t, added, read)
	assert.False(t, l.expired(read.Segment, 70_999))
	assert.True(t, l.expired(read.Segment, 71_000))
	l.ClockAheadMs = 5000
	assert.False(t, l.expired(read.Segment, 75_999))
	l.ClockAheadMs, l.IgnoresArrivals = 0, true
	assert.True(t, l.expired(read.Segment, 1005))
}
