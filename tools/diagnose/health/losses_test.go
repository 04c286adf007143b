package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

func TestKnownAndPossibleLossesAreCritical(t *testing.T) {
	s := &cluster.Snapshot{Losses: &extension.Losses{Topics: []extension.TopicLosses{
		{Topic: "a", Losses: []extension.Loss{{Partition: 1, Cause: extension.LossTimed, Leader: 2, LeaderEpoch: 4, End: 5, Committed: 9, Absent: []int32{3}}}},
		{Topic: "b", Losses: []extension.Loss{{Cause: extension.LossUnclean, Leader: 2, End: 5, Committed: 5}}, More: 2},
	}}}
	found := finding.Join(lossFindings(s))
	require.Len(t, found, 2)
	assert.Equal(t, finding.Finding{ID: "data_loss-1", About: []finding.Subject{finding.Partition("a", 1)},
		Rule: "data_loss", Severity: finding.Critical, Summary: "committed records were lost in 1 partition (a-1)", Partitions: []string{"a-1"},
		Subjects: []string{"a-1 (offsets 5-8 are lost: broker 2 leads from epoch 4 after barnabas.election.wait.ms, without broker 3)"}}, found[0])
	assert.Equal(t, []string{"b-0 (records from offset 5 on may be lost: broker 2 leads from epoch 0 after an unclean election)", "b (2 elections not listed)"},
		found[1].Subjects)
	assert.Equal(t, StatusUnhealthy, StatusOf(found[1:]))
	assert.Equal(t, []string{"barnabas log clear-loss --bootstrap-server h:1 --topic b"}, doctor{s: s, Connection: Connection{Bootstrap: "h:1"}}.remedy(found[1])[0].Commands)
}

func TestReplicasThatAgreedAreOnlyAWarning(t *testing.T) {
	s := &cluster.Snapshot{Losses: &extension.Losses{Topics: []extension.TopicLosses{
		{Topic: "a", Losses: []extension.Loss{{Cause: extension.LossCompared, Leader: 2, End: 5, Committed: 5, Expires: 1}}},
	}}}
	found := finding.Join(lossFindings(s))
	require.Len(t, found, 1)
	assert.Equal(t, []any{"replicas_compared", finding.Warning}, []any{found[0].Rule, found[0].Severity})
	assert.Equal(t, StatusHealthy, StatusOf(found))
	assert.Equal(t, "the replicas agree after a restart, but if they all lost power, their last records may be lost in 1 partition (a-0)", found[0].Summary)
}
