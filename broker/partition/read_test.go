package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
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
		topicID   commitlog.TopicID
		err       error
		diverges  *divergence
	}{
		"the end of an epoch":    {offset: 3, lastEpoch: 0, topicID: commitlog.TopicID{1}},
		"beyond its end":         {offset: 4, lastEpoch: 0, diverges: &divergence{epoch: 0, end: 3}},
		"an epoch that it lacks": {offset: 3, lastEpoch: 1, diverges: &divergence{epoch: 0, end: 3}},
		"a later epoch":          {offset: 3, lastEpoch: 9, err: kerr.OffsetOutOfRange},
		"at the log start":       {offset: 1, lastEpoch: 0},
		"below the log start":    {offset: 0, lastEpoch: 1, err: kerr.OffsetOutOfRange},
		"another topic":          {offset: 3, lastEpoch: None, topicID: commitlog.TopicID{2}, err: kerr.InconsistentTopicID},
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
