package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin"
	"barnabas/broker/api"
	"barnabas/broker/metrics"
	"barnabas/broker/partition"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/memlimit"
	"barnabas/internal/engine/peerclient"
	"barnabas/internal/engine/tiering"
	"barnabas/internal/engine/tiering/remoteread"
	"barnabas/internal/engine/tiering/remotesegment"
	"barnabas/internal/engine/tiering/tier"
	"barnabas/internal/extension"
	"barnabas/zkstate"
)

// tieredStorage holds the components of tiered storage. Its methods do nothing on nil.
type tieredStorage struct {
	storage *remotesegment.Storage
	manager *tiering.Manager
	reader  *remoteread.Reader
	// A write to the metadata topic blocks its connection until it is replicated, so reads have
	// their own.
	reads, writes *peerclient.Pool
	budget        tieringBudget
	running       sync.WaitGroup
	downloads     metrics.Timer
	throttles     metrics.Delays
}

// CheckTiering validates the rsm.config.* keys if tiered storage is enabled. It reads the files that
// they name, and sends no request.
func CheckTiering(v *config.Values) error {
	if !v.Tiering() {
		return nil
	}
	_, err := remoteStorageConfig(v)
	return err
}

func remoteStorageConfig(v *config.Values) (*remotesegment.Config, error) {
	properties := map[string]string{}
	for _, name := range v.Names() {
		properties[name], _ = v.Lookup(name)
	}
	return remotesegment.ParseConfig(properties, v.String("remote.log.storage.manager.impl.prefix"))
}

// openRemoteStorage prepares the object store. A store that is down does not fail the startup.
func (b *Broker) openRemoteStorage(ctx context.Context) error {
	if !b.values.Tiering() {
		return b.refuseTieredReplicas(ctx)
	}
	c, err := remoteStorageConfig(b.values)
	if err != nil {
		return err
	}
	for _, name := range c.Ignored {
		b.log.Warnf("Config %s is accepted but has no effect in Barnabas", name)
	}
	b.tiered = &tieredStorage{storage: remotesegment.New(c), budget: fitTiering(b.values, c)}
	b.log.Infof("Tiered storage is enabled, in %s; cache: %d bytes, concurrent uploads: %d, concurrent downloads: %d",
		b.tiered.storage, b.tiered.budget.cacheBytes, b.tiered.budget.copiers, b.tiered.budget.readers)
	return nil
}

// connectTiering returns the replicas' access to remote segments, or nil without tiered storage.
func (b *Broker) connectTiering(newPeers func() *peerclient.Pool) partition.Remote {
	t, v := b.tiered, b.values
	if t == nil {
		return nil
	}
	t.reads, t.writes = newPeers(), newPeers()
	t.manager = tiering.New(tiering.Config{
		BrokerID:       b.brokerID,
		Storage:        t.storage,
		Cluster:        b.cluster,
		Replicas:       func() []*partition.Partition { return b.replicas.All() },
		Read:           t.reads.Request,
		Write:          t.writes.Request,
		LookupTopic:    b.lookupTopic,
		CreateTopic:    b.createRemoteMetadataTopic,
		Copiers:        t.budget.copiers,
		Deleters:       tieringWorkers(v, "remote.log.manager.expiration.thread.pool.size"),
		Interval:       v.Millis("remote.log.manager.task.interval.ms"),
		Backoff:        v.Millis("remote.log.manager.task.retry.backoff.ms"),
		MaxBackoff:     v.Millis("remote.log.manager.task.retry.backoff.max.ms"),
		Jitter:         v.Float("remote.log.manager.task.retry.jitter"),
		MaxCustomBytes: int(v.Int("remote.log.metadata.custom.metadata.max.bytes")),
		Log:            logging.Part(b.log, "log"),
	})
	t.reader = remoteread.New(remoteread.Config{Source: t.manager, CacheBytes: t.budget.cacheBytes, ChunkBytes: t.storage.Alignment(),
		Workers: t.budget.readers, Freed: memlimit.Freed, Downloaded: t.downloads.Add,
		Throttled: func(d time.Duration) { t.throttles.Add(time.Now(), d) },
		Observe:   t.manager.Observe, Log: logging.Part(b.log, "log"), Now: time.Now})
	return t.reader
}

// tieringWorkers returns the size of one of the remote log manager's thread pools.
func tieringWorkers(v *config.Values, key string) int {
	if n := v.Int(key); n > 0 {
		return int(n)
	}
	return int(v.Int("remote.log.manager.thread.pool.size"))
}

// lookupTopic reads a topic from ZooKeeper, after a sync.
func (b *Broker) lookupTopic(ctx context.Context, name string) (tiering.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, zkReadTimeout)
	defer cancel()
	if _, err := b.zk.One(ctx, zkstate.Sync(zkstate.TopicPath(name))); err != nil {
		return tiering.Topic{}, err
	}
	node, err := b.zk.One(ctx, zkstate.Get(zkstate.TopicPath(name)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return tiering.Topic{}, nil
	}
	if err != nil {
		return tiering.Topic{}, err
	}
	t, err := zkstate.DecodeTopicAssignment(node.Data)
	if err == nil && len(t.Partitions) == 0 {
		err = fmt.Errorf("the znode of topic %s has no partitions", name)
	}
	return tiering.Topic{ID: tier.ID(t.ID), Partitions: int32(len(t.Partitions)), Created: node.Stat.Ctime}, err
}

// remoteMetadataTopic describes a new __remote_log_metadata. Unlike Kafka, it overrides the broker's
// defaults of retention.bytes and unclean elections, since either would lose metadata.
func (b *Broker) remoteMetadataTopic() api.AutoTopic {
	c, _ := b.values.RemoteMetadataTopic() // validated at startup
	if c.ReplicationFactor == 0 {
		// While brokers are down, the creation waits rather than make fewer replicas than the records have.
		factor := max(1, len(b.cluster.Load().Brokers))
		for _, replica := range b.replicas.All() {
			if log := replica.Log(); log != nil && log.Config().Tiered {
				factor = max(factor, len(replica.Status().Replicas))
			}
		}
		c.ReplicationFactor = int16(min(3, factor))
	}
	return api.AutoTopic{Partitions: c.Partitions, ReplicationFactor: c.ReplicationFactor, Configs: map[string]string{
		"cleanup.policy": "delete", "remote.storage.enable": "false", "retention.ms": strconv.FormatInt(c.RetentionMs, 10),
		"retention.bytes": "-1", "unclean.leader.election.enable": "false"}}
}

func (b *Broker) createRemoteMetadataTopic(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, zkReadTimeout)
	defer cancel()
	t := b.remoteMetadataTopic()
	spec := admin.TopicSpec{Name: tier.MetadataTopic, Partitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		spec.Configs = append(spec.Configs, admin.ConfigEntry{Name: name, Value: new(t.Configs[name])})
	}
	err := b.newAdmin().CreateTopics(ctx, []admin.TopicSpec{spec}, false)[0].Err
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("creating %s with replication factor %d: %w", spec.Name, spec.ReplicationFactor, err)
	}
	return nil
}

func (t *tieredStorage) replicasChanged() {
	if t != nil {
		t.manager.ReplicasChanged()
	}
}

func (t *tieredStorage) configure(v *config.Values) {
	if t != nil {
		t.manager.SetCopyRate(v.Int("remote.log.manager.copy.max.bytes.per.second"))
		t.reader.SetRate(v.Int("remote.log.manager.fetch.max.bytes.per.second"))
		t.reader.SetMaxWait(v.Millis("remote.fetch.max.wait.ms"))
	}
}

func (t *tieredStorage) status(scope extension.Scope) *extension.Tiering {
	if t == nil {
		return nil
	}
	return t.manager.Status(scope)
}

func (t *tieredStorage) measure(s *metrics.Scrape) {
	if t == nil {
		return
	}
	t.manager.Measure(s)
	t.downloads.Collect(s, time.Now(), &metrics.RemoteReadTime, &metrics.RemoteReadTimeCount)
	t.throttles.Collect(s, time.Now(), &metrics.RemoteFetchThrottleAvg, &metrics.RemoteFetchThrottleMax)
	stats := t.reader.Stats()
	s.Set(&metrics.RemoteReaderQueue, float64(stats.Queued))
	s.Set(&metrics.RemoteReaderIdle, stats.Idle)
	s.Set(&metrics.RemoteCacheBytes, float64(stats.CachedBytes))
}

// tieringStopTimeout limits the wait for requests to the store, which a shutdown has cancelled.
const tieringStopTimeout = 5 * time.Second

// close waits for the tasks, whose context must have ended. It leaves behind those that hang in a
// network file system, so that the logs are still closed cleanly.
func (t *tieredStorage) close(log *logrus.Entry, timeout time.Duration) {
	if t == nil {
		return
	}
	t.reads.Close()
	t.writes.Close()
	ended := make(chan struct{})
	go func() {
		t.reader.Close()
		t.running.Wait()
		t.storage.Close()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(timeout):
		log.Warnf("Shutting down although requests to %s have not returned", t.storage)
	}
}
