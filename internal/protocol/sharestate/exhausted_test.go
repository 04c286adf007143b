package sharestate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestExhaustedRecordsAreBoundedAndNoneIsForgotten(t *testing.T) {
	var s State
	for i := range int64(2 * MaxSpans) {
		s.Apply(&State{Exhausted: Spans{{First: 3 * i, Last: 3 * i}}})
	}
	require.Len(t, s.Exhausted, MaxSpans)
	for i := range int64(2 * MaxSpans) {
		require.True(t, slices.ContainsFunc(s.Exhausted, func(span Span) bool { return span.First <= 3*i && 3*i <= span.Last }), i)
	}
	for _, span := range s.Exhausted {
		assert.Equal(t, span.Last > span.First, span.Mixed)
	}
	decoded, _, err := DecodeValue(Snapshot, EncodeValue(Snapshot, &s, 0))
	require.NoError(t, err)
	assert.Equal(t, s.Exhausted, decoded.Exhausted)

	s.Apply(&State{LogStart: 9000, Exhausted: Spans{{First: 9000, Last: 9001}, {First: 9002, Last: 9009}}})
	assert.Equal(t, Spans{{First: 9000, Last: 9003}, {First: 9006, Last: 9009}}, s.Exhausted.Without(9004, 9005))
}
