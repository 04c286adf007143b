package migration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// variedTopics maps test topics to configs that give them different kinds of log files. "unused"
// gets no record.
var variedTopics = map[string][]string{
	"plain":     nil,
	"unused":    nil,
	"appended":  {"message.timestamp.type=LogAppendTime"},
	"recoded":   {"compression.type=gzip"},
	"compacted": {"cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=0"},
	"format-v0": {"message.format.version=0.9.0"},
	"format-v1": {"message.format.version=0.10.2"},
	"trimmed":   {"retention.bytes=20000", "file.delete.delay.ms=0"},
}

var variedConfigs = map[string]string{
	"log.cleaner.backoff.ms": "100", "log.cleaner.dedupe.buffer.size": "4000000", "log.retention.check.interval.ms": "200",
	"log.index.size.max.bytes": "65536", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
	"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
}

func createVariedTopics(t *testing.T, client *kgo.Client, replicas int) {
	for name, configs := range variedTopics {
		cluster.CreateTopic(t, client, name, 2, replicas, append([]string{"segment.bytes=10000", "index.interval.bytes=200"}, configs...)...)
	}
}

// produceVariedBatches produces batches in which the largest timestamp need not be the last
// record's, so that Kafka's time index points inside batches.
func produceVariedBatches(t *testing.T, c *cluster.Cluster, version string, options ...kgo.Opt) {
	random := rand.New(rand.NewPCG(1, 2))
	batch := func(topic string) (records []*kgo.Record) {
		for i := range 1 + random.IntN(12) {
			records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, random.IntN(40)), Value: fmt.Appendf(nil, "%0*d", 1+random.IntN(200), i),
				Timestamp: time.Now().Add(-time.Duration(random.IntN(50)) * time.Millisecond)})
		}
		return records
	}
	options = append(options, kgo.ProducerLinger(time.Millisecond))
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression()} {
		client := newClient(t, c, append(options, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(codec))...)
		for range 25 {
			var records []*kgo.Record
			for topic := range variedTopics {
				if topic != "unused" {
					records = append(records, batch(topic)...)
				}
			}
			cluster.Produce(t, client, records...)
		}
		client.Close()
	}
	if strings.HasPrefix(version, "0.") {
		return
	}
	client := newClient(t, c, append(options, kgo.TransactionalID("varied"), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	defer client.Close()
	for i := range 12 {
		require.NoError(t, client.BeginTransaction())
		cluster.Produce(t, client, append(batch("plain"), batch("compacted")...)...)
		require.NoError(t, client.EndTransaction(lane.Patience(t), i%3 != 0))
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset("plain", 0, 7, -1)
	_, err := kadm.NewClient(client).DeleteRecords(lane.Patience(t), offsets)
	require.NoError(t, err)
}

func TestLogVerifyPassesKafkasDirectories(t *testing.T) {
	eachVersion(t, "0.10", "3.9.1", func(t *testing.T, version string) {
		addr := zooKeeper(t)
		// Today's Java lacks the class with which Kafka 0.10 makes a cluster id.
		id := zkstate.EncodeClusterID("aaaaaaaaaaaaaaaaaaaaaa")
		require.NoError(t, cluster.ConnectZooKeeper(t, addr).CreateRecursive(lane.Patience(t), zkstate.ClusterIDPath, id))
		c := cluster.StartProgram(t, cluster.Kafka(version), addr, 1, variedConfigs, noOverrides)
		b := c.Brokers[0]
		var options []kgo.Opt
		if strings.HasPrefix(version, "0.") {
			options = append(options, kgo.MaxVersions(kversion.V0_10_2()))
		}
		createVariedTopics(t, newClient(t, c, options...), 1)
		for start := range 2 {
			if start > 0 {
				b.Start(t)
				b.WaitReady(t)
			}
			produceVariedBatches(t, c, version, options...)
			b.Stop(t)
			out, code := run(t, "log", "verify", b.Dir)
			assert.Zero(t, code, out)
			assert.Contains(t, out, "unused-1")
		}
	})
}

// Kafka's cleaner replaces one segment after the other, and writes its checkpoint only at the end.
func TestLogVerifyPassesAnUnfinishedCompaction(t *testing.T) {
	eachVersion(t, "2.8", "3.9.1", func(t *testing.T, version string) {
		c := cluster.StartProgram(t, cluster.Kafka(version), zooKeeper(t), 1, variedConfigs, func(int) map[string]string {
			return map[string]string{"log.cleaner.io.max.bytes.per.second": "30000"}
		})
		b, client := c.Brokers[0], newClient(t, c, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		cluster.CreateTopic(t, client, "table", 1, 1, "segment.bytes=10000", "min.compaction.lag.ms=600000")
		for i := range 100 {
			at := time.Now().Add(time.Duration(i-100) * time.Minute)
			cluster.Produce(t, client, &kgo.Record{Topic: "table", Key: []byte("key"), Value: make([]byte, 6000), Timestamp: at})
		}
		compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
		_, err := kadm.NewClient(client).AlterTopicConfigs(lane.Patience(t), compact, "table")
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			info, err := os.Stat(filepath.Join(b.Dir, "table-0", "00000000000000000001.log"))
			return err == nil && info.Size() == 0
		}, 3*time.Minute, 5*time.Millisecond)
		b.Stop(t)
		out, code := run(t, "log", "verify", b.Dir)
		assert.Zero(t, code, out)

		remove := func(pattern string) {
			files, _ := filepath.Glob(filepath.Join(b.Dir, "table-0", pattern))
			for _, file := range files {
				require.NoError(t, os.Remove(file))
			}
		}
		remove("*.deleted") // as Kafka does after a minute
		out, code = run(t, "log", "verify", b.Dir)
		assert.Zero(t, code, out)

		remove("00000000000000000097.*") // too new for the cleaner
		out, _ = run(t, "log", "verify", b.Dir)
		assert.Contains(t, out, "it ends before offset 97, and the next segment begins at 98")
	})
}
