package runner

import (
	"fmt"
	"slices"
	"time"

	"barnabas/admin/plan"
)

// Metadata and configs reach brokers after the controller has changed them, so a view can be
// behind. These are the numbers of consecutive views after which it is believed.
const (
	settleChecks  = 3  // that a change is undone
	foreignChecks = 10 // that another client changed something
)

// View is the cluster as a step sees it. Moving is read before Replicas.
type View struct {
	Moving   plan.Assignment // the targets of all running reassignments
	Replicas plan.Assignment // of the topics in Needs; without deleted topics
	Alive    []int32
	Configs  map[Key]string // the overrides in Needs that could be read; "" if there is none
}

// Write sets a config, or deletes it if Value is empty.
type Write struct {
	Key
	Value string
}

// Effects are the requests to send after the plan is saved.
type Effects struct {
	Writes []Write
	Submit plan.Assignment  // report the response to Submitted
	Elect  []plan.Partition // report the response to Elected
	Cancel []plan.Partition
}

// Needs lists the topics whose replicas, and the configs whose values, the next view must have.
func (p *Plan) Needs() (topics []string, keys []Key) {
	for _, m := range p.Moves {
		if m.Active() {
			topics = append(topics, m.Topic)
		}
	}
	for _, w := range p.throttles() {
		keys = append(keys, w.Key)
	}
	for _, c := range p.Claims {
		if !slices.Contains(keys, c.Key) {
			keys = append(keys, c.Key)
		}
		if c.Topic != "" {
			topics = append(topics, c.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics), keys
}

// Step advances the plan by one view.
func (p *Plan) Step(v View, now time.Time) Effects {
	e := Effects{Submit: plan.Assignment{}}
	p.Waiting = ""
	own := 0
	var ready []Move
	for i := range p.Moves {
		m := &p.Moves[i]
		if m.State == Pending && p.State == Cancelling {
			m.State = Cancelled
		}
		if !m.Active() {
			continue
		}
		if slices.Equal(v.Moving[m.Partition()], m.To) {
			own++
		}
		if p.follow(m, v, &e) {
			ready = append(ready, *m)
		}
	}
	// Another client shares the throttle configs. It gets time to start its next batch or to
	// restore them before this plan touches them again.
	if p.Quiet = max(0, p.Quiet-1); p.noticeOverwrites(v) || len(v.Moving) > own {
		p.Quiet = foreignChecks
	}
	if p.Quiet > 0 && len(ready) > 0 {
		p.Waiting, ready = "another client is reassigning partitions", nil
	}
	if p.throttle(v, len(ready) > 0, &e, now) {
		for _, m := range ready {
			e.Submit[m.Partition()] = m.To
		}
	}
	switch {
	case p.Over() || p.Count(Submitting, Copying, Electing) > 0:
	case p.Count(Pending) == 0:
		p.end(v, now)
	case p.State == Running:
		p.nextBatch()
	}
	return e
}

// follow updates an active move, and reports whether it can be submitted.
func (p *Plan) follow(m *Move, v View, e *Effects) (ready bool) {
	at := m.Partition()
	target, moving := v.Moving[at]
	replicas, exists := v.Replicas[at]
	checks := m.Checks + 1
	m.Checks = 0
	switch {
	case m.State == Electing:
		e.Elect = append(e.Elect, at)
	case moving && slices.Equal(target, m.To):
		m.State = Copying
		p.needBrokers(*m, v)
		if p.State == Cancelling {
			e.Cancel = append(e.Cancel, at)
		}
	case moving:
		m.State, m.Reason = Failed, fmt.Sprintf("another client is reassigning it to %v", target)
	case slices.Equal(replicas, m.To):
		if m.State = Done; m.To[0] != m.From[0] {
			m.State = Electing
		}
	case p.State == Cancelling && sameSet(replicas, m.From): // a cancellation can change the order
		if m.Checks = checks; checks >= settleChecks {
			m.State, m.Checks = Cancelled, 0
		}
	case m.State == Submitting && slices.Equal(replicas, m.From):
		if p.State == Paused {
			m.State = Pending
			return false
		}
		return p.needBrokers(*m, v)
	case checks < foreignChecks:
		m.Checks = checks
	case !exists:
		m.State, m.Reason = Failed, "the topic was deleted"
	case m.State == Copying && sameSet(replicas, m.From):
		m.State, m.Reason = Failed, "another client cancelled the reassignment"
		if p.State == Running && p.Count(Pending) > 0 { // the operator wanted the copying to stop
			p.State = Paused
		}
	default:
		m.State, m.Reason = Failed, fmt.Sprintf("another client changed the replicas to %v", replicas)
	}
	return false
}

// needBrokers reports whether the brokers that get a new replica are alive.
func (p *Plan) needBrokers(m Move, v View) bool {
	down := plan.Without(plan.Without(m.To, m.From), v.Alive)
	if len(down) > 0 {
		p.Waiting = fmt.Sprintf("target broker %d is down", down[0])
	}
	return len(down) == 0
}

func sameSet(a, b []int32) bool { return len(a) == len(b) && len(plan.Without(a, b)) == 0 }

func (p *Plan) nextBatch() {
	p.Applied = false
	n := 0
	for i := range p.Moves {
		if p.Moves[i].State == Pending && n < p.Batch {
			p.Moves[i].State = Submitting
			n++
		}
	}
}

// end ends the plan once the configs are restored, except those of brokers that are down.
func (p *Plan) end(v View, now time.Time) {
	if slices.ContainsFunc(p.Claims, func(c Claim) bool { return c.Topic != "" || slices.Contains(v.Alive, c.Broker) }) {
		if p.Waiting == "" {
			p.Waiting = "the throttle is being removed"
		}
		return
	}
	done := p.Count(Done)
	switch {
	case done == len(p.Moves):
		p.State = Done
	case p.State == Cancelling:
		p.State = Cancelled
	default:
		p.State = Incomplete
	}
	p.Ended = now
	p.note(now, "", "Plan %s: %d of %d partitions reassigned", p.State, done, len(p.Moves))
}

// Submitted records the controller's response to Effects.Submit.
func (p *Plan) Submitted(sent plan.Assignment, refused map[plan.Partition]error) {
	for i := range p.Moves {
		m := &p.Moves[i]
		if m.State != Submitting || sent[m.Partition()] == nil {
			continue
		}
		m.State = Copying
		if err := refused[m.Partition()]; err != nil {
			m.State, m.Reason = Failed, err.Error()
		}
	}
}

// Elected records the controller's response to Effects.Elect.
func (p *Plan) Elected(sent []plan.Partition, refused map[plan.Partition]error) {
	for i := range p.Moves {
		m := &p.Moves[i]
		if m.State != Electing || !slices.Contains(sent, m.Partition()) {
			continue
		}
		m.State = Done
		if err := refused[m.Partition()]; err != nil {
			m.Reason = "the preferred leader was not elected: " + err.Error()
		}
	}
}
