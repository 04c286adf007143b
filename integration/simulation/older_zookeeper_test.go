package simulation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

// ZooKeeper is emptied or restored from an older copy, under running and restarting brokers.
func TestNoBrokerUsesAZooKeeperThatIsOlderThanItsLogs(t *testing.T) {
	requirePasses(t, 6, "older-zookeeper", func(d Tally) int { return min(d.Restores, d.RefusedZooKeeper/3) })
	only := scenarios["older-zookeeper"]
	only.kinds = []faultKind{crash, breakConnection, breakConnection, breakConnection}
	only.prepare = func(s *Sim) { s.zk.maxLag, s.faults.every = time.Second, 100*time.Millisecond }
	requireDetected(t, 20, only, "stamps are read from a lagging server")
	requireDetected(t, 20, only, "a stamp is stored before ZooKeeper has it")
}

// The backup has broker 2 in the ISR, which it has left since. It returns first.
func TestTheISROfABackupCostsNoAcknowledgedRecord(t *testing.T) {
	for plant, want := range map[string]int64{"": 10, "stamps are not compared": 4} {
		c := &shortReplicaCluster{t: t}
		c.Sim = newSim(1, &c.trace, plant, nil, scenario{defaults: true, restores: true, groups: &groupKinds{}, prepare: func(s *Sim) {
			s.faultsOver, s.zk.maxLag = true, 5*time.Millisecond
		}})
		t.Cleanup(c.close)
		complete, behind := c.nodes[0], c.nodes[1]
		produce := func(records int) {
			for range records {
				c.produce(complete)
			}
			c.runFor(time.Second)
		}
		c.runFor(time.Second)
		topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1, 2}}}}
		c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
		c.runFor(time.Second)
		produce(4)
		backup := c.zk.log
		c.runFor(2 * maxStampInterval)
		behind.crash(processCrash)
		c.runFor(2 * sessionTimeout)
		produce(6)
		require.EqualValues(t, 10, c.log(complete).HighWatermark())

		for _, n := range c.nodes {
			n.crash(processCrash)
		}
		c.olderZK = c.zk.restoredFrom(backup)
		for _, n := range []*node{behind, complete} {
			n.start()
			require.NoError(t, c.w.runUntil(c.w.now+3*sessionTimeout, func() error { return nil }))
		}
		if plant == "" {
			c.returnCurrentZooKeeper()
			c.runFor(5 * sessionTimeout)
			require.Len(t, c.state().ISR, 2)
		}
		require.Equal(t, [2]int64{want, want}, [2]int64{c.log(complete).EndOffset(), c.log(behind).EndOffset()}, plant)
	}
}
