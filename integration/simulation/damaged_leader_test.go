package simulation

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

func TestH47_ADamagedReplicaLeadsOnlyIfNoWholeOneCan(t *testing.T) {
	c := newScriptedCluster(t, "3.9", 3, "")
	for range 9 {
		c.produce(c.leader)
	}
	c.runFor(2 * time.Second)
	damage := func(n *node, ninth int64) {
		n.broker.repairing = true // as if its request got no response
		segment, err := n.disk.OpenFile(filesOf(n.disk, c.log(n).Dir(), ".log")[0], os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = segment.WriteAt([]byte("damage"), segment.Size()/9*ninth+30)
		require.NoError(t, err)
		require.NoError(t, segment.Close())
		n.damaged[shortTP], n.filesWereDamaged = true, true
		c.runFor(2 * scrubEvery)
		require.NoError(t, c.log(n).Contain())
		require.NotEmpty(t, c.log(n).Damage())
		c.runFor(3 * time.Second)
	}
	electPreferred := func() {
		c.create(zkstate.PreferredReplicaElectionPath, []byte(`{"version":1,"partitions":[{"topic":"short","partition":0}]}`))
		c.runFor(time.Second)
	}
	epoch := c.state().LeaderEpoch
	requireLeader := func(n *node, elections int32) {
		t.Helper()
		require.Equal(t, n.id, c.state().Leader)
		require.Equal(t, epoch+elections, c.state().LeaderEpoch)
		require.Len(t, c.state().ISR, 2)
	}

	damage(c.leader, 2)
	requireLeader(c.follower, 1)
	electPreferred()
	requireLeader(c.follower, 1)

	damage(c.follower, 6)
	electPreferred()
	c.leader.broker.replicas.HandOver(c.log(c.leader))
	c.runFor(10 * time.Second)
	requireLeader(c.leader, 2)

	c.follower.broker.repairing = false
	c.runFor(5 * time.Second)
	requireLeader(c.follower, 3)
}
