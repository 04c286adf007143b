package health

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// mirroredCluster is healthyCluster with orders mirrored.
func mirroredCluster() *cluster.Snapshot {
	s := healthyCluster()
	s.Mirrors = []mirrorstate.Status{{Definition: mirrorstate.Definition{Name: "east"}, State: mirrorstate.Active, Sync: &mirrorstate.Sync{},
		Copies: []mirrorstate.TopicStatus{{Topic: "orders", State: mirrorstate.Following,
			Partitions: []mirrorstate.PartitionStatus{{State: mirrorstate.Following, End: 9, HighWatermark: 9, SourceEnd: 9}}}}}}
	return s
}

func TestMirrorFindings(t *testing.T) {
	const minute = 60_000
	type mirror = *mirrorstate.Status
	type partition = *mirrorstate.PartitionStatus
	promoting := func(ms int64) func(mirror, partition) {
		return func(m mirror, _ partition) {
			m.Copies[0].State, m.Copies[0].Report = mirrorstate.Promoting, &mirrorstate.Report{Time: healthyCluster().Taken.UnixMilli() - ms}
		}
	}
	for name, c := range map[string]struct {
		change func(mirror, partition)
		want   []string
		text   string
	}{
		"current":         {func(mirror, partition) {}, nil, ""},
		"a short lag":     {func(_ mirror, p partition) { p.SourceEnd, p.BehindMs = 99, 4*minute }, nil, ""},
		"one failure":     {func(_ mirror, p partition) { p.Error, p.BehindMs = "not leader", 900 }, nil, ""},
		"a new promotion": {promoting(5000), nil, ""},
		"a long lag":      {func(_ mirror, p partition) { p.SourceEnd, p.BehindMs = 99, 6*minute }, []string{"warning mirror_lagging"}, "behind by up to 6m"},
		"the source is down": {func(m mirror, p partition) {
			p.Error, p.BehindMs, m.Sync.Errors = "refused", 9*minute, []string{"refused"}
		},
			[]string{"warning mirror_source_failing", "warning mirror_sync_failing"}, "the lag is unknown: refused"},
		"the source hangs": {func(_ mirror, p partition) { p.BehindMs = minute }, []string{"warning mirror_source_failing"}, "does not respond"},
		"paused": {func(m mirror, p partition) { m.State, p.SourceEnd, p.BehindMs = mirrorstate.Paused, -1, 9*minute },
			[]string{"warning mirror_paused"}, "mirror resume --bootstrap-server h:9092 east"},
		"one failed sync": {func(m mirror, _ partition) {
			m.Sync = &mirrorstate.Sync{Attempted: 9000, Succeeded: 4000, Errors: []string{"no leader"}}
		}, nil, ""},
		"a purge": {func(_ mirror, p partition) { p.Stop, p.Resolving, p.BehindMs = &mirrorstate.Stop{}, true, minute }, nil, ""},
		"a gap":   {func(_ mirror, p partition) { p.Gap = &mirrorstate.Gap{From: 9, To: 20} }, []string{"warning mirror_gap"}, "offsets 9 to 19"},
		"deleted": {func(_ mirror, p partition) { p.Absent, p.Error, p.BehindMs = true, "unknown", 9*minute }, []string{"note mirror_source_deleted"}, "orders"},
		"a lasting stop": {func(_ mirror, p partition) {
			p.Stop = &mirrorstate.Stop{Cause: mirrorstate.SourceDeletedRecords, Realignment: &mirrorstate.Realignment{End: 9, To: 20}}
		}, []string{"critical mirror_stopped"}, "east --accept-loss --topic=orders"},
		"recreated":  {func(_ mirror, p partition) { p.Stop = &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated} }, []string{"critical mirror_source_recreated"}, "orders-0"},
		"no report":  {func(m mirror, _ partition) { m.Copies[0].Unknown = []int32{1} }, []string{"warning mirror_lag_unknown"}, "orders-1"},
		"tombstones": {func(m mirror, _ partition) { m.Copies[0].MissedTombstones = []int32{0} }, []string{"warning mirror_missed_tombstones"}, "orders-0"},
		"a conflict": {func(m mirror, _ partition) {
			m.Sync.Conflicts = []mirrorstate.Skipped{{Name: "a", Reason: "it exists"}}
		},
			[]string{"warning mirror_conflicts"}, "a (it exists)"},
		"Kafka joins": {func(m mirror, _ partition) { m.UnawareBrokers = []int32{3} }, []string{"critical mirror_unaware_brokers"}, "broker 3"},
		"Kafka joins after the promotion": {func(m mirror, _ partition) {
			m.UnawareBrokers, m.State, m.Copies[0].State = []int32{3}, mirrorstate.Finished, mirrorstate.Promoted
		}, nil, ""},
		"unreadable":       {func(m mirror, _ partition) { m.State, m.Error = mirrorstate.Unreadable, "version 9" }, []string{"critical mirror_unreadable"}, "version 9"},
		"a long promotion": {promoting(2 * minute), []string{"critical mirror_promotion_stuck"}, "orders"},
	} {
		s := mirroredCluster()
		c.change(&s.Mirrors[0], &s.Mirrors[0].Copies[0].Partitions[0])
		found, _ := diagnoseAt(s, "h:9092")
		if c.want == nil {
			assert.Empty(t, found, name)
			continue
		}
		require.Equal(t, c.want, rules(found), name)
		assert.Contains(t, fmt.Sprint(found[0]), c.text, name)
		assert.NotEmpty(t, found[0].Advice, name)
		examined, _ := Examine(s)
		assert.Equal(t, c.want, rules(examined), name)
	}
}

func TestWhatFollowsTheSourceIsNoFinding(t *testing.T) {
	s := mirroredCluster()
	s.Topics[1].Settings["retention.ms"] = "1000"
	s.Groups = map[string][]cluster.GroupPartition{"billing": {{Partition: plan.Partition{Topic: "orders"}, Current: 100, End: 900}}}
	s.GroupStates = map[string]string{"billing": "Empty"}
	found := func() []string {
		list, _ := diagnoseAt(s, "h:9092")
		return rules(list)
	}
	assert.Empty(t, found())
	s.Mirrors[0].Groups.Exclude = []string{"billing"}
	assert.Equal(t, []string{"note group_without_members"}, found())
	s.Mirrors[0].Groups.Exclude, s.Mirrors[0].Copies[0].State = nil, mirrorstate.Promoted
	assert.Equal(t, []string{"warning retention_very_short", "note group_without_members"}, found())
}
