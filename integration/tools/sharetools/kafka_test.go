package sharetools

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const toolsPackage = "org.apache.kafka.tools."

var classes = map[string]string{
	"kafka-share-groups": "consumer.group.ShareGroupCommand", "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
	"kafka-consumer-groups": "consumer.group.ConsumerGroupCommand", "kafka-console-consumer": "consumer.ConsoleConsumer",
	"kafka-configs": "ConfigCommand", "kafka-dump-log": "DumpLogSegments", "kafka-topics": "TopicCommand", "kafka-groups": "GroupsCommand",
	"kafka-broker-api-versions": "BrokerApiVersionsCommand",
}

// pair runs Barnabas's tools, and Kafka's in one JVM, against one broker.
type pair struct {
	broker
	lines   io.Writer
	results *json.Decoder
}

func startPair(t *testing.T) pair {
	java, jars := lane.Java(t), lane.KafkaJars(t, "4.4.0")
	b := start(t, 1, "classic,consumer,share")
	cmd := exec.CommandContext(b.ctx, java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", "-Djava.io.tmpdir="+t.TempDir(),
		"-cp", jars+"/*", "testdata/Tools.java")
	cmd.Stderr = t.Output()
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context kills it
	return pair{b, in, json.NewDecoder(out)}
}

func (p pair) kafka(line string) (r result) {
	words := p.words(line)
	fmt.Fprintln(p.lines, toolsPackage+classes[words[0]], strings.Join(words[1:], " "))
	require.NoError(p.t, p.results.Decode(&r), line)
	return r
}

// notCompared are help texts, log lines and stack traces on standard error.
var notCompared = regexp.MustCompile(`(?m)^Option +Description(?s:.*)|^(\[20|\t|SLF4J|joptsimple\.|java\.|org\.apache\.|Caused by).*\n`)

// refusedChanges are the commands after which Kafka's tool exits with 0, and Barnabas's with 1.
var refusedChanges = []string{
	groups + "--delete-offsets --group g --group h --topic t",
	groups + "--reset-offsets --group OWN --topic none --to-latest --execute",
	groups + "--delete-offsets --topic jobs --group busy",
	groups + "--delete --group OWN --group busy --group classic",
}

// same compares the results of a command, and returns the output. Each tool has its own group OWN.
func (p pair) same(line string) string {
	p.t.Helper()
	names := strings.NewReplacer("g-k", "OWN", "g-b", "OWN")
	normal := func(run func(string) result, own string) result {
		r := run(strings.ReplaceAll(line, "OWN", own))
		r.Stdout = names.Replace(r.Stdout)
		r.Stderr = notCompared.ReplaceAllString(names.Replace(r.Stderr), "")
		if !strings.Contains(line, "--describe") { // Kafka prints in hash table order
			r.Stdout = strings.Join(slices.Sorted(strings.Lines(r.Stdout)), "")
		}
		return r
	}
	want := normal(p.kafka, "g-k")
	if slices.Contains(refusedChanges, line) {
		assert.Zero(p.t, want.Code, "Kafka's %s", line)
		want.Code = 1
	}
	assert.Equal(p.t, want, normal(p.run, "g-b"), line)
	return want.Stdout
}

func (p pair) each(prefix string, lines ...string) {
	p.t.Helper()
	for _, line := range lines {
		p.same(prefix + line)
	}
}

func (p pair) join(group, member string, topics ...string) {
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: member, SubscribedTopicNames: topics}
	cluster.Eventually(p.t, patience, func(t *assert.CollectT) {
		resp, err := req.RequestWith(p.ctx, p.client)
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
		req.MemberEpoch = resp.MemberEpoch
		require.True(t, topics[0] == "none" || resp.Assignment != nil && len(resp.Assignment.TopicPartitions) == len(topics))
	})
}

func TestToolsMatchKafka(t *testing.T) {
	p := startPair(t)
	p.fill("jobs", 1, 20)
	p.fill("a-topic-with-a-long-name", 3, 5)
	p.join("busy", "m1", "jobs", "a-topic-with-a-long-name")
	p.join("busy", "a-member-without-partitions", "none")
	require.Contains(t, p.run("kafka-consumer-groups --reset-offsets --group classic --topic jobs --to-latest --execute --timeout 60000").Stdout, "NEW-OFFSET")
	p.usageErrors()
	p.resets()
	p.consumers()
	p.each(groups, "--list", "--list --state", "--list --state stable", "--list --state Empty,dead", "--describe --group none", "--describe --group classic")
	p.each(groups+"--describe --all-groups ", "", "--offsets --verbose", "--members", "--members --verbose", "--state", "--state --verbose")
	p.otherTools()
	p.deletions()
	p.decoders("__consumer_offsets", "--offsets-decoder", "consumer.ShareGroupMessageFormatter", "10", "11", "12", "13", "14", "15")
	p.decoders("__share_group_state", "--share-group-state-decoder", "consumer.group.share.ShareGroupStateMessageFormatter", "0", "1")
}

func (p pair) usageErrors() {
	p.each(groups, "", "--help", "--zzzz", "--list --group g", "--list --topic t", "--describe", "--describe --group g --all-groups",
		"--describe --group g --state --members", "--describe --group g --state Empty", "--delete", "--delete --group g --all-groups",
		"--delete --group g --topic t", "--delete-offsets --group g", "--delete-offsets --group g --group h --topic t")
	p.each(groups+"--reset-offsets ", "", "--dry-run --execute", "--dry-run", "--dry-run --group g", "--dry-run --group g --topic t",
		"--dry-run --group g --topic t --all-topics --to-latest", "--dry-run --group g --topic t --to-latest --to-earliest")
	p.each(consumer, "", "--help", "--zzzz", "--topic t --reject --release", "--topic t --consumer-property a=b",
		"--topic t --property a=b --formatter-property a=b", "--topic t --group a --command-property group.id=b",
		"--topic t --command-property auto.offset.reset=earliest")
	option := regexp.MustCompile(`(?m)^--[a-z-]+`)
	for _, tool := range []string{groups, consumer} {
		ours := p.run("kafka-run-class " + toolsPackage + classes[strings.Fields(tool)[0]] + " --help")
		assert.Equal(p.t, option.FindAllString(p.kafka(tool+"--help").Stderr, -1), option.FindAllString(ours.Stderr, -1))
	}
}

func (p pair) resets() {
	const reset = groups + "--reset-offsets --group OWN "
	file := filepath.Join(p.t.TempDir(), "offsets.csv")
	require.NoError(p.t, os.WriteFile(file, []byte("jobs,0,7\n"), 0o600))
	p.each(reset, "--all-topics --to-latest --dry-run", "--topic jobs --topic a-topic-with-a-long-name:0,2 --to-offset 9 --execute",
		"--all-topics --to-latest --dry-run", "--all-topics --to-datetime 2020-01-01T00:00:00.000 --dry-run", "--topic none --to-latest --execute",
		"--from-file "+file+" --execute", "--topic a-topic-with-a-long-name --to-current --dry-run")
	assert.Contains(p.t, p.same(reset+"--all-topics --to-current --dry-run --export"), "jobs,0,7\n")
	p.each(groups+"--reset-offsets --topic jobs --to-earliest --execute --group ", "busy", "OWN")
	assert.Contains(p.t, p.run(groups+"--reset-offsets --topic jobs --to-earliest --execute --group classic").Stdout, "Group classic is not a share group.")
}

func (p pair) consumers() {
	// Kafka's tool would otherwise raise the delivery counts of records beyond --max-messages.
	const single = "--command-property share.acquire.mode=record_limit --command-property max.poll.records=1 "
	const consume = consumer + single + "--topic jobs --group OWN --timeout-ms 60000 "
	const counted, short = "--formatter-property print.delivery=true ", "--value-deserializer org.apache.kafka.common.serialization.ShortDeserializer "
	all := ""
	for _, field := range []string{"timestamp", "partition", "offset", "delivery", "epoch", "headers", "key"} {
		all += " --property print." + field + "=true"
	}
	p.each(consume, "--max-messages 2"+all, counted+"--max-messages 2 --reject", counted+"--max-messages 1 --release")
	assert.Equal(p.t, "Delivery:1\t5\nDelivery:2\t4\n", p.same(consume+counted+"--max-messages 2"))
	p.each(consume, short, short+"--max-messages 6 --reject-message-on-error")
	assert.Regexp(p.t, `jobs +0 +12 +8\n`, p.same(groups+"--describe --group OWN"))
	p.same(groups + "--reset-offsets --group OWN --topic a-topic-with-a-long-name --to-earliest --execute")
	p.same(consumer + "--group OWN --topic a-topic-with-a-long-name --max-messages 15 --timeout-ms 60000" + all)
	p.same(consumer + "--topic none --group OWN --timeout-ms 1000")
}

func (p pair) otherTools() {
	t := p.t
	assert.Equal(t, "classic\n", p.same("kafka-consumer-groups --list"))
	assert.NotContains(t, p.run("kafka-consumer-groups --describe --all-groups").Stdout, "busy")
	assert.Contains(t, p.run("kafka-consumer-groups --describe --group busy").Stderr, "'busy' is a share group")
	assert.Regexp(t, `busy +Share +share`, p.kafka("kafka-groups --list").Stdout)
	assert.Contains(t, p.same("kafka-topics --list"), "__share_group_state")
	assert.NotContains(t, p.same("kafka-topics --list --exclude-internal"), "__")
	p.each("kafka-configs ", "--alter --group OWN --add-config share.auto.offset.reset=by_duration:PT1H,share.delivery.count.limit=3,"+
		"errors.deadletterqueue.topic.name=dlq.jobs", "--describe --group OWN --all",
		"--alter --topic jobs --add-config errors.deadletterqueue.group.enable=true")
	assert.Contains(t, p.same("kafka-configs --describe --group OWN"), " share.delivery.count.limit=3 ")
	assert.Contains(t, p.same("kafka-configs --describe --topic jobs"), " errors.deadletterqueue.group.enable=true ")
	p.same("kafka-configs --alter --group OWN --delete-config errors.deadletterqueue.topic.name")
	shareAPIs := regexp.MustCompile(`\w*Share[^,\n]*`)
	assert.Equal(t, shareAPIs.FindAllString(p.kafka("kafka-broker-api-versions").Stdout, -1), shareAPIs.FindAllString(p.run("kafka-broker-api-versions").Stdout, -1))
}

func (p pair) deletions() {
	assert.Equal(p.t, 1, p.run(groups+"--delete --all-groups --dry-run").Code)
	p.each(groups+"--delete-offsets --topic jobs --group ", "busy", "none", "OWN --topic none", "OWN --topic a-topic-with-a-long-name")
	assert.Contains(p.t, p.same(groups+"--describe --group OWN"), "no offset information")
	p.same(groups + "--delete --group OWN --group busy --group classic")
	p.same(groups + "--reset-offsets --topic jobs --to-latest --execute --group OWN")
	assert.Contains(p.t, p.same(groups+"--delete --group OWN"), "was successful")
	assert.Equal(p.t, "busy\n", p.same(groups+"--list"))
	assert.Equal(p.t, "classic\n", p.run("kafka-consumer-groups --list").Stdout)
}

// decoders checks that Kafka reads each record type of an internal topic, and as Barnabas does.
func (p pair) decoders(topic, decoder, formatter string, types ...string) {
	ends, err := kadm.NewClient(p.client).ListEndOffsets(p.ctx, topic)
	require.NoError(p.t, err)
	ours := func(line string) string {
		return regexp.MustCompile(`,"barnabas\w*":{.*?}`).ReplaceAllString(p.run(line).Stdout, "")
	}

	consume := fmt.Sprintf("kafka-console-consumer --topic %s --partition 0 --offset 0 --max-messages %d --formatter %s",
		topic, ends[topic][0].Offset, toolsPackage+formatter)
	formatted := p.kafka(consume)
	require.Zero(p.t, formatted.Code, formatted.Stderr)
	assert.Equal(p.t, strings.Split(formatted.Stdout, `{"key"`), strings.Split(ours(consume), `{"key"`))

	dump := "kafka-dump-log " + decoder + " --files " + filepath.Join(p.Brokers[0].Dir, topic+"-0", "00000000000000000000.log")
	dumped, record := p.kafka(dump).Stdout, regexp.MustCompile(`key: {"type":"\d+","data":{"groupId".*`)
	assert.NotContains(p.t, dumped, "skipping")
	assert.Equal(p.t, record.FindAllString(dumped, -1), record.FindAllString(ours(dump), -1))
	for _, id := range types {
		assert.Contains(p.t, formatted.Stdout, `{"type":`+id+`,`)
		assert.Contains(p.t, dumped, `{"type":"`+id+`",`)
	}
}
