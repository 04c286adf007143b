package security

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/kdc"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/auth"
	"barnabas/internal/security/kerberos"
	"barnabas/zkstate/zktest"
)

const (
	brokerPrincipal = "kafka/localhost@" + kdc.Realm
	alicePrincipal  = "alice@" + kdc.Realm
)

// kerberosClientConfigs returns the configs of a Kerberos client with the given JAAS entry.
func kerberosClientConfigs(login string) map[string]string {
	return map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": "kafka", "sasl.jaas.config": login}
}

// startRealm starts a Kerberos realm that both Java programs and Barnabas are configured to find.
func startRealm(t *testing.T) *kdc.KDC {
	realm := kdc.Start(t)
	t.Setenv("KAFKA_OPTS", "-Djava.security.krb5.conf="+realm.Config)
	t.Setenv("JDK_JAVA_OPTIONS", "-Djava.security.krb5.conf="+realm.Config)
	return realm
}

// kerberosBroker starts a broker with Kerberos authentication. Principals map to upper-case names,
// and ALICE may do everything.
func kerberosBroker(t *testing.T, keyTable string) (b *cluster.Cluster, addr string) {
	// Use the name localhost, because C libraries take an IP address for the host name of the
	// service principal.
	addr = net.JoinHostPort("localhost", strconv.Itoa(cluster.Port(t)))
	return cluster.StartProgram(t, cluster.Barnabas, zktest.Embedded(t).Addr(), 1, map[string]string{
		"listeners": "PLAINTEXT://${addr},CLIENTS://" + addr, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"listener.name.clients.gssapi.sasl.jaas.config":   kdc.Login(keyTable, brokerPrincipal),
		"listener.name.clients.connections.max.reauth.ms": "2000",
		"sasl.kerberos.service.name":                      "kafka",
		"sasl.kerberos.principal.to.local.rules":          "RULE:[1:$1@$0](.*@" + kdc.Realm + ")s/@.*//U,DEFAULT",
		"authorizer.class.name":                           "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ALICE;User:ANONYMOUS",
		"auto.create.topics.enable": "true", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
	}, func(int) map[string]string { return nil }), addr
}

func TestClientsAuthenticateWithKerberos(t *testing.T) {
	lane.KafkaJars(t, "3.9.1")
	realm := startRealm(t)
	keys := realm.Add(t, brokerPrincipal, alicePrincipal, "bob")
	short := realm.Cache(t, keys, alicePrincipal, "1s")
	b, addr := kerberosBroker(t, keys)
	bin, alice := cluster.Binary(t), writeProperties(t, kerberosClientConfigs(kdc.Login(keys, alicePrincipal)))

	t.Run("consoles of Apache Kafka", func(t *testing.T) {
		java(t, "3.9.1", "hello\n", "kafka.tools.ConsoleProducer", "--bootstrap-server", addr, "--topic", "t", "--producer.config", alice)
		out := java(t, "2.8.2", "", "kafka.tools.ConsoleConsumer", "--bootstrap-server", addr, "--topic", "t", "--consumer.config", alice, "--from-beginning", "--max-messages", "1", "--timeout-ms", "120000")
		assert.Contains(t, out, "hello")
	})
	t.Run("our own tools", func(t *testing.T) {
		cached := writeProperties(t, kerberosClientConfigs(kdc.LoginByCache(realm.Cache(t, keys, alicePrincipal, "1h"))))
		run(t, "hello\n", bin, "kafka-console-producer", "--bootstrap-server", addr, "--topic", "own", "--producer.config", alice)
		out := run(t, "", bin, "kafka-console-consumer", "--bootstrap-server", addr, "--topic", "own", "--consumer.config", cached, "--from-beginning", "--max-messages", "1", "--timeout-ms", "120000")
		assert.Contains(t, out, "hello")
		assert.Contains(t, run(t, "", bin, "topic", "list", "--bootstrap-server", addr, "--command-config", cached), "own")
	})
	t.Run("authenticating again", func(t *testing.T) {
		// AlwaysRetryEOF: if the machine stalls, a session may expire before its first request.
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.SASL(auth.ClientGSSAPI(kerberos.NewTickets(kerberos.Account{
			ConfigFile: realm.Config, Principal: alicePrincipal, KeyTable: keys, Now: time.Now,
		}), "kafka")), kgo.DefaultProduceTopic("again"), kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(programTimeout), kgo.AlwaysRetryEOF())
		require.NoError(t, err)
		defer client.Close()
		for until := time.Now().Add(3 * time.Second); time.Now().Before(until); {
			cluster.Produce(t, client, kgo.StringRecord("x"))
			time.Sleep(50 * time.Millisecond) // the client is idle most of the time
		}
	})
	t.Run("kcat", func(t *testing.T) {
		lane.Program(t, "kcat")
		plugins, _ := filepath.Glob("/usr/lib/*/sasl2/libgssapiv2.so")
		lane.Need(t, len(plugins) > 0, "Cyrus SASL's module for GSSAPI")
		t.Setenv("KRB5_CONFIG", realm.Config)
		t.Setenv("KRB5CCNAME", filepath.Join(t.TempDir(), "tickets"))
		args := []string{"-b", addr, "-t", "kcat", "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=GSSAPI", "-X", "sasl.kerberos.keytab=" + keys, "-X", "sasl.kerberos.principal=" + alicePrincipal, "-X", "allow.auto.create.topics=true"}
		run(t, "hello\n", "kcat", append([]string{"-P"}, args...)...)
		assert.Contains(t, run(t, "", "kcat", append([]string{"-C", "-e", "-q"}, args...)...), "hello\n")
	})
	// Unlike the other clients, sarama does not ask the broker to authenticate itself.
	t.Run("sarama", func(t *testing.T) {
		for _, version := range []int16{sarama.SASLHandshakeV0, sarama.SASLHandshakeV1} {
			cfg := sarama.NewConfig()
			cfg.Producer.Return.Successes, cfg.ApiVersionsRequest, cfg.Metadata.Retry.Max = true, version > 0, metadataRetries
			cfg.Net.SASL.Enable, cfg.Net.SASL.Mechanism, cfg.Net.SASL.Version = true, sarama.SASLTypeGSSAPI, version
			cfg.Net.SASL.GSSAPI = sarama.GSSAPIConfig{AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: keys, KerberosConfigPath: realm.Config, ServiceName: "kafka", Username: "alice", Realm: kdc.Realm}
			producer, err := sarama.NewSyncProducer([]string{addr}, cfg)
			require.NoError(t, err)
			_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "sarama", Value: sarama.StringEncoder("hello")})
			assert.NoError(t, err)
			assert.NoError(t, producer.Close())
		}
	})
	t.Run("an authenticated user without ACLs is denied", func(t *testing.T) {
		out, _ := tryToRun(t, "x\n", bin, "kafka-console-producer", "--bootstrap-server", addr, "--topic", "t", "--producer.config", writeProperties(t, kerberosClientConfigs(kdc.Login(keys, "bob"))))
		assert.Contains(t, out, "TopicAuthorizationException: Not authorized to access topics: [t]")
	})

	// Check the error message for each kind of failed authentication.
	stale := realm.Add(t, "carol")
	realm.Add(t, "carol") // replaces carol's keys, so that the earlier keytab is stale
	for name, c := range map[string]struct {
		settings    map[string]string
		description string
	}{
		"keys of before":       {kerberosClientConfigs(kdc.Login(stale, "carol")), "KDC_ERR_PREAUTH_FAILED"},
		"an unknown principal": {kerberosClientConfigs(kdc.Login(keys, "eve")), "has no key for eve@" + kdc.Realm},
		"no such service":      {mergeConfigs(kerberosClientConfigs(kdc.Login(keys, alicePrincipal)), map[string]string{"sasl.kerberos.service.name": "http"}), "KDC_ERR_S_PRINCIPAL_UNKNOWN"},
		"no service":           {mergeConfigs(kerberosClientConfigs(kdc.Login(keys, alicePrincipal)), map[string]string{"sasl.kerberos.service.name": ""}), "sasl.kerberos.service.name"},
	} {
		out, err := tryToRun(t, "", bin, "kafka-topics", "--bootstrap-server", addr, "--list", "--command-config", writeProperties(t, c.settings))
		assert.Error(t, err, name)
		assert.Contains(t, out, c.description, name)
	}

	old := writeProperties(t, kerberosClientConfigs(kdc.LoginByCache(short)))
	assert.Eventually(t, func() bool { // the short-lived ticket may take a second to expire
		out, err := tryToRun(t, "", bin, "kafka-topics", "--bootstrap-server", addr, "--list", "--command-config", old)
		return err != nil && strings.Contains(out, "expired at")
	}, time.Minute, 100*time.Millisecond)

	// The broker's keys change but its keytab does not, so it cannot decrypt any ticket.
	realm.Add(t, brokerPrincipal)
	out, err := tryToRun(t, "", bin, "kafka-topics", "--bootstrap-server", addr, "--list", "--command-config", alice)
	assert.Error(t, err)
	assert.Contains(t, out, "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI")
	assert.Eventually(t, func() bool { return strings.Contains(b.Brokers[0].LogTail(1<<20), "matching key not found in keytab") }, time.Minute, 20*time.Millisecond)
}

func TestABrokerThatKerberosDoesNotKnowIsRefusedAtStart(t *testing.T) {
	realm := startRealm(t)
	stale := realm.Add(t, brokerPrincipal)
	realm.Add(t, brokerPrincipal)
	file := writeProperties(t, nil)
	for name, c := range map[string]struct {
		settings    map[string]string
		description string
	}{
		"no login":            {nil, "listener.name.sasl_plaintext.gssapi.sasl.jaas.config"},
		"no service":          {map[string]string{"sasl.kerberos.service.name": "", "listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.Login(stale, brokerPrincipal)}, "sasl.kerberos.service.name"},
		"no keys":             {map[string]string{"listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.Login(file, brokerPrincipal)}, "is not a keytab"},
		"keys of another":     {map[string]string{"listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.Login(stale, "kafka/elsewhere")}, "has no key for kafka/elsewhere@" + kdc.Realm},
		"tickets for keys":    {map[string]string{"listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.LoginByCache(file)}, "useKeyTab=true"},
		"rules that are none": {map[string]string{"sasl.kerberos.principal.to.local.rules": "RULE:[1", "listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.Login(stale, brokerPrincipal)}, "sasl.kerberos.principal.to.local.rules"},
		"keys of before":      {map[string]string{"listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kdc.Login(stale, brokerPrincipal)}, "KDC_ERR_PREAUTH_FAILED"},
	} {
		settings := mergeConfigs(map[string]string{
			"broker.id": "1", "zookeeper.connect": zktest.Embedded(t).Addr(), "log.dirs": t.TempDir(), "listeners": "SASL_PLAINTEXT://127.0.0.1:" + strconv.Itoa(cluster.Port(t)),
			"security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka",
		}, c.settings)
		out, err := tryToRun(t, "", cluster.Binary(t), "broker", writeProperties(t, settings))
		assert.Error(t, err, name)
		assert.Contains(t, out, c.description, name)
	}
}

// Kafka and Barnabas brokers authenticate to each other only with Kerberos. One broker is killed.
// Each kind of broker acts as the controller and as a follower for the other kind.
func TestMixedBrokersAuthenticateWithKerberos(t *testing.T) {
	lane.KafkaJars(t, "3.9.1")
	realm := startRealm(t)
	keys := realm.Add(t, brokerPrincipal, alicePrincipal)
	endpoints := map[int]string{}
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 3, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT", "inter.broker.listener.name": "BROKERS",
		"sasl.kerberos.service.name":                      "kafka",
		"listener.name.brokers.gssapi.sasl.jaas.config":   kdc.Login(keys, brokerPrincipal),
		"listener.name.brokers.connections.max.reauth.ms": strconv.Itoa(reauthMs),
		"min.insync.replicas":                             "2", "controlled.shutdown.retry.backoff.ms": "500", "replica.lag.time.max.ms": "30000",
	}, func(id int) map[string]string {
		endpoints[id] = net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
		return map[string]string{"listeners": "PLAINTEXT://${addr},BROKERS://" + endpoints[id]}
	})
	for i, program := range []cluster.Program{cluster.Kafka("3.9.1"), cluster.Barnabas, cluster.Barnabas} {
		c.Brokers[i].Become(program)
		c.Brokers[i].Launch(t)
		if i == 0 {
			c.Brokers[i].WaitReady(t) // the first broker to start becomes the controller
		}
	}
	for _, b := range c.Brokers {
		b.WaitReady(t)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(20*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AlwaysRetryEOF(), kgo.RecordDeliveryTimeout(programTimeout))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	const partitions = 6
	_, err = kadm.NewClient(client).CreateTopic(lane.Patience(t), partitions, 3, nil, "t")
	require.NoError(t, err)
	produce := func() {
		c.WaitWhole(t, "t", partitions, 3)
		for p := range int32(partitions) {
			cluster.Produce(t, client, &kgo.Record{Topic: "t", Partition: p, Value: []byte("x")})
		}
	}
	produce()

	alice := writeProperties(t, kerberosClientConfigs(kdc.Login(keys, alicePrincipal)))
	for i, b := range c.Brokers[:2] { // Barnabas's tools are run against both kinds of broker
		out := run(t, "", cluster.Binary(t), "kafka-topics", "--bootstrap-server", endpoints[i+1], "--list", "--command-config", alice)
		assert.Contains(t, out, "t", b.LogTail(2000))
	}
	ticket, err := kerberos.NewTickets(kerberos.Account{ConfigFile: realm.Config, Principal: alicePrincipal, KeyTable: keys, Now: time.Now}).For(lane.Patience(t), "kafka", "localhost")
	require.NoError(t, err)
	checkKerberosResponses(t, endpoints[1], ticket, refusedTicket)
	checkKerberosResponses(t, endpoints[2], ticket, "closed")
	// Stop broker 1, which is the controller, and then kill broker 2.
	for i, goes := range []func(testing.TB){c.Brokers[0].Stop, c.Brokers[1].Kill} {
		goes(t)
		c.Brokers[i].Start(t)
		c.Brokers[i].WaitReady(t)
		produce()
	}
}
