package simulation

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/writehold"
	"barnabas/zkstate"
)

func TestH65_PlannedElectionsLoseNoAcks1Write(t *testing.T) {
	requirePasses(t, 20, "H65", func(d Tally) int { return min(d.Holds/5, d.SuccessorsBehind) })
	without := plannedChanges
	without.handovers = false
	requireDetected(t, 10, without, "")
}

// writtenCluster has a partition on three brokers. Its preferred leader is not the controller, and a
// client writes to it with acks=1 every millisecond.
type writtenCluster struct {
	*shortReplicaCluster
	replicas              []int32
	first                 *node
	acknowledged, refused int
	stopped               bool
}

func newWrittenCluster(t *testing.T) *writtenCluster {
	c := &writtenCluster{shortReplicaCluster: &shortReplicaCluster{t: t}}
	c.Sim = newSim(1, &c.trace, "", nil, scenario{defaults: true, handovers: true, fencing: true, groups: &groupKinds{}, prepare: func(s *Sim) {
		s.faultsOver, s.zk.maxLag, s.logConfig.SegmentBytes = true, 5*time.Millisecond, 1<<20
	}})
	t.Cleanup(c.close)
	c.runFor(time.Second)
	c.replicas = []int32{1, 2, 3}
	if c.activeController().id == 1 {
		c.replicas = []int32{2, 1, 3}
	}
	c.first = c.nodes[c.replicas[0]-1]
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: c.replicas}}}
	c.create(zkstate.TopicPath(shortTP.Topic), topic.Encode())
	c.runFor(time.Second)
	return c
}

// keepWriting writes to every broker that takes itself for the leader, as clients with any metadata would.
func (c *writtenCluster) keepWriting() {
	for _, n := range c.nodes {
		if status, _ := n.broker.status(shortTP); n.up && status.IsLeader {
			c.produceThen(n, 1, func(err error) {
				if errors.Is(err, kerr.NotLeaderForPartition) {
					c.refused++
					return
				}
				require.NoError(c.t, err)
				c.acknowledged++
			})
		}
	}
	if !c.stopped {
		c.w.schedule(time.Millisecond, c.keepWriting)
	}
}

// requireExactHandover requires that change moves the leadership, and that the new leader has as many
// records more as were acknowledged meanwhile: none is lost, and no refused one is stored.
func (c *writtenCluster) requireExactHandover(change func()) {
	old := c.state().Leader
	before := c.log(c.nodes[old-1]).EndOffset()
	c.keepWriting()
	c.runFor(20 * time.Millisecond)
	change()
	for deadline := c.w.now + time.Minute; c.state().Leader == old; c.runFor(10 * time.Millisecond) {
		require.Less(c.t, c.w.now, deadline, "the leader stays")
	}
	c.runFor(100 * time.Millisecond)
	c.stopped = true
	c.runFor(time.Second)
	require.EqualValues(c.t, c.acknowledged, c.log(c.nodes[c.state().Leader-1]).EndOffset()-before)
	require.Positive(c.t, c.refused, "no write was held")
}

func (c *writtenCluster) reassign(target []int32) {
	plan := zkstate.EncodeReassignments([]zkstate.Reassignment{{TopicPartition: shortTP, Replicas: target}})
	c.create(zkstate.ReassignPartitionsPath, plan)
}

func (c *writtenCluster) electSecondReplica() {
	c.reassign(append(slices.Clone(c.replicas[1:]), c.first.id))
	c.runFor(200 * time.Millisecond)
	c.create(zkstate.PreferredReplicaElectionPath, zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{shortTP}))
}

func TestEachKindOfPlannedElectionKeepsExactlyTheAcknowledgedWrites(t *testing.T) {
	for name, change := range map[string]func(*writtenCluster){
		"preferred election":  (*writtenCluster).electSecondReplica,
		"reassignment":        func(c *writtenCluster) { c.reassign(c.replicas[1:]) },
		"controlled shutdown": func(c *writtenCluster) { c.first.shutDownInOrder(shutdownAttempts, func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newWrittenCluster(t)
			c.requireExactHandover(func() { change(c) })
		})
	}
	t.Run("handing back after fencing", func(t *testing.T) {
		c := newWrittenCluster(t)
		c.faultsOver = false
		c.faults = faults{}
		c.first.stalledUntil = c.w.now + time.Hour
		for deadline := c.w.now + time.Minute; c.state().Leader == c.first.id; c.runFor(10 * time.Millisecond) {
			require.Less(t, c.w.now, deadline, "the broker is not fenced")
		}
		c.runFor(200 * time.Millisecond)
		c.requireExactHandover(func() { c.first.stalledUntil = 0 })
		require.Equal(t, c.first.id, c.state().Leader)
		require.Contains(t, c.trace.String(), "its leaderships return")
	})
}

func TestHeldWritesAreAppendedIfTheControllerLosesZooKeeper(t *testing.T) {
	c := newWrittenCluster(t)
	c.electSecondReplica()
	for deadline := c.w.now + time.Second; c.Done.Holds == 0; c.runFor(100 * time.Microsecond) {
		require.Less(t, c.w.now, deadline, "no hold begins")
	}
	c.reachZooKeeper(false)
	result := errNoResponse
	c.produceThen(c.first, 1, func(err error) { result = err })
	c.runFor(writehold.MaxHold - time.Second)
	require.ErrorIs(t, result, errNoResponse)
	require.Zero(t, c.log(c.first).EndOffset())
	c.runFor(time.Second + tickEvery)
	require.NotErrorIs(t, result, errNoResponse)
}

func TestNoWriteIsHeldWhileTheControllerLacksZooKeeper(t *testing.T) {
	c := newWrittenCluster(t)
	c.reachZooKeeper(false)
	c.first.shutDownInOrder(shutdownAttempts, func() {})
	for range 10 {
		c.runFor(50 * time.Millisecond)
		c.requireResponseAtOnce(c.first, nil)
	}
	require.Zero(t, c.Done.Holds+c.Done.SuccessorsBehind)
}
