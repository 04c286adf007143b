package field

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// startAndStopZooKeeper returns two brokers without ZooKeeper. Broker 1 leads the partition
// "shared-0", and broker 2 follows it.
func startAndStopZooKeeper(t *testing.T) (zktest.Server, *cluster.Cluster) {
	zk := zktest.Embedded(t, "maxSessionTimeout=120000")
	c := cluster.Start(t, zk.Addr(), 2, map[string]string{
		"zookeeper.session.timeout.ms": "120000", "controller.socket.timeout.ms": "120000",
		"barnabas.broker.failure.timeout.ms": "0",
	})
	cluster.CreateTopicOn(t, c, "shared", [][]int32{{1, 2}})
	c.WaitWhole(t, "shared", 1, 2)
	zk.Stop()
	return zk, c
}

func TestAStoppingBrokerServesWhileZooKeeperRestarts(t *testing.T) {
	for i, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			zk, c := startAndStopZooKeeper(t)
			stopping, leader := c.Brokers[i], dial(t, c.Brokers[0].Addr)
			require.NoError(t, syscall.Kill(stopping.PID(), syscall.SIGTERM))
			for range 12 { // twice as long as a shutdown waits if the peers stop too
				time.Sleep(500 * time.Millisecond)
				written := produceRaw(leader, 9, "shared", 0, -1, batch{records: recordsAt(1, "x")}.encode(t))
				require.Zero(t, written.ErrorCode)
			}
			require.True(t, stopping.Running())
			zk.Start()
			assert.Zero(t, stopping.ExitCode(t, patience))
		})
	}
}

func TestBrokersThatStopWithZooKeeperDoNotWaitForEachOther(t *testing.T) {
	_, c := startAndStopZooKeeper(t)
	for _, b := range c.Brokers {
		require.NoError(t, syscall.Kill(b.PID(), syscall.SIGTERM))
	}
	for _, b := range c.Brokers {
		assert.Zero(t, b.ExitCode(t, patience))
		assert.Contains(t, b.LogTail(1<<20), "Controlled shutdown makes no progress, because ZooKeeper is unreachable")
	}
}
