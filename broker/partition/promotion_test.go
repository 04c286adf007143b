package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// promotedEpoch is the first leader epoch after the promotion of a copy whose batches have epoch 4.
const promotedEpoch = 101_004

func promoting() *mirrorstate.Topic {
	return &mirrorstate.Topic{State: mirrorstate.Promoting, MinEpoch: promotedEpoch}
}

// sendMirrored applies a state of a-0 with the znode of its topic, which may be nil.
func (w *drivenWorld) sendMirrored(topic *mirrorstate.Topic, epoch, leader int32, isr ...int32) {
	w.t.Helper()
	w.epoch = epoch - 1
	require.NoError(w.t, w.send(LeaderAndISR{Mirrored: map[string]*mirrorstate.Topic{"a": topic}}, w.state(leader, isr...)).Err)
}

func abortOf(producer, offset int64, epoch int32) record.Batch {
	b := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort}, producer, 0, time.Now().UnixMilli())
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

func TestAPromotionAbortsTheOpenTransactionsOfTheSource(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(2, stored{epoch: 4, producer: 6}.batch(), stored{offset: 1, epoch: 4, producer: 7, transactional: true}.batch())
	w.sendMirrored(promoting(), promotedEpoch, 1, 1, 2)
	require.EqualValues(t, 4, w.log().EndOffset(), "an abort marker and a producer reset")
	require.Empty(t, w.log().ProducerStates())
	require.True(t, w.log().HasBatchOfEpoch(3, promotedEpoch))

	leader := w.m.MirroredLeader(topicA)
	want := &mirrorstate.Promotion{Offset: 2, Aborted: []mirrorstate.AbortedTxn{{ProducerID: 7, FirstOffset: 1}}}
	for _, followerEnd := range []int64{3, 4} {
		w.fetchAsFollower(2, followerEnd)
		got, err := leader.Promotion()
		require.NoError(t, err)
		want.Replicated = followerEnd == 4
		require.Equal(t, want, got)
	}

	w.sendMirrored(promoting(), promotedEpoch+1, 1, 1, 2)
	require.EqualValues(t, 4, w.log().EndOffset(), "the next leader epoch adds no marker")
	_, err := leader.Promotion()
	require.ErrorIs(t, err, ErrStale)
	got, err := w.m.MirroredLeader(topicA).Promotion()
	require.NoError(t, err)
	require.False(t, got.Replicated, "broker 2 has not fetched in this epoch")
}

func TestAPromotionIsReplicatedOnceTheOnlyISRMemberHasFlushed(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushThinISR))
	w.store(1, stored{epoch: 4, producer: 7, transactional: true}.batch())
	w.sendMirrored(promoting(), promotedEpoch, 1, 1)
	for _, flushed := range []bool{false, true} {
		got, err := w.m.MirroredLeader(topicA).Promotion()
		require.NoError(t, err)
		require.Equal(t, flushed, got.Replicated)
		w.driven.Flush()
	}
}

func TestWithoutAnOpenTransactionTheProducerResetComesWithTheFirstWrite(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(1, stored{epoch: 4, producer: 6}.batch())
	w.sendMirrored(promoting(), promotedEpoch, 1, 1)
	require.Equal(t, []commitlog.EpochStart{{Epoch: 4}}, w.log().Epochs())
	got, err := w.m.MirroredLeader(topicA).Promotion()
	require.NoError(t, err)
	require.Equal(t, &mirrorstate.Promotion{Offset: 1, Replicated: true}, got)

	epoch, end, err := w.m.OffsetForLeaderEpoch("a", 0, None, promotedEpoch)
	require.NoError(t, err)
	require.EqualValues(t, 4, epoch, "a consumer must not see a truncation")
	require.EqualValues(t, 1, end)

	require.EqualValues(t, 2, w.produceAndWait(1, batch(1, 10)).BaseOffset)
	require.Empty(t, w.log().ProducerStates())
}

func TestWhichLogsNeedTheMarkersOfAPromotion(t *testing.T) {
	plain, open := stored{epoch: 4}.batch(), stored{epoch: 4, producer: 7, transactional: true}.batch()
	firstMarker := abortOf(7, 2, promotedEpoch)
	secondOpen := stored{offset: 1, epoch: 4, producer: 8, transactional: true}.batch()
	for name, c := range map[string]struct {
		batches       []record.Batch
		start         int64
		topic         *mirrorstate.Topic
		leaderEpoch   int32
		lacks, defers bool
	}{
		"never mirrored":          {batches: []record.Batch{open}, leaderEpoch: 5},
		"empty, without a znode":  {leaderEpoch: promotedEpoch},
		"no producers":            {batches: []record.Batch{plain}, topic: promoting(), leaderEpoch: promotedEpoch},
		"an open transaction":     {batches: []record.Batch{open}, topic: promoting(), leaderEpoch: promotedEpoch, lacks: true},
		"it missed the promotion": {batches: []record.Batch{open}, leaderEpoch: promotedEpoch, lacks: true},
		"deleted records":         {batches: []record.Batch{plain, stored{offset: 1, epoch: 4}.batch()}, start: 1, topic: promoting(), leaderEpoch: promotedEpoch, lacks: true, defers: true},
		"only the first marker":   {batches: []record.Batch{open, secondOpen, firstMarker}, topic: promoting(), leaderEpoch: promotedEpoch + 1, lacks: true},
		"a producer of the source is left": {
			batches: []record.Batch{open, stored{offset: 1, epoch: promotedEpoch}.batch()},
			topic:   promoting(), leaderEpoch: promotedEpoch + 1, lacks: true,
		},
		"the source's records are deleted": {
			batches: []record.Batch{stored{epoch: 4, producer: 6}.batch(), stored{offset: 1, epoch: promotedEpoch}.batch()},
			start:   1, topic: promoting(), leaderEpoch: promotedEpoch + 1,
		},
		"a producer of this cluster": {
			batches: []record.Batch{plain, stored{offset: 1, epoch: promotedEpoch, producer: 9}.batch()},
			topic:   promoting(), leaderEpoch: promotedEpoch + 1,
		},
		"written to since": {
			batches: []record.Batch{plain, stored{offset: 1, epoch: promotedEpoch}.batch()},
			topic:   promoting(), leaderEpoch: promotedEpoch + 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			log := w.store(c.start, c.batches...)
			w.deleteBelow(c.start)
			assert.Equal(t, c.lacks, lacksMarkers(log, c.topic, c.leaderEpoch))
			assert.Equal(t, c.defers, defersReset(log, c.leaderEpoch))
		})
	}
}

func TestRecordsAreNotDeletedDuringADrill(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(3, stored{epoch: 4, records: 3}.batch())
	drill := promoting()
	drill.Drill = &mirrorstate.Drill{}
	w.sendMirrored(drill, promotedEpoch, 1, 1)
	w.write(2)
	require.True(t, w.log().IsFrozen())
	require.ErrorIs(t, (<-w.deleteRecords(time.Minute, 1)).Err, kerr.PolicyViolation)
	require.Equal(t, offsets{committed: 5, end: 5}, w.offsets())
}

func TestEveryReplicaDiscardsTheRecordsOfAnEndedDrill(t *testing.T) {
	const after = promotedEpoch + 10
	ended := &mirrorstate.Topic{State: mirrorstate.Following, MinEpoch: after, Discarded: mirrorstate.Epochs{From: promotedEpoch, To: after}}
	for name, c := range map[string]struct {
		topic         *mirrorstate.Topic
		epoch, leader int32
		end           int64
		frozen        bool
	}{
		"the leader":                    {topic: ended, epoch: after, leader: 1, end: 3},
		"a follower":                    {topic: ended, epoch: after, leader: 2, end: 3},
		"the drill's leader still runs": {topic: ended, epoch: after - 1, leader: 2, end: 5, frozen: true},
		"an unreadable znode":           {topic: &mirrorstate.Topic{}, epoch: after, leader: 2, end: 5, frozen: true},
		"a promotion for good":          {topic: promoting(), epoch: after, leader: 2, end: 5},
		"no longer mirrored":            {epoch: after, leader: 2, end: 5},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			w.store(5, stored{epoch: 4, records: 3}.batch(), stored{offset: 3, epoch: promotedEpoch, records: 2}.batch())
			w.sendMirrored(c.topic, c.epoch, c.leader, 1, 2)
			assert.Equal(t, offsets{committed: c.end, end: c.end}, w.offsets())
			assert.Equal(t, c.frozen, w.log().IsFrozen())
			assert.Empty(t, w.log().LastCopies())
			if c.end == 3 {
				assert.Contains(t, w.logged.String(), "Truncating to offset 3, where the drill began")
			}
		})
	}
}

func TestADrillOnAnEmptyCopyLeavesItEmpty(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(2, stored{epoch: promotedEpoch, records: 2}.batch())
	w.sendMirrored(&mirrorstate.Topic{State: mirrorstate.Following, Discarded: mirrorstate.Epochs{From: promotedEpoch, To: promotedEpoch + 1}}, promotedEpoch+1, 2, 2)
	require.Zero(t, w.offsets())
}

func TestAPromotionReportsOnlyTheTransactionsOfTheSource(t *testing.T) {
	promotion := func(batches ...record.Batch) *mirrorstate.Promotion {
		w := newDrivenWorld(t)
		w.store(0, batches...)
		w.sendMirrored(promoting(), promotedEpoch+1, 1, 1)
		got, err := w.m.MirroredLeader(topicA).Promotion()
		require.NoError(t, err)
		return got
	}
	assert.Equal(t, &mirrorstate.Promotion{Offset: 1, Aborted: []mirrorstate.AbortedTxn{{ProducerID: 7}}, Replicated: true},
		promotion(stored{epoch: 4, producer: 7, transactional: true}.batch()))
	assert.Equal(t, &mirrorstate.Promotion{Replicated: true},
		promotion(stored{epoch: promotedEpoch, producer: 7, transactional: true}.batch(), abortOf(7, 1, promotedEpoch)), "nothing was copied")
}

func TestAPromotionIsNotReplicatedWhileAMemberLacksItsMarkers(t *testing.T) {
	w := newDrivenWorld(t)
	w.store(2, stored{epoch: 4}.batch(), stored{offset: 1, epoch: promotedEpoch}.batch())
	w.sendMirrored(promoting(), promotedEpoch+1, 1, 1, 2)
	w.fetchAsFollower(2, 1)
	got, err := w.m.MirroredLeader(topicA).Promotion()
	require.NoError(t, err)
	require.False(t, got.Replicated)
}

func TestAnOldMessageFormatNeverAwaitsAProducerReset(t *testing.T) {
	w := newDrivenWorld(t)
	log := w.store(0)
	require.True(t, awaitsFirstBatch(log, promotedEpoch))
	w.configure(func(c *commitlog.Config) { c.Format = commitlog.FormatV0 })
	require.False(t, awaitsFirstBatch(log, promotedEpoch))
}

// An earlier release knows no drills, and may have replaced copied records by the drill's.
func TestACopyThatWasCompactedDuringADrillIsSetAsideWhole(t *testing.T) {
	w := newDrivenWorld(t)
	w.configure(compacted)
	log := w.store(5, stored{epoch: 4, records: 3}.batch(), stored{offset: 3, epoch: promotedEpoch, records: 2}.batch())
	require.NoError(t, log.Roll())
	require.NoError(t, log.Flush())
	setFrozen(log, false)
	require.True(t, (&commitlog.Driven{Manager: w.logs}).Clean(commitlog.CleanerConfig{Threads: 1, DedupeBytes: 1 << 16, BufferBytes: 1 << 16, LoadFactor: 0.9}))
	w.sendMirrored(&mirrorstate.Topic{State: mirrorstate.Following, Discarded: mirrorstate.Epochs{From: promotedEpoch, To: promotedEpoch + 1}}, promotedEpoch+1, 2, 2)
	require.Zero(t, w.offsets())
	require.NotEmpty(t, log.LastCopies())
}
