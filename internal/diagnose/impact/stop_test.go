package impact

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
)

func topic(name string, minISR int, replicas []int32, isr ...int32) cluster.Topic {
	return cluster.Topic{Name: name, MinISR: minISR, Partitions: []cluster.Partition{{Leader: isr[0], LeaderAlive: true, Replicas: replicas, ISR: isr}}}
}

func snapshot(topics ...cluster.Topic) *cluster.Snapshot {
	return &cluster.Snapshot{Controller: 3, Brokers: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, Topics: topics}
}

func TestAStopIsForecastFromTheISRs(t *testing.T) {
	all := []int32{1, 2, 3}
	unclean := topic("unclean", 1, []int32{1, 3}, 1)
	unclean.Settings = map[string]string{"unclean.leader.election.enable": "true"}
	stop := OfStop(snapshot(topic("whole", 2, all, 1, 3, 2), topic("lagging", 2, all, 1, 3), topic("not-worse", 2, all, 2),
		topic("single", 1, all[:1], 1), topic("tight", 2, all[:2], 2, 1), topic("tight-lagging", 2, all[:2], 1), unclean), []int32{1})
	assert.Equal(t, []HarmedPartition{
		{"lagging", 0, BelowMinISR, []int32{1, 3}, []int32{3}, false},
		{"single", 0, Offline, []int32{1}, []int32{}, true},
		{"tight", 0, BelowMinISR, []int32{2, 1}, []int32{2}, true},
		{"tight-lagging", 0, Offline, []int32{1}, []int32{}, false},
		{"unclean", 0, UncleanElection, []int32{1}, []int32{}, false},
	}, stop.Partitions)
	assert.Equal(t, []Heir{{2, 1, 3}, {3, 2, 2}}, stop.Heirs)
	assert.Nil(t, stop.Unknown)
}

func TestASilentBrokerMakesOnlyTheStopOfOthersUnknown(t *testing.T) {
	s := snapshot(topic("t", 2, []int32{1, 2, 3}, 1, 2, 3))
	s.Silent = map[int32]error{2: errors.New("timed out")}
	assert.NotNil(t, OfStop(s, []int32{1}).Unknown)
	assert.Nil(t, OfStop(s, []int32{2}).Unknown)
	s.Topics[0].MinISR = 0
	assert.NotNil(t, OfStop(s, []int32{2}).Unknown)
}

func TestGroupsAreAffectedThroughTheirCoordinatorAndTheirPartitions(t *testing.T) {
	offsets := cluster.Topic{Name: cluster.GroupOffsetsTopic, MinISR: 2}
	for id, isr := range [][]int32{{2, 3}, {1}, {2, 1}, {1, 2, 3}} {
		offsets.Partitions = append(offsets.Partitions, cluster.Partition{ID: int32(id), Leader: isr[0], LeaderAlive: true, Replicas: isr, ISR: isr})
	}
	stop := OfStop(snapshot(offsets, topic("single", 1, []int32{1}, 1)), []int32{1})
	assert.False(t, stop.GroupsKnown())
	// The hash of "a" is 97, so its partition is 1.
	stop.AddGroups(map[string][]cluster.GroupPartition{"a": nil, "b": nil, "c": nil, "d": nil, "h": {{Partition: plan.Partition{Topic: "single"}}}})
	assert.Equal(t, []AffectedGroup{{"a", NoCoordinator}, {"b", CannotCommit}, {"c", NewCoordinator}, {"h", CannotFetch}}, stop.Groups)
}

func TestTheOnlyReplicaThatIsCatchingUpMayNotStop(t *testing.T) {
	const down = 9
	s := snapshot(topic("waiting", 2, []int32{1, 2, down}, 1), topic("writable", 1, []int32{1, 2, down}, 1))
	assert.Equal(t, []HarmedPartition{{"waiting", 0, BelowMinISR, []int32{1}, []int32{1}, false}}, OfStop(s, []int32{2}).Partitions)
	assert.Empty(t, OfStop(s, []int32{3}).Partitions)
	assert.Empty(t, OfStop(s, []int32{down}).Partitions)
}
