package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
	"barnabas/zkstate/losses"
	"barnabas/zkstate/shorttopic"
)

const shortName = topicref.Offsets

// shortCluster has a marked topic whose three partitions are on broker 1.
type shortCluster struct{ *harness }

func newShortCluster(t *testing.T, minISR string) shortCluster {
	s := shortCluster{newHarness(t)}
	t.Cleanup(func() { s.core.Stop(s.now) })
	s.core.cfg.RaiseShortTopics = true
	s.join(1)
	s.runLine("put /config/changes; topic " + shortName + " 1 1 1; topic user 1")
	s.setMinISR("1")
	s.put(shorttopic.Path(shortName), shorttopic.Mark{Replicas: map[int32][]int32{0: {1}, 1: {1}, 2: {1}}, MinISR: minISR}.Encode(), 0)
	s.runLine("session")
	return s
}

// join registers brokers of this release.
func (s shortCluster) join(ids ...int32) {
	for _, id := range ids {
		s.runLine(fmt.Sprint("broker ", id))
		s.put(brokerstate.RunningPath(id), brokerstate.Running{BrokerEpoch: s.nodes[zkstate.BrokerIDPath(id)].czxid}.Encode(), 0)
	}
}

func (s shortCluster) review() { s.runLine("timer short-topics") }

func (s shortCluster) setMinISR(value string) {
	s.put(zkstate.EntityPath(zkstate.TopicEntity, shortName), zkstate.EntityConfig{"cleanup.policy": "compact", "min.insync.replicas": value}.Encode(), 0)
}

func (s shortCluster) config() zkstate.EntityConfig {
	config, err := zkstate.DecodeEntityConfig(s.nodes[zkstate.EntityPath(zkstate.TopicEntity, shortName)].data)
	require.NoError(s.t, err)
	return config
}

func (s shortCluster) marked() bool { return s.nodes[shorttopic.Path(shortName)] != nil }

func (s shortCluster) partitions() []numberedPartition {
	return s.core.cluster.topics[shortName].partitionsInOrder()
}

func (s shortCluster) replicas() (all [][]int32) {
	for _, p := range s.partitions() {
		all = append(all, p.assignment.replicas)
	}
	return all
}

// setISR lets the leader of a partition request an ISR.
func (s shortCluster) setISR(partition int, isr string) {
	l := s.partitions()[partition].leadership
	s.runLine(fmt.Sprintf("ask isr %s-%d broker=%d epoch=%d version=%d to=%s epochs=current", shortName, partition, l.leader, l.leaderEpoch, l.version, isr))
	require.Len(s.t, s.partitions()[partition].leadership.isr, 1+strings.Count(isr, ","))
}

func (s shortCluster) catchUp() {
	for i := range s.partitions() {
		s.setISR(i, "1,2,3")
	}
}

var (
	onFirstBroker  = [][]int32{{1}, {1}, {1}}
	onThreeBrokers = [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}
)

func TestAShortTopicGetsThreeReplicasAndThenItsMinimum(t *testing.T) {
	for minISR, want := range map[string]zkstate.EntityConfig{
		"":  {"cleanup.policy": "compact"},
		"2": {"cleanup.policy": "compact", "min.insync.replicas": "2"},
	} {
		s := newShortCluster(t, minISR)
		s.join(2)
		assert.False(t, s.core.cluster.reviewTimerRunning, "two brokers have nothing to review")
		s.review()
		assert.Equal(t, onFirstBroker, s.replicas())

		s.join(3)
		assert.True(t, s.core.cluster.reviewTimerRunning)
		s.review()
		assert.Equal(t, onThreeBrokers, s.replicas())
		assert.Equal(t, []int32{1}, s.core.cluster.topics["user"].partition(0).assignment.replicas)

		s.runLine("resign; session")
		s.catchUp()
		s.setISR(2, "1,2")
		s.review()
		assert.True(t, s.marked(), "an ISR is not full")
		assert.Equal(t, "1", s.config()["min.insync.replicas"])

		s.setISR(2, "1,2,3")
		s.review()
		assert.False(t, s.marked())
		assert.Equal(t, want, s.config())
		assert.Len(t, s.children(zkstate.ConfigChangesPath), 1)
		for _, p := range s.partitions() {
			assert.Equal(t, p.id+1, p.leadership.leader)
		}
		assert.False(t, s.core.cluster.reviewTimerRunning)
	}
}

func TestAShortTopicWaitsForThreeUndrainedBrokersOfThisRelease(t *testing.T) {
	for name, third := range map[string]func(shortCluster){
		"Kafka":                    func(s shortCluster) { s.runLine("broker 3") },
		"back at an older release": func(s shortCluster) { s.join(3); s.runLine("bounce 3") },
		"drained":                  func(s shortCluster) { s.join(3); s.runLine("put " + brokerstate.DrainedRoot + "/3") },
		"shutting down":            func(s shortCluster) { s.join(3); s.runLine("ask shutdown broker=3") },
	} {
		s := newShortCluster(t, "")
		s.join(2)
		third(s)
		s.review()
		assert.Equal(t, onFirstBroker, s.replicas(), name)
		s.join(4)
		s.review()
		assert.Equal(t, []int32{1, 2, 4}, s.replicas()[0], name)
	}
}

func TestATopicWithoutAValidMarkIsNotRaised(t *testing.T) {
	for _, command := range []string{"delete %s", `set %s {"version":2}`, "set %s junk"} {
		s := newShortCluster(t, "")
		s.runLine(fmt.Sprintf(command, shorttopic.Path(shortName)))
		s.join(2, 3)
		s.review()
		assert.Equal(t, onFirstBroker, s.replicas(), command)
		assert.False(t, s.core.cluster.reviewTimerRunning, command)
	}
}

func TestARaiseIsCancelledWhileAnAddedBrokerIsStopped(t *testing.T) {
	s := newShortCluster(t, "")
	s.join(2, 3)
	s.review()
	s.runLine("lost 3")
	s.review()
	assert.Equal(t, onFirstBroker, s.replicas())
	assert.True(t, s.marked())

	s.join(3)
	s.review()
	assert.Equal(t, onThreeBrokers, s.replicas())
}

func TestARaiseIsNotCancelledWhileAnAddedReplicaMayHaveTheOnlyCopy(t *testing.T) {
	s := newShortCluster(t, "")
	s.join(2, 3)
	s.review()
	s.setISR(0, "1,2")
	s.runLine("lost 3; lost 1")
	s.review()
	assert.Equal(t, onThreeBrokers, s.replicas())
}

func TestAnOperatorsReassignmentEndsTheRaising(t *testing.T) {
	for name, operator := range map[string]func(shortCluster){
		"by the API": func(s shortCluster) { s.runLine("ask reassign " + shortName + "-0 to=1") },
		"by the znode": func(s shortCluster) {
			s.runLine(`create /admin/reassign_partitions {"version":1,"partitions":[{"topic":"` + shortName + `","partition":0,"replicas":[1]}]}`)
		},
		"a cancellation": func(s shortCluster) {
			s.review()
			s.runLine(fmt.Sprintf("ask reassign %[1]s-0 %[1]s-1 %[1]s-2", shortName))
		},
		"under another controller": func(s shortCluster) {
			s.runLine("resign; set " + zkstate.TopicPath(shortName) + ` {"version":3,"partitions":{"0":[1,2],"1":[1],"2":[1]}}; session`)
		},
	} {
		s := newShortCluster(t, "2")
		s.join(2, 3)
		operator(s)
		s.review()
		assert.False(t, s.marked(), name)
		assert.Equal(t, onFirstBroker[1:], s.replicas()[1:], name)
		assert.Equal(t, "1", s.config()["min.insync.replicas"], name)
	}
}

func TestARefusedReassignmentLeavesTheMark(t *testing.T) {
	s := newShortCluster(t, "")
	s.runLine("ask reassign " + shortName + "-0 to=1,9")
	assert.True(t, s.marked())
}

func TestARaiseKeepsTheMinimumThatAnOperatorHasSet(t *testing.T) {
	s := newShortCluster(t, "2")
	s.join(2, 3)
	s.review()
	s.catchUp()
	s.setMinISR("3")
	s.review()
	assert.False(t, s.marked())
	assert.Equal(t, "3", s.config()["min.insync.replicas"])
}

func TestARaiseSpreadsReplicasOverRacksAndLeadersOverBrokers(t *testing.T) {
	racks := map[int32]string{1: "a", 2: "a", 3: "b", 4: "b", 5: "c", 6: "c"}
	p := newRaisePlacement([]int32{1, 2, 3, 4, 5, 6}, func(id int32) string { return racks[id] }, nil)
	leaders := map[int32]int{}
	for range 50 {
		replicas := p.raise([]int32{1})
		assert.Contains(t, replicas, int32(1))
		assert.Equal(t, []string{"a", "b", "c"}, slices.Sorted(slices.Values([]string{racks[replicas[0]], racks[replicas[1]], racks[replicas[2]]})))
		leaders[replicas[0]]++
	}
	assert.Equal(t, map[int32]int{1: 10, 3: 10, 4: 10, 5: 10, 6: 10}, leaders)
}

func TestAnOnlyReplicaThatReturnsEmptyIsRecordedAsALoss(t *testing.T) {
	s := newHarness(t)
	defer s.core.Stop(s.now)
	s.runLine("brokers 1 2; topic t 2; session; lost 2")
	s.logs["2 t-0"] = replicaLog{Log: logreport.Log{Emptied: true}}
	s.runLine("broker 2")
	require.Contains(t, s.nodes, losses.Path("t"))
	recorded := losses.Decode("t", s.nodes[losses.Path("t")].data).Losses
	require.Len(t, recorded, 1)
	assert.Equal(t, extension.LossEmptied, recorded[0].Cause)
}
