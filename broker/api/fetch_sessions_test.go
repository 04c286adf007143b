package api

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
)

// sessionWorld drives the table of sessions with a clock of its own.
type sessionWorld struct {
	t     *testing.T
	table *fetchSessions
	now   time.Time
	last  int32
	empty topicNamer // knows no topic
}

func newSessionWorld(t *testing.T, slots int) *sessionWorld {
	w := &sessionWorld{t: t, now: time.Unix(1000, 0), empty: func(topicref.TopicID) string { return "" }}
	w.table = newFetchSessions(slots, func() int32 {
		w.last++
		return w.last
	})
	return w
}

func fetchesOf(names ...string) (fetches []partition.FetchPartition) {
	for _, name := range names {
		fetches = append(fetches, partition.FetchPartition{Topic: name, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1})
	}
	return fetches
}

// result returns a fetch result with the given high watermark and number of record bytes.
func result(name string, hw int64, bytes int64) partition.FetchResult {
	r := failedFetch(&partition.FetchPartition{Topic: name}, nil)
	r.HighWatermark, r.LogStartOffset = hw, 0
	r.Records = vfs.NewRange(nil, 0, bytes, nil)
	return r
}

// open creates a session over the named topics, for a follower or a consumer. It returns the
// session id, or 0 if no session was created.
func (w *sessionWorld) open(follower bool, names ...string) int32 {
	fetchCtx := w.table.begin(w.now, sessionRequest{follower: follower, fetches: fetchesOf(names...)}, w.empty)
	require.NoError(w.t, fetchCtx.err)
	var results []partition.FetchResult
	for _, name := range names {
		results = append(results, result(name, 0, 0))
	}
	id, returned, err := w.table.finish(w.now, &fetchCtx, results)
	require.NoError(w.t, err)
	require.Len(w.t, returned, len(names), "the first response has every partition")
	return id
}

func (w *sessionWorld) next(id, epoch int32, fetches []partition.FetchPartition, forget ...string) fetchContext {
	req := sessionRequest{id: id, epoch: epoch, fetches: fetches}
	for _, name := range forget {
		req.forgotten = append(req.forgotten, forgottenPartition{topic: name})
	}
	return w.table.begin(w.now, req, w.empty)
}

func requested(fetchCtx fetchContext) (names []string) {
	for i := range fetchCtx.fetches {
		names = append(names, fetchCtx.fetches[i].Topic)
	}
	return names
}

func returned(results []partition.FetchResult) (names []string) {
	for i := range results {
		names = append(names, results[i].Topic)
	}
	return names
}

func TestASessionFetchesAllPartitionsAndReturnsOnlyChanges(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a", "b", "c")
	fetchCtx := w.next(id, 1, nil)
	require.Equal(t, []string{"a", "b", "c"}, requested(fetchCtx))
	_, news, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 0, 0), result("b", 5, 0), result("c", 0, 0)})
	require.NoError(t, err)
	require.Equal(t, []string{"b"}, returned(news), "a high watermark that moved is news")
	fetchCtx = w.next(id, 2, nil)
	_, news, _ = w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 0, 0), result("b", 5, 0), result("c", 0, 0)})
	require.Empty(t, news)
	fetchCtx = w.next(id, 3, nil)
	moved := result("c", 0, 0)
	moved.LogStartOffset = 4
	diverged := result("b", 5, 0)
	diverged.DivergingEpoch = 1
	preferred := result("a", 0, 0)
	preferred.PreferredReadReplica = 2
	_, news, _ = w.table.finish(w.now, &fetchCtx, []partition.FetchResult{preferred, diverged, moved})
	require.Equal(t, []string{"a", "b", "c"}, returned(news))
}

func TestAPartitionThatGaveRecordsIsServedLastNextTime(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a", "b", "c")
	fetchCtx := w.next(id, 1, nil)
	_, _, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 1, 100), result("b", 0, 0), result("c", 1, 100)})
	require.NoError(t, err)
	require.Equal(t, []string{"b", "a", "c"}, requested(w.next(id, 2, nil)))
}

func TestAThrottledFetchLeavesTheSessionUnchanged(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a", "b")
	fetchCtx := w.next(id, 1, nil)
	same, err := w.table.finishEmpty(&fetchCtx)
	require.NoError(t, err)
	require.Equal(t, id, same)
	fetchCtx = w.next(id, 2, nil)
	require.Equal(t, []string{"a", "b"}, requested(fetchCtx), "no partition was served, so the order is unchanged")
	_, news, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 1, 100), result("b", 0, 0)})
	require.NoError(t, err)
	require.Equal(t, []string{"a"}, returned(news), "what was withheld is still news")

	late := w.next(id, 3, nil)
	w.next(id, 4, nil)
	_, err = w.table.finishEmpty(&late)
	require.ErrorIs(t, err, kerr.InvalidFetchSessionEpoch)
	first := w.table.begin(w.now, sessionRequest{fetches: fetchesOf("a")}, w.empty)
	none, err := w.table.finishEmpty(&first)
	require.NoError(t, err)
	require.Zero(t, none, "no session is made of nothing")
}

func TestAPartitionIsReturnedWhileItHasAnErrorAndOnceAfter(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a")
	failed := failedFetch(&partition.FetchPartition{Topic: "a"}, kerr.NotLeaderForPartition)
	for epoch := int32(1); epoch < 4; epoch++ {
		fetchCtx := w.next(id, epoch, nil)
		_, news, _ := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{failed})
		require.Len(t, news, 1)
	}
	fetchCtx := w.next(id, 4, nil)
	_, news, _ := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 0, 0)})
	require.Len(t, news, 1, "the error is over")
	fetchCtx = w.next(id, 5, nil)
	_, news, _ = w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 0, 0)})
	require.Empty(t, news)
}

func TestPartitionsAreAddedChangedAndForgotten(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a", "b")
	changed := fetchesOf("b", "c")
	changed[0].FetchOffset = 77
	fetchCtx := w.next(id, 1, changed, "a", "never there")
	require.Equal(t, []string{"b", "c"}, requested(fetchCtx))
	require.Equal(t, int64(77), fetchCtx.fetches[0].FetchOffset)
}

func TestASessionWithoutPartitionsIsClosed(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a")
	fetchCtx := w.next(id, 1, nil, "a")
	require.NoError(t, fetchCtx.err)
	got, _, err := w.table.finish(w.now, &fetchCtx, nil)
	require.NoError(t, err)
	require.Equal(t, noSession, got)
	require.ErrorIs(t, w.next(id, 2, nil).err, kerr.FetchSessionIDNotFound)
}

func TestSessionEpochsAreEnforced(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a")
	require.ErrorIs(t, w.next(id, 2, nil).err, kerr.InvalidFetchSessionEpoch)
	first := w.next(id, 1, nil)
	require.NoError(t, first.err)
	require.ErrorIs(t, w.next(id, 1, fetchesOf("b")).err, kerr.InvalidFetchSessionEpoch, "repeated")
	second := w.next(id, 2, nil)
	require.Equal(t, []string{"a"}, requested(second), "the repeated one changed nothing")
	_, _, err := w.table.finish(w.now, &first, []partition.FetchResult{result("a", 9, 0)})
	require.ErrorIs(t, err, kerr.InvalidFetchSessionEpoch, "overtaken")
	_, news, err := w.table.finish(w.now, &second, []partition.FetchResult{result("a", 9, 0)})
	require.NoError(t, err)
	require.Len(t, news, 1, "the overtaken response does not count as sent")
}

func TestFetchSessionEpochWrapsToOneAndTheFinalEpochIsUnchanged(t *testing.T) {
	require.Equal(t, int32(1), nextFetchEpoch(0))
	require.Equal(t, int32(1), nextFetchEpoch(1<<31-1))
	require.Equal(t, finalFetchEpoch, nextFetchEpoch(finalFetchEpoch))
}

func TestAFullFetchClosesItsSession(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a")
	fetchCtx := w.table.begin(w.now, sessionRequest{id: id, epoch: finalFetchEpoch, fetches: fetchesOf("a")}, w.empty)
	got, _, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 0, 0)})
	require.NoError(t, err)
	require.Equal(t, noSession, got)
	require.ErrorIs(t, w.next(id, 1, nil).err, kerr.FetchSessionIDNotFound)
	sessions, partitions := w.table.counts()
	require.Zero(t, sessions)
	require.Zero(t, partitions)
}

func TestNamesAndIDsDoNotMixInOneSession(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(false, "a")
	fetchCtx := w.table.begin(w.now, sessionRequest{id: id, epoch: 1, usesIDs: true}, w.empty)
	require.ErrorIs(t, fetchCtx.err, kerr.FetchSessionTopicIDError)
}

func TestAnUnknownIDGetsItsNameWhenTheTopicAppears(t *testing.T) {
	w := newSessionWorld(t, 10)
	request := partition.FetchPartition{TopicID: topicref.TopicID{7}, CurrentLeaderEpoch: -1}
	fetchCtx := w.table.begin(w.now, sessionRequest{usesIDs: true, fetches: []partition.FetchPartition{request}}, w.empty)
	id, _, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{failedFetch(&request, kerr.UnknownTopicID)})
	require.NoError(t, err)
	fetchCtx = w.table.begin(w.now, sessionRequest{id: id, epoch: 1, usesIDs: true}, w.empty)
	require.Empty(t, fetchCtx.fetches[0].Topic)
	late := func(topicref.TopicID) string { return "late" }
	fetchCtx = w.table.begin(w.now, sessionRequest{id: id, epoch: 2, usesIDs: true}, late)
	require.Equal(t, "late", fetchCtx.fetches[0].Topic)
}

func TestConsumersDoNotEvictNewActiveSessions(t *testing.T) {
	w := newSessionWorld(t, 3)
	var ids []int32
	for i := range 3 {
		ids = append(ids, w.open(false, fmt.Sprint("t", i)))
	}
	require.Equal(t, noSession, w.open(false, "a", "b", "c", "d"), "however much it would hold")
	for _, id := range ids {
		require.NoError(t, w.next(id, 1, nil).err)
	}
}

func TestAFollowerEvictsTheSmallestConsumerSession(t *testing.T) {
	w := newSessionWorld(t, 2)
	big, small := w.open(false, "a", "b"), w.open(false, "c")
	require.NotEqual(t, noSession, w.open(true, "d"))
	require.ErrorIs(t, w.next(small, 1, nil).err, kerr.FetchSessionIDNotFound)
	require.NoError(t, w.next(big, 1, nil).err)
}

func TestActiveFollowerSessionsAreNotEvicted(t *testing.T) {
	w := newSessionWorld(t, 1)
	id := w.open(true, "a")
	require.Equal(t, noSession, w.open(true, "b", "c"))
	require.Equal(t, noSession, w.open(false, "b", "c"))
	require.NoError(t, w.next(id, 1, nil).err)
}

func TestASessionIdleForTwoMinutesIsEvicted(t *testing.T) {
	w := newSessionWorld(t, 2)
	idle := w.open(true, "a", "b", "c")
	busy := w.open(false, "d")
	w.now = w.now.Add(sessionEvictionAge)
	require.NoError(t, w.next(busy, 1, nil).err)
	require.Equal(t, noSession, w.open(false, "e"), "not yet")
	w.now = w.now.Add(time.Millisecond)
	require.NotEqual(t, noSession, w.open(false, "e"))
	require.ErrorIs(t, w.next(idle, 1, nil).err, kerr.FetchSessionIDNotFound)
	require.NoError(t, w.next(busy, 2, nil).err)
	require.EqualValues(t, 1, w.table.evictions.Load())
}

func TestAnOldActiveSessionIsEvictedByOneAsLarge(t *testing.T) {
	w := newSessionWorld(t, 1)
	old := w.open(false, "a", "b")
	require.Equal(t, noSession, w.open(false, "c", "d"), "the session is still young")
	w.now = w.now.Add(sessionEvictionAge + time.Second)
	// Using the session after it has become old makes it evictable.
	require.NoError(t, w.next(old, 1, nil).err)
	require.Equal(t, noSession, w.open(false, "c"), "a smaller newcomer is worth less")
	require.NotEqual(t, noSession, w.open(false, "c", "d"))
	require.ErrorIs(t, w.next(old, 2, nil).err, kerr.FetchSessionIDNotFound)
}

func TestSessionsHoldNoMoreThanTheirShareOfPartitions(t *testing.T) {
	w := newSessionWorld(t, 2)
	var many []string
	for i := range 2 * partitionsPerSlot {
		many = append(many, fmt.Sprint("t", i))
	}
	small := w.open(false, "a")
	require.Equal(t, noSession, w.open(false, many...), "one too many")
	require.ErrorIs(t, w.next(small, 1, fetchesOf(many...)).err, kerr.FetchSessionIDNotFound)
	_, partitions := w.table.counts()
	require.Zero(t, partitions)
	full := w.open(false, many...)
	require.NotEqual(t, noSession, full)
	require.NoError(t, w.next(full, 1, fetchesOf(many...)).err, "what it has already takes no room")
	require.ErrorIs(t, w.next(full, 2, fetchesOf("b")).err, kerr.FetchSessionIDNotFound)
}

func TestAbandonedSessionsGiveUpTheirPartitions(t *testing.T) {
	w := newSessionWorld(t, 3)
	var many []string
	for i := range 3*partitionsPerSlot - 1 {
		many = append(many, fmt.Sprint("t", i))
	}
	small := w.open(false, "a")
	require.NotEqual(t, noSession, w.open(false, many...))
	require.Equal(t, noSession, w.open(false, "b"))

	w.now = w.now.Add(sessionEvictionAge + time.Second)
	require.NoError(t, w.next(small, 1, nil).err)
	require.NotEqual(t, noSession, w.open(false, many...), "to a newcomer")

	w.now = w.now.Add(sessionEvictionAge + time.Second)
	require.NoError(t, w.next(small, 2, fetchesOf("b")).err, "to one that grows")
	_, partitions := w.table.counts()
	require.Equal(t, 2, partitions)
}

func TestNoFetchSessionIsCreatedWithZeroCacheSlots(t *testing.T) {
	w := newSessionWorld(t, 0)
	require.Equal(t, noSession, w.open(false, "a"))
}

// TestManySessionsStayWithinTheirSlots sends random requests, and compares what each session
// fetches with a simple model.
func TestManySessionsStayWithinTheirSlots(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	w := newSessionWorld(t, 20)
	type known struct {
		epoch int32
		parts map[string]bool
	}
	sessions := map[int32]*known{}
	for range 5000 {
		w.now = w.now.Add(time.Duration(rnd.IntN(3000)) * time.Millisecond)
		if rnd.IntN(4) == 0 {
			names := []string{fmt.Sprint("t", rnd.IntN(5)), fmt.Sprint("u", rnd.IntN(5))}[:1+rnd.IntN(2)]
			if id := w.open(rnd.IntN(5) == 0, names...); id != noSession {
				sessions[id] = &known{epoch: 1, parts: map[string]bool{}}
				for _, name := range names {
					sessions[id].parts[name] = true
				}
			}
		} else {
			for id, k := range sessions {
				name := fmt.Sprint("t", rnd.IntN(5))
				add := rnd.IntN(2) == 0
				fetchCtx := fetchContext{}
				if add {
					fetchCtx = w.next(id, k.epoch, fetchesOf(name))
					k.parts[name] = true
				} else {
					fetchCtx = w.next(id, k.epoch, nil, name)
					delete(k.parts, name)
				}
				if fetchCtx.err != nil {
					require.ErrorIs(t, fetchCtx.err, kerr.FetchSessionIDNotFound)
					delete(sessions, id)
					break
				}
				require.Len(t, fetchCtx.fetches, len(k.parts))
				for i := range fetchCtx.fetches {
					require.True(t, k.parts[fetchCtx.fetches[i].Topic])
				}
				k.epoch++
				if len(k.parts) == 0 {
					delete(sessions, id)
				}
				break
			}
		}
		count, partitions := w.table.counts()
		require.GreaterOrEqual(t, partitions, count)
		require.LessOrEqual(t, count, 20)
		require.LessOrEqual(t, count, len(sessions))
	}
}

func TestAFollowerThatTruncatedIsSentTheHighWatermarkAgain(t *testing.T) {
	w := newSessionWorld(t, 10)
	id := w.open(true, "a")
	fetches := fetchesOf("a")
	fetches[0].FetchOffset = 12
	diverged := result("a", 11, 0)
	diverged.DivergingEpoch = 1
	fetchCtx := w.next(id, 1, fetches)
	_, _, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{diverged})
	require.NoError(t, err)
	fetches[0].FetchOffset = 11
	fetchCtx = w.next(id, 2, fetches)
	_, news, err := w.table.finish(w.now, &fetchCtx, []partition.FetchResult{result("a", 11, 0)})
	require.NoError(t, err)
	require.Len(t, news, 1)
}

func BenchmarkAFetchWithoutASessionInAFullCache(b *testing.B) {
	var id int32
	sessions, now := newFetchSessions(1000, func() int32 { id++; return id }), time.Now()
	fetchCtx, results := &fetchContext{fetches: fetchesOf("a")}, []partition.FetchResult{result("a", 0, 0)}
	for sessions.create(now, fetchCtx, results) != noSession {
	}
	for b.Loop() {
		sessions.create(now, fetchCtx, results)
	}
}
