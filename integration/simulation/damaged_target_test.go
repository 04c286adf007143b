package simulation

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

// The follower finds damage and cannot reach the leader for a repair, while the partition is
// reassigned to the follower alone.
func TestH47_AReassignmentToADamagedReplicaWaitsForItsRepair(t *testing.T) {
	for _, plant := range []string{"", "damage is not reported to the controller"} {
		c := newScriptedCluster(t, "3.9", 3, plant)
		for range 3 {
			c.produce(c.leader)
		}
		c.runFor(2 * time.Second)
		c.setCut(c.leader, c.follower, true)
		segment, err := c.follower.disk.OpenFile(filesOf(c.follower.disk, c.log(c.follower).Dir(), ".log")[0], os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = segment.WriteAt([]byte("damage"), segment.Size()/2)
		require.NoError(t, err)
		require.NoError(t, segment.Close())
		c.follower.damaged[shortTP], c.follower.filesWereDamaged = true, true
		c.runFor(2 * scrubEvery)
		require.NotEmpty(t, c.log(c.follower).Damage())

		plan := []zkstate.Reassignment{{TopicPartition: shortTP, Replicas: []int32{c.follower.id}}}
		c.create(zkstate.ReassignPartitionsPath, zkstate.EncodeReassignments(plan))
		c.runFor(2 * time.Second)
		if plant != "" {
			require.Nil(t, c.log(c.leader), "the only good copy is deleted")
			continue
		}
		require.Contains(t, c.trace.String(), "The reassignment of partition short-0 waits for a repair")
		c.deposeController(nil)
		c.runFor(2 * time.Second)
		require.NotNil(t, c.log(c.leader))

		c.setCut(c.leader, c.follower, false)
		c.runFor(30 * time.Second)
		require.Nil(t, c.log(c.leader))
		require.Equal(t, c.follower.id, c.state().Leader)
		require.False(t, c.log(c.follower).NeedsRepair())
		require.EqualValues(t, 1, c.follower.broker.logs.DamageCounts().Repaired)
	}
}
