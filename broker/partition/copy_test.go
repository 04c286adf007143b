package partition

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// copyEpoch is a leader epoch of a copy whose batches have epoch 4.
const copyEpoch = 1004

func following(realignments ...mirrorstate.Realignment) *mirrorstate.Topic {
	return &mirrorstate.Topic{State: mirrorstate.Following, Realignments: realignments}
}

// newCopyWorld has a log without a role, with the offsets 0 to 2 and 3 to 5 in two batches of the
// source's leader epoch 4.
func newCopyWorld(t *testing.T, highWatermark int64) *drivenWorld {
	w := newDrivenWorld(t)
	w.store(highWatermark, stored{epoch: 4, records: 3}.batch(), stored{offset: 3, epoch: 4, records: 3}.batch())
	return w
}

func compacted(c *commitlog.Config) { c.CleanupCompact = true }

func TestWhichTopicsRefuseWritesAsCopies(t *testing.T) {
	byName := func(topic *mirrorstate.Topic) map[string]*mirrorstate.Topic {
		return map[string]*mirrorstate.Topic{"a": topic}
	}
	for name, c := range map[string]struct {
		mirrored      map[string]*mirrorstate.Topic
		mayBeMirrored bool
		want          error
	}{
		"a copy":                          {mirrored: byName(following()), want: kerr.InvalidTopicException},
		"before the epoch of a promotion": {mirrored: byName(promoting()), want: kerr.NotLeaderForPartition},
		"the znode of an earlier topic":   {mirrored: byName(&mirrorstate.Topic{State: mirrorstate.Following, ID: topicref.TopicID{2}.String()})},
		"a copy under Kafka's controller": {mayBeMirrored: true, want: kerr.InvalidTopicException},
		"no copy under that controller":   {},
		"the controller knows better":     {mirrored: map[string]*mirrorstate.Topic{}, mayBeMirrored: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t, func(cfg *Config) { cfg.MayBeMirrored = func(string) bool { return c.mayBeMirrored } })
			require.NoError(t, w.send(LeaderAndISR{Mirrored: c.mirrored}, w.partitionState(1, []int32{1}, []int32{1})).Err)
			assert.ErrorIs(t, w.produceAndWait(1, batch(1, 10)).Err, c.want)
			assert.ErrorIs(t, (<-w.deleteRecords(time.Minute, 0)).Err, c.want)
			assert.Equal(t, c.want == nil, w.m.MirroredLeader(topicA) == nil)
		})
	}
}

func TestACoordinatorsMarkerForACopyIsDropped(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(following(), copyEpoch, 1, 1)
	var results []ProduceResult
	marker := ProducePartition{Topic: "a", Records: abortOf(7, 0, 0)}
	w.m.Produce(&ProduceRequest{Acks: -1, Origin: commitlog.Coordinator, Partitions: []ProducePartition{marker}}, func(r []ProduceResult) { results = r })
	require.NoError(t, results[0].Err)
	require.EqualValues(t, 6, w.log().EndOffset())
}

func TestTheLeaderOfACopyRespondsForEpochsUpToItsOwn(t *testing.T) {
	type epochEnd struct {
		epoch int32
		end   int64
	}
	ask := func(w *drivenWorld, epoch int32) epochEnd {
		found, end, err := w.m.OffsetForLeaderEpoch("a", 0, None, epoch)
		require.NoError(t, err)
		return epochEnd{found, end}
	}
	w := newDrivenWorld(t)
	w.sendMirrored(following(), copyEpoch, 1, 1)
	assert.Equal(t, epochEnd{epoch: 7, end: 0}, ask(w, 7), "an empty copy")
	require.NoError(t, w.m.MirroredLeader(topicA).Append(append(stored{epoch: 2}.batch(), stored{offset: 1, epoch: 4}.batch()...)))
	assert.Equal(t, epochEnd{epoch: 2, end: 1}, ask(w, 3))
	assert.Equal(t, epochEnd{epoch: 4, end: 2}, ask(w, 7))
	assert.Equal(t, epochEnd{epoch: 4, end: 2}, ask(w, copyEpoch))
	assert.Equal(t, epochEnd{epoch: None, end: None}, ask(w, copyEpoch+1))
}

func TestALateFetchOfRecordsThatAFollowerHasTruncatedCommitsNothing(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(following(), copyEpoch, 1, 1, 2)
	fetch := func(connection uint64, offset int64) FetchResult {
		return w.fetchImmediately(func(r *FetchRequest) {
			r.ReplicaID = 2
			r.Connection = connection
			r.Partitions[0].FetchOffset = offset
			r.Partitions[0].LastFetchedEpoch = 4
		})[0]
	}
	require.EqualValues(t, 6, fetch(5, 8).DivergingEndOffset)
	require.EqualValues(t, 6, fetch(3, 9).DivergingEndOffset, "an even older attempt")
	for offset := int64(6); offset < 9; offset++ {
		require.NoError(t, w.m.MirroredLeader(topicA).Append(stored{offset: offset, epoch: 4}.batch()))
	}
	fetch(4, 8)
	require.EqualValues(t, 6, w.log().HighWatermark())
	fetch(4, 7)
	require.EqualValues(t, 7, w.log().HighWatermark(), "that offset was not refused")
	fetch(5, 8)
	require.EqualValues(t, 8, w.log().HighWatermark(), "it has fetched the records again")
}

func TestARealignmentGivesUpRecordsBeforeTheReplicaLeads(t *testing.T) {
	for name, c := range map[string]struct {
		topic     *mirrorstate.Topic
		compacted bool
		want      offsets
		keeps     string // in the log message; "" if nothing is set aside
	}{
		"the source was truncated": {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 3}), want: offsets{committed: 3, end: 3}, keeps: "3 to 5"},
		"a compacted copy":         {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 3}), compacted: true, keeps: "0 to 5"},
		"records were deleted":     {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 9}), want: offsets{9, 9, 9}, keeps: "0 to 5"},
		"a routine deletion":       {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 9, Discard: true}), want: offsets{9, 9, 9}},
		"a routine truncation":     {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 3, Discard: true}), want: offsets{committed: 3, end: 3}, keeps: "3 to 5"},
		"emptied at its end":       {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 6, Discard: true}), want: offsets{6, 6, 6}, keeps: "0 to 5"},
		"for another log":          {topic: following(mirrorstate.Realignment{End: 5, Epoch: 4, To: 3}), want: offsets{committed: 6, end: 6}},
		"for a later leader epoch": {
			topic: &mirrorstate.Topic{State: mirrorstate.Following, MinEpoch: copyEpoch + 1, Realignments: []mirrorstate.Realignment{{End: 6, Epoch: 4, To: 3}}},
			want:  offsets{committed: 6, end: 6},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(t, 6)
			w.configure(func(config *commitlog.Config) { config.CleanupCompact = c.compacted })
			w.sendMirrored(c.topic, copyEpoch, 1, 1)
			assert.Equal(t, c.want, w.offsets())
			assert.NotContains(t, w.logged.String(), "remote storage")
			assert.NotContains(t, w.logged.String(), "Cannot truncate")
			if c.keeps == "" {
				assert.Empty(t, w.log().LastCopies())
				return
			}
			assert.NotEmpty(t, w.log().LastCopies())
			assert.Contains(t, w.logged.String(), "Keeping offsets "+c.keeps)
		})
	}
}

func TestWhichRealignmentsMakeAFollowerKeepItsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		realignment mirrorstate.Realignment
		kept        bool
	}{
		"its leader skipped records": {realignment: mirrorstate.Realignment{End: 6, To: 9}, kept: true},
		"its leader was ahead":       {realignment: mirrorstate.Realignment{End: 8, To: 9}, kept: true},
		"it has copied since":        {realignment: mirrorstate.Realignment{End: 5, To: 9}},
		"nothing was skipped":        {realignment: mirrorstate.Realignment{End: 9, To: 9}},
		"another partition":          {realignment: mirrorstate.Realignment{Partition: 1, End: 6, To: 9}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(t, 6)
			w.sendMirrored(following(c.realignment), copyEpoch, 2, 2)
			_, err := w.replica().TruncateFully(copyEpoch, 9)
			require.NoError(t, err)
			assert.Equal(t, offsets{9, 9, 9}, w.offsets())
			assert.Equal(t, c.kept, len(w.log().LastCopies()) > 0)
			assert.Equal(t, c.kept, w.hasLogged("Keeping offsets 0 to 5"))
		})
	}
}

// A cleaner may have replaced earlier records by those that the leader has given up.
func TestACompactedFollowerThatMissedARealignmentCopiesEverythingAgain(t *testing.T) {
	for name, c := range map[string]struct {
		topic                      *mirrorstate.Topic
		epoch                      int32
		committed, divergesAt, end int64
	}{
		"committed records go":     {topic: following(), epoch: copyEpoch, committed: 6, divergesAt: 3, end: 0},
		"only uncommitted ones go": {topic: following(), epoch: copyEpoch, committed: 3, divergesAt: 3, end: 3},
		"the znode tells":          {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 3}), epoch: copyEpoch, committed: 3, divergesAt: 3, end: 0},
		"nothing goes":             {topic: following(mirrorstate.Realignment{End: 6, Epoch: 4, To: 3}), epoch: copyEpoch, committed: 3, divergesAt: 6, end: 6},
		"another partition":        {topic: following(mirrorstate.Realignment{Partition: 1, End: 6, Epoch: 4, To: 3}), epoch: copyEpoch, committed: 3, divergesAt: 3, end: 3},
		"it has copied since":      {topic: following(mirrorstate.Realignment{End: 6, Epoch: 3, To: 3}), epoch: copyEpoch, committed: 3, divergesAt: 3, end: 3},
		"at the end of its log":    {topic: following(mirrorstate.Realignment{End: 9, Epoch: 4, To: 6}), epoch: copyEpoch, committed: 3, divergesAt: 3, end: 3},
		"promoted meanwhile":       {epoch: promotedEpoch, committed: 6, divergesAt: 3, end: 0},
		"never mirrored":           {epoch: 5, committed: 6, divergesAt: 3, end: 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(t, c.committed)
			w.configure(compacted)
			w.sendMirrored(c.topic, c.epoch, 2, 2)
			state, err := w.replica().TruncateTo(c.epoch, c.divergesAt)
			require.NoError(t, err)
			assert.Equal(t, c.end, state.End)
		})
	}
}

func TestACopyRestartsOnlyWhereNoRecordIsSkippedOrUncommitted(t *testing.T) {
	for name, c := range map[string]struct {
		start, committed, at int64
		allowed              bool
	}{
		"at its committed end":   {committed: 6, at: 6, allowed: true},
		"at its uncommitted end": {committed: 3, at: 6},
		"below its end":          {committed: 6, at: 5},
		"beyond its records":     {committed: 6, at: 7},
		"empty, beyond its end":  {start: 6, committed: 6, at: 9, allowed: true},
		"empty, below its end":   {start: 6, committed: 6, at: 5},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(t, c.committed)
			w.deleteBelow(c.start)
			w.sendMirrored(following(), copyEpoch, 1, 1, 2)
			leader := w.m.MirroredLeader(topicA)
			require.Equal(t, c.start == 6, leader.IsBlank())
			want := offsets{start: c.start, committed: c.committed, end: 6}
			if c.allowed {
				want = offsets{c.at, c.at, c.at}
			}
			assert.Equal(t, c.allowed, leader.StartAt(c.at) == nil)
			assert.Equal(t, want, w.offsets())
			assert.Equal(t, want.committed, w.replica().state.hw.Offset)
		})
	}
}

func TestACopyForgetsATransactionWhoseRecordsAreDeleted(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(1, stored{epoch: 4, producer: 7, transactional: true}.batch())
	w.sendMirrored(following(), copyEpoch, 1, 1)
	leader := w.m.MirroredLeader(topicA)
	require.NoError(t, leader.AdvanceStart(1))
	require.False(t, leader.IsBlank())
	require.NoError(t, leader.StartAt(1))
	require.True(t, leader.IsBlank())
}

func TestACopyCommitsAndDeletesOnlyWhatItsISRHas(t *testing.T) {
	w := newCopyWorld(t, 3)
	w.sendMirrored(following(), copyEpoch, 1, 1, 2)
	leader := w.m.MirroredLeader(topicA)
	require.NoError(t, leader.AdvanceStart(5))
	require.Equal(t, offsets{start: 3, committed: 3, end: 6}, w.offsets())

	w.fetchAsFollower(2, 6)
	waiting := w.fetchAt(2, 6)
	require.NoError(t, leader.Append(stored{offset: 6, epoch: 4}.batch()))
	woken := responseNow(t, waiting)
	woken.Records.Release()
	require.Equal(t, offsets{start: 3, committed: 6, end: 7}, w.offsets())

	w.sendMirrored(following(), copyEpoch+1, 1, 1)
	require.NoError(t, w.m.MirroredLeader(topicA).Append(stored{offset: 7, epoch: 4}.batch()))
	require.Equal(t, offsets{start: 3, committed: 8, end: 8}, w.offsets(), "alone in the ISR")
}

func TestAMirrorWritesOnlyInTheLeaderEpochOfACopy(t *testing.T) {
	w := newCopyWorld(t, 6)
	require.Nil(t, w.m.MirroredLeader(topicA), "no role")
	w.sendMirrored(following(), copyEpoch, 1, 1)
	earlier := w.m.MirroredLeader(topicA)
	promotion, err := earlier.Promotion()
	require.NoError(t, err)
	require.Nil(t, promotion)
	next := stored{offset: 6, epoch: 4}.batch()

	w.sendMirrored(following(), copyEpoch+1, 1, 1)
	require.ErrorIs(t, earlier.Append(next), ErrStale)
	w.sendMirrored(following(), copyEpoch+2, 2, 2)
	require.Nil(t, w.m.MirroredLeader(topicA), "a follower")
	w.sendMirrored(promoting(), promotedEpoch, 1, 1)
	require.ErrorIs(t, w.m.MirroredLeader(topicA).Append(next), ErrStale)
	require.EqualValues(t, 6, w.log().EndOffset())
}

func TestACopyDropsOnlyAnEpochWithoutRecords(t *testing.T) {
	w := newDrivenWorld(t)
	w.sendMirrored(following(), copyEpoch, 1, 1)
	leader := w.m.MirroredLeader(topicA)
	require.NoError(t, leader.DropEmptyEpoch())
	require.NoError(t, leader.Append(stored{epoch: 4}.batch()))
	require.NoError(t, w.log().AssignEpochStart(5, 1))
	for range 2 {
		require.NoError(t, leader.DropEmptyEpoch())
		require.Equal(t, []commitlog.EpochStart{{Epoch: 4}}, w.log().Epochs())
	}
}

func TestAGapOfAnotherPartitionProtectsNothing(t *testing.T) {
	require.Zero(t, lossReport(&LeaderAndISRPartition{Mirror: &mirrorstate.Topic{Gaps: []mirrorstate.Gap{{Partition: 1, Time: 5}}}}).Until)
}

func TestOnlyTheLeaderOfACopyMakesUpForMissingEpochs(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(following(), copyEpoch, 2, 2)
	assert.EqualValues(t, None, w.replica().role.mirrorRules.servedEpochs(w.replica()).mirroredIn, "a follower")
	w.sendMirrored(nil, copyEpoch+1, 1, 1)
	assert.EqualValues(t, None, w.replica().role.mirrorRules.servedEpochs(w.replica()).mirroredIn, "no copy")
}

func TestAFetchOnAnOlderConnectionCountsIfNoneWasRefused(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(following(), copyEpoch, 1, 1, 2)
	at6 := &FetchPartition{FetchOffset: 6}
	w.replica().precedesRefusedFetch(&FetchRequest{ReplicaID: 2, Connection: 5}, at6, false)
	require.False(t, w.replica().precedesRefusedFetch(&FetchRequest{ReplicaID: 2, Connection: 4}, at6, false))
}

func TestACopyThatMovesItsEmptyLogWakesConsumers(t *testing.T) {
	w := newDrivenWorld(t)
	w.sendMirrored(following(), copyEpoch, 1, 1, 2)
	waiting := w.fetchAt(ConsumerReplica, 0)
	require.NoError(t, w.m.MirroredLeader(topicA).StartAt(9))
	require.ErrorIs(t, responseNow(t, waiting).Err, kerr.OffsetOutOfRange)
}

func TestNoInvariantIsCheckedWhileACopyMovesItsOffsets(t *testing.T) {
	w := newDrivenWorld(t)
	w.sendMirrored(following(), copyEpoch, 1, 1)
	for _, restarts := range []bool{true, false} {
		require.NoError(t, w.m.MirroredLeader(topicA).change(restarts, func() error {
			assert.Equal(t, restarts, w.replica().state.restarting)
			return nil
		}))
		assert.False(t, w.replica().state.restarting)
	}
}

func TestAMirrorDoesNotWriteToALogThatWasMoved(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(following(), copyEpoch, 1, 1)
	leader := w.m.MirroredLeader(topicA)
	require.NoError(t, w.moveTo("/b"))
	w.finishMove()
	require.ErrorIs(t, leader.Append(stored{offset: 6, epoch: 4}.batch()), ErrStale)
}

func TestAFollowerDoesNotRestartIfItCannotKeepItsRecords(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(following(mirrorstate.Realignment{End: 6, To: 9}), copyEpoch, 2, 2)
	w.disk.Inject(func(o vfstest.Op) error {
		if strings.Contains(o.Name, commitlog.QuarantineDir) {
			return errDiskFailure
		}
		return nil
	})
	_, err := w.replica().TruncateFully(copyEpoch, 9)
	require.Error(t, err)
	require.EqualValues(t, 6, w.log().EndOffset())
}

func TestALateFetchFromBeyondTheEndOfACopyCommitsNothing(t *testing.T) {
	for _, lastEpoch := range []int32{None, 0} { // the leader responds with an error, or with a diverging epoch
		w := newDrivenWorld(t)
		w.store(1, stored{}.batch())
		w.sendMirrored(following(), copyEpoch, 1, 1, 2)
		fetch := func(connection uint64) {
			w.fetchImmediately(func(r *FetchRequest) {
				r.ReplicaID = 2
				r.Connection = connection
				r.Partitions[0].FetchOffset = 2
				r.Partitions[0].LastFetchedEpoch = lastEpoch
			})
		}
		fetch(5)
		require.NoError(t, w.m.MirroredLeader(topicA).Append(stored{offset: 1}.batch()))
		fetch(4)
		require.EqualValues(t, 1, w.log().HighWatermark())
	}
}

func TestALeaderThatGivesUpRecordsForgetsWhatItsFollowersHad(t *testing.T) {
	endedDrill := &mirrorstate.Topic{State: mirrorstate.Following, Discarded: mirrorstate.Epochs{From: 5, To: 6}}
	for name, topic := range map[string]*mirrorstate.Topic{"a realignment": following(mirrorstate.Realignment{End: 7, Epoch: 5, To: 6}), "a drill": endedDrill} {
		w := newCopyWorld(t, 6)
		w.store(6, stored{offset: 6, epoch: 5}.batch())
		w.sendMirrored(following(), copyEpoch, 1, 1, 2)
		w.fetchAsFollower(2, 7)
		w.sendMirrored(topic, copyEpoch+1, 1, 1, 2)
		require.NoError(t, w.m.MirroredLeader(topicA).Append(stored{offset: 6, epoch: 7}.batch()))
		assert.Equal(t, offsets{committed: 6, end: 7}, w.offsets(), name)
		all, _ := w.m.Traffic()
		assert.EqualValues(t, 1, all.Messages)
	}
}
