package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/internal/protocol/apis"
)

// Protocol describes a broker's inter-broker protocol: the version that it uses to send requests,
// and the API versions that it accepts.
type Protocol struct {
	Version *config.ProtocolVersion // its inter.broker.protocol.version; nil if that cannot be read
	APIs    apis.MaxVersions
}

// Protocols asks brokers for their Protocol, and returns the errors of those that do not respond.
func (c *Cluster) Protocols(ctx context.Context, brokers []int32) (map[int32]Protocol, map[int32]error) {
	return requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (p Protocol, err error) {
		resp, err := apiVersionsOf(ctx, retryOnceRequestor{c.client.Broker(int(id))})
		if err != nil {
			return p, err
		}
		p.APIs = apis.ServedBy(resp)
		// If the configs cannot be read, the version stays unknown. The error is ignored here,
		// since a snapshot reports it when it reads the broker's other configs.
		configs, _ := c.brokerConfigs(ctx, id, apis.IBPKey)
		for _, one := range configs {
			if one.Name != apis.IBPKey || one.Value == nil {
				continue
			}
			if version, err := config.ParseProtocolVersion(config.Trim(*one.Value)); err == nil {
				p.Version = &version
			}
		}
		return p, nil
	})
}

func apiVersionsOf(ctx context.Context, broker kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	// Brokers refuse an ApiVersions request with an empty software name or version.
	req.ClientSoftwareName, req.ClientSoftwareVersion = "barnabas", "tool"
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return resp, ErrorOf(resp.ErrorCode, nil)
}

func (c *Cluster) readProtocols(ctx context.Context, s *Snapshot) {
	var failures map[int32]error
	s.Protocols, failures = c.Protocols(ctx, s.Answering())
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		s.recordFetchFailure(OtherCheck, fmt.Sprintf("request versions of broker %d", id), failures[id])
	}
}

// DescribeBrokers is like BrokerConfig, but for several brokers at once, with the errors by broker.
func (c *Cluster) DescribeBrokers(ctx context.Context, brokers []int32) (map[int32][]DescribedSetting, map[int32]error) {
	return requestEachBroker(ctx, brokers, c.BrokerConfig)
}
