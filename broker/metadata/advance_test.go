package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
)

func TestAdvanceTakesOnlyNewerStatesOfKnownPartitions(t *testing.T) {
	c := NewCache()
	apply(t, c, request(5, topic("a", 1, partitionState(0, 1, 3), partitionState(1, 1, 3)), topic("b", 2, partitionState(0, 1, 3))))
	before := c.Load()
	moved := func(id, version int32) *Partition {
		return &Partition{ID: id, Leader: 2, LeaderEpoch: 4, PartitionEpoch: version, ISR: []int32{2}, Replicas: []int32{1, 2}}
	}
	c.Advance(2, 5, []Topic{
		{Name: "a", ID: topicref.TopicID{1}, Partitions: []*Partition{moved(0, 1), moved(1, 0), moved(2, 1)}},
		{Name: "b", ID: topicref.TopicID{9}, Partitions: []*Partition{moved(0, 1)}},
		{Name: "c", ID: topicref.TopicID{3}, Partitions: []*Partition{moved(0, 1)}},
	})
	after := c.Load()
	require.Equal(t, moved(0, 1), after.Partition("a", 0))
	require.Equal(t, moved(0, 1), after.TopicByID(topicref.TopicID{1}).Partition(0))
	require.Equal(t, before.Partition("a", 1), after.Partition("a", 1))
	require.Nil(t, after.Partition("a", 2))
	require.Equal(t, before.Topic("b"), after.Topic("b"))
	require.Equal(t, 2, after.TopicCount())
	require.Equal(t, before.BrokerIDs(), after.BrokerIDs())
	require.EqualValues(t, 1, after.ControllerID, "its epoch is not newer")
	require.EqualValues(t, 1, before.Partition("a", 0).Leader)

	c.Advance(2, 6, nil)
	require.EqualValues(t, 2, c.Load().ControllerID)
	apply(t, c, request(5, topic("a", 1, partitionState(0, 1, 3))))
	require.Equal(t, moved(0, 1), c.Load().Partition("a", 0), "a request that was held up does not bring the old leader back")
}
