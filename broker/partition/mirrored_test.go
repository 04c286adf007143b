package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// copyUnder applies a leader of the mirrored partition a-0 in leader epoch 10, and returns a batch
// of the source with the offsets 0 to 2.
func (w *world) copyUnder(leader int32) record.Batch {
	o := w.partitionState(leader, everyReplica, []int32{leader})
	o.LeaderEpoch, w.epoch = 10, 10
	all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Version: 7,
		Partitions: []LeaderAndISRPartition{o}, Mirrored: map[string]*mirrorstate.Topic{"a": {State: mirrorstate.Following}}})
	require.NoError(w.t, all)
	require.NoError(w.t, each[0].Err)
	b := record.Batch(batch(3, 10))
	b.SetPartitionLeaderEpoch(4)
	return b
}

// Followers would truncate committed offsets if a crash left the leader with a lower end offset.
func TestACopyKeepsItsEndAndEpochWhileItsRecordsAreDeleted(t *testing.T) {
	disk := vfstest.NewCrashFS()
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
		after := newWorldOn(t, disk.Image(op, vfstest.Everything, 0), "/a")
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

func TestAFollowerKeepsItsRecordsIfItsLeaderDid(t *testing.T) {
	for _, discard := range []bool{false, true} {
		w := newWorld(t)
		b := w.copyUnder(2)
		p := w.m.Partition("a", 0)
		_, err := p.AppendFetched(Fetched{LeaderEpoch: w.epoch, Records: b, HighWatermark: 3})
		require.NoError(t, err)
		p.role.mirrorRules.mirror.Realignments = []mirrorstate.Realignment{{End: 3, Epoch: 4, To: 9, Discard: discard}}
		state, err := p.TruncateFully(w.epoch, 9)
		require.NoError(t, err)
		require.EqualValues(t, 9, state.Start)
		require.Equal(t, discard, len(p.Log().LastCopies()) == 0)
	}
}

func TestALogIsProtectedByItsTopicsState(t *testing.T) {
	gap := []mirrorstate.Gap{{Partition: 0, Time: 5}}
	for name, c := range map[string]struct {
		state         LeaderAndISRPartition
		followsSource bool
		reportedSince time.Time
		reportedUntil time.Time
	}{
		"ordinary":        {},
		"a recorded loss": {state: LeaderAndISRPartition{topicHasLosses: true}, reportedUntil: commitlog.Forever},
		"a copy with a gap": {state: LeaderAndISRPartition{Mirror: &mirrorstate.Topic{State: mirrorstate.Following, Gaps: gap}},
			followsSource: true, reportedSince: time.UnixMilli(5), reportedUntil: time.UnixMilli(5).Add(mirrorstate.GapLifetime)},
		"a drill":  {state: LeaderAndISRPartition{Mirror: &mirrorstate.Topic{State: mirrorstate.Promoting, Drill: &mirrorstate.Drill{}}}, followsSource: true},
		"promoted": {state: LeaderAndISRPartition{Mirror: &mirrorstate.Topic{State: mirrorstate.Promoting}}},
	} {
		w := newWorld(t)
		w.copyUnder(2)
		log := w.logs.Get(topicA)
		require.True(t, log.FollowsSource())
		w.m.lookup(topicA).setPolicy(log, &c.state)
		require.Equal(t, c.followsSource, log.FollowsSource(), name)
		require.Equal(t, commitlog.LossReport{Known: true, Since: c.reportedSince, Until: c.reportedUntil}, log.Policy().Loss, name)
	}
}
