package controller

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// suspended returns a controller that has begun to handle ev, and the batch that it waits for.
func suspended(t *testing.T, ev Event) (*harness, ZKBatch) {
	s := newHarness(t)
	t.Cleanup(func() { s.core.Stop(s.now) })
	s.runLine("given brokers 1 2; topic t 1,2; session")
	effects := s.core.Step(s.now, ev)
	require.Len(t, effects, 1)
	return s, effects[0].(ZKBatch)
}

var topicsWatch = NodeChanged{Path: zkstate.TopicsPath}

func TestAClosedClientOrAnExpiryInOneResultEndsTheSession(t *testing.T) {
	for _, done := range []ZKDone{{Err: zkstate.ErrClosed}, {Results: []zkstate.Result{{Err: zkstate.ErrSessionExpired}}}} {
		s, batch := suspended(t, topicsWatch)
		done.Tag = batch.Tag
		assert.Contains(t, s.core.Step(s.now, done), StatusChanged{ControllerID: -1})
	}
}

func TestAControllerResignsIfResultsAreMissing(t *testing.T) {
	s, batch := suspended(t, topicsWatch)
	s.step(ZKDone{Tag: batch.Tag})
	assert.Contains(t, s.printed.String(), "0 results for 1 operations")
	assert.Contains(t, s.printed.String(), "status: controller -1")
}

func TestTheResultsOfAnAbandonedBatchResumeNothing(t *testing.T) {
	s, abandoned := suspended(t, topicsWatch)
	s.core.Step(s.now, SessionExpired{})
	late := ZKDone{Tag: abandoned.Tag, Results: []zkstate.Result{{}}}
	assert.Empty(t, s.core.Step(s.now, late))
	s.core.Step(s.now, SessionReady{Session: 200})
	assert.Empty(t, s.core.Step(s.now, late))
	assert.True(t, s.core.Busy())
}

func TestAWatchIsQueuedOnceAndEachRequestOfItsOwn(t *testing.T) {
	s, _ := suspended(t, topicsWatch)
	for id := range uint64(2) {
		s.core.Step(s.now, topicsWatch)
		s.core.Step(s.now, Requested{ID: id, Request: kmsg.NewPtrListPartitionReassignmentsRequest()})
	}
	assert.Equal(t, 3, s.core.Queued())
}

func TestOnlyTheLastEightSessionsAreRemembered(t *testing.T) {
	c := NewCore(CoreConfig{})
	for session := range int64(9) {
		c.session = session + 1
		c.loseSession()
		c.loseSession()
	}
	assert.Equal(t, []int64{2, 3, 4, 5, 6, 7, 8, 9}, c.formerSessions)
}

func TestWhichErrorsEndTheControllership(t *testing.T) {
	for _, err := range []error{errAbandoned, errSessionGone, zkstate.ErrFenced} {
		assert.True(t, endsControllership(fmt.Errorf("topics: %w", err)), err)
	}
	assert.False(t, endsControllership(errors.New("another")))
}

func TestAReconnectChecksEveryTopicOnceInBatches(t *testing.T) {
	s := newHarness(t)
	defer s.core.Stop(s.now)
	s.runLine("broker 1; session")
	for i := range 10_001 {
		name := fmt.Sprintf("t%05d", i)
		s.core.cluster.addTopic(name, topicref.TopicID{})
		s.nodes[zkstate.TopicPath(name)] = &fakeZnode{}
	}
	var batches []int
	s.observe = func(e Effect) { batches = append(batches, len(e.(ZKBatch).Ops)) }
	s.step(compareTopics{})
	assert.Equal(t, []int{10_000, 1}, batches)
}
