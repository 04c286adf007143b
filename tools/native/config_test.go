package native

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/tools/internal/reassignment"
)

func TestAConfigShowsItsSourceAndDefault(t *testing.T) {
	value, file, unset := newText("1"), newText("2"), newText("3")
	line := configLineOf(cluster.DescribedSetting{Name: "retention.ms", Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig, Synonyms: []cluster.SettingSource{
		{Name: "retention.ms", Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig},
		{Name: "log.retention.ms", Value: file, Source: kmsg.ConfigSourceStaticBrokerConfig},
		{Name: "log.retention.ms", Value: unset, Source: kmsg.ConfigSourceDefaultConfig},
	}})
	assert.Equal(t, configLine{Name: "retention.ms", Value: value, Source: "topic", Default: unset}, line)
	assert.Nil(t, configLineOf(cluster.DescribedSetting{Value: value, Source: kmsg.ConfigSourceStaticBrokerConfig}).Default, "not told")
	assert.Equal(t, "(hidden)", configValueText(configLine{Sensitive: true}))
}

func TestDiffSkipsEqualAndHiddenConfigs(t *testing.T) {
	left := []configLine{{Name: "a", Value: newText("1")}, {Name: "b", Value: newText("2")}, {Name: "c", Value: newText("3")}, {Name: "secret", Sensitive: true, Value: newText("x")}, {Name: "e"}}
	right := []configLine{{Name: "a", Value: newText("1")}, {Name: "b", Value: newText("5")}, {Name: "d", Value: newText("4")}, {Name: "secret", Sensitive: true, Value: newText("y")}, {Name: "e"}}
	assert.Equal(t, []diffLine{{"b", newText("2"), newText("5")}, {"c", newText("3"), nil}, {"d", nil, newText("4")}}, differing(left, right))
	assert.Empty(t, differing(left, left))
}

func TestOnlyElectionsThatChangeTheLeaderAreRun(t *testing.T) {
	topics := []cluster.Topic{{Name: "a", Partitions: []cluster.Partition{
		{ID: 0, Leader: 1, LeaderAlive: true, Replicas: []int32{1, 2}}, {ID: 1, Leader: 1, LeaderAlive: true, Replicas: []int32{2, 1}, ISR: []int32{1, 2}},
		{ID: 2, Leader: -1, Replicas: []int32{3}, ISR: []int32{3}, Offline: []int32{3}},
	}}, {Name: "b", Partitions: []cluster.Partition{{ID: 0, Leader: 2, LeaderAlive: true, Replicas: []int32{1, 2}}}}}
	p := func(topic string, id int32) plan.Partition { return plan.Partition{Topic: topic, ID: id} }
	possible := election{partition: p("a", 1), from: newText("1"), to: newText("2"), preferred: 2}
	offline := election{partition: p("a", 2), to: newText("3"), preferred: 3, obstacle: reassignment.PreferredUnavailable}
	outOfSync := election{partition: p("b", 0), from: newText("2"), to: newText("1"), preferred: 1, obstacle: reassignment.PreferredUnavailable}
	got, err := electable(topics, nil, cluster.ElectPreferred)
	require.NoError(t, err)
	assert.Equal(t, []election{possible, offline, outOfSync}, got)
	got, err = electable(topics, []string{"b", "a-1"}, cluster.ElectPreferred)
	require.NoError(t, err)
	assert.Equal(t, []election{possible, outOfSync}, got)
	got, err = electable(topics, []string{"a"}, cluster.ElectUnclean)
	require.NoError(t, err)
	assert.Equal(t, []election{{partition: p("a", 2), obstacle: reassignment.NoReplicaOnline}}, got)
	_, err = electable(topics, []string{"a-9"}, cluster.ElectPreferred)
	assert.Equal(t, NotFound, exitOf(err))
}

func TestAnOverrideThatACopyKeepsIsNotReportedAsRemoved(t *testing.T) {
	after := cluster.Topic{Name: "a", Overrides: []cluster.Setting{{Name: "retention.ms", Value: "700"}, {Name: "segment.ms", Value: "1"}}}
	kept := keptOverrides(after, []string{"retention.ms", "flush.ms"})
	require.Len(t, kept, 1)
	assert.ErrorContains(t, kept["retention.ms"], "keeps retention.ms=700")
}
