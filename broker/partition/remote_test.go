package partition

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// fakeRemote responds with what the test has set, and records the requests.
type fakeRemote struct {
	err      error
	bytes    int64 // of each read
	aborted  []commitlog.AbortedTxn
	highest  int64
	found    FoundOffset
	start    RemoteStart
	reads    []RemoteRead
	searches []timeSearch
	leaders  []LeaderTier
}

type timeSearch struct {
	from, to, timestamp int64
	newest              bool
}

func (r *fakeRemote) Read(q RemoteRead) (RemoteRecords, error) {
	r.reads = append(r.reads, q)
	if r.err != nil {
		return RemoteRecords{}, r.err
	}
	return RemoteRecords{Range: vfs.FileRange{Length: r.bytes}, Aborted: r.aborted}, nil
}

func (r *fakeRemote) MaxWait() time.Duration                      { return time.Minute }
func (r *fakeRemote) HighestOffset(*commitlog.Log) (int64, error) { return r.highest, r.err }

func (r *fakeRemote) FindTime(_ *commitlog.Log, from, to, ts int64, newest bool, done func(FoundOffset, error)) {
	r.searches = append(r.searches, timeSearch{from, to, ts, newest})
	done(r.found, r.err)
}

func (r *fakeRemote) FollowerStart(_ *commitlog.Log, leader LeaderTier, done func(RemoteStart, error)) {
	r.leaders = append(r.leaders, leader)
	done(r.start, r.err)
}

// tieredWorld leads a log whose offsets 2 to 9 are only in remote storage. Offset 10 has the timestamp
// 1000, and offset 11 begins an open transaction. The high watermark is 12, and the log ends at 13.
type tieredWorld struct {
	*drivenWorld
	remote *fakeRemote
}

func newTieredWorld(t *testing.T) *tieredWorld {
	remote := &fakeRemote{bytes: 100, highest: 9, found: FoundOffset{Offset: None}}
	w := &tieredWorld{newDrivenWorld(t, func(c *Config) { c.Remote = remote }), remote}
	w.configure(func(c *commitlog.Config) { c.Tiered = true })

	w.follow(everyReplica)
	snapshot := emptySnapshot(t)
	_, err := w.replica().RestartFromRemote(w.epoch, RemoteStart{Start: 2, Offset: 10, Epochs: []byte("0\n1\n1 0\n"), Snapshot: snapshot})
	require.NoError(t, err)
	remote.start.Snapshot = snapshot
	w.lead(everyReplica, []int32{1, 2})
	for _, records := range [][]byte{batchWithTimestamps(1000), stored{producer: 7, transactional: true}.batch(), batch(1, 10)} {
		require.NoError(t, w.produceAndWait(1, records).Err)
	}
	w.fetchAsFollower(2, 12)
	return w
}

// emptySnapshot returns a producer snapshot without producers.
func emptySnapshot(t *testing.T) []byte {
	w := newDrivenWorld(t)
	w.store(1, stored{}.batch())
	w.close()
	f, err := w.disk.OpenFile(fmt.Sprintf("/a/a-0/%020d.snapshot", 1), os.O_RDONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	data := make([]byte, 10) // a version, a checksum and a count
	_, err = f.ReadAt(data, 0)
	require.NoError(t, err)
	return data
}

// fetchFrom starts a fetch with one entry for a-0 for each offset.
func (w *tieredWorld) fetchFrom(change func(*FetchRequest), offsets ...int64) <-chan []FetchResult {
	return w.fetch(func(r *FetchRequest) {
		in := r.Partitions[0]
		r.Partitions = nil
		for _, in.FetchOffset = range offsets {
			r.Partitions = append(r.Partitions, in)
		}
		change(r)
	})
}

func asIs(*FetchRequest)            {}
func readCommitted(r *FetchRequest) { r.ReadCommitted = true }

func TestAConsumerReadsRemoteRecordsUpToItsBound(t *testing.T) {
	w := newTieredWorld(t)
	got := responseNow(t, w.fetchFrom(asIs, 5))
	require.NoError(t, got.Err)
	assert.EqualValues(t, 100, got.Records.Length)
	assert.Equal(t, []int64{2, 11, 12}, []int64{got.LogStartOffset, got.LastStableOffset, got.HighWatermark})
	assert.Nil(t, got.Aborted)
	assert.Equal(t, commitlog.ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: 12}, w.remote.reads[0].ReadOptions)
	assert.False(t, w.remote.reads[0].ReadCommitted)

	w.remote.aborted = []commitlog.AbortedTxn{{ProducerID: 3, FirstOffset: 4}}
	assert.Equal(t, w.remote.aborted, responseNow(t, w.fetchFrom(readCommitted, 5)).Aborted)
	assert.EqualValues(t, 11, w.remote.reads[1].UpTo)
	assert.True(t, w.remote.reads[1].ReadCommitted)

	require.ErrorIs(t, responseNow(t, w.fetchFrom(asIs, 1)).Err, kerr.OffsetOutOfRange)
	shared := w.replica().ReadShared(&FetchPartition{FetchOffset: 5, MaxBytes: 1, CurrentLeaderEpoch: None, LastFetchedEpoch: None}, false)
	assert.EqualValues(t, 100, shared.Records.Length)
}

func TestFollowersAndRepairsGetNoRemoteRecords(t *testing.T) {
	w := newTieredWorld(t)
	by := func(id int32, wait time.Duration) error {
		return responseNow(t, w.fetchFrom(func(r *FetchRequest) {
			r.ReplicaID = id
			r.MaxWait = wait
		}, 5)).Err
	}
	assert.ErrorIs(t, by(3, time.Minute), kerr.OffsetMovedToTieredStorage)
	assert.ErrorIs(t, by(DebuggingConsumer, 0), kerr.OffsetMovedToTieredStorage)
	assert.Empty(t, w.remote.reads)
	assert.NoError(t, by(DebuggingConsumer, time.Minute))
	w.m.cfg.Remote = nil
	assert.ErrorIs(t, by(ConsumerReplica, 0), errTiered)
}

func TestRemoteRecordsCountTowardTheSizeOfAFetch(t *testing.T) {
	for name, c := range map[string]struct {
		version  int16
		maxBytes int32
		want     []int64
	}{
		"both fit":                    {version: 12, maxBytes: 101, want: []int64{100, 100}},
		"the first takes all":         {version: 12, maxBytes: 100, want: []int64{100, 0}},
		"the first batch is whole":    {version: 12, maxBytes: 0, want: []int64{100, 0}},
		"version 3 gets whole ones":   {version: 3, maxBytes: 40, want: []int64{100, 0}},
		"version 2 gets partial ones": {version: 2, maxBytes: 40, want: []int64{40, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTieredWorld(t)
			got := <-w.fetchFrom(func(r *FetchRequest) {
				r.Version = c.version
				r.MaxBytes = c.maxBytes
			}, 5, 6)
			assert.Equal(t, c.want, []int64{got[0].Records.Length, got[1].Records.Length})
			for i, read := range w.remote.reads {
				assert.Equal(t, i == 0, read.MinOneBatch)
			}
		})
	}
}

func TestAFetchWaitsForItsDownloadAndStartsNoMoreThanFit(t *testing.T) {
	w := newTieredWorld(t)
	w.remote.err = ErrRemotePending
	waiting := w.fetchFrom(readCommitted, 5, 6)
	require.Empty(t, waiting, "although the request has no wait")
	for _, read := range w.remote.reads {
		require.EqualValues(t, 5, read.Offset)
		require.EqualValues(t, 11, read.UpTo)
	}

	w.remote.err = errors.New("the store is down")
	w.remote.reads[0].Wake()
	require.Empty(t, waiting, "the client would fetch again at once")
	w.remote.err = nil
	w.remote.reads[0].Wake()
	require.EqualValues(t, 100, responseNow(t, waiting).Records.Length)
}

func TestLocalRecordsDoNotWaitForADownload(t *testing.T) {
	w := newTieredWorld(t)
	w.remote.err = ErrRemotePending
	local := responseNow(t, w.fetchFrom(func(r *FetchRequest) { r.MinBytes = 1 << 20 }, 10, 5))
	require.Positive(t, local.Records.Length)
	local.Records.Release()
}

func TestAFetchStopsWaitingForADownloadThatItNoLongerNeeds(t *testing.T) {
	w := newTieredWorld(t)
	w.remote.err = ErrRemotePending
	deleted := w.fetchFrom(asIs, 5)
	fenced := w.fetchFrom(func(r *FetchRequest) { r.Partitions[0].CurrentLeaderEpoch = w.epoch }, 6)
	w.deleteBelow(6)
	w.remote.reads[0].Wake()
	require.ErrorIs(t, responseNow(t, deleted).Err, kerr.OffsetOutOfRange)
	require.Empty(t, fenced)
	w.lead(everyReplica, everyReplica)
	require.ErrorIs(t, responseNow(t, fenced).Err, kerr.FencedLeaderEpoch)
}

// Clients retry REPLICA_NOT_AVAILABLE. After OFFSET_OUT_OF_RANGE they would skip records.
func TestAnErrorOfRemoteStorageHidesItsOwnCode(t *testing.T) {
	w := newTieredWorld(t)
	w.remote.err = kerr.OffsetOutOfRange
	fetchErr := responseNow(t, w.fetchFrom(asIs, 5)).Err
	_, readErr := w.replica().ReadUncommitted(5, 100, 12)
	for _, err := range []error{fetchErr, readErr} {
		assert.ErrorIs(t, err, kerr.ReplicaNotAvailable)
		assert.NotErrorIs(t, err, kerr.OffsetOutOfRange)
	}
}

func TestAnUncommittedReadUsesBothTiers(t *testing.T) {
	w := newTieredWorld(t)
	p := w.replica()
	length := func(offset, upTo int64) int64 {
		records, err := p.ReadUncommitted(offset, 1, upTo)
		require.NoError(t, err)
		defer records.Release()
		return records.Length
	}
	assert.EqualValues(t, len(batchWithTimestamps(1000)), length(10, 12))
	assert.EqualValues(t, 100, length(5, 6))
	assert.Zero(t, length(5, 5))
	w.remote.err = ErrRemotePending
	assert.Zero(t, length(5, 6))

	w.m.cfg.Remote = nil
	_, err := p.ReadUncommitted(5, 1, 6)
	assert.ErrorIs(t, err, kerr.OffsetMovedToTieredStorage)
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	_, err = p.ReadUncommitted(10, 1, 12)
	assert.ErrorIs(t, err, kerr.NotLeaderForPartition)
}

func TestListOffsetsSearchesRemoteStorageFirst(t *testing.T) {
	none, down := FoundOffset{Timestamp: None, Offset: None, LeaderEpoch: None}, errors.New("the store is down")
	for name, c := range map[string]struct {
		timestamp int64
		remote    fakeRemote
		want      FoundOffset
		searches  []timeSearch
	}{
		"a remote record":      {timestamp: 500, remote: fakeRemote{found: FoundOffset{Timestamp: 600, Offset: 4}}, want: FoundOffset{600, 4, 1}, searches: []timeSearch{{from: 2, to: 10, timestamp: 500}}},
		"offset 0 is a result": {timestamp: 500, remote: fakeRemote{found: FoundOffset{Timestamp: 600}}, want: FoundOffset{600, 0, None}, searches: []timeSearch{{from: 2, to: 10, timestamp: 500}}},
		"a local record":       {timestamp: 700, remote: fakeRemote{found: none}, want: FoundOffset{1000, 10, 2}, searches: []timeSearch{{from: 2, to: 10, timestamp: 700}}},
		"no record":            {timestamp: 1 << 60, remote: fakeRemote{found: none}, want: none, searches: []timeSearch{{from: 2, to: 10, timestamp: 1 << 60}}},
		"a failed search":      {timestamp: 700, remote: fakeRemote{found: none, err: down}, want: none, searches: []timeSearch{{from: 2, to: 10, timestamp: 700}}},
		"the latest tiered":    {timestamp: TimeLatestTiered, remote: fakeRemote{highest: 11}, want: FoundOffset{None, 11, 2}},
		"tiered, uncommitted":  {timestamp: TimeLatestTiered, remote: fakeRemote{highest: 12}, want: none},
		"nothing tiered":       {timestamp: TimeLatestTiered, remote: fakeRemote{highest: None}, want: none},
		"the next to upload":   {timestamp: timeEarliestPendingUpload, remote: fakeRemote{highest: 9}, want: FoundOffset{None, 10, 2}},
		"missing metadata":     {timestamp: timeEarliestPendingUpload, remote: fakeRemote{highest: 8}, want: none},
		"unreadable metadata":  {timestamp: timeEarliestPendingUpload, remote: fakeRemote{highest: 9, err: down}, want: none},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTieredWorld(t)
			*w.remote = c.remote
			_, _, _, err := w.m.ListOffset("a", 0, c.timestamp, false, ConsumerReplica, None, 11)
			var lookup *RemoteLookup
			require.ErrorAs(t, err, &lookup)
			var got []FoundOffset
			lookup.Start(func(found FoundOffset, err error) {
				got = append(got, found)
				assert.Equal(t, c.remote.err != nil, errors.Is(err, ErrRemoteUnavailable))
			})
			assert.Equal(t, []FoundOffset{c.want}, got)
			assert.Equal(t, c.searches, w.remote.searches)
		})
	}
}

func TestTheLargestTimestampIsSearchedInRemoteStorageFromTheLocalOne(t *testing.T) {
	w := newTieredWorld(t)
	lookup := RemoteLookup{remote: w.remote, log: w.log(), timestamp: TimeMax, to: 10, local: FoundOffset{Timestamp: 1000, Offset: 10}, limit: 12}
	lookup.Start(func(FoundOffset, error) {})
	require.Equal(t, []timeSearch{{from: 2, to: 10, timestamp: 1000, newest: true}}, w.remote.searches)
}

func TestListOffsetsNeedsNoRemoteStorageForLocalOffsets(t *testing.T) {
	w := newTieredWorld(t)
	offsetAt := func(timestamp int64, replicaID int32) int64 {
		_, offset, _, err := w.m.ListOffset("a", 0, timestamp, false, replicaID, None, 11)
		require.NoError(t, err)
		return offset
	}
	assert.EqualValues(t, 2, offsetAt(TimeEarliest, ConsumerReplica))
	assert.EqualValues(t, 10, offsetAt(TimeEarliestLocal, ConsumerReplica))
	w.m.cfg.Remote = nil
	assert.EqualValues(t, 10, offsetAt(0, ConsumerReplica), "tiered storage is off on this broker")
	assert.EqualValues(t, None, offsetAt(TimeLatestTiered, ConsumerReplica))
	w.m.cfg.Remote = w.remote
	w.deleteBelow(10)
	assert.EqualValues(t, 10, offsetAt(0, ConsumerReplica), "the remote records are deleted")
	w.configure(func(c *commitlog.Config) { c.Tiered = false })
	assert.EqualValues(t, None, offsetAt(TimeLatestTiered, ConsumerReplica))
}

// restoreFirstSnapshot returns the result of each call of the callback.
func (w *tieredWorld) restoreFirstSnapshot() (results []error) {
	w.replica().RestoreFirstSnapshot(w.log(), func(err error) { results = append(results, err) })
	return results
}

func TestAFollowerStartsFromRemoteStorageOnlyForATieredTopic(t *testing.T) {
	w := newTieredWorld(t)
	p := w.replica()
	load := func() (result error) {
		p.LoadRemoteStart(LeaderTier{LocalStart: 20}, func(_ RemoteStart, err error) { result = err })
		return result
	}
	require.NoError(t, load())
	require.Equal(t, []error{nil}, w.restoreFirstSnapshot())
	require.Equal(t, []LeaderTier{{LocalStart: 20}}, w.remote.leaders, "no snapshot is lost")

	w.m.cfg.Remote = nil
	require.ErrorContains(t, load(), "not enabled")
	w.m.cfg.Remote = w.remote
	w.configure(func(c *commitlog.Config) { c.Tiered = false })
	require.ErrorContains(t, load(), "not enabled")
	require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
	require.ErrorIs(t, load(), ErrStale)
}

func TestATieredTopicIsOfflineOnlyWithoutTieredStorage(t *testing.T) {
	for name, c := range map[string]struct {
		remote                    Remote
		hasLog, logTiered, tiered bool
		want                      error
	}{
		"a new replica":           {tiered: true, want: errTiered},
		"an existing log":         {hasLog: true, logTiered: true, want: errTiered},
		"the log's config counts": {hasLog: true, tiered: true},
		"not tiered":              {},
		"with tiered storage":     {remote: &fakeRemote{}, tiered: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newDrivenWorld(t, func(cfg *Config) {
				cfg.Remote = c.remote
				cfg.Tiered = func(string) bool { return c.tiered }
			})
			w.configure(func(config *commitlog.Config) { config.Tiered = c.logTiered })
			if c.hasLog {
				w.store(0)
			}
			require.ErrorIs(t, w.apply(w.state(1, 1))[0].Err, c.want)
			require.NoError(t, w.stop(StopReplica{LeaderEpoch: w.epoch, Delete: true}))
		})
	}
}

func TestATopicThatBecomesTieredGoesOfflineOnlyWithoutTieredStorage(t *testing.T) {
	tiered := map[string]commitlog.Config{"a": {Tiered: true}}
	with := newTieredWorld(t)
	with.m.StopTiered(tiered)
	require.NotNil(t, with.replica())

	w := newDrivenWorld(t)
	w.follow(everyReplica)
	w.forgetCalls()
	w.m.StopTiered(map[string]commitlog.Config{"other": {Tiered: true}})
	require.Zero(t, w.requests)
	w.m.StopTiered(tiered)
	require.Equal(t, []Role{{TP: topicA, LeaderEpoch: 1, Stopped: true}}, w.roles)
	require.Equal(t, 1, w.requests)
}

func TestALostFirstSnapshotIsRestoredFromRemoteStorage(t *testing.T) {
	w := newTieredWorld(t)
	w.restartAfter(func() { require.NoError(t, w.disk.Remove(fmt.Sprintf("/a/a-0/%020d.snapshot", 10))) })
	w.follow(everyReplica)
	require.Equal(t, []error{nil}, w.restoreFirstSnapshot())
	_, lost := w.log().LacksFirstSnapshot()
	require.False(t, lost)
	require.Equal(t, []LeaderTier{{Start: 2, LocalStart: 10, Epoch: 1, EpochEnd: 10}}, w.remote.leaders)
}

func TestARealignmentSaysWhichRecordsAreOnlyInRemoteStorage(t *testing.T) {
	w := newTieredWorld(t)
	w.sendMirrored(following(mirrorstate.Realignment{End: 13, Epoch: 2, To: 5}), copyEpoch, 1, 1)
	assert.True(t, w.hasLogged("Keeping offsets 10 to 12"))
	assert.True(t, w.hasLogged("Offsets 5 to 9, which the source may not have, are only in remote storage"))
}
