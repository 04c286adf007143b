package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

var codecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

func TestDataStoredByAReleaseIsReadIntact(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *release, current tree) {
		ensembles := []int{1, 3}
		if !old.isNewest() {
			ensembles = lane.Sample(t, ensembles, 1)
		}
		for _, servers := range ensembles {
			for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
				t.Run(fmt.Sprintf("%s with ZooKeeper of %d", signal, servers), func(t *testing.T) {
					t.Parallel()
					s := startStore(t, old.tree, servers)
					s.fill(t)
					s.verify(t)
					s.openTransaction(t)

					s.restartAs(t, current, signal)
					s.verify(t)
					s.commitTransaction(t)

					if old.isNewest() {
						s.openTransaction(t)
						s.restartAs(t, old.tree, signal)
						s.verify(t)
						s.commitTransaction(t)
					}
				})
			}
		}
	})
}

// storedDataCluster is one broker and its ZooKeeper. Together they hold an example of every kind of
// stored data.
type storedDataCluster struct {
	zk       ensemble
	broker   *cluster.Broker
	saslAddr string

	load      *history.Load
	topicID   kadm.TopicID
	producer  *kgo.Client // transactional; it outlives the restarts
	committed []string    // values of the topic "transactions" that read_committed consumers get
	pending   string      // value in the open transaction
}

func startStore(t *testing.T, version tree, servers int) *storedDataCluster {
	s := &storedDataCluster{zk: startZooKeeper(t, version, servers), saslAddr: cluster.FreeAddr(t)}
	s.broker = cluster.StartProgram(t, version.brokerCommand, s.zk.connectString(), 1, map[string]string{
		"listeners":               "PLAINTEXT://${addr},SASL_PLAINTEXT://" + s.saslAddr,
		"sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
		"authorizer.class.name":   "kafka.security.authorizer.AclAuthorizer",
		"super.users":             "User:ANONYMOUS",

		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": scramLogin,
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": scramLogin,

		"offsets.topic.num.partitions":             "2",
		"transaction.state.log.num.partitions":     "2",
		"transaction.state.log.replication.factor": "1",
		"transaction.state.log.min.isr":            "1",

		// The session outlasts the test's wait for a start. A killed broker can therefore register
		// again only by ending the old session, which its .zookeeper-session file names.
		"zookeeper.session.timeout.ms": "600000",
		"barnabas.last.will.enable":    "false",
	}, func(int) map[string]string { return nil }).Brokers[0]
	return s
}

const scramLogin = "org.apache.kafka.common.security.scram.ScramLoginModule required;"

func newClient(t *testing.T, seeds []string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(pace), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(),
		kgo.RequestRetries(1 << 20), kgo.RetryTimeout(patience), kgo.RetryBackoffFn(func(int) time.Duration { return pace }),
	}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func (s *storedDataCluster) seeds() []string { return []string{s.broker.Addr} }

func (s *storedDataCluster) fill(t *testing.T) {
	client := newClient(t, s.seeds())
	ctx, adm := lane.Patience(t), kadm.NewClient(client)
	topic, err := adm.CreateTopic(ctx, 2, 1, map[string]*string{"segment.bytes": new("20000")}, "records")
	require.NoError(t, err)
	s.topicID = topic.ID
	for _, name := range []string{"transactions", "trimmed"} {
		cluster.CreateTopic(t, client, name, 1, 1)
	}
	s.load = history.Start(t, history.Config{Seeds: s.seeds(), Topic: "records", Producers: len(codecs), PerSecond: 500, MaxValue: 400, Codecs: codecs})
	s.load.Progress(t, 2000, "before the upgrade")
	require.Empty(t, s.load.Finish(t, history.Promise{Idempotent: true}))

	plain := newClient(t, s.seeds(), kgo.DefaultProduceTopic("trimmed"))
	cluster.Produce(t, plain, kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c"))
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "trimmed", At: 2, LeaderEpoch: -1, Metadata: "note"})
	deleted, err := adm.DeleteRecords(ctx, offsets)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	// A log start offset is stored in the background, after the response.
	cluster.Eventually(t, patience, func() bool {
		checkpoint, _ := os.ReadFile(filepath.Join(s.broker.Dir, "log-start-offset-checkpoint"))
		return strings.Contains(string(checkpoint), "\ntrimmed 0 2\n")
	})
	require.NoError(t, adm.CommitAllOffsets(ctx, "billing", offsets))

	// Set the configs that store.verify checks after each restart.
	set := func(name, value string) []kadm.AlterConfig { return []kadm.AlterConfig{{Name: name, Value: &value}} }
	_, err = adm.AlterBrokerConfigs(ctx, set("log.retention.ms", "987654321"))
	require.NoError(t, err)
	_, err = adm.AlterBrokerConfigs(ctx, set("message.max.bytes", "2000000"), 1)
	require.NoError(t, err)
	_, err = adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e7}},
	}})
	require.NoError(t, err)
	_, err = adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "alice-secret"},
		{User: "bob", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "bob-secret"},
	})
	require.NoError(t, err)
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:*").Topics("tr").ResourcePatternType(kadm.ACLPatternPrefixed),
		kadm.NewACLs().Deny("User:bob").Topics("trimmed").ResourcePatternType(kadm.ACLPatternLiteral),
	} {
		_, err = adm.CreateACLs(ctx, acl.Operations(kadm.OpDescribe))
		require.NoError(t, err)
	}

	s.producer = newClient(t, s.seeds(), kgo.TransactionalID("payments"), kgo.TransactionTimeout(15*time.Minute), kgo.DefaultProduceTopic("transactions"))
	s.openTransaction(t)
	s.commitTransaction(t)
	require.NoError(t, s.producer.BeginTransaction())
	cluster.Produce(t, s.producer, kgo.StringRecord("aborted"))
	require.NoError(t, s.producer.EndTransaction(ctx, kgo.TryAbort))
	s.pending = ""
}

func (s *storedDataCluster) openTransaction(t *testing.T) {
	s.pending = fmt.Sprint("transaction ", len(s.committed))
	require.NoError(t, s.producer.BeginTransaction())
	cluster.Produce(t, s.producer, kgo.StringRecord(s.pending))
}

// commitTransaction first adds a record, whose sequence number must follow the stored producer
// state.
func (s *storedDataCluster) commitTransaction(t *testing.T) {
	ctx := lane.Patience(t)
	cluster.Produce(t, s.producer, kgo.StringRecord(s.pending+", continued"))
	require.NoError(t, s.producer.EndTransaction(ctx, kgo.TryCommit))
	s.committed, s.pending = append(s.committed, s.pending, s.pending+", continued"), ""
	s.verifyTransactions(t)
}

// restartAs stops every process, and starts another version on the same directories.
func (s *storedDataCluster) restartAs(t *testing.T, version tree, signal syscall.Signal) {
	if signal == syscall.SIGKILL {
		s.broker.Kill(t)
		require.FileExists(t, filepath.Join(s.broker.Dir, ".zookeeper-session"))
	} else {
		s.broker.Stop(t)
		require.Zero(t, s.broker.ExitCode(t, patience))
	}
	segments, err := filepath.Glob(filepath.Join(s.broker.Dir, "records-*", "*.log"))
	require.NoError(t, err)
	require.Greater(t, len(segments), 2, "some segments have rolled")
	for _, server := range s.zk {
		server.stop(t, signal)
	}
	for _, server := range s.zk {
		server.start(t, version)
	}
	s.zk.waitServing(t)
	if signal == syscall.SIGKILL {
		require.NotZero(t, cluster.OpenRegistry(t, s.zk.connectString()).Epoch(t, s.broker), "ZooKeeper has kept the killed broker's session")
	}
	s.broker.Become(version.brokerCommand)
	s.broker.Start(t)
	s.broker.WaitReady(t)
}

func (s *storedDataCluster) verify(t *testing.T) {
	assert.Empty(t, s.load.Check(t, history.Promise{Idempotent: true}))
	s.verifyTransactions(t)

	ctx, adm := lane.Patience(t), kadm.NewClient(newClient(t, s.seeds()))
	assert.EqualValues(t, 2, history.Offsets(t, adm.ListStartOffsets, "trimmed")["trimmed"][0].Offset, "log start offset")
	topics, err := adm.ListTopics(ctx, "records")
	require.NoError(t, err)
	assert.Equal(t, s.topicID, topics["records"].ID)

	// Coordinators load their partitions, and configs and ACLs take effect, in the background.
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		offsets, err := adm.FetchOffsets(ctx, "billing")
		require.NoError(t, err)
		assert.EqualValues(t, 2, offsets["trimmed"][0].At, "committed offset")
		assert.Equal(t, "note", offsets["trimmed"][0].Metadata)

		configs, err := adm.DescribeTopicConfigs(ctx, "records")
		require.NoError(t, err)
		require.Len(t, configs, 1)
		inForce := map[string]string{}
		for _, c := range configs[0].Configs {
			inForce[c.Key] = c.MaybeValue() + " " + c.Source.String()
		}
		assert.Equal(t, "20000 DYNAMIC_TOPIC_CONFIG", inForce["segment.bytes"])
		assert.Equal(t, "2000000 DYNAMIC_BROKER_CONFIG", inForce["max.message.bytes"])
		assert.Equal(t, "987654321 DYNAMIC_DEFAULT_BROKER_CONFIG", inForce["retention.ms"])

		quotas, err := adm.DescribeClientQuotas(ctx, false, nil)
		require.NoError(t, err)
		require.Len(t, quotas, 1)
		assert.Equal(t, kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 1e7}}, quotas[0].Values)
	})
	s.verifyAccess(t)
}

func (s *storedDataCluster) verifyTransactions(t *testing.T) {
	adm := kadm.NewClient(newClient(t, s.seeds()))
	open := int64(0)
	if s.pending != "" {
		open = 1
	}
	cluster.Eventually(t, patience, func(c *assert.CollectT) {
		described, err := adm.DescribeTransactions(t.Context(), "payments")
		require.NoError(c, err)
		state := described["payments"].State
		if open == 1 {
			assert.Equal(c, "Ongoing", state)
		} else {
			assert.True(c, strings.HasPrefix(state, "Complete"), "state %s", state)
		}
	})
	end := history.Offsets(t, adm.ListEndOffsets, "transactions")["transactions"][0].Offset
	stable := history.Offsets(t, adm.ListCommittedOffsets, "transactions")["transactions"][0].Offset
	assert.Equal(t, end-open, stable, "last stable offset")
	var values []string
	history.ReadCommitted(t, s.seeds(), "transactions", func(r *kgo.Record) { values = append(values, string(r.Value)) })
	assert.Equal(t, s.committed, values)
}

// verifyAccess logs in as each SCRAM user, and checks that the ACLs allow and deny.
func (s *storedDataCluster) verifyAccess(t *testing.T) {
	seeds := []string{s.saslAddr}
	alice := newClient(t, seeds, kgo.SASL(scram.Auth{User: "alice", Pass: "alice-secret"}.AsSha256Mechanism()))
	bob := newClient(t, seeds, kgo.SASL(scram.Auth{User: "bob", Pass: "bob-secret"}.AsSha512Mechanism()))
	describe := func(client *kgo.Client, topic string) error {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		resp, err := req.RequestWith(t.Context(), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		assert.NoError(t, describe(alice, "trimmed"))
		assert.NoError(t, describe(bob, "transactions"))
		assert.ErrorIs(t, describe(bob, "trimmed"), kerr.TopicAuthorizationFailed)
		assert.ErrorIs(t, describe(alice, "records"), kerr.TopicAuthorizationFailed)
	})
}
