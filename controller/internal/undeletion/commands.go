package undeletion

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// This file handles the commands of the tools. A tool repeats its command until it has the result.

const maxFinishedResults = 100

type finishedCommand struct {
	undelete.Command
	result undelete.Result
}

func refusal(e *kerr.Error, format string, args ...any) undelete.Result {
	return undelete.Result{Code: e.Code, Message: fmt.Sprintf(format, args...)}
}

// Command responds at once to a command whose ACLs the broker has checked. If the command has begun,
// the caller loads an undeleted topic that it does not know as being deleted, and calls Advance.
func (m *Machine) Command(command undelete.Command) (_ undelete.Result, begun bool, _ error) {
	if command.Verb == undelete.List {
		return undelete.Result{Topics: m.list(command.TopicID), KeepsNone: m.cfg.Retention <= 0}, false, nil
	}
	if i := slices.IndexFunc(m.results, func(f finishedCommand) bool { return f.Command == command }); i >= 0 {
		return m.results[i].result, false, nil
	}
	if u := m.find(func(u *run) bool { return u.TopicID == command.TopicID || u.ID == command.ID }); u != nil {
		return undelete.Result{Pending: true, Message: u.phase.String()}, false, nil
	}
	id, _ := zkstate.ParseTopicID(command.TopicID)
	u := &run{Command: command, id: id, record: m.records[command.TopicID]}
	if refused, err := m.begin(u); err != nil || u.brokers == nil {
		return refused, false, err
	}
	m.running[u.ID] = u
	return undelete.Result{Pending: true, Message: u.phase.String()}, true, nil
}

// begin begins the first attempt, or returns why not.
func (m *Machine) begin(u *run) (undelete.Result, error) {
	t := m.topicWithID(u.TopicID)
	recorded := u.record != nil && u.record.Topic == u.Topic && !u.record.Undeleted
	switch {
	case t.inUse() && u.Verb == undelete.Undelete && t.Name == u.Name():
		return undelete.Result{Incomplete: []string{"the topic is back, but the result of that undelete is lost; check the groups' offsets"}}, nil
	case t.inUse() || !recorded:
	case u.Verb == undelete.Purge:
		return m.beginPurge(u)
	case u.record.KeptAt(m.expiryTime()):
		return m.beginUndelete(u, t)
	}
	return refusal(kerr.UnknownTopicOrPartition, "no deleted topic %s with id %s is kept", u.Topic, u.TopicID), nil
}

func (m *Machine) find(ok func(*run) bool) *run {
	for _, key := range lists.SortedKeys(m.running) {
		if ok(m.running[key]) {
			return m.running[key]
		}
	}
	return nil
}

func (m *Machine) endCommand(u *run, result undelete.Result) {
	m.serial++ // a step that arrives after the next requests is late
	delete(m.running, u.ID)
	m.results = append(m.results[max(0, len(m.results)+1-maxFinishedResults):], finishedCommand{u.Command, result})
}
