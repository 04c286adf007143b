package partition

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/purgatory"
)

func TestWhenAFollowersResponseIsHeld(t *testing.T) {
	const interval, ms = 2 * time.Millisecond, time.Millisecond
	for name, row := range map[string]struct {
		bytes            int64 // in the last response, which came 1 ms after the one before
		fetchAfter, want time.Duration
		flush            FlushPolicy
	}{
		"busy":                     {bytes: 8 << 10, fetchAfter: ms / 4, want: 3 * ms / 4},
		"busy, in the next period": {bytes: 8 << 10, fetchAfter: 3 * ms / 2, want: 3 * ms / 2},
		"low rate":                 {bytes: 8<<10 - 1},
		"low rate with syncs":      {bytes: 2 << 10, flush: FlushAlways, want: ms},
		"lower rate with syncs":    {bytes: 2<<10 - 1, flush: FlushAlways},
		"empty response":           {},
		"slow follower":            {bytes: 1 << 20, fetchAfter: interval},
	} {
		var r followerRounds
		start := time.Unix(1000, 0)
		r.responded(start, interval, minCoalescedRate(row.flush), 1)
		r.responded(start.Add(ms), interval, minCoalescedRate(row.flush), row.bytes)
		require.Equal(t, row.want, r.hold(start.Add(ms+row.fetchAfter), interval), name)
	}
}

func (w *idleWorld) produceBytes(pipelined bool, size int) <-chan []ProduceResult {
	out := make(chan []ProduceResult, 1)
	w.m.Produce(&ProduceRequest{
		Acks: -1, Timeout: time.Hour, Version: 9, Pipelined: pipelined,
		Partitions: []ProducePartition{{Topic: "a", Records: batch(1, size)}},
	}, func(r []ProduceResult) { out <- r })
	return out
}

func TestWhatEndsAHeldResponse(t *testing.T) {
	for name, end := range map[string]func(*idleWorld){
		"an append that is not pipelined": func(w *idleWorld) { w.produceBytes(false, 1) },
		"enough bytes":                    func(w *idleWorld) { w.produceBytes(true, coalesceMaxBytes) },
		"a new leader":                    func(w *idleWorld) { w.follow([]int32{1, 2}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newIdleWorld(t, 2)
			w.m.cfg.Coalesce = time.Hour
			require.Empty(t, <-w.next(0))
			first, acknowledged := w.next(1), w.produceBytes(true, 100)
			require.Len(t, first, 1, "the first response is not held")

			w.produceBytes(true, 100)
			w.fetchParams.FetchOffset = 1
			w.session.Update(w.member, w.fetchParams)
			held := w.next(1)
			require.Len(t, acknowledged, 1, "the held fetch acknowledges the earlier records")
			w.produceBytes(true, 100)
			require.Empty(t, held)

			end(w)
			require.Len(t, held, 1)
		})
	}
}

func TestAnUrgentAppendEndsOneHoldOfItsOwnFollowers(t *testing.T) {
	w := newIdleWorld(t, 2)
	w.m.cfg.Coalesce = time.Hour
	other := w.partitionState(1, []int32{1, 2}, []int32{1, 2})
	other.Partition = 1
	w.apply(other)
	w.now = w.now.Add(time.Minute)
	commit := func() {
		w.m.Produce(&ProduceRequest{Acks: 1, Version: 9, Partitions: []ProducePartition{{Topic: "a", Partition: 1, Records: batch(1, 10)}}},
			func(r []ProduceResult) { require.NoError(t, r[0].Err) })
	}
	fetch := func(offsets ...int64) <-chan []FetchResult {
		return w.fetch(func(r *FetchRequest) {
			for _, p := range slices.Clone(w.session.mu.all) {
				w.session.Forget(p)
			}
			for i, offset := range offsets {
				w.session.Add(FetchPartition{
					Topic: "a", Partition: int32(i), FetchOffset: offset, MaxBytes: 1 << 20, CurrentLeaderEpoch: None, LastFetchedEpoch: None,
				})
			}
			r.ReplicaID, r.MaxWait = 2, time.Hour
			r.Session, r.Partitions = w.session.Begin(false, nil)
		})
	}
	requireSent := func(response <-chan []FetchResult) {
		require.Len(t, response, 1)
		for _, r := range <-response {
			r.Records.Release()
		}
	}
	<-w.next(0)
	w.produceBytes(true, 100)
	requireSent(fetch(0))

	held := fetch(1)
	commit()
	w.produceBytes(true, 100)
	require.Empty(t, held, "the session does not have the commit's partition")
	w.produceBytes(true, coalesceMaxBytes)
	requireSent(held)

	w.produceBytes(true, 100)
	requireSent(fetch(3, 0))

	w.produceBytes(true, 100)
	held = fetch(4, 1)
	require.Empty(t, held, "the round after a commit is held again")
	commit()
	requireSent(held)
}

// expiry is a waiting request that is never ready.
type expiry struct {
	purgatory.Wait
	done chan struct{}
}

func (*expiry) TryComplete(int) bool { return false }
func (e *expiry) Complete(bool)      { close(e.done) }

func TestAHoldEndsOnlyWithRecords(t *testing.T) {
	for name, duringHold := range map[string]bool{"records during the hold": true, "records after it": false} {
		t.Run(name, func(t *testing.T) {
			w := newIdleWorld(t, 2)
			w.m.cfg.Coalesce = time.Millisecond
			require.Empty(t, <-w.next(0))
			w.produceBytes(true, 100)
			<-w.next(1)
			w.fetchParams.FetchOffset = 1
			w.session.Update(w.member, w.fetchParams)
			if duringHold {
				w.produceBytes(true, 100)
			}
			held := w.next(1)
			if !duringHold {
				// The requests of a list expire in order, so the hold is over when this one has.
				later := &expiry{done: make(chan struct{})}
				w.m.waiting.fetches.Park(later, &later.Wait, 2*time.Millisecond, &w.session.waiting)
				<-later.done
				require.Empty(t, held)
				w.produceBytes(true, 100)
				require.Len(t, held, 1, "the response is not held again")
			}
			require.Positive(t, responseOf(t, held).Records.Length)
		})
	}
}

func TestOneResponseHasAllPartitionsOfARequest(t *testing.T) {
	w := newWorld(t)
	first := w.partitionState(1, []int32{1, 2}, []int32{1, 2})
	second := first
	second.Partition = 1
	w.apply(first, second)
	fetch := func(replica int32, offset int64, wait time.Duration) <-chan []FetchResult {
		return w.fetch(func(r *FetchRequest) {
			r.ReplicaID, r.MaxWait, r.Partitions[0].FetchOffset = replica, wait, offset
			r.Partitions = append(r.Partitions, r.Partitions[0])
			r.Partitions[1].Partition = 1
		})
	}
	requireRecordsOfBoth := func(response <-chan []FetchResult) {
		for _, r := range <-response {
			require.Positive(t, r.Records.Length, "partition %d", r.Partition)
			r.Records.Release()
		}
	}
	<-fetch(2, 0, 0) // the first fetch of a leader epoch waits only briefly
	follower, consumer := fetch(2, 0, time.Hour), fetch(-1, 0, time.Hour)
	w.m.Produce(&ProduceRequest{Acks: 1, Version: 9, Partitions: []ProducePartition{
		{Topic: "a", Records: batch(1, 10)}, {Topic: "a", Partition: 1, Records: batch(1, 10)},
	}}, func([]ProduceResult) {})
	requireRecordsOfBoth(follower)
	<-fetch(2, 1, 0)
	requireRecordsOfBoth(consumer)
}

func TestOnlyAFollowersSessionIsCoalesced(t *testing.T) {
	coalesces := func(follower bool, session *Session, interval time.Duration) bool {
		w := fetchWait{m: &Manager{cfg: Config{Coalesce: interval}}, reader: fetchClient{follower: follower}}
		w.req = &FetchRequest{Session: SessionRequest{session: session}}
		return w.coalesces()
	}
	require.True(t, coalesces(true, &Session{}, time.Millisecond))
	require.False(t, coalesces(false, &Session{}, time.Millisecond))
	require.False(t, coalesces(true, nil, time.Millisecond))
	require.False(t, coalesces(true, &Session{}, 0))
}

func TestOnlyPipelinedRecordsMakeAFollowerBusy(t *testing.T) {
	var p Partition
	p.urgentEnd.Store(5)
	w := fetchWait{
		partitions: []FetchPartition{{FetchOffset: 4}, {FetchOffset: 5}, {}},
		results:    []FetchResult{{replica: &p}, {replica: &p}, {Err: ErrStale}},
	}
	w.results[0].Records.Length = 100
	w.results[1].Records.Length = 20
	require.EqualValues(t, 20, w.pipelinedBytes())

	rounds := followerRounds{last: time.Unix(1, 0)}
	rounds.responded(rounds.last, time.Millisecond, coalesceMinRate, 0)
	require.False(t, rounds.busy)
}
