package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestADrainedBrokerWithReplicasIsAWarning(t *testing.T) {
	s := healthyCluster()
	s.Records = map[int32]cluster.BrokerRecord{3: {Drained: true}}
	require.Len(t, doctor{s: s}.drainedBrokersWithReplicas(), 1)
	assert.Empty(t, doctor{s: s}.drainedBrokersWithReplicas()[0].Commands, "three replicas do not fit on two brokers")

	s.Brokers = append(s.Brokers, cluster.Broker{ID: 4})
	found := doctor{s: s, Connection: Connection{Bootstrap: "h:1"}}.drainedBrokersWithReplicas()
	require.Len(t, found, 1)
	assert.Contains(t, found[0].Summary, "broker 3 is marked as drained, but has replicas of")
	assert.Equal(t, []string{"barnabas broker drain --bootstrap-server h:1 --wait 3"}, found[0].Commands)

	s.Moves = map[plan.Partition]cluster.Move{{Topic: "orders"}: {Removing: []int32{3}}}
	assert.Empty(t, doctor{s: s}.drainedBrokersWithReplicas(), "the drain is running")
}

func TestTheAdviceForAGeneratedIDNamesItsConfig(t *testing.T) {
	assert.Contains(t, startOrReplaceAdvice(map[int32]bool{1001: true}), "broker.id.generation.enable=false")
	assert.NotContains(t, startOrReplaceAdvice(map[int32]bool{3: true}), "generation")
}
