package simulation

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/elr"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

func TestH22_EligibleLeaderReplicasLoseNothing(t *testing.T) {
	requirePasses(t, 20, "H22-eligible", func(d Tally) int { return 2 * d.EligibleElections })
	requirePasses(t, 10, "H22-min-isr", func(d Tally) int { return d.LimitsRemoved })
}

// newMinISRCluster has an empty partition with min.insync.replicas=2 on brokers 1, 2 and 3.
func newMinISRCluster(t *testing.T) *shortReplicaCluster {
	c := &shortReplicaCluster{t: t}
	c.Sim = newSim(1, &c.trace, "", nil, scenario{defaults: true, eligible: true, groups: &groupKinds{}, prepare: func(s *Sim) {
		s.faultsOver, s.zk.maxLag, s.logConfig.SegmentBytes, s.logConfig.MinInsync = true, 5*time.Millisecond, 1<<20, 2
	}})
	t.Cleanup(c.close)
	c.runFor(time.Second)
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1, 2, 3}}}}
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(time.Second)
	return c
}

// newLimitedCluster has a partition with min.insync.replicas=2 that broker 1 leads alone. Broker 3 has
// stopped with 5 of its 10 records, and then broker 2 with all.
func newLimitedCluster(t *testing.T) *shortReplicaCluster {
	c := newMinISRCluster(t)
	for _, n := range []*node{c.nodes[2], c.nodes[1]} {
		for range 5 {
			c.produceWithAcks(c.nodes[0], -1)
		}
		c.runFor(time.Second)
		require.True(t, n.stopCleanly())
		c.runFor(2 * sessionTimeout)
	}
	require.Equal(t, []int32{2}, c.shownAsEligible(c.nodes[0]))
	return c
}

func (c *shortReplicaCluster) shownAsEligible(at *node) []int32 {
	state := at.broker.metadata[shortTP]
	return elr.InTags(&state.UnknownTags).Eligible()
}

// replaceLeader kills broker 1, and starts 3 and then 2.
func (c *shortReplicaCluster) replaceLeader() {
	c.runFor(time.Second)
	c.kill(c.nodes[0])
	c.nodes[2].start()
	c.runFor(2 * sessionTimeout)
	require.EqualValues(c.t, -1, c.state().Leader, "broker 3 lacks records")
	c.nodes[1].start()
	c.runFor(time.Second)
}

func TestAnEligibleReplicaLeadsAtOnce(t *testing.T) {
	c := newLimitedCluster(t)
	for range 3 {
		require.Equal(t, permitted, c.deposeController(nil))
		c.runFor(2 * time.Second)
	}
	c.history(c.incarnation(shortTP)).deleted = 3
	c.nodes[0].broker.replicas.DeleteRecords(map[topicref.TopicPartition]int64{shortTP: 3}, noTimeout,
		func(map[topicref.TopicPartition]partition.DeleteRecordsResult) {})
	c.replaceLeader()
	require.Equal(t, []int32{2, 3}, c.state().ISR)
	c.produceWithAcks(c.nodes[1], -1)
	c.runFor(time.Second)
	require.EqualValues(t, 11, c.log(c.nodes[1]).HighWatermark())
	require.EqualValues(t, 3, c.log(c.nodes[1]).StartOffset(), "deleted records stay deleted")
	require.Nil(t, c.zk.leader.nodes[losses.Root])
	require.Zero(t, c.activeController().core.Counts().UncleanElections)
	require.Empty(t, c.shownAsEligible(c.nodes[1]))
}

func TestAnAcks1WriteIsAcknowledgedOnlyOnceNoReplicaIsEligible(t *testing.T) {
	c := newLimitedCluster(t)
	acknowledged := false
	c.produceThen(c.nodes[0], 1, func(err error) {
		require.NoError(t, err)
		require.Nil(t, c.history(c.incarnation(shortTP)).limit)
		acknowledged = true
	})
	require.False(t, acknowledged)
	c.runFor(100 * time.Millisecond)
	require.True(t, acknowledged)

	acknowledged = false
	c.produceThen(c.nodes[0], 1, func(err error) { acknowledged = err == nil })
	require.True(t, acknowledged, "later writes do not wait")
}

// reachZooKeeper cuts all brokers from ZooKeeper, or ends that.
func (c *shortReplicaCluster) reachZooKeeper(reached bool) {
	for _, n := range c.nodes {
		n.cutFromZK = !reached
		if n.up && !reached {
			n.zk.cut()
		}
	}
}

// stopAsPlanned stops a broker after a controlled shutdown.
func (c *shortReplicaCluster) stopAsPlanned(n *node) {
	req := kmsg.NewPtrControlledShutdownRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 3, n.id, n.broker.epoch
	n.broker.replicas.BeginShutdown()
	c.activeController().handleRequest(encodeAndDecode(req), func(kmsg.Response) {})
	c.runFor(time.Second)
	require.True(c.t, n.stopCleanly())
	c.runFor(2 * sessionTimeout)
}

// requireResponseAtOnce writes with acks=1.
func (c *shortReplicaCluster) requireResponseAtOnce(n *node, want error) {
	c.t.Helper()
	got := errNoResponse
	c.produceThen(n, 1, func(err error) { got = err })
	require.ErrorIs(c.t, got, want)
}

func TestAcks1WritesAreRefusedWhileALimitCannotBeRemoved(t *testing.T) {
	c := newLimitedCluster(t)
	leader := c.nodes[0]
	c.reachZooKeeper(false)
	var first error
	c.produceThen(leader, 1, func(err error) { first = err })
	c.runFor(time.Second)
	for range 3 {
		c.requireResponseAtOnce(leader, kerr.NotEnoughReplicas)
	}
	require.ErrorIs(t, first, kerr.NotEnoughReplicasAfterAppend)
	require.EqualValues(t, 11, c.log(leader).EndOffset(), "only the first write is stored")

	c.reachZooKeeper(true)
	c.runFor(10 * time.Second)
	c.requireResponseAtOnce(leader, nil)
}

// The documented limit: the hour after an acks=1 write is kept in memory only.
func TestARestartEndsTheHourInWhichAcks1WritesAreNeverRefused(t *testing.T) {
	c := newMinISRCluster(t)
	leader := c.nodes[0]
	c.requireResponseAtOnce(leader, nil)
	c.runFor(time.Second)
	c.stopAsPlanned(leader)
	leader.start()
	c.runFor(10 * time.Second)
	require.Equal(t, leader.id, c.state().Leader)
	c.stopAsPlanned(c.nodes[2])
	c.stopAsPlanned(c.nodes[1])
	require.NotEmpty(t, c.shownAsEligible(leader))

	c.reachZooKeeper(false)
	var refused error
	c.produceThen(leader, 1, func(err error) { refused = err })
	c.runFor(2 * time.Second)
	c.requireResponseAtOnce(leader, kerr.NotEnoughReplicas)
	require.ErrorIs(t, refused, kerr.NotEnoughReplicasAfterAppend)
	require.EqualValues(t, 2, c.log(leader).EndOffset(), "the first refused write is stored")
}

// The hosts stop in turn, and ZooKeeper loses its quorum before the producer has reached the last leader.
func TestAcks1WritesGoOnAfterAPlannedStopHasMovedTheLeadership(t *testing.T) {
	c := newMinISRCluster(t)
	c.requireResponseAtOnce(c.nodes[0], nil)
	c.runFor(time.Second)
	c.stopAsPlanned(c.nodes[0])
	c.stopAsPlanned(c.nodes[1])
	last := c.nodes[2]
	require.Equal(t, []int32{3}, c.state().ISR)
	require.Empty(t, c.shownAsEligible(last))

	c.reachZooKeeper(false)
	for range 5 {
		c.requireResponseAtOnce(last, nil)
		c.runFor(time.Second)
	}
	c.kill(last)
	c.reachZooKeeper(true)
	c.nodes[0].start()
	c.nodes[1].start()
	c.runFor(10 * time.Second)
	require.EqualValues(t, -1, c.state().Leader, "only broker 3 has the acknowledged records")
	last.start()
	c.runFor(10 * time.Second)
	require.Len(t, c.state().ISR, 3)
	require.EqualValues(t, 6, c.log(c.nodes[0]).HighWatermark())
}

func TestALoneEligibleLeaderServesAllCommittedRecords(t *testing.T) {
	c := newLimitedCluster(t)
	eligible := c.nodes[1]
	checkpoint := filepath.Join(filepath.Dir(c.log(c.nodes[0]).Dir()), "replication-offset-checkpoint")
	writeFile(eligible.disk, checkpoint, []byte("0\n1\n"+shortTP.Topic+" 0 7\n"))
	c.kill(c.nodes[0])
	eligible.start()
	c.runFor(2 * sessionTimeout)
	require.Equal(t, []int32{2}, c.state().ISR)
	require.EqualValues(t, 10, c.log(eligible).HighWatermark())
}

func TestAnEligibleReplicaEndsTheWaitOfAnEmptiedLastMember(t *testing.T) {
	c := newLimitedCluster(t)
	last := c.nodes[0]
	c.kill(last)
	last.replaceDisk(vfstest.NewCrashFS())
	c.runFor(2 * sessionTimeout)
	last.start()
	c.runFor(time.Second)
	require.EqualValues(t, -1, c.state().Leader)
	c.nodes[1].start()
	c.runFor(2 * time.Second)
	require.EqualValues(t, 10, c.log(last).HighWatermark())
	require.Nil(t, c.zk.leader.nodes[losses.Root])
}

func TestAReplicaThatMayLackRecordsIsNotEligible(t *testing.T) {
	set := func(c *shortReplicaCluster, path string, data []byte) {
		c.zk.onCommit = func(int64, transaction, *tree) {}
		_, err := c.zk.commit(adminSessionID, []zkstate.Op{zkstate.Set(path, data, zkstate.AnyVersion)})
		require.NoError(c.t, err)
		c.zk.onCommit = c.checkZKTransaction
	}
	for name, change := range map[string]func(*shortReplicaCluster){
		"a write with acks=1": func(c *shortReplicaCluster) { c.produceWithAcks(c.nodes[0], 1) },
		"a lower min.insync.replicas": func(c *shortReplicaCluster) {
			c.nodes[0].setMinISR(1)
			c.produceWithAcks(c.nodes[0], -1)
			c.nodes[0].broker.replicas.Flush()
			require.EqualValues(c.t, 10, c.log(c.nodes[0]).HighWatermark(), "the limit is not removed yet")
			c.runFor(100 * time.Millisecond)
			require.EqualValues(c.t, 11, c.log(c.nodes[0]).HighWatermark())
		},
		"an empty disk": func(c *shortReplicaCluster) { c.nodes[1].replaceDisk(vfstest.NewCrashFS()) },
		"a shortened segment": func(c *shortReplicaCluster) {
			disk := c.nodes[1].disk
			segment := filesOf(disk, c.log(c.nodes[0]).Dir(), ".log")[0]
			data := readFile(disk, segment)
			writeFile(disk, segment, data[:len(data)*9/10])
			c.nodes[1].damaged[shortTP] = true
		},
		"a state that Kafka wrote": func(c *shortReplicaCluster) { set(c, c.statePath(shortTP.Topic, 0), c.state().Encode()) },
		"a controller in between, which may have been Kafka's": func(c *shortReplicaCluster) {
			for _, n := range c.nodes {
				c.kill(n)
			}
			set(c, zkstate.ControllerEpochPath, zkstate.EncodeControllerEpoch(c.state().ControllerEpoch+1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newLimitedCluster(t)
			change(c)
			c.replaceLeader()
			c.runFor(10 * time.Second)
			require.EqualValues(t, -1, c.state().Leader)
			require.Empty(t, c.shownAsEligible(c.nodes[1]))
			c.nodes[0].start()
			c.runFor(5 * time.Second)
			require.Len(t, c.state().ISR, 3)
		})
	}
}
