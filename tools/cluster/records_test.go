package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAFetchThatEndsWhileThrottledReportsTheThrottle(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	_, err := Fetch(ctx, func(ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
		defer cancel()
		return &kmsg.FetchResponse{ThrottleMillis: 1000}, ctx.Err()
	}, kmsg.NewPtrFetchRequest())
	require.ErrorIs(t, err, ErrThrottled)
	require.ErrorIs(t, err, context.Canceled)
}
