package api

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// memoryFile is a byte slice that stands in for a segment file.
type memoryFile []byte

func (m memoryFile) Name() string { return "memory" }

func (m memoryFile) ReadAt(p []byte, off int64) (int, error) { return copy(p, m[off:]), nil }

// Old consumers cannot see transaction markers or be told to skip them. Against Apache Kafka they
// fetch the same offset forever; this broker must skip the markers for them.
func TestAnOldConsumerSkipsTransactionMarkers(t *testing.T) {
	p := &formatRun{t: t, request: newFormatWorld(t, formatSetups["3.9.1"]).request}
	fetch := func(offset int64, room int32) kmsg.FetchResponseTopicPartition {
		req := fetchSpec{epoch: -1, replica: -1, topics: []fetchSpecTopic{{name: "plain", offset: offset, maxBytes: room, knownLeaderEpoch: -1, lastFetchedEpoch: -1}}}.request(3)
		req.MaxWaitMillis = 1
		return p.request(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	}
	for range 5 {
		p.writeTxnMarker("plain")
	}
	r := fetch(1, 200)
	require.Zero(t, r.ErrorCode)
	require.Empty(t, r.RecordBatches)
	require.Equal(t, int64(5), r.HighWatermark)
	p.produce(3, "plain", "behind markers", batchOf(record.None, 2, nil))
	r = fetch(1, 100)
	m, _, err := record.NextMessage(r.RecordBatches)
	require.NoError(t, err)
	require.Equal(t, int64(5), m.Offset())
}

// markersThenRecords is remote storage with markers at offsets 0 to 4 and records from 5 on. It
// returns one batch per read, and has to download the last one first.
type markersThenRecords struct {
	partition.Remote
	downloaded bool
}

func (r *markersThenRecords) Read(q partition.RemoteRead) (partition.RemoteRecords, error) {
	batch := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Commit}, 77, 0, 1)
	if q.Offset == 5 && !r.downloaded {
		r.downloaded = true
		return partition.RemoteRecords{}, partition.ErrRemotePending
	} else if q.Offset == 5 {
		batch = batchOf(record.None, 2, nil)
	}
	batch.SetBaseOffset(q.Offset)
	return partition.RemoteRecords{Range: vfs.NewRange(memoryFile(batch), 0, int64(len(batch)), nil)}, nil
}

func TestAnOldConsumerSkipsRemoteTransactionMarkers(t *testing.T) {
	remote, tiered := &markersThenRecords{}, commitlog.DefaultConfig()
	tiered.Tiered = true
	w := openWorldWith(t, 1, "", func(string) commitlog.Config { return tiered }, partition.Config{Remote: remote}, t.TempDir())
	w.leadFormatTopics(formatSetups["3.9.1"])
	log := w.replicas.Partition("plain", 0).Log()
	require.NoError(t, log.RestartFromRemote(7, 0, []byte("0\n1\n0 0\n"), new(commitlog.ProducerReplay).Snapshot()))
	for version := range batchesSince {
		fetch := func() kmsg.FetchResponseTopicPartition {
			req := fetchSpec{epoch: -1, replica: -1, topics: []fetchSpecTopic{{name: "plain", maxBytes: 1000, knownLeaderEpoch: -1, lastFetchedEpoch: -1}}}.request(version)
			req.MaxWaitMillis = 1
			r := w.request(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			require.Zero(t, r.ErrorCode)
			return r
		}
		remote.downloaded = false
		require.Empty(t, fetch().RecordBatches, "the download is pending")
		m, _, err := record.NextMessage(fetch().RecordBatches)
		require.NoError(t, err)
		require.Equal(t, int64(5), m.Offset(), "version %d", version)
	}
}

func TestConvertedRecordsAreReadOnceFromTheFirstByteToTheLast(t *testing.T) {
	data := joined(batchOf(record.Gzip, 3, nil), batchOf(record.None, 4, nil), batchOf(record.None, 1, nil)[:40])
	read := func(piece int) []byte {
		d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1})
		require.NoError(t, d.begin())
		require.Equal(t, int64(len(data)), d.length)
		var out []byte
		for int64(len(out)) < d.length {
			p := make([]byte, min(int64(piece), d.length-int64(len(out))))
			_, err := d.ReadAt(p, int64(len(out)))
			require.NoError(t, err)
			out = append(out, p...)
		}
		_, err := d.ReadAt(make([]byte, 1), 0)
		require.Error(t, err, "what was sent is not made again")
		return out
	}
	whole := read(len(data))
	for _, piece := range []int{1, 7, 64, 100} {
		require.Equal(t, whole, read(piece))
	}
}

// A large partial batch at the end of a read must not be sent as padding.
func TestAResponseIsNotPaddedForAPartialBatch(t *testing.T) {
	big := func() []byte {
		build := record.NewBuilder(record.BuilderOptions{})
		for range 100 {
			build.Append(goldenTime, nil, make([]byte, 1000))
		}
		b, err := build.Build()
		require.NoError(t, err)
		return b
	}
	whole := joined(big(), big())
	read := func(data []byte) (length int64, messages int) {
		d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1})
		require.NoError(t, d.begin())
		out := make([]byte, d.length)
		_, err := d.ReadAt(out, 0)
		require.NoError(t, err)
		for {
			var err error
			_, out, err = record.NextMessage(out)
			if err != nil {
				return d.length, messages
			}
			messages++
		}
	}
	length, messages := read(joined(whole, big()[:90_000]))
	require.Equal(t, 200, messages)
	require.Greater(t, length, int64(200*1034-1))
	require.Less(t, length, int64(200*1040))
	length, _ = read(whole)
	require.Equal(t, int64(len(whole)), length, "never more than what was asked for")
	length, messages = read(joined(batchOf(record.None, 1, nil), whole, big()[:90_000]))
	require.Equal(t, 201, messages)
	require.Greater(t, length, int64(len(whole)+90_000), "the headers of small batches are not scanned")
}

// A batch that cannot be converted ends the response. A fetch that starts at it gets an error.
func TestZstdAfterOtherRecordsEndsTheResponse(t *testing.T) {
	head := batchOf(record.None, 1, nil)
	data := joined(head, batchOf(record.Zstd, 3, nil))
	d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1})
	require.NoError(t, d.begin())
	out := make([]byte, d.length)
	_, err := d.ReadAt(out, 0)
	require.NoError(t, err)
	_, rest, err := record.NextMessage(out)
	require.NoError(t, err)
	size, ok := record.PeekSize(rest)
	require.True(t, ok)
	require.Greater(t, size, int64(len(rest)), "an entry that is not whole")

	d = newDowngradeReader(vfs.NewRange(memoryFile(data), int64(len(head)), int64(len(data)-len(head)), nil), record.Downgrade{To: 1})
	require.ErrorIs(t, d.begin(), kerr.UnsupportedCompressionType)
}

// Whatever the log holds, the response has its declared length.
func FuzzDowngradedRange(f *testing.F) {
	for _, c := range oldCodecs {
		f.Add(joined(batchOf(c, 3, nil), messages(1, c, 2), batchOf(c, 3, nil)[:70]), uint16(13), false)
	}
	f.Add(batchOf(record.Zstd, 1, nil), uint16(1), true)
	f.Fuzz(func(t *testing.T, data []byte, piece uint16, sameFormat bool) {
		d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1, Limits: record.Limits{MaxDecompressed: 1 << 20}})
		d.sameFormat = sameFormat
		if d.begin() != nil {
			return
		}
		for at := int64(0); at < d.length; {
			p := make([]byte, min(int64(piece)+1, d.length-at))
			n, err := d.ReadAt(p, at)
			if err != nil || n != len(p) {
				t.Fatalf("%d of %d bytes at %d of %d: %v", n, len(p), at, d.length, err)
			}
			at += int64(n)
		}
	})
}

// The buffers of a finished fetch are reused, but buffers that are still being read must not be.
func TestConvertedRecordsDoNotShareMemory(t *testing.T) {
	data := joined(batchOf(record.None, 5, nil), batchOf(record.LZ4, 5, nil))
	begun := func() *downgradeReader {
		d := newDowngradeReader(vfs.NewRange(memoryFile(data), 0, int64(len(data)), nil), record.Downgrade{To: 1})
		require.NoError(t, d.begin())
		return d
	}
	rest := func(d *downgradeReader) []byte {
		p := make([]byte, d.length-d.at)
		_, err := d.ReadAt(p, d.at)
		require.NoError(t, err)
		return p
	}
	want := rest(begun())
	slow := begun()
	head := make([]byte, 10)
	_, err := slow.ReadAt(head, 0)
	require.NoError(t, err)
	for range 3 {
		quick := begun()
		require.Equal(t, want, rest(quick))
		quick.done()
		quick.done() // a second call releases nothing
	}
	require.Equal(t, want, append(head, rest(slow)...))
}
