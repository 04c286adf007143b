package controlplane

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// The plan is larger than a batch. Its topics are small, since Kafka rewrites a topic's znode for
// each partition.
const planTopics, planPartitions = 24, 50

func TestKafkasControllerCompletesALargePlanThatBarnabasBegan(t *testing.T) {
	type moment struct {
		name    string
		reached func(zkstate.ReplicaAssignment) bool
	}
	for _, at := range lane.Sample(t, []moment{
		{"at the first start", func(a zkstate.ReplicaAssignment) bool { return slices.Contains(a.Replicas, 3) }},
		{"at the first completion", func(a zkstate.ReplicaAssignment) bool { return !slices.Contains(a.Replicas, 2) }},
	}, 0) { // each takes Kafka's controller minutes
		t.Run(at.name, func(t *testing.T) {
			m := startMixed(t, "3.9", "3.9.1", "3.9.1")
			require.Equal(t, int32(1), m.controller())
			topics := m.startLargePlan()

			// Eventually polls too seldom to stop the controller between two batches.
			for deadline := time.Now().Add(timeout); len(m.partitionsWith(topics, at.reached)) == 0; {
				require.True(t, time.Now().Before(deadline), "the plan does not advance")
			}
			m.c.Brokers[0].Kill(t)
			unfinished := func(a zkstate.ReplicaAssignment) bool { return !slices.Equal(a.Replicas, []int32{3}) }
			cluster.OpenRegistry(t, m.c.ZooKeeper).AwaitGone(t, m.c.Brokers[0]) // its last write has arrived
			takenOver := m.partitionsWith(topics, unfinished)
			require.NotEmpty(t, takenOver, "nothing was left for Kafka's controller")

			for left := len(takenOver); left > 0; left = len(m.partitionsWith(topics, unfinished)) {
				cluster.Eventually(t, timeout, func(try *assert.CollectT) {
					assert.Less(try, len(m.partitionsWith(topics, unfinished)), left, "the plan advances")
				})
				time.Sleep(time.Second) // the reads would slow the controller's writes
			}
			cluster.Eventually(t, timeout, func(try *assert.CollectT) {
				_, err := m.zk.One(lane.Patience(t), zkstate.Exists(zkstate.ReassignPartitionsPath))
				assert.ErrorIs(try, err, zkstate.ErrNoNode)
			})
			for _, topic := range topics {
				m.waitISR(topic, 0, 3)
				require.Equal(t, int64(2), m.endOffset(topic, 0), topic)
			}
			// As with Kafka's, a killed controller may not have sent StopReplica for what it had completed.
			for _, name := range takenOver {
				cluster.Eventually(t, timeout, func(try *assert.CollectT) { assert.NoDirExists(try, filepath.Join(m.c.Brokers[1].Dir, name)) })
			}
		})
	}
}

// startLargePlan creates topics on broker 2, and requests their reassignment to broker 3 by the znode,
// which outlasts a controller.
func (m *mixedCluster) startLargePlan() (topics []string) {
	var plan []zkstate.Reassignment
	for i := range planTopics {
		topic := fmt.Sprintf("wide%02d", i)
		topics = append(topics, topic)
		cluster.CreateTopicOn(m.t, m.recordClient, topic, slices.Repeat([][]int32{{2}}, planPartitions))
		for p := range int32(planPartitions) {
			plan = append(plan, zkstate.Reassignment{TopicPartition: topicref.TopicPartition{Topic: topic, Partition: p}, Replicas: []int32{3}})
		}
	}
	for _, topic := range topics {
		m.write(topic, 0, 2)
	}
	_, err := m.zk.One(lane.Patience(m.t), zkstate.Create(zkstate.ReassignPartitionsPath, zkstate.EncodeReassignments(plan)))
	require.NoError(m.t, err)
	return topics
}

// partitionsWith returns the names of the partitions whose stored assignment matches.
func (m *mixedCluster) partitionsWith(topics []string, matches func(zkstate.ReplicaAssignment) bool) (names []string) {
	for _, topic := range topics {
		r, err := m.zk.One(lane.Patience(m.t), zkstate.Get(zkstate.TopicPath(topic)))
		require.NoError(m.t, err)
		assignment, err := zkstate.DecodeTopicAssignment(r.Data)
		require.NoError(m.t, err)
		for p, a := range assignment.Partitions {
			if matches(a) {
				names = append(names, fmt.Sprint(topic, "-", p))
			}
		}
	}
	return names
}
