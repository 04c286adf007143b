package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
)

func TestReadyWaitsForTheISROncePerRegistration(t *testing.T) {
	b := &Broker{brokerID: 1, cluster: metadata.NewCache()}
	update := func(isr ...int32) {
		_, err := b.cluster.Apply(&kmsg.UpdateMetadataRequest{
			Version: 6, ControllerID: 2, ControllerEpoch: 1, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}, {ID: 2}},
			TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "t", PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
				{Leader: 2, Replicas: []int32{1, 2}, ISR: isr},
			}}},
		})
		require.NoError(t, err)
	}
	b.epoch.Store(noBrokerEpoch)
	require.ErrorContains(t, b.Ready(false), "not registered")
	b.epoch.Store(7)
	require.ErrorContains(t, b.Ready(false), "no metadata")
	update(2)
	require.NoError(t, b.Ready(false))
	require.ErrorContains(t, b.Ready(true), "t-0")
	update(2, 1)
	require.NoError(t, b.Ready(true))
	update(2)
	require.NoError(t, b.Ready(true))
	b.epoch.Store(8)
	require.ErrorContains(t, b.Ready(true), "t-0")
	b.state.Store(stateControlledShutdown)
	require.ErrorContains(t, b.Ready(false), "shutting down")
}

func TestAPartitionThatWaitsForAnotherBrokerDoesNotHoldUpAnOrderedStart(t *testing.T) {
	b := &Broker{brokerID: 1, cluster: metadata.NewCache()}
	b.epoch.Store(7)
	ready := func(leader int32, live ...kmsg.UpdateMetadataRequestLiveBroker) error {
		_, err := b.cluster.Apply(&kmsg.UpdateMetadataRequest{
			Version: 6, ControllerID: 1, ControllerEpoch: 1, LiveBrokers: append(live, kmsg.UpdateMetadataRequestLiveBroker{ID: 1}),
			TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "t", PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
				{Leader: leader, Replicas: []int32{1, 2}, ISR: []int32{2}},
			}}},
		})
		require.NoError(t, err)
		return b.Ready(true)
	}
	require.NoError(t, ready(metadata.NoLeader))
	second := kmsg.UpdateMetadataRequestLiveBroker{ID: 2}
	require.ErrorContains(t, ready(metadata.NoLeader, second), "t-0", "an election is under way")
	require.ErrorContains(t, ready(2, second), "t-0", "it has yet to catch up")
}

func TestARestartedBrokerIsReadyOnceItsPartitionsHaveLeaders(t *testing.T) {
	cache, now := metadata.NewCache(), time.Now()
	update := func(partitions ...kmsg.UpdateMetadataRequestTopicPartition) *metadata.Snapshot {
		_, err := cache.Apply(&kmsg.UpdateMetadataRequest{
			Version: 6, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}},
			TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "t", PartitionStates: partitions}},
		})
		require.NoError(t, err)
		return cache.Load()
	}
	ledBy := func(id int32) *metadata.Snapshot {
		return update(kmsg.UpdateMetadataRequestTopicPartition{Leader: id, Replicas: []int32{1}})
	}
	s := &startupProgress{hasLogs: true}
	require.ErrorContains(t, s.check(update(), 1, now), "no topics")
	require.NoError(t, s.check(update(), 1, now.Add(time.Minute)), "its topics may have been deleted")
	require.ErrorContains(t, s.check(ledBy(metadata.NoLeader), 1, now), "t-0 has no leader")
	require.NoError(t, s.check(ledBy(1), 1, now))
	require.NoError(t, s.check(ledBy(metadata.NoLeader), 1, now), "the start is over")
}
