package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestAThrottleAndADemotionStayWhileAReplacedBrokerCatchesUp(t *testing.T) {
	s := healthyCluster()
	s.Throttles = map[int32][]cluster.Setting{3: {{Name: cluster.FollowerThrottleRate, Value: "1000000"}}}
	orders := &s.Topics[1]
	orders.Overrides = []cluster.Setting{{Name: cluster.FollowerThrottleReplicas, Value: "*"}}
	orders.Partitions = nil
	for id := range int32(30) {
		leader := 1 + id%2
		orders.Partitions = append(orders.Partitions,
			cluster.Partition{ID: id, Leader: leader, LeaderAlive: true, Replicas: []int32{leader, 3 - leader, 3}, ISR: []int32{1, 2}})
	}
	found, _ := diagnoseAt(s, "h:1")
	assert.Equal(t, []string{"critical under_replicated_partitions", "note leftover_throttles"}, rules(found))
	assert.Empty(t, commands(s))

	for i := range orders.Partitions {
		orders.Partitions[i].ISR = []int32{1, 2, 3}
	}
	found, _ = diagnoseAt(s, "h:1")
	assert.Equal(t, []string{"warning leftover_throttles", "warning uneven_leaders"}, rules(found))
}

func TestTheLossOfARackIsAWarningOnlyIfAReassignmentHelps(t *testing.T) {
	for _, c := range []struct {
		racks    string // of brokers 1, 2 and so on
		replicas []int32
		minISR   int
		rule     string
	}{
		{"aaabbb", []int32{4, 1, 2, 3}, 2, "rack_loss_below_min_isr"},
		{"aabc", []int32{1, 2, 3}, 2, "rack_loss_below_min_isr"},
		{"aaabbb", []int32{5, 1, 2}, 2, "too_few_racks"},
		{"aaab", []int32{4, 1, 2, 3}, 2, "too_few_racks"},
		{"aaabbb", []int32{1, 2}, 1, "one_rack"},
		{"aaabbb", []int32{6, 1, 4, 2}, 2, ""},
		{"aaabbb", []int32{5, 1, 2}, 1, ""},
		{"aaabbb", []int32{5, 1, 2}, 0, ""},
		{"aaabbb", []int32{5, 1}, 2, ""},
		{"abc", []int32{1, 2, 3}, 2, ""},
		{"abc", []int32{1}, 1, ""},
		{"ab", []int32{1, 2, 3}, 2, ""},
		{"aaa", []int32{1, 2, 3}, 2, ""},
	} {
		var brokers []plan.Broker
		for i, rack := range c.racks {
			brokers = append(brokers, plan.Broker{ID: int32(i + 1), Rack: string(rack)})
		}
		assert.Equal(t, c.rule, rackRule(plan.RacksOf(brokers), c.minISR, c.replicas), "%+v", c)
	}
}

func TestACancellationIsNotAdvisedIfItDeletesANeededReplica(t *testing.T) {
	advised := func(isr ...int32) string {
		s := snapshotWithDeadBroker(1, []int32{2, 3, 1}, isr)
		s.Moves = cluster.Moves{{Topic: "t"}: {Replicas: []int32{2, 3, 1}, Adding: []int32{2}, Removing: []int32{1}}}
		return strings.Join(commands(s), "\n")
	}
	assert.Contains(t, advised(1), "reassign cancel")
	assert.NotContains(t, advised(1, 2), "reassign cancel")
}

func TestABrokerWithoutARackIsFound(t *testing.T) {
	s := healthyCluster()
	s.Brokers[2].Rack = ""
	found, _ := diagnoseAt(s, "h:1")
	assert.Contains(t, rules(found), "warning broker_without_rack")
	s.Brokers[0].Rack = ""
	s.Brokers[1].Rack = ""
	found, _ = diagnoseAt(s, "h:1")
	assert.NotContains(t, rules(found), "warning broker_without_rack")
}

func TestADrainedBrokerIsNotExpectedToLead(t *testing.T) {
	s := healthyCluster()
	s.Topics = []cluster.Topic{{Name: "t"}}
	for id := range int32(40) {
		replicas := []int32{1 + id%2, 2 - id%2}
		s.Topics[0].Partitions = append(s.Topics[0].Partitions, cluster.Partition{ID: id, Leader: replicas[0], LeaderAlive: true, Replicas: replicas, ISR: replicas})
	}
	assert.NotEmpty(t, doctor{s: s}.unevenLeaders())
	s.Records = map[int32]cluster.BrokerRecord{3: {Drained: true}}
	assert.Empty(t, doctor{s: s}.unevenLeaders())
}
