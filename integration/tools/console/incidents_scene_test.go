package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const smallDiskBytes = 64 << 20

// needs are the optional parts of an incidentCluster.
type needs int

const (
	smallDisk     needs = 1 << iota // for broker 1
	fencing                         // with the default timeout, which a busy machine can exceed
	proxiedLink                     // the other brokers reach broker 3 through a proxy
	tiering                         // to a directory
	singleReplica                   // the topic clicks, on broker 3
)

// incidentCluster is a cluster with ordinary traffic: the client checkout produces, and the group
// shipping consumes.
type incidentCluster struct {
	*testing.T
	cluster   *cluster.Cluster
	zooKeeper zktest.Server
	admin     *kadm.Client
	sasl      string   // address of broker 1's SASL listener
	metrics   []string // addresses of the brokers' exporters
	link      *cluster.Proxy

	smallDisk, failingDir string // log directories of brokers 1 and 2, respectively
	largeDisk             string // has the other log directories
	store                 string // of tiered storage

	running sync.WaitGroup
}

func (s *incidentCluster) configs(with needs) map[string]string {
	const users = `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`
	configs := map[string]string{
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS", sessionTimeout: "600000",
		"sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": users,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,BROKERS:PLAINTEXT", "inter.broker.listener.name": "BROKERS",
		"log.retention.check.interval.ms": "1000", "log.initial.task.delay.ms": "0", "auto.create.topics.enable": "false",
		"barnabas.disk.reserve.bytes": "1000000",
	}
	if with&fencing == 0 {
		configs["barnabas.broker.failure.timeout.ms"] = "60000"
	}
	if with&tiering != 0 {
		s.store = filepath.Join(s.TempDir(), "store")
		require.NoError(s, os.Mkdir(s.store, 0o755))
		maps.Copy(configs, map[string]string{
			"remote.log.storage.system.enable": "true", "rsm.config.storage.root": s.store, "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
			"remote.log.manager.task.interval.ms": "500", "remote.log.manager.task.retry.backoff.max.ms": "2000",
		})
	}
	return configs
}

func (s *incidentCluster) configsOf(id int, with needs) map[string]string {
	sasl, internal, metrics := cluster.FreeAddr(s), cluster.FreeAddr(s), cluster.FreeAddr(s)
	dirs, advertised := filepath.Join(s.largeDisk, strconv.Itoa(id)), internal
	switch {
	case id == 1 && with&smallDisk != 0:
		dirs = filepath.Join(s.smallDisk, "small")
	case id == 2:
		dirs += "," + s.failingDir
	case id == 3 && with&proxiedLink != 0:
		s.link = cluster.StartProxy(s, cluster.FreeAddr(s), internal, func(c *cluster.ProxyConn) { c.Forward(nil, nil) })
		advertised = s.link.Addr
	}
	if id == 1 {
		s.sasl = sasl
	}
	s.metrics = append(s.metrics, metrics)
	listeners := "PLAINTEXT://${addr},SASL_PLAINTEXT://" + sasl + ",BROKERS://"
	return map[string]string{
		"listeners": listeners + internal, "advertised.listeners": listeners + advertised,
		"log.dirs": dirs, "broker.rack": string(rune('a' + id - 1)), "barnabas.metrics.listener": metrics,
	}
}

func newIncidentCluster(t *testing.T, with needs) *incidentCluster {
	s := &incidentCluster{T: t, zooKeeper: zktest.Embedded(t, "maxSessionTimeout=600000")} // a frozen broker stays registered
	// On the machine's disk, other programs could cause findings. A tmpfs takes memory only as it is used.
	s.largeDisk = cmp.Or(lane.SmallDisk(t, 1<<40), t.TempDir())
	s.failingDir = filepath.Join(s.largeDisk, "failing")
	if with&smallDisk != 0 {
		if s.smallDisk = lane.SmallDisk(t, smallDiskBytes); s.smallDisk == "" {
			t.SkipNow()
		}
	}
	s.cluster = cluster.Prepare(t, s.zooKeeper.Addr(), 3, s.configs(with), func(id int) map[string]string { return s.configsOf(id, with) })
	for i, b := range s.cluster.Brokers {
		b.Launch(t)
		if i == 0 {
			b.WaitReady(t) // it becomes the controller, which no incident stops
		}
	}
	s.cluster.WaitTogether(t)
	t.Cleanup(s.running.Wait)

	checkout := s.client("checkout")
	s.admin = kadm.NewClient(checkout)
	s.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	if with&singleReplica != 0 {
		s.seedTopic(checkout, "clicks", []int32{3})
	}
	s.seedTopic(checkout, "orders", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	s.seedTopic(checkout, "invoices", []int32{1, 2, 3})
	s.seedTopic(checkout, "payments", []int32{2, 3, 1})
	order := 0
	s.repeat(t.Context(), 500*time.Millisecond, func() {
		order++
		for _, topic := range []string{"orders", "invoices", "payments"} {
			record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, order), Value: fmt.Appendf(nil, `{"order":%d}`, order)}
			checkout.TryProduce(t.Context(), record, nil)
		}
	})
	s.consume(t.Context(), "shipping-1", "shipping", "orders")
	s.cluster.WaitWhole(t, "__consumer_offsets", 3, 3)
	return s
}

// seedTopic creates a topic with the given replicas for each partition, and writes a first record.
func (s *incidentCluster) seedTopic(client *kgo.Client, name string, assignment ...[]int32) {
	cluster.CreateTopicOn(s, client, name, assignment)
	s.cluster.WaitWhole(s, name, len(assignment), len(assignment[0]))
	require.NoError(s, client.ProduceSync(s.Context(), &kgo.Record{Topic: name, Value: []byte("{}")}).FirstErr())
}

func (s *incidentCluster) options(id string, more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(s.cluster.Seeds()...), kgo.ClientID(id), kgo.MetadataMinAge(time.Second), kgo.UnknownTopicRetries(-1),
		kgo.WithContext(s.Context()), // so that Close does not wait for a broker that is gone
	}, more...)
}

func (s *incidentCluster) client(id string, more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(s.options(id, more...)...)
	require.NoError(s, err)
	s.Cleanup(client.Close)
	return client
}

func (s *incidentCluster) repeat(ctx context.Context, pause time.Duration, step func()) {
	s.running.Go(func() {
		for ctx.Err() == nil {
			step()
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	})
}

func (s *incidentCluster) consume(ctx context.Context, id, group, topic string, more ...kgo.Opt) {
	member := s.client(id, append([]kgo.Opt{
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.AutoCommitInterval(2 * time.Second), kgo.GreedyAutoCommit(),
	}, more...)...)
	s.repeat(ctx, pollInterval, func() { member.PollFetches(ctx) })
}
