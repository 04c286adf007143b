package health

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

func TestOnlyADeletionThatWaitsForABrokerIsAWarning(t *testing.T) {
	s := &cluster.Snapshot{Controller: 1, Brokers: []cluster.Broker{{ID: 1}}, Deletions: &extension.Deletions{Pending: []extension.PendingDeletion{
		{Topic: "a", Down: []int32{3}}, {Topic: "b"}, {Topic: "c", Down: []int32{3}}, {Topic: "d", Reassigning: true},
	}}}
	all, _ := diagnoseAt(s, "b:9092")
	found := slices.DeleteFunc(all, func(f finding.Finding) bool { return f.Rule != "deletion_waiting" })
	require.Len(t, found, 2)
	assert.Equal(t, finding.Warning, found[0].Severity)
	assert.Equal(t, "the deletion of 2 topics (a, c) waits for broker 3, which is down; no topic can be created under such a name until then", found[0].Summary)
	assert.Equal(t, "start broker 3, or an empty broker with broker.id=3", found[0].Advice)
	assert.Equal(t, found[:1], finding.NewIndex(found).Of(finding.Broker(3)))
	assert.Equal(t, finding.Note, found[1].Severity)
	assert.Equal(t, []string{"d"}, found[1].Subjects)
	assert.True(t, Healthy(found), "the exit code of health stays the same")
}

func TestATopicWithoutZnodesIsAWarningThatNamesBothRemedies(t *testing.T) {
	s := &cluster.Snapshot{Controller: 1, Brokers: []cluster.Broker{{ID: 1}}, Deletions: &extension.Deletions{Removed: []string{"a", "b"}}}
	examined, _ := Examine(s)
	diagnosed, _ := diagnoseAt(s, "b:9092")
	for _, all := range [][]finding.Finding{examined, diagnosed} {
		found := finding.NewIndex(all).Of(finding.Topic("b"))
		require.Len(t, found, 1)
		assert.Equal(t, "topic_not_in_zookeeper", found[0].Rule)
		assert.Equal(t, finding.Warning, found[0].Severity)
		assert.Regexp(t, `2 topics \(a, b\).*restart no broker.*one transaction.*barnabas topic delete`, found[0].Summary)
		assert.Empty(t, found[0].Commands, "a script that runs doctor's commands must not delete the topic")
	}
}
