package runner

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/plan"
	"barnabas/tools/workflow/throttle"
)

func TestAPlanWhoseTopicIsMarkedForDeletionEndsAsCancelled(t *testing.T) {
	at := plan.Partition{Topic: "t"}
	p := &Plan{State: Cancelling, Batch: 1, Reassignments: []Reassignment{{Topic: "t", From: []int32{1}, To: []int32{2}, State: Copying}}}
	copying := View{Reassigning: plan.Assignment{at: {2}}, Replicas: plan.Assignment{at: {2, 1}}, Alive: []int32{1, 2}}
	e := p.Step(copying, epoch)
	require.Equal(t, []plan.Partition{at}, e.Cancel)
	p.Withdrawn(e.Cancel, nil)
	for range throttle.ForeignChecks {
		p.Step(View{Alive: []int32{1, 2}}, epoch)
	}
	assert.Equal(t, Cancelled, p.State)
	assert.Equal(t, 1, p.Count(Cancelled))
	assert.Equal(t, "the topic was deleted", p.Reassignments[0].Reason)
}
