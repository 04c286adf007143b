package tiered

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// localTieredStorage configures the plugin of Kafka's own tests, which stores segments in a directory.
func localTieredStorage(t *testing.T, dir string) configs {
	return configs{
		"remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path": lane.KafkaJars(t, "tiered-"+kafkaVersion) + "/*",
		"remote.fetch.max.wait.ms":              "60000", // Kafka interrupts a remote read at this timeout
		"rsm.config.dir":                        dir,
	}
}

// Both brokers get the same batches and requests. Their responses and metadata records must be equal.
func TestTieringRespondsAndRecordsAsKafkaDoes(t *testing.T) {
	t.Parallel()
	now := time.Now().UnixMilli()
	// With Kafka's default of 50 partitions, a wrong partitioner is unlikely to agree by chance.
	fifty := configs{"rlmm.config.remote.log.metadata.topic.num.partitions": "50"}
	kafka := startPrograms(t, []cluster.Program{cluster.Kafka(kafkaVersion)}, fifty, localTieredStorage(t, t.TempDir()))
	want := observe(kafka, now)
	kafka.Brokers[0].Kill(t)
	got := observe(start(t, 1, fifty, configs{"rsm.config.storage.root": t.TempDir()}), now)
	require.Len(t, got, len(want))
	// Kafka accepts this in ZooKeeper mode, although its remote records then cannot be read.
	const disabling = "setting remote.storage.enable=false"
	assert.Nil(t, want[disabling])
	want[disabling] = kerr.InvalidConfig
	// Barnabas also keeps the broker's defaults from deleting metadata.
	safeguards := configs{"retention.bytes": "-1", "unclean.leader.election.enable": "false"}
	want[metadataOverrides] = merged(want[metadataOverrides].(configs), safeguards)
	for what := range want {
		assert.Equal(t, want[what], got[what], what)
	}
}

const metadataOverrides = "the overrides of the metadata topic"

// observe runs the script of the comparison, and returns what it saw, by name.
func observe(c *tieredCluster, now int64) map[string]any {
	const topic, batches = "compared", 40
	seen := map[string]any{}
	c.create(topic, tieredTopic, 1, 2) // the test sends the fetches of broker 2
	for i := range int64(batches) {
		timestamp := now + 100*i
		if i == 17 { // the largest timestamp is in a remote segment
			timestamp += 10_000
		}
		c.produceBatch(topic, timestamp)
	}
	localStart := c.awaitTiered(topic, c.Brokers...)
	cluster.Eventually(c.t, patience, func() error {
		return unless(c.offset(topic, latestTiered) == localStart-1, "it is not %d", localStart-1)
	}, "the last tiered offset")

	look := func(when string, start int64) {
		for _, timestamp := range []int64{latest, earliest, earliestLocal, latestTiered, 0, now + 1203, now + 1650, now + 5000, now + 20_000} {
			seen[fmt.Sprintf("%s: ListOffsets %d", when, timestamp)] = c.listOffsets(topic, 9, timestamp)
		}
		for version, timestamp := range map[int16]int64{1: earliest, 7: earliestLocal, 8: latestTiered} {
			seen[fmt.Sprintf("%s: ListOffsets %d in v%d", when, timestamp, version)] = c.listOffsets(topic, version, timestamp)
		}
		for _, offset := range []int64{start - 1, start, start + 47, localStart - 1, localStart, batches*5 + 1} {
			for _, replica := range []int32{-1, 2} {
				req := fetchRequest(offset, topic)
				req.ReplicaID = replica
				p := c.fetch(req)
				// A response may have any number of batches, so only the first is compared.
				if len(p.RecordBatches) > 0 {
					p.RecordBatches = p.RecordBatches[:12+binary.BigEndian.Uint32(p.RecordBatches[8:])]
				}
				seen[fmt.Sprintf("%s: Fetch of offset %d by replica %d", when, offset, replica)] = fmt.Sprintf(
					"error %v, high watermark %d, last stable offset %d, log start offset %d, first batch %x", kerr.ErrorForCode(p.ErrorCode),
					p.HighWatermark, p.LastStableOffset, p.LogStartOffset, crc32.ChecksumIEEE(p.RecordBatches))
			}
		}
		segments := c.segments(topic)
		for _, s := range segments {
			s.ID = ""
		}
		seen[when+": metadata records"] = segments
	}
	look("at first", 0)

	const start = 72
	c.deleteRecords(topic, start)
	cluster.Eventually(c.t, patience, func() error {
		first := live(c.segments(topic))[0]
		return unless(first.End >= start, "a segment is left: %+v", *first)
	}, "deleting remote segments")
	look("after DeleteRecords", start)

	described, err := c.admin.DescribeTopicConfigs(lane.Patience(c.t), metadataTopic)
	require.NoError(c.t, err)
	overrides := configs{}
	for _, config := range described[0].Configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			overrides[config.Key] = config.MaybeValue()
		}
	}
	seen[metadataOverrides] = overrides
	for _, change := range [][2]string{
		{"cleanup.policy", "compact"}, {"remote.storage.enable", "false"}, {"remote.log.copy.disable", "true"},
		{"remote.log.delete.on.disable", "true"}, {"retention.bytes", "0"}, {"local.retention.ms", "-3"}, {"local.retention.ms", "5000"},
	} {
		config := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: change[0], Value: &change[1]}}
		altered, err := c.admin.ValidateAlterTopicConfigs(lane.Patience(c.t), config, topic)
		require.NoError(c.t, err)
		seen[fmt.Sprintf("setting %s=%s", change[0], change[1])] = altered[0].Err
	}
	return seen
}

// produceBatch appends five records of 500 bytes, one millisecond apart.
func (c *tieredCluster) produceBatch(topic string, timestamp int64) {
	batch := kmsg.RecordBatch{
		Magic: 2, NumRecords: 5, LastOffsetDelta: 4, FirstTimestamp: timestamp, MaxTimestamp: timestamp + 4,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	for i := range batch.NumRecords {
		r := kmsg.Record{OffsetDelta: i, TimestampDelta64: int64(i), Value: fmt.Appendf(nil, "%500d", timestamp)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		batch.Records = r.AppendTo(batch.Records)
	}
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: int32(patience.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: raw}}},
	}}
	cluster.Eventually(c.t, patience, func() error {
		resp, err := request[*kmsg.ProduceResponse](c, topic, req)
		require.NoError(c.t, err)
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}, "producing a batch")
}

// Kafka starts on Barnabas's log directory and metadata topic, and reads the remote segments with
// the indexes that Barnabas uploaded. The test only rearranges the objects for LocalTieredStorage.
func TestKafkaContinuesALogThatBarnabasTiered(t *testing.T) {
	t.Parallel()
	const topic = "continued"
	ours, theirs := t.TempDir(), t.TempDir()
	plugin := localTieredStorage(t, theirs)
	c := start(t, 1, configs{"rsm.config.storage.root": ours, "rlmm.config.remote.log.metadata.topic.num.partitions": "1"})
	b := c.Brokers[0]
	c.create(topic, tieredTopic, 1)
	w := c.track(topic)
	w.write(w.producer(), 3)
	b.Stop(t) // the log gets a second leader epoch, which starts inside a segment
	c.revive(b)
	w.writeTransactions()
	c.awaitTiered(topic, b)
	const start = recordsPerSegment + 10
	c.deleteRecords(topic, start)
	w.records = w.from(start, false)

	// Kafka also gets the records of a skipped segment and of a deleted topic.
	uploads := c.segments(topic) // the restart may have interrupted one
	lost := uploads[slices.IndexFunc(uploads, func(s *segment) bool { return s.Start > start && s.state() == copyFinished })]
	require.NoError(t, os.Remove(filepath.Join(ours, lost.name()+".log")))
	c.awaitCommand("no good copy", false, "log", "scrub")
	c.skip(lost)
	w.records = slices.DeleteFunc(w.records, func(r record) bool { return lost.Start <= r.offset && r.offset <= lost.End })
	c.create("deleted", tieredTopic, 1)
	deleted := c.track("deleted")
	deleted.write(deleted.producer(), 2)
	c.awaitTiered("deleted", b)
	c.deleteTopic("deleted")
	cluster.Eventually(c.t, patience, func() error { return unless(len(live(c.segments("deleted"))) == 0, "segments are left") }, "deleting a topic")

	var segments []*segment
	cluster.Eventually(c.t, patience, func() error {
		segments = live(c.segments(topic))
		for _, s := range segments {
			if s.End < start || s.state() != copyFinished {
				return fmt.Errorf("a segment is left: %+v", *s)
			}
		}
		return nil
	}, "deleting remote segments")
	b.Stop(t)

	for _, s := range segments {
		dir := filepath.Join(theirs, "kafka-tiered-storage", fmt.Sprintf("%s-0-%s", topic, s.TopicID))
		require.NoError(t, os.MkdirAll(dir, 0o755))
		unpack(t, filepath.Join(ours, s.name()), filepath.Join(dir, filepath.Base(s.name())))
	}
	for name, value := range plugin {
		b.Set(name, value)
	}
	b.Become(cluster.Kafka(kafkaVersion))
	c.revive(b)
	// Kafka responds with errors that are not retriable until it has loaded the metadata.
	last := slices.MaxFunc(segments, func(a, b *segment) int { return int(a.End - b.End) })
	cluster.Eventually(c.t, patience, func() error {
		return unless(c.listOffsets(topic, 9, latestTiered).Offset == last.End, "its last tiered offset is not %d", last.End)
	}, "Kafka loads the metadata")
	assert.EqualValues(t, start, c.offset(topic, earliest))
	w.verify(start)
	w.verifyTimes()

	w.write(w.producer(), 2)
	c.awaitTiered(topic, b)
	assert.Equal(t, last.End+1, live(c.segments(topic))[len(segments)].Start, "the first offset that Kafka uploads")
	w.verify(start)
}

// unpack copies a segment's objects in Aiven's layout to the files of LocalTieredStorage.
func unpack(t *testing.T, from, to string) {
	read := func(suffix string) []byte {
		data, err := os.ReadFile(from + suffix)
		require.NoError(t, err)
		return data
	}
	var manifest struct {
		SegmentIndexes map[string]*struct{ Position, Size int }
	}
	require.NoError(t, json.Unmarshal(read(".rsm-manifest"), &manifest))
	require.NoError(t, os.WriteFile(to+".log", read(".log"), 0o600))
	for name, suffix := range map[string]string{
		"offset": ".index", "timestamp": ".timeindex", "transaction": ".txnindex",
		"producerSnapshot": ".snapshot", "leaderEpoch": ".leader_epoch_checkpoint",
	} {
		if index := manifest.SegmentIndexes[name]; index != nil {
			require.NoError(t, os.WriteFile(to+suffix, read(".indexes")[index.Position:][:index.Size], 0o600))
		}
	}
}
