package recovery

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
)

func TestTheBrokerThatRanLastKnowsTheDrainedOnes(t *testing.T) {
	for name, c := range map[string]struct {
		reports []Report
		want    []int32
	}{
		"no file":               {[]Report{{StampedMs: 1}}, nil},
		"drained after a stop":  {[]Report{{StampedMs: 1, Drained: []int32{}}, {StampedMs: 2, Drained: []int32{3}}}, []int32{3}},
		"cleared after a stop":  {[]Report{{StampedMs: 2, Drained: []int32{}}, {StampedMs: 1, Drained: []int32{3}}}, []int32{}},
		"the last one is older": {[]Report{{StampedMs: 1, Drained: []int32{3}}, {StampedMs: 2}}, []int32{3}},
	} {
		assert.Equal(t, c.want, lastDrained(c.reports), name)
	}
}

func TestOnlyLostDrainedMarksAreWritten(t *testing.T) {
	reports, choices := reportsOf([]Replica{replica(0, 5, 5, 0, 0)})
	reports[0].Drained = []int32{2, 3}
	plan, err := NewPlan(reports, Tree{brokerstate.DrainedRoot: {Children: []string{"2"}}}, choices)
	require.NoError(t, err)
	for id, want := range map[string]bool{"2": false, "3": true} {
		assert.Equal(t, want, slices.ContainsFunc(plan.ops, func(op zkstate.Op) bool { return op.Path == brokerstate.DrainedRoot+"/"+id }), id)
	}
}
