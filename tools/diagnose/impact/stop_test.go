package impact

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/plan"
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

func TestNoStopIsKnownToBeSafeWhileATopicLacksItsZnodes(t *testing.T) {
	s := snapshot(topic("orders", 2, []int32{1, 2, 3}, 1, 2, 3))
	s.Deletions = &extension.Deletions{}
	assert.Nil(t, OfStop(s, []int32{1}).Unknown)
	s.Deletions.Removed = []string{"orders"}
	require.NotNil(t, OfStop(s, []int32{1}).Unknown)
	assert.Contains(t, *OfStop(s, []int32{1}).Unknown, "znodes of topic orders")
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

// withoutGroups has the coordinators' topics that no group depends on.
var withoutGroups = map[string]string{topicref.Transactions: "its keys are transactional ids"}

// ignoredTopics returns the coordinators' topics whose loss affects no group in the forecast.
func ignoredTopics(table []topicref.Internal) (ignored []string) {
	groups := map[string][]cluster.GroupPartition{
		"consumers": {{Partition: plan.Partition{Topic: "jobs"}}},
		"workers":   {{Partition: plan.Partition{Topic: "jobs"}, Queue: &queues.Partition{}}},
	}
	for _, internal := range table {
		stop := OfStop(snapshot(topic(internal.Name, 1, []int32{1}, 1), topic("jobs", 1, []int32{2}, 2)), []int32{1})
		stop.AddGroups(groups)
		if len(stop.Groups) == 0 && withoutGroups[internal.Name] == "" {
			ignored = append(ignored, internal.Name+" affects no group in ok-to-stop: extend AddGroups, or add it to withoutGroups")
		}
	}
	return ignored
}

func TestTheForecastCoversEveryCoordinatorsTopic(t *testing.T) {
	assert.Empty(t, ignoredTopics(topicref.CoordinatorTopics()))
	assert.Equal(t, []string{"__made_up affects no group in ok-to-stop: extend AddGroups, or add it to withoutGroups"},
		ignoredTopics([]topicref.Internal{{Name: "__made_up"}}))
}

func TestAShareGroupDependsOnTheStateOfEachOfItsPartitions(t *testing.T) {
	state := cluster.Topic{Name: topicref.ShareState, MinISR: 2}
	for id, isr := range [][]int32{{2, 3}, {1}, {2, 1}, {1, 2, 3}} {
		state.Partitions = append(state.Partitions, cluster.Partition{ID: int32(id), Leader: isr[0], LeaderAlive: true, Replicas: isr, ISR: isr})
	}
	jobs := topic("jobs", 1, []int32{2}, 2)
	jobs.ID = topicref.TopicID{7}.String()
	stop := OfStop(snapshot(state, jobs), []int32{1})
	assert.True(t, stop.NeedsGroupPartitions())
	for partition := range int32(4) {
		read := cluster.GroupPartition{Partition: plan.Partition{Topic: "jobs", ID: partition}}
		shared := read
		shared.Queue = &queues.Partition{}
		stop.AddGroups(map[string][]cluster.GroupPartition{"consumers": {read}, "workers": {shared}})
		want := []AffectedGroup{}
		if at := partitionOfKey(fmt.Sprintf("workers:%s:%d", jobs.ID, partition), 4); at == 1 || at == 2 {
			want = []AffectedGroup{{"workers", CannotAcknowledge}}
		}
		assert.Equal(t, want, stop.Groups, "partition %d", partition)
	}
}
