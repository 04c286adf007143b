package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/broker/record"
	"barnabas/broker/vfs"
	"barnabas/internal/mirrors"
)

// copyUnder applies a leader of the mirrored partition a-0 in leader epoch 10, and returns a batch
// of the source with the offsets 0 to 2.
func (w *world) copyUnder(leader int32) record.Batch {
	o := w.partitionState(leader, everyReplica, []int32{leader})
	o.LeaderEpoch, w.epoch = 10, 10
	all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Version: 7,
		Partitions: []LeaderAndISRPartition{o}, Mirrored: map[string]*mirrors.Topic{"a": {State: mirrors.Following}}})
	require.NoError(w.t, all)
	require.NoError(w.t, each[0].Err)
	b := record.Batch(batch(3, 10))
	b.SetPartitionLeaderEpoch(4)
	return b
}

// Followers would truncate committed offsets if a crash left the leader with a lower end offset.
func TestACopyKeepsItsEndAndEpochWhileItsRecordsAreDeleted(t *testing.T) {
	disk := vfs.NewCrashFS()
	w := newWorldOn(t, disk, "/a")
	b := w.copyUnder(1)
	leader := w.m.MirroredLeader(topicA)
	require.NoError(t, leader.Append(b))
	leader.Log.SetHighWatermark(3)
	first := disk.Ops()
	require.NoError(t, leader.StartAt(3))
	require.True(t, leader.IsBlank())
	epoch, _ := leader.Log.LatestEpoch()
	require.EqualValues(t, 4, epoch)
	for op, last := first, disk.Ops(); op <= last; op++ {
		after := newWorldOn(t, disk.Image(op, vfs.Everything, 0), "/a")
		require.EqualValues(t, 3, after.logs.Get(topicA).EndOffset(), "a kill at operation %d", op)
	}
}

func TestACopyIsNotTruncatedBelowAStartOffsetInsideABatch(t *testing.T) {
	w := newWorld(t)
	b := w.copyUnder(2)
	p := w.m.Partition("a", 0)
	_, err := p.AppendFetched(Fetched{LeaderEpoch: w.epoch, Records: b, HighWatermark: 3})
	require.NoError(t, err)
	_, err = p.Log().AdvanceStartOffset(1, "a test")
	require.NoError(t, err)
	state, err := p.TruncateTo(w.epoch, 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, state.Start)
	require.EqualValues(t, 1, state.End)
}
