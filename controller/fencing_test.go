package controller

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate/liveness"
)

// stalledDisk returns the fencing of brokers 1 to 4 while one has a stalled disk.
func stalledDisk(id int32) liveness.Fencing {
	reports := liveness.Reports{1: {}, 2: {}, 3: {}, 4: {}}
	reports[id] = liveness.Published{Report: liveness.Report{Stalled: []string{"/data"}}}
	return liveness.Judge(reports)
}

func TestAFaultElectsNoReplicaThatMayHaveLostRecords(t *testing.T) {
	all := []int32{1, 2, 3}
	in := candidate{current: leadership{leader: 1, leaderEpoch: 5, isr: all}, replicas: all, online: all, unconfirmed: []int32{2}}
	got, changed := electAroundFault(in, stalledDisk(1), 4, 2)
	assert.True(t, changed)
	assert.Equal(t, leadership{leader: 3, leaderEpoch: 6, isr: []int32{2, 3}}, got)

	in.current.leader = 2
	_, changed = electAroundFault(in, stalledDisk(1), 4, 2)
	assert.False(t, changed, "a restarted leader is not relied on")
}

func TestAStalledReplicaJoinsOnlyAnISRThatIsTooSmall(t *testing.T) {
	c, tp := newCluster(1), topicref.TopicPartition{Topic: "t", Partition: 0}
	c.addTopic("t", topicref.TopicID{}).minISR, c.fences = 2, stalledDisk(3)
	assert.False(t, c.mayJoinISR(3, tp, leadership{leader: 1, isr: []int32{1, 2}}))
	assert.True(t, c.mayJoinISR(3, tp, leadership{leader: 1, isr: []int32{1}}))
	assert.True(t, c.mayJoinISR(4, tp, leadership{leader: 1, isr: []int32{1, 2}}))
}

func TestANewControllerGivesBackWhatItsPredecessorMoved(t *testing.T) {
	c := NewCore(CoreConfig{Probation: time.Second})
	c.cluster = newCluster(1)
	topic := c.cluster.addTopic("t", topicref.TopicID{})
	for id, p := range []struct{ replicas, isr []int32 }{{[]int32{1, 2}, []int32{2}}, {[]int32{1, 2}, []int32{2, 1}}, {[]int32{2, 1}, []int32{2}}} {
		topic.addPartition(int32(id), assignment{replicas: p.replicas})
		topic.partition(int32(id)).leadership = &leadership{leader: 2, isr: p.isr}
	}
	c.cluster.fences = stalledDisk(1)
	c.recordFences()
	assert.Equal(t, map[topicref.TopicPartition]bool{{Topic: "t", Partition: 0}: true}, c.cluster.fenceRecords[1].displaced)
}

func TestProbationDoublesWhileABrokerKeepsFailing(t *testing.T) {
	c := NewCore(CoreConfig{Probation: 10 * time.Second})
	c.now, c.cluster, c.liveness = time.Unix(1, 0), newCluster(1), liveness.Reports{1: {}}
	c.cluster.brokers[1] = &broker{id: 1}
	failAndRecover := func() (probation time.Duration) {
		c.cluster.fences = stalledDisk(1)
		assert.True(t, c.recordFences())
		for c.cluster.fences = (liveness.Fencing{}); c.recordFences(); probation += time.Second {
			c.now = c.now.Add(time.Second)
		}
		return probation
	}
	for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 300, 300} {
		assert.Equal(t, seconds*time.Second, failAndRecover())
	}
	c.now = c.now.Add(fenceHistoryWindow)
	assert.Equal(t, 10*time.Second, failAndRecover())
}

func TestAnInvalidMinISRPreventsISRShrinking(t *testing.T) {
	assert.Equal(t, 2, decodeMinISR([]byte(`{"version":1,"config":{}}`), 2))
	assert.Equal(t, 3, decodeMinISR([]byte(`{"version":1,"config":{"min.insync.replicas":" 3"}}`), 2))
	assert.Equal(t, math.MaxInt, decodeMinISR([]byte(`{"version":1,"config":{"min.insync.replicas":"x"}}`), 2))
	assert.Equal(t, math.MaxInt, decodeMinISR([]byte(`{`), 2))
}
