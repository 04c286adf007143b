package commitlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/record"
)

// Repairs between replicas are tested in package repair.

// quarantined returns the sizes of the files in a log's quarantine.
func quarantined(t testing.TB, l *Log) (sizes []int64) {
	parent := l.files.PathOf(QuarantineDir)
	folders, _ := l.env.fs.ReadDir(parent)
	for _, folder := range folders {
		files, err := l.env.fs.ReadDir(filepath.Join(parent, folder.Name()))
		require.NoError(t, err)
		for _, f := range files {
			info, err := f.Info()
			require.NoError(t, err)
			sizes = append(sizes, info.Size())
		}
	}
	return sizes
}

// openFilledLog returns a manager whose log has 60 batches of two records each, in five segments.
// size is the size of one batch in bytes.
func openFilledLog(t testing.TB) (disk *vfstest.CrashFS, m *testManager, size int64) {
	disk = vfstest.NewCrashFS()
	m = openManager(t, disk, smallConfig(), newClock(), "/data")
	for range 60 {
		size = int64(produce(t, m.log(), batchSpec{count: 2, size: 600, ts: m.clock.at.UnixMilli()}).Bytes)
	}
	m.log().SetHighWatermark(120)
	require.NoError(t, m.log().Flush())
	m.checkpointRecoveryPoints()
	m.clock.advance(time.Second)
	return disk, m, size
}

func TestWithoutAGoodCopyOnlyTheDamagedRangeFailsUntilItIsSkipped(t *testing.T) {
	disk, m, size := openFilledLog(t)
	l := m.log()
	corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), 3*size+200)
	require.Len(t, readAll(t, l, 0, 6), 6)
	_, err := l.Read(6, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	repairWithoutReplicas(t, l)
	require.Equal(t, []*Log{l}, m.Damaged())

	for _, l := range []*Log{l, openManager(t, afterKill(disk), smallConfig(), m.clock, "/data").log()} {
		damage := l.Damage()
		require.Len(t, damage, 1)
		require.Equal(t, damagelist.Span{From: 6, To: 8}, damagelist.Span{From: damage[0].From, To: damage[0].To})
		_, err = l.Read(7, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
		require.ErrorContains(t, err, "offsets 6 to 7 are damaged")
		require.Len(t, readAll(t, l, 8, 120), 112)
		produce(t, l, batchSpec{ts: 1})
		require.ErrorContains(t, l.SkipDamage(6, 9), "damaged: 6 to 7")
		require.NoError(t, l.SkipDamage(6, 8))
		require.Len(t, readAll(t, l, 0, 120), 118)
	}
	require.Empty(t, m.Damaged())
}

func TestABatchWithAZeroedBaseOffsetIsNotServedAtAWrongOffset(t *testing.T) {
	disk, m, size := openFilledLog(t)
	l := m.log()
	f, err := disk.OpenFile(l.segmentPath(0, fileformat.LogSuffix), os.O_RDWR, 0)
	require.NoError(t, err)
	// Overwrite with zeros from inside the first batch up to the length field of the fourth.
	_, err = f.WriteAt(make([]byte, 3*size+8-100), 100)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	_, err = l.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	repairWithoutReplicas(t, l)
	damage := l.Damage()
	require.Len(t, damage, 1)
	require.Equal(t, damagelist.Span{From: 0, To: 8}, damagelist.Span{From: damage[0].From, To: damage[0].To})
	require.Len(t, readAll(t, l, 8, 120), 112)
}

func TestOnlyRecentAppendsAreReadWithoutACRCCheck(t *testing.T) {
	disk, m, _ := openFilledLog(t)
	l := m.log()
	pos := l.EndPosition().SegmentPos
	produce(t, l, batchSpec{size: 100, ts: 1})
	corruptByte(t, disk, l.segmentPath(l.EndPosition().SegmentBase, fileformat.LogSuffix), pos+l.active().Size.Load()-pos-5)
	r, err := l.Read(120, ReadOptions{MaxBytes: 1000, UpTo: 121})
	require.NoError(t, err)
	r.Range.Release()
	m.clock.advance((recentMs + 1) * time.Millisecond)
	_, err = l.Read(120, ReadOptions{MaxBytes: 1000, UpTo: 121})
	require.ErrorContains(t, err, "CRC")
}

func TestAFollowerQuarantinesTheCommittedRecordsThatItTruncates(t *testing.T) {
	_, m, size := openFilledLog(t)
	l := m.log()
	produce(t, l, batchSpec{ts: 1})
	kept, err := l.TruncateAndKeep(120)
	require.NoError(t, err)
	require.Empty(t, kept, "nothing below the high watermark was deleted")

	kept, err = l.TruncateAndKeep(31)
	require.NoError(t, err)
	require.EqualValues(t, 30, l.EndOffset())
	total := int64(0)
	for _, n := range quarantined(t, l) {
		total += n
	}
	require.Equal(t, 45*size, total)
	copied, err := logdir.ReadFile(l.env.fs, filepath.Join(kept, fileformat.FileName(30, fileformat.LogSuffix)), 1<<20)
	require.NoError(t, err)
	first, err := fileformat.ParseEntry(copied)
	require.NoError(t, err)
	require.EqualValues(t, 30, first.Base)
}

func TestBatchesInARecordsValueAreNotTakenForTheLogsOwn(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, smallConfig(), newClock(), "/data")
	l := m.log()
	inner := string(batchAt(t, 1, 10)) + string(batchAt(t, 2, 10))
	appendKeyed(t, l, batchSpec{}.builder, 1, keyedRecord{key: "first"})
	pos := l.EndPosition().SegmentPos
	appendKeyed(t, l, batchSpec{}.builder, 1, keyedRecord{key: "outer", value: inner}, keyedRecord{key: "b"}, keyedRecord{key: "c"})
	appendKeyed(t, l, batchSpec{}.builder, 1, keyedRecord{key: "last"})
	corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), pos+9) // the batch's length field
	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	require.Len(t, l.Damage(), 1)
	require.Equal(t, damagelist.Span{From: 1, To: 4}, damagelist.Span{From: l.Damage()[0].From, To: l.Damage()[0].To})
}

func TestDamageBlocksCompactionAndRetention(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, compactedConfig(), newClock(), "/data")
	appendRepeatedKeys(t, m.log(), m.clock.at.UnixMilli(), 80)
	corruptByte(t, disk, m.log().segmentPath(0, fileformat.LogSuffix), 100)
	for m.cleanOnce() {
	}
	require.NoError(t, m.log().CleanerError())
	require.NoError(t, m.log().Contain())
	require.NotEmpty(t, m.log().Damage())
	m.clock.advance(time.Hour)
	require.False(t, m.cleanOnce())

	// Retention does not delete the empty segment that stands in for a lost first segment.
	disk, m, _ = openFilledLog(t)
	require.NoError(t, m.Close())
	require.NoError(t, disk.Remove("/data/topic-0/"+fileformat.FileName(0, fileformat.LogSuffix)))
	l := openManager(t, disk, smallConfig(), m.clock, "/data").log()
	require.NoError(t, l.applyRetention(m.clock.at.UnixMilli()))
	require.Zero(t, l.StartOffset())
	m.clock.advance(8 * 24 * time.Hour)
	require.NoError(t, l.applyRetention(m.clock.at.UnixMilli()))
	require.EqualValues(t, 120, l.StartOffset())
	_, listed := l.FirstListed()
	require.False(t, listed)
}

func TestDamageStaysRecordedOrDetectableAfterAPowerCutDuringItsIsolation(t *testing.T) {
	disk, m, size := openFilledLog(t)
	corruptByte(t, disk, m.log().segmentPath(0, fileformat.LogSuffix), 3*size+200)
	f, err := disk.OpenFile(m.log().segmentPath(0, fileformat.LogSuffix), openCreate, 0o644)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	before := disk.Ops()
	_, _, err = m.log().Scrub(0, nil, nil)
	require.NoError(t, err)
	for op := before; op <= disk.Ops(); op++ {
		for _, mode := range vfstest.Adversaries {
			l := openManager(t, disk.Image(op, mode, 1), smallConfig(), m.clock, "/data").log()
			_, err := l.Read(6, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
			require.ErrorIs(t, err, kerr.KafkaStorageError, "operation %d", op)
			repairWithoutReplicas(t, l)
			require.Len(t, l.Damage(), 1, "operation %d", op)
			require.EqualValues(t, 120, l.EndOffset())
		}
	}
}

func TestATopicIDWithOneWrongCharacterIsRestored(t *testing.T) {
	id := topicref.TopicID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	flipped, other := id, id
	flipped[3] ^= 4
	other[3], other[9] = 0xff, 0xff
	l, err := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").GetOrCreate(tp0, flipped, false)
	require.NoError(t, err)
	require.NoError(t, l.RestoreTopicID(other))
	require.Equal(t, flipped, l.TopicID())
	require.NoError(t, l.RestoreTopicID(id))
	stored, err := logdir.ReadTopicID(l.env.fs, l.Dir())
	require.NoError(t, err)
	require.EqualValues(t, id, stored)
}

// refillFrom repairs the damaged ranges of l with batches from other, as the broker does when the
// partition has one other replica.
func refillFrom(t testing.TB, l, other *Log) {
	require.NoError(t, l.Contain())
	for {
		r, err := l.BeginRefill(0)
		require.NoError(t, err)
		if r == nil {
			return
		}
		for from, _, more := r.Wanted(); more; from, _, more = r.Wanted() {
			got, err := other.Read(from, ReadOptions{MaxBytes: 500, MinOneBatch: true, UpTo: other.HighWatermark()})
			require.NoError(t, err)
			data, err := got.Range.ReadAll()
			require.NoError(t, err)
			got.Range.Release()
			if r.NeedsReplacement(data) {
				replaceFrom(t, r, other, data)
				break
			}
			gapEnd, err := r.Add(2, data)
			require.NoError(t, err)
			require.Zero(t, gapEnd)
		}
		if _, _, replaced := r.Wanted(); !replaced {
			require.NoError(t, r.Commit())
		}
		r.Close()
		require.NoError(t, l.Contain())
	}
}

func replaceFrom(t testing.TB, r *Refill, other *Log, records []byte) {
	c, err := r.Replace(records)
	require.NoError(t, err)
	defer c.Close()
	copyFrom(t, c, other)
	require.NoError(t, c.Commit(2))
}

func copyFrom(t testing.TB, c *Replacement, other *Log) {
	for from, _, more := c.Wanted(); more; from, _, more = c.Wanted() {
		got, err := other.Read(from, ReadOptions{MaxBytes: 500, MinOneBatch: true, UpTo: other.HighWatermark()})
		require.NoError(t, err)
		data, err := got.Range.ReadAll()
		require.NoError(t, err)
		got.Range.Release()
		require.NoError(t, c.Add(data))
	}
}

func TestABatchWithACorruptBaseOffsetInACompactionGapIsNeverServed(t *testing.T) {
	source := vfstest.NewCrashFS()
	m := openManager(t, source, compactedConfig(), newClock(), "/data")
	const records = 120
	for i := range records {
		key := fmt.Sprint("kept", i)
		if i%13 > 1 {
			key = "replaced"
		}
		appendKeyed(t, m.log(), batchSpec{}.builder, 1, keyedRecord{key: key, value: fmt.Sprint(i, strings.Repeat(".", 50))})
	}
	require.NoError(t, roll(m.log()))
	uncompacted := openManager(t, afterKill(source), compactedConfig(), newClock(), "/data").log()
	uncompacted.SetHighWatermark(records)
	require.True(t, m.cleanOnce())
	want, offsets := survivingRecords(t, m.log())
	require.NoError(t, m.Close())
	same := openManager(t, afterKill(source), compactedConfig(), newClock(), "/data").log()

	for n, offset := range offsets {
		at, err := same.positionOf(offset)
		require.NoError(t, err)
		if offset == at.SegmentBase {
			continue // a batch at the segment's base offset cannot have an index entry
		}
		for bit := range 5 {
			disk := afterKill(source)
			f, err := disk.OpenFile(same.segmentPath(at.SegmentBase, fileformat.LogSuffix), openCreate, 0o644)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte{byte(offset) ^ 1<<bit}, at.SegmentPos+7)
			require.NoError(t, err)
			m := openManager(t, disk, compactedConfig(), newClock(), "/data")
			l := m.log()
			for from := range int64(records) {
				r, err := l.Read(from, ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: records})
				if err != nil {
					continue
				}
				data, _ := r.Range.ReadAll()
				r.Range.Release()
				i, _ := slices.BinarySearch(offsets, from)
				require.Equal(t, offsets[i], record.Batch(data).BaseOffset(), "from %d; bit %d of offset %d", from, bit, offset)
				require.Contains(t, string(data), fmt.Sprint(offsets[i], "..."))
			}
			refillFrom(t, l, []*Log{same, uncompacted}[n%2])
			got, after := survivingRecords(t, l)
			require.Equal(t, want, got)
			require.Subset(t, after, offsets)
			require.Positive(t, m.DamageCounts().Repaired, "bit %d of offset %d", bit, offset)
			require.NoError(t, m.Close())
			requireNoProblems(t, disk, l)
		}
	}
}

// The broker is stopped or killed, and a field outside the CRC is damaged in one of the log's last
// batches.
func TestDeletedDamageDoesNotReturnAsAGapAfterACrash(t *testing.T) {
	disk, m, size := openFilledLog(t)
	l := m.log()
	m.checkpointStartOffsets()
	f, err := disk.OpenFile(l.segmentPath(0, fileformat.LogSuffix), openCreate, 0o644)
	require.NoError(t, err)
	_, err = f.WriteAt(make([]byte, 50), size+100)
	require.NoError(t, errors.Join(err, f.Close()))
	_, _, err = l.Scrub(0, nil, nil)
	require.NoError(t, errors.Join(err, l.Contain()))
	require.NotEmpty(t, l.Damage())

	_, err = l.AdvanceStartOffset(l.Damage()[0].To, "test")
	require.NoError(t, errors.Join(err, l.saveDamage()))
	after := openManager(t, afterKill(disk), smallConfig(), m.clock, "/data").log()
	require.Equal(t, l.StartOffset(), after.StartOffset())
}

func TestAfterAStartNoBatchIsServedWithAWrongOffsetOrEpoch(t *testing.T) {
	t.Run("killed", func(t *testing.T) { damageLastBatches(t, false) })
	t.Run("stopped", func(t *testing.T) { damageLastBatches(t, true) })
}

func damageLastBatches(t *testing.T, stopped bool) {
	epochs := []int32{1, 1, 2, 2, 2, 2}
	for _, batches := range []int{1, 2, 3, 6} {
		source := vfstest.NewCrashFS()
		m := openManager(t, source, compactedConfig(), newClock(), "/data")
		var size int64
		for _, epoch := range epochs[:batches] {
			info, err := m.log().AppendAsLeader(batchSpec{ts: 1, keys: true}.build(t), epoch, AppendOptions{RequireV2: true})
			require.NoError(t, err)
			size = int64(info.Bytes)
		}
		m.log().SetHighWatermark(int64(batches))
		m.syncLedgers()
		m.CheckpointHighWatermarks()
		if stopped {
			require.NoError(t, m.Close())
			m = openManager(t, afterKill(source), compactedConfig(), m.clock, "/data")
		}
		for damaged := range int64(batches) {
			for _, at := range []int64{7, 15} {
				for bit := range 3 {
					disk := afterKill(source)
					f, err := disk.OpenFile(m.log().segmentPath(0, fileformat.LogSuffix), openCreate, 0o644)
					require.NoError(t, err)
					was := map[int64]byte{7: byte(damaged), 15: byte(epochs[damaged])}[at]
					_, err = f.WriteAt([]byte{was ^ 1<<bit}, damaged*size+at)
					require.NoError(t, err)
					l := openManager(t, disk, compactedConfig(), m.clock, "/data").log()
					what := fmt.Sprintf("bit %d of byte %d of batch %d of %d", bit, at, damaged, batches)
					require.NoError(t, l.Err(), what)
					for offset := int64(0); stopped && offset < l.EndOffset(); offset++ {
						// If recovery did not run, a read finds the damage.
						if r, err := l.Read(offset, ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: l.EndOffset()}); err == nil {
							data, _ := r.Range.ReadAll()
							r.Range.Release()
							require.Equal(t, offset, record.Batch(data).BaseOffset(), what)
						}
					}
					refillFrom(t, l, m.log())
					require.LessOrEqual(t, l.EndOffset(), int64(batches), what)
					require.Equal(t, l.EndOffset() < int64(batches), l.LacksCommitted(), what)
					for offset := range l.EndOffset() {
						r, err := l.Read(offset, ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: l.EndOffset()})
						require.NoError(t, err, what)
						data, _ := r.Range.ReadAll()
						r.Range.Release()
						require.Equal(t, offset, record.Batch(data).BaseOffset(), what)
						require.Equal(t, epochs[offset], record.Batch(data).PartitionLeaderEpoch(), what)
					}
				}
			}
		}
	}
}
