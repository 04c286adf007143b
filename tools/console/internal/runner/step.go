package runner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/tools/workflow/throttle"
)

// View is the cluster as a step sees it. Reassigning is read before Replicas.
type View struct {
	Reassigning plan.Assignment // the targets of all running reassignments
	Abandoned   cluster.Moves   // listed by the controller, but not running; see reassignment.SplitAbandoned
	Replicas    plan.Assignment // of the topics in Needs; without deleted topics
	ISR         plan.Assignment // of the topics in Growing
	Alive       []int32
	Configs     map[Key]string // the overrides in Needs that could be read; "" if there is none
	World       *cluster.World // if NeedsWorld, limited to the drain's topics
}

// Effects are the requests to send after the plan is saved.
type Effects struct {
	throttle.Changes
	MoveLeaders plan.Assignment  // for reassignment.MoveLeaders
	Submit      plan.Assignment  // report the response to Submitted
	Elect       []plan.Partition // report the response to Elected
	Cancel      []plan.Partition // report the response to Withdrawn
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
			m.cancel(m.Reordered)
		}
		target := v.Reassigning[m.Partition()]
		if m.Active() && slices.Equal(target, m.To) || m.reordering(target) {
			own++
		}
		if !m.Active() {
			continue
		}
		if p.follow(m, v, &e, now) {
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
	case p.State != Running:
	case p.Drain == nil || p.Drain.LeadersMoved:
		p.nextBatch()
	case v.World != nil:
		p.moveLeaders(v.World, &e)
	}
	return e
}

// follow updates an active reassignment, and reports whether it can be submitted.
func (p *Plan) follow(m *Reassignment, v View, e *Effects, now time.Time) (ready bool) {
	at := m.Partition()
	checks := m.Checks + 1
	m.Checks = 0
	seen := reassignment.Seen{Target: v.Reassigning[at], Replicas: v.Replicas[at], ISR: v.ISR[at], Settled: checks >= throttle.ForeignChecks}
	if m.reordering(seen.Target) { // the reassignment replaces it
		seen.Target = nil
	}
	state := reassignment.Judge(m.From, m.To, seen)
	listsTarget := state == reassignment.Complete || state == reassignment.Unconfirmed
	unchanged := slices.Equal(seen.Replicas, m.From) || m.Reordered != nil && slices.Equal(seen.Replicas, m.Reordered)
	switch {
	case m.State == Electing:
		e.Elect = append(e.Elect, at)
	case state == reassignment.Running:
		m.State, m.Withdrawn = Copying, false
		p.needBrokers(*m, v)
		if p.State == Cancelling {
			e.Cancel = append(e.Cancel, at)
		}
	case state == reassignment.Replaced:
		m.State, m.Reason = Failed, fmt.Sprintf("another client is reassigning it to %v", seen.Target)
	case listsTarget && m.Withdrawn && reassignment.Grows(m.From, m.To):
		m.Checks = checks
		if seen.Settled {
			m.cancel(m.From)
		}
	case state == reassignment.Complete:
		m.State = Done
		if m.To[0] != m.From[0] {
			m.State = Electing
		}
	case state == reassignment.Reverted && p.State == Cancelling:
		m.Checks = checks
		if checks >= throttle.SettleChecks {
			m.cancel(seen.Replicas)
		}
	case m.State == Submitting && unchanged:
		if p.State == Paused {
			m.State = Pending
			return false
		}
		return p.needBrokers(*m, v)
	case !seen.Settled:
		m.Checks = checks
	case state == reassignment.Deleted:
		m.State, m.Reason = Failed, "the topic was deleted"
		if _, listed := v.Abandoned[at]; listed {
			m.Reason = "the topic is being deleted, and the controller lists this reassignment until then"
			p.noteOnce(now, fmt.Sprintf("Topic %s is being deleted. %s", m.Topic, reassignment.AbandonedNote))
		}
		if p.Drain != nil || p.State == Cancelling { // the replica has left the broker, or the copying has ended, all the same
			m.State = Cancelled
		}
	case state == reassignment.Reverted && m.State == Copying:
		m.State, m.Reason = Failed, "another client cancelled the reassignment"
		if p.State == Running && p.Count(Pending) > 0 { // the operator wanted the copying to stop
			p.State = Paused
		}
	default:
		m.State, m.Reason = Failed, fmt.Sprintf("another client changed the replicas to %v", seen.Replicas)
	}
	return false
}

// reordering reports whether a running reassignment is the drain's new order, which stays listed while
// a replica is outside the ISR.
func (m Reassignment) reordering(target []int32) bool {
	return m.Reordered != nil && slices.Equal(target, m.Reordered) && (m.State == Pending || m.State == Submitting)
}

// cancel ends a reassignment that is left with these replicas; nil if they were not touched.
func (m *Reassignment) cancel(replicas []int32) {
	m.State, m.Checks = Cancelled, 0
	if replicas != nil && replicas[0] != m.From[0] {
		m.Reason = fmt.Sprintf("it has another preferred leader now, broker %d; a rollback restores the earlier one", replicas[0])
	}
}

// Growing lists the topics whose ISRs the next view must have.
func (p *Plan) Growing() (topics []string) {
	listed := map[string]bool{}
	for _, m := range p.Reassignments {
		if m.Active() && reassignment.Grows(m.From, m.To) && !listed[m.Topic] {
			topics, listed[m.Topic] = append(topics, m.Topic), true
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

// restoring reports whether configs are left to restore, apart from those of brokers that are down.
func (p *Plan) restoring(v View) bool {
	return slices.ContainsFunc(p.Claims, func(c throttle.Claim) bool { return c.Topic != "" || slices.Contains(v.Alive, c.Broker) })
}

// end ends the plan once the configs are restored and, in a drain, the brokers have been read back.
func (p *Plan) end(v View, now time.Time) {
	if p.restoring(v) {
		p.Waiting = cmp.Or(p.Waiting, "the throttle is being removed")
		return
	}
	if p.Drain != nil && (v.World == nil || !p.readBack(v.World, now)) {
		if p.Drain.Joined {
			p.Waiting = "another client is reassigning partitions"
		}
		return
	}
	done := p.Count(Done)
	switch {
	case p.Drain == nil && done == len(p.Reassignments), p.Drain != nil && p.Drain.Empty && p.Count(Failed) == 0:
		p.State = Done
	case p.State == Cancelling:
		p.State = Cancelled
	default:
		p.State = Incomplete
	}
	p.Ended = now
	if note := reassignment.LeftoverNote(p.dropped(), v.Alive); note != "" {
		p.note(now, "", "%s", note)
	}
	p.note(now, "", "Plan %s: %d of %s reassigned", p.State, done, phrase.Count(len(p.Reassignments), "partition"))
}

// dropped returns the replicas that the plan has removed, by completing or by cancelling a reassignment.
func (p *Plan) dropped() plan.Assignment {
	dropped := plan.Assignment{}
	for _, m := range p.Reassignments {
		switch {
		case m.State == Done:
			dropped[m.Partition()] = plan.Without(m.From, m.To)
		case m.State == Cancelled && m.Withdrawn:
			dropped[m.Partition()] = plan.Without(m.To, m.From)
		}
	}
	return dropped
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
	wasSent := lists.Set(sent)
	for i := range p.Reassignments {
		m := &p.Reassignments[i]
		if m.State == Copying && wasSent[m.Partition()] && refused[m.Partition()] == nil {
			m.Withdrawn = true
		}
	}
}

// Elected records the controller's response to Effects.Elect.
func (p *Plan) Elected(sent []plan.Partition, refused map[plan.Partition]error) {
	wasSent := lists.Set(sent)
	for i := range p.Reassignments {
		m := &p.Reassignments[i]
		if m.State != Electing || !wasSent[m.Partition()] {
			continue
		}
		m.State = Done
		if err := refused[m.Partition()]; err != nil {
			m.Reason = "the preferred leader was not elected: " + err.Error()
		}
	}
}
