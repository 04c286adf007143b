package partition

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog"
)

func TestHandoversEndWhenLeadershipKeepsComingBack(t *testing.T) {
	var row handoverRow
	now := time.Unix(1_700_000_000, 0)
	for i, step := range []struct {
		after time.Duration
		epoch int32
		due   bool
	}{
		{0, 1, true}, {time.Second, 3, true}, {time.Second, 5, true},
		{time.Second, 7, false},
		{time.Hour, 7, false},   // it has led all the time
		{time.Second, 8, false}, // the same leader in a new epoch
		{time.Minute, 10, true}, // it has followed for a while
		{time.Second, 12, true},
	} {
		var due bool
		now = now.Add(step.after)
		row, due = row.next(now, step.epoch)
		require.Equal(t, step.due, due, "step %d", i)
	}
}

func TestADamagedLeaderHandsOverAgainUnlessTheControllerReplacesIt(t *testing.T) {
	w, both := newWorld(t), []int32{1, 2}
	w.lead(both, []int32{1})
	for range 3 {
		require.NoError(t, w.produceAndWait(1, batch(5, 100)).Err)
	}
	w.close()
	w.open()
	log := w.logs.Get(topicA)
	f, err := os.OpenFile(filepath.Join(log.Dir(), "00000000000000000000.log"), os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("damage"), log.Size()/2)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	_, _, _ = log.Scrub(0, nil, nil)
	require.NoError(t, log.Contain())
	require.NotEmpty(t, log.Damage())

	handsOver := func(replaces bool) bool {
		w.follow(both)
		all, each := w.m.ApplyLeaderAndISR(LeaderAndISR{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: 100, Version: 7,
			ReplacesDamagedLeaders: replaces, Partitions: []LeaderAndISRPartition{w.partitionState(1, both, both)}})
		require.NoError(t, all)
		require.NoError(t, each[0].Err)
		w.m.HandOver(log)
		return w.m.awaitsLeaderAndISR(topicA)
	}
	require.False(t, handsOver(true))
	require.True(t, handsOver(false))
	require.True(t, handsOver(false))
}

func TestADamagedLeaderThatIsAlwaysElectedAgainStaysAfterThreeHandovers(t *testing.T) {
	w := newDrivenWorld(t)
	w.storeDamaged()
	require.NoError(t, w.log().Contain())
	for _, handsOver := range []bool{true, true, true, false, false} {
		w.follow(everyReplica)
		w.lead(everyReplica, everyReplica)
		w.m.HandOver(w.log())
		require.Equal(t, handsOver, w.replica() == nil)
	}
}

func TestNewDamageBeginsANewRowOfHandovers(t *testing.T) {
	w, other := newDrivenWorld(t), newDrivenWorld(t)
	w.storeDamaged()
	other.storeDamaged()
	require.NoError(t, w.log().Contain())
	repaired := newDrivenWorld(t).store(0)
	ended := handoverRow{count: mostHandoversInARow, leaderEpoch: 2, ledAt: w.now}
	h := handovers{byLog: map[*commitlog.Log]handoverRow{w.log(): ended, other.log(): ended, repaired: ended}}
	require.True(t, h.take(w.log(), w.now, 2))
	require.Equal(t, ended, h.byLog[other.log()])
	require.NotContains(t, h.byLog, repaired)
}
