package health

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// snapshotWithDeadBroker is healthyCluster with one partition on the given replicas, after broker 3
// has died.
func snapshotWithDeadBroker(leader int32, replicas, isr []int32) *cluster.Snapshot {
	s := healthyCluster()
	s.Brokers, s.Groups = s.Brokers[:2], nil
	view := cluster.View{Controller: 1, Brokers: s.Brokers}
	s.Views = map[int32]cluster.View{1: view, 2: view}
	s.Topics = []cluster.Topic{{Name: "t", ReplicationFactor: len(replicas), MinISR: 1,
		Partitions: []cluster.Partition{{Leader: leader, LeaderAlive: leader >= 0, Replicas: replicas, ISR: isr, Offline: []int32{3}}}}}
	return s
}

func commands(s *cluster.Snapshot) (all []string) {
	found, _ := diagnoseAt(s, "h:1")
	for _, f := range found {
		all = append(all, f.Commands...)
	}
	return all
}

func TestTheAdvisedACLLetsTheApplicationWork(t *testing.T) {
	for denial, want := range map[string]string{
		"Describe on Group g":           "--op read User:a group:g`",
		"Describe on TransactionalId x": "--op write User:a transactional-id:x`",
		"Describe on Topic t":           "a consumer needs --op read instead",
		"Delete on Group g":             "--op delete User:a group:g`",
	} {
		var f finding.Finding
		var c clients.Client
		c.Principal, c.Denials = "User:a", &extension.Episode{Detail: denial}
		doctor{}.denialRemedy(&f, &c)
		assert.Contains(t, f.Advice, want, denial)
	}
}

func TestAnEligibleReplicaIsAdvisedBeforeAnUncleanElection(t *testing.T) {
	s := snapshotWithDeadBroker(-1, []int32{3, 4, 1}, []int32{3})
	s.Topics[0].Partitions[0].Eligible = []int32{4}
	found, _ := diagnoseAt(s, "h:1")
	i := slices.IndexFunc(found, func(f finding.Finding) bool { return f.Rule == "offline_partitions" })
	assert.Regexp(t, `^first start .* eligible leader replicas \(broker 4\).* unclean election`, found[i].Advice)
}

func TestNoCommandIsSuggestedThatCannotWork(t *testing.T) {
	assert.Empty(t, commands(snapshotWithDeadBroker(1, []int32{3, 1, 2}, []int32{1, 2})), "three replicas do not fit on two brokers, and a dead broker cannot be elected")
	assert.Empty(t, commands(snapshotWithDeadBroker(-1, []int32{3}, []int32{3})), "the only replica can be neither replaced nor copied")
	assert.Equal(t, []string{"barnabas kafka-leader-election --bootstrap-server h:1 --election-type unclean --topic t --partition 0"}, commands(snapshotWithDeadBroker(-1, []int32{3, 1}, []int32{3})))
	assert.Equal(t, []string{"barnabas broker drain --bootstrap-server h:1 --wait 3"},
		commands(snapshotWithDeadBroker(1, []int32{3, 1}, []int32{1})))

	s := healthyCluster()
	s.Groups["g"][0].End, s.GroupStates = 3, map[string]string{"g": "Stable"}
	assert.Empty(t, commands(s), "a group with members cannot be reset")

	s = healthyCluster()
	s.Topics[1].Settings["retention.bytes"] = "1000"
	assert.Empty(t, commands(s), "segments of 250 bytes would reject most batches")

	s = healthyCluster()
	s.Topics[1].MinISR = 3
	require.NotEmpty(t, commands(s))
	s.ZooKeeper = cluster.ZooKeeper{State: cluster.ZooKeeperUnavailable}
	assert.Empty(t, commands(s), "nothing can be altered without ZooKeeper")
}

func TestOnlyElectablePartitionsAreElected(t *testing.T) {
	s := healthyCluster()
	s.Topics[1].Partitions[0].Leader = 2
	s.Topics[1].Partitions[1].Leader, s.Topics[1].Partitions[1].ISR = 3, []int32{3, 1}
	assert.Equal(t, []string{"barnabas elect --bootstrap-server h:1 orders-0"}, commands(s))
}

func TestCommandsAreQuotedAndCarryTheConnectionFlags(t *testing.T) {
	s := healthyCluster()
	s.Groups = map[string][]cluster.GroupPartition{"-it's $HOME": {{Partition: plan.Partition{Topic: "orders"}, Current: 9, End: 3}}}
	s.Topics[1].Partitions[0].Leader = 2
	found, _ := Diagnose(s, Connection{"[::1]:9092", "/my files/client.properties"})
	require.Len(t, found, 2)
	assert.Equal(t, []string{`barnabas kafka-leader-election --bootstrap-server '[::1]:9092' --admin.config '/my files/client.properties' --election-type preferred --all-topic-partitions`}, found[0].Commands)
	assert.Equal(t, []string{`barnabas group reset --bootstrap-server '[::1]:9092' --command-config '/my files/client.properties' --topic orders:0 --to-latest -- '-it'\''s $HOME'`}, found[1].Commands)
}

func TestASkippedCheckIsNotAPassUnlessItIsOptional(t *testing.T) {
	s := healthyCluster()
	s.Unread = cluster.SkippedChecks{{What: "reassignments", Why: "not supported by the broker's version", Optional: true}}
	found, _ := Examine(s)
	assert.Equal(t, StatusHealthy, StatusOf(found))
	s.Unread = append(s.Unread, cluster.SkippedCheck{What: "topic configs", Why: "denied"})
	found, _ = Examine(s)
	assert.Equal(t, StatusUnknown, StatusOf(found))
	assert.False(t, Healthy(found))
	assert.Equal(t, []string{"topic configs: denied"}, found[0].Subjects)
	s.Controller = -1
	found, _ = Examine(s)
	assert.Equal(t, StatusUnhealthy, StatusOf(found))
}

func TestZooKeeperStateComesFromBrokersAndItsCauseFromServers(t *testing.T) {
	const serving, gone = cluster.ServerServing, cluster.ServerUnreachable
	for _, c := range []struct {
		brokerFails bool
		servers     []cluster.ServerState
		want        string
	}{
		{false, []cluster.ServerState{serving, serving, serving}, ""},
		// The brokers reach ZooKeeper and this machine does not, as behind a firewall.
		{false, []cluster.ServerState{gone, gone, gone}, ""},
		{false, []cluster.ServerState{serving, serving, gone}, "warning zookeeper_servers_down: 1 of 3"},
		{true, nil, "critical zookeeper_unavailable: ZooKeeper is unavailable"},
		{true, []cluster.ServerState{gone}, "critical zookeeper_unavailable: ZooKeeper is down or unreachable"},
		{true, []cluster.ServerState{cluster.ServerUnresponsive}, "critical zookeeper_unavailable: ZooKeeper accepts connections but does not respond"},
		{true, []cluster.ServerState{cluster.ServerNoQuorum, gone, gone}, "critical zookeeper_unavailable: ZooKeeper has no quorum"},
		{true, []cluster.ServerState{serving}, "critical zookeeper_disconnected: broker 1 cannot reach ZooKeeper"},
	} {
		s := healthyCluster()
		s.ZooKeeper = cluster.ZooKeeper{State: cluster.ZooKeeperAvailable, Reached: []int32{1}}
		if c.brokerFails {
			s.ZooKeeper = cluster.ZooKeeper{State: cluster.ZooKeeperUnavailable, Failed: map[int32]error{1: errors.New("timed out")}}
		}
		for _, state := range c.servers {
			s.ZooKeeper.Servers = append(s.ZooKeeper.Servers, cluster.ZooKeeperServer{Address: "zk:2181", State: state})
		}
		found, _ := diagnoseAt(s, "h:1")
		if c.want == "" {
			assert.Empty(t, found)
			continue
		}
		require.Len(t, found, 1, c.want)
		assert.True(t, strings.HasPrefix(rules(found)[0]+": "+found[0].Summary, c.want), "%v", found[0])
		assert.NotEmpty(t, found[0].Advice)
	}
}

func TestAStalledGroupIsNamedWithItsMember(t *testing.T) {
	s := healthyCluster()
	p := &s.Groups["g"][0]
	p.End, p.Progress = 705, cluster.Stalled
	found, _ := diagnoseAt(s, "h:1")
	assert.Empty(t, found, "no member has the partition")
	p.Member = &kadm.DescribedGroupMember{ClientID: "till", ClientHost: "/10.0.0.7"}
	found, _ = diagnoseAt(s, "h:1")
	require.Equal(t, []string{"warning group_stalled"}, rules(found))
	assert.Contains(t, found[0].Summary, "with lag 700; its members heartbeat: till at 10.0.0.7")
}

func TestAGroupThatFallsBehindIsReported(t *testing.T) {
	s := healthyCluster()
	p := &s.Groups["g"][0]
	p.CurrentBefore, p.EndBefore, p.Current, p.End = 0, 500, 100, 900
	p.Window, p.Progress, p.Member = cluster.DefaultStallTime, cluster.Advancing, &kadm.DescribedGroupMember{}
	found, _ := diagnoseAt(s, "h:1")
	require.Equal(t, []string{"warning group_lag_growing"}, rules(found))
	assert.Equal(t, "the lag of group g is 800 and growing, 40 records/s produced and 10 consumed", found[0].Summary)
}

func TestTheAdvisedFactorLeavesOutDrainedBrokers(t *testing.T) {
	s := healthyCluster()
	s.Topics[1] = cluster.Topic{Name: "t", ReplicationFactor: 1, MinISR: 1,
		Partitions: []cluster.Partition{{Leader: 1, LeaderAlive: true, Replicas: []int32{1}, ISR: []int32{1}}}}
	s.Groups = nil
	assert.Contains(t, commands(s), "barnabas topic alter --bootstrap-server h:1 --replication-factor 3 t")
	s.Records = map[int32]cluster.BrokerRecord{3: {Drained: true}}
	assert.Contains(t, commands(s), "barnabas topic alter --bootstrap-server h:1 --replication-factor 2 t")
}

func TestALostBrokerCanBeDrainedWhileAReassignmentWaitsForIt(t *testing.T) {
	s := snapshotWithDeadBroker(1, []int32{3, 2, 1}, []int32{1, 2})
	s.Moves = cluster.Moves{{Topic: "t"}: {Replicas: []int32{3, 2, 1}, Adding: []int32{2}, Removing: []int32{1}}}
	found, _ := diagnoseAt(s, "h:1")
	i := slices.IndexFunc(found, func(f finding.Finding) bool { return f.Rule == "broker_missing" })
	assert.Contains(t, found[i].Advice, "'barnabas broker drain 3 --wait'")
}
