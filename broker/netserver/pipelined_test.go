package netserver

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRequestsCountAsPipelinedForAWhileAfterABurst(t *testing.T) {
	var c conn
	next := func(inFlight int) bool {
		x := &exchange{}
		c.mu.inFlight = inFlight
		c.enqueueRequest(x)
		return x.Pipelined
	}
	require.False(t, next(0))
	require.False(t, next(1))
	require.True(t, next(2))
	for range pipelinedRequests - 1 {
		require.True(t, next(0))
	}
	require.False(t, next(0))
}
