package connect

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin/cluster"
)

// Metadata sends a Metadata request. It fails rather than return the empty cluster of a broker that no
// controller has reached.
func Metadata(ctx context.Context, client *kgo.Client, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	// Brokers tries every bootstrap server, and leaves the client with the brokers that are registered.
	_, _, err := cluster.New(client).Brokers(ctx)
	if err != nil {
		return nil, err
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil && len(resp.Brokers) == 0 {
		return nil, cluster.ErrNoMetadata
	}
	return resp, err
}
