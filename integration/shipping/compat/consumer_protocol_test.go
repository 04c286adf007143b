package compat

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// The consumer protocol (KIP-848) stores three things: records in __consumer_offsets, group configs
// below /config/groups, and a znode that lists the brokers that support the protocol.
func TestConsumerGroupsOfAReleaseSurviveAnUpgrade(t *testing.T) {
	eachReleaseWith(t, []string{"barnabas.consumer.protocol"}, func(t *testing.T, old *release, current tree) {
		c := cluster.StartProgram(t, old.brokerCommand, startZooKeeper(t, old.tree, 1).connectString(), 2, map[string]string{
			"group.coordinator.rebalance.protocols": "classic,consumer", "offsets.topic.num.partitions": "1",
			"group.consumer.session.timeout.ms": "900000", "group.consumer.max.session.timeout.ms": "900000",
			"zookeeper.session.timeout.ms": "30000",
		}, func(int) map[string]string { return nil })
		client := newClient(t, c.Seeds()[:1])
		cluster.CreateTopic(t, client, "orders", 2, 2)
		c.WaitWhole(t, "orders", 2, 2)
		setHeartbeatInterval(t, client)
		m := joinGroup(t, client, "billing")
		m.commit(t, client, 7)

		for i, s := range old.swaps(current) {
			c.WaitWhole(t, "__consumer_offsets", 1, 2)
			for _, b := range []*cluster.Broker{c.Brokers[1], c.Brokers[0]} {
				b.Stop(t)
				b.Become(s.to.brokerCommand)
			}
			c.Brokers[0].Start(t)
			c.Brokers[0].WaitReady(t)
			client = newClient(t, c.Seeds()[:1])
			m.verify(t, client, int64(7+i))
			// Broker 2 is down, so a new member is accepted only if the znode lists that broker.
			joinGroup(t, client, "new in "+s.to.name)
			m.commit(t, client, int64(8+i))
			c.Brokers[1].Start(t)
		}
	})
}

const heartbeatInterval = 12345

func setHeartbeatInterval(t *testing.T, client *kgo.Client) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "billing",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.heartbeat.interval.ms", Value: new("12345")}},
	}}
	resp, err := req.RequestWith(lane.Patience(t), client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// member is a group's only member, represented by its next heartbeat request.
type member struct {
	kmsg.ConsumerGroupHeartbeatRequest
}

// joinGroup returns when the member owns both partitions of "orders".
func joinGroup(t *testing.T, client *kgo.Client, group string) *member {
	m := &member{kmsg.ConsumerGroupHeartbeatRequest{
		Group: group, MemberID: "AAAAAAAAAAAAAAAAAAAAAQ", InstanceID: new("instance"), RackID: new("rack"), RebalanceTimeoutMillis: 900000,
		SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}}
	cluster.Eventually(t, patience, func(c *assert.CollectT) {
		resp, err := m.RequestWith(t.Context(), client)
		require.NoError(c, err)
		require.NoError(c, kerr.ErrorForCode(resp.ErrorCode))
		m.MemberEpoch = resp.MemberEpoch
		require.NotNil(c, resp.Assignment)
		require.Len(c, resp.Assignment.Topics, 1)
		assigned := resp.Assignment.Topics[0]
		m.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: assigned.TopicID, Partitions: assigned.Partitions}}
	})
	require.Len(t, m.Topics[0].Partitions, 2)
	return m
}

func (m *member) commit(t *testing.T, client *kgo.Client, offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = m.Group, m.MemberID, m.MemberEpoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", TopicID: m.Topics[0].TopicID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	resp, err := req.RequestWith(lane.Patience(t), client)
	require.NoError(t, err)
	require.NoError(t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// verify checks that the member still has its epoch and its partitions, and that its group still
// has its config.
func (m *member) verify(t *testing.T, client *kgo.Client, committed int64) {
	adm := kadm.NewClient(client)
	cluster.Eventually(t, patience, func(c *assert.CollectT) {
		groups, err := adm.DescribeConsumerGroups(t.Context(), m.Group)
		require.NoError(c, err)
		require.Len(c, groups[m.Group].Members, 1)
		stored := groups[m.Group].Members[0]
		assert.Equal(c, []any{m.MemberID, m.MemberEpoch, m.InstanceID, m.RackID, m.SubscribedTopicNames},
			[]any{stored.MemberID, stored.MemberEpoch, stored.InstanceID, stored.RackID, stored.SubscribedTopics})
		assert.Len(c, stored.Assignment["orders"], 2)
		assert.Len(c, stored.TargetAssignment["orders"], 2)

		resp, err := m.RequestWith(t.Context(), client)
		require.NoError(c, err)
		require.NoError(c, kerr.ErrorForCode(resp.ErrorCode))
		assert.Equal(c, m.MemberEpoch, resp.MemberEpoch)
		assert.EqualValues(c, heartbeatInterval, resp.HeartbeatIntervalMillis)

		offsets, err := adm.FetchOffsets(t.Context(), m.Group)
		require.NoError(c, err)
		assert.Equal(c, committed, offsets["orders"][0].At)
	})
}
