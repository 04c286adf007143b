package native

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
)

var t0, t1 = plan.Partition{Topic: "t"}, plan.Partition{Topic: "t", ID: 1}

// midDrain moves t-0 from broker 3 to 2, and gives t-1 a second replica on broker 4.
func midDrain() *cluster.World {
	w := &cluster.World{Moving: cluster.Moves{
		t0: {Replicas: []int32{2, 3}, Adding: []int32{2}, Removing: []int32{3}},
		t1: {Replicas: []int32{1, 4}, Adding: []int32{4}},
	}}
	w.Partitions = []plan.Placed{placed("t", 0, 0, 2), placed("t", 1, 0, 1, 4)}
	return w
}

func TestARepeatedChangeOfTheReplicationFactorJoinsItsReassignments(t *testing.T) {
	w, none := midDrain(), plan.Assignment{}
	w.Moves = func(plan.Partition) bool { return true }
	assert.Equal(t, plan.Assignment{t1: {1, 4}}, factorWork(w, none, 2).Joined)
	assert.Empty(t, factorWork(w, none, 1).Joined, "t-0 has one replica before and after")
}

func TestAWaitNamesWhatItWaitsFor(t *testing.T) {
	for want, left := range map[string]cluster.Left{
		"0 B left; waiting for offline replicas on broker 3": {Offline: []int32{3}},
		"moving; waiting for a leader of t-0":                {Leaderless: true, Bytes: -1},
		"waiting for replicas on broker 4 to join the ISR":   {Behind: []int32{4}},
	} {
		left.Partition = t0
		left.Pace = &cluster.Pace{}
		assert.Contains(t, progressOf([]cluster.Left{left}, left.Bytes, left.Pace, nil).line(), want)
	}
}
