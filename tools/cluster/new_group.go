package cluster

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/tools/cluster/queues"
)

// TypeOfNewGroup returns the type of the group that Commit creates under a name: share if its configs
// are those of a share group, and otherwise consumer. It returns "" if there is no such choice: the
// group exists, or c or the brokers do not cover share groups.
func (c *Cluster) TypeOfNewGroup(ctx context.Context, name string) string {
	if !c.shareGroups {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	// Kafka on ZooKeeper would log the request for a group's configs as an error.
	versions, err := apiVersionsOf(ctx, c.client)
	if err != nil || apis.ServedBy(versions)[kmsg.ShareGroupHeartbeat] < 1 {
		return ""
	}
	described, err := c.DescribeGroups(ctx, []string{name})
	if err != nil || !Gone(described[name]) {
		return ""
	}
	// A principal that may reset a group need not be allowed to describe its configs.
	configs, _ := c.GroupConfig(ctx, name)
	var overrides []string
	for _, config := range configs {
		if config.Source == kmsg.ConfigSourceGroupConfig {
			overrides = append(overrides, config.Name)
		}
	}
	if groupconfig.OnlyForShareGroups(overrides) || strings.HasSuffix(name, queues.RedriveSuffix) {
		return queues.Type
	}
	return ConsumerType
}
