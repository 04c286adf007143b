package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func newThinISRFlushWorld(t *testing.T) *world {
	w := newWorld(t)
	w.flush = FlushThinISR
	w.close()
	w.open()
	return w
}

func TestH20_TheOnlyISRMemberFlushesBeforeAcknowledgingAcksAll(t *testing.T) {
	w := newThinISRFlushWorld(t)
	w.lead([]int32{1, 2}, []int32{1})
	for i := range 5 {
		r := w.produceAndWait(-1, batch(3, 10))
		require.NoError(t, r.Err)
		require.GreaterOrEqual(t, w.m.Partition("a", 0).Log().RecoveryPoint(), int64(3*i+3))
	}
}

func TestH20_LogIsFlushedBeforeTheISRBecomesTheLeaderAlone(t *testing.T) {
	w := newThinISRFlushWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	p := w.m.Partition("a", 0)
	require.NoError(t, w.produceAndWait(1, batch(3, 10)).Err)
	w.fetchAsFollower(2, 3)
	require.EqualValues(t, 3, p.Status().HighWatermark)
	require.Zero(t, p.Log().RecoveryPoint(), "two hold it")
	require.NoError(t, w.produceAndWait(1, batch(3, 10)).Err)
	recovery := int64(-1)
	w.isr.onChangeISR = func() { recovery = p.Log().RecoveryPoint() }
	p.state.Lock()
	p.state.remotes[0].caughtUp = time.Now().Add(-2 * time.Hour)
	p.state.Unlock()
	w.m.shrinkISRs()
	require.Eventually(t, func() bool { return p.Status().HighWatermark == 6 }, time.Minute, time.Millisecond)
	require.GreaterOrEqual(t, recovery, int64(3))
	require.Equal(t, []int32{1}, p.Status().ISR)
}

func TestLeaderAndIsrWithAnISROfOneFlushesCommittedRecords(t *testing.T) {
	w := newThinISRFlushWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(3, 10)).Err)
	w.fetchAsFollower(2, 3)
	p := w.m.Partition("a", 0)
	require.Zero(t, p.Log().RecoveryPoint())
	w.lead([]int32{1, 2}, []int32{1})
	require.Eventually(t, func() bool { return p.Log().RecoveryPoint() == 3 }, time.Minute, time.Millisecond)
}

// A reassignment is still adding the other replicas, so no acknowledgement relies on them yet.
func TestAddingReplicasDoNotCountAsOtherCopies(t *testing.T) {
	require.Equal(t, 1, replicasWithoutAdding(&LeaderAndISRPartition{Replicas: []int32{2, 3, 1}, Adding: []int32{2, 3}}))
	require.Equal(t, 2, replicasWithoutAdding(&LeaderAndISRPartition{Replicas: []int32{3, 1, 2}, Adding: []int32{3}, Removing: []int32{1}}))
}

// Records that a killed process or a former leader left in the page cache are readable but not
// durable.
func TestFlushAlwaysFlushesBelowTheFollowersFetchOffset(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(3, 10)).Err)
	p := w.m.Partition("a", 0)
	require.Zero(t, p.Log().RecoveryPoint())
	p.state.flush = FlushAlways
	w.follow([]int32{1, 2})
	s, err := p.FollowerState(w.epoch)
	require.NoError(t, err)
	require.EqualValues(t, 3, s.End)
	require.EqualValues(t, 3, p.Log().RecoveryPoint())
}

func TestH20_FollowerFlushesOnLeaderAndISRRequestIfNewLeaderIsAnAddingReplica(t *testing.T) {
	w := newThinISRFlushWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batch(3, 10)).Err)
	log := w.m.Partition("a", 0).Log()
	w.apply(w.partitionState(2, []int32{1, 2}, []int32{1, 2}))
	require.Zero(t, log.RecoveryPoint())

	o := w.partitionState(3, []int32{3, 1, 2}, []int32{1, 2, 3})
	o.Adding = []int32{3}
	w.apply(o)
	require.EqualValues(t, 3, log.RecoveryPoint())
}
