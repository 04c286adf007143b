package field

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// The leader's only disk fails just after the other brokers have died, and its repair loses flushed
// records that no checkpoint covers.
func TestALogThatAFailedDiskHasShortenedDoesNotLead(t *testing.T) {
	t.Parallel()
	zk := zktest.Embedded(t).Addr()
	c := cluster.Prepare(t, zk, 3, map[string]string{
		"barnabas.flush.policy": "always", "barnabas.last.will.enable": "false",
		"barnabas.broker.failure.timeout.ms": "10000", "zookeeper.session.timeout.ms": "14000", "controlled.shutdown.retry.backoff.ms": "20000",
		"replica.high.watermark.checkpoint.interval.ms": "3600000", "log.flush.offset.checkpoint.interval.ms": "3600000",
	}, func(int) map[string]string { return nil })
	start := func(brokers ...*cluster.Broker) {
		for _, b := range brokers {
			b.Start(t)
			b.WaitReady(t)
		}
	}
	start(c.Brokers...) // the first is the controller
	c.WaitTogether(t)
	others, leader := c.Brokers[:2], c.Brokers[2]
	cluster.CreateTopicOn(t, c, "t", [][]int32{{3, 1, 2}})
	cluster.CreateTopicOn(t, c, "rolls", [][]int32{{3}}, "segment.bytes=1024")
	c.WaitWhole(t, "t", 1, 3)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer client.Close()
	value := strings.Repeat("v", 600)
	cluster.Produce(t, client, cluster.Records("rolls", 0, 1, []byte(value))...)
	cluster.Produce(t, client, cluster.Records("t", 0, 20, []byte(value))...)

	registry, gone, conn := cluster.OpenRegistry(t, zk), dirFaults()[0], dial(t, leader.Addr)
	for _, b := range others {
		b.Kill(t)
	}
	gone.inject(t, leader.Dir)
	conn.send(produceRequest(9, "rolls", 0, 1, batch{records: recordsAt(1, value)}.encode(t)))
	require.NotZero(t, leader.ExitCode(t, patience))
	require.Len(t, registry.ISR(t, "t", 0), 3, "a broker without a disk does not stay to become the last ISR member")

	gone.repair(t, leader.Dir)
	require.NoError(t, os.Truncate(filepath.Join(leader.Dir, "t-0", "00000000000000000000.log"), 0))
	for _, b := range others {
		registry.AwaitGone(t, b)
	}
	// In the first restart the disk fails again, when the broker is about to record the loss.
	blocked := filepath.Join(leader.Dir, "barnabas-replica-state.tmp")
	require.NoError(t, os.MkdirAll(filepath.Join(blocked, "x"), 0o755))
	leader.Start(t)
	require.NotZero(t, leader.ExitCode(t, patience))
	require.NoError(t, os.RemoveAll(blocked))

	start(leader)
	cluster.Eventually(t, patience, func() bool { return strings.Contains(leader.LogTail(20000), "to compare logs") })
	start(others...)
	c.WaitWhole(t, "t", 1, 3)
	cluster.Eventually(t, patience, func() bool {
		ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), "t")
		return err == nil && ends["t"][0].Offset == 20
	})
}
