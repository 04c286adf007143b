package states

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
	admin "barnabas/tools/cluster"
	"barnabas/zkstate"
)

func TestADrainedBrokerIsLeftOutOfAutomaticPlacement(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t, "auto.create.topics.enable=true", "num.partitions=8", "share.coordinator.state.topic.num.partitions=8").scene(t, "orders")
	c := admin.New(s.client)
	require.NoError(t, c.SetDrained(t.Context(), []int32{4}, true))
	assert.ErrorContains(t, c.SetDrained(t.Context(), []int32{1, 9}, true), "never had a broker 9")

	s.must("barnabas topic create created && barnabas topic alter created --partitions 16 --yes")
	s.must("barnabas kafka-topics --zookeeper $ZK --create --topic direct --partitions 8 --replication-factor 3")
	_, err := (&kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("automatic")}}}).RequestWith(t.Context(), s.client)
	require.NoError(t, err)
	rejectable := s.scene(t, "jobs")
	rejectable.createTopic("jobs", "1:2:3")
	rejectRecord(rejectable)
	createMirror(s)
	for _, topic := range []string{"created", "direct", "automatic", "__share_group_state", "orders-copy"} {
		require.Contains(t, s.topics(), topic)
		for id, p := range s.assignment(topic) {
			assert.NotContains(t, p.Replicas, int32(4), "%s-%d", topic, id)
		}
	}

	const needed = "Topic all has new replicas on drained broker 4, since too few other brokers"
	assert.Contains(t, s.must("barnabas topic create all --replication-factor 4 2>&1"), "Drained brokers get replicas")
	assert.Contains(t, s.log.String(), needed)
	assert.Contains(t, s.must("barnabas kafka-topics --zookeeper $ZK --create --topic named --replica-assignment 4 2>&1"),
		"WARNING: Topic named has new replicas on drained broker 4, since its replica assignment says so.")
	assert.Regexp(t, `DrainBroker done.*drained: false -> true.*broker:4`, s.log.String())
}

func TestABrokerThatIsDownKeepsItsRackAndCanBeMarked(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t).scene(t, "orders")
	require.NoError(t, s.Crash(t.Context(), 3))
	s.blockController()
	c := admin.New(s.client)
	for _, drained := range []bool{true, true, false} {
		require.NoError(t, c.SetDrained(t.Context(), []int32{3}, drained))
		known, err := c.BrokerStates(t.Context())
		require.NoError(t, err)
		require.Len(t, known, len(racks))
		assert.Equal(t, "c", known[3].Rack)
		assert.Equal(t, drained, known[3].Drained)
	}
	older, err := c.BrokersIgnoringDrains(t.Context())
	require.NoError(t, err)
	assert.Empty(t, older)

	s.must("barnabas acl add User:operator cluster --op alter --deny --yes")
	operator := admin.New(s.newClient(t, "operator"))
	s.eventually(func() error {
		return equal("the error", fmt.Sprint(operator.SetDrained(t.Context(), []int32{3}, false)), kerr.ClusterAuthorizationFailed.Error(), nil)
	})
}

func TestABrokerThatHasLeftIsNoFinding(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t).scene(t, "orders")
	s.createTopic(s.name, defaultReplicas)
	s.must("barnabas broker drain 4 --wait --yes")
	require.NoError(t, s.Crash(t.Context(), 4))
	s.must("barnabas health")
	for _, f := range s.doctor() {
		assert.False(t, slices.Contains(f.BrokerIDs(), 4) || strings.Contains(f.Summary, "broker 4"), "%+v", f)
	}
}

func TestADeletedControllerZnodeIsAudited(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t).scene(t, "orders")
	lines := func() int { return strings.Count(s.log.String(), "Audit: DeleteController done") }
	require.NoError(t, s.Stop(t.Context(), 1))
	controller, err := zkstate.DecodeController(s.znode(zkstate.ControllerPath))
	require.NoError(t, err)
	require.NoError(t, s.Crash(t.Context(), int(controller.BrokerID)))
	require.Zero(t, lines(), "neither a stop nor a crash is a deletion")

	_, err = s.zk.One(t.Context(), zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
	require.NoError(t, err)
	s.eventually(func() error { return equal("the number of lines", lines(), 1, nil) })
}
