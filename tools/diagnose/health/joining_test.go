package health

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// outline has one line for each fault: its rule, and those of its effects.
func outline(found []finding.Finding) (lines []string) {
	for _, f := range finding.Roots(found) {
		words := []string{f.Rule}
		for _, e := range f.Effects {
			words = append(words, e.Rule)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return lines
}

type incident func(s *cluster.Snapshot)

// loseBroker3 also makes it the only replica of orders-2.
func loseBroker3(s *cluster.Snapshot) {
	s.Brokers = s.Brokers[:2]
	s.Views = map[int32]cluster.View{1: {Controller: 1, Brokers: s.Brokers}, 2: {Controller: 1, Brokers: s.Brokers}}
	s.Topics[0].Partitions[0].ISR = []int32{1, 2}
	p := s.Topics[1].Partitions
	p[0].ISR, p[1].ISR = []int32{1, 2}, []int32{2, 1}
	p[2].Leader, p[2].LeaderAlive, p[2].ISR = -1, false, []int32{3}
	s.Groups["h"] = []cluster.GroupPartition{{Partition: plan.Partition{Topic: "orders", ID: 2}, Current: 1, End: -1, Fault: kerr.LeaderNotAvailable}}
}

func damageFrom(from int64) incident {
	return func(s *cluster.Snapshot) {
		s.Damage = map[int32]*extension.StorageStatus{1: {Enabled: true, Unrepaired: 1,
			Ranges: []extension.DamagedRange{{Topic: "orders", From: from, To: from + 2, NoCopy: true}}}}
	}
}

func stallGroup(s *cluster.Snapshot) {
	p := &s.Groups["g"][0]
	p.Member, p.Progress, p.Idle = &kadm.DescribedGroupMember{ClientID: "app"}, cluster.Stalled, time.Minute
}

func throttle(quota string) incident {
	return func(s *cluster.Snapshot) {
		c := &clients.Client{Problems: []clients.Problem{{Rule: clients.Throttled}}}
		c.ID, c.Groups, c.Recent.ThrottleMs, c.Throttling = "app", []string{"g"}, 5000, &extension.Episode{Detail: quota}
		s.Clients = &clients.View{Clients: []*clients.Client{c}}
	}
}

func TestOneFaultIsOneEntry(t *testing.T) {
	const deadBroker = "broker_missing offline_partitions under_min_isr_partitions under_replicated_partitions lag_unknown"
	silent := func(what, why string, cause cluster.SkipCause) incident {
		return func(s *cluster.Snapshot) {
			delete(s.Views, 3)
			s.Silent, s.Unread = map[int32]error{3: errors.New("connection refused")}, cluster.SkippedChecks{{What: what, Why: why, Cause: cause}}
		}
	}
	for name, c := range map[string]struct {
		incidents []incident
		want      []string
	}{
		"dead broker": {[]incident{loseBroker3}, []string{deadBroker}},
		"dead broker before a group's first commit": {[]incident{loseBroker3, func(s *cluster.Snapshot) { s.Groups["h"][0].Current = -1 }}, []string{deadBroker}},
		"dead broker and damage":                    {[]incident{damageFrom(7), loseBroker3}, []string{deadBroker, "damaged_records_no_copy"}},
		"dead broker and a slow follower": {[]incident{loseBroker3, func(s *cluster.Snapshot) { s.Topics[1].MinISR, s.Topics[1].Partitions[0].ISR = 1, []int32{1} }},
			[]string{"broker_missing offline_partitions lag_unknown", "under_replicated_partitions"}},
		"full disk above old damage": {[]incident{damageFrom(7), func(s *cluster.Snapshot) { s.Dirs[1][0].Full = true }},
			[]string{"disk_full", "damaged_records_no_copy"}},
		"silent broker": {[]incident{silent("consumer groups", "not every broker responds", cluster.OtherCause)}, []string{"broker_not_answering check_skipped"}},
		"silent broker and no ACLs": {[]incident{silent("topic configs", cluster.Explain(kerr.TopicAuthorizationFailed), cluster.NotAuthorized)},
			[]string{"broker_not_answering", "check_skipped"}},
		"stalled at damage": {[]incident{damageFrom(5), stallGroup}, []string{"damaged_records_no_copy group_stalled"}},
		"exited at damage": {[]incident{damageFrom(5), func(s *cluster.Snapshot) { s.GroupStates = map[string]string{"g": "Empty"} }},
			[]string{"damaged_records_no_copy group_waiting", "group_without_members"}},
		"a damaged replica has handed over": {[]incident{damageFrom(2), func(s *cluster.Snapshot) { s.Topics[1].Partitions[0].Leader = 2 }},
			[]string{"damaged_records_no_copy leaders_not_preferred"}},
		"stalled after damage": {[]incident{damageFrom(2), stallGroup}, []string{"damaged_records_no_copy", "group_stalled"}},
		"stalled by a quota":   {[]incident{throttle("consumer_byte_rate"), stallGroup}, []string{"client_throttled group_stalled"}},
		"throttled before its first commit": {[]incident{throttle("consumer_byte_rate"), func(s *cluster.Snapshot) {
			s.Groups["g"][0].Current, s.Groups["g"][0].Member = -1, &kadm.DescribedGroupMember{}
		}}, []string{"client_throttled group_waiting"}},
		"a new group and a failing store": {[]incident{func(s *cluster.Snapshot) {
			s.Groups["g"][0].Current, s.Groups["g"][0].Member = -1, &kadm.DescribedGroupMember{}
			s.Damage = map[int32]*extension.StorageStatus{1: {Enabled: true, Tiering: &extension.Tiering{StoreFailure: &extension.TieringFailure{},
				Replicas: []extension.TieredReplica{{Topic: "orders", Leader: true, Known: true, LocalStart: 3}}}}}
		}}, []string{"remote_store_failing group_waiting"}},
		"only writes are slowed": {[]incident{throttle("producer_byte_rate"), stallGroup}, []string{"group_stalled", "client_throttled"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthyCluster()
			for _, happen := range c.incidents {
				happen(s)
			}
			found, _ := diagnoseAt(s, "h:9092")
			assert.Equal(t, c.want, outline(found))
			for _, f := range found {
				assert.NotEmpty(t, f.About, f.Rule)
				assert.NotEmpty(t, f.Advice, f.Rule)
				if f.CausedBy != "" {
					assert.NotContains(t, f.Advice, "restart it", "%s blames the consumer", f.Rule)
				}
			}
		})
	}
}

func TestASubjectHasItsFindingsWithTheirCauses(t *testing.T) {
	s := healthyCluster()
	damageFrom(5)(s)
	stallGroup(s)
	found, _ := diagnoseAt(s, "h:9092")
	both := []string{"damaged_records_no_copy group_stalled"}
	assert.Equal(t, both, outline(finding.NewIndex(found).Of(finding.Group("g"))))
	assert.Equal(t, both, outline(finding.NewIndex(found).Of(finding.Topic("orders"))))
	assert.Equal(t, []string{"damaged_records_no_copy"}, outline(finding.NewIndex(found).Of(finding.Broker(1))))
	assert.Empty(t, finding.NewIndex(found).Of(finding.Broker(2), finding.Partition("orders", 1), finding.Topic("__consumer_offsets")))
	assert.Contains(t, found[1].Summary, "It waits at the damaged offsets 5-6 of orders-0")
}

func TestTheRemedyOfADeadBrokerWarnsOfItsLastCopies(t *testing.T) {
	s := healthyCluster()
	loseBroker3(s)
	s.Moves = nil
	found, _ := diagnoseAt(s, "h:9092")
	assert.Contains(t, found[0].Advice, "could not be listed. Keep its data: it is the only ISR member of 1 partition (orders-2)")
}

func TestPausedRetentionNeedsTheOverridesAndARecovery(t *testing.T) {
	s := healthyCluster()
	orders := &s.Topics[1]
	paused := func() bool {
		found, _ := diagnoseAt(s, "h:9092")
		return slices.Contains(rules(found), "warning retention_paused")
	}
	orders.Overrides = []cluster.Setting{{Name: "retention.bytes", Value: "-1"}, {Name: "retention.ms", Value: "-1"},
		{Name: "unclean.leader.election.enable", Value: "false"}}
	require.False(t, paused(), "an operator's own choice")
	orders.Partitions[0].LeaderEpoch = 10_003
	require.True(t, paused())
	orders.Overrides = orders.Overrides[:2]
	require.False(t, paused())
}

func TestMinISRAboveTheReplicationFactorIsNotLoweredIfReplicasCanBeAdded(t *testing.T) {
	s := healthyCluster()
	orders := &s.Topics[1]
	orders.MinISR, orders.ReplicationFactor = 3, 2
	for i := range orders.Partitions {
		p := &orders.Partitions[i]
		p.Replicas, p.ISR = p.Replicas[:2], p.Replicas[:2]
	}
	found, _ := diagnoseAt(s, "h:9092")
	require.Equal(t, []string{"under_min_isr_partitions"}, outline(found))
	assert.Equal(t, []string{"barnabas topic alter --bootstrap-server h:9092 --replication-factor 3 orders"}, found[0].Commands)
}

// diagnoseAt diagnoses a cluster whose commands need no connection flag other than --bootstrap-server.
func diagnoseAt(s *cluster.Snapshot, server string) ([]finding.Finding, Counts) {
	return Diagnose(s, Connection{Bootstrap: server})
}
