package registrations

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/brokertest"
	"barnabas/broker/coordinator/statetopic"
	"barnabas/broker/metadata"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestProtocolGuardAccountsForBrokersThatAreDown(t *testing.T) {
	zktest.Each(t, func(t *testing.T, srv zktest.Server) {
		zk := brokertest.Connect(t, srv)
		_, err := zk.JoinCluster(t.Context(), "id")
		require.NoError(t, err)
		do := func(op zkstate.Op) {
			_, err := zk.One(t.Context(), op)
			require.NoError(t, err)
		}
		start := func(id int32, capable bool) {
			reg := zkstate.Broker{ID: id, Version: 5, Endpoints: []zkstate.Endpoint{{Listener: "L", Protocol: "PLAINTEXT", Host: "h", Port: 1}}}
			if capable {
				reg.Features = map[string]zkstate.FeatureRange{zkstate.ConsumerProtocolFeature: {Min: 1, Max: 1}}
			}
			do(zkstate.CreateEphemeral(zkstate.BrokerIDPath(id), reg.Encode()))
		}
		stop := func(id int32) { do(zkstate.Delete(zkstate.BrokerIDPath(id), zkstate.AnyVersion)) }
		// Each check creates a new ProtocolGuard, as a broker restart does.
		check := func(replicas ...int32) error {
			g, cache := NewProtocolGuard(zk, ConsumerProtocol, brokertest.Log()), metadata.NewCache()
			_, err := cache.Apply(&kmsg.UpdateMetadataRequest{Version: 5, TopicStates: []kmsg.UpdateMetadataRequestTopicState{{
				Topic: statetopic.Offsets, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1, Replicas: replicas}},
			}}})
			require.NoError(t, err)
			require.ErrorIs(t, g.MayWrite(cache.Load()), kerr.CoordinatorNotAvailable)
			g.refresh(t.Context(), NewWatcher(zk, g).read)
			return g.MayWrite(cache.Load())
		}

		start(1, true)
		start(2, true)
		require.ErrorIs(t, check(1, 2, 3), kerr.InvalidRequest)
		require.ErrorContains(t, check(1, 2, 3), "brokers [3] are down", "it was never seen")
		require.NoError(t, check(1, 2), "a broker without replicas does not count")

		start(3, true)
		require.NoError(t, check(1, 2, 3))
		stop(3)
		stop(1)
		start(1, true)
		require.NoError(t, check(1, 2, 3), "a capable broker is down")

		start(3, false)
		require.ErrorContains(t, check(1, 2), "brokers [3] do not have it")
		stop(3)
		require.ErrorContains(t, check(1, 2, 3), "brokers [3] are down", "it last ran without the protocol")

		start(3, true)
		require.NoError(t, check(1, 2, 3))
		stop(3)
		start(3, false)
		stop(3)
		require.ErrorContains(t, check(1, 2, 3), "brokers [3] are down", "it ran without the protocol, unobserved")

		do(zkstate.Set(zkstate.ConsumerProtocolPath, []byte(`{"brokers":[3],`), zkstate.AnyVersion))
		require.ErrorContains(t, check(1, 2, 3), "brokers [3] are down", "the node is unreadable")
		stop(2)
		require.NoError(t, check(1, 2), "the node was replaced")
	})
}

func TestProtocolGuardWaitsForTheRegistrationOfABrokerInTheMetadata(t *testing.T) {
	cache := metadata.NewCache()
	_, err := cache.Apply(&kmsg.UpdateMetadataRequest{
		Version: 5, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}, {ID: 2}},
		TopicStates: []kmsg.UpdateMetadataRequestTopicState{{
			Topic: statetopic.Offsets, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1, Replicas: []int32{1, 2}}},
		}},
	})
	require.NoError(t, err)
	var g ProtocolGuard
	g.known.Store(&protocolSupport{capable: []int32{1, 2}, registered: map[int32]int64{1: 10}})
	require.ErrorIs(t, g.MayWrite(cache.Load()), kerr.CoordinatorNotAvailable, "it may have come back without the protocol")
	g.known.Store(&protocolSupport{capable: []int32{1, 2}, registered: map[int32]int64{1: 10, 2: 11}})
	require.NoError(t, g.MayWrite(cache.Load()))
}
