package reassign

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestAWaitNamesWhatItWaitsFor(t *testing.T) {
	for want, left := range map[string]cluster.Left{
		"0 B left; waiting for offline replicas on broker 3": {Offline: []int32{3}},
		"moving; waiting for a leader of t-0":                {Leaderless: true, Bytes: -1},
		"waiting for replicas on broker 4 to join the ISR":   {Behind: []int32{4}},
	} {
		left.Partition = plan.Partition{Topic: "t"}
		left.Pace = &cluster.Pace{}
		assert.Contains(t, progressOf([]cluster.Left{left}, left.Bytes, left.Pace, nil).line(), want)
	}
}
