package runner

import (
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/tools/workflow/throttle"
)

// throttles are the configs that the current batch needs.
func (p *Plan) throttles() []Write {
	moves := cluster.Moves{}
	for _, m := range p.Reassignments {
		if p.Rate > 0 && (m.State == Submitting || m.State == Copying) {
			moves[m.Partition()] = reassignment.MoveOf(m.From, m.To)
		}
	}
	return throttle.Configs(moves, p.Rate)
}

// throttle sets the configs that the batch needs, restores the others, and reports whether the
// batch's throttle is in effect. While a batch copies, a rate set by another client is left alone.
func (p *Plan) throttle(v View, submitting bool, e *Effects, now time.Time) bool {
	in := throttle.Input{
		Wanted: p.throttles(), Enforce: submitting || !p.Applied && p.Count(Copying) > 0, Hold: p.Quiet > 0,
		Configs: v.Configs, Alive: v.Alive, Deleted: map[string]bool{},
	}
	for _, c := range p.Claims {
		if _, exists := v.Replicas[plan.Partition{Topic: c.Topic}]; c.Topic != "" && !exists {
			in.Deleted[c.Topic] = true
		}
	}
	r := p.Claims.Step(in)
	e.Changes = r.Changes
	if in.Enforce {
		p.Applied = r.Applied
	}
	if r.Waiting != "" {
		p.Waiting = r.Waiting
	}
	for _, text := range r.Notes {
		p.noteOnce(now, text)
	}
	return r.Applied
}
