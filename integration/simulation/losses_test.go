package simulation

import (
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/commitlog"
	"barnabas/broker/partition"
	"barnabas/broker/vfs"
	"barnabas/internal/extension"
	"barnabas/internal/losses"
	"barnabas/zkstate"
)

// A broker loses power, and others shut down or are fenced before the controller has noticed.
func TestH20_APowerCutThatOverlapsOtherFailuresLosesNothingThatAReplicaHas(t *testing.T) {
	requirePasses(t, 30, "H20-overlap", func(d Tally) int { return 3 * d.Outsiders })
}

// newStoppedCluster has a partition on brokers 1, 2 and 3 with 10 committed records, of which only
// broker 3 has flushed more than 4. All brokers have crashed at once, before their next checkpoint.
func newStoppedCluster(t *testing.T, how crashKind, flush partition.FlushPolicy) *shortReplicaCluster {
	c := &shortReplicaCluster{t: t}
	c.Sim = newSim(1, &c.trace, "", nil, scenario{defaults: true, groups: &groupKinds{}, prepare: func(s *Sim) {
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
	for how, flush := range map[crashKind]partition.FlushPolicy{processCrash: partition.FlushThinISR, crashKind(vfs.Synced): partition.FlushAlways} {
		c := newStoppedCluster(t, how, flush)
		c.nodes[1].start()
		c.runFor(time.Second)
		require.EqualValues(t, 2, c.state().Leader)
		require.EqualValues(t, 10, c.log(c.nodes[1]).EndOffset())
		require.Nil(t, c.zk.leader.nodes[losses.Root])
	}
}

func TestAMajorityStopsWaitingAndTheLateReplicaKeepsItsRecords(t *testing.T) {
	c := newStoppedCluster(t, crashKind(vfs.Synced), partition.FlushThinISR)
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

	c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
	c.runFor(5 * time.Second)
	require.Empty(t, c.zk.leader.nodes[losses.Root].children, "the finding goes with its topic")
}
