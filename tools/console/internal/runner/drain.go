package runner

import (
	"slices"
	"strings"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// Drain is the state of a plan that empties brokers.
type Drain struct {
	reassignment.Drain
	Topics []string `json:"topics,omitempty"` // the selection, as in the form
	Match  string   `json:"match,omitempty"`
	// Edited means that the user has left replicas on the brokers, which another round would move.
	Edited       bool   `json:"edited,omitempty"`
	LeadersMoved bool   `json:"leaders_moved,omitempty"` // in this round
	Joined       bool   `json:"joined,omitempty"`        // another client is reassigning what is left
	Verdict      string `json:"verdict,omitempty"`       // of the last read-back
	Empty        bool   `json:"empty,omitempty"`
}

// NeedsWorld reports whether a view must also have the World: at the start of a drain's round, and at
// its end.
func (p *Plan) NeedsWorld(v View) bool {
	switch {
	case p.Drain == nil, p.Over(), p.Count(Submitting, Copying, Electing) > 0:
		return false
	case p.Count(Pending) > 0:
		return p.State == Running && !p.Drain.LeadersMoved
	case p.Drain.Joined && len(v.Reassigning) > 0 && p.State != Cancelling: // the World is costly to poll
		return false
	}
	return !p.restoring(v)
}

// moveLeaders starts a round. If the console is killed before it has sent the effect, the leaders move
// when their reassignments complete.
func (p *Plan) moveLeaders(w *cluster.World, e *Effects) {
	_, pending := p.Assignments(Pending)
	now, orders := reassignment.Replicas(w), p.Drain.LeadersFirst(w, pending)
	e.MoveLeaders = plan.Assignment{}
	for i := range p.Reassignments {
		m := &p.Reassignments[i]
		at := m.Partition()
		if orders[at] != nil && slices.Equal(now[at], m.From) { // another client's change is left alone
			m.Reordered = orders[at]
			e.MoveLeaders[at] = orders[at]
		}
	}
	p.Drain.LeadersMoved = true
}

// readBack ends a round. It reports whether the drain has ended, and otherwise adds the next round or
// waits for the reassignments of another client.
func (p *Plan) readBack(w *cluster.World, now time.Time) (ended bool) {
	d := p.Drain
	// A cancellation or a change by another client is taken as a request to stop the drain.
	goesOn := p.State != Cancelling && p.Count(Failed) == 0 && !d.Edited
	d.Joined = goesOn && len(d.Work(w, nil).Joined) > 0
	if d.Joined {
		return false
	}
	if goesOn && p.nextRound(w, now) {
		return false
	}
	var texts []string
	d.Empty = true
	for _, v := range d.Verdicts(w) {
		texts = append(texts, v.Text)
		d.Empty = d.Empty && !v.Left && !v.Unknown
	}
	d.Verdict = strings.Join(texts, " ")
	return true
}

// nextRound reports whether it has added a round.
func (p *Plan) nextRound(w *cluster.World, now time.Time) bool {
	round, err := p.Drain.Next(w)
	if round != nil {
		err = reassignment.CheckSpace(w, w.Preview(round.To).Shares...)
	}
	if err != nil {
		p.note(now, "", "The drain cannot go on: %v", err)
		return false
	}
	if round == nil {
		return false
	}
	p.note(now, "", "%s", round.Note)
	p.Add(w, round.To)
	p.Drain.LeadersMoved = false
	return true
}
