package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

func TestATieredFollowerStopsFetchingNeverLeadsAndCanBeDeleted(t *testing.T) {
	w := newWorld(t)
	w.follow([]int32{1, 2})
	w.fetchers.removed = nil
	w.m.StopTiered(map[string]commitlog.Config{"a": {}, "other": {Tiered: true}})
	require.Zero(t, w.m.Counts().Offline)

	w.m.StopTiered(map[string]commitlog.Config{"a": {Tiered: true}})
	require.Equal(t, []topicref.TopicPartition{topicA}, w.fetchers.removed)
	require.ErrorIs(t, w.apply(w.partitionState(1, []int32{1, 2}, []int32{1}))[0].Err, kerr.KafkaStorageError)

	all, each := w.m.StopReplicas(StopReplicas{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Version: 3,
		Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.NoError(t, all)
	require.NoError(t, each[0].Err)
	require.Nil(t, w.logs.Get(topicA))
	require.Zero(t, w.m.Counts().Offline)
}
