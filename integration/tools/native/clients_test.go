package native

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/Shopify/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	batches "barnabas/internal/storage/record"
	"barnabas/zkstate/zktest"
)

type listedClient struct {
	ID                    string `json:"client_id"`
	Principal, Software   string
	Host                  string
	Broker                bool
	Writes, Reads, Groups []string
	TransactionalIDs      []string `json:"transactional_ids"`
	FailedLogins          int      `json:"failed_logins"`
	BytesIn               int      `json:"bytes_in"`
	Topics                []struct {
		LastRead int64 `json:"last_read"`
	}
}

// runAndDecodeJSON runs a command that prints a document, and returns its exit code.
func runAndDecodeJSON(t *testing.T, server string, into any, args ...string) int {
	t.Helper()
	got := run(t, server, append(args, "-o", "json")...)
	require.NoError(t, json.Unmarshal([]byte(got.stdout), into), "%s%s", got.stdout, got.stderr)
	return got.code
}

func describeClient(t *testing.T, server string, args ...string) listedClient {
	t.Helper()
	var d struct{ Clients []listedClient }
	runAndDecodeJSON(t, server, &d, append([]string{"client", "describe"}, args...)...)
	require.Len(t, d.Clients, 1)
	return d.Clients[0]
}

func newFranzClient(t *testing.T, server, id string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(server, ",")...), kgo.ClientID(id), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// produceAs writes a value to partition 0 without a client library, since those refuse a long or
// unprintable client id. It gives "raw" as the name of its software.
func produceAs(t *testing.T, server, clientID, topic string, value []byte) {
	builder := batches.NewBuilder(batches.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), nil, value)
	batch, err := builder.Build()
	require.NoError(t, err)

	conn, err := net.Dial("tcp", server)
	require.NoError(t, err)
	defer conn.Close()
	// exchange returns the response after its correlation id.
	exchange := func(request kmsg.Request) []byte {
		_, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 1))
		require.NoError(t, err)
		var size int32
		require.NoError(t, binary.Read(conn, binary.BigEndian, &size))
		response := make([]byte, size)
		_, err = io.ReadFull(conn, response)
		require.NoError(t, err)
		return response[4:]
	}
	exchange(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "raw", ClientSoftwareVersion: "1"})
	request := &kmsg.ProduceRequest{Version: 8, Acks: 1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
	// The broker may not lead a new topic yet.
	cluster.Eventually(t, 2*time.Minute, func() error {
		response := kmsg.ProduceResponse{Version: request.Version}
		require.NoError(t, response.ReadFrom(exchange(request)))
		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	})
}

func TestRealClientsAreCounted(t *testing.T) {
	s := newFixture(t, cluster.Barnabas, "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"transaction.state.log.num.partitions=1")
	s.mustRun("topic create orders quiet idle", "")
	waiting := newFranzClient(t, s.server, "waiting", kgo.ConsumeTopics("quiet"), kgo.FetchMaxWait(200*time.Millisecond))
	go waiting.PollFetches(lane.Patience(t))

	const hostile = "<b>\x1b[2J\xff\u202e"
	produceAs(t, s.server, hostile+strings.Repeat("x", 30000), "orders", make([]byte, 5000))

	config := sarama.NewConfig()
	config.ClientID, config.Version, config.Producer.Return.Successes = "old-sarama", sarama.V0_10_0_0, true
	config.ApiVersionsRequest = false
	producer, err := sarama.NewSyncProducer([]string{s.server}, config)
	require.NoError(t, err)
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "orders", Value: make(sarama.ByteEncoder, 5000)})
	require.NoError(t, err)
	require.NoError(t, producer.Close())

	out, err := exec.CommandContext(lane.Patience(t), lane.Program(t, "kcat"), "-b", s.server, "-X", "client.id=kcat", "-C", "-t", "orders", "-e").Output()
	require.NoError(t, err, "%s", out)
	out, err = exec.CommandContext(lane.Patience(t), lane.Java(t), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", lane.KafkaJars(t, "3.9.1")+"/*",
		"org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", s.server, "--topic", "orders", "--group", "billing",
		"--from-beginning", "--max-messages", "2", "--consumer-property", "client.id=java").CombinedOutput()
	require.NoError(t, err, "%s", out)

	payer := newFranzClient(t, s.server, "payer", kgo.TransactionalID("pay-1"), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(t, payer.BeginTransaction())
	cluster.Produce(t, payer, &kgo.Record{Topic: "orders", Value: make([]byte, 1)})

	for id, want := range map[string]string{
		"java":       "apache-kafka-java [] [orders] [billing] []",
		"kcat":       "librdkafka [] [orders] [] []",
		"old-sarama": " [orders] [] [] []",
		"payer":      "kgo [orders] [] [] [pay-1]",
	} {
		c := describeClient(t, s.server, id)
		assert.Equal(t, want, fmt.Sprint(c.Software, " ", c.Writes, " ", c.Reads, " ", c.Groups, " ", c.TransactionalIDs), id)
		assert.Equal(t, "User:ANONYMOUS 127.0.0.1", c.Principal+" "+c.Host)
	}
	long := describeClient(t, s.server, hostile+strings.Repeat("x", 30000))
	assert.Regexp(t, `^<b>\\x1b\[2J\\xff\\u202ex+\.\.\.[0-9a-f]{8}$`, long.ID)
	assert.Equal(t, "raw", long.Software)
	assert.Greater(t, long.BytesIn, 35000)
	assert.Equal(t, long.ID, describeClient(t, s.server, long.ID).ID, "the shown form names it too")
	assert.Equal(t, 3, run(t, s.server, "client", "describe", "nobody").code)
	for _, call := range []string{"client list", "client describe java old-sarama", "top --by client --over 100ms", "top --by partition --over 100ms", "broker list"} {
		text := s.mustRun(call, "").stdout
		assert.NotContains(t, text, "\x1b")
		t.Logf("%s\n%s", call, text)
	}

	_, v := runReport(t, s.server, "doctor")
	for _, f := range v.Findings {
		if strings.HasPrefix(f.Rule, "client_") {
			assert.Equal(t, "client_too_old_for_kafka_4 [old-sarama (User:ANONYMOUS from 127.0.0.1)]", fmt.Sprint(f.Rule, " ", f.Subjects))
		}
	}
	assert.Contains(t, v.rules(), "client_too_old_for_kafka_4")

	preview := s.mustRun("topic delete orders idle --dry-run", "").stdout
	t.Log(preview)
	for _, want := range []string{
		`consumed by billing`, `Client payer .* wrote to it`, `Client java .* read it .* ago, in group billing\.`, `Client kcat .* read it \w+ ago\.`,
		`Transaction pay-1 is open in 1 of its partitions`, `idle\n +Last write: none in the last \w+, unknown before`,
	} {
		assert.Regexp(t, want, preview)
	}

	var unused struct{ Unused, Unknown []struct{ Topic string } }
	assert.Equal(t, 6, runAndDecodeJSON(t, s.server, &unused, "topic", "unused"))
	assert.Equal(t, "{[] [{idle}]}", fmt.Sprint(unused), "the broker has not been up for a week")

	since := time.Now().UnixMilli()
	require.Eventually(t, func() bool { return describeClient(t, s.server, "waiting").Topics[0].LastRead > since }, settle, time.Second,
		"a consumer whose fetch session is idle still reads its topic")
}

func TestDoctorNamesAbusiveClients(t *testing.T) {
	sasl := net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
	s := newFixture(t, cluster.Barnabas, append(slices.Clone(authorizerConfigs), "listeners=PLAINTEXT://${addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`)...)
	s.mustRun("topic create orders", "")
	s.mustRun("quota set producer_byte_rate=10000 --client greedy", "")
	login := func(user, password string) kgo.Opt {
		return kgo.SASL(saslplain.Auth{User: user, Pass: password}.AsMechanism())
	}
	ctx := lane.Patience(t)
	ask := func(client *kgo.Client, req kmsg.Request) { _, _ = client.SeedBrokers()[0].Request(ctx, req) }
	metadata := func() kmsg.Request { return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}} }

	nosy := newFranzClient(t, sasl, "nosy", login("alice", "secret"))
	for i := range 5 {
		ask(newFranzClient(t, sasl, fmt.Sprint("producer-", i), login("alice", "wrong")), metadata())
		ask(nosy, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
	}
	ask(newFranzClient(t, sasl, "swapped", login("my-password", "alice")), metadata())

	want := map[string]string{
		"client_failed_logins":    `^client producer-4 \(unauthenticated from 127.0.0.1\) and similar ids \(5 in all\) failed to log in .*user alice`,
		"client_denied":           `^client nosy \(User:alice from 127.0.0.1\) was denied 5 times .*: Describe on Topic orders`,
		"client_metadata_loop":    `^client loop .* Metadata requests per second$`,
		"client_connection_churn": `^client churn .* opened and closed \d+ connections`,
		"client_throttled":        `^client greedy .* was throttled .*producer_byte_rate`,
	}
	loop, found := newFranzClient(t, s.server, "loop"), map[string]string{}
	// The brokers' counts cover only the last minute, so keep generating load.
	for deadline := time.Now().Add(settle); len(found) < len(want) && time.Now().Before(deadline); {
		cluster.Produce(t, newFranzClient(t, s.server, "greedy"), &kgo.Record{Topic: "orders", Value: make([]byte, 300_000)})
		for range 160 {
			ask(loop, metadata())
			ask(loop, metadata())
			churn := newFranzClient(t, s.server, "churn")
			ask(churn, kmsg.NewPtrListGroupsRequest())
			churn.Close()
		}
		var v struct {
			Findings []struct{ Rule, Summary string }
		}
		runAndDecodeJSON(t, s.server, &v, "doctor")
		for _, f := range v.Findings {
			if strings.HasPrefix(f.Rule, "client_") {
				found[f.Rule] = f.Summary
			}
		}
	}
	require.Len(t, found, len(want), "%v", found)
	for rule, pattern := range want {
		assert.Regexp(t, pattern, found[rule])
	}
	swapped := s.mustRun("client describe swapped", "").stdout
	assert.Contains(t, swapped, "Invalid username or password")
	assert.NotContains(t, swapped, "my-password", "a user name that does not exist may be a password")

	alice := inputFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";`)
	denied := run(t, sasl, "client", "list", "--command-config", alice)
	assert.Equal(t, toolResult{1, "", "barnabas: reading clients: not authorized (it needs Describe on the cluster)\n"}, denied)
	s.mustRun("acl add User:alice cluster --op describe", "")
	require.Eventually(t, func() bool { return run(t, sasl, "client", "list", "--command-config", alice).code == 0 }, settle, time.Second)
}

func TestClientsBesideKafkaAndWithACoordinatorDown(t *testing.T) {
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{cluster.Barnabas, cluster.Kafka("3.9.1")},
		map[string]string{"offsets.topic.num.partitions": "2", "offsets.topic.replication.factor": "1", "zookeeper.session.timeout.ms": "30000"})
	s := &fixture{t, c, c.Brokers[0].Addr}
	s.mustRun("topic create orders idle --partitions 2 --replication-factor 2", "")
	s.produceAndCommit()

	const notAvailable = "broker 2: not available (the broker is Apache Kafka, or lacks this feature)"
	var list struct {
		Clients    []listedClient
		Incomplete string
	}
	assert.Equal(t, 6, runAndDecodeJSON(t, s.server, &list, "client", "list"))
	assert.Equal(t, notAvailable, list.Incomplete)
	var ids []string
	for _, one := range list.Clients {
		ids = append(ids, one.ID)
	}
	assert.Equal(t, []string{"barnabas", "kgo"}, ids, "neither kind of broker is listed as a client")
	assert.Regexp(t, `(?m)^2 .* not available +not available +not available `, s.mustRun("broker list", "").stdout)
	assert.Contains(t, s.mustRun("topic delete idle --dry-run", "").stdout, "Last write: not available.")
	assert.Contains(t, run(t, s.server, "doctor").stdout, "Not checked: clients of "+notAvailable)
	assert.Regexp(t, `No topic is known to be unused(?s:.*)idle +broker 2: not available`, run(t, s.server, "topic", "unused", "--for", "1m").stdout)

	c.Brokers[1].Kill(t)
	preview := run(t, s.server, "topic", "delete", "idle", "--dry-run")
	assert.Equal(t, 6, preview.code, preview.stderr)
	assert.Regexp(t, `consumer groups unknown(?s:.*)The list of groups is incomplete`, preview.stdout)
}
