package controller

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/undelete"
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

// handleUndeleteCommand responds at once. The broker has checked the command and its ACLs.
func (c *Core) handleUndeleteCommand(id uint64, req *kmsg.DeleteTopicsRequest) error {
	command, _ := undelete.Read[undelete.Command](&req.UnknownTags)
	result, err := c.undeleteCommand(command)
	if err == nil {
		resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
		undelete.Attach(&resp.UnknownTags, result)
		c.respond(id, resp)
	}
	return err
}

func (c *Core) undeleteCommand(command undelete.Command) (undelete.Result, error) {
	state := &c.cluster.deleted
	if command.Verb == undelete.List {
		return undelete.Result{Topics: c.listDeletedTopics(), KeepsNone: !c.keepsDeletedTopics()}, nil
	}
	if i := slices.IndexFunc(state.results, func(f finishedCommand) bool { return f.Command == command }); i >= 0 {
		return state.results[i].result, nil
	}
	for _, key := range sortedKeys(state.running) {
		if u := state.running[key]; u.TopicID == command.TopicID || key == command.ID {
			return undelete.Result{Pending: true, Message: u.phase.String()}, nil
		}
	}
	id, _ := zkstate.ParseTopicID(command.TopicID)
	u := &undeletion{Command: command, id: id, record: state.records[command.TopicID]}
	switch inUse := c.cluster.inUse(u.TopicID); {
	case inUse && u.Verb == undelete.Undelete && c.cluster.topicNames[id] == u.Name():
		return undelete.Result{Incomplete: []string{"the topic is back, but the result of that undelete is lost; check the groups' offsets"}}, nil
	case inUse || u.record == nil || u.record.Topic != u.Topic || u.record.Undeleted || u.Verb == undelete.Undelete && !u.record.KeptAt(c.now):
		return refusal(kerr.UnknownTopicOrPartition, "no deleted topic %s with id %s is kept", u.Topic, u.TopicID), nil
	}
	begin := c.beginUndelete
	if u.Verb == undelete.Purge {
		begin = c.beginPurge
	}
	if refused, err := begin(u); err != nil || refused.Code != 0 || refused.Pending {
		return refused, err
	}
	state.running[u.ID] = u
	return undelete.Result{Pending: true, Message: u.phase.String()}, c.advanceUndeletions()
}

func (c *Core) endCommand(u *undeletion, result undelete.Result) {
	state := &c.cluster.deleted
	state.serial++ // a step that arrives after the next requests is late
	delete(state.running, u.ID)
	state.results = append(state.results[max(0, len(state.results)+1-maxFinishedResults):], finishedCommand{u.Command, result})
}
