package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhenAFollowersResponseIsHeld(t *testing.T) {
	const interval, ms = 2 * time.Millisecond, time.Millisecond
	for name, row := range map[string]struct {
		bytes                     int64 // in the last response, which came 1 ms after the one before
		urgentBefore, urgentSince uint64
		fetchAfter, want          time.Duration
		flush                     FlushPolicy
	}{
		"busy":                     {bytes: 8 << 10, fetchAfter: ms / 4, want: 3 * ms / 4},
		"busy, in the next period": {bytes: 8 << 10, fetchAfter: 3 * ms / 2, want: 3 * ms / 2},
		"low rate":                 {bytes: 8<<10 - 1},
		"low rate with syncs":      {bytes: 2 << 10, flush: FlushAlways, want: ms},
		"lower rate with syncs":    {bytes: 2<<10 - 1, flush: FlushAlways},
		"empty response":           {},
		"slow follower":            {bytes: 1 << 20, fetchAfter: interval},
		"urgent append in it":      {bytes: 1 << 20, urgentBefore: 1},
		"urgent append after it":   {bytes: 1 << 20, urgentSince: 1},
	} {
		var r followerRounds
		start := time.Unix(1000, 0)
		r.responded(start, interval, minCoalescedRate(row.flush), 1, 0)
		r.responded(start.Add(ms), interval, minCoalescedRate(row.flush), row.bytes, row.urgentBefore)
		require.Equal(t, row.want, r.hold(start.Add(ms+row.fetchAfter), interval, row.urgentBefore+row.urgentSince), name)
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
				// Fetches expire in order, so the hold is over when this one returns.
				<-w.fetch(func(r *FetchRequest) { r.MaxWait, r.Partitions[0].FetchOffset = 2*time.Millisecond, 1 })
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
