package remoterecovery

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/tiering/tier"
	"barnabas/broker/tiering/tieredstorage"
	"barnabas/config"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/internal/storage/remotesegment"
	"barnabas/tools/workflow/recovery"
)

var orders = tier.Partition{Topic: "orders", TopicID: tier.ID{1}}

func segment(start, end int64, epoch int32) tier.Segment {
	return tier.Segment{Start: start, End: end, Epochs: tier.Epochs{{Epoch: epoch, Start: start}}}
}

func TestTwoHistoriesNeedAChoice(t *testing.T) {
	segments := []tier.Segment{segment(0, 5, 3), segment(0, 10, 1), segment(10, 20, 1)}
	_, err := lastSegment(segments, nil, 0)
	require.ErrorContains(t, err, "two histories")
	last, err := lastSegment(segments, nil, 20)
	require.NoError(t, err)
	assert.Equal(t, segments[2], last)
	_, err = lastSegment(segments, nil, 19)
	assert.ErrorContains(t, err, "no remote segment ends")

	segments = append(segments, segment(5, 20, 3))
	last, err = lastSegment(segments, new(int32(1)), 0)
	require.NoError(t, err)
	assert.Equal(t, segments[2], last, "both histories end at the same offset")
}

func TestTheLogStartsBeforeAGapAndAfterDeletedRecords(t *testing.T) {
	epochAt, err := commitlog.ParseEpochCheckpoint([]byte("0\n1\n1 14\n"))
	require.NoError(t, err)
	start, count, notes := extent([]tier.Segment{segment(0, 10, 1), segment(10, 20, 1), segment(20, 30, 0), segment(30, 40, 1)}, 40, epochAt)
	assert.EqualValues(t, 14, start)
	assert.Equal(t, 2, count)
	assert.Equal(t, []string{"No segment has the offsets 20 to 29.",
		"Not used: another history, which ends at offset 30. --leader-epoch 0 chooses it."}, notes)
}

func TestAttachingKeepsLocalRecordsAndCanBeRepeated(t *testing.T) {
	dir := t.TempDir()
	v, err := config.New(map[string]string{"broker.id": "1", "log.dirs": dir})
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "orders-0"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "orders-0", "00000000000000000000.log"), []byte("records"), 0o644))
	// The log has restarted at offset 0, and has rolled where the remote segments end.
	require.NoError(t, os.WriteFile(filepath.Join(dir, "orders-0", "00000000000000000040.log"), nil, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "orders-0", "leader-epoch-checkpoint"), []byte("0\n1\n5 0\n"), 0o644))
	log := attachedLog{partition: orders, start: 14, end: 40, epochs: []byte("0\n1\n3 14\n"), producers: new(commitlog.ProducerReplay).Snapshot()}
	require.ErrorContains(t, log.install(recovery.AttachRequest{Config: v}, &recovery.Attached{}), "--set-aside")
	for _, changes := range []bool{true, false} {
		var a recovery.Attached
		require.NoError(t, log.install(recovery.AttachRequest{Config: v, SetAside: true}, &a))
		assert.Equal(t, changes, a.Changed)
	}

	report, err := recovery.Scan(t.Context(), v, Tiering{}, func(string, int, int) {})
	require.NoError(t, err)
	assert.Equal(t, []recovery.Replica{{Topic: "orders", TopicID: orders.TopicID.String(), Start: 14, End: 40, HighWatermark: 40,
		Epochs: []recovery.Epoch{{Epoch: 3, Start: 14}}, HighestEpoch: 3, Tiered: true}}, report.Replicas)
	require.Len(t, report.Strays, 1)
	assert.FileExists(t, filepath.Join(report.Strays[0], "00000000000000000000.log"))
}

func TestEachOpenTransactionGetsAnAbortCommand(t *testing.T) {
	producers, err := commitlog.NewProducerReplay(nil)
	require.NoError(t, err)
	for i, transactional := range []bool{true, false, true} {
		builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: int64(i), Transactional: transactional}})
		builder.Append(1, nil, nil)
		b, err := builder.Build()
		require.NoError(t, err)
		b.SetBaseOffset(int64(i))
		require.NoError(t, producers.Apply(b))
	}
	uploaded, err := commitlog.NewProducerReplay(producers.Snapshot())
	require.NoError(t, err)
	notes := openTransactionNotes(orders, uploaded)
	require.Len(t, notes, 2)
	assert.Contains(t, notes[0], "abort --topic orders --partition 0 --start-offset 0")
	assert.Contains(t, notes[1], "abort --topic orders --partition 0 --start-offset 2")
}

func TestOnlyWholeSegmentsAreUsed(t *testing.T) {
	root := t.TempDir()
	v, err := config.New(map[string]string{"remote.log.storage.system.enable": "true", "rsm.config.storage.root": root})
	require.NoError(t, err)
	store, err := tieredstorage.OpenStore(v)
	require.NoError(t, err)
	defer store.Close()
	for i, lost := range []string{"", ".log", ".indexes", ".rsm-manifest"} {
		u := remotesegment.Upload{Segment: remotesegment.Segment{Partition: stored(orders), ID: [16]byte{byte(i + 1)}, StartOffset: 10},
			EndOffset: 19, MaxTimestamp: 7, EventTimestamp: 8, BrokerID: 2, Epochs: map[int32]int64{4: 15, 1: 10}, Records: bytes.NewReader(make([]byte, 99)), Size: 99}
		for kind := range remotesegment.TransactionIndex {
			u.Indexes[kind] = []byte("index")
		}
		_, err := store.Write(t.Context(), u)
		require.NoError(t, err)
		if objects, _ := filepath.Glob(filepath.Join(root, "*/0/*"+tier.ID(u.Segment.ID).String()+lost)); lost != "" {
			require.NoError(t, os.Remove(objects[0]))
		}
	}
	listed, err := store.List(t.Context(), stored(orders))
	require.NoError(t, err)
	segments, unusable, err := readManifests(t.Context(), store, listed, func() {})
	require.NoError(t, err)
	assert.Equal(t, []tier.Segment{{ID: tier.ID{1}, Start: 10, End: 20, MaxTimestamp: 7, Time: 8, Broker: 2, Size: 99,
		Epochs: tier.Epochs{{Epoch: 1, Start: 10}, {Epoch: 4, Start: 15}}}}, segments)
	assert.Len(t, unusable, 3)
}
