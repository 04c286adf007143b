package commitlog

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/quarantine"
	"barnabas/internal/storage/record"
)

// quarantineTest is a log without background work, on a disk with read errors and little space.
type quarantineTest struct {
	*vfstest.CrashFS
	*testManager
	config Config
	limit  int64
	usable int64
	// Reads of the bytes in bad fail for the file at badPath. The fault follows a renamed file.
	badPath string
	bad     damagelist.Span
}

type unreadableFile struct {
	vfs.File
	q *quarantineTest
}

type quarantineDisk struct {
	*vfstest.CrashFS
	q *quarantineTest
}

func (d quarantineDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.CrashFS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unreadableFile{f, d.q}, nil
}

func (d quarantineDisk) Rename(from, to string) error {
	if from == d.q.badPath {
		d.q.badPath = to
	}
	return d.CrashFS.Rename(from, to)
}

func (d quarantineDisk) Space(string) (total, usable int64, err error) {
	return 1 << 30, d.q.usable, nil
}

func (f unreadableFile) ReadAt(p []byte, off int64) (int, error) {
	if f.Name() == f.q.badPath && off < f.q.bad.To && f.q.bad.From < off+int64(len(p)) {
		return 0, &fs.PathError{Op: "read", Path: f.Name(), Err: syscall.EIO}
	}
	return f.File.ReadAt(p, off)
}

var wholeFile = damagelist.Span{To: never}

func newQuarantineTest(t *testing.T, c Config) *quarantineTest {
	q := &quarantineTest{testManager: &testManager{t: t, clock: newClock()}, config: c, limit: -1, usable: 1 << 30}
	q.open(vfstest.NewCrashFS())
	return q
}

func (q *quarantineTest) open(disk *vfstest.CrashFS) {
	q.CrashFS = disk
	cfg := ManagerConfig{Dirs: []string{"/data"}, FS: quarantineDisk{disk, q}, Default: q.config, QuarantineBytes: func() int64 { return q.limit }}
	cfg.Cleaner = CleanerConfig{DedupeBytes: 1 << 20, LoadFactor: 0.9, BufferBytes: 1 << 16}
	d, err := OpenDriven(withoutPeriodicJobs(cfg, q.clock), q.clock.now())
	require.NoError(q.t, err)
	q.Manager = d.Manager
}

// fill appends 60 batches of two records, and commits them.
func (q *quarantineTest) fill() *quarantineTest {
	for range 60 {
		produce(q.t, q.log(), batchSpec{count: 2, size: 600, ts: q.clock.now().UnixMilli()})
	}
	q.log().SetHighWatermark(120)
	require.NoError(q.t, q.log().Flush())
	q.checkpointRecoveryPoints()
	q.CheckpointHighWatermarks()
	q.clock.advance(time.Second)
	return q
}

func (q *quarantineTest) path(segment int) string {
	return q.log().segmentPath(q.log().segmentList()[segment].Base, fileformat.LogSuffix)
}

func (q *quarantineTest) content(path string) []byte {
	data, err := logdir.ReadFile(q.CrashFS, path, 1<<30)
	require.NoError(q.t, err)
	return data
}

func (q *quarantineTest) records() []record.Record {
	return readAll(q.t, q.log(), q.log().StartOffset(), q.log().EndOffset())
}

func (q *quarantineTest) scrub() {
	for next, done := int64(0), false; !done; {
		var err error
		next, done, err = q.log().Scrub(next, nil, nil)
		require.NoError(q.t, err)
	}
}

// run does the background work of so many seconds.
func (q *quarantineTest) run(seconds int) {
	for range seconds {
		require.NoError(q.t, q.log().Contain())
		q.sweepQuarantines(q.clock.now())
		q.clock.advance(time.Second)
	}
}

// flip damages a segment, and returns the file's path in the quarantine with its good content.
func (q *quarantineTest) flip(segment int, at int64) (kept string, good []byte) {
	good = q.content(q.path(segment))
	corruptByte(q.t, q.CrashFS, q.path(segment), at)
	q.scrub()
	damage := q.log().Damage()
	return q.log().quarantine.PathOf(damage[len(damage)-1].KeptFile), good
}

func (q *quarantineTest) repairWith(kept string, good []byte) {
	require.NoError(q.t, logdir.ReplaceFile(q.CrashFS, filepath.Dir(kept), filepath.Base(kept), good))
	q.run(5)
}

func (q *quarantineTest) usage() QuarantineUsage {
	q.sweepQuarantines(q.clock.now())
	return q.Dirs()[0].Quarantine
}

func TestAShortOutageChangesNoSegment(t *testing.T) {
	q := newQuarantineTest(t, smallConfig()).fill()
	want, segments := q.records(), q.log().segmentList()
	for _, segment := range []int{0, len(segments) - 1} {
		q.badPath, q.bad = q.path(segment), wholeFile
		_, err := q.log().Read(segments[segment].Base, ReadOptions{MaxBytes: 1 << 20, UpTo: 120})
		require.ErrorIs(t, err, kerr.KafkaStorageError)
		for range 5 {
			q.scrub() // many tries do not make up for time
		}
		q.run(5)
		require.True(t, q.log().NeedsRepair())
		q.badPath = ""
		q.run(4)
		require.False(t, q.log().NeedsRepair())
	}
	require.Equal(t, segments, q.log().segmentList())
	require.Equal(t, want, q.records())
	require.Zero(t, q.DamageCounts())
}

func TestOnlyBlocksThatWereReadCountAsBad(t *testing.T) {
	c := smallConfig()
	c.SegmentBytes = 1 << 20
	q := newQuarantineTest(t, c).fill()
	size := q.log().Size() / 60
	q.badPath, q.bad = q.path(0), damagelist.Span{From: inspect.DiskBlock, To: 13 * inspect.DiskBlock}
	q.scrub()
	q.run(8)
	damage := q.log().Damage()
	require.Len(t, damage, 1)
	require.True(t, damage[0].Unreadable())
	require.Equal(t, []int64{inspect.DiskBlock / size * 2, (13*inspect.DiskBlock/size + 1) * 2}, []int64{damage[0].From, damage[0].To})
}

func TestRecordsComeBackWhenReadErrorsEnd(t *testing.T) {
	for _, name := range []string{"running", "killed", "listed by 1.0.0", "compacted", "compacted, killed", "disk full, killed"} {
		t.Run(name, func(t *testing.T) {
			var q *quarantineTest
			if strings.Contains(name, "compacted") {
				q = newQuarantineTest(t, compactedConfig())
				for round := range 6 {
					appendDistinct(t, q.log(), string(rune('a'+round)), 2)
					appendDistinct(t, q.log(), "replaced", 8)
				}
				require.True(t, q.cleanOnce())
				require.NoError(t, q.Close())
				q.open(q.CrashFS)
			} else {
				q = newQuarantineTest(t, smallConfig()).fill()
			}
			want, good := q.records(), q.content(q.path(0))
			q.badPath, q.bad, q.limit = q.path(0), wholeFile, 0
			q.scrub()
			if strings.Contains(name, "full") {
				q.run(3)
				q.clock.advance(time.Minute)
				q.usable = 0
				require.ErrorIs(t, q.log().Contain(), syscall.ENOSPC)
			} else {
				q.run(100)
				require.Zero(t, q.trimQuarantine(q.log().parent, 1))
				require.EqualValues(t, len(good), q.usage().Bytes, "a file with an open range stays")
				q.bad.From = int64(len(good)) - 1
				q.run(70)
				require.Equal(t, len(good) > inspect.DiskBlock, q.log().Damage()[0].From > 0, "what is readable is back")
			}
			require.Len(t, q.log().Damage(), 1)
			q.badPath = ""
			if strings.Contains(name, "1.0.0") {
				q.log().damage.Change(func(d *damagelist.List) { d.Ranges[0].KeptFile = "" })
				require.EqualValues(t, len(good), q.usage().Bytes)
			}
			if strings.Contains(name, "killed") {
				q.open(afterKill(q.CrashFS))
			}
			q.run(70)
			require.False(t, q.log().NeedsRepair())
			require.Equal(t, good, q.content(q.path(0)))
			require.Equal(t, want, q.records())
			require.Zero(t, q.usage())
		})
	}
}

func TestCommittedRecordsThatAStartCannotReadComeBack(t *testing.T) {
	for _, clean := range []bool{true, false} {
		q := newQuarantineTest(t, smallConfig()).fill()
		want, last := q.records(), q.path(q.log().Segments()-1)
		if clean {
			require.NoError(t, q.Close())
		}
		q.badPath, q.bad = last, wholeFile
		q.open(afterKill(q.CrashFS))
		require.EqualValues(t, 120, q.log().EndOffset())
		require.Len(t, q.log().Damage(), 1)
		q.badPath = ""
		q.run(8)
		require.False(t, q.log().NeedsRepair())
		require.Equal(t, want, q.records())
	}
}

func TestAStartReportsTheUnreadableEndThatItDrops(t *testing.T) {
	q := newQuarantineTest(t, smallConfig())
	produce(t, q.log(), batchSpec{count: 2, size: 600, ts: q.clock.now().UnixMilli()})
	size := q.log().Size()
	q.badPath, q.bad = q.path(0), wholeFile
	q.open(afterKill(q.CrashFS))
	require.Equal(t, Recovery{Ran: true, Truncated: size}, q.log().Recovery())
}

func TestRestoredBatchesBringTheirLeaderEpochsBack(t *testing.T) {
	q := newQuarantineTest(t, smallConfig())
	for _, epoch := range []int32{0, 0, 3, 5, 5} {
		_, err := q.log().AppendAsLeader(batchSpec{ts: q.clock.now().UnixMilli()}.build(t), epoch, AppendOptions{})
		require.NoError(t, err)
	}
	q.log().SetHighWatermark(5)
	want := q.log().epochList()
	q.badPath = q.path(0)
	require.NoError(t, q.Close())
	require.NoError(t, logdir.ReplaceFile(q.CrashFS, "/data/topic-0", fileformat.EpochFile, []byte("unreadable too")))
	q.bad = wholeFile
	q.open(q.CrashFS)
	q.run(3)
	require.NoError(t, q.Close())
	q.badPath = ""
	q.open(q.CrashFS)
	q.run(8)
	require.Len(t, q.records(), 5)
	require.Equal(t, want, q.log().epochList())
}

func TestARestoreSurvivesACrashAtAnyPoint(t *testing.T) {
	q := newQuarantineTest(t, smallConfig()).fill()
	want := q.records()
	q.badPath, q.bad = q.path(1), damagelist.Span{From: 5000, To: 5001}
	q.scrub()
	disk, from := q.CrashFS, q.Ops()
	q.run(8)
	q.badPath = ""
	q.run(20)
	for op := from; op <= disk.Ops(); op++ {
		q.open(disk.Image(op, vfstest.Everything, 0))
		q.run(8)
		require.Empty(t, q.log().Damage(), "after operation %d", op)
		require.Equal(t, want, q.records())
	}
}

func TestAnOperatorsCopyRepairsOnlyWhatItProves(t *testing.T) {
	q := newQuarantineTest(t, smallConfig()).fill()
	want, size := q.records(), int(q.log().Size()/60)
	kept, good := q.flip(0, int64(3*size+200))
	otherEpoch := append([]byte(nil), good...)
	for at := 0; at < len(good); at += size {
		otherEpoch[at+15] = 7
	}
	withGap := append(append([]byte(nil), good[:3*size]...), good[4*size:]...)
	for _, bad := range [][]byte{nil, good[:3*size], withGap, otherEpoch, q.content(q.path(1))} {
		q.repairWith(kept, bad)
		require.Len(t, q.log().Damage(), 1)
	}
	q.repairWith(kept, append(good, q.content(q.path(1))...)) // another replica's segment is longer
	require.Empty(t, q.log().Damage())
	require.Equal(t, want, q.records())
}

func TestAnOlderCopyOfASegmentRepairsNothing(t *testing.T) {
	q := newQuarantineTest(t, smallConfig()).fill()
	q.repairWith(q.flip(0, 200))
	require.NoError(t, q.log().TruncateTo(0))
	q.fill().flip(0, 200)
	q.run(10)
	require.Len(t, q.log().Damage(), 1)
}

func TestTheQuarantineIsBoundedAndFollowsTheLogStartOffset(t *testing.T) {
	c := smallConfig()
	c.RetentionMs = -1
	q := newQuarantineTest(t, c).fill()
	segment := int64(len(q.content(q.path(0))))
	for i := range int64(10) {
		q.repairWith(q.flip(0, 200+1000*i))
	}
	require.Equal(t, QuarantineUsage{Bytes: segment, Largest: "/data/topic-0/quarantine"}, q.usage())
	q.repairWith(q.flip(1, 200))
	q.repairWith(q.flip(2, 200))
	before := q.log().Size()
	_, err := q.log().TruncateAndKeep(110)
	require.NoError(t, err)
	truncated := before - q.log().Size()

	q.open(afterKill(q.CrashFS))
	require.Equal(t, 3*segment+truncated, q.usage().Bytes)
	require.Equal(t, truncated, q.usage().LastCopyBytes)
	_, err = q.log().AdvanceStartOffset(2, "test")
	require.NoError(t, err)
	require.Equal(t, 2*segment+truncated, q.usage().Bytes)
	q.limit = 2 * segment
	require.Equal(t, segment+truncated, q.usage().Bytes)
	q.usable = 1 << 20
	require.Equal(t, truncated, q.usage().Bytes)

	reportLossUntil(q.log(), time.Time{})
	q.clock.advance(eviction.Grace)
	q.fill().log().SetHighWatermark(230)
	for _, c := range [][2]int64{{119, truncated}, {120, 0}} {
		_, err = q.log().AdvanceStartOffset(c[0], "test")
		require.NoError(t, err)
		require.Equal(t, c[1], q.usage().Bytes)
	}
	_, err = q.Stat("/data/topic-0/quarantine")
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestManyQuarantinesAreCountedAfterTheStartAndInTurn(t *testing.T) {
	const logs = quarantine.QuarantineListsPerSweep + 10
	q := newQuarantineTest(t, smallConfig())
	for i := range logs {
		dir := fmt.Sprintf("/data/old-%d/quarantine/20231114T221320Z-truncated", i)
		require.NoError(t, q.MkdirAll(dir, 0o755))
		require.NoError(t, logdir.ReplaceFile(q.CrashFS, dir, fileformat.FileName(0, fileformat.LogSuffix), []byte{1}))
	}
	q.open(afterKill(q.CrashFS))
	require.Zero(t, q.Dirs()[0].Quarantine)
	require.EqualValues(t, quarantine.QuarantineListsPerSweep, q.usage().Bytes)
	q.clock.advance(quarantine.QuarantineListInterval)
	require.EqualValues(t, logs, q.usage().Bytes)
}

func TestAFullDiskDelaysATruncationButDoesNotBlockIt(t *testing.T) {
	q := newQuarantineTest(t, smallConfig()).fill()
	l := q.log()
	last := l.active().Size.Load()
	offset := l.active().Base - 2
	q.usable = 100
	for range 3 {
		_, err := l.TruncateAndKeep(offset)
		require.ErrorIs(t, err, syscall.ENOSPC)
		require.EqualValues(t, 120, l.EndOffset())
		require.Empty(t, quarantined(t, l))
		q.clock.advance(truncationPatience / 3)
	}
	_, err := l.TruncateAndKeep(offset)
	require.NoError(t, err)
	require.Equal(t, offset, l.EndOffset())
	require.Equal(t, []int64{last}, quarantined(t, l), "a whole segment needs no space")
	require.Zero(t, q.trimQuarantine(l.parent, 1), "a finding may be open")
	reportLossUntil(l, time.Time{})
	require.Equal(t, last, q.trimQuarantine(l.parent, 1))
}

func TestATruncationKeepsNoZerosForUnreadableRecords(t *testing.T) {
	c := smallConfig()
	c.SegmentBytes = 1 << 20
	q := newQuarantineTest(t, c).fill()
	q.badPath, q.bad = q.path(0), damagelist.Span{From: q.log().Size() - 1, To: never}
	_, err := q.log().TruncateAndKeep(2)
	require.True(t, IsDamage(err), "%v", err)
	require.EqualValues(t, 120, q.log().EndOffset())
}

func TestAScrubEndsAlthoughTheLogKeepsChanging(t *testing.T) {
	q := newQuarantineTest(t, compactedConfig())
	l := q.log()
	appendDistinct(t, l, "a", 5)
	appendRepeatedKeys(t, l, 1, 60)
	reads := 0
	next, done, err := l.Scrub(0, nil, func(int) error {
		reads++
		require.Less(t, reads, 10, "the scrub starts over and over")
		appendRepeatedKeys(t, l, 1, 60)
		require.True(t, q.cleanOnce())
		return nil
	})
	require.NoError(t, err)
	require.True(t, next > 0 && !done)

	_, _, err = l.Scrub(0, nil, func(int) error {
		appendDistinct(t, l, "b", 1)
		return l.TruncateTo(l.EndOffset() - 1)
	})
	require.ErrorContains(t, err, "truncated")
}

func TestUnflushedSegmentsSurviveAPowerCutInTheQuarantine(t *testing.T) {
	disk := vfstest.NewCrashFS()
	d, _ := openWithoutGoroutines(t, disk, smallConfig(), newClock())
	l, err := d.GetOrCreate(tp0, topicref.TopicID{}, false)
	require.NoError(t, err)
	replicateAt(t, l, 0, 1)
	require.NoError(t, roll(l))
	replicateAt(t, l, 2, 3)
	_, err = l.TruncateAndKeep(1)
	require.NoError(t, err)
	want := quarantined(t, l)
	require.Len(t, want, 2)

	_, l = openWithoutGoroutines(t, disk.Image(disk.Ops(), vfstest.NamesOnly, 0), smallConfig(), newClock())
	require.Equal(t, want, quarantined(t, l))
}
