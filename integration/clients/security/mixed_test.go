package security

import (
	"fmt"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// mixedCluster is a cluster of three brokers: Apache Kafka (the controller), Barnabas and Apache
// Kafka. It has one topic, replicated on all three.
type mixedCluster struct {
	*cluster.Cluster
	client *kgo.Client
	sent   int
}

const mixedPartitions = 6

// startMixed starts a cluster whose inter-broker listener is BROKERS. Clients use a plaintext
// listener.
func startMixed(t *testing.T, zk string, settings map[string]string) *mixedCluster {
	lane.KafkaJars(t, "3.9.1")
	m := &mixedCluster{Cluster: cluster.Prepare(t, zk, 3, mergeConfigs(settings, map[string]string{"inter.broker.listener.name": "BROKERS", "min.insync.replicas": "2", "replica.lag.time.max.ms": "30000"}), func(int) map[string]string {
		return map[string]string{"listeners": "PLAINTEXT://${addr},BROKERS://" + net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))}
	})}
	kafka := cluster.Kafka("3.9.1")
	for i, program := range []cluster.Program{kafka, cluster.Barnabas, kafka} {
		m.Brokers[i].Become(program)
		m.Brokers[i].Launch(t)
		if i == 0 {
			m.Brokers[i].WaitReady(t) // the first broker to start becomes the controller
		}
	}
	for _, b := range m.Brokers {
		b.WaitReady(t)
	}
	var err error
	m.client, err = kgo.NewClient(kgo.SeedBrokers(m.Seeds()...), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(20*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AlwaysRetryEOF(), kgo.RecordDeliveryTimeout(programTimeout),
		kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	t.Cleanup(m.client.Close)
	admin := kadm.NewClient(m.client)
	admin.SetTimeoutMillis(int32(programTimeout.Milliseconds()))
	_, err = admin.CreateTopic(lane.Patience(t), mixedPartitions, 3, nil, "t")
	require.NoError(t, err)
	return m
}

// write produces to every partition, once all brokers are in its ISR.
func (m *mixedCluster) write(t *testing.T) {
	m.WaitWhole(t, "t", mixedPartitions, 3)
	var batch []*kgo.Record
	for p := range int32(mixedPartitions) {
		batch = append(batch, &kgo.Record{Topic: "t", Partition: p, Value: fmt.Append(nil, m.sent)})
		m.sent++
	}
	cluster.Produce(t, m.client, batch...)
}

// restartAs starts a stopped broker as the given program, and then produces to every partition.
func (m *mixedCluster) restartAs(t *testing.T, b *cluster.Broker, to cluster.Program) {
	b.Become(to)
	b.Start(t)
	b.WaitReady(t)
	m.write(t)
}

// verify reads what was written, and looks for secrets in the logs of the brokers.
func (m *mixedCluster) verify(t *testing.T, secrets ...string) {
	seen := 0
	for ctx := lane.Patience(t); seen < m.sent; {
		fetches := m.client.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		seen += fetches.NumRecords()
	}
	require.Equal(t, m.sent, seen)
	for _, b := range m.Brokers {
		log := b.LogTail(1 << 20)
		for _, secret := range secrets {
			require.NotContains(t, log, secret)
		}
	}
}

// Kafka and Barnabas brokers connect to each other only by SASL_SSL with SCRAM, and each broker is
// replaced by the other kind. Both kinds act as leader, follower and controller over those
// connections.
func TestRollingReplacementOverSASLSSL(t *testing.T) {
	zk := zktest.Embedded(t).Addr()
	addCredential(t, zk, "broker", "broker-secret")
	m := startMixed(t, zk, mergeConfigs(keyAndTrustStoreConfigs(t, "broker", "PKCS12"), map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:SASL_SSL",
		"sasl.enabled.mechanisms":        "SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
		"listener.name.brokers.scram-sha-512.sasl.jaas.config": jaas(scramModule, `username="broker"`, `password="broker-secret"`),
		"listener.name.brokers.ssl.client.auth":                "required",
		"listener.name.brokers.connections.max.reauth.ms":      "4000",
		"controlled.shutdown.retry.backoff.ms":                 "500",
	}))
	m.write(t)
	// Replace each broker in turn, including the controller.
	for i, to := range []cluster.Program{cluster.Barnabas, cluster.Kafka("3.9.1"), cluster.Barnabas} {
		m.Brokers[i].Stop(t)
		m.restartAs(t, m.Brokers[i], to)
	}
	m.verify(t, "broker-secret")
}
