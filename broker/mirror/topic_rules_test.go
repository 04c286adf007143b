package mirror

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestWhichTopicsGetACopy(t *testing.T) {
	for name, c := range map[string]struct {
		topic    newTopic
		want     admission
		conflict string
	}{
		"the name is free":      {topic: newTopic{sourceEpoch: maxSourceEpoch}, want: createCopy},
		"it is being deleted":   {topic: newTopic{existing: "a.b", deleting: true, mirrored: true}, want: awaitDeletion},
		"another mirror has it": {topic: newTopic{existing: "a.b", mirrored: true, withFailback: true}, want: refuseCopy, conflict: "another mirror"},
		"epochs would overflow": {topic: newTopic{sourceEpoch: maxSourceEpoch + 1}, want: refuseCopy, conflict: "too high"},
		"a circle":              {topic: newTopic{copiesOurs: true}, want: refuseCopy, conflict: "mirrors it from this cluster"},
		"a colliding name":      {topic: newTopic{existing: "a_b", withFailback: true}, want: refuseCopy, conflict: "collides with that of topic a_b"},
		"it exists":             {topic: newTopic{existing: "a.b"}, want: refuseCopy, conflict: "exists here"},
		"it exists, a failback": {topic: newTopic{existing: "a.b", withFailback: true}, want: tryFailback},
	} {
		c.topic.name = "a.b"
		action, conflict := decideAdmission(c.topic)
		assert.Equal(t, c.want, action, name)
		assert.Contains(t, conflict, c.conflict, name)
	}
}

func TestTheReplicationFactorOfACopy(t *testing.T) {
	for name, c := range map[string]struct {
		mirror                     mirrorstate.Mirror
		sourceReplicas, live, want int
	}{
		"the source's":            {sourceReplicas: 3, live: 5, want: 3},
		"the mirror's":            {mirror: mirrorstate.Mirror{Definition: mirrorstate.Definition{ReplicationFactor: 2}}, sourceReplicas: 3, live: 5, want: 2},
		"a smaller cluster":       {sourceReplicas: 3, live: 2, want: 2},
		"a broker is down":        {mirror: mirrorstate.Mirror{Brokers: 3}, sourceReplicas: 3, live: 2, want: 3},
		"the source's is unknown": {live: 2, want: 1},
	} {
		assert.Equal(t, c.want, replicationFactor(&c.mirror, c.sourceReplicas, c.live), name)
	}
}

func TestLeaderEpochsRiseAtHalfOfTheMargin(t *testing.T) {
	assert.False(t, needsHigherEpoch(1000, 500))
	assert.True(t, needsHigherEpoch(1000, 501))
	assert.True(t, needsHigherEpoch(1000, maxSourceEpoch))
	assert.False(t, needsHigherEpoch(1000, maxSourceEpoch+1))
}

func TestWhenTheEpochsOfDrillsAreNoLongerDiscarded(t *testing.T) {
	discarded := mirrorstate.Epochs{From: 101_000, To: 102_000}
	for name, c := range map[string]struct {
		topic       mirrorstate.Topic
		sourceEpoch int32
		want        bool
	}{
		"the source is far below":  {topic: mirrorstate.Topic{Discarded: discarded}, sourceEpoch: 100_500},
		"the source is close":      {topic: mirrorstate.Topic{Discarded: discarded}, sourceEpoch: 100_501, want: true},
		"a drill has not finished": {topic: mirrorstate.Topic{Discarded: discarded, Drill: &mirrorstate.Drill{}}, sourceEpoch: 100_501},
		"there was no drill":       {sourceEpoch: 100_501},
	} {
		assert.Equal(t, c.want, reachesDiscarded(&c.topic, c.sourceEpoch), name)
	}
}

func TestHowManyChangesFitInAMulti(t *testing.T) {
	ofSize := func(bytes int) change { return change{ops: []zkstate.Op{zkstate.Create("", make([]byte, bytes))}} }
	assert.Equal(t, 2, fitInMulti([]change{ofSize(multiBytes - 1), ofSize(1), ofSize(1)}))
	assert.Equal(t, 1, fitInMulti([]change{ofSize(multiBytes + 1), ofSize(1)}))
	assert.Equal(t, 200, fitInMulti(make([]change, 201)))
}
