package replication

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// Each broker is away while the others compact tombstones that are older than delete.retention.ms. A
// Barnabas leader holds them for the absent replica, and a Kafka leader reports no removal.
func TestARollingRestartCopiesNoCompactedLogAgain(t *testing.T) {
	for name, second := range map[string]cluster.Program{"Barnabas alone": cluster.Barnabas, "beside Kafka": cluster.Kafka("3.9.1")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{cluster.Barnabas, second, cluster.Barnabas},
				map[string]string{"log.cleaner.backoff.ms": "100", "auto.leader.rebalance.enable": "false"})
			cluster.CreateTopicOn(t, c, "table", [][]int32{{1, 2, 3}},
				"cleanup.policy=compact", "delete.retention.ms=1", "segment.bytes=1024", "min.cleanable.dirty.ratio=0")
			c.WaitWhole(t, "table", 1, 3)
			for _, b := range c.Brokers {
				b.Stop(t)
				deleteKeysUntilCompacted(t, c)
				b.Start(t)
				b.WaitReady(t)
				c.WaitWhole(t, "table", 1, 3)
			}
			for _, b := range c.Brokers {
				assert.NotContains(t, b.LogTail(wholeLog), "Copying the log again", "broker %d", b.ID)
			}
		})
	}
}

// deleteKeysUntilCompacted writes and deletes keys until each running broker has compacted often enough to
// remove their tombstones.
func deleteKeysUntilCompacted(t *testing.T, c *cluster.Cluster) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer client.Close()
	compactions := func(b *cluster.Broker) int {
		log := b.LogTail(wholeLog)
		return strings.Count(log, "compacted up to offset") + strings.Count(log, "Beginning cleaning of log")
	}
	written := 0
	for _, b := range c.Brokers {
		enough := compactions(b) + 4
		cluster.Eventually(t, patience, func() bool {
			written++
			key := fmt.Append(nil, "key ", written)
			cluster.Produce(t, client, &kgo.Record{Topic: "table", Key: key, Value: make([]byte, 600)})
			cluster.Produce(t, client, &kgo.Record{Topic: "table", Key: key})
			return !b.Running() || compactions(b) >= enough
		}, "broker %d compacts", b.ID)
	}
}
