package partition

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// newIncompleteLogWorld returns a fixture whose replica has lost its committed records and has
// refused to lead as the only ISR member.
func newIncompleteLogWorld(t *testing.T) *world {
	w := newThinISRFlushWorld(t)
	w.lead([]int32{1, 2}, []int32{1})
	require.NoError(t, w.produceAndWait(-1, batch(3, 10)).Err)
	w.close()
	require.NoError(t, os.Truncate(filepath.Join(w.dir, "a-0", "00000000000000000000.log"), 0))
	w.open()
	require.ErrorIs(t, w.apply(w.partitionState(1, []int32{1, 2}, []int32{1}))[0].Err, kerr.KafkaStorageError)
	require.ErrorIs(t, w.apply(w.partitionState(-1, []int32{1, 2}, []int32{1}))[0].Err, kerr.KafkaStorageError)
	return w
}

// A controller that has just taken over does not know that the replica is offline.
func TestAnIncompleteReplicaIsDeletedByStopReplica(t *testing.T) {
	w := newIncompleteLogWorld(t)
	all, each := w.m.StopReplicas(StopReplicas{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Version: 3,
		Partitions: []StopReplica{{Topic: "a", LeaderEpoch: EpochDuringDelete, Delete: true}}})
	require.NoError(t, all)
	require.NoError(t, each[0].Err)
	require.Nil(t, w.logs.Get(topicA))
	require.Zero(t, w.m.Counts().Offline)
}

func TestAnIncompleteReplicaNoticesThatUncleanElectionsAreAllowed(t *testing.T) {
	w := newIncompleteLogWorld(t)
	var asked atomic.Bool
	w.m.mu.Lock() // Manager.housekeep runs concurrently
	w.m.cfg.OnReturn = func() { asked.Store(true) }
	w.m.mu.Unlock()
	config := w.config
	config.UncleanElection = true
	w.logs.Get(topicA).SetConfig(config)
	require.Eventually(t, asked.Load, time.Minute, time.Millisecond)
	require.NoError(t, w.apply(w.partitionState(-1, []int32{1, 2}, []int32{1}))[0].Err)
	w.lead([]int32{1, 2}, []int32{1})
	require.NoError(t, w.produceAndWait(-1, batch(1, 10)).Err)
}

func TestAnIncompleteReplicaThatLeftTheISRMayLeadAloneLater(t *testing.T) {
	w := newIncompleteLogWorld(t)
	w.m.StopUnassigned([]Assigned{{TP: topicA, Leader: 2, LeaderEpoch: 1, Replicas: []int32{1, 2}}})
	require.False(t, w.m.awaitsLeaderAndISR(topicA), "metadata from before the refusal")
	w.m.StopUnassigned([]Assigned{{TP: topicA, Leader: 2, LeaderEpoch: w.epoch + 1, Replicas: []int32{1, 2}}})
	require.NoError(t, w.apply(w.partitionState(2, []int32{1, 2}, []int32{2}))[0].Err)
	w.lead([]int32{1, 2}, []int32{1})
}

func TestAnAcceptedLossIsCheckpointedBeforeTheReplicaLeads(t *testing.T) {
	w := newIncompleteLogWorld(t)
	w.close()
	w.config.UncleanElection = true
	w.open()
	w.lead([]int32{1, 2}, []int32{1})
	for _, name := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint"} {
		text, err := os.ReadFile(filepath.Join(w.dir, name))
		require.NoError(t, err)
		require.Contains(t, string(text), "a 0 0\n", name)
	}
}
