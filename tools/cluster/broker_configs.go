package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/drift"
)

// readComparedConfigs reads the configs in which brokers should agree. It ignores errors, since
// readThrottles has reported those of the same request.
func (c *Cluster) readComparedConfigs(ctx context.Context, s *Snapshot) {
	if len(s.Views) < 2 || len(s.ZooKeeper.Failed) > 0 {
		return
	}
	s.ComparedConfigs, _ = requestEachBroker(ctx, s.Answering(), func(ctx context.Context, id int32) (map[string]drift.Value, error) {
		configs, err := c.brokerConfigs(ctx, id, drift.Keys()...)
		values := map[string]drift.Value{}
		for _, one := range configs {
			if one.Value != nil {
				values[one.Name] = drift.Value{Text: *one.Value, Default: one.Source == kmsg.ConfigSourceDefaultConfig}
			}
		}
		return values, err
	})
}
