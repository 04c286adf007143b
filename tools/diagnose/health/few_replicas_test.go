package health

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/drift"
	"barnabas/tools/diagnose/finding"
)

func TestDoctorNamesTopicsWithFewerReplicasThanANewTopic(t *testing.T) {
	for name, c := range map[string]struct {
		factor  drift.Value
		drained bool
		named   bool
	}{
		"no config":               {factor: drift.Value{Text: "1", Default: true}, named: true},
		"three":                   {factor: drift.Value{Text: "3"}, named: true},
		"two":                     {factor: drift.Value{Text: "2"}},
		"the third broker drains": {factor: drift.Value{Text: "1", Default: true}, drained: true},
	} {
		s := healthyCluster()
		s.ComparedConfigs = drift.Configs{s.Controller: {"default.replication.factor": c.factor}}
		s.Records = map[int32]cluster.BrokerRecord{3: {Drained: c.drained}}
		s.Topics[1].Partitions = []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: []int32{1, 2}, ISR: []int32{1, 2}}}
		s.Topics[1].ReplicationFactor, s.Topics[1].MinISR = 2, 1
		found, _ := diagnoseAt(s, "h:9092")
		var commands, want []string
		for _, f := range found {
			if f.Rule == "few_replicas" {
				commands = append(commands, f.Commands...)
			}
		}
		if c.named {
			want = []string{"barnabas topic alter --bootstrap-server h:9092 --replication-factor 3 orders"}
		}
		assert.Equal(t, want, commands, name)
	}
}

func TestDoctorSuggestsNoReassignmentThatWouldEndARaise(t *testing.T) {
	for rule, replicas := range map[string][]int32{"single_replica": {1}, "few_replicas": {1, 2}} {
		s := healthyCluster()
		s.ComparedConfigs = drift.Configs{s.Controller: {"default.replication.factor": {Text: "1", Default: true}}}
		short := &s.Topics[1]
		short.Partitions = []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: replicas, ISR: replicas}}
		short.ReplicationFactor, short.MinISR = len(replicas), 1
		s.ShortTopics = []string{short.Name}
		found, _ := diagnoseAt(s, "h:9092")
		found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Rule != rule })
		require.Len(t, found, 1, rule)
		assert.Empty(t, found[0].Commands)
		assert.Contains(t, found[0].Advice, "the controller then adds the replicas")
	}
}
