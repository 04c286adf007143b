package sharetools

import (
	"context"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	patience = 5 * time.Minute
	groups   = "kafka-share-groups "
	consumer = "kafka-console-share-consumer --command-property fetch.max.wait.ms=20 "
)

type result struct {
	Code           int
	Stdout, Stderr string
}

type broker struct {
	*cluster.Cluster
	t      *testing.T
	ctx    context.Context
	client *kgo.Client
}

func start(t *testing.T, brokers int, protocols string) broker {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), brokers, map[string]string{
		"group.coordinator.rebalance.protocols": protocols, "inter.broker.protocol.version": "2.8", "zookeeper.session.timeout.ms": "18000",
		"offsets.topic.num.partitions": "1", "auto.create.topics.enable": "false", "log.cleaner.enable": "false",
		"group.share.session.timeout.ms": "600000", "group.share.max.session.timeout.ms": "600000",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"group.share.heartbeat.interval.ms": "200", "group.share.min.heartbeat.interval.ms": "200",
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.MetadataMinAge(50*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return broker{c, t, ctx, client}
}

// fill creates a topic. Each record has its offset as its value.
func (b broker) fill(topic string, partitions, records int) {
	_, err := kadm.NewClient(b.client).CreateTopic(b.ctx, int32(partitions), int16(len(b.Brokers)), nil, topic)
	require.NoError(b.t, err)
	b.WaitWhole(b.t, topic, partitions, len(b.Brokers))
	var batch []*kgo.Record
	for i := range partitions * records {
		batch = append(batch, &kgo.Record{Topic: topic, Partition: int32(i / records), Value: []byte(strconv.Itoa(i % records)),
			Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}})
	}
	require.NoError(b.t, b.client.ProduceSync(b.ctx, batch...).FirstErr())
}

func (b broker) words(line string) []string {
	if !strings.Contains(line, "--files") {
		line += " --bootstrap-server " + b.Bootstrap()
	}
	return strings.Fields(line)
}

func (b broker) command(line string) *exec.Cmd {
	return exec.CommandContext(b.ctx, cluster.Binary(b.t), b.words(line)...)
}

func (b broker) runTo(stdout io.Writer, line string) result {
	var stderr strings.Builder
	cmd := b.command(line)
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	err := cmd.Run()
	require.NotNil(b.t, cmd.ProcessState, "%v", err)
	return result{Code: cmd.ProcessState.ExitCode(), Stderr: stderr.String()}
}

func (b broker) run(line string) result {
	var stdout strings.Builder
	r := b.runTo(&stdout, line)
	r.Stdout = stdout.String()
	return r
}

func (b broker) rewind(group, topic string) {
	r := b.run(groups + "--reset-offsets --to-earliest --execute --group " + group + " --topic " + topic)
	require.Contains(b.t, r.Stdout, "NEW-OFFSET", r.Stderr)
}
