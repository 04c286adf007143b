package partition

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/record"
)

func TestAFollowerAppendsOnlyAtItsLogEndAndInItsEpoch(t *testing.T) {
	w := newCopyWorld(t, 3)
	w.sendMirrored(nil, 5, 2, 1, 2)
	p := w.replica()
	_, err := p.AppendFetched(Fetched{LeaderEpoch: 5, Offset: 7, Records: stored{offset: 7, epoch: 5}.batch(), HighWatermark: 8})
	require.EqualError(t, err, "fetched from offset 7, but the log end offset is 6")
	_, err = p.AppendFetched(Fetched{LeaderEpoch: 5, Offset: 6, Records: stored{offset: 2, epoch: 5}.batch(), HighWatermark: 8})
	require.Error(t, err, "records that it has")
	require.Equal(t, offsets{committed: 3, end: 6}, w.offsets())

	epoch, end, err := p.EndOffsetForEpoch(5, 4)
	require.NoError(t, err)
	require.Equal(t, []int64{4, 6}, []int64{int64(epoch), end})
	w.sendMirrored(nil, 6, 1, 1, 2)
	_, _, err = p.EndOffsetForEpoch(6, 4)
	require.ErrorIs(t, err, ErrStale, "it leads in that epoch")
}

func TestAFollowersHighWatermarkOnlyRisesAndWakesConsumers(t *testing.T) {
	w := newCopyWorld(t, 3)
	w.sendMirrored(nil, 5, 2, 1, 2)
	waiting := w.fetchAt(ConsumerReplica, 3)
	state, err := w.replica().AppendFetched(Fetched{LeaderEpoch: 5, Offset: 6, HighWatermark: 1})
	require.NoError(t, err)
	require.Equal(t, FollowerState{End: 6, HighWatermark: 3, LatestEpoch: 4}, state)
	_, err = w.replica().AppendFetched(Fetched{LeaderEpoch: 5, Offset: 6, HighWatermark: 9})
	require.NoError(t, err)
	got := responseNow(t, waiting)
	got.Records.Release()
	require.EqualValues(t, 6, got.HighWatermark)
}

// A log that is emptied forgets its leader epochs, and one whose start offset rises keeps the last.
func TestWhichLogsAreEmptiedWhenTheLeaderStartsAtTheirEnd(t *testing.T) {
	plain, open := stored{epoch: 4, records: 3}.batch(), stored{epoch: 4, records: 3, producer: 7, transactional: true}.batch()
	for name, c := range map[string]struct {
		batch            record.Batch
		start, committed int64
		topic            *mirrorstate.Topic
		epoch            int32
		emptied          bool
	}{
		"uncommitted, of an earlier epoch": {batch: plain, epoch: 5, emptied: true},
		"uncommitted, of this epoch":       {batch: plain, epoch: 4},
		"committed":                        {batch: plain, committed: 3, epoch: 5},
		"copied before a promotion":        {batch: plain, committed: 3, epoch: promotedEpoch, emptied: true},
		"deleted before a promotion":       {batch: open, start: 3, committed: 3, epoch: promotedEpoch},
		"a copy":                           {batch: plain, topic: following(), epoch: copyEpoch},
		"a copy with a transaction":        {batch: open, committed: 3, topic: following(), epoch: copyEpoch, emptied: true},
		"a copy with a deleted one":        {batch: open, start: 3, committed: 3, topic: following(), epoch: copyEpoch, emptied: true},
		"deleted, during a promotion":      {batch: plain, start: 3, committed: 3, topic: promoting(), epoch: promotedEpoch},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			w.store(c.committed, c.batch)
			w.deleteBelow(c.start)
			w.sendMirrored(c.topic, c.epoch, 2, 2)
			state, err := w.replica().AppendFetched(Fetched{LeaderEpoch: c.epoch, Offset: 3, HighWatermark: 3, LogStartOffset: 3})
			require.NoError(t, err)
			assert.Equal(t, offsets{3, 3, 3}, w.offsets())
			assert.Equal(t, c.emptied, state.LatestEpoch == None)
		})
	}
}

func TestABatchAcrossTheLogEndIsRefusedWhileTheLeaderHasEarlierRecords(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(nil, 5, 2, 2)
	_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: 5, Offset: 6, LogStartOffset: 5, Records: stored{offset: 5, epoch: 5, records: 3}.batch()})
	require.Error(t, err)
	require.Equal(t, offsets{committed: 6, end: 6}, w.offsets())
}

func TestWhichTruncatedRecordsAFollowerKeeps(t *testing.T) {
	const recovered = 4 + logreport.RecoveryEpochMargin
	for name, c := range map[string]struct {
		committed int64
		epoch     int32
		request   LeaderAndISR
		kept      bool
	}{
		"uncommitted":               {committed: 3, epoch: 5},
		"committed":                 {committed: 6, epoch: 5, kept: true},
		"the topic has lost some":   {committed: 3, epoch: 5, request: LeaderAndISR{TopicsWithLosses: map[string]bool{"a": true}}, kept: true},
		"from before a recovery":    {committed: 3, epoch: recovered, kept: true},
		"a copy's epoch is as high": {committed: 3, epoch: recovered, request: LeaderAndISR{Mirrored: map[string]*mirrorstate.Topic{"a": following()}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(t, c.committed)
			w.epoch = c.epoch - 1
			require.NoError(t, w.send(c.request, w.state(2, 2)).Err)
			_, err := w.replica().TruncateTo(c.epoch, 3)
			require.NoError(t, err)
			assert.Equal(t, offsets{committed: 3, end: 3}, w.offsets())
			assert.Equal(t, c.kept, len(w.log().LastCopies()) > 0)
			assert.Equal(t, c.kept, w.hasLogged("Keeping the committed records"))
		})
	}
}

func TestOnlyACopyKeepsItsStartOffsetInATruncation(t *testing.T) {
	for name, c := range map[string]struct {
		topic      *mirrorstate.Topic
		start, to  int64
		startAfter int64
		end        int64
	}{
		"a copy, inside a batch":  {topic: following(), start: 4, to: 4, startAfter: 4, end: 4},
		"a copy, below its start": {topic: following(), start: 4, to: 3, startAfter: 3, end: 3},
		"a copy, above its start": {topic: following(), start: 1, to: 3, startAfter: 1, end: 3},
		"no copy, inside a batch": {start: 4, to: 4, startAfter: 3, end: 3},
	} {
		w := newCopyWorld(t, 6)
		w.deleteBelow(c.start)
		w.sendMirrored(c.topic, copyEpoch, 2, 2)
		_, err := w.replica().TruncateTo(copyEpoch, c.to)
		require.NoError(t, err)
		assert.Equal(t, offsets{start: c.startAfter, committed: c.end, end: c.end}, w.offsets(), name)
	}
}

func TestATruncationIsLoggedWithTheRecordsThatItDrops(t *testing.T) {
	w := newCopyWorld(t, 4)
	w.sendMirrored(nil, 5, 2, 2)
	truncated := func(_ FollowerState, err error) string {
		require.NoError(t, err)
		defer w.logged.Reset()
		return w.logged.String()
	}
	assert.NotContains(t, truncated(w.replica().TruncateTo(5, 6)), "Truncating")
	assert.Contains(t, truncated(w.replica().TruncateTo(5, 3)),
		"Truncating to offset 3 drops 3 records that leader 2 does not have in epoch 5, 1 of them below the high watermark 4")
	assert.Contains(t, truncated(w.replica().TruncateFully(5, 9)), "Truncating fully and starting at offset 9, the log start offset of leader 2; the log ended at 3")
}

func TestWhichFollowersFlushBeforeTheyFetch(t *testing.T) {
	for name, c := range map[string]struct {
		policy  FlushPolicy
		adding  []int32
		flushes bool
	}{
		"always":                    {policy: FlushAlways, flushes: true},
		"an ordinary leader":        {policy: FlushThinISR, adding: []int32{3}},
		"the leader is being added": {policy: FlushThinISR, adding: []int32{2}, flushes: true},
		"as Kafka":                  {policy: FlushAsKafka, adding: []int32{2}},
	} {
		w := newDrivenWorld(t, withFlush(c.policy))
		w.store(0, stored{records: 3}.batch())
		o := w.state(2, 1, 2)
		o.Adding = c.adding
		require.NoError(t, w.apply(o)[0].Err)
		assert.Equal(t, c.flushes, w.log().RecoveryPoint() == 3, "%s: records of an earlier epoch", name)
		_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: 1, Offset: 3, Records: stored{offset: 3, epoch: 1}.batch()})
		require.NoError(t, err)
		assert.Equal(t, c.flushes, w.log().RecoveryPoint() == 4, name)
		assert.Equal(t, c.flushes, w.replica().FlushesAsFollower(), name)
	}
}

func TestAFollowerWithABrokenInvariantGoesOffline(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	p := w.replica()
	require.ErrorIs(t, p.failIfInvariantError(ErrStale), ErrStale)
	require.NotNil(t, w.replica())
	require.Error(t, p.failIfInvariantError(invariantError{ErrStale}))
	require.Nil(t, w.replica())
	require.ErrorIs(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}), kerr.KafkaStorageError)
	require.NotNil(t, w.log(), "its log is kept")
}

func TestAFollowerRestartsAtABatchAcrossItsEndIfTheLeaderHasNoneOfItsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		fetched stored
		refused bool
		want    offsets
	}{
		"across its end":       {fetched: stored{offset: 4, records: 4}, want: offsets{start: 6, committed: 8, end: 8}},
		"up to its end offset": {fetched: stored{offset: 4, records: 3}, want: offsets{start: 6, committed: 7, end: 7}},
		"below its end":        {fetched: stored{offset: 4, records: 2}, refused: true, want: offsets{committed: 6, end: 6}},
		"at its end":           {fetched: stored{offset: 6}, want: offsets{start: 6, committed: 7, end: 7}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(t, 6)
			w.sendMirrored(nil, 5, 2, 2)
			c.fetched.epoch = 5
			_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: 5, Offset: 6, LogStartOffset: 6, HighWatermark: 8, Records: c.fetched.batch()})
			assert.Equal(t, c.refused, err != nil)
			assert.Equal(t, c.want, w.offsets())
		})
	}
}

func TestAFollowerWithoutEpochsSendsNone(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	state, err := w.replica().FollowerState(w.epoch)
	require.NoError(t, err)
	require.Equal(t, FollowerState{LatestEpoch: None}, state)
}

func TestAFollowerWhoseLostRecordsEndInsideABatchFetchesTheWholeBatch(t *testing.T) {
	for base, accepted := range map[int64]bool{3: true, 2: false} {
		w := newDrivenWorld(t)
		require.NoError(t, w.store(3, stored{epoch: 1, records: 3}.batch()).Roll())
		require.NoError(t, w.store(5, stored{offset: 3, epoch: 1, records: 2}.batch()).Roll())
		w.restartAfter(func() { require.NoError(t, w.disk.Remove(segmentOfA(3))) })
		require.NoError(t, w.log().Contain())
		w.sendMirrored(nil, 2, 2, 2)
		_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: 2, Offset: 5, Records: stored{offset: base, epoch: 1, records: 4}.batch()})
		assert.Equal(t, accepted, err == nil, "a batch from offset %d", base)
		assert.Equal(t, accepted, len(w.log().Damage()) == 0)
	}
}
