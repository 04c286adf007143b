package simulation

import (
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

// A broker loses power, and others shut down or are fenced before the controller has noticed.
func TestH20_APowerCutThatOverlapsOtherFailuresLosesNothingThatAReplicaHas(t *testing.T) {
	requirePasses(t, 120, "H20-overlap", func(d Tally) int { return 6 * d.Outsiders })
}

// newStoppedCluster has a partition on brokers 1, 2 and 3 with 10 committed records, of which only
// broker 3 has flushed more than 4. All brokers have crashed at once, before their next checkpoint.
func newStoppedCluster(t *testing.T, how crashKind, flush partition.FlushPolicy, containers bool) *shortReplicaCluster {
	c := &shortReplicaCluster{t: t}
	c.Sim = newSim(1, &c.trace, "", nil, scenario{defaults: true, containers: containers, groups: &groupKinds{}, prepare: func(s *Sim) {
		s.faultsOver, s.flush, s.zk.maxLag, s.logConfig.SegmentBytes = true, flush, 5*time.Millisecond, 1<<20
	}})
	t.Cleanup(c.close)
	c.runFor(time.Second)
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1, 2, 3}}}}
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(time.Second)
	for _, step := range []struct {
		records  int
		flushers []*node
	}{{4, c.nodes[:3]}, {6, c.nodes[2:3]}} {
		for range step.records {
			c.produce(c.nodes[0])
		}
		c.runFor(500 * time.Millisecond)
		for _, n := range step.flushers {
			require.NoError(t, c.log(n).Flush())
		}
	}
	require.EqualValues(t, 10, c.log(c.nodes[0]).HighWatermark())
	for _, n := range c.nodes {
		n.crash(how)
	}
	c.runFor(2 * sessionTimeout)
	return c
}

func TestAReplicaThatLostNothingLeadsAtOnce(t *testing.T) {
	for how, flush := range map[crashKind]partition.FlushPolicy{processCrash: partition.FlushThinISR, crashKind(vfstest.Synced): partition.FlushAlways} {
		c := newStoppedCluster(t, how, flush, false)
		c.nodes[1].start()
		c.runFor(time.Second)
		require.EqualValues(t, 2, c.state().Leader)
		require.EqualValues(t, 10, c.log(c.nodes[1]).EndOffset())
		require.Nil(t, c.zk.leader.nodes[losses.Root])
	}
}

func TestAMajorityStopsWaitingAndTheLateReplicaKeepsItsRecords(t *testing.T) {
	c := newStoppedCluster(t, crashKind(vfstest.Synced), partition.FlushThinISR, false)
	c.nodes[0].start()
	c.runFor(c.electionWait + time.Minute)
	require.EqualValues(t, -1, c.state().Leader, "one of three is no majority")
	c.nodes[1].start()
	c.runFor(c.electionWait - time.Second)
	require.EqualValues(t, -1, c.state().Leader)
	c.runFor(3 * time.Second)
	require.EqualValues(t, 1, c.state().Leader)
	l, _ := c.findingOf(c.incarnation(shortTP), c.state().LeaderEpoch)
	require.Equal(t, []any{extension.LossTimed, int64(4), []int32{3}}, []any{l.Cause, l.End, l.Absent})

	require.Equal(t, permitted, c.deposeController(nil))
	c.runFor(2 * time.Second)
	late := c.nodes[2]
	late.start()
	require.Less(t, c.log(late).HighWatermark(), int64(5), "it does not know that its records were committed")
	size := c.log(late).Size()
	c.runFor(5 * time.Second)
	require.Len(t, c.state().ISR, 3)
	quarantine := path.Join(c.log(late).Dir(), commitlog.QuarantineDir)
	dirs, err := late.disk.ReadDir(quarantine)
	require.NoError(t, err)
	kept := readFile(late.disk, path.Join(quarantine, dirs[0].Name(), "00000000000000000004.log"))
	require.EqualValues(t, size*6/10, len(kept))
	l, _ = c.findingOf(c.incarnation(shortTP), l.LeaderEpoch)
	require.Equal(t, []any{extension.LossTimed, false, 0}, []any{l.Cause, l.Agreed(), len(l.Awaited)}, "the finding stays")

	c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
	c.runFor(5 * time.Second)
	require.Empty(t, c.zk.leader.nodes[losses.Root].children, "the finding goes with its topic")
}

func TestH20_KilledContainersLoseNothing(t *testing.T) {
	requirePasses(t, 10, "H20-containers", func(d Tally) int { return d.ContainersKilled })
}

func TestAKilledContainerLeadsAtOnceUnlessItLostRecords(t *testing.T) {
	for how, leader := range map[crashKind]int32{processCrash: 2, crashKind(vfstest.Synced): -1} {
		c := newStoppedCluster(t, how, partition.FlushThinISR, true)
		writeFile(c.nodes[0].disk, path.Join(c.log(c.nodes[0]).Dir(), "00000000000000000000.log"), nil)
		c.nodes[0].start()
		c.runFor(time.Second)
		require.EqualValues(t, -1, c.state().Leader, "broker 1 has lost its segment")
		c.nodes[1].start()
		c.runFor(time.Second)
		require.Equal(t, leader, c.state().Leader)
		require.Nil(t, c.zk.leader.nodes[losses.Root])
	}
}

func TestAFindingExpiresOnceAllReplicasHaveAgreed(t *testing.T) {
	c := newStoppedCluster(t, processCrash, partition.FlushThinISR, false)
	c.electionWait = shortElectionWait
	start := func(n *node) {
		n.logEnds = nil // the host has rebooted after writing everything
		n.start()
		c.runFor(3 * time.Second)
	}
	start(c.nodes[0])
	start(c.nodes[1])
	l, _ := c.findingOf(c.incarnation(shortTP), c.state().LeaderEpoch)
	require.Equal(t, []any{[]int32{3}, false}, []any{l.Awaited, l.Agreed()})
	c.produce(c.nodes[0])
	start(c.nodes[2])
	l, _ = c.findingOf(c.incarnation(shortTP), l.LeaderEpoch)
	require.True(t, l.Agreed())

	require.Equal(t, permitted, c.deposeController(nil))
	c.runFor(55 * time.Minute)
	require.NotEmpty(t, c.zk.leader.nodes[losses.Root].children)
	c.runFor(10 * time.Minute)
	require.Empty(t, c.zk.leader.nodes[losses.Root].children)
}
