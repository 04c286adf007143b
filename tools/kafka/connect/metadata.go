package connect

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
)

// RequireMetadata fails if no bootstrap server knows the cluster. Otherwise the client has the brokers
// that are registered afterwards.
func RequireMetadata(ctx context.Context, client *kgo.Client) error {
	_, _, err := cluster.New(client).Brokers(ctx)
	return err
}

// Metadata sends a Metadata request. It fails rather than return the empty cluster of a broker that no
// controller has reached.
func Metadata(ctx context.Context, client *kgo.Client, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	if err := RequireMetadata(ctx, client); err != nil {
		return nil, err
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil && len(resp.Brokers) == 0 {
		return nil, cluster.ErrNoMetadata
	}
	return resp, err
}
