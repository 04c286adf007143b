package runner

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

func TestADrainIsDoneOnlyIfTheBrokerIsEmpty(t *testing.T) {
	early, late := plan.Partition{Topic: "early"}, plan.Partition{Topic: "late"}
	for name, c := range map[string]struct {
		edited, hidden, stuck bool
		state                 State
		verdict               string
	}{
		"a later topic is moved too":      {state: Done, verdict: "it can be stopped"},
		"the new order stays listed":      {stuck: true, state: Done, verdict: "it can be stopped"},
		"an edited plan has no new round": {edited: true, state: Incomplete, verdict: "still has replicas of 1 partition"},
		"ACLs may hide replicas":          {hidden: true, state: Incomplete, verdict: "may not describe"},
	} {
		replicas, running := plan.Assignment{early: {3, 1}}, plan.Assignment{}
		world := func() *cluster.World {
			w := &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}}
			for _, at := range replicas.Partitions() {
				w.Partitions = append(w.Partitions, plan.Placed{Partition: at, Replicas: replicas[at]})
			}
			if c.hidden {
				w.MayHide = []int32{3}
			}
			w.SetBrokers()
			return w
		}
		p := &Plan{State: Running, Batch: 1, Drain: &Drain{Drain: reassignment.Drain{Brokers: []int32{3}}, Edited: c.edited}}
		p.Add(world(), plan.Assignment{early: {2, 1}})
		replicas[late] = []int32{3}
		console, reordered := newProcess(p), plan.Assignment{}
		for steps := 0; p.Open(); steps++ {
			require.Less(t, steps, 30, name)
			p = console.load()
			v := View{Replicas: replicas, Reassigning: running, Alive: []int32{1, 2, 3}}
			if p.NeedsWorld(v) {
				v.World = world()
			}
			e := p.Step(v, epoch)
			maps.Copy(reordered, e.MoveLeaders)
			maps.Copy(replicas, e.MoveLeaders)
			if c.stuck {
				maps.Copy(running, e.MoveLeaders)
			}
			for at, to := range e.Submit {
				require.Equal(t, plan.Assignment{early: {1, 3}}, reordered, "leaders move first")
				replicas[at] = to
				delete(running, at)
			}
			p.Submitted(e.Submit, nil)
			p.Elected(e.Elect, nil)
			console.save(p)
		}
		assert.Equal(t, c.state, p.State, name)
		assert.Contains(t, p.Drain.Verdict, c.verdict, name)
		assert.Equal(t, c.edited, replicas[late][0] == 3, name)
	}
}
