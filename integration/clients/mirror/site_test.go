package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

const patience = 4 * time.Minute

// site is one of the two clusters.
type site struct {
	*cluster.Cluster
	t *testing.T
	// secure is the address of its SASL listener, if it has one. security has the client properties for that,
	// without the login.
	secure, security string
}

const (
	plainLogin = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	plainUsers = `user_mirror="secret" user_shop="secret" user_guest="secret";`
)

func startSite(t *testing.T, program cluster.Program, brokers int, own map[string]string) site {
	return site{t: t, Cluster: cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), brokers, map[string]string{
		"zookeeper.session.timeout.ms": "40000", "zookeeper.connection.timeout.ms": "120000", "auto.create.topics.enable": "false",
		"offsets.topic.num.partitions": "1", "offsets.commit.timeout.ms": "60000", "group.initial.rebalance.delay.ms": "0",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.replication.factor": fmt.Sprint(brokers),
		"log.cleaner.backoff.ms": "500", "log.cleaner.dedupe.buffer.size": "2000000", "replica.fetch.backoff.ms": "100",
		"auto.leader.rebalance.enable": "false", "barnabas.broker.failure.timeout.ms": "0",
	}, func(int) map[string]string { return own })}
}

// startSource starts one broker with a SASL_SSL listener for the mirror, whose account has the rights
// that the manual names. It also returns the mirror's file.
func startSource(t *testing.T, version string) (site, string) {
	ca, secure := pki.Root(t, "ca"), cluster.FreeAddr(t)
	program, configs := cluster.Kafka(version), map[string]string{
		"listeners": "PLAINTEXT://${addr},SASL_SSL://" + secure, "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_ssl.plain.sasl.jaas.config": plainLogin + plainUsers,
		"ssl.keystore.type":                             "PKCS12", "ssl.keystore.password": pki.Password,
		"ssl.keystore.location": ca.Issue(t, "source", pki.Loopback).Bundle(t),
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	}
	switch version {
	case "barnabas":
		program, configs["group.coordinator.rebalance.protocols"] = cluster.Barnabas, "classic,consumer,share"
	case "4.4.0":
		controller := cluster.FreeAddr(t)
		program = kraft("broker-" + version)
		maps.Copy(configs, map[string]string{
			"process.roles": "broker,controller", "node.id": "1", "listeners": configs["listeners"] + ",CONTROLLER://" + controller,
			"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "1@" + controller, "initial.broker.registration.timeout.ms": "240000",
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
			"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",

			"share.coordinator.state.topic.num.partitions": "1", "share.coordinator.state.topic.replication.factor": "1", "share.coordinator.state.topic.min.isr": "1",
		})
	}
	s, trustStore := startSite(t, program, 1, configs), pki.TrustStore(t, ca)
	s.secure = secure
	s.security = fmt.Sprintf("security.protocol=SASL_SSL\nssl.truststore.type=PKCS12\nssl.truststore.location=%s\nssl.truststore.password=%s\n", trustStore, pki.Password)
	for _, rights := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs),
		kadm.NewACLs().Groups("*").Operations(kadm.OpDescribe),
	} {
		created, err := s.admin().CreateACLs(lane.Patience(t), rights.ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:mirror"))
		require.NoError(t, err)
		require.NoError(t, created[0].Err)
	}
	return s, pki.Write(t, "east.yaml", fmt.Appendf(nil, `name: east
source:
  bootstrap-server: %s
  properties:
    security.protocol: SASL_SSL
    sasl.mechanism: PLAIN
    sasl.jaas.config: %susername="mirror" password="secret";
    ssl.truststore.type: PKCS12
    ssl.truststore.location: %s
    ssl.truststore.password: %s
topics: ['.*']
allow-wider-access: true # the destination has no authorizer
replication-factor: 2
`, secure, plainLogin, trustStore, pki.Password))
}

// kraft is a Kafka whose directory is formatted before its first start.
func kraft(jars string) cluster.Program {
	var format sync.Once
	return func(tb testing.TB, properties string) *exec.Cmd {
		t := tb.(*testing.T)
		format.Do(func() {
			run(t, jvm(t, jars, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAZw", "-c", properties)...)
		})
		return cluster.Kafka(jars)(t, properties)
	}
}

// crash kills a broker, and removes its ephemeral znodes instead of waiting for its session to expire.
func (s site) crash(b *cluster.Broker) {
	b.Kill(s.t)
	zk := cluster.ConnectZooKeeper(s.t, s.ZooKeeper)
	for _, path := range []string{zkstate.BrokerIDPath(int32(b.ID)), zkstate.ControllerPath} {
		if _, err := zk.One(lane.Patience(s.t), zkstate.Delete(path, zkstate.AnyVersion)); !errors.Is(err, zkstate.ErrNoNode) {
			require.NoError(s.t, err)
		}
	}
}

func (s site) restart(b *cluster.Broker) {
	b.Start(s.t)
	b.WaitReady(s.t)
}

// barnabas returns the command line of a command for this cluster.
func (s site) barnabas(args ...string) []string {
	return append(append([]string{cluster.Binary(s.t)}, args...), "--bootstrap-server", s.Bootstrap())
}

// connect returns a client that the caller closes.
func (s site) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.Seeds()...), kgo.MetadataMinAge(200*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.AlwaysRetryEOF(), kgo.RequestTimeoutOverhead(time.Minute), kgo.DisableClientMetrics(), kgo.FetchMaxWait(200*time.Millisecond))...)
	if err != nil {
		panic(err) // only for invalid options
	}
	return client
}

func (s site) admin() *kadm.Client {
	admin := kadm.NewClient(s.connect())
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	s.t.Cleanup(admin.Close)
	return admin
}

func (s site) produce(records ...*kgo.Record) {
	client := s.connect()
	defer client.Close()
	cluster.Produce(s.t, client, records...)
}

// ends returns the high watermarks of a topic's partitions.
func (s site) ends(topic string) map[int32]int64 {
	ends := map[int32]int64{}
	cluster.Eventually(s.t, patience, func() error {
		admin := kadm.NewClient(s.connect())
		defer admin.Close()
		listed, err := admin.ListEndOffsets(lane.Patience(s.t), topic)
		listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
		if err = errors.Join(err, listed.Error()); err != nil {
			clear(ends)
		}
		return err
	}, topic)
	return ends
}

// read returns a topic's records up to the present ends, with transaction markers.
func (s site) read(topic string, options ...kgo.Opt) map[int32][]*kgo.Record {
	ends, records := s.ends(topic), map[int32][]*kgo.Record{}
	maps.DeleteFunc(ends, func(_ int32, end int64) bool { return end == 0 })
	client := s.connect(append(options, kgo.ConsumeTopics(topic), kgo.KeepControlRecords())...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for len(ends) > 0 {
		fetches := client.PollFetches(ctx)
		require.NoError(s.t, fetches.Err(), "%s up to %v", topic, ends)
		for r := range fetches.RecordsAll() {
			records[r.Partition] = append(records[r.Partition], r)
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
	}
	return records
}

var committed = kgo.FetchIsolationLevel(kgo.ReadCommitted())

// values returns the values of partition 0.
func (s site) values(topic string, options ...kgo.Opt) (values []string) {
	for _, r := range s.read(topic, options...)[0] {
		if !r.Attrs.IsControl() {
			values = append(values, string(r.Value))
		}
	}
	return values
}

// latest returns the last committed value of each key of partition 0.
func (s site) latest(topic string) map[string]string {
	latest := map[string]string{}
	for _, r := range s.read(topic, committed)[0] {
		if !r.Attrs.IsControl() {
			latest[string(r.Key)] = string(r.Value)
		}
	}
	return latest
}
