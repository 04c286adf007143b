package cluster

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/plan"
)

func worldOf(alive ...Broker) *World {
	w := &World{Alive: alive}
	w.SetBrokers()
	return w
}

func TestThePlannerKnowsBrokersThatAreDownOrDrained(t *testing.T) {
	w := worldOf(Broker{ID: 1, Rack: "a"}, Broker{ID: 2, Rack: "b"})
	w.Down = []Broker{{ID: 3, Rack: "c"}}
	w.Records = map[int32]BrokerRecord{2: {Drained: true}, 9: {Drained: true}}
	c := w.Placement()
	assert.Equal(t, []plan.Broker{{ID: 1, Rack: "a"}, {ID: 2, Rack: "b"}, {ID: 3, Rack: "c"}}, c.Brokers)
	assert.Equal(t, []int32{3}, c.Down)
	assert.Equal(t, []int32{2}, c.Drained, "broker 9 has left")
	assert.False(t, c.UnknownRacks)
	assert.Regexp(t, "down: broker 3.*drained: broker 2", strings.Join(w.Caveats(), " "))
	assert.True(t, w.Knows(9))
	assert.False(t, w.Knows(8))

	w.Down[0].Rack = ""
	assert.True(t, w.Placement().UnknownRacks)
}

func TestRacksCountWhileMostBrokersHaveOne(t *testing.T) {
	brokers := []Broker{{ID: 1, Rack: "a"}, {ID: 2, Rack: "b"}, {ID: 3}, {ID: 4}}
	most, half := worldOf(brokers[:3]...), worldOf(brokers...)
	assert.True(t, most.Placement().Racks().InUse())
	assert.Contains(t, most.Caveats()[0], "broker.rack is missing on broker 3")
	assert.False(t, half.Placement().Racks().InUse())
	assert.Contains(t, half.Caveats()[0], "racks are ignored; it is missing on brokers 3, 4")
	assert.Empty(t, worldOf(brokers[2:]...).Caveats())
}

func TestAReplicaThatIsBeingRemovedIsStillThere(t *testing.T) {
	p := plan.Partition{Topic: "t"}
	w := &World{Moving: Moves{p: {Replicas: []int32{1, 3}, Adding: []int32{1}, Removing: []int32{3}}}}
	w.Partitions = []plan.Placed{{Partition: p, Replicas: []int32{1}}}
	assert.Equal(t, []plan.Partition{p}, w.PartitionsOn(3))
	assert.Empty(t, w.PartitionsOn(2))
}

func TestAReassignmentThatEndsWhileTheTopicsAreReadDoesNotDoubleTheFactor(t *testing.T) {
	stale, fresh := plan.Partition{Topic: "t"}, plan.Partition{Topic: "t", ID: 1}
	m := Move{Replicas: []int32{1, 3}, Adding: []int32{1}, Removing: []int32{3}}
	topics := []Topic{{Name: "t", Partitions: []Partition{{Replicas: m.Replicas}, {ID: 1, Replicas: m.Target()}}}}
	assert.Equal(t, Moves{stale: m}, movesDuring(topics, Moves{stale: m, fresh: m}, Moves{}))
}

func TestOnlyABrokerThatListsItsReplicasHidesNone(t *testing.T) {
	with := func(topic string) []Dir {
		return []Dir{{Replicas: []DirReplica{{Partition: plan.Partition{Topic: topic}}}}}
	}
	dirs := map[int32][]Dir{1: with("seen"), 2: with("hidden"), 3: {{Err: assert.AnError}}}
	assert.Equal(t, []int32{2, 3, 4}, mayHide([]Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}, []Topic{{Name: "seen"}}, dirs))
}

func TestAReassignmentWaitsForAllItsTargetReplicas(t *testing.T) {
	l := Left{Move: Move{Replicas: []int32{1, 2, 3, 4, 5}, Adding: []int32{4}, Removing: []int32{5}}}
	l.setObstacles(Partition{Leader: 1, LeaderAlive: true, ISR: []int32{1}, Offline: []int32{3}}, []Broker{{ID: 1}, {ID: 3}, {ID: 4}})
	assert.Equal(t, []int32{2, 3}, l.Offline)
	assert.Equal(t, []int32{4}, l.Behind)
	assert.False(t, l.Leaderless)
}
