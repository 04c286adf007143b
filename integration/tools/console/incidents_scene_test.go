package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const smallDiskBytes = 64 << 20

// incidentCluster is a cluster with ordinary traffic: the client checkout produces, and the group
// shipping consumes.
type incidentCluster struct {
	*testing.T
	cluster *cluster.Cluster
	admin   *kadm.Client
	sasl    string // address of broker 1's SASL listener

	smallDisk, failingDir string // log directories of brokers 1 and 2, respectively

	ctx          context.Context // context of the clients that cause incidents
	endIncidents func()
	running      sync.WaitGroup
}

func newIncidentCluster(t *testing.T, smallDisk string) *incidentCluster {
	const users = `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`
	s := &incidentCluster{T: t, smallDisk: smallDisk, failingDir: filepath.Join(t.TempDir(), "failing")}
	s.ctx, s.endIncidents = context.WithCancel(t.Context())
	s.cluster = cluster.StartEach(t, zktest.Embedded(t).Addr(), 3, map[string]string{
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS", sessionTimeout: "600000",
		"sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": users,
	}, func(id int) map[string]string {
		sasl, dirs := fmt.Sprint("127.0.0.1:", lane.Port(t)), filepath.Join(t.TempDir(), "logs")
		switch {
		case id == 1 && smallDisk != "":
			dirs = filepath.Join(smallDisk, "small")
		case id == 2:
			dirs += "," + s.failingDir
		}
		if id == 1 {
			s.sasl = sasl
		}
		return map[string]string{"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + sasl, "log.dirs": dirs, "broker.rack": string(rune('a' + id - 1))}
	})
	t.Cleanup(s.running.Wait)

	checkout := s.client("checkout")
	s.admin = kadm.NewClient(checkout)
	s.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	s.seedTopic(checkout, "clicks", []int32{3})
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
	return s
}

// seedTopic creates a topic with the given replicas for each partition, and writes a first record.
func (s *incidentCluster) seedTopic(client *kgo.Client, name string, assignment ...[]int32) {
	cluster.CreateTopicOn(s, client, name, assignment)
	s.cluster.WaitWhole(s, name, len(assignment), len(assignment[0]))
	require.NoError(s, client.ProduceSync(s.ctx, &kgo.Record{Topic: name, Value: []byte("{}")}).FirstErr())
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

func (s *incidentCluster) consume(ctx context.Context, id, group, topic string) {
	member := s.client(id, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.AutoCommitInterval(2*time.Second), kgo.GreedyAutoCommit())
	s.repeat(ctx, pollInterval, func() { member.PollFetches(ctx) })
}

// requestMetadata repeatedly sends a few Metadata requests for a topic. The incident consists of
// the errors that they cause.
func (s *incidentCluster) requestMetadata(client *kgo.Client, topic string, requests int, pause time.Duration) {
	s.repeat(s.ctx, pause, func() {
		for range requests {
			_, _ = client.SeedBrokers()[0].Request(s.ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
		}
	})
}

func (s *incidentCluster) alice(id, password string) *kgo.Client {
	return s.client(id, kgo.SeedBrokers(s.sasl), kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()))
}

func (s *incidentCluster) loopOnMetadata() {
	s.requestMetadata(s.client("inventory-sync"), "inventroy", 20, 400*time.Millisecond)
}

func (s *incidentCluster) failLogins() {
	s.requestMetadata(s.alice("nightly-export", "expired"), "orders", 1, 500*time.Millisecond)
}

func (s *incidentCluster) readWithoutACL() {
	s.requestMetadata(s.alice("hr-report", "secret"), "payments", 1, 500*time.Millisecond)
}

func (s *incidentCluster) exceedQuota() {
	altered, err := s.admin.AlterClientQuotas(s.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("backfill")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 10_000}},
	}})
	require.NoError(s, err)
	require.NoError(s, altered[0].Err)
	producer := s.client("backfill", kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.repeat(s.ctx, 500*time.Millisecond, func() { producer.TryProduce(s.ctx, &kgo.Record{Topic: "clicks", Value: make([]byte, 30_000)}, nil) })
}

// stopConsuming starts a member that keeps sending heartbeats but always commits the same offset.
func (s *incidentCluster) stopConsuming() {
	member := s.client("invoicing-1", kgo.ConsumerGroup("invoicing"), kgo.ConsumeTopics("invoices"), kgo.DisableAutoCommit())
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	first := member.PollRecords(ctx, 1)
	require.NoError(s, first.Err())
	s.repeat(s.ctx, 2*time.Second, func() { _ = member.CommitRecords(s.ctx, first.Records()...) })
}

// restartMember starts one steady member, and one that is replaced every 6 s.
func (s *incidentCluster) restartMember() {
	s.consume(s.ctx, "indexer-1", "search", "orders")
	options := s.options("indexer-2", kgo.ConsumerGroup("search"), kgo.ConsumeTopics("orders"))
	s.repeat(s.ctx, 0, func() {
		if member, err := kgo.NewClient(options...); err == nil {
			running, cancel := context.WithTimeout(s.ctx, 6*time.Second)
			defer cancel()
			<-running.Done()
			member.Close()
		}
	})
}

func (s *incidentCluster) leaveTransactionOpen() {
	producer := s.client("ledger-writer", kgo.TransactionalID("ledger-7"), kgo.TransactionTimeout(15*time.Minute))
	require.NoError(s, producer.BeginTransaction())
	require.NoError(s, producer.ProduceSync(s.ctx, &kgo.Record{Topic: "payments", Value: []byte("{}")}).FirstErr())
	s.consume(s.ctx, "settlement-1", "settlement", "payments")
}

func (s *incidentCluster) fillDisk() {
	require.NoError(s, os.WriteFile(filepath.Join(s.smallDisk, "filler"), make([]byte, smallDiskBytes/100*86), 0o600))
}

func (s *incidentCluster) failLogDirectory() {
	require.NoError(s, os.Rename(s.failingDir, s.failingDir+".gone"))
	_ = os.WriteFile(s.failingDir, nil, 0o600) // so that the broker cannot create it again
}

func (s *incidentCluster) freezeBroker() { s.cluster.Brokers[2].Pause(s) }

func (s *incidentCluster) killBroker() { s.cluster.Brokers[2].Kill(s) }
