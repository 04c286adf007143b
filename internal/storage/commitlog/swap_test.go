package commitlog

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// A leader keeps the positions of its followers, and one of them becomes the high watermark.
func TestAPositionFromBeforeASwapDoesNotExposeUncommittedRecords(t *testing.T) {
	disk, m, size := openFilledLog(t)
	l := m.log()
	kept, err := l.positionOf(12)
	require.NoError(t, err)
	l.SetHighWatermark(10)
	corruptByte(t, disk, l.segmentPath(0, fileformat.LogSuffix), 3*size+200)
	_, err = l.Read(6, ReadOptions{MaxBytes: 1 << 20, UpTo: 10})
	require.Error(t, err)
	repairWithoutReplicas(t, l)

	l.SetHighWatermarkPosition(kept)
	require.Len(t, readAll(t, l, 10, 12), 2)
}

func TestARepairDoesNotExposeRecordsAboveAHighWatermarkInItsRange(t *testing.T) {
	disk, good, size := openFilledLog(t)
	own := afterKill(disk)
	l := openManager(t, own, smallConfig(), good.clock, "/data").log()
	l.SetHighWatermark(120)
	end := l.segmentList()[1].Base
	for _, offset := range []int64{end - 4, end - 2} {
		corruptByte(t, own, l.segmentPath(0, fileformat.LogSuffix), offset/2*size+200)
	}
	_, err := l.Read(end-4, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
	require.Error(t, err)
	repairWithoutReplicas(t, l)
	l.SetHighWatermark(end - 2)
	require.Equal(t, end, l.HighWatermarkPosition().SegmentBase)

	refillFrom(t, l, good.log())
	require.Len(t, readAll(t, l, end-4, end-2), 2)
}

// slowReadFS calls during once, in the next read of a file.
type slowReadFS struct {
	vfs.FS
	during func()
}

type slowReadFile struct {
	vfs.File
	disk *slowReadFS
}

func (d *slowReadFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return slowReadFile{f, d}, nil
}

func (f slowReadFile) ReadAt(p []byte, at int64) (int, error) {
	if during := f.disk.during; during != nil {
		f.disk.during = nil
		during()
	}
	return f.File.ReadAt(p, at)
}

func TestASlowReadSkipsNoOffsetsThatWereRepairedMeanwhile(t *testing.T) {
	disk, good, size := openFilledLog(t)
	own := afterKill(disk)
	slow := &slowReadFS{FS: own}
	l := openManager(t, slow, smallConfig(), good.clock, "/data").log()
	l.SetHighWatermark(120)
	corruptByte(t, own, l.segmentPath(0, fileformat.LogSuffix), 3*size+200)
	_, err := l.Read(6, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
	require.Error(t, err)
	repairWithoutReplicas(t, l)
	readAll(t, l, 0, 2) // the next read finds its position without the old segment's index

	slow.during = func() { refillFrom(t, l, good.log()) }
	r, err := l.Read(2, ReadOptions{MaxBytes: int(5 * size), UpTo: 120})
	require.NoError(t, err)
	defer r.Range.Release()
	require.Empty(t, l.Damage())
	data, err := r.Range.ReadAll()
	require.NoError(t, err)
	var offsets []int64
	for len(data) > 0 {
		var b record.Batch
		b, data, err = record.Next(data)
		require.NoError(t, err)
		offsets = append(offsets, b.BaseOffset())
	}
	require.Equal(t, []int64{2, 4, 6, 8, 10}, offsets)
}

func TestASlowReadDoesNotPassDamageThatWasDeletedMeanwhile(t *testing.T) {
	disk, good, size := openFilledLog(t)
	own := afterKill(disk)
	slow := &slowReadFS{FS: own}
	l := openManager(t, slow, smallConfig(), good.clock, "/data").log()
	l.SetHighWatermark(120)
	corruptByte(t, own, l.segmentPath(0, fileformat.LogSuffix), 3*size+200)
	_, err := l.Read(6, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
	require.Error(t, err)
	repairWithoutReplicas(t, l)
	readAll(t, l, 0, 2)

	slow.during = func() {
		_, err := l.AdvanceStartOffset(8, "test")
		require.NoError(t, err)
		require.Empty(t, l.Damage())
	}
	_, err = l.Read(2, ReadOptions{MaxBytes: int(5 * size), UpTo: 120})
	require.ErrorIs(t, err, kerr.OffsetOutOfRange, "the segment has offsets 2 to 5, and goes on at 8")
}

func TestASlowLookupByTimeSkipsNoOffsetsThatWereRepairedMeanwhile(t *testing.T) {
	disk, now := vfstest.NewCrashFS(), newClock()
	good, size := openManager(t, disk, smallConfig(), now, "/data").log(), int64(0)
	began := now.now().UnixMilli()
	for i := range int64(60) {
		size = int64(produce(t, good, batchSpec{count: 2, size: 600, ts: began + 10*i}).Bytes)
	}
	good.SetHighWatermark(120)
	require.NoError(t, good.Flush())
	own := afterKill(disk)
	slow := &slowReadFS{FS: own}
	l := openManager(t, slow, smallConfig(), now, "/data").log()
	l.SetHighWatermark(120)
	corruptByte(t, own, l.segmentPath(0, fileformat.LogSuffix), 3*size+200)
	_, err := l.Read(6, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
	require.Error(t, err)
	repairWithoutReplicas(t, l)
	_, _, _, _, err = l.OffsetForTimestamp(began + 30)
	require.Error(t, err)

	slow.during = func() { refillFrom(t, l, good) }
	offset, _, _, _, err := l.OffsetForTimestamp(began + 30)
	require.NoError(t, err)
	require.Empty(t, l.Damage())
	require.EqualValues(t, 6, offset)
}
