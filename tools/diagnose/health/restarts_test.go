package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
)

func TestARestartOnPurposeIsUnhealthyButNotCritical(t *testing.T) {
	s := healthyCluster()
	s.Topics = s.Topics[:1]
	p := &s.Topics[0].Partitions[0]
	s.Liveness = map[int32]*extension.Liveness{1: {Restarting: []int32{3}}}
	expect := func(want ...string) {
		t.Helper()
		found, _ := Examine(s)
		require.ElementsMatch(t, want, rules(found))
		require.Equal(t, len(want) == 0, Healthy(found), "a rolling restart must wait")
	}
	expect()
	p.ISR = []int32{1, 3}
	expect("critical under_replicated_partitions")
	p.ISR = []int32{1, 2}
	expect("warning under_replicated_partitions")
	s.Silent = map[int32]error{3: cluster.ErrNoMetadata}
	expect("warning broker_not_answering", "warning under_replicated_partitions")
	s.Silent, s.Brokers = nil, s.Brokers[:2]
	expect("warning broker_missing", "warning under_replicated_partitions")
	s.Topics[0].MinISR = 3
	expect("warning broker_missing", "warning under_replicated_partitions", "critical under_min_isr_partitions")
	s.Liveness = nil
	expect("critical broker_missing", "critical under_replicated_partitions", "critical under_min_isr_partitions")
}
