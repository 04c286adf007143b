package webconsole

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/zkstate/admin"
)

// splitCluster sends the pages' requests that brokers serve from ZooKeeper through a second client.
// A connection's responses come in order, so with a frozen ZooKeeper they would hold up Metadata
// requests, and the brokers would seem not to respond.
type splitCluster struct {
	*cluster.Cluster
	fromZooKeeper *cluster.Cluster

	// offsets sends only the record pages' ListOffsets requests. On the main client they would wait
	// behind a snapshot's DescribeConfigs and DescribeLogDirs, which need one of the broker's
	// workers even if they read no znode. With a frozen ZooKeeper, all workers may be blocked.
	offsets *cluster.Cluster
}

// clusterOf returns the console's cluster for a client that s owns.
func (s *Server) clusterOf(client *kgo.Client) (splitCluster, error) {
	second, err := kgo.NewClient(client.Opts()...)
	if err != nil {
		return splitCluster{}, err
	}
	s.clients = append(s.clients, second)
	third, err := kgo.NewClient(client.Opts()...)
	if err != nil {
		return splitCluster{}, err
	}
	s.clients = append(s.clients, third)
	return splitCluster{cluster.New(client).WithShareGroups(), cluster.New(second), cluster.New(third)}, nil
}

func (c splitCluster) Offsets(
	ctx context.Context, partitions []plan.Partition, at int64,
) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	return c.offsets.Offsets(ctx, partitions, at)
}

func (c splitCluster) StableOffsets(ctx context.Context, partitions []plan.Partition) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	return c.offsets.StableOffsets(ctx, partitions)
}

func (c splitCluster) TopicConfig(ctx context.Context, topic string) ([]cluster.DescribedSetting, error) {
	return c.fromZooKeeper.TopicConfig(ctx, topic)
}

func (c splitCluster) BrokerConfig(ctx context.Context, id int32) ([]cluster.DescribedSetting, error) {
	configs, err := c.fromZooKeeper.BrokerConfig(ctx, id)
	if cluster.IsUnreachable(err) { // the second client is rarely used, so its address or connection may be old
		if _, _, failed := c.fromZooKeeper.Brokers(ctx); failed == nil {
			return c.fromZooKeeper.BrokerConfig(ctx, id)
		}
	}
	return configs, err
}

func (c splitCluster) DefaultBrokerConfig(ctx context.Context) ([]cluster.DescribedSetting, error) {
	return c.fromZooKeeper.DefaultBrokerConfig(ctx)
}

func (c splitCluster) Quotas(ctx context.Context, strict bool, filters ...admin.QuotaFilter) ([]admin.QuotaDescription, error) {
	return c.fromZooKeeper.Quotas(ctx, strict, filters...)
}

func (c splitCluster) Users(ctx context.Context, names ...string) ([]admin.ScramDescription, error) {
	return c.fromZooKeeper.Users(ctx, names...)
}

// SnapshotCluster returns the Cluster that takes the snapshots, so that the console can give it its
// reading of idle groups.
func (c splitCluster) SnapshotCluster() *cluster.Cluster { return c.Cluster }
