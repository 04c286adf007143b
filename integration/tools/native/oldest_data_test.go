package native

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/tools/diagnose/finding"
	"barnabas/zkstate"
)

func (s *fixture) succeed(line string) string {
	s.t.Helper()
	got := run(s.t, s.server, strings.Fields(line)...)
	require.Zero(s.t, got.code, "%s: %s%s", line, got.stdout, got.stderr)
	return got.stdout + got.stderr
}

// awaitFindings waits until doctor is healthy with this many findings of a rule.
func (s *fixture) awaitFindings(rule string, count int) (found []finding.Finding) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(try *assert.CollectT) {
		got := run(s.t, s.server, "doctor", "-o", "json")
		var report struct{ Findings []finding.Finding }
		require.NoError(try, json.Unmarshal([]byte(got.stdout), &report))
		require.Zero(try, got.code, got.stdout)
		found = slices.DeleteFunc(report.Findings, func(f finding.Finding) bool { return f.Rule != rule })
		require.Len(try, found, count, got.stdout)
	}, settle, 200*time.Millisecond)
	return found
}

// writeAt writes records of which two fill a segment of 2,000 bytes.
func (s *fixture) writeAt(topic string, times ...time.Time) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.server), kgo.ClientID("meter"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	require.NoError(s.t, err)
	defer client.Close()
	for _, at := range times {
		r := &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 800), Timestamp: at}
		require.NoError(s.t, client.ProduceSync(lane.Patience(s.t), r).FirstErr())
	}
}

func (s *fixture) restartBroker() {
	s.c.Brokers[0].Stop(s.t)
	s.c.Brokers[0].Start(s.t)
}

func TestALogThatDoesNotShrinkSaysWhy(t *testing.T) {
	metrics := fmt.Sprint("127.0.0.1:", lane.Port(t))
	s := newFixture(t, cluster.Barnabas, "log.retention.check.interval.ms=200", "log.cleaner.enable=false", "log.cleaner.backoff.ms=200",
		"barnabas.metrics.listener="+metrics)
	s.succeed("config set broker default barnabas.retention.from.arrival.enable=false --yes")
	now, old := time.Now(), time.Now().AddDate(0, 0, -30)
	s.succeed("topic create readings quiet --config segment.bytes=2000 --config segment.ms=9000000000000")
	s.succeed("topic create users small --config segment.bytes=2000 --config cleanup.policy=compact")
	s.writeAt("readings", now.AddDate(0, 0, 200), old, old, old, old, now)
	s.writeAt("quiet", now, old)
	s.writeAt("users", now, now, now)
	s.writeAt("small", now, now)

	s.restartBroker()
	found := s.awaitFindings("log_not_shrinking", 2)
	assert.Contains(t, found[0].Summary, "of readings-0 should have been deleted, but the batch at offset 0")
	assert.Contains(t, found[1].Summary, "of users-0 should have been compacted, but the log cleaner is off")
	assert.Len(t, found[1].Subjects, 1)
	described := s.succeed("topic describe readings quiet")
	assert.Contains(t, described, "Oldest data of partition 0: the batch at offset 0")
	assert.Contains(t, described, "log_not_shrinking")
	assert.NotContains(t, s.succeed("topic describe quiet"), "Oldest data")
	assert.Contains(t, s.succeed("topic describe quiet -o json"), `"text": "all records are in the active segment`)
	s.succeed("health")
	require.EventuallyWithT(t, func(try *assert.CollectT) {
		resp, err := http.Get("http://" + metrics + "/metrics")
		require.NoError(try, err)
		defer resp.Body.Close()
		series, _ := io.ReadAll(resp.Body)
		for reason, value := range map[string]string{"cleaner_off": "[1-9]", "future_timestamp": "[1-9]", "upload": "0"} {
			assert.Regexp(try, `barnabas_cleanup_overdue_bytes\{reason="`+reason+`"\} `+value, string(series))
		}
	}, settle, time.Second)

	assert.Empty(t, found[0].Commands)
	assert.Contains(t, found[0].Advice, "retention.bytes")
	s.succeed("topic alter readings --config retention.bytes=3000 --yes")
	s.awaitFindings("log_not_shrinking", 1)
	require.Eventually(t, func() bool {
		return strings.Contains(s.succeed("topic describe readings -o json"), `"log_start_offset": 4`)
	}, settle, 200*time.Millisecond)

	s.c.Brokers[0].Set("log.cleaner.enable", "true")
	s.restartBroker()
	require.Eventually(t, func() bool {
		return strings.Contains(s.succeed("topic describe users -o json"), `"reason": "active_segment"`)
	}, settle, 200*time.Millisecond)
	assert.Equal(t, "1\n2\n", run(t, s.server, "consume", "users", "-f", `%o\n`).stdout)
	s.awaitFindings("log_not_shrinking", 0)
}

func TestGroupsGetBackTheOffsetsThatAddedPartitionsHaveCostThem(t *testing.T) {
	const rule = "coordinator_topic_enlarged"
	s := newFixture(t, cluster.Barnabas)
	s.succeed("topic create orders --partitions 2")
	s.produceAndCommit()
	s.awaitFindings(rule, 0)
	kafka := " --bootstrap-server " + s.server
	refused := run(t, s.server, strings.Fields("kafka-topics --alter --topic __consumer_offsets --partitions 7"+kafka)...)
	require.Equal(t, 1, refused.code)
	assert.Contains(t, refused.stdout+refused.stderr, "Partitions cannot be added to __consumer_offsets")
	s.enlargeAsKafkaDoes("__consumer_offsets", 7)

	before := s.awaitFindings(rule, 1)[0]
	assert.Contains(t, before.Summary, "from 2 to 7 partitions")
	assert.Contains(t, before.Subjects[1], "group billing")
	exported := run(t, s.server, strings.Fields("kafka-consumer-groups --group billing --reset-offsets --all-topics --to-current --export --dry-run"+kafka)...)
	saved := filepath.Join(t.TempDir(), "billing.csv")
	require.NoError(t, os.WriteFile(saved, []byte(exported.stdout), 0o600))

	s.restartBroker()
	after := s.awaitFindings(rule, 1)[0]
	assert.Equal(t, finding.Warning, after.Severity)
	assert.Contains(t, after.Summary, "offsets of 1 group")
	assert.Regexp(t, `(?s)billing.*orders.*offset\W+2`, s.succeed(strings.TrimPrefix(after.Inspect[0], "barnabas ")))

	s.succeed("group reset billing --from-file " + saved)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.server))
	require.NoError(t, err)
	defer client.Close()
	offsets, err := kadm.NewClient(client).FetchOffsets(lane.Patience(t), "billing")
	require.NoError(t, err)
	assert.EqualValues(t, 2, offsets["orders"][0].At)
	assert.Equal(t, finding.Note, s.awaitFindings(rule, 1)[0].Severity)
}

// enlargeAsKafkaDoes adds partitions to a topic's znode, which no broker can refuse.
func (s *fixture) enlargeAsKafkaDoes(topic string, count int32) {
	ctx, zk := lane.Patience(s.t), cluster.ConnectZooKeeper(s.t, s.c.ZooKeeper)
	stored, err := zk.One(ctx, zkstate.Get(zkstate.TopicPath(topic)))
	require.NoError(s.t, err)
	assignment, err := zkstate.DecodeTopicAssignment(stored.Data)
	require.NoError(s.t, err)
	for p := range count {
		assignment.Partitions[p] = assignment.Partitions[0]
	}
	_, err = zk.One(ctx, zkstate.Set(zkstate.TopicPath(topic), assignment.Encode(), stored.Stat.Version))
	require.NoError(s.t, err)
}
