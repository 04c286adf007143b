package containers

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/Shopify/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/pki"
)

func TestImages(t *testing.T) {
	e := startEngine(t)
	for name, test := range map[string]func(*testing.T){
		"the project's compose file":     e.testOwnComposeFile,
		"the backup's compose example":   e.testBackupExample,
		"the minimal image's console":    e.testConsoleInMinimalImage,
		"cp-kafka with two listeners":    e.testConfluent,
		"cp-kafka with TLS":              e.testConfluentTLS,
		"Bitnami with SASL":              e.testBitnamiSASL,
		"Bitnami with TLS":               e.testBitnamiTLS,
		"Bitnami with three brokers":     e.testBitnamiCluster,
		"wurstmeister with topics":       e.testWurstmeister,
		"wurstmeister with Kafka's data": e.testStartOnKafkaData,
		"Debezium, Ubuntu and tools":     e.testDebezium,
		"Kubernetes manifests":           e.testKubernetesManifests,
		"Testcontainers for Python":      e.testPythonModule,
		"Testcontainers for Java":        e.testJavaModule,
		"Testcontainers for Go":          e.testGoModule,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// roundTrip produces a record and consumes it in a group.
func (e *engine) roundTrip(t *testing.T, container, server, configFile string) {
	t.Helper()
	assert.Contains(t, e.shell(t, container, fmt.Sprintf(`
		echo hello | kafka-console-producer --bootstrap-server %[1]s --topic greetings --producer.config %[2]s
		kafka-console-consumer.sh --bootstrap-server %[1]s --topic greetings --consumer.config %[2]s --group g --from-beginning --max-messages 1 --timeout-ms 120000`,
		server, configFile)), "hello\n")
}

// The console has no broker here, and needs none to open its history.
func (e *engine) testConsoleInMinimalImage(t *testing.T) {
	t.Cleanup(func() { _, _ = e.try("docker", "rm", "-fv", "console") })
	e.run(t, "docker", "run", "-d", "--name", "console", "--network", "none", "barnabas", "console", "--name", "east")
	root := "/proc/" + strings.TrimSpace(e.run(t, "docker", "inspect", "-f", "{{.State.Pid}}", "console")) + "/root"
	assert.Equal(t, "1777\n", e.run(t, "stat", "-c", "%a", root+"/tmp"))
	e.await(t, "history.db", "ls", root+"/var/lib/barnabas/.local/state/barnabas/console/east/history")
}

func (e *engine) testConfluent(t *testing.T) {
	e.composeUp(t, "cp", "testdata/cp-kafka.yml", "kafka")
	e.roundTrip(t, "cp_kafka_1", "localhost:9092", "/dev/null")
	assert.Regexp(t, `Uid:\s+1000\s`, e.shell(t, "cp_kafka_1", "cub kafka-ready -z zookeeper:2181 1 60; cat /proc/1/status"))
	out, err := e.try("docker", "exec", "cp_kafka_1", "cub", "kafka-ready", "-b", "kafka:29092", "2", "1")
	assert.Error(t, err, out)
	assert.Contains(t, e.shell(t, "cp_kafka_1", `printf 'GET /readyz HTTP/1.0\r\n\r\n' | nc localhost 9404`), "200 OK")
}

func (e *engine) testConfluentTLS(t *testing.T) {
	root := pki.Root(t, "root")
	e.run(t, "install", "-D", root.Issue(t, "kafka", pki.Loopback).Bundle(t), e.dir+"/secrets/kafka.p12")
	e.run(t, "install", pki.TrustStore(t, root), e.dir+"/secrets/trust.p12")
	client := "security.protocol=SSL\n"
	for store, file := range map[string]string{"keystore": "kafka", "truststore": "trust"} {
		client += fmt.Sprintf("ssl.%[1]s.location=/etc/kafka/secrets/%[2]s.p12\nssl.%[1]s.password=%[3]s\n", store, file, pki.Password)
	}
	require.NoError(t, os.WriteFile(e.dir+"/secrets/client.properties", []byte(client), 0o644))
	require.NoError(t, os.WriteFile(e.dir+"/secrets/password", []byte(pki.Password+"\n"), 0o644))
	e.composeUp(t, "tls", "testdata/cp-kafka-tls.yml", "kafka")
	e.roundTrip(t, "tls_kafka_1", "127.0.0.1:9093", "/etc/kafka/secrets/client.properties")
	assert.NotContains(t, e.run(t, "docker", "logs", "tls_kafka_1"), pki.Password)
}

func (e *engine) testBitnamiSASL(t *testing.T) {
	e.composeUp(t, "sasl", "testdata/bitnami-sasl.yml", "kafka")
	login := func(mechanism, module, user, password string) {
		e.shell(t, "sasl_kafka_1", fmt.Sprintf(`echo 'security.protocol=SASL_PLAINTEXT
sasl.mechanism=%s
sasl.jaas.config=org.apache.kafka.common.security.%sLoginModule required username="%s" password="%s";' >/tmp/client`, mechanism, module, user, password))
	}
	const list = "/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 --command-config /tmp/client --list"
	login("SCRAM-SHA-512", "scram.Scram", "orders", "orders-secret")
	e.roundTrip(t, "sasl_kafka_1", "kafka:9092", "/tmp/client")
	login("PLAIN", "plain.Plain", "billing", "billing-secret")
	assert.Contains(t, e.shell(t, "sasl_kafka_1", list), "greetings")
	login("PLAIN", "plain.Plain", "user", "bitnami")
	e.shell(t, "sasl_kafka_1", "! "+list)
	e.shell(t, "sasl_kafka_1", "kafka-topics.sh --bootstrap-server kafka:9092 --command-config /opt/bitnami/kafka/config/producer.properties --list")
	assert.Contains(t, e.shell(t, "sasl_zookeeper_1", "zookeeper-shell localhost:2181 create /anonymous || true"), "Insufficient permission")
	logs := e.run(t, "docker", "logs", "sasl_kafka_1")
	assert.Contains(t, logs, "Running as user 1001:0")
	assert.NotContains(t, logs, "-secret")
}

func (e *engine) testBitnamiTLS(t *testing.T) {
	root := pki.Root(t, "root")
	e.run(t, "sh", "-ec", `mkdir "$FILES/certs"; cd "$FILES/certs"; cp "$0" client.pem
		sed -n '/BEGIN PRIVATE/,/END PRIVATE/p' "$0" >kafka.keystore.key
		sed '/BEGIN PRIVATE/,/END PRIVATE/d' "$0" >kafka.keystore.pem
		sed '/BEGIN PRIVATE/,/END PRIVATE/d' "$1" >kafka.truststore.pem
		chown 1001 *; chmod 600 *`, root.Issue(t, "kafka", pki.Loopback).KeyStore(t), root.KeyStore(t))
	e.composeUp(t, "pem", "testdata/bitnami-tls.yml", "kafka")
	e.shell(t, "pem_kafka_1", `cd /bitnami/kafka/config/certs
		printf '%s\n' security.protocol=SSL ssl.truststore.type=PEM ssl.truststore.location=$PWD/kafka.truststore.pem >/tmp/anonymous
		printf '%s\n' ssl.keystore.type=PEM ssl.keystore.location=$PWD/client.pem | cat /tmp/anonymous - >/tmp/client`)
	e.roundTrip(t, "pem_kafka_1", "127.0.0.1:9093", "/tmp/client")
	e.shell(t, "pem_kafka_1", "! cub kafka-ready -b 127.0.0.1:9093 -c /tmp/anonymous 1 2")
}

func (e *engine) testBitnamiCluster(t *testing.T) {
	e.composeUp(t, "three", "testdata/bitnami-cluster.yml", "kafka-0", "kafka-1", "kafka-2")
	e.shell(t, "three_kafka-0_1", "cub kafka-ready -b kafka-0:9092 3 120; kafka-topics.sh --bootstrap-server kafka-0:9092 --create --topic greetings --replication-factor 3")
	e.roundTrip(t, "three_kafka-0_1", "kafka-1:9092", "/dev/null")
	e.run(t, "docker", "restart", "-t", "60", "three_kafka-2_1")
	e.await(t, "", "docker", "exec", "three_kafka-2_1", "barnabas", "container", "probe", "--in-sync")
	e.await(t, "[]", "docker", "exec", "three_kafka-2_1", "sh", "-c", `echo "[$(kafka-topics --bootstrap-server kafka-2:9092 --describe --under-replicated-partitions 2>&1)]"`)
}

func (e *engine) testWurstmeister(t *testing.T) {
	e.composeUp(t, "wurst", "testdata/wurstmeister.yml", "kafka")
	e.await(t, "cleanup.policy=compact", "docker", "exec", "wurst_kafka_1", "sh", "-c", "$KAFKA_HOME/bin/kafka-topics.sh --bootstrap-server kafka:9092 --describe --topic prices")
	e.roundTrip(t, "wurst_kafka_1", "kafka:9092", "/dev/null")
}

// testDebezium tests Debezium's compose file. It also runs a broker configured like Ubuntu's image,
// a ZooKeeper whose whitelist lacks srvr, and containers that run no server.
func (e *engine) testDebezium(t *testing.T) {
	e.composeUp(t, "dbz", "testdata/debezium.yml", "zookeeper", "kafka", "ubuntu", "tools")
	e.await(t, "orders", "docker", "exec", "dbz_kafka_1", "/docker-entrypoint.sh", "list-topics")
	assert.Contains(t, e.shell(t, "dbz_kafka_1", `test -f /kafka/data/7/meta.properties; /docker-entrypoint.sh create-topic -p 2 -c delete more
		echo hello | /kafka/bin/kafka-console-producer.sh --bootstrap-server kafka:9092 --topic more
		/docker-entrypoint.sh watch-topic -a -k more --max-messages 1 --timeout-ms 120000`), "null\thello\n")
	assert.Contains(t, e.shell(t, "dbz_ubuntu_1", "cat /var/lib/kafka/meta.properties"), "broker.id=0")
	assert.Contains(t, e.shell(t, "dbz_tools_1", "kafka-broker-api-versions --bootstrap-server kafka:9092"), "ubuntu:9092 (id: 0")
	e.run(t, "docker-compose", "-p", "dbz", "-f", "testdata/debezium.yml", "up", "-d", "late")
	e.shell(t, "dbz_late_1", "! barnabas container probe --if-server")
}

const fixtures = "../../clients/interop/testdata/datadirs/3.9.1-"

// unpackKafkaLogDir unpacks the log directory of broker 1, as Kafka 3.9.1 left it when it was
// killed.
func (e *engine) unpackKafkaLogDir(t *testing.T, dir, owner string) {
	require.NoError(t, os.MkdirAll(dir, 0o755))
	e.run(t, "tar", "-xzf", fixtures+"crashed.tar.gz", "-C", dir, "--strip-components=1")
	e.run(t, "chown", "-R", owner, dir)
}

// kafkaZnodes returns the zookeeper-shell commands that create the tree for unpackKafkaLogDir.
func kafkaZnodes(t *testing.T) []byte {
	znodes, err := os.ReadFile(fixtures + "znodes.txt")
	require.NoError(t, err)
	var script []byte
	for line := range strings.Lines(string(znodes)) {
		if f := strings.SplitN(strings.TrimSpace(line), "\t", 4); f[1] == "persistent" && f[0] != "/" {
			script = fmt.Appendf(script, "create %s %s\n", f[0], strings.TrimSuffix(f[3], "null"))
		}
	}
	return script
}

// testStartOnKafkaData starts on a directory that Kafka 3.9.1 wrote in a container with another
// host name.
func (e *engine) testStartOnKafkaData(t *testing.T) {
	old := e.dir + "/kafka/kafka-logs-0123456789ab"
	e.unpackKafkaLogDir(t, old, "1234:1234")
	require.NoError(t, os.WriteFile(e.dir+"/znodes", kafkaZnodes(t), 0o644))
	const file = "testdata/wurstmeister-takeover.yml"
	e.composeUp(t, "old", file, "zookeeper")
	e.shell(t, "old_zookeeper_1", "zookeeper-shell localhost:2181 </znodes || true")

	out, err := e.try("docker", "run", "--rm", "--user=1000:1000", "-e", "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181", "-v", e.dir+"/kafka:/kafka", "barnabas:compatible")
	require.Error(t, err)
	assert.Contains(t, out, "run the container as user 1234:1234")

	dump := e.run(t, "docker", "run", "--rm", "-v", old+":/old:ro", "barnabas:compatible", "kafka-dump-log", "--deep-iteration", "--files", "/old/fmt-v2-gzip-0/00000000000000000000.log")
	records := strings.Count(dump, "| offset:")
	require.Positive(t, records, dump)
	e.composeUp(t, "old", file, "kafka")
	assert.Contains(t, e.shell(t, "old_kafka_1", fmt.Sprintf("kafka-console-consumer --bootstrap-server kafka:9092 --topic fmt-v2-gzip --partition 0 --offset 0 --max-messages %d --timeout-ms 120000 >/dev/null", records)),
		fmt.Sprintf("total of %d messages", records))
	assert.Equal(t, "kafka-logs-0123456789ab\n", e.shell(t, "old_kafka_1", "ls /kafka"))
}

func (e *engine) testOwnComposeFile(t *testing.T) {
	e.run(t, "docker", "build", "-t", "zookeeper:3.8", e.dir+"/zookeeper")
	e.composeUp(t, "own", "../../../docker-compose.yml", "broker1", "broker2", "broker3")
	cfg := sarama.NewConfig()
	cfg.Net.Proxy.Enable, cfg.Net.Proxy.Dialer = true, e
	cfg.Producer.RequiredAcks, cfg.Producer.Return.Successes = sarama.WaitForAll, true
	cfg.Producer.Retry.Max, cfg.Producer.Retry.Backoff, cfg.Metadata.Retry.Max = 180, time.Second, 180
	seeds := []string{"localhost:9092", "localhost:9093", "localhost:9094"}
	producer, err := sarama.NewSyncProducer(seeds, cfg)
	require.NoError(t, err)
	defer producer.Close()
	send := func(value string) {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "events", Value: sarama.StringEncoder(value)})
		require.NoError(t, err)
	}
	send("before")
	controller := func(through int) int {
		out, _ := e.try("docker", "exec", fmt.Sprintf("own_broker%d_1", through), "/barnabas", "zookeeper-shell", "zookeeper:2181", "get", "/controller")
		id, _ := strconv.Atoi(strings.TrimPrefix(regexp.MustCompile(`"brokerid":\d`).FindString(out), `"brokerid":`))
		return id
	}
	killed := controller(1)
	e.run(t, "docker", "kill", fmt.Sprintf("own_broker%d_1", killed))
	send("after")
	require.Eventually(t, func() bool { id := controller(killed%3 + 1); return id != 0 && id != killed }, patience, time.Second)
	consumer, err := sarama.NewConsumer(seeds, cfg)
	require.NoError(t, err)
	defer consumer.Close()
	var partition sarama.PartitionConsumer
	require.Eventually(t, func() bool {
		partition, err = consumer.ConsumePartition("events", 0, sarama.OffsetOldest)
		return err == nil
	}, patience, time.Second)
	defer partition.Close()
	for seen, timeout := map[string]bool{}, time.After(patience); !seen["before"] || !seen["after"]; {
		select {
		case m := <-partition.Messages():
			seen[string(m.Value)] = true
		case <-timeout:
			t.Fatalf("received only %v", seen)
		}
	}
}
