package interop

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// Barnabas repairs a damaged replica from a Kafka broker, which is the controller and has the only
// other replica.
func TestADamagedReplicaIsRepairedFromAKafkaBroker(t *testing.T) {
	t.Parallel()
	for _, version := range lane.Sample(t, []string{"2.4.1", "3.9.1"}, 1) {
		protocol := version[:len("3.9")]
		t.Run(version, func(t *testing.T) { repairFromKafka(t, cluster.Kafka(version), protocol) })
	}
}

func repairFromKafka(t *testing.T, kafka cluster.Program, protocol string) {
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{kafka, cluster.Barnabas}, map[string]string{
		"inter.broker.protocol.version": protocol, "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
	})
	c.WaitTogether(t)
	b := c.Brokers[1]
	b.ExpectDamage()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.UnknownTopicRetries(-1), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer client.Close()
	cluster.CreateTopicOn(t, client, "damaged", [][]int32{{2, 1}}, "segment.bytes=10000")
	c.WaitWhole(t, "damaged", 1, 2)
	const records = 40
	value := func(i int) []byte { return fmt.Appendf(nil, "<%d>%s", i, strings.Repeat(".", 1000)) }
	for i := range records {
		cluster.Produce(t, client, &kgo.Record{Topic: "damaged", Value: value(i)})
	}
	consume := func() {
		consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.ConsumeTopics("damaged"), kgo.MetadataMinAge(100*time.Millisecond))
		require.NoError(t, err)
		defer consumer.Close()
		ctx := lane.Patience(t)
		for next := 0; next < records; {
			require.NoError(t, ctx.Err(), "at offset %d", next)
			for _, r := range consumer.PollFetches(ctx).Records() {
				require.EqualValues(t, next, r.Offset)
				require.Equal(t, value(next), r.Value)
				next++
			}
		}
	}
	awaitLog := func(phrase string, times int) {
		ctx := lane.Patience(t)
		for strings.Count(b.LogTail(1<<20), phrase) < times {
			require.NoError(t, ctx.Err(), "no %q in the log", phrase)
			time.Sleep(20 * time.Millisecond)
		}
	}

	// Flip a bit in a segment of the running leader.
	segments, err := filepath.Glob(filepath.Join(b.Dir, "damaged-0", "*.log"))
	require.NoError(t, err)
	data, err := os.ReadFile(segments[1])
	require.NoError(t, err)
	data[bytes.Index(data, []byte("...."))] ^= 1
	require.NoError(t, os.WriteFile(segments[1], data, 0o644))
	consume()
	awaitLog("Found damage in "+segments[1], 1)
	awaitLog("Repaired offsets", 1)
	c.WaitWhole(t, "damaged", 1, 2)

	// Delete the first segment.
	b.Stop(t)
	require.NoError(t, os.Remove(segments[0]))
	b.Start(t)
	awaitLog("Repaired offsets 0 to", 1)
	c.WaitWhole(t, "damaged", 1, 2)

	// Kafka can open a partition directory that contains Barnabas's quarantine folder, and has
	// every record without fetching from the other replica.
	b.Stop(t)
	require.DirExists(t, filepath.Join(b.Dir, "damaged-0", "quarantine"))
	b.Become(kafka)
	b.Start(t)
	b.WaitReady(t)
	c.WaitWhole(t, "damaged", 1, 2)
	c.Brokers[0].Stop(t)
	consume()
}
