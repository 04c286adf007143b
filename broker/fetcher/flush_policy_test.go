package fetcher

import (
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
)

// produceAcknowledged writes n records and returns them by acknowledged offset.
func (c *cluster) produceAcknowledged(n int) map[int64]string {
	c.t.Helper()
	acked := map[int64]string{}
	for len(acked) < n {
		value := fmt.Sprintf("%d-%d", c.leaderEpoch, len(acked))
		offset, ok := c.produce(value)
		require.True(c.t, ok, "%s", c)
		acked[offset] = value
	}
	return acked
}

// countLostRecords counts the acknowledged records that are missing from their offsets once the
// replicas agree.
func (c *cluster) countLostRecords(acked map[int64]string) int {
	c.t.Helper()
	c.awaitReplicasInSync()
	values, _ := c.leading().values(c.t)
	n := 0
	for offset, value := range acked {
		if offset >= int64(len(values)) || values[offset] != value {
			n++
		}
	}
	return n
}

// awaitSoleISRMember waits until the leader's own state shows it as the only member of the ISR.
func (c *cluster) awaitSoleISRMember() {
	require.Eventually(c.t, func() bool { return len(c.leading().replicas.Partition("t", 0).Status().ISR) == 1 }, time.Minute, time.Millisecond, "%s", c)
}

// The last ISR member acknowledges records that only it has, loses power, and comes back first.
// Kafka loses the records that were in its page cache.
func TestH20_PowerFailureOfTheLastISRMember(t *testing.T) {
	for _, row := range []struct {
		name  string
		flush partition.FlushPolicy
		loses bool
	}{{"kafka", partition.FlushAsKafka, true}, {"thin-isr", partition.FlushThinISR, false}, {"always", partition.FlushAlways, false}} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster(t, "3.9", row.flush, 1, 1, 2, 3)
			acked := c.produceAcknowledged(10)
			second, third := c.die(2, vfstest.Everything, 1), c.die(3, vfstest.Everything, 1)
			c.awaitSoleISRMember()
			maps.Copy(acked, c.produceAcknowledged(10))
			first := c.die(1, vfstest.Synced, 1)
			c.revive(1, first)
			c.revive(2, second)
			c.revive(3, third)
			require.Equal(t, row.loses, c.countLostRecords(acked) > 0, "lost %d of %d", c.countLostRecords(acked), len(acked))
		})
	}
}

// All replicas lose their power at the same moment. Only FlushAlways survives that; the other
// policies lose the tail, and still the replicas agree afterwards.
func TestH21_EveryReplicaLosesItsPowerAtOnce(t *testing.T) {
	for _, row := range []struct {
		name  string
		flush partition.FlushPolicy
		loses bool
	}{{"kafka", partition.FlushAsKafka, true}, {"thin-isr", partition.FlushThinISR, true}, {"always", partition.FlushAlways, false}} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster(t, "3.9", row.flush, 2, 1, 2, 3)
			acked := c.produceAcknowledged(20)
			images := map[int32]*vfstest.CrashFS{}
			for id, n := range c.nodes {
				images[id] = n.disk.Image(n.disk.Ops(), vfstest.Synced, 1)
			}
			for id := range images {
				c.die(id, vfstest.Synced, 1)
			}
			for id, disk := range images {
				c.revive(id, disk)
			}
			require.Equal(t, row.loses, c.countLostRecords(acked) > 0)
		})
	}
}

// A leader that ran without flushes lost power while it was the only member of the ISR. Its log
// came back shorter than the offset that it is known to have committed. If it leads again, the
// other replicas truncate committed records that they still have. If it refuses to lead, the other
// replica can still be elected.
func TestH20_AReplicaThatLostCommittedRecordsDoesNotLeadAlone(t *testing.T) {
	for _, row := range []struct {
		name  string
		flush partition.FlushPolicy // the flush policy after the restart
		loses bool
	}{{"kafka", partition.FlushAsKafka, true}, {"thin-isr", partition.FlushThinISR, false}} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster(t, "3.9", partition.FlushAsKafka, 1, 1, 2)
			acked := c.produceAcknowledged(10) // both replicas have these records
			require.Eventually(t, func() bool { return checkpointedHighWatermark(c.nodes[1].disk) == 10 }, time.Minute, time.Millisecond)
			second := c.die(2, vfstest.Everything, 1)
			c.awaitSoleISRMember()
			first := c.die(1, vfstest.Synced, 1)
			c.flush = row.flush
			c.revive(1, first)
			if !row.loses {
				require.Nil(t, c.nodes[1].replicas.Partition("t", 0), "its replica is offline")
				// The controller sees the storage error. An operator, or
				// unclean.leader.election.enable, elects the other replica.
				c.mu.Lock()
				c.isr, c.leader = []int32{2}, -1
				c.mu.Unlock()
				c.revive(2, second)
				values, _ := c.nodes[2].values(t)
				require.Len(t, values, len(acked), "what was acknowledged by two replicas is still served by one")
				return
			}
			c.revive(2, second)
			require.Equal(t, len(acked), c.countLostRecords(acked), "both gave away what both had acknowledged")
		})
	}
}

// Cancelling a reassignment deletes the replica that it was adding. The only other ISR member has
// just lost its power, which the controller does not know yet.
func TestH20_ACancelledReassignmentLeavesAReplicaThatLostItsPower(t *testing.T) {
	for _, row := range []struct {
		name   string
		flush  partition.FlushPolicy
		leader int32
		later  int // records written while the ISR is 1,2
		loses  bool
	}{
		{"kafka", partition.FlushAsKafka, 1, 10, true},
		{"the leader remains", partition.FlushThinISR, 1, 10, false},
		{"a follower remains", partition.FlushThinISR, 2, 10, false},
		{"an idle leader remains", partition.FlushThinISR, 1, 0, false},
		{"an idle follower remains", partition.FlushThinISR, 2, 0, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster(t, "3.9", row.flush, 1, 1, 2, 3)
			acked := c.produceAcknowledged(10)
			c.adding = []int32{2}
			c.moveLeadership(row.leader)
			third := c.die(3, vfstest.Everything, 1)
			maps.Copy(acked, c.produceAcknowledged(row.later))
			if row.later == 0 {
				log := c.nodes[1].logs.Get(tp0)
				require.Eventually(t, func() bool { return log.RecoveryPoint() == 10 }, time.Minute, time.Millisecond)
			}

			first := c.nodes[1].disk.Image(c.nodes[1].disk.Ops(), vfstest.Synced, 1)
			c.die(2, vfstest.Everything, 1)
			c.die(1, vfstest.Everything, 1)
			c.replicas, c.adding = []int32{1, 3}, nil
			c.revive(1, first)
			c.revive(3, third)
			require.Equal(t, row.loses, c.countLostRecords(acked) > 0, "lost %d of %d", c.countLostRecords(acked), len(acked))
		})
	}
}

// checkpointedHighWatermark returns the high watermark of t-0 in a disk's checkpoint file, or -1.
func checkpointedHighWatermark(disk vfs.FS) int64 {
	f, err := disk.OpenFile("/data/replication-offset-checkpoint", os.O_RDONLY, 0)
	if err != nil {
		return -1
	}
	defer f.Close()
	text, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	if err != nil {
		return -1
	}
	_, line, _ := strings.Cut(string(text), "\nt 0 ")
	offset := int64(-1)
	_, _ = fmt.Sscan(line, &offset)
	return offset
}
