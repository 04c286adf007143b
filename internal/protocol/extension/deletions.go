package extension

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
)

// Deletions lists the topics that are marked for deletion, and those whose znodes were removed by hand.
type Deletions struct {
	Pending []PendingDeletion `json:"pending_deletions"` // by topic; not nil
	// Removed are the sorted names of the topics that running brokers serve, and ZooKeeper lacks.
	Removed []string `json:"removed_topics,omitempty"`
}

// WasRemoved reports whether a topic is in d.Removed. d may be nil.
func (d *Deletions) WasRemoved(topic string) bool {
	return d != nil && slices.Contains(d.Removed, topic)
}

// Of returns the deletion of a topic, or nil if there is none. d may be nil.
func (d *Deletions) Of(topic string) *PendingDeletion {
	if d == nil {
		return nil
	}
	at := slices.IndexFunc(d.Pending, func(p PendingDeletion) bool { return p.Topic == topic })
	if at < 0 {
		return nil
	}
	return &d.Pending[at]
}

// PendingDeletion is a deletion that the controller has accepted and not completed. If only Topic is
// set, the deletion completes by itself in a moment.
type PendingDeletion struct {
	Topic string `json:"topic"`
	// Down are the brokers that are down, and that the deletion needs.
	Down []int32 `json:"brokers_down,omitempty"`
	// Failing are the running brokers whose replica is offline, or could not be deleted.
	Failing []int32 `json:"brokers_failing,omitempty"`
	// Reassigning means that the deletion begins when the topic's reassignments have completed.
	Reassigning bool `json:"reassigning,omitempty"`
}

// Brokers returns the brokers that the deletion waits for.
func (d PendingDeletion) Brokers() []int32 { return slices.Concat(d.Down, d.Failing) }

// WaitsForBroker reports whether the deletion needs an operator. d may be nil.
func (d *PendingDeletion) WaitsForBroker() bool { return d != nil && len(d.Brokers()) > 0 }

// Obstacle returns what the deletion waits for, such as "broker 3, which is down", or "".
func (d PendingDeletion) Obstacle() string {
	var parts []string
	if d.Reassigning {
		parts = append(parts, "a reassignment")
	}
	switch {
	case len(d.Down) == 1:
		parts = append(parts, phrase.Brokers(d.Down)+", which is down")
	case len(d.Down) > 1:
		parts = append(parts, phrase.Brokers(d.Down)+", which are down")
	}
	if len(d.Failing) > 0 {
		parts = append(parts, phrase.Brokers(d.Failing)+", where a replica is offline or could not be deleted")
	}
	return strings.Join(parts, " and for ")
}

// defaultReservedBrokerMaxID is the default of reserved.broker.max.id. Brokers generate the ids above it.
const defaultReservedBrokerMaxID = 1000

// Remedy returns what lets the deletion complete, or "" if it waits for no broker.
func (d PendingDeletion) Remedy() string {
	var parts []string
	for _, id := range d.Down {
		remedy := fmt.Sprintf("start broker %d, or an empty broker with broker.id=%[1]d", id)
		if id > defaultReservedBrokerMaxID {
			remedy += " and broker.id.generation.enable=false"
		}
		parts = append(parts, remedy)
	}
	if len(d.Failing) > 0 {
		parts = append(parts, "check the log directories and the log of "+phrase.Brokers(d.Failing)+", and repair or replace a failed disk")
	}
	return strings.Join(parts, "; ")
}

// String describes the deletion with its obstacle and its remedy.
func (d PendingDeletion) String() string {
	text := "topic " + d.Topic + " is marked for deletion"
	if obstacle := d.Obstacle(); obstacle != "" {
		text += ", and the deletion waits for " + obstacle
	}
	if remedy := d.Remedy(); remedy != "" {
		text += ". To complete it, " + remedy
	}
	return text
}

// Explain replaces the text of the error that the topic does not exist, if its deletion waits for a
// broker. The result wraps missing, so that exit codes stay the same. d may be nil.
func (d *PendingDeletion) Explain(missing error) error {
	if !d.WaitsForBroker() {
		return missing
	}
	return &markedError{d.String(), missing}
}

type markedError struct {
	text    string
	missing error
}

func (e *markedError) Error() string { return e.text }

func (e *markedError) Unwrap() error { return e.missing }
