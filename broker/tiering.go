package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/api"
	"barnabas/broker/lifecycle/startcheck"
	"barnabas/broker/partition"
	"barnabas/broker/tiering/tier"
	"barnabas/broker/tiering/tieredstorage"
	"barnabas/zkstate/admin"
)

// tieringStopTimeout limits the wait for requests to the store, which a shutdown has cancelled.
const tieringStopTimeout = 5 * time.Second

const createTopicTimeout = 10 * time.Second

// openRemoteStorage prepares tiered storage, or checks that the broker can do without it.
func (b *Broker) openRemoteStorage(ctx context.Context) (err error) {
	if !b.values.Tiering() {
		return startcheck.RefuseTieredReplicas(ctx, b.zk, b.brokerID, b.values.LogDirs(), b.configs.TieredTopics())
	}
	b.tiered, err = tieredstorage.Open(b.values, b.log)
	return err
}

// connectTiering returns the replicas' access to remote segments, or nil without tiered storage.
func (b *Broker) connectTiering() partition.Remote {
	return b.tiered.Connect(tieredstorage.Cluster{
		BrokerID:    b.brokerID,
		ClusterID:   b.clusterID,
		Disks:       b.files,
		ZK:          b.zk,
		Metadata:    b.cluster,
		Clock:       b.clock,
		Replicas:    func() []*partition.Partition { return b.replicas.All() },
		NewPool:     b.newInterBrokerPool,
		CreateTopic: b.createRemoteMetadataTopic,
	})
}

func (b *Broker) remoteMetadataTopic() api.AutoTopic {
	t := tieredstorage.MetadataTopic(b.values, len(b.cluster.Load().Brokers), b.replicas.All())
	return api.AutoTopic{Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor, Configs: t.Configs}
}

func (b *Broker) createRemoteMetadataTopic(ctx context.Context) error {
	return b.createInternalTopic(ctx, tier.MetadataTopic, b.remoteMetadataTopic())
}

func (b *Broker) createInternalTopic(ctx context.Context, name string, t api.AutoTopic) error {
	ctx, cancel := context.WithTimeout(ctx, createTopicTimeout)
	defer cancel()
	spec := admin.TopicSpec{Name: name, Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor, UpToThree: t.UpToThree}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		spec.Configs = append(spec.Configs, admin.ConfigEntry{Name: name, Value: new(t.Configs[name])})
	}
	err := b.newAdmin().CreateTopics(ctx, []admin.TopicSpec{spec}, false)[0].Err
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("creating %s with replication factor %d: %w", spec.Name, spec.ReplicationFactor, err)
	}
	return nil
}
