package mirror_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/record"
)

// copyOf writes a batch for each value, and copies them.
func (b *twoBrokers) copyOf(values ...string) {
	b.source.write(values...)
	b.sendZnode()
	b.run()
	b.requireEqualLogs()
}

// loseFrom is an unclean election at the source.
func (b *twoBrokers) loseFrom(offset int64) {
	both := []int32{1, 2}
	b.source.assume(2, b.source.epoch+1, nil, both, both)
	_, err := b.source.replicas.Partition(copiedTP.Topic, 0).TruncateTo(b.source.epoch, offset)
	require.NoError(b.t, err)
	b.source.lead(b.source.epoch+1, nil)
}

// failBack makes the promoted copy the source of the old source.
func (b *twoBrokers) failBack() {
	b.source, b.copy = b.copy, b.source
	b.znode = mirrorstate.Topic{Version: mirrorstate.TopicVersion, ID: b.copy.id.String(), State: mirrorstate.Following,
		MinEpoch: b.source.epoch + mirrorstate.EpochMargin, FailbackEpoch: b.znode.MinEpoch}
	b.sendZnode()
	b.run()
}

func TestACopyHasTheSourcesBatchesAndRefusesWrites(t *testing.T) {
	inEachVersion(t, func(t *testing.T, b *twoBrokers) {
		require.NoError(t, b.source.produce(nil, "a", "b", "c").Err)
		b.source.deleteBelow(1)
		b.copyOf("d")
		b.source.lead(7, nil)
		b.source.write("e")
		b.run()
		b.requireEqualLogs()
		assert.ErrorIs(t, b.copy.produce(nil, "x").Err, kerr.InvalidTopicException)
	})
}

// KIP-1279's prototype hung.
func TestThePromotionOfATopicWithoutRecordsEnds(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf()
	b.promote()
	assert.Equal(t, &mirrorstate.Promotion{Replicated: true}, b.status().Promotion)
	assert.Zero(t, b.copy.produce(nil, "x").BaseOffset)
}

// KIP-1279's prototype took a live topic for deleted.
func TestATopicThatMetadataLacksIsNotTakenForDeleted(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.alter = func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.MetadataResponse); ok {
			r.Topics[0] = kmsg.MetadataResponseTopic{Topic: r.Topics[0].Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}
		}
	}
	b.source.lead(1, nil)
	b.source.write("b")
	b.run()
	assert.Nil(t, b.status().Stop)
	assert.Contains(t, b.status().Error, "UNKNOWN_TOPIC_OR_PARTITION")
	b.alter = func(kmsg.Response) {}
	b.run()
	b.requireEqualLogs()
}

// KIP-1279's prototype resumed by itself.
func TestAStoppedPartitionKeepsItsRecordsUntilItIsRealigned(t *testing.T) {
	for _, to := range []int64{1, 2} { // the loss of only the last batch must not look like a recreation
		inEachVersion(t, func(t *testing.T, b *twoBrokers) {
			b.copyOf("a", "b", "lost")
			before := b.copy.committed()
			b.loseFrom(to)
			for range 2 {
				b.run()
				assert.Equal(t, &mirrorstate.Stop{Cause: mirrorstate.SourceTruncated, Realignment: &mirrorstate.Realignment{End: 3, To: to}}, b.status().Stop)
				assert.Equal(t, before, b.copy.committed())
				b.source.write("x", "y", "z")
				b.sendZnode()
			}
			b.run()
			b.realign()
			b.requireEqualLogs()
			assert.Contains(t, b.copy.quarantined(), "lost")
		})
	}
}

// KAFKA-18723: batches of a newer epoch than the metadata showed were refused again and again.
func TestBatchesOfANewerEpochThanTheMetadataAreCopied(t *testing.T) {
	inEachVersion(t, func(t *testing.T, b *twoBrokers) {
		epoch := int32(5)
		b.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.FetchResponse); ok && len(r.Topics[0].Partitions[0].RecordBatches) > 0 && epoch > 0 {
				record.Batch(r.Topics[0].Partitions[0].RecordBatches).SetPartitionLeaderEpoch(epoch)
			}
		}
		b.source.write("a")
		epoch = b.znode.MinEpoch
		b.sendZnode()
		b.run()
		assert.Zero(t, b.status().End, "a batch must stay below the copy's own epoch")
		epoch = 5
		b.run()
		assert.EqualValues(t, 1, b.status().End)
	})
}

// Redpanda, PR 30996. A fetch session sends the new start offset of an idle partition only once.
func TestTheStartOffsetOfAnIdlePartitionFollows(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.source.write("a", "b", "c")
	b.sendZnode(2)
	b.run()
	b.source.deleteBelow(2)
	b.run()
	b.alter = func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.FetchResponse); ok {
			r.Topics = nil
		}
	}
	b.copy.followerHas(3)
	b.run()
	assert.EqualValues(t, 2, b.status().Start)
}

// Redpanda, PR 30785: after a leader change the start offset went too far.
func TestTheStartOffsetDoesNotPassTheHighWatermark(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.source.write("a", "b", "c")
	b.sendZnode(2)
	b.run()
	b.copy.followerHas(1)
	b.source.deleteBelow(3)
	b.sendZnode(2)
	b.run()
	s := b.status()
	assert.Equal(t, []int64{1, 1, 3}, []int64{s.Start, s.HighWatermark, s.End})
}

// Redpanda, PR 29861.
func TestOffsetMinusOneIsNotTakenForTheBeginning(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.source.write("a", "b")
	b.source.deleteBelow(1)
	b.alter = func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.ListOffsetsResponse); ok {
			r.Topics[0].Partitions[0].Offset = -1
		}
	}
	b.sendZnode()
	b.run()
	assert.Nil(t, b.status().Stop)
	assert.NotEmpty(t, b.status().Error)
	b.alter = func(kmsg.Response) {}
	b.run()
	b.requireEqualLogs()
}

// Redpanda, PR 30261.
func TestARestartedSourceWithLowerOffsetsIsNotTakenForTruncated(t *testing.T) {
	inEachVersion(t, func(t *testing.T, b *twoBrokers) {
		b.copyOf("a", "b", "c")
		b.source.log().SetHighWatermark(1) // from an old checkpoint
		b.source.lead(1, nil, 2)
		b.run()
		s := b.status()
		assert.Nil(t, s.Stop)
		assert.Equal(t, []int64{1, 3}, []int64{s.SourceEnd, s.End})
		b.source.write("d")
		b.source.followerHas(4)
		b.run()
		b.requireEqualLogs()
	})
}

// MirrorMaker 2 skips them silently.
func TestRecordsThatTheSourceDeletedFirstStopTheCopy(t *testing.T) {
	for _, copied := range [][]string{nil, {"kept"}} {
		inEachVersion(t, func(t *testing.T, b *twoBrokers) {
			b.copyOf(copied...)
			b.source.write("a", "b", "c")
			b.source.deleteBelow(2)
			b.run()
			require.NotNil(t, b.status().Stop)
			assert.Equal(t, mirrorstate.SourceDeletedRecords, b.status().Stop.Cause)
			b.realign()
			b.requireEqualLogs()
			for _, value := range copied {
				assert.Contains(t, b.copy.quarantined(), value)
			}
		})
	}
}

// MirrorMaker 2 appends it to the old copy. Stale metadata has the old topic's id.
func TestARecreatedTopicIsNotAppendedToTheCopy(t *testing.T) {
	inEachVersion(t, func(t *testing.T, b *twoBrokers) {
		b.copyOf("a")
		old := b.source.id
		b.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.MetadataResponse); ok && !b.hidesIDs {
				r.Topics[0].TopicID = old
			}
		}
		b.source = newReplicaHost(t, 3, b.clock)
		b.source.lead(0, nil)
		b.source.write("x", "y")
		b.sendZnode()
		b.run()
		b.alter = func(kmsg.Response) {}
		b.run()
		assert.Equal(t, &mirrorstate.Stop{Cause: mirrorstate.SourceRecreated}, b.status().Stop)
		assert.EqualValues(t, 1, b.status().End)
	})
}

// Redpanda, PR 31659, lost the writes of a new producer with a copied id.
func TestAPromotionEndsTheSourcesTransactionsAndProducers(t *testing.T) {
	b := newTwoBrokers(t, 13)
	require.NoError(t, b.source.produce(&record.Producer{ID: 7}, "a").Err)
	require.NoError(t, b.source.produce(&record.Producer{ID: 8, Transactional: true}, "open").Err)
	b.copyOf()
	b.promote(2)
	want := &mirrorstate.Promotion{Offset: 2, Aborted: []mirrorstate.AbortedTxn{{ProducerID: 8, FirstOffset: 1}}}
	assert.Equal(t, want, b.status().Promotion)
	b.sendZnode(2)
	b.copy.followerHas(4)
	want.Replicated = true
	assert.Equal(t, want, b.status().Promotion)
	assert.EqualValues(t, 4, b.copy.log().LastStableOffset())
	assert.EqualValues(t, 4, b.copy.produce(&record.Producer{ID: 7}, "new").BaseOffset)
}

func TestAPromotionByTheOnlyISRMemberEndsAfterItsFlush(t *testing.T) {
	b := newTwoBrokers(t, 13)
	require.NoError(t, b.source.produce(&record.Producer{ID: 7, Transactional: true}, "a").Err)
	b.copyOf()
	b.znode.State, b.znode.MinEpoch = mirrorstate.Promoting, mirrorstate.PromotionMargin
	b.copy.assume(1, b.znode.MinEpoch, &b.znode, []int32{1, 2}, []int32{1})
	assert.False(t, b.status().Promotion.Replicated)
	require.True(t, b.copy.replicas.Flush())
	assert.True(t, b.status().Promotion.Replicated)
}

func TestAReplicaThatMissedThePromotionEndsTheSourcesTransactionsWhenItLeads(t *testing.T) {
	b := newTwoBrokers(t, 13)
	require.NoError(t, b.source.produce(&record.Producer{ID: 8, Transactional: true}, "open").Err)
	b.copyOf()
	b.copy.lead(b.copy.epoch+mirrorstate.PromotionMargin+1, nil)
	assert.EqualValues(t, 3, b.copy.log().LastStableOffset())
	assert.Empty(t, b.copy.log().ProducerStates())
}

func TestALeaderCompletesTheMarkersOfAnEarlierOne(t *testing.T) {
	b := newTwoBrokers(t, 13)
	for id := range int64(2) {
		require.NoError(t, b.source.produce(&record.Producer{ID: id, Transactional: true}, "open").Err)
	}
	b.copyOf()
	b.promote(2)
	require.NoError(t, b.copy.log().TruncateTo(3)) // as if it had fetched only one
	b.sendZnode()
	assert.EqualValues(t, 5, b.copy.log().LastStableOffset())
	require.NoError(t, b.copy.produce(&record.Producer{ID: 0}, "new").Err)
	b.copy.deleteBelow(6)
	b.sendZnode()
	assert.Len(t, b.copy.log().ProducerStates(), 1, "this cluster's producers are not reset")
}

func TestATruncatedResetBringsTheProducersBack(t *testing.T) {
	b := newTwoBrokers(t, 13)
	require.NoError(t, b.source.produce(&record.Producer{ID: 8, Transactional: true}, "open").Err)
	b.copyOf()
	before := b.copy.log().ProducerStates()
	b.promote(2)
	require.NoError(t, b.copy.log().TruncateTo(1))
	assert.Equal(t, before, b.copy.log().ProducerStates())
	assert.True(t, mirrorstate.PredatesPromotion(0, record.MinProducerResetEpoch) && !mirrorstate.PredatesPromotion(0, record.MinProducerResetEpoch-1))
}

// A follower may know the producers of records that were deleted before this replica was added.
func TestALeaderWithoutTheFirstRecordsResetsProducers(t *testing.T) {
	b := newTwoBrokers(t, 13)
	require.NoError(t, b.source.produce(&record.Producer{ID: 7}, "a").Err)
	b.source.deleteBelow(1)
	b.copyOf()
	b.promote()
	b.sendZnode()
	assert.EqualValues(t, 1, b.copy.log().EndOffset())
	b.copy.write("new")
	reset, _, err := record.Next(b.copy.committed())
	require.NoError(t, err)
	assert.True(t, reset.IsProducerReset())
}

// If the new source has deleted the records at the divergence, leader epochs cannot locate it.
func TestAFailbackSetsAsideWhatTheOldSourceWroteLater(t *testing.T) {
	for start := range int64(6) {
		b := newTwoBrokers(t, 13)
		b.copyOf("a")
		b.promote()
		require.NoError(t, b.source.produce(&record.Producer{ID: 8, Transactional: true}, "late1").Err)
		b.source.write("late2", "late3")
		b.copy.write("v", "w", "x", "y", "z")
		b.copy.deleteBelow(start)
		b.failBack()
		for b.status().Stop != nil {
			b.realign()
		}
		b.requireEqualLogs()
		assert.Zero(t, b.status().OpenTransactions, "start %d", start)
		assert.Contains(t, b.copy.quarantined(), "late1", "start %d", start)
		assert.Contains(t, b.copy.quarantined(), "late3", "start %d", start)
	}
}

func TestAFailbackCopiesADivergedCompactedLogWhole(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("shared")
	b.promote()
	b.source.write("late")
	b.copy.write("new")
	b.failBack()
	config := *b.copy.log().Config()
	config.CleanupCompact = true
	b.copy.log().SetConfig(config)
	b.realign()
	b.requireEqualLogs()
	assert.Contains(t, b.copy.quarantined(), "shared")
}

func TestALateFetchOfAFollowerThatHasTruncatedCommitsNothing(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.source.write("a")
	b.sendZnode(2)
	b.run()
	epoch, _ := b.copy.log().LatestEpoch()
	fetchAt2 := func(connection uint64) partition.FetchResult {
		b.copy.connection = connection
		r, _ := b.copy.fetch(2, 12, partition.FetchPartition{FetchOffset: 2, CurrentLeaderEpoch: b.copy.epoch, LastFetchedEpoch: epoch})
		return r
	}
	require.EqualValues(t, 1, fetchAt2(8).DivergingEndOffset)
	b.source.write("b")
	b.run()
	require.NoError(t, fetchAt2(7).Err)
	assert.Zero(t, b.copy.log().HighWatermark())
	fetchAt2(8)
	assert.EqualValues(t, 2, b.copy.log().HighWatermark())
}

func TestAFollowerOfARealignedCompactedLogStartsAnewWhateverItsHighWatermark(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copy.lead(0, nil, 2)
	b.copy.write("a", "b", "c")
	config := *b.copy.log().Config()
	config.CleanupCompact = true
	b.copy.log().SetConfig(config)
	truncate := func(to int64) int64 {
		b.copy.assume(2, max(b.copy.epoch+1, b.znode.MinEpoch), new(b.znode), []int32{1, 2}, []int32{2})
		s, err := b.copy.replicas.Partition(copiedTP.Topic, 0).TruncateTo(b.copy.epoch, to)
		require.NoError(t, err)
		return s.End
	}
	assert.EqualValues(t, 2, truncate(2), "an uncommitted record")
	b.znode.Realignments = []mirrorstate.Realignment{{End: 5, To: 1}}
	assert.Zero(t, truncate(1))
}

func TestAFailbackCopiesTheOffsetsAtWhichDivergedRecordsWereDeleted(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.promote()
	require.NoError(t, b.source.log().TruncateFullyAndStartAt(3, partition.None))
	b.copy.write("x", "y", "z")
	b.failBack()
	b.realign()
	b.requireEqualLogs()
}

func TestAFollowerOfACopyForgetsRecordsThatItCannotCompare(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copy.lead(0, nil)
	require.NoError(t, b.copy.produce(&record.Producer{ID: 8, Transactional: true}, "diverged").Err)
	both := []int32{1, 2}
	b.copy.assume(2, b.znode.MinEpoch, &b.znode, both, both)
	_, err := b.copy.replicas.Partition(copiedTP.Topic, 0).AppendFetched(partition.Fetched{
		LeaderEpoch: b.copy.epoch, Offset: 1, HighWatermark: 1, LogStartOffset: 1,
	})
	require.NoError(t, err)
	assert.Empty(t, b.copy.log().ProducerStates())
}

func TestTheLagInTimeGrowsOnlyWhileTheSourceDoesNotRespond(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	assert.Zero(t, b.status().BehindMs)
	b.now = b.now.Add(time.Minute)
	assert.EqualValues(t, 60_000, b.status().BehindMs)
}

func TestAResponseFromBeforeAStallDoesNotMakeTheCopyCurrent(t *testing.T) {
	for _, idle := range []bool{false, true} {
		b := newTwoBrokers(t, 13)
		b.idleSessions = idle
		b.copyOf("a")
		line := b.requesters[len(b.requesters)-1]
		req, _ := line.Next()
		require.IsType(t, &kmsg.FetchRequest{}, req)
		resp := b.respond(req)
		b.source.write("expired", "b")
		b.source.deleteBelow(2)
		b.now = b.now.Add(time.Hour)
		line.Answer(resp, nil)
		assert.Equal(t, time.Hour.Milliseconds(), b.status().BehindMs)
		b.idleSessions = false
		b.run()
		require.NotNil(t, b.status().Missed)
		assert.GreaterOrEqual(t, b.status().Missed.BehindMs, time.Hour.Milliseconds())
	}
}
