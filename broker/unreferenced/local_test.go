package unreferenced

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

func TestALogIsInDoubtWhileItsPartitionMayNeedIt(t *testing.T) {
	on := func(id byte, replicas ...int32) *zkstate.TopicAssignment {
		return &zkstate.TopicAssignment{ID: topicref.TopicID{id}, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: replicas}}}
	}
	loaded, stray := candidate{id: topicref.TopicID{1}, log: &commitlog.Log{}}, candidate{id: topicref.TopicID{1}}
	led := &zkstate.PartitionState{Leader: 2, ISR: []int32{2}}
	for name, c := range map[string]struct {
		candidate
		topic           *zkstate.TopicAssignment
		state           *zkstate.PartitionState
		listed, inDoubt bool
	}{
		"it waits for its role":       {loaded, on(1, 1, 2), led, false, false},
		"it waits, with another id":   {loaded, on(2, 1, 2), led, false, false},
		"no topic":                    {loaded, nil, nil, true, false},
		"an earlier topic":            {stray, on(2, 1), led, true, false},
		"reassigned":                  {loaded, on(1, 2), led, true, false},
		"reassigned, but no leader":   {loaded, on(1, 2), &zkstate.PartitionState{Leader: -1, ISR: []int32{2}}, true, true},
		"reassigned, after a loss":    {candidate{afterLoss: true}, on(1, 2), led, true, true},
		"unassigned by hand":          {loaded, on(1, 2), &zkstate.PartitionState{Leader: 1, ISR: []int32{1}}, true, true},
		"set aside, of the same id":   {stray, on(1, 1), led, true, true},
		"a quarantine that was left":  {candidate{hasQuarantine: true}, on(1, 2), led, true, true},
		"the topic lacks a partition": {loaded, &zkstate.TopicAssignment{}, nil, true, true},
	} {
		reason, inDoubt := judge(1, c.candidate, c.topic, c.state)
		assert.Equal(t, [2]bool{c.listed, c.inDoubt}, [2]bool{reason != "", inDoubt}, name)
	}
}

func TestOnlyALossOfItsOwnPartitionPutsALogInDoubt(t *testing.T) {
	found := extension.TopicLosses{Losses: []extension.Loss{{Partition: 1}, {Partition: 2, Expires: 1}}}
	assert.False(t, includesPartition(found, 0))
	assert.True(t, includesPartition(found, 1))
	assert.False(t, includesPartition(found, 2), "all replicas agreed")
	assert.True(t, includesPartition(extension.TopicLosses{More: 1}, 0), "the partition is not recorded")
}
