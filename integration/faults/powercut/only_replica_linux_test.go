package powercut

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// The only broker is the controller too, so no controller sees its restart.
func TestTheOnlyBrokerLeadsInANewEpochAfterAPowerLossButNotAfterAKill(t *testing.T) {
	disk := lane.NewDisk(t, diskBytes)
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"zookeeper.session.timeout.ms": "4000", "log.dirs": filepath.Join(disk.Dir, "logs"),
	})
	b := c.Brokers[0]
	cluster.CreateTopic(t, c, topic, 50, 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(topic))
	require.NoError(t, err)
	defer client.Close()
	epochOfNextRecord := func() int32 {
		cluster.Produce(t, client, cluster.Records(topic, 0, 1, []byte("v"))...)
		for {
			if records := client.PollRecords(t.Context(), 1).Records(); len(records) > 0 {
				return records[0].LeaderEpoch
			}
		}
	}
	// A container's end takes the shared memory, as a power loss does.
	restartContainer := func(meanwhile func()) {
		open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", b.PID()))
		for _, fd := range open {
			if file, _ := os.Readlink(fd); strings.Contains(file, "barnabas-log-ends-") {
				require.NoError(t, os.Remove(file))
			}
		}
		b.Kill(t)
		meanwhile()
		b.Start(t)
		b.WaitReady(t)
		c.WaitWhole(t, topic, 50, 1)
	}
	before := epochOfNextRecord()
	cluster.Eventually(t, patience, func() bool {
		info, err := os.Stat(filepath.Join(disk.Dir, "logs", ".barnabas-log-ends"))
		return err == nil && info.Size() >= 8+51*16+32
	}, "the copy of the log ends has all partitions")
	restartContainer(func() {})
	assert.Equal(t, before, epochOfNextRecord())

	// All files survive, so only the new mount shows the power loss.
	restartContainer(func() {
		disk.Sync()
		disk.CutPower()
		disk.Restore()
	})
	assert.Greater(t, epochOfNextRecord(), before)
}
