package health

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/diagnose/finding"
)

func TestDoctorNamesTheBrokersThatAnElectionWaitsFor(t *testing.T) {
	s := healthyCluster()
	s.Brokers = s.Brokers[:1]
	orders := s.Topics[1].Partitions
	orders[0].Leader, orders[0].LeaderAlive, orders[0].ISR = -1, false, []int32{1}
	orders[0].Adding = []int32{3}
	// Partition 1 is offline for the usual reason: its only ISR member is down.
	orders[1].Leader, orders[1].LeaderAlive, orders[1].ISR = -1, false, []int32{2}
	found, _ := diagnoseAt(s, "h:9092")
	found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Rule != "election_waits_for_replicas" })
	require.Len(t, found, 1)
	assert.Equal(t, []string{"orders-0"}, found[0].Subjects)
	assert.Contains(t, found[0].Summary, "waiting for broker 2, broker 3:")
}
