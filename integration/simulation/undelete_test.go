package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/controller"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// newKeepingCluster returns a cluster that keeps deleted topics, and has no faults.
func newKeepingCluster(t *testing.T) *shortReplicaCluster {
	c := &shortReplicaCluster{t: t}
	c.Sim = newSim(1, &c.trace, "", nil, scenario{undeletes: true, groups: &groupKinds{}, prepare: func(s *Sim) {
		s.ibp, _ = controller.ParseIBP("3.9")
		s.alterPartition, s.alterPartitionVersion = true, 3
		s.faultsOver, s.zk.maxLag = true, 5*time.Millisecond
	}})
	t.Cleanup(c.close)
	c.runFor(time.Second)
	return c
}

func (c *shortReplicaCluster) createReplicated(name string) topicref.TopicID {
	topic := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{1, 2, 3}}}}
	c.create(zkstate.TopicPath(name), topic.Encode())
	c.runFor(300 * time.Millisecond)
	a, _, _ := c.topicNode(name)
	return a.ID
}

// A deletion takes each replica out of the ISR in a new leader epoch, after the topic is recorded.
func TestH62_AnUndeletedTopicIsAboveTheLeaderEpochsOfItsDeletion(t *testing.T) {
	c := newKeepingCluster(t)
	id := c.createReplicated(shortTP.Topic)
	c.produce(c.nodes[0])
	recorded, highest := c.state().LeaderEpoch, int32(0)
	c.create(zkstate.DeleteTopicPath(shortTP.Topic), nil)
	require.NoError(t, c.w.runUntil(c.w.now+time.Second, func() error {
		highest = max(highest, c.state().LeaderEpoch)
		return c.checkStep()
	}))
	require.Greater(t, highest, recorded)

	c.undeletes.send(undelete.Command{Verb: undelete.Undelete, ID: "1", Topic: shortTP.Topic, TopicID: id.String()}, 0, 40)
	for c.Done.Undeletes == 0 {
		require.Less(t, c.w.now, time.Minute)
		require.NoError(t, c.w.runUntil(c.w.now+time.Second, func() error {
			if state, exists := c.facts.states[c.statePath(shortTP.Topic, 0)]; exists {
				require.Greater(t, state.LeaderEpoch, highest)
			}
			return c.checkStep()
		}))
	}
}

func TestDeletedTopicsExpireWhileMoreAreDeleted(t *testing.T) {
	c := newKeepingCluster(t)
	for i, began := 0, c.w.now; c.Done.RecordsRemoved == 0; i++ {
		require.Less(t, c.w.now-began, 2*deletedRetention)
		name := fmt.Sprint("t", i)
		c.createReplicated(name)
		c.create(zkstate.DeleteTopicPath(name), nil)
	}
}
