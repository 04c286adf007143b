package runner

import (
	"fmt"
	"slices"
	"time"

	"barnabas/admin/plan"
	"barnabas/tools/internal/throttle"
)

// View is the cluster as a step sees it. Reassigning is read before Replicas.
type View struct {
	Reassigning plan.Assignment // the targets of all running reassignments
	Replicas    plan.Assignment // of the topics in Needs; without deleted topics
	ISR         plan.Assignment // of the topics in Growing
	Alive       []int32
	Configs     map[Key]string // the overrides in Needs that could be read; "" if there is none
}

// Effects are the requests to send after the plan is saved.
type Effects struct {
	Writes []Write          // report the accepted ones to Claims.Acknowledge
	Submit plan.Assignment  // report the response to Submitted
	Elect  []plan.Partition // report the response to Elected
	Cancel []plan.Partition // report the response to Withdrawn
}

// Needs lists the topics whose replicas, and the configs whose values, the next view must have.
func (p *Plan) Needs() (topics []string, keys []Key) {
	for _, m := range p.Reassignments {
		if m.Active() {
			topics = append(topics, m.Topic)
		}
	}
	for _, c := range p.Claims {
		if c.Topic != "" {
			topics = append(topics, c.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics), p.Claims.Keys(p.throttles())
}

// Step advances the plan by one view.
func (p *Plan) Step(v View, now time.Time) Effects {
	e := Effects{Submit: plan.Assignment{}}
	p.Waiting = ""
	own := 0
	var ready []Reassignment
	for i := range p.Reassignments {
		m := &p.Reassignments[i]
		if m.State == Pending && p.State == Cancelling {
			m.State = Cancelled
		}
		if !m.Active() {
			continue
		}
		if slices.Equal(v.Reassigning[m.Partition()], m.To) {
			own++
		}
		if p.follow(m, v, &e) {
			ready = append(ready, *m)
		}
	}
	// Another client shares the throttle configs. It gets time to start its next batch or to
	// restore them before this plan touches them again.
	p.Quiet = max(0, p.Quiet-1)
	if p.Claims.NoticeOverwrites(v.Configs) || len(v.Reassigning) > own {
		p.Quiet = throttle.ForeignChecks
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

// follow updates an active reassignment, and reports whether it can be submitted.
func (p *Plan) follow(m *Reassignment, v View, e *Effects) (ready bool) {
	at := m.Partition()
	target, reassigning := v.Reassigning[at]
	replicas, exists := v.Replicas[at]
	checks := m.Checks + 1
	m.Checks = 0
	switch {
	case m.State == Electing:
		e.Elect = append(e.Elect, at)
	case reassigning && slices.Equal(target, m.To):
		m.State, m.Withdrawn = Copying, false
		p.needBrokers(*m, v)
		if p.State == Cancelling {
			e.Cancel = append(e.Cancel, at)
		}
	case reassigning:
		m.State, m.Reason = Failed, fmt.Sprintf("another client is reassigning it to %v", target)
	case slices.Equal(replicas, m.To) && m.grows() && m.Withdrawn:
		m.Checks = checks
		if checks >= throttle.ForeignChecks {
			m.State, m.Checks = Cancelled, 0
		}
	case slices.Equal(replicas, m.To) && m.grows() && !m.addedIn(v.ISR[at]) && checks < throttle.ForeignChecks:
		m.Checks = checks // cancelled, or a new replica has left the ISR again
	case slices.Equal(replicas, m.To):
		m.State = Done
		if m.To[0] != m.From[0] {
			m.State = Electing
		}
	case p.State == Cancelling && sameSet(replicas, m.From): // a cancellation can change the order
		m.Checks = checks
		if checks >= throttle.SettleChecks {
			m.State, m.Checks = Cancelled, 0
		}
	case m.State == Submitting && slices.Equal(replicas, m.From):
		if p.State == Paused {
			m.State = Pending
			return false
		}
		return p.needBrokers(*m, v)
	case checks < throttle.ForeignChecks:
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

// grows reports whether the reassignment only adds replicas. Metadata then lists the target from
// the start, and a view that is behind still does after a cancellation.
func (m Reassignment) grows() bool {
	return len(m.To) > len(m.From) && len(plan.Without(m.From, m.To)) == 0
}

func (m Reassignment) addedIn(isr []int32) bool {
	return len(plan.Without(plan.Without(m.To, m.From), isr)) == 0
}

// Growing lists the topics whose ISRs the next view must have.
func (p *Plan) Growing() (topics []string) {
	for _, m := range p.Reassignments {
		if m.Active() && m.grows() && !slices.Contains(topics, m.Topic) {
			topics = append(topics, m.Topic)
		}
	}
	return topics
}

// needBrokers reports whether the brokers that get a new replica are alive.
func (p *Plan) needBrokers(m Reassignment, v View) bool {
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
	for i := range p.Reassignments {
		if p.Reassignments[i].State == Pending && n < p.Batch {
			p.Reassignments[i].State = Submitting
			n++
		}
	}
}

// end ends the plan once the configs are restored, except those of brokers that are down.
func (p *Plan) end(v View, now time.Time) {
	if slices.ContainsFunc(p.Claims, func(c throttle.Claim) bool { return c.Topic != "" || slices.Contains(v.Alive, c.Broker) }) {
		if p.Waiting == "" {
			p.Waiting = "the throttle is being removed"
		}
		return
	}
	done := p.Count(Done)
	switch {
	case done == len(p.Reassignments):
		p.State = Done
	case p.State == Cancelling:
		p.State = Cancelled
	default:
		p.State = Incomplete
	}
	p.Ended = now
	p.note(now, "", "Plan %s: %d of %d partitions reassigned", p.State, done, len(p.Reassignments))
}

// Submitted records the controller's response to Effects.Submit.
func (p *Plan) Submitted(sent plan.Assignment, refused map[plan.Partition]error) {
	for i := range p.Reassignments {
		m := &p.Reassignments[i]
		if m.State != Submitting || sent[m.Partition()] == nil {
			continue
		}
		m.State = Copying
		if err := refused[m.Partition()]; err != nil {
			m.State, m.Reason = Failed, err.Error()
		}
	}
}

// Withdrawn records the controller's response to Effects.Cancel.
func (p *Plan) Withdrawn(sent []plan.Partition, refused map[plan.Partition]error) {
	for i := range p.Reassignments {
		if m := &p.Reassignments[i]; m.State == Copying && slices.Contains(sent, m.Partition()) && refused[m.Partition()] == nil {
			m.Withdrawn = true
		}
	}
}

// Elected records the controller's response to Effects.Elect.
func (p *Plan) Elected(sent []plan.Partition, refused map[plan.Partition]error) {
	for i := range p.Reassignments {
		m := &p.Reassignments[i]
		if m.State != Electing || !slices.Contains(sent, m.Partition()) {
			continue
		}
		m.State = Done
		if err := refused[m.Partition()]; err != nil {
			m.Reason = "the preferred leader was not elected: " + err.Error()
		}
	}
}
