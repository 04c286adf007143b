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

// Brokers stop, crash and return after a backup, with or without writes in between. Then they start
// on the backup, one after the other. No replica that lacks a committed record may lead.
func TestAnAcceptedCopyOfZooKeeperCostsNoCommittedRecord(t *testing.T) {
	detected := false
	for seed := range uint64(24) {
		writes := seed%3 != 0
		led, short := startOnEarlierCopy(t, seed, writes, "")
		require.False(t, short, "seed %d", seed)
		require.True(t, led || writes, "seed %d: a copy is refused that lacks only states without records", seed)
		if !detected {
			_, detected = startOnEarlierCopy(t, seed, writes, "the ISR of an earlier copy is trusted")
		}
	}
	require.True(t, detected)
}

// startOnEarlierCopy reports whether the partition gets a leader and its whole ISR, and whether a
// leader has lacked committed records. Without writes, every stop is clean.
func startOnEarlierCopy(t *testing.T, seed uint64, writes bool, plant string) (led, short bool) {
	c := &shortReplicaCluster{t: t}
	c.Sim = newSim(seed, &c.trace, plant, nil, scenario{defaults: true, restores: true, groups: &groupKinds{}, prepare: func(s *Sim) {
		s.faultsOver, s.zk.maxLag = true, 5*time.Millisecond
	}})
	defer c.close()
	var committed int64
	produce := func() {
		if id := c.state().Leader; id > 0 && c.nodes[id-1].up {
			c.produce(c.nodes[id-1])
			c.runFor(time.Second)
			committed = max(committed, c.log(c.nodes[id-1]).HighWatermark())
		}
	}
	stop := func(n *node) {
		if writes && c.w.chance(0.3) {
			n.crash(processCrash)
		} else if n.up {
			n.stopCleanly()
		}
	}
	c.runFor(time.Second)
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1, 2, 3}}}}
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(2 * maxStampInterval)
	backup := c.zk.log
	produce()
	c.runFor(2 * maxStampInterval)
	for range c.w.rand.IntN(5) {
		if n := pick(c.w, c.nodes[:3]); n.up {
			stop(n)
		} else {
			n.start()
		}
		c.runFor(2 * sessionTimeout)
		if writes && c.w.chance(0.7) {
			produce()
		}
	}
	for _, n := range c.nodes {
		stop(n)
	}

	c.olderZK, c.olderZKStays = c.zk.restoredFrom(backup), true
	for _, i := range c.w.rand.Perm(3) {
		c.nodes[i].startAgain()
		require.NoError(t, c.w.runUntil(c.w.now+sessionTimeout, func() error { return nil }))
		state, err := zkstate.DecodePartitionState(c.olderZK.leader.read(zkstate.Get(zkstate.PartitionStatePath(shortTP.Topic, 0))).Data)
		require.NoError(t, err)
		if id := state.Leader; id > 0 && c.nodes[id-1].up && c.nodes[id-1].broker.epoch != 0 {
			led, short = len(state.ISR) == 3, short || c.log(c.nodes[id-1]).EndOffset() < committed
		}
	}
	return led, short
}
