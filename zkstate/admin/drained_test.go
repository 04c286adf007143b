package admin_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/brokerstate"
)

func register(t *testing.T, zk *zkstate.Client, id int32, rack *string) {
	node := zkstate.Broker{ID: id, Version: 5, Rack: rack, Endpoints: []zkstate.Endpoint{{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "h", Port: 1}}}
	_, err := zk.RegisterEphemeral(t.Context(), zkstate.BrokerIDPath(id), node.Encode())
	require.NoError(t, err)
}

func drainedBrokersGetNoNewPartitions(t *testing.T, a *Admin, zk *zkstate.Client) {
	register(t, zk, 2, nil)
	register(t, zk, 3, nil)
	store := brokerstate.Store{ZK: zk}
	require.NoError(t, store.SetDrained(t.Context(), 2, true))
	brokersOf := func(topic string) []int32 {
		node, err := zkstate.DecodeTopicAssignment([]byte(znodeData(t, zk, zkstate.TopicPath(topic))))
		require.NoError(t, err)
		used := map[int32]bool{}
		for _, p := range node.Partitions {
			for _, id := range p.Replicas {
				used[id] = true
			}
		}
		return slices.Sorted(maps.Keys(used))
	}
	create := func(spec TopicSpec) []int32 {
		require.NoError(t, firstError(a.CreateTopics(t.Context(), []TopicSpec{spec}, false)))
		return brokersOf(spec.Name)
	}
	grow := func(spec PartitionsSpec) []int32 {
		require.NoError(t, a.CreatePartitions(t.Context(), []PartitionsSpec{spec}, false)[0].Err)
		return brokersOf(spec.Name)
	}
	assert.Equal(t, []int32{1, 3}, create(TopicSpec{Name: "automatic", Partitions: 6, ReplicationFactor: 2}))
	assert.Equal(t, []int32{1, 3}, grow(PartitionsSpec{Name: "automatic", Count: 12}))
	assert.Equal(t, []int32{1, 2, 3}, grow(PartitionsSpec{Name: "automatic", Count: 13, Assignment: [][]int32{{2, 3}}}))
	assert.Equal(t, []int32{1, 2, 3}, create(TopicSpec{Name: "needed", Partitions: 1, ReplicationFactor: 3}))
	assert.Equal(t, []int32{2}, create(topicWithReplicas("explicit", 2)))

	require.NoError(t, store.SetDrained(t.Context(), 2, false))
	assert.Equal(t, []int32{1, 2, 3}, create(TopicSpec{Name: "afterwards", Partitions: 3, ReplicationFactor: 1}))
}

func racksOutliveRegistrations(t *testing.T, _ *Admin, zk *zkstate.Client) {
	store := brokerstate.Store{ZK: zk}
	for _, rack := range []string{"a", "b"} {
		register(t, zk, 2, &rack)
		require.NoError(t, store.RememberRacks(t.Context()))
		_, err := zk.One(t.Context(), zkstate.Delete(zkstate.BrokerIDPath(2), zkstate.AnyVersion))
		require.NoError(t, err)
		require.NoError(t, store.RememberRacks(t.Context()))
		assert.Equal(t, `{"version":1,"rack":"`+rack+`"}`, znodeData(t, zk, "/cluster/barnabas_racks/2"))
	}
	unchanged, err := zk.One(t.Context(), zkstate.Get("/cluster/barnabas_racks/1"))
	require.NoError(t, err)
	assert.Zero(t, unchanged.Stat.Version)

	require.NoError(t, zk.CreateRecursive(t.Context(), "/cluster/barnabas_drained/2", []byte(`{"version":1,"since":1796000000000}`)))
	require.NoError(t, store.SetDrained(t.Context(), 2, true))
	require.NoError(t, zk.CreateRecursive(t.Context(), "/cluster/barnabas_drained/7", nil))
	known, err := store.List(t.Context())
	require.NoError(t, err)
	assert.Equal(t, []extension.KnownBroker{
		{ID: 1, Rack: new("")},
		{ID: 2, Rack: new("b"), Drained: true, DrainedSince: 1796000000000},
		{ID: 7, Drained: true},
	}, known)
}
