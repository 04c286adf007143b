package backup

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const patience = 4 * time.Minute

// site is a cluster that is backed up, or restored into.
type site struct {
	*cluster.Cluster
	t      *testing.T
	client *kgo.Client
	admin  *kadm.Client
}

func startSite(t *testing.T, program cluster.Program, brokers int, own map[string]string) *site {
	configs := map[string]string{
		"zookeeper.session.timeout.ms": "40000", "zookeeper.connection.timeout.ms": "120000", "auto.create.topics.enable": "false",
		"offsets.topic.num.partitions": "1", "offsets.commit.timeout.ms": "60000", "group.initial.rebalance.delay.ms": "0",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.replication.factor": fmt.Sprint(brokers),
		"log.cleaner.backoff.ms": "200", "log.cleaner.dedupe.buffer.size": "2000000", "replica.fetch.backoff.ms": "100",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	}
	maps.Copy(configs, own)
	s := &site{t: t, Cluster: cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), brokers, configs, func(int) map[string]string { return nil })}
	s.client = s.connect()
	s.admin = kadm.NewClient(s.client)
	s.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	return s
}

// startSource starts one broker, which keeps leader epoch 0.
func startSource(t *testing.T, version string) *site {
	switch version {
	case "barnabas":
		return startSite(t, cluster.Barnabas, 1, nil)
	case "4.4.0":
		controller := cluster.FreeAddr(t)
		return startSite(t, func(_ testing.TB, properties string) *exec.Cmd {
			start(t, jvm(t, "broker-4.4.0", "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAZw", "-c", properties)...).exits(0)
			return cluster.Kafka("broker-4.4.0")(t, properties)
		}, 1, map[string]string{
			"process.roles": "broker,controller", "node.id": "1", "listeners": "PLAINTEXT://${addr},CONTROLLER://" + controller,
			"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "1@" + controller, "initial.broker.registration.timeout.ms": "240000",
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT", "broker.session.timeout.ms": "240000",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		})
	}
	return startSite(t, cluster.Kafka(version), 1, nil)
}

// startEmpty starts a cluster without a cleaner, so that it keeps the bytes that were restored.
func startEmpty(t *testing.T, brokers int) *site {
	return startSite(t, cluster.Barnabas, brokers, map[string]string{"password.encoder.secret": "secret", "log.cleaner.enable": "false"})
}

// crash kills a broker, and removes its znodes instead of waiting for its session to expire.
func (s *site) crash(b *cluster.Broker) {
	b.Kill(s.t)
	zk := cluster.ConnectZooKeeper(s.t, s.ZooKeeper)
	for _, path := range []string{zkstate.BrokerIDPath(int32(b.ID)), zkstate.ControllerPath} {
		if _, err := zk.One(lane.Patience(s.t), zkstate.Delete(path, zkstate.AnyVersion)); !errors.Is(err, zkstate.ErrNoNode) {
			require.NoError(s.t, err)
		}
	}
}

func (s *site) restart(b *cluster.Broker) {
	b.Start(s.t)
	b.WaitReady(s.t)
}

func (s *site) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.Seeds()...), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.AlwaysRetryEOF(), kgo.RequestTimeoutOverhead(time.Minute), kgo.DisableClientMetrics(), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *site) createTopic(name string, partitions int, configs ...string) {
	cluster.CreateTopic(s.t, s, name, partitions, 1, configs...)
	s.WaitWhole(s.t, name, partitions, 1)
}

// consume returns the committed records of a topic's only partition, up to the present end.
func (s *site) consume(topic string, options ...kgo.Opt) (records []*kgo.Record) {
	end := s.snapshot().logs[place{topic, 0}].end
	client := s.connect(append(options, kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer client.Close()
	for ctx, next := lane.Patience(s.t), int64(0); next < end; {
		fetches := client.PollFetches(ctx)
		require.NoError(s.t, fetches.Err(), "%s at offset %d of %d", topic, next, end)
		for r := range fetches.RecordsAll() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

func values(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, string(r.Value))
	}
	return all
}
