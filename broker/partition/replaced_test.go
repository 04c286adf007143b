package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAReplacedLeaderRefusesClientsWithoutItsLocks(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	p := w.m.Partition("a", 0)
	p.io.Lock() // simulates a role change that waits behind a hung write
	led := w.m.Leaderships()
	require.Len(t, led, 1)
	require.True(t, led[0].MarkReplaced())
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.NotLeaderForPartition)
	require.Empty(t, w.m.Leaderships())
	p.io.Unlock()

	led[0].Unmark()
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)
}

func TestMarkReplacedAppliesToOneLeaderEpoch(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	old := w.m.Leaderships()[0]
	require.True(t, old.MarkReplaced())
	w.lead([]int32{1}, []int32{1})
	require.False(t, old.MarkReplaced())
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err)

	w.follow([]int32{1, 2})
	require.Empty(t, w.m.Leaderships())
}

func TestAReadOnlyLeaderServesOnlyCommittedRecords(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(2, 1)).Err)
	led := w.m.Leaderships()[0]
	require.True(t, led.MarkReadOnly())
	require.False(t, led.MarkReadOnly())
	fetchAt := func(offset int64) FetchResult {
		return w.fetchImmediately(func(r *FetchRequest) { r.Partitions[0].FetchOffset = offset })[0]
	}
	require.ErrorIs(t, w.produceAndWait(1, batch(1, 1)).Err, kerr.NotLeaderForPartition)
	_, err := w.m.VerifyTransaction("a", 0, 7, 0, 0)
	require.ErrorIs(t, err, kerr.NotLeaderForPartition, "a transaction's first write")
	committed := fetchAt(0)
	require.NoError(t, committed.Err)
	require.Positive(t, committed.Records.Length)
	require.ErrorIs(t, fetchAt(2).Err, kerr.NotLeaderForPartition)
	require.ErrorIs(t, fetchAt(9).Err, kerr.NotLeaderForPartition, "a later leader may have served that offset")

	led.Unmark()
	require.NoError(t, fetchAt(2).Err)
	require.True(t, led.MarkReadOnly())
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(1, 1)).Err, "the mark is for one leader epoch")
}

func TestALeaderIsFollowedWhileItsISRFetches(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1})
	before := w.m.cfg.Now().Add(-time.Second)
	require.False(t, w.m.Leaderships()[0].HasSuccessor())
	require.True(t, w.m.Leaderships()[0].FollowedSince(before))

	w.lead([]int32{1, 2}, []int32{1, 2})
	led := w.m.Leaderships()[0]
	require.True(t, led.HasSuccessor())
	w.fetchAsFollower(2, 0)
	require.True(t, led.FollowedSince(before))
	require.False(t, led.FollowedSince(w.m.cfg.Now()))
}

func TestRolesFromZooKeeperChangeOnlyReplicasThatHaveOne(t *testing.T) {
	all := []int32{1, 2}
	for name, c := range map[string]struct {
		change func(*LeaderAndISRPartition)
		taken  bool
	}{
		"a newer leader epoch":    {func(*LeaderAndISRPartition) {}, true},
		"an older one":            {func(o *LeaderAndISRPartition) { o.LeaderEpoch -= 2 }, false},
		"no leader":               {func(o *LeaderAndISRPartition) { o.Leader = None }, false},
		"another topic":           {func(o *LeaderAndISRPartition) { o.TopicID[0]++ }, false},
		"reassigned away":         {func(o *LeaderAndISRPartition) { o.Replicas = []int32{2} }, false},
		"added again":             {func(o *LeaderAndISRPartition) { o.Adding = []int32{1} }, false},
		"a replica that it lacks": {func(o *LeaderAndISRPartition) { o.Partition++ }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.follow(all)
			w.follow(all)
			state := w.partitionState(1, all, all)
			c.change(&state)
			w.m.TakeRoles([]LeaderAndISRPartition{state})
			require.Equal(t, c.taken, w.m.Partition("a", 0).Leading())
			require.Len(t, w.m.All(), 1)
		})
	}
}

func TestAFollowerThatCannotReachItsLeaderSendsConsumersAwayAtItsEnd(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1}, []int32{1})
	require.NoError(t, w.produceAndWait(1, batch(2, 1)).Err)
	w.follow([]int32{1, 2})
	errorAt := func(offset int64) error {
		return w.fetchImmediately(func(r *FetchRequest) { r.Version, r.Partitions[0].FetchOffset = 11, offset })[0].Err
	}
	w.m.SetUnreachable([]int32{3})
	require.NoError(t, errorAt(2))
	w.m.SetUnreachable([]int32{2, 3})
	require.NoError(t, errorAt(0))
	require.ErrorIs(t, errorAt(2), kerr.NotLeaderForPartition)
	w.m.SetUnreachable(nil)
	require.NoError(t, errorAt(2))
}

func TestALeaderWithARoleFromZooKeeperAddsNoReplicaThatMayBeDeleted(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	state := w.partitionState(1, []int32{1, 2}, []int32{1})
	state.Removing = []int32{2}
	w.m.TakeRoles([]LeaderAndISRPartition{state})
	p := w.m.Partition("a", 0)
	w.fetchAsFollower(2, 0)
	p.state.Lock()
	inFlight := p.state.inFlight
	p.state.Unlock()
	require.Nil(t, inFlight)
	require.Equal(t, []int32{1}, p.Status().ISR)

	w.apply(state) // the reassignment has not ended
	w.fetchAsFollower(2, 0)
	require.Eventually(t, func() bool { return len(p.Status().ISR) == 2 }, time.Minute, time.Millisecond)
}

// The role was read before the controller wrote the final assignment.
func TestALeaderWithARoleFromZooKeeperLearnsThatItsReassignmentEnded(t *testing.T) {
	w := newWorld(t)
	w.config.MinInsync = 2
	w.lead([]int32{1, 2}, []int32{1, 2})
	state := w.partitionState(1, []int32{1, 2}, []int32{1})
	state.Removing = []int32{2}
	w.m.TakeRoles([]LeaderAndISRPartition{state})
	require.NoError(t, w.produceAndWait(1, batch(2, 1)).Err)
	require.True(t, w.m.Partition("a", 0).Status().UnderMinISR)

	state.Replicas, state.Removing = []int32{1}, nil
	w.apply(state)
	require.EqualValues(t, 2, w.m.Partition("a", 0).Log().HighWatermark())
	require.False(t, w.m.Partition("a", 0).Status().Reassigning)
	require.NoError(t, w.produceAndWait(-1, batch(1, 1)).Err)
}
