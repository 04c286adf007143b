package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog"
)

func TestAThrottleKeepsItsRateOverTime(t *testing.T) {
	now := time.Unix(1000, 0)
	var th Throttle
	require.Zero(t, th.Wait(now), "no limit unless one is set")
	th.Take(now, 1<<40)
	require.Zero(t, th.Wait(now))

	th.SetRate(now, 1000)
	moved := 0
	for end := now.Add(20 * time.Second); now.Before(end); {
		if wait := th.Wait(now); wait > 0 {
			now = now.Add(wait)
			continue
		}
		th.Take(now, 3000) // transfer three seconds' worth of bytes at once
		moved += 3000
		th.SetRate(now, 1000) // setting the same rate again keeps the balance
	}
	require.InDelta(t, 20_000, moved, 3000)

	now = now.Add(time.Hour) // idle time allows at most one burst
	for moved = 0; th.Wait(now) == 0; moved += 100 {
		th.Take(now, 100)
	}
	require.InDelta(t, 500, moved, 100)

	th.SetRate(now, 0)
	require.Zero(t, th.Wait(now))
}

func TestThrottledReplicaListsAreParsed(t *testing.T) {
	for _, c := range []struct {
		list string
		want bool
	}{{"", false}, {"*", true}, {"1:2", true}, {"1:3", false}, {"2:2", false}, {"0:1,1:2", true}, {"0:1, 1:2", true}, {"11:2,1:22", false}, {"none", false}, {":", false}} {
		require.Equal(t, c.want, listsReplica(c.list, 1, 2), c.list)
	}
}

// While the rate is exceeded, a lagging follower gets no records and its fetch waits, but the
// leader still records its position. A follower in the ISR is not slowed.
func TestAThrottledFollowerWaitsAndOneInSyncDoesNot(t *testing.T) {
	w := newWorld(t)
	w.config.LeaderThrottle = "0:1"
	w.lead([]int32{1, 2, 3}, []int32{1, 3})
	p := w.m.Partition("a", 0)
	p.Log().SetConfig(w.config)
	require.NoError(t, w.produceAndWait(1, batch(10, 100)).Err)

	w.fetchAsFollower(3, 10) // broker 3 catches up, which leaves broker 2 behind the high watermark
	// At this rate, one batch exhausts the throttle for longer than the test can run.
	w.m.LeaderThrottle.SetRate(time.Now(), 1)
	fetch := func(id int32, wait time.Duration) chan FetchResult {
		got := make(chan FetchResult, 1)
		w.m.Fetch(&FetchRequest{ReplicaID: id, ReplicaEpoch: -1, Version: 12, MaxWait: wait, MinBytes: 1, MaxBytes: 1 << 20,
			Partitions: []FetchPartition{{Topic: "a", MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}}}, func(r []FetchResult) {
			r[0].Records.Release()
			got <- r[0]
		})
		return got
	}
	first := <-fetch(2, 0)
	require.NoError(t, first.Err)
	require.Positive(t, first.Records.Length, "within the rate until it was used")
	second := <-fetch(2, 0)
	require.NoError(t, second.Err)
	require.Zero(t, second.Records.Length)
	require.NotZero(t, w.m.LeaderThrottle.Wait(time.Now()))

	waiting := fetch(2, 50*time.Millisecond)
	require.NoError(t, w.produceAndWait(1, batch(10, 100)).Err)
	select {
	case r := <-waiting:
		require.Zero(t, r.Records.Length, "an append does not wake it to find nothing")
	case <-time.After(time.Minute):
		t.Fatal("the fetch got no response")
	}
	inSync := <-fetch(3, 0)
	require.Positive(t, inSync.Records.Length)
}

func TestAFollowerThatHoldsTheHighWatermarkIsNotThrottled(t *testing.T) {
	w := newWorld(t)
	w.config.LeaderThrottle = "0:1"
	w.lead([]int32{1, 2, 3}, []int32{1, 3})
	log := w.m.Partition("a", 0).Log()
	log.SetConfig(w.config)
	w.m.LeaderThrottle.SetRate(time.Now(), 1)
	appendAndReplicate := func() {
		require.NoError(t, w.produceAndWait(1, batch(10, 100)).Err)
		w.fetchAsFollower(3, log.EndOffset())
	}
	appendAndReplicate()
	w.fetchAsFollower(2, 0) // all that there is, which uses up the throttle
	appendAndReplicate()
	require.NotZero(t, w.m.LeaderThrottle.Wait(time.Now()))

	// Broker 2 has what the log had at its last fetch, but is below the high watermark.
	fetched := <-w.fetch(func(r *FetchRequest) {
		r.ReplicaID = 2
		r.MinBytes = 1
		r.MaxWait = time.Second
		r.Partitions[0].FetchOffset = 10
	})
	records := fetched[0].Records
	records.Release()
	appendAndReplicate()
	require.EqualValues(t, 20, log.HighWatermark(), "the high watermark waits for broker 2")
	require.Positive(t, records.Length)
}

func TestListsOfThrottledReplicasAreReadOnceForEachChange(t *testing.T) {
	w := newWorld(t)
	w.lead([]int32{1, 2}, []int32{1, 2})
	p := w.m.Partition("a", 0)
	before := p.currentThrottleFlags(p.Log())
	require.Same(t, before, p.currentThrottleFlags(p.Log()))
	require.False(t, p.FollowerThrottled())
	w.config.FollowerThrottle = "1:1, 0:1"
	p.Log().SetConfig(w.config)
	require.True(t, p.FollowerThrottled())
}

func TestTheLeaderThrottleAppliesOnlyToLaggingFollowersOfListedReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		list               string
		replicaID          int32
		throttled, charged bool
	}{
		"outside the ISR": {list: "0:1", replicaID: 3, throttled: true, charged: true},
		"in the ISR":      {list: "0:1", replicaID: 2, charged: true},
		"a consumer":      {list: "0:1", replicaID: ConsumerReplica},
		"not listed":      {list: "1:1", replicaID: 3},
	} {
		w := newTransactionWorld(t)
		w.now = w.now.Add(maxLag + 1) // broker 2 lags too
		w.configure(func(config *commitlog.Config) { config.LeaderThrottle = c.list })
		w.m.LeaderThrottle.SetRate(w.now, 1)
		w.fetchAsFollower(c.replicaID, 0)
		require.Equal(t, c.charged, w.m.LeaderThrottle.Wait(w.now) > 0, name)
		w.m.LeaderThrottle.Take(w.now, 1)
		require.Equal(t, c.throttled, w.fetchAsFollower(c.replicaID, 0).Records.Length == 0, name)
	}
}

func TestAThrottleIgnoresATimeFromBeforeItsLastUse(t *testing.T) {
	var throttle Throttle
	now := time.Unix(1000, 0)
	throttle.SetRate(now, 100)
	throttle.Take(now, 100)
	require.Equal(t, time.Second, throttle.Wait(now.Add(-time.Minute)))
}
