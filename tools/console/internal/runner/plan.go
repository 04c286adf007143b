// Package runner executes a reassignment plan in throttled batches.
//
// [Plan.Step] is a state machine without I/O: it compares the plan with a [View] of the cluster,
// updates the plan and returns [Effects]. The caller saves the plan before it applies them. Every
// effect can be repeated, so a process that is killed at any point resumes from the saved plan.
package runner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/throttle"
)

// State is the state of a plan or of one of its partitions.
type State string

// A plan is Running, Paused or Cancelling, and ends as Done, Cancelled or Incomplete. A partition
// goes through Pending, Submitting, Copying and Electing, and ends as Done, Cancelled or Failed.
const (
	Running    State = "running"
	Paused     State = "paused"
	Cancelling State = "cancelling"
	Incomplete State = "incomplete"
	Done       State = "done"
	Cancelled  State = "cancelled"
	Pending    State = "pending"
	Submitting State = "submitting"
	Copying    State = "copying"
	Electing   State = "electing"
	Failed     State = "failed"
)

// Plan is the stored state of one plan. docs/design/files.md describes the format.
type Plan struct {
	Version       int             `json:"version"`
	ID            int             `json:"id"`
	Goal          string          `json:"goal"`
	User          string          `json:"user"`
	Started       time.Time       `json:"started"`
	Ended         time.Time       `json:"ended,omitzero"`
	State         State           `json:"state"`
	Waiting       string          `json:"waiting,omitempty"`
	Rate          int64           `json:"throttle"` // bytes per second; 0: none
	Batch         int             `json:"batch"`
	Applied       bool            `json:"throttle_applied"` // the brokers have reported this batch's throttle
	Quiet         int             `json:"quiet,omitempty"`  // views to wait after another client's reassignments
	Drain         *Drain          `json:"drain,omitempty"`
	Reassignments []Reassignment  `json:"partitions"`
	Claims        throttle.Claims `json:"configs"`
	Log           []Entry         `json:"log"`
}

// Reassignment is the reassignment of one partition.
type Reassignment struct {
	Topic  string  `json:"topic"`
	ID     int32   `json:"partition"`
	From   []int32 `json:"from"`
	To     []int32 `json:"replicas"`
	Bytes  int64   `json:"bytes"`
	State  State   `json:"state"`
	Reason string  `json:"reason,omitempty"`
	Checks int     `json:"checks,omitempty"` // consecutive views with unexpected replicas
	// Withdrawn: the controller has confirmed the cancellation, whatever metadata still shows.
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Reordered is From in the order that a drain has set to move the leader first.
	Reordered []int32 `json:"reordered,omitempty"`
}

// Partition returns the reassigned partition.
func (m Reassignment) Partition() plan.Partition { return plan.Partition{Topic: m.Topic, ID: m.ID} }

// Active reports whether the reassignment is in the current batch.
func (m Reassignment) Active() bool {
	return m.State == Submitting || m.State == Copying || m.State == Electing
}

// The throttle's types, as plans and views use them.
type (
	Key   = throttle.Key
	Write = throttle.Write
)

// Entry is a line of a plan's log.
type Entry struct {
	At   time.Time `json:"at"`
	User string    `json:"user,omitempty"`
	Text string    `json:"text"`
}

// Add appends the changes that lead to targets: the smallest ISRs first, then the fewest bytes. A
// change replaces the partition's entry of an earlier round.
func (p *Plan) Add(w *cluster.World, targets plan.Assignment) {
	var added []Reassignment
	changes := w.Placement().Changes(targets)
	for _, c := range w.Preview(changes).Changes {
		added = append(added, Reassignment{Topic: c.Topic, ID: c.ID, From: c.From, To: c.To, Bytes: c.Bytes, State: Pending})
	}
	slices.SortStableFunc(added, func(a, b Reassignment) int {
		return cmp.Or(cmp.Compare(w.InSync[a.Partition()], w.InSync[b.Partition()]), cmp.Compare(a.Bytes, b.Bytes))
	})
	p.Reassignments = slices.DeleteFunc(p.Reassignments, func(m Reassignment) bool { return changes[m.Partition()] != nil })
	p.Reassignments = append(p.Reassignments, added...)
}

// Assignments returns the replicas before and after the plan, of the partitions in any of the states,
// or of all if none is given.
func (p *Plan) Assignments(states ...State) (from, to plan.Assignment) {
	from, to = plan.Assignment{}, plan.Assignment{}
	for _, m := range p.Reassignments {
		if len(states) == 0 || slices.Contains(states, m.State) {
			from[m.Partition()], to[m.Partition()] = m.From, m.To
		}
	}
	return from, to
}

// Over reports whether the plan has ended. It may still have Claims on brokers that are down.
func (p *Plan) Over() bool { return !p.Ended.IsZero() }

// Open reports whether the plan needs further steps.
func (p *Plan) Open() bool { return !p.Over() || len(p.Claims) > 0 }

// Count is the number of partitions in any of the states.
func (p *Plan) Count(states ...State) (n int) {
	for _, m := range p.Reassignments {
		if slices.Contains(states, m.State) {
			n++
		}
	}
	return n
}

// Clone returns a copy that can be changed without affecting p.
func (p *Plan) Clone() *Plan {
	q := *p
	q.Reassignments, q.Claims, q.Log = slices.Clone(p.Reassignments), slices.Clone(p.Claims), slices.Clone(p.Log)
	if p.Drain != nil {
		q.Drain = new(*p.Drain)
	}
	return &q
}

func (p *Plan) note(now time.Time, user, format string, args ...any) {
	p.Log = append(p.Log, Entry{now, user, fmt.Sprintf(format, args...)})
}

// noteOnce adds a text that several steps or partitions may report.
func (p *Plan) noteOnce(now time.Time, text string) {
	if !slices.ContainsFunc(p.Log, func(e Entry) bool { return e.Text == text }) {
		p.note(now, "", "%s", text)
	}
}

// Request pauses, resumes or cancels the plan.
func (p *Plan) Request(to State, user string, now time.Time) error {
	text, valid := map[State]string{Running: "Resumed", Paused: "Paused", Cancelling: "Cancellation requested"}[to]
	switch {
	case !valid:
		return fmt.Errorf("a plan cannot be set to %q", to)
	case p.State != Running && p.State != Paused && p.State != to:
		return fmt.Errorf("the plan is already %s", p.State)
	case p.State != to:
		p.State = to
		p.note(now, user, "%s", text)
	}
	return nil
}

// Throttle changes the rate, also of the current batch. 0 removes the throttle.
func (p *Plan) Throttle(rate int64, shown, user string, now time.Time) error {
	if p.Over() {
		return errors.New("the plan has ended")
	}
	p.Rate, p.Applied = rate, false
	p.note(now, user, "Throttle changed to %s", shown)
	return nil
}

// Duration is a lower bound of the time to copy the pending and active reassignments at the plan's
// rate. A throttle limits each broker's sending and receiving separately, and a batch lasts as long
// as its busiest broker. It is 0 without a throttle.
func (p *Plan) Duration() time.Duration {
	if p.Rate <= 0 {
		return 0
	}
	left := slices.DeleteFunc(slices.Clone(p.Reassignments), func(m Reassignment) bool { return m.State != Pending && !m.Active() })
	var total float64
	for batch := range slices.Chunk(left, max(1, p.Batch)) {
		in, out := map[int32]int64{}, map[int32]int64{}
		var busiest int64
		for _, m := range batch {
			added := plan.Without(m.To, m.From)
			for _, id := range added {
				in[id] += m.Bytes / int64(len(added))
				busiest = max(busiest, in[id])
			}
			out[m.From[0]] += m.Bytes
			busiest = max(busiest, out[m.From[0]])
		}
		total += float64(busiest) / float64(p.Rate)
	}
	const century = 100 * 365 * 24 * 3600 // keeps the result inside a Duration
	return time.Duration(min(total, century) * float64(time.Second))
}
