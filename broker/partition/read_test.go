package partition

import (
	"encoding/binary"
	"hash/crc32"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/senders"
	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/storage/commitlog"
)

// newTransactionWorld leads with an aborted record at offset 0 and its marker, a record at 2, an open
// transaction at 3, and an uncommitted record at 4. Follower 2 has the others.
func newTransactionWorld(t *testing.T) *drivenWorld {
	w := newDrivenWorld(t)
	w.store(4, stored{producer: 7, transactional: true}.batch(), abortOf(7, 1, 0), stored{offset: 2}.batch(),
		stored{offset: 3, producer: 8, transactional: true}.batch())
	w.lead(everyReplica, []int32{1, 2})
	require.NoError(t, w.produceAndWait(1, batchWithTimestamps(time.Now().Add(time.Hour).UnixMilli())).Err)
	w.fetchAsFollower(2, 4)
	return w
}

func TestEachClientReadsUpToItsOwnBound(t *testing.T) {
	w := newTransactionWorld(t)
	for name, c := range map[string]struct {
		replicaID     int32
		readCommitted bool
		bound         int64
	}{
		"read_committed": {replicaID: ConsumerReplica, readCommitted: true, bound: 3},
		"a consumer":     {replicaID: ConsumerReplica, bound: 4},
		"a follower":     {replicaID: 3, bound: 5},
	} {
		for offset, readable := range map[int64]bool{c.bound - 1: true, c.bound: false} {
			got := w.fetchImmediately(func(r *FetchRequest) {
				r.ReplicaID = c.replicaID
				r.ReadCommitted = c.readCommitted
				r.Partitions[0].FetchOffset = offset
			})[0]
			assert.Equal(t, readable, got.Records.Length > 0, "%s at offset %d", name, offset)
			assert.Equal(t, c.readCommitted, got.Aborted != nil, name)
		}
	}
}

func TestEachClientListsOffsetsUpToItsOwnBound(t *testing.T) {
	w := newTransactionWorld(t)
	offsetAt := func(timestamp int64, readCommitted bool, replicaID int32) int64 {
		_, offset, _, err := w.m.ListOffset("a", 0, timestamp, readCommitted, replicaID, None, 9)
		require.NoError(t, err)
		return offset
	}
	assert.EqualValues(t, 3, offsetAt(TimeLatest, true, ConsumerReplica))
	assert.EqualValues(t, 4, offsetAt(TimeLatest, false, ConsumerReplica))
	assert.EqualValues(t, 5, offsetAt(TimeLatest, true, 2))
	assert.EqualValues(t, None, offsetAt(TimeMax, false, ConsumerReplica))
	assert.EqualValues(t, 4, offsetAt(TimeMax, false, 2))
}

func TestReadCommittedGetsTheAbortedTransactionsAndWaitsForOpenOnes(t *testing.T) {
	w := newTransactionWorld(t)
	assert.Nil(t, w.fetchImmediately(asIs)[0].Aborted)
	assert.Equal(t, []commitlog.AbortedTxn{{ProducerID: 7}}, w.fetchImmediately(readCommitted)[0].Aborted)
	waiting := w.fetch(func(r *FetchRequest) {
		r.ReadCommitted = true
		r.MaxWait = time.Minute
		r.Partitions[0].FetchOffset = 3
	})
	w.fetchAsFollower(2, 5)
	require.Empty(t, waiting)
}

func TestAShareGroupReadsCommittedRecordsFromTheLeader(t *testing.T) {
	w := newTransactionWorld(t)
	read := func(offset int64, readCommitted bool) FetchResult {
		out := w.replica().ReadShared(&FetchPartition{FetchOffset: offset, MaxBytes: 1, CurrentLeaderEpoch: None, LastFetchedEpoch: None}, readCommitted)
		out.Records.Release()
		return out
	}
	assert.Positive(t, read(3, false).Records.Length)
	assert.Zero(t, read(3, true).Records.Length)
	assert.Zero(t, read(4, false).Records.Length)
	w.follow(everyReplica)
	assert.ErrorIs(t, read(2, false).Err, kerr.NotLeaderForPartition)
}

func TestListOffsetsVersionZeroHidesUncommittedOffsetsFromConsumers(t *testing.T) {
	w := newTransactionWorld(t)
	before := func(timestamp int64, replicaID int32) []int64 {
		found, err := w.m.OffsetsBefore("a", 0, timestamp, 10, replicaID)
		require.NoError(t, err)
		return found
	}
	assert.Equal(t, []int64{4, 0}, before(TimeLatest, ConsumerReplica))
	assert.Equal(t, []int64{5, 0}, before(TimeLatest, 2))
	assert.Empty(t, before(1, ConsumerReplica))
	w.fetchAsFollower(2, 5)
	assert.Equal(t, []int64{5, 0}, before(TimeLatest, ConsumerReplica))
	w.follow(everyReplica)
	assert.Equal(t, []int64{5, 0}, before(TimeLatest, DebuggingConsumer))
	_, err := w.m.OffsetsBefore("a", 0, TimeLatest, 10, ConsumerReplica)
	assert.ErrorIs(t, err, kerr.NotLeaderForPartition)
}

func TestAFetchIsCheckedAgainstTheLog(t *testing.T) {
	type divergence struct {
		epoch int32
		end   int64
	}
	for name, c := range map[string]struct {
		offset    int64
		lastEpoch int32
		topicID   topicref.TopicID
		err       error
		diverges  *divergence
	}{
		"the end of an epoch":    {offset: 3, lastEpoch: 0, topicID: topicref.TopicID{1}},
		"beyond its end":         {offset: 4, lastEpoch: 0, diverges: &divergence{epoch: 0, end: 3}},
		"an epoch that it lacks": {offset: 3, lastEpoch: 1, diverges: &divergence{epoch: 0, end: 3}},
		"a later epoch":          {offset: 3, lastEpoch: 9, err: kerr.OffsetOutOfRange},
		"at the log start":       {offset: 1, lastEpoch: 0},
		"below the log start":    {offset: 0, lastEpoch: 1, err: kerr.OffsetOutOfRange},
		"another topic":          {offset: 3, lastEpoch: None, topicID: topicref.TopicID{2}, err: kerr.InconsistentTopicID},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t)
			w.store(6, stored{records: 3}.batch(), stored{offset: 3, epoch: 2, records: 3}.batch())
			w.deleteBelow(1)
			w.sendMirrored(nil, 3, 1, 1)
			got := w.fetchImmediately(func(r *FetchRequest) {
				r.MaxWait = time.Minute
				r.Partitions[0].FetchOffset = c.offset
				r.Partitions[0].LastFetchedEpoch = c.lastEpoch
				r.Partitions[0].TopicID = c.topicID
			})[0]
			assert.ErrorIs(t, got.Err, c.err)
			assert.EqualValues(t, None, got.LeaderID)
			assert.Equal(t, c.err == nil && c.diverges == nil, got.Records.Length > 0)
			if c.diverges != nil {
				assert.Equal(t, *c.diverges, divergence{got.DivergingEpoch, got.DivergingEndOffset})
			}
		})
	}
}

func TestAFetchFromBeforeAFollowersRestartCommitsNothing(t *testing.T) {
	w := newTransactionWorld(t)
	w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 2: {Epoch: 21}})
	got := w.fetchImmediately(func(r *FetchRequest) {
		r.ReplicaID = 2
		r.ReplicaEpoch = 20
		r.Partitions[0].FetchOffset = 5
	})[0]
	require.ErrorIs(t, got.Err, kerr.NotLeaderForPartition)
	require.EqualValues(t, 4, w.log().HighWatermark())
}

func TestAConsumerIsSentOnlyToALiveISRMemberWithItsOffset(t *testing.T) {
	preferred := func(change func(*drivenWorld, *FetchRequest)) int32 {
		w := newTransactionWorld(t)
		return w.fetchImmediately(func(r *FetchRequest) {
			r.RackID = "b"
			r.Partitions[0].FetchOffset = 4
			change(w, r)
		})[0].PreferredReadReplica
	}
	require.EqualValues(t, 2, preferred(func(*drivenWorld, *FetchRequest) {}))
	require.EqualValues(t, 2, preferred(func(w *drivenWorld, _ *FetchRequest) { w.replica().state.remotes[0].logStart = 4 }))
	for name, change := range map[string]func(*drivenWorld, *FetchRequest){
		"it lacks the offset":       func(_ *drivenWorld, r *FetchRequest) { r.Partitions[0].FetchOffset = 5 },
		"it has deleted the offset": func(w *drivenWorld, _ *FetchRequest) { w.replica().state.remotes[0].logStart = 5 },
		"it is outside the ISR":     func(w *drivenWorld, _ *FetchRequest) { w.lead(everyReplica, []int32{1}) },
		"it is down":                func(w *drivenWorld, _ *FetchRequest) { w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}}) },
		"the leader is in the rack": func(w *drivenWorld, _ *FetchRequest) {
			w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {Rack: "b"}, 2: {Rack: "b"}})
		},
		"there is no selector":   func(w *drivenWorld, _ *FetchRequest) { w.m.cfg.Selector = nil },
		"an old version":         func(_ *drivenWorld, r *FetchRequest) { r.Version = 10 },
		"the debugging consumer": func(_ *drivenWorld, r *FetchRequest) { r.ReplicaID = DebuggingConsumer },
	} {
		assert.EqualValues(t, None, preferred(change), name)
	}
}

func TestTheRackAwareSelectorPrefersTheLeaderAndThenTheFirstLongestLog(t *testing.T) {
	views := []ReplicaView{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a", LogEndOffset: 9}, {ID: 3, Rack: "b"}, {ID: 4, Rack: "b"}, {ID: 5}}
	for rack, want := range map[string]int32{"a": 1, "b": 3} {
		id, _ := RackAware{}.Select(Reader{RackID: rack}, 1, views)
		assert.Equal(t, want, id)
	}
	_, found := RackAware{}.Select(Reader{}, 1, views)
	assert.False(t, found, "no rack is not a rack")
}

func TestAProduceErrorNamesTheLogStartOnlyWhereKafkaDoes(t *testing.T) {
	w := newTransactionWorld(t)
	w.deleteBelow(2)
	w.configure(func(c *commitlog.Config) { c.MinInsync = 3 })
	refused := w.produceAndWait(-1, batch(1, 10))
	require.ErrorIs(t, refused.Err, kerr.NotEnoughReplicas)
	assert.EqualValues(t, 2, refused.LogStartOffset)
	assert.EqualValues(t, None, refused.LeaderID)
	tooLarge := w.produceAndWait(1, batch(1, 2<<20))
	require.ErrorIs(t, tooLarge.Err, kerr.MessageTooLarge)
	assert.EqualValues(t, None, tooLarge.LogStartOffset)
}

func TestEachPartitionOfAProduceRequestHasItsOwnResult(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, []int32{1, 2})
	w.leadAlso(1, 1)
	w.leadAlso(2, 1, 2)
	var results []ProduceResult
	w.m.Produce(&ProduceRequest{Acks: -1, Timeout: time.Minute, Version: 9, Partitions: []ProducePartition{
		{Topic: "a", Partition: 1, Records: batch(1, 10), Err: kerr.TopicAuthorizationFailed},
		{Topic: "a", Partition: 1, Records: batch(1, 10)},
		{Topic: "a", Partition: 0, Records: batch(1, 10)},
		{Topic: "a", Partition: 2, Records: batch(1, 10)},
	}}, func(r []ProduceResult) { results = r })
	w.follow(everyReplica)
	require.Empty(t, results)
	w.m.Close() // the request expires

	assert.ErrorIs(t, results[0].Err, kerr.TopicAuthorizationFailed)
	assert.NoError(t, results[1].Err)
	assert.Zero(t, results[1].BaseOffset, "the denied records were not written")
	assert.ErrorIs(t, results[2].Err, kerr.NotLeaderForPartition)
	assert.EqualValues(t, 2, results[2].LeaderID)
	assert.ErrorIs(t, results[3].Err, kerr.RequestTimedOut)
}

func TestADeniedFetchReadsNothing(t *testing.T) {
	got := newTransactionWorld(t).fetchImmediately(func(r *FetchRequest) { r.Partitions[0].Err = kerr.TopicAuthorizationFailed })[0]
	require.ErrorIs(t, got.Err, kerr.TopicAuthorizationFailed)
	require.Zero(t, got.Records.Length)
	require.EqualValues(t, None, got.HighWatermark)
}

// produceWith starts a produce request for a-0, with acks=1 unless change says otherwise.
func (w *drivenWorld) produceWith(change func(*ProduceRequest)) <-chan []ProduceResult {
	req := &ProduceRequest{Acks: 1, Timeout: time.Minute, Version: 9, Partitions: []ProducePartition{{Topic: "a", Records: batch(1, 10)}}}
	change(req)
	out := make(chan []ProduceResult, 1)
	w.m.Produce(req, func(r []ProduceResult) { out <- r })
	return out
}

// The client may have retried the request at the leader in between.
func TestAWriteOnAConnectionFromBeforeTheElectionIsRefused(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	w.lead(everyReplica, everyReplica)
	on := func(accepted time.Time) error {
		from := &senders.Request{Table: senders.NewTable(64), Conn: 1, Accepted: accepted, Refused: new(atomic.Bool)}
		return responseNow(t, w.produceWith(func(r *ProduceRequest) { r.From = from })).Err
	}
	require.ErrorIs(t, on(w.now.Add(-time.Second)), kerr.NotLeaderForPartition)
	require.Zero(t, w.log().EndOffset())
	require.NoError(t, on(w.now))
}

// legacyMessage returns a message set of format 0 with one empty message.
func legacyMessage() []byte {
	body := []byte{0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0} // magic, attributes, no key, an empty value
	set := binary.BigEndian.AppendUint32(make([]byte, 8), uint32(4+len(body)))
	return append(binary.BigEndian.AppendUint32(set, crc32.ChecksumIEEE(body)), body...)
}

func TestOldMessageFormatsAreAcceptedOnlyBelowProduceVersion3(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead(everyReplica, everyReplica)
	for version, accepted := range map[int16]bool{2: true, 3: false} {
		result := responseNow(t, w.produceWith(func(r *ProduceRequest) {
			r.Version = version
			r.Partitions[0].Records = legacyMessage()
		}))
		assert.Equal(t, accepted, result.Err == nil, "version %d", version)
	}
}

func TestAnAcksOneWriteWaitsOneSecondForTheRemovalOfALimitWhateverItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waited := func(w *drivenWorld, acks int16, timeout time.Duration, want error) time.Duration {
			w.m.removalWait = removalWait
			start := time.Now()
			require.ErrorIs(t, (<-w.produce(acks, timeout, batch(1, 10)))[0].Err, want)
			return time.Since(start).Truncate(time.Second)
		}
		for _, timeout := range []time.Duration{0, time.Minute} {
			assert.Equal(t, time.Second, waited(newWorldBelowMinISR(t, takesLimits), 1, timeout, kerr.NotEnoughReplicasAfterAppend))
		}
		assert.Equal(t, 5*time.Second, waited(newTransactionWorld(t), -1, 5*time.Second, kerr.RequestTimedOut))
	})
}

// Such a record is acknowledged only if it is committed, so an eligible replica may lead without it.
func TestAnUnacknowledgedAcksAllWriteDoesNotPreventALimit(t *testing.T) {
	w := newDrivenWorld(t)
	w.configure(func(c *commitlog.Config) { c.MinInsync = 2 })
	require.NoError(t, w.send(takesLimits, w.state(1, 1, 2)).Err)
	waiting := w.produce(-1, time.Minute, batch(1, 10))
	w.now = w.now.Add(maxLag + 1)
	w.driven.ReviewISRs()
	result := responseNow(t, waiting)
	require.ErrorIs(t, result.Err, kerr.NotEnoughReplicasAfterAppend)
	require.EqualValues(t, None, result.LeaderID)
	require.Len(t, w.isr.submitted, 2)
	require.Equal(t, &elr.Limit{LastEpoch: None, Controller: 1}, w.isr.submitted[1].Limit)
}

func TestWhichFetchesDoNotWait(t *testing.T) {
	for name, change := range map[string]func(*FetchRequest){
		"no partitions":           func(r *FetchRequest) { r.Partitions = nil },
		"another replica is near": func(r *FetchRequest) { r.RackID = "b" },
		"a divergence in epoch 0": func(r *FetchRequest) {
			r.Partitions[0].LastFetchedEpoch = 0
			r.Partitions[0].FetchOffset = 5
		},
		"an error before an empty partition": func(r *FetchRequest) { r.Partitions = append([]FetchPartition{{Topic: "other"}}, r.Partitions...) },
	} {
		response := newTransactionWorld(t).fetch(func(r *FetchRequest) {
			r.MaxWait = time.Minute
			r.Partitions[0].FetchOffset = 4
			change(r)
		})
		assert.Len(t, response, 1, name)
	}
}

func TestFetchVersion2GetsAPartialBatchAndVersion3AWholeOne(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead([]int32{1}, []int32{1})
	w.write(1)
	lengths := func(version int16) []int64 {
		got := w.fetchImmediately(func(r *FetchRequest) {
			r.Version = version
			r.Partitions[0].MaxBytes = 20
			r.Partitions = append(r.Partitions, r.Partitions[0])
		})
		return []int64{got[0].Records.Length, got[1].Records.Length}
	}
	assert.Equal(t, []int64{20, 20}, lengths(2))
	assert.Equal(t, []int64{int64(len(batch(1, 10))), 0}, lengths(3))
}

func TestWhatEndsAWaitingFetchOnAFollower(t *testing.T) {
	next := func(w *drivenWorld, offset int64, epoch int32) {
		_, err := w.replica().AppendFetched(Fetched{LeaderEpoch: 5, Offset: offset, HighWatermark: offset + 4, Records: stored{offset: offset, epoch: epoch, records: 4}.batch()})
		require.NoError(t, err)
	}
	truncate := func(w *drivenWorld) {
		_, err := w.replica().TruncateTo(5, 3)
		require.NoError(t, err)
	}
	for name, c := range map[string]struct {
		meanwhile func(*drivenWorld)
		lastEpoch int32
		ends      bool
	}{
		"too few bytes":           {meanwhile: func(w *drivenWorld) { next(w, 6, 5) }, lastEpoch: 4},
		"a truncation":            {meanwhile: truncate, lastEpoch: None, ends: true},
		"its epoch ends too soon": {meanwhile: func(w *drivenWorld) { truncate(w); next(w, 3, 5) }, lastEpoch: 4, ends: true},
		"a new segment": {lastEpoch: None, ends: true, meanwhile: func(w *drivenWorld) {
			require.NoError(t, w.log().Roll())
			next(w, 6, 5)
		}},
	} {
		w := newCopyWorld(t, 6)
		w.sendMirrored(nil, 5, 2, 2)
		waiting := w.fetch(func(r *FetchRequest) {
			r.MaxWait = time.Minute
			r.MinBytes = 1 << 20
			r.Partitions[0].FetchOffset = 6
			r.Partitions[0].LastFetchedEpoch = c.lastEpoch
		})
		require.Empty(t, waiting, name)
		c.meanwhile(w)
		w.replica().wakeConsumers()
		assert.Equal(t, c.ends, len(waiting) == 1, name)
	}
}

func TestTheCallerCanEndTheWaitOfAFetch(t *testing.T) {
	var list purgatory.List
	newTransactionWorld(t).fetch(func(r *FetchRequest) {
		r.MaxWait = time.Minute
		r.Waiting = &list
		r.Partitions[0].FetchOffset = 4
	})
	require.Equal(t, 1, list.Len())
}

func TestAFetchOfOnePartitionCompletesOnTheGoroutineThatWakesIt(t *testing.T) {
	detached := 0
	w := newDrivenWorld(t, func(c *Config) {
		c.Detach = func(complete func()) {
			detached++
			complete()
		}
	})
	w.lead([]int32{1}, []int32{1})
	waiting := w.fetchAt(ConsumerReplica, 0)
	w.write(1)
	require.Len(t, waiting, 1)
	require.Zero(t, detached)
}

func TestAnAppendDoesNotEndTheWaitOfAThrottledFollower(t *testing.T) {
	w := newTransactionWorld(t)
	w.configure(func(c *commitlog.Config) { c.LeaderThrottle = "*" })
	w.m.LeaderThrottle.SetRate(w.now, 1)
	w.m.LeaderThrottle.Take(w.now, 1000)
	waiting := w.fetchAt(3, 0)
	w.write(1)
	require.Empty(t, waiting)
	w.m.LeaderThrottle.SetRate(w.now, 0)
	w.write(1)
	require.Len(t, waiting, 1)
}

func TestWhatWasReadDuringARoleChangeIsNotUsed(t *testing.T) {
	for name, read := range map[string]func(*drivenWorld) error{
		"a follower's fetch": func(w *drivenWorld) error { return w.fetchAsFollower(2, 1).Err },
		"a search by time": func(w *drivenWorld) error {
			_, _, _, err := w.m.ListOffset("a", 0, 0, false, ConsumerReplica, w.epoch, 9)
			return err
		},
	} {
		for want, meanwhile := range map[error]func(*drivenWorld){
			kerr.FencedLeaderEpoch:     func(w *drivenWorld) { w.follow(everyReplica) },
			kerr.NotLeaderForPartition: func(w *drivenWorld) { w.replica().shutDown(kerr.NotLeaderForPartition) },
		} {
			w := newTransactionWorld(t)
			w.duringRead = func() { meanwhile(w) }
			assert.ErrorIs(t, read(w), want, name)
		}
	}
}

func TestAFetchIsNotRecordedIfItsFollowerRestartedDuringTheRead(t *testing.T) {
	w := newTransactionWorld(t)
	w.duringRead = func() { w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 3: {Epoch: 31}}) }
	got := w.fetchImmediately(func(r *FetchRequest) {
		r.ReplicaID = 3
		r.ReplicaEpoch = 30
		r.Partitions[0].FetchOffset = 1
	})[0]
	require.ErrorIs(t, got.Err, kerr.NotLeaderForPartition)
	require.Zero(t, got.Records.Length)
}

func TestEachPartitionOfDeleteRecordsHasItsOwnResult(t *testing.T) {
	w := newTransactionWorld(t)
	alone := topicref.TopicPartition{Topic: "a", Partition: 1}
	lagging := topicref.TopicPartition{Topic: "a", Partition: 2}
	w.leadAlso(1, 1)
	w.leadAlso(2, 1, 2)
	var results map[topicref.TopicPartition]DeleteRecordsResult
	w.m.DeleteRecords(map[topicref.TopicPartition]int64{topicA: 2, alone: 0, lagging: 0}, time.Minute,
		func(r map[topicref.TopicPartition]DeleteRecordsResult) { results = r })
	w.follow(everyReplica)
	w.lead(everyReplica, everyReplica)
	require.Nil(t, results)
	w.m.Close() // the request expires
	require.Equal(t, map[topicref.TopicPartition]DeleteRecordsResult{
		topicA:  {LowWatermark: None, Err: kerr.NotLeaderForPartition},
		alone:   {},
		lagging: {LowWatermark: None, Err: kerr.RequestTimedOut},
	}, results)
}

func TestTheRecordsOfAnInternalTopicAreDeletedOnlyIfItsOwnerDoesThat(t *testing.T) {
	w := newDrivenWorld(t)
	for topic, want := range map[string]error{"__consumer_offsets": kerr.InvalidTopicException, "__share_group_state": kerr.UnknownTopicOrPartition} {
		_, _, _, err := w.m.deleteOne(topicref.TopicPartition{Topic: topic}, 0)
		assert.ErrorIs(t, err, want, topic)
	}
}

func TestOnlyTheFirstWriteOfATransactionNeedsVerification(t *testing.T) {
	w := newTransactionWorld(t)
	for producer, needed := range map[int64]bool{8: false, 9: true} {
		guard, err := w.m.VerifyTransaction("a", 0, producer, 0, 0)
		require.NoError(t, err)
		assert.Equal(t, needed, guard != nil, "producer %d", producer)
	}
}

func TestListOffsetsByTimeNeedsAFormatWithTimestamps(t *testing.T) {
	w := newTransactionWorld(t)
	_, offset, _, err := w.m.ListOffset("a", 0, 1<<60, false, ConsumerReplica, None, 9)
	require.NoError(t, err)
	require.EqualValues(t, None, offset)
	w.configure(func(c *commitlog.Config) { c.Format = commitlog.FormatV0 })
	_, _, _, err = w.m.ListOffset("a", 0, 0, false, ConsumerReplica, None, 9)
	require.ErrorIs(t, err, kerr.UnsupportedForMessageFormat)
}

func TestOnlyTheDebuggingConsumerLearnsThatTheFirstSegmentIsLost(t *testing.T) {
	w := newDrivenWorld(t)
	for offset := range int64(2) {
		require.NoError(t, w.store(offset+1, stored{offset: offset}.batch()).Roll())
	}
	w.restartAfter(func() { require.NoError(t, w.disk.Remove(segmentOfA(0))) })
	w.lead([]int32{1}, []int32{1})
	for replicaID, want := range map[int32]int64{ConsumerReplica: 0, DebuggingConsumer: 1} {
		_, offset, _, err := w.m.ListOffset("a", 0, TimeEarliest, false, replicaID, None, 9)
		require.NoError(t, err)
		assert.Equal(t, want, offset)
	}
}

func TestARequestForNoLeaderEpochGetsNoOffset(t *testing.T) {
	w := newCopyWorld(t, 6)
	w.sendMirrored(nil, 5, 1, 1)
	epoch, end, err := w.m.OffsetForLeaderEpoch("a", 0, None, None)
	require.NoError(t, err)
	require.Equal(t, []int64{None, None}, []int64{int64(epoch), end})
}

func TestAReadFromALogThatWasMovedMeanwhileIsNotValid(t *testing.T) {
	w := newMovingWorld(t, 1)
	p := w.replica()
	p.role.RLock()
	defer p.role.RUnlock()
	require.True(t, p.readUnlocked(func() {}))
	require.False(t, p.readUnlocked(func() { w.finishMove() }))
}

func TestAFlushWakesTheConsumersOfTheRecordsThatItCommits(t *testing.T) {
	w := newDrivenWorld(t, withFlush(FlushAlways))
	w.lead([]int32{1}, []int32{1})
	waiting := w.fetchAt(ConsumerReplica, 0)
	w.write(1)
	require.Empty(t, waiting)
	require.True(t, w.driven.Flush())
	require.Len(t, waiting, 1)
}

func TestBroker0IsAFollowerLikeAnyOther(t *testing.T) {
	w := newDrivenWorld(t)
	w.m.SetAliveBrokers(map[int32]BrokerInfo{0: {Rack: "z"}, 1: {}})
	w.lead([]int32{1, 0}, []int32{1, 0})
	w.write(1)
	w.fetchAsFollower(0, 1)
	require.EqualValues(t, 1, w.log().HighWatermark())
	got := w.fetchImmediately(func(r *FetchRequest) {
		r.RackID = "z"
		r.MaxWait = time.Minute
	})[0]
	require.Zero(t, got.PreferredReadReplica)
}

func TestLeaderEpoch0IsAnEpochLikeAnyOther(t *testing.T) {
	w := newTransactionWorld(t)
	diverging := w.fetchImmediately(func(r *FetchRequest) {
		r.ReplicaID = 2
		r.Partitions[0].FetchOffset = 5
		r.Partitions[0].LastFetchedEpoch = 0
	})[0]
	require.Zero(t, diverging.DivergingEpoch)
	require.EqualValues(t, 4, w.log().HighWatermark(), "the follower's last record is another one")

	w = newDrivenWorld(t)
	w.sendMirrored(nil, 0, 1, 1)
	require.ErrorIs(t, w.fetchAsFollower(9, 0).Err, kerr.UnknownLeaderEpoch, "it may be assigned in a later epoch")
}

func TestALogWithoutATopicIDServesFetchesByID(t *testing.T) {
	w := newDrivenWorld(t)
	o := w.state(1, 1)
	o.TopicID = topicref.TopicID{}
	require.NoError(t, w.apply(o)[0].Err)
	require.NoError(t, w.fetchImmediately(func(r *FetchRequest) { r.Partitions[0].TopicID = topicref.TopicID{1} })[0].Err)
}

func TestAFencedFetchNamesTheLeader(t *testing.T) {
	got := newTransactionWorld(t).fetchImmediately(func(r *FetchRequest) { r.Partitions[0].CurrentLeaderEpoch = 0 })[0]
	require.ErrorIs(t, got.Err, kerr.FencedLeaderEpoch)
	require.Equal(t, []int32{1, 1}, []int32{got.LeaderID, got.LeaderEpoch})
}

func TestAReadOnlyLeaderStillServesItsFollowers(t *testing.T) {
	w := newTransactionWorld(t)
	require.True(t, w.m.Leaderships()[0].MarkReadOnly())
	require.False(t, w.replica().Leading())
	require.NoError(t, w.fetchAsFollower(2, 5).Err)
}

// A follower's fetch offset says what it had when it sent the request.
func TestAWaitingFetchIsRecordedOnlyWhenItArrives(t *testing.T) {
	w := newTransactionWorld(t)
	arrived := w.now
	waiting := w.fetchAt(2, 5)
	w.now = w.now.Add(time.Second)
	w.write(1)
	require.Len(t, waiting, 1)
	require.Equal(t, arrived, w.replica().state.remotes[0].lastFetch)
}

func TestAResultIsCurrentOnlyWhileAllItsOffsetsAre(t *testing.T) {
	w := newTransactionWorld(t)
	current := func(change func(*FetchResult)) bool {
		result := FetchResult{readEpoch: 1, LastStableOffset: 3, HighWatermark: 4}
		change(&result)
		return w.replica().isResultCurrent(fetchClient{}, &FetchPartition{FetchOffset: 5, CurrentLeaderEpoch: None}, &result)
	}
	assert.True(t, current(func(*FetchResult) {}))
	assert.False(t, current(func(r *FetchResult) { r.readEpoch-- }))
	assert.False(t, current(func(r *FetchResult) { r.LogStartOffset-- }))
	assert.False(t, current(func(r *FetchResult) { r.LastStableOffset-- }))
	assert.False(t, current(func(r *FetchResult) { r.HighWatermark-- }))
}

func TestDeleteRecordsWaitsForEveryPartition(t *testing.T) {
	w := newTransactionWorld(t)
	w.leadAlso(1, 1)
	wait := deleteWait{
		results: map[topicref.TopicPartition]DeleteRecordsResult{},
		pending: []pendingDelete{{p: w.replica(), wanted: 2}, {p: w.m.Partition("a", 1)}},
	}
	require.False(t, wait.TryComplete(purgatory.Everywhere))
}

func TestAProduceResponseHasTheDetailsOfItsAppend(t *testing.T) {
	w := newTransactionWorld(t)
	w.deleteBelow(2)
	w.configure(func(c *commitlog.Config) { c.LogAppendTime = true })
	accepted := w.produceAndWait(1, batch(1, 10))
	assert.EqualValues(t, 2, accepted.LogStartOffset)
	assert.Positive(t, accepted.LogAppendTime)

	w.configure(compacted)
	withoutKey := w.produceAndWait(1, batchWithTimestamps(1))
	assert.Len(t, withoutKey.RecordErrors, 1)
	assert.NotEmpty(t, withoutKey.ErrorMessage)
}

func TestAPartitionCountsTowardMinBytesOnlyUpToItsMaxBytes(t *testing.T) {
	w := newDrivenWorld(t)
	w.lead([]int32{1}, []int32{1})
	waiting := w.fetch(func(r *FetchRequest) {
		r.MaxWait = time.Minute
		r.MinBytes = 11
		r.Partitions[0].MaxBytes = 10
	})
	w.write(1)
	require.Empty(t, waiting)
}
