package plan

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// on is a partition's list of replicas.
type on = []int32

// topicOn returns a topic "t" with a partition of 1 GB for each list.
func topicOn(lists ...on) (partitions []Placed) {
	for id, list := range lists {
		partitions = append(partitions, Placed{Partition: partition(id), Replicas: list, Bytes: 1e9})
	}
	return partitions
}

func partition(id int) Partition { return Partition{"t", int32(id)} }

func TestRacksAreUsedOnlyIfThereAreTwoAndEveryBrokerHasOne(t *testing.T) {
	assert.True(t, RacksOf(brokersIn("ab")).InUse())
	assert.False(t, RacksOf(brokersIn("aa")).InUse())
	oneWithout := append(brokersIn("ab"), Broker{ID: 3})
	assert.False(t, Cluster{Brokers: oneWithout}.Racks().InUse())
	assert.True(t, Cluster{Brokers: oneWithout, UnknownRacks: true}.Racks().InUse())
	assert.False(t, Racks{}.CannotJudge(on{1, 2}))
}

func TestHowRacksJudgeAListOfReplicas(t *testing.T) {
	racks := RacksOf(brokersIn("aaabbc"))
	for name, c := range map[string]struct {
		replicas          on
		crowded, unjudged bool
		survivors         int
	}{
		"one in each rack":        {replicas: on{1, 4, 6}, survivors: 2},
		"a rack is left out":      {replicas: on{1, 2, 4}, crowded: true, survivors: 1},
		"more than racks":         {replicas: on{1, 2, 4, 6}, survivors: 2},
		"three where two do":      {replicas: on{1, 2, 3, 4, 6}, crowded: true, survivors: 2},
		"the others are full":     {replicas: on{1, 2, 3, 4, 5, 6}, survivors: 3},
		"a broker twice":          {replicas: on{1, 1}, survivors: 2},
		"an unknown rack":         {replicas: on{1, 2, 9}, unjudged: true, survivors: 3},
		"alone in an unknown one": {replicas: on{9}, survivors: 1},
	} {
		assert.Equal(t, c.crowded, racks.Crowded(c.replicas), name)
		assert.Equal(t, c.unjudged, racks.CannotJudge(c.replicas), name)
		assert.Equal(t, c.survivors, racks.Survivors(c.replicas), name)
	}
	for factor, survivors := range map[int]int{1: 0, 2: 1, 3: 2, 4: 2, 5: 3, 6: 3, 7: 0} {
		assert.Equal(t, survivors, racks.BestSurvivors(factor), "factor %d", factor)
	}
}

func TestMinISRIsCappedAtTheNumberOfReplicas(t *testing.T) {
	assert.Equal(t, 2, RequiredISR(2, 3))
	assert.Equal(t, 2, RequiredISR(3, 2))
	assert.Equal(t, 1, RequiredISR(0, 3), "an unknown config")
}

func TestTheMeasureOfASmallCluster(t *testing.T) {
	c := Cluster{Brokers: brokersIn("aabbc"), Drained: []int32{5}, MinISR: map[string]int{"t": 1},
		Partitions: topicOn(on{1, 2}, on{1, 3}, on{1, 3}, on{3, 1}, on{3, 4, 1}, on{4})}
	assert.Equal(t, Measure{
		RackLoss: new(2), // partitions 0 and 5
		Crowded:  2,      // partitions 0 and 4
		Replicas: Range{Min: 1, Max: 5}, Bytes: Range{Min: 1e9, Max: 5e9}, Leaders: Range{Min: 0, Max: 3},
		LeadersAfterStop: 4,
	}, c.Measure())

	c.Drained = nil
	assert.Zero(t, c.Measure().Replicas.Min, "an empty broker counts unless it is drained")
	assert.Zero(t, Cluster{}.Measure())
}

func TestTheLossOfARackIsUnknownIfAnyPartitionCannotBeJudged(t *testing.T) {
	for name, first := range map[string]on{"its only replica": {9}, "a follower": {1, 9}} {
		c := Cluster{Brokers: brokersIn("ab"), MinISR: map[string]int{"t": 1}, Partitions: topicOn(first, on{1, 2})}
		assert.Nil(t, c.Measure().RackLoss, name)
	}
}

func TestATransferNamesTheBrokersThatItOverfills(t *testing.T) {
	c := Cluster{Partitions: topicOn(on{1, 2}, on{1, 2}), Free: map[int32]int64{2: 0, 3: 2e9, 4: 1e9 - 1}}
	assert.Equal(t, Transfer{Replicas: 3, Bytes: 3e9, Busiest: 3e9, Overfull: []int32{4}},
		c.Transfer(Assignment{partition(0): {3, 4}, partition(1): {2, 3}}))
}

func TestABrokerWithoutFollowersLeadsAsManyAfterAStop(t *testing.T) {
	assert.EqualValues(t, 2, Cluster{Partitions: topicOn(on{1}, on{1})}.Measure().LeadersAfterStop)
}

func TestOverfullBrokersAreInOrder(t *testing.T) {
	c := Cluster{Partitions: topicOn(on{1}), Free: map[int32]int64{5: 0, 2: 0, 4: 0, 3: 0}}
	assert.Equal(t, []int32{2, 3, 4, 5}, c.Transfer(Assignment{partition(0): {5, 4, 3, 2}}).Overfull)
}
