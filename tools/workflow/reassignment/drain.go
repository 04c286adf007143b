package reassignment

import (
	"fmt"
	"slices"

	"barnabas/config/textfile"
	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Drain moves the selected partitions of a World off brokers. It runs in rounds, because topics can be
// created on the brokers meanwhile. A round moves leaders first and then replicas, and is followed by
// a read-back of the whole cluster. The console saves a Drain in the plan's file.
type Drain struct {
	Brokers []int32 `json:"brokers"`
	To      []int32 `json:"to,omitempty"` // empty for all other brokers
	Rounds  int     `json:"rounds"`       // that have ended
}

// maxRounds ends a drain while clients keep creating replicas on the brokers, which they can do on
// Apache Kafka, or with explicit assignments.
const maxRounds = 5

// Plan returns the targets of the first round.
func (d Drain) Plan(w *cluster.World) (plan.Assignment, error) {
	for _, id := range d.Brokers {
		if !w.Knows(id) {
			return nil, unregisteredError{id: id}
		}
	}
	return d.vacate(w)
}

func (d Drain) vacate(w *cluster.World) (plan.Assignment, error) {
	if err := CheckAlive(w, d.To...); err != nil {
		return nil, err
	}
	return w.Placement().Vacate(d.Brokers, d.To)
}

// Work joins or replaces the running reassignments that involve the brokers.
func (d Drain) Work(w *cluster.World, to plan.Assignment) Work {
	affected := map[plan.Partition]bool{}
	for _, p := range w.PartitionsOn(d.Brokers...) {
		affected[p] = true
	}
	k := WorkOf(w.Moving, to, func(p plan.Partition, _ cluster.Move) bool { return affected[p] })
	k.Drains = true
	return k
}

// LeadersFirst returns the orders of the current replicas that take leadership off the brokers before
// anything is copied. A broker keeps leading a partition that has no other replica yet.
func (d Drain) LeadersFirst(w *cluster.World, to plan.Assignment) plan.Assignment {
	// A new order would replace a running reassignment, and a broker that is down leads nothing.
	if len(w.Moving) > 0 || !slices.ContainsFunc(d.Brokers, w.IsAlive) {
		return nil
	}
	orders := w.Placement().StepDown(d.Brokers, to)
	for _, p := range orders.Partitions() {
		order := orders[p]
		// Only a member of the ISR can be elected.
		at := slices.IndexFunc(order, func(id int32) bool { return slices.Contains(w.ISR[p], id) && !slices.Contains(d.Brokers, id) })
		if at > 0 {
			orders[p] = slices.Concat(order[at:at+1], order[:at], order[at+1:])
		}
	}
	return orders
}

// Round is a further round of a drain.
type Round struct {
	To   plan.Assignment
	Note string // tells the operator why the round is needed
}

// Next ends a round, given the cluster after it. It returns nil if the brokers have no replica left
// to move.
func (d *Drain) Next(w *cluster.World) (*Round, error) {
	d.Rounds++
	left := w.PartitionsOn(d.Brokers...)
	switch {
	case len(left) == 0:
		return nil, nil
	case d.Rounds >= maxRounds:
		return nil, fmt.Errorf("replicas keep being added to %s, now of %s", plan.BrokerList(d.Brokers), textfile.List(left, ", "))
	}
	to, err := d.vacate(w)
	if err != nil {
		return nil, err
	}
	return &Round{To: to, Note: fmt.Sprintf("Replicas of %s were added meanwhile, and are moved too.", phrase.Count(len(left), "partition"))}, nil
}

// Verdict says what is left on a broker.
type Verdict struct {
	Text    string
	Left    bool // the broker has replicas of the selected partitions
	Unknown bool // ACLs may hide replicas
}

// Verdicts returns the read-back of each broker. The drain is done only if none is Left or Unknown.
func (d Drain) Verdicts(w *cluster.World) (list []Verdict) {
	for _, id := range d.Brokers {
		list = append(list, verdictOn(w, id))
	}
	return list
}

func verdictOn(w *cluster.World, id int32) Verdict {
	left, wholeBroker := len(w.PartitionsOn(id)), w.Moves == nil
	waiting := deletionsWaitingFor(w, id)
	switch {
	case wholeBroker && slices.Contains(w.MayHide, id):
		return Verdict{Unknown: true, Text: fmt.Sprintf("Broker %d may still have replicas of topics that this user may not describe: "+
			"do not remove it. Draining all replicas needs Describe on every topic.", id)}
	case left > 0:
		return Verdict{Left: true, Text: fmt.Sprintf("Broker %d still has replicas of %s: do not remove it yet.", id, phrase.Count(left, "partition"))}
	case len(waiting) > 0:
		// The exit code stays 0: a drain cannot move these replicas, and their records are to be deleted.
		return Verdict{Text: fmt.Sprintf("Broker %d has no replicas left to reassign, but the deletion of %s waits for it, and no topic "+
			"can be created under such a name until then. To complete the deletion, %s.", id, topicsOf(waiting), waiting[0].Remedy())}
	case !wholeBroker:
		return Verdict{Text: fmt.Sprintf("Broker %d has no replicas of the selected topics left.", id)}
	}
	text := fmt.Sprintf("Broker %d has no replicas left: it can be stopped.", id)
	if w.DeletionsErr != nil && !w.IsAlive(id) {
		text += " It is not known whether topic deletions wait for it: " + cluster.Explain(w.DeletionsErr) + "."
	}
	return Verdict{Text: text}
}

// deletionsWaitingFor returns the deletions of selected topics that wait for a broker.
func deletionsWaitingFor(w *cluster.World, id int32) (waiting []extension.PendingDeletion) {
	if w.Deletions == nil {
		return nil
	}
	for _, d := range w.Deletions.Pending {
		selected := w.Moves == nil || w.Moves(plan.Partition{Topic: d.Topic})
		if selected && slices.Contains(d.Brokers(), id) {
			waiting = append(waiting, d)
		}
	}
	return waiting
}

func topicsOf(deletions []extension.PendingDeletion) string {
	var names []string
	for _, d := range deletions {
		names = append(names, d.Topic)
	}
	if len(names) == 1 {
		return "topic " + names[0]
	}
	return "topics " + textfile.List(names, ", ")
}
