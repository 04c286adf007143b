package console

import (
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	admin "barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/zkstate/zktest"
)

func TestDeletionsInternalTopicsAndBytesOut(t *testing.T) {
	c := cluster.StartEach(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", sessionTimeout: longSession,
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"group.coordinator.rebalance.protocols": "classic,consumer", "group.initial.rebalance.delay.ms": "0",
	}, func(int) map[string]string { return nil })
	client, _ := connect(t, c)
	console := startConsole(t, c, "--history-interval", "1s")
	p := &previewer{T: t, url: console.URL, bin: toolPath(t), dir: t.TempDir(), admin: admin.New(client)}
	for p.method = range 3 {
		checkDeletions(p, c)
	}
	checkInternalTopics(p, c)
	checkBytesOut(p)

	joinGroup(p, c, "modern", "inside", kgo.ServerSideBalancer())
	assert.Contains(t, p.preview("/do/delete-offsets", "group", "modern", "topic", "inside"), "the group is subscribed to inside")
	p.showsDecoded("__consumer_offsets", "modern", `"value_decoded":{"version":0,"epoch":`, `"subscribedTopicNames":["inside"]`,
		`"assignmentEpoch":`, `"topicPartitions":[{"topicId":`, `"state":"STABLE","assignedPartitions":[{"topicId":`)
}

// preview returns the unescaped preview of an action, or its form with the error.
func (p *previewer) preview(path string, fields ...string) string {
	form := hiddenInputs(p.request("/do/create-topic", nil))
	for pair := range slices.Chunk(fields, 2) {
		form.Set(pair[0], pair[1])
	}
	return html.UnescapeString(p.request(path, form))
}

// joinGroup adds a member to a group. The member commits what it reads, and stays in the group.
func joinGroup(p *previewer, c *cluster.Cluster, group, topic string, opts ...kgo.Opt) {
	member, _ := connect(p.T, c, append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	for patience := lane.Patience(p); member.PollFetches(patience).NumRecords() == 0; {
		require.NoError(p, patience.Err())
	}
	require.NoError(p, member.CommitUncommittedOffsets(p.Context()))
}

func checkDeletions(p *previewer, c *cluster.Cluster) {
	topic, kept, group := fmt.Sprint("trimmed", p.method), fmt.Sprint("kept", p.method), fmt.Sprint("late", p.method)
	now := createHourlyRecordsTopic(p.T, c, topic)
	createHourlyRecordsTopic(p.T, c, kept)
	client, groups := connect(p.T, c)
	commitOffset(p.T, groups, group, topic, 1)
	commitOffset(p.T, groups, group, kept, 4)
	partition := plan.Partition{Topic: topic}
	requireStart := func(want int64) {
		starts, _, err := p.admin.Offsets(p.Context(), []plan.Partition{partition}, admin.Earliest)
		require.NoError(p, err)
		require.Equal(p, want, starts[partition])
	}
	for _, step := range []struct {
		way, value string
		start      int64
	}{{"before-offset", "3", 3}, {"before-time", now.Add(-270 * time.Minute).UTC().Format("2006-01-02T15:04"), 6}} {
		fields := []string{"topic", topic, "partitions", "0", "way", step.way, "value", step.value}
		page := p.preview("/do/delete-records", fields...)
		require.Contains(p, page, fmt.Sprintf("Group %s has not consumed %d of", group, map[int64]int{3: 2, 6: 3}[step.start]))
		file := regexp.MustCompile(`offsets.json: (\{.*\})`).FindStringSubmatch(page)[1]
		require.NoError(p, os.WriteFile(filepath.Join(p.dir, "offsets.json"), []byte(file), 0o600))
		p.previewAndApply("/do/delete-records", fields...)
		requireStart(step.start)
	}
	p.previewAndApply("/do/delete-offsets", "group", group, "topic", topic)
	committed, err := p.admin.Committed(p.Context(), group)
	require.NoError(p, err)
	assert.Equal(p, map[plan.Partition]int64{{Topic: kept}: 4}, committed)
	if p.method != 2 {
		return
	}

	_, err = groups.CreateTopic(p.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "table")
	require.NoError(p, err)
	c.WaitWhole(p.T, "table", 1, 1)
	for want, fields := range map[string][]string{
		"offset 11 is beyond the end":      {"topic", topic, "way", "before-offset", "value", "11"},
		"negative":                         {"topic", topic, "way", "before-offset", "value", "-1"},
		"no records before that position":  {"topic", topic, "way", "before-offset", "value", "2"},
		topic + "-7 does not exist":        {"topic", topic, "partitions", "7", "way", "all"},
		"cleanup.policy=compact":           {"topic", "table", "way", "all"},
		"internal topic __consumer_offset": {"topic", "__consumer_offsets", "way", "all"},
	} {
		assert.Contains(p, p.preview("/do/delete-records", fields...), want)
	}
	form := hiddenInputs(p.request("/do/create-topic", nil))
	form.Set("topic", topic)
	form.Set("way", "all")
	form = hiddenInputs(p.request("/do/delete-records", form))
	require.NoError(p, client.ProduceSync(p.Context(), &kgo.Record{Topic: topic, Value: []byte("after the preview")}).FirstErr())
	assert.Contains(p, p.request("/do/delete-records", form), "the confirmation does not match")
	requireStart(6)
	form.Set("typed", topic)
	p.request("/do/delete-records", form)
	requireStart(10)

	commitOffset(p.T, groups, group, topic, 10)
	joinGroup(p, c, group, kept)
	assert.Contains(p, p.preview("/do/delete-offsets", "group", group, "topic", kept), "the group is subscribed to "+kept)
	// The deletion is allowed, because the group's member does not consume this topic.
	p.previewAndApply("/do/delete-offsets", "group", group, "topic", topic)
	assert.Contains(p, p.preview("/do/delete-offsets", "group", group, "topic", topic), "does not exist")
}

// showsDecoded opens the console's decoded view of the records whose key contains name, and waits
// until it shows all the texts. Every record must be decoded without a warning.
func (p *previewer) showsDecoded(topic, name string, texts ...string) {
	p.Helper()
	rows := p.awaitPageTexts("/topic/messages?format=decoded&in=key&most=500&name="+topic+"&text="+name, texts...)
	for line := range strings.Lines(rows) {
		var row map[string]any
		require.NoError(p, json.Unmarshal([]byte(line), &row))
		assert.NotNil(p, row["key_decoded"], line)
		assert.NotContains(p, line, `_warning"`)
	}
}

func checkInternalTopics(p *previewer, c *cluster.Cluster) {
	createHourlyRecordsTopic(p.T, c, "inside")
	joinGroup(p, c, "insider", "inside")
	p.showsDecoded("__consumer_offsets", "insider", `"key_decoded":{"group":"insider","topic":"inside","partition":0}`, `"offset":10,"leaderEpoch":`,
		`"protocolType":"consumer"`, `"assignedPartitions":[{"topic":"inside","partitions":[0]}]`)
	p.awaitPageTexts("/topic/messages?name=__consumer_offsets&text=insider", "OffsetCommit", "GroupMetadata")

	producer, _ := connect(p.T, c, kgo.TransactionalID("insider"))
	require.NoError(p, producer.BeginTransaction())
	require.NoError(p, producer.ProduceSync(p.Context(), &kgo.Record{Topic: "inside"}).FirstErr())
	require.NoError(p, producer.EndTransaction(p.Context(), kgo.TryCommit))
	p.showsDecoded("__transaction_state", "insider", `"key_decoded":{"transactionalId":"insider"}`, `"CompleteCommit"`,
		`"transactionStatus":"Ongoing","transactionPartitions":[{"topic":"inside","partitions":[0]}]`)
}

func checkBytesOut(p *previewer) {
	positive := regexp.MustCompile(`"bytes_out_per_second":[1-9]`)
	for _, series := range []string{"kind=topic&name=inside", "kind=broker&name=1", "kind=cluster"} {
		cluster.Eventually(p.T, patience, func(t *assert.CollectT) {
			_, err := p.admin.Read(p.Context(), 1, plan.Partition{Topic: "inside"}, 0, 1<<20)
			assert.NoError(t, err)
			assert.Regexp(t, positive, responseBody(p.url+"/history?format=json&"+series))
		})
	}
	unread := p.awaitPageTexts("/history?format=json&kind=topic&name=table", `"bytes_out_per_second":0,`)
	assert.NotRegexp(p, positive, unread)
	for _, page := range []string{"/", "/broker?id=1", "/topic?name=inside"} {
		cluster.Eventually(p.T, patience, func(t *assert.CollectT) { assert.Regexp(t, `"bytes-out">[\d.]+ k?B/s<`, responseBody(p.url+page)) })
	}
}
