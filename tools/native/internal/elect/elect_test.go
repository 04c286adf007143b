package elect

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

func TestOnlyElectionsThatChangeTheLeaderAreRun(t *testing.T) {
	topics := []cluster.Topic{{Name: "a", Partitions: []cluster.Partition{
		{ID: 0, Leader: 1, LeaderAlive: true, Replicas: []int32{1, 2}}, {ID: 1, Leader: 1, LeaderAlive: true, Replicas: []int32{2, 1}, ISR: []int32{1, 2}},
		{ID: 2, Leader: -1, Replicas: []int32{3}, ISR: []int32{3}, Offline: []int32{3}},
	}}, {Name: "b", Partitions: []cluster.Partition{{ID: 0, Leader: 2, LeaderAlive: true, Replicas: []int32{1, 2}}}}}
	p := func(topic string, id int32) plan.Partition { return plan.Partition{Topic: topic, ID: id} }
	possible := election{partition: p("a", 1), from: output.Textf("1"), to: output.Textf("2"), preferred: 2}
	offline := election{partition: p("a", 2), to: output.Textf("3"), preferred: 3, obstacle: reassignment.PreferredUnavailable}
	outOfSync := election{partition: p("b", 0), from: output.Textf("2"), to: output.Textf("1"), preferred: 1, obstacle: reassignment.PreferredUnavailable}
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
	assert.Equal(t, command.NotFound, command.ExitOf(err))
}

func TestAnElectionOfAllPartitionsSaysThatACLsMayHideSome(t *testing.T) {
	denied := tooltest.ScriptedBroker(t, func() []kmsg.MetadataResponseTopic { return nil }, func(req kmsg.Request) kmsg.Response {
		if _, ok := req.(*kmsg.DescribeLogDirsRequest); ok {
			return &kmsg.DescribeLogDirsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
		}
		return &kmsg.ListPartitionReassignmentsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	})
	got := program.At(t, denied).Run("elect --all")
	assert.Equal(t, command.Incomplete, got.Code, got.Stderr)
	assert.Contains(t, got.Stderr, "ACLs may hide partitions")
	assert.NotContains(t, got.Stderr, "No partition needs")

	got = program.At(t, tooltest.ScriptedBroker(t, commandtest.TopicT(0, 0), commandtest.EmptyGroup)).Run("elect --all")
	assert.Zero(t, got.Code)
	assert.Equal(t, "No partition needs this election.\n", got.Stderr)
}

func TestAnUncleanElectionShowsTheNewLeader(t *testing.T) {
	var leader atomic.Int32
	leader.Store(-1)
	topics := func() []kmsg.MetadataResponseTopic { return commandtest.TopicT(leader.Load(), 4, 0)() }
	server := tooltest.ScriptedBroker(t, topics, func(req kmsg.Request) kmsg.Response {
		if _, ok := req.(*kmsg.ElectLeadersRequest); ok {
			leader.Store(0)
		}
		return nil
	})
	got := program.At(t, server).Run("elect t --unclean --yes")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Regexp(t, `leader +- +0 +done`, got.Stdout)
	assert.Contains(t, got.Stderr, "loses the acknowledged records that it lacks")
}

func TestADryRunSaysWhichElectionWouldFail(t *testing.T) {
	topics := commandtest.TopicT(0, 4, 0)()
	topics[0].Partitions[0].ISR = []int32{0}
	server := tooltest.ScriptedBroker(t, func() []kmsg.MetadataResponseTopic { return topics }, commandtest.EmptyGroup)
	got := program.At(t, server).Run("elect t --dry-run")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Contains(t, got.Stdout, "would fail: the preferred replica is offline or not in the ISR")
}

func TestAnElectionOfASilentBrokerIsReadBack(t *testing.T) {
	elect := func(leaderAfterwards int32) commandtest.Result {
		var leader atomic.Int32
		topics := func() []kmsg.MetadataResponseTopic { return commandtest.TopicT(leader.Load(), 4, 0)() }
		server := tooltest.ScriptedBroker(t, topics, func(req kmsg.Request) kmsg.Response {
			if req.Key() == kmsg.ElectLeaders.Int16() {
				leader.Store(leaderAfterwards)
			}
			return nil
		})
		return program.At(t, server).Run("elect t")
	}
	got := elect(0)
	assert.Equal(t, command.Failed, got.Code, got.Stderr)
	assert.Contains(t, got.Stdout, "broker 4 was elected but does not respond, and broker 0 leads now")

	got = elect(4)
	assert.Zero(t, got.Code, got.Stderr)
	assert.Contains(t, got.Stderr, "no response from the newly elected broker 4")
}
