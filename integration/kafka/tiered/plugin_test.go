package tiered

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

// Kafka with Aiven's plugin and Barnabas share a cluster, a bucket and their configs. Under load,
// each leads in turn, reads what the other uploaded, and is replaced while the other leads. Then
// Kafka takes over both brokers and reads every record.
func TestAMixedClusterWithAivensPluginReturnsToKafka(t *testing.T) {
	classPath := os.Getenv("BARNABAS_TIERED_PLUGIN")
	if classPath == "" {
		t.Skip("set BARNABAS_TIERED_PLUGIN to the class path of Aiven's plugin with its S3 back end")
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	plugin := configs{
		"remote.log.storage.manager.class.name": "io.aiven.kafka.tieredstorage.RemoteStorageManager",
		"remote.log.storage.manager.class.path": classPath,
		// The plugin's first read is slow in a new JVM, and Kafka interrupts a read at this timeout.
		"remote.fetch.max.wait.ms": "20000",
	}
	t.Run("plain", func(t *testing.T) { shareAndReturn(t, plugin) })
	t.Run("compressed and encrypted", func(t *testing.T) { shareAndReturn(t, merged(plugin, compressedAndEncrypted(t))) })
}

func shareAndReturn(t *testing.T, plugin configs) {
	const topic, busy = "shared", "busy"
	store := startBucket(t)
	c := startPrograms(t, []cluster.Program{cluster.Kafka(kafkaVersion), cluster.Barnabas}, store.configs(), plugin)
	c.create(topic, tieredTopic, 1, 2)
	c.create(busy, merged(tieredTopic, configs{"segment.bytes": "262144"}), 1, 2)
	load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: busy, Producers: 2, PerSecond: 100, MaxValue: 1000, Buffered: 100})
	w := c.track(topic)
	for turn, replicas := range [][]int32{{1, 2}, {2, 1}, {1, 2}, {2, 1}} {
		c.elect(topic, replicas...)
		c.elect(busy, replicas...)
		w.writeTransactions()
		load.Progress(t, 1000, "under each leader")
		c.awaitTiered(topic, c.Brokers...)
		w.verify(0)
		w.verifyTimes()
		if turn >= 2 {
			follower := c.Brokers[replicas[1]-1]
			c.replace(follower)
			c.awaitISR(topic, 2)
			c.awaitISR(busy, 2)
			c.WaitWhole(t, metadataTopic, metadataPartitions, 2)
			assert.Positive(t, localSegments(follower, topic)[0], "the first offset that broker %d copied", follower.ID)
		}
	}

	// Barnabas deletes segments that Kafka uploaded.
	start := w.records[len(w.records)/8].offset
	c.deleteRecords(topic, start)
	w.records = w.from(start, false)
	uploaders := map[int32]int{}
	for _, s := range c.awaitObjects(store, topic) {
		uploaders[s.Brokers[0]]++
	}
	require.Len(t, uploaders, 2)

	b := c.Brokers[1]
	b.Stop(t)
	b.Become(cluster.Kafka(kafkaVersion))
	c.revive(b)
	c.elect(topic, 2, 1)
	c.elect(busy, 2, 1)
	load.Progress(t, 1000, "after the return to Kafka")
	w.write(w.producer(), 3)
	c.awaitTiered(topic, c.Brokers...)
	w.verify(start)
	w.verifyTimes()
	c.awaitLoaded(busy)
	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, load.Refused())
	t.Logf("Kafka read %d and %d records; remote segments by uploading broker: %v", len(w.records), load.Acked(), uploaders)

	// Kafka deletes segments that Barnabas uploaded.
	c.deleteRecords(topic, w.end())
	cluster.Eventually(c.t, patience, func() error {
		left := live(c.segments(topic))
		return unless(len(left) == 0, "%d are left", len(left))
	}, "Kafka deletes the remote segments")
	c.awaitObjects(store, topic)
}

// awaitLoaded waits until the leader knows of remote segments.
func (c *tieredCluster) awaitLoaded(topic string) {
	cluster.Eventually(c.t, patience, func() error {
		return unless(c.listOffsets(topic, 9, latestTiered).Offset > 0, "the leader knows no remote segment")
	}, "loading the metadata of "+topic)
}
