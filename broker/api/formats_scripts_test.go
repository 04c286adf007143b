package api

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// formatSetup is the setup of a script: a Kafka release, its config, and the topics with their
// overrides. Setups with the same file have the same transcript.
type formatSetup struct {
	file       string
	kafka      string
	properties string
	topics     map[string]map[string]string
	play       func(*formatRun)
}

// formatSetups lists the setups by name. From inter.broker.protocol.version 3.0 on, brokers store
// record batches regardless of message.format.version.
var formatSetups = map[string]formatSetup{
	"3.9.1": {file: "batches.txt", kafka: "3.9.1", topics: map[string]map[string]string{
		"plain":     nil,
		"gzip":      {"compression.type": "gzip"},
		"zstd":      {"compression.type": "zstd"},
		"unpacked":  {"compression.type": "uncompressed"},
		"stamped":   {"message.timestamp.type": "LogAppendTime"},
		"keyed":     {"cleanup.policy": "compact"},
		"bounded":   {"message.timestamp.before.max.ms": "3600000", "message.timestamp.after.max.ms": "3600000"},
		"small":     {"max.message.bytes": "120"},
		"as-it-is":  nil,
		"format0":   {"message.format.version": "0.9.0"},
		"unchanged": {"message.downconversion.enable": "false"},
	}, play: batchFormatLogsScript},
	"3.9.1 at 2.8": {file: "messages.txt", kafka: "3.9.1", properties: "inter.broker.protocol.version=2.8\nlog.message.format.version=2.8\n", topics: oldTopics, play: oldLogsScript},
	"2.8.2":        {file: "messages.txt", kafka: "2.8.2", topics: oldTopics, play: oldLogsScript},
}

var oldTopics = map[string]map[string]string{
	"format0":   {"message.format.version": "0.9.0"},
	"format1":   {"message.format.version": "0.10.2"},
	"format2":   {"message.format.version": "0.11.0"},
	"gzip0":     {"message.format.version": "0.9.0", "compression.type": "gzip"},
	"gzip1":     {"message.format.version": "0.10.2", "compression.type": "gzip"},
	"unpacked1": {"message.format.version": "0.10.2", "compression.type": "uncompressed"},
	"stamped0":  {"message.format.version": "0.9.0", "message.timestamp.type": "LogAppendTime"},
	"stamped1":  {"message.format.version": "0.10.2", "message.timestamp.type": "LogAppendTime"},
	"keyed1":    {"message.format.version": "0.10.2", "cleanup.policy": "compact"},
	"unchanged": {"message.format.version": "0.10.2", "message.downconversion.enable": "false"},
}

const largeFetchBytes = 1 << 20

// batchFormatLogsScript runs on logs of record batches.
func batchFormatLogsScript(p *formatRun) {
	for magic := int8(0); magic <= 1; magic++ {
		names, sets := legacyMessageSets(magic)
		for i := range names {
			at := p.produce(2*int16(magic), "plain", names[i], sets[i])
			if at >= 0 {
				for _, version := range []int16{1, 3, 4} {
					p.fetch(version, "plain", at, largeFetchBytes)
				}
			}
		}
	}
	p.produce(0, "plain", "v1 in a version of v0", messages(1, record.None, 1))
	p.produce(2, "plain", "v0 in a version of v1", messages(0, record.Gzip, 2))
	p.produce(1, "plain", "a batch in a version of v0", batchOf(record.None, 2, nil))
	p.produce(2, "plain", "two batches in a version of v1", joined(batchOf(record.None, 1, nil), batchOf(record.None, 1, nil)))
	p.produce(3, "plain", "v1 in a version of batches", messages(1, record.None, 1))
	p.listOffsetsByTime(0, "plain", -1, -2, 0, goldenTime*2, -3)
	p.listOffsetsByTime(1, "plain", -1, -2, 0, goldenTime, goldenTime+1, goldenTime+2, goldenTime+3)
	p.exerciseTopicConfigs()
	p.fetchBatchesDowngraded()
}

// exerciseTopicConfigs covers the topic configs that change the produced records.
func (p *formatRun) exerciseTopicConfigs() {
	stamped := record.AppendMessage(nil, 1, record.None, true, 0, goldenTime, []byte("k"), []byte("v"))
	late := record.AppendMessage(nil, 1, record.None, false, 0, time.Now().UnixMilli(), []byte("k"), []byte("v"))
	for _, topic := range []string{"gzip", "zstd", "unpacked", "stamped", "keyed", "bounded", "small", "format0", "unchanged"} {
		for magic := int8(0); magic <= 1; magic++ {
			version := 2 * int16(magic)
			p.produce(version, topic, fmt.Sprintf("v%d three", magic), messages(magic, record.None, 3))
			p.produce(version, topic, fmt.Sprintf("v%d snappy", magic), messages(magic, record.Snappy, 3))
			p.produce(version, topic, fmt.Sprintf("v%d without a key", magic), record.AppendMessage(nil, magic, record.None, false, 0, goldenTime, nil, []byte("v")))
			p.produce(version, topic, fmt.Sprintf("v%d of 100 bytes more", magic), record.AppendMessage(nil, magic, record.None, false, 0, goldenTime, nil, make([]byte, 100)))
		}
		p.produce(2, topic, "v1 stamped by its producer", stamped)
		p.produce(2, topic, "v1 of now", late)
		for _, version := range []int16{0, 2, 3, 4, 10} {
			p.fetch(version, topic, 0, largeFetchBytes)
		}
		p.listOffsetsByTime(1, topic, goldenTime+1)
	}
}

// fetchBatchesDowngraded fetches record batches in older formats, from every offset, with large and
// small fetch sizes.
func (p *formatRun) fetchBatchesDowngraded() {
	const topic = "as-it-is"
	p.compareSizes = true
	p.produce(3, topic, "a batch", batchOf(record.None, 4, nil))
	p.produce(3, topic, "a batch", batchOf(record.None, 3, nil))
	for _, version := range []int16{0, 1, 2, 3} {
		for _, at := range []int64{0, 2, 5, 7} {
			p.fetch(version, topic, at, largeFetchBytes)
		}
		for _, room := range []int32{10, 60, 100, 150, 200, 300} {
			p.fetch(version, topic, 0, room)
		}
	}
	p.compareSizes = false
	for _, c := range oldCodecs {
		p.produce(8, topic, c.String(), batchOf(c, 3, nil))
	}
	p.produce(8, topic, "an idempotent one", batchOf(record.Gzip, 2, &record.Producer{ID: 4}))
	p.firstEntryOnly = true
	for at := int64(6); at < 22; at++ {
		p.fetch(1, topic, at, largeFetchBytes)
		p.fetch(2, topic, at, largeFetchBytes)
	}
	p.firstEntryOnly = false
	at := p.produce(8, topic, "zstd", batchOf(record.Zstd, 2, nil))
	for _, version := range []int16{1, 3, 4, 10} {
		p.fetch(version, topic, at-1, largeFetchBytes)
		p.fetch(version, topic, at, largeFetchBytes)
	}
	p.writeTxnMarker(topic)
	at = p.produce(8, topic, "a batch behind a marker", batchOf(record.None, 2, nil))
	p.fetch(3, topic, at, largeFetchBytes)
	p.fetch(4, topic, at-1, largeFetchBytes)
	p.listOffsetsByTime(0, topic, -1, -2)
	p.listOffsetsByTime(1, topic, -1, goldenTime+1, goldenTime+3)
}

// oldLogsScript runs on logs of the old message formats.
func oldLogsScript(p *formatRun) {
	for _, topic := range []string{"format0", "format1"} {
		for magic := int8(0); magic <= 1; magic++ {
			names, sets := legacyMessageSets(magic)
			for i := range names {
				if at := p.produce(2*int16(magic), topic, names[i], sets[i]); at >= 0 {
					p.fetch(4, topic, at, largeFetchBytes)
				}
			}
		}
	}
	for _, topic := range []string{"format0", "format1", "format2", "gzip0", "gzip1", "unpacked1", "stamped0", "stamped1", "keyed1", "unchanged"} {
		at := p.produce(8, topic, "a batch", batchWith(record.None, 3, nil))
		for _, c := range oldCodecs[1:] {
			p.produce(8, topic, c.String(), batchWith(c, 3, nil))
		}
		p.produce(2, topic, "v1 gzip", messages(1, record.Gzip, 3))
		p.produce(0, topic, "v0 three", messages(0, record.None, 3))
		p.produce(2, topic, "v1 without a key", record.AppendMessage(nil, 1, record.None, false, 0, goldenTime, nil, []byte("v")))
		p.produce(8, topic, "an idempotent one", batchWith(record.None, 2, &record.Producer{ID: 4}))
		p.produce(8, topic, "one with headers", batchOf(record.None, 2, nil))
		// The zstd batch goes only to the topics of format v1. A log of record batches would store
		// it as zstd, and responses to old clients would end there.
		if strings.HasSuffix(topic, "1") {
			p.produce(8, topic, "zstd", batchWith(record.Zstd, 2, nil))
		}
		for _, version := range []int16{0, 2, 4, 10} {
			p.firstEntryOnly = version < 4 && (topic == "format2" || strings.HasPrefix(topic, "gzip"))
			p.fetch(version, topic, at, largeFetchBytes)
			p.fetch(version, topic, at+1, largeFetchBytes)
			p.fetch(version, topic, at+4, largeFetchBytes)
		}
		p.listOffsetsByTime(0, topic, -1, -2)
		p.listOffsetsByTime(1, topic, -1, -2, goldenTime, goldenTime+1, goldenTime+2)
	}
	p.compareSizes = true
	at := p.produce(8, "unpacked1", "a batch", batchWith(record.None, 5, nil))
	for _, room := range []int32{10, 40, 100, 150} {
		if room > 10 { // 2.8.2 returns a partial message here, 3.9.1 nothing
			p.fetch(1, "unpacked1", at, room)
		}
		p.fetch(2, "unpacked1", at, room)
		p.fetch(3, "unpacked1", at, room)
	}
}

func (s formatSetup) path() string { return filepath.Join("testdata", "formats", s.file) }

// TestRecordFormatPlays records the scripts' transcripts from Apache Kafka. Run it by hand:
//
//	go test ./broker/api -run TestRecordFormatPlays -record
func TestRecordFormatPlays(t *testing.T) {
	if !*recordFlag {
		t.Skip("only with -record")
	}
	recorded := map[string]string{}
	for name, setup := range formatSetups {
		t.Run(name, func(t *testing.T) {
			text := runOnKafka(t, setup)
			if before, twice := recorded[setup.file]; twice {
				requireSameTranscript(t, before, text)
			}
			recorded[setup.file] = text
			require.NoError(t, os.MkdirAll(filepath.Dir(setup.path()), 0o755))
			require.NoError(t, os.WriteFile(setup.path(), []byte(text), 0o644))
		})
	}
}

func runOnKafka(t *testing.T, setup formatSetup) string {
	request := startSingleKafkaIn(t, t.TempDir(), setup.kafka, setup.properties)
	createFormatTopics(t, setup, request)
	p := &formatRun{t: t, request: request}
	setup.play(p)
	return p.text.String()
}

// startSingleKafkaIn starts ZooKeeper and one Apache Kafka broker in dir. properties holds
// additional lines for the broker's config.
func startSingleKafkaIn(t *testing.T, dir, version, properties string) (request func(kmsg.Request) kmsg.Response) {
	java, classPath := lane.Java(t), filepath.Join(lane.KafkaJars(t, version), "*")
	zk, listener := freePort(t), freePort(t)
	_, zkPort, _ := net.SplitHostPort(zk)
	zooCfg, file := filepath.Join(dir, "zoo.cfg"), filepath.Join(dir, "broker.properties")
	require.NoError(t, os.WriteFile(zooCfg, []byte("dataDir="+dir+"/zk\nclientPort="+zkPort+"\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n"), 0o644))
	start(t, dir, java, "-Xmx128m", "-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", zooCfg)
	waitForListener(t, zk)
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "broker.id=1\nlisteners=PLAINTEXT://%s\nlog.dirs=%s/data\nzookeeper.connect=%s\n"+
		"offsets.topic.replication.factor=1\nnum.io.threads=2\nnum.network.threads=2\nlog.cleaner.enable=false\nlog.retention.ms=-1\n%s", listener, dir, zk, properties), 0o644))
	start(t, dir, java, "-Xmx300m", "-Dlog4j.configuration=file:"+log4j(t, dir), "-cp", classPath, "kafka.Kafka", file)
	waitForListener(t, listener)
	r := &recorder{t: t, kafka: &liveCluster{listeners: map[string]string{"PLAINTEXT": listener}}, responseTimeout: time.Minute}
	return func(req kmsg.Request) kmsg.Response { return r.request("PLAINTEXT", req) }
}

func createFormatTopics(t *testing.T, setup formatSetup, request func(kmsg.Request) kmsg.Response) {
	m := kmsg.NewPtrMetadataRequest()
	m.Version = 4
	for len(request(m).(*kmsg.MetadataResponse).Brokers) == 0 {
		time.Sleep(100 * time.Millisecond) // wait for Kafka
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 4, 30000
	for name, settings := range setup.topics {
		to := kmsg.NewCreateTopicsRequestTopic()
		to.Topic, to.NumPartitions, to.ReplicationFactor = name, 1, 1
		for key, value := range settings {
			c := kmsg.NewCreateTopicsRequestTopicConfig()
			c.Name, c.Value = key, &value
			to.Configs = append(to.Configs, c)
		}
		create.Topics = append(create.Topics, to)
	}
	for _, made := range request(create).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(t, made.ErrorCode, made.Topic)
	}
	for name := range setup.topics {
		request := func() bool {
			req := fetchSpec{epoch: -1, replica: -1, topics: []fetchSpecTopic{{name: name, maxBytes: 1, knownLeaderEpoch: -1, lastFetchedEpoch: -1}}}.request(10)
			req.MaxWaitMillis = 0
			return request(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode == 0
		}
		for !request() {
			time.Sleep(100 * time.Millisecond) // retry interval
		}
	}
}

func TestMessageFormatsMatchKafka(t *testing.T) {
	for name, setup := range formatSetups {
		t.Run(name, func(t *testing.T) {
			want, err := os.ReadFile(setup.path())
			require.NoError(t, err)
			w := newFormatWorld(t, setup)
			p := &formatRun{t: t, request: w.request}
			setup.play(p)
			requireSameTranscript(t, string(want), p.text.String())
		})
	}
}

// requireSameTranscript compares transcripts by section: an unindented line and the lines below it.
func requireSameTranscript(t *testing.T, kafka, other string) {
	theirs, own := transcriptSections(kafka), transcriptSections(other)
	for i := range min(len(theirs), len(own)) {
		if theirs[i] != own[i] && !differsOnPurpose(theirs[i], own[i]) {
			t.Errorf("Kafka: %s\nother: %s", theirs[i], own[i])
		}
	}
	require.Len(t, own, len(theirs))
}

func transcriptSections(text string) []string {
	var out []string
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, " ") && len(out) > 0 {
			out[len(out)-1] += line
		} else {
			out = append(out, line)
		}
	}
	return out
}

// newFormatWorld returns one broker that leads the setup's topics.
func newFormatWorld(t *testing.T, setup formatSetup) *world {
	w := openWorld(t, 1, "", func(topic string) commitlog.Config { return formatConfig(setup, topic) })
	w.leadFormatTopics(setup)
	return w
}

func (w *world) leadFormatTopics(setup formatSetup) {
	update, order := kmsg.NewPtrUpdateMetadataRequest(), kmsg.NewPtrLeaderAndISRRequest()
	update.Version, update.ControllerID, update.ControllerEpoch, update.BrokerEpoch = 8, 1, 1, -1
	order.Version, order.ControllerID, order.ControllerEpoch, order.BrokerEpoch = 7, 1, 1, -1
	b := kmsg.NewUpdateMetadataRequestLiveBroker()
	b.ID, b.Endpoints = 1, []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{endpoint(w.t, "PLAINTEXT", "127.0.0.1:9")}
	update.LiveBrokers = append(update.LiveBrokers, b)
	id := byte(0)
	for name := range setup.topics {
		id++
		to := kmsg.NewLeaderAndISRRequestTopicState()
		to.Topic, to.TopicID = name, [16]byte{id}
		p := kmsg.NewLeaderAndISRRequestTopicPartition()
		p.ControllerEpoch, p.Leader, p.ISR, p.Replicas, p.IsNew = 1, 1, []int32{1}, []int32{1}, true
		to.PartitionStates = append(to.PartitionStates, p)
		order.TopicStates = append(order.TopicStates, to)
		update.TopicStates = append(update.TopicStates, topicState(name, [16]byte{id}, [][]int32{{1}}))
	}
	require.Zero(w.t, w.request(order).(*kmsg.LeaderAndISRResponse).ErrorCode)
	require.Zero(w.t, w.request(update).(*kmsg.UpdateMetadataResponse).ErrorCode)
}

// formatConfig returns the log config for a topic's overrides.
func formatConfig(setup formatSetup, topic string) commitlog.Config {
	c := commitlog.DefaultConfig()
	for key, value := range setup.topics[topic] {
		switch key {
		case "message.format.version":
			// Kafka ignores the message format version from inter.broker.protocol.version 3.0 on.
			if setup.properties != "" || setup.kafka == "2.8.2" {
				c.Format = map[string]commitlog.Format{"0.9.0": commitlog.FormatV0, "0.10.2": commitlog.FormatV1}[value]
			}
		case "compression.type":
			c.Compression = commitlog.Compression{Codec: map[string]record.Codec{"gzip": record.Gzip, "zstd": record.Zstd}[value]}
		case "message.timestamp.type":
			c.LogAppendTime = true
		case "cleanup.policy":
			c.CleanupDelete, c.CleanupCompact = false, true
		case "message.timestamp.before.max.ms":
			c.TimestampBefore = 3600000
		case "message.timestamp.after.max.ms":
			c.TimestampAfter = 3600000
		case "max.message.bytes":
			c.MaxMessageBytes = 120
		case "message.downconversion.enable":
			c.DownConversion = false
		}
	}
	return c
}

// differsOnPurpose reports deliberate differences, where Kafka throws an exception on a plausible
// request.
func differsOnPurpose(kafka, ours string) bool {
	code := func(scene string) string {
		_, answer, _ := strings.Cut(scene, "\n  ")
		name, _, _ := strings.Cut(answer, ",")
		return name
	}
	want := map[string]string{
		": v1 lz4, header checksum of the other format\n": "INVALID_RECORD",
		": one with headers\n":                            "UNSUPPORTED_FOR_MESSAGE_FORMAT",
		": zstd\n":                                        "UNSUPPORTED_COMPRESSION_TYPE",
	}
	for what, here := range want {
		if strings.Contains(kafka, what) && code(kafka) == "UNKNOWN_SERVER_ERROR" {
			return strings.Contains(ours, what) && code(ours) == here
		}
	}
	return false
}
