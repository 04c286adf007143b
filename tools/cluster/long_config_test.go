package cluster

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
)

func TestATooLongListOfThrottledReplicasHidesNoOtherConfigFromASnapshot(t *testing.T) {
	broker := extension.RequestorFunc(func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		resp := kmsg.NewPtrDescribeConfigsResponse()
		for _, asked := range req.(*kmsg.DescribeConfigsRequest).Resources {
			r := kmsg.DescribeConfigsResponseResource{ResourceName: asked.ResourceName}
			if asked.ResourceName == "wide" && slices.Contains(asked.ConfigNames, LeaderThrottleReplicas) {
				r.ErrorCode = kerr.UnknownServerError.Code
			} else {
				r.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "min.insync.replicas", Value: new("2")}}
			}
			resp.Resources = append(resp.Resources, r)
		}
		return resp, nil
	})
	s := &Snapshot{Topics: []Topic{{Name: "narrow"}, {Name: "wide"}}}
	failures, err := s.describeTopicConfigs(t.Context(), broker, s.Topics, snapshotTopicConfigs)
	require.NoError(t, err)
	assert.Empty(t, failures)
	assert.Equal(t, 2, s.Topics[1].MinISR)
	require.Len(t, s.Unread, 1)
	assert.True(t, s.Unread[0].Optional)
}
