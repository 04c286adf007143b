package consumergroups

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const (
	protocols           = "group.coordinator.rebalance.protocols"
	partitions, records = 4, 40
	patience            = 4 * time.Minute
)

// start returns a cluster that has the consumer protocol enabled and records in the topic "in".
func start(t *testing.T, brokers int) *cluster.Cluster {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), brokers, map[string]string{
		protocols: "classic,consumer", "inter.broker.protocol.version": "2.8", "zookeeper.session.timeout.ms": "18000",
		"group.consumer.heartbeat.interval.ms": "200", "group.consumer.min.heartbeat.interval.ms": "200",
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2", "log.cleaner.backoff.ms": "500",
		"controlled.shutdown.retry.backoff.ms": "100",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
	})
	cl := connect(t, c, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	created, err := kadm.NewClient(cl).CreateTopics(t.Context(), partitions, int16(brokers), nil, "in", "out")
	require.NoError(t, err)
	require.NoError(t, created.Error())
	c.WaitWhole(t, "in", partitions, brokers)
	var batch []*kgo.Record
	for i := range int32(records) {
		batch = append(batch, &kgo.Record{Topic: "in", Partition: i % partitions, Value: []byte("v")})
	}
	require.NoError(t, cl.ProduceSync(t.Context(), batch...).FirstErr())
	return c
}

func connect(t *testing.T, c *cluster.Cluster, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(100*time.Millisecond))...)
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	return cl
}

func memberOptions(group string) []kgo.Opt {
	return []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("in"), kgo.ServerSideBalancer(), kgo.DisableAutoCommit(), kgo.FetchMaxWait(200 * time.Millisecond)}
}

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func consumeAll(t *testing.T, cl *kgo.Client) {
	for n, ctx := 0, testContext(t); n < records; {
		fetches := cl.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		n += fetches.NumRecords()
	}
	require.NoError(t, cl.CommitUncommittedOffsets(t.Context()))
}

func awaitCommitted(t *testing.T, c *cluster.Cluster, group string) {
	t.Helper()
	ctx := testContext(t)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		// Use a new client: an older one may have cached a coordinator that has stopped.
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...))
		require.NoError(t, err)
		defer cl.Close()
		offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, group)
		require.NoError(t, err)
		for p := range int32(partitions) {
			require.EqualValues(t, records/partitions, offsets["in"][p].At)
		}
	})
}

func run(t *testing.T, program string, args ...string) (output string, exitCode int) {
	cmd := exec.CommandContext(testContext(t), program, args...)
	out, err := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, "%v", err)
	return string(out), cmd.ProcessState.ExitCode()
}

func jvmArgs(t *testing.T, jars string) []string {
	return []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", "-Djava.io.tmpdir=" + t.TempDir(), "-cp", lane.KafkaJars(t, jars) + "/*"}
}

func java(t *testing.T, args ...string) string {
	out, code := run(t, lane.Java(t), append(jvmArgs(t, "4.4.0"), args...)...)
	require.Zero(t, code, out)
	return out
}

// dumpOffsets returns the output of Kafka's dump tool for __consumer_offsets.
func dumpOffsets(t *testing.T, c *cluster.Cluster) string {
	files, err := filepath.Glob(filepath.Join(c.Brokers[0].Dir, "__consumer_offsets-*", "*.log"))
	require.NoError(t, err)
	out := java(t, "org.apache.kafka.tools.DumpLogSegments", "--offsets-decoder", "--files", strings.Join(files, ","))
	require.NotContains(t, out, "Error at offset")
	return out
}
