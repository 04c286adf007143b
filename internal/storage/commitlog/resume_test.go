package commitlog

import (
	"bytes"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// makeResumePoint does for one log what a round does.
func makeResumePoint(t *testing.T, m *Manager, l *Log) {
	t.Helper()
	if l.bytesAfterResumePoint() > 0 && l.advanceResumePoint() {
		m.checkpointRecoveryPoints()
		l.removeOldResumePoints()
	}
	require.NoError(t, l.Err())
}

// resumeRig is a log with the default configs, whose segment has about 2 MB.
type resumeRig struct {
	*idleRig
	log  *Log
	next map[int64]int32
}

const (
	idempotentProducer = 1
	abortingProducer   = 2
	openProducer       = 3
)

func newResumeRig(t *testing.T) *resumeRig {
	r := &resumeRig{idleRig: newIdleRig(t, DefaultConfig()), next: map[int64]int32{}}
	var err error
	r.log, err = r.GetOrCreate(tp0, topicref.TopicID{1}, false)
	require.NoError(t, err)
	r.send(openProducer, 10)
	produce(t, r.log, batchSpec{ts: r.env.nowMs() + time.Hour.Milliseconds()}) // the largest timestamp
	r.write(200)
	return r
}

func (r *resumeRig) send(pid int64, size int) AppendInfo {
	spec := batchSpec{size: size, ts: r.env.nowMs(), pid: pid, seq: r.next[pid], txn: pid != idempotentProducer}
	r.next[pid]++
	return produce(r.t, r.log, spec)
}

// write appends an aborted transaction, and batches of 10 KB.
func (r *resumeRig) write(batches int) {
	r.send(abortingProducer, 10)
	marker := record.NewEndTxnBatch(record.EndTxnMarker{Type: record.Abort}, abortingProducer, 0, r.env.nowMs())
	_, err := r.log.AppendAsLeader(marker, 0, AppendOptions{Origin: Coordinator})
	require.NoError(r.t, err)
	for range batches {
		r.send(idempotentProducer, 10_000)
	}
}

// wait runs the periodic jobs until a log that needs a resume point has it.
func (r *resumeRig) wait() {
	r.advanceAndRunJobs(0)
	r.advanceAndRunJobs(30 * time.Second)
}

func (r *resumeRig) killed() *vfstest.CrashFS {
	return r.disk.Image(r.disk.Ops(), vfstest.Everything, 1)
}

// start opens a disk, and returns how many bytes of all files that has read.
func (r *resumeRig) start(disk vfs.FS) (*Driven, *Log, int64) {
	meter := &countingFS{FS: disk}
	m, l := openWithoutGoroutines(r.t, meter, DefaultConfig(), r.clock)
	return m, l, meter.bytes.Load()
}

// requireSame compares all that a recovery derives with the log that was written.
func (r *resumeRig) requireSame(l *Log) {
	t := r.t
	t.Helper()
	require.Equal(t, r.log.EndPosition(), l.EndPosition())
	require.Equal(t, r.log.ProducerStates(), l.ProducerStates())
	require.Equal(t, r.log.epochList(), l.epochList())
	want, err := abortedNow(r.log, 0, math.MaxInt64)
	require.NoError(t, err)
	got, err := abortedNow(l, 0, math.MaxInt64)
	require.NoError(t, err)
	require.Equal(t, want, got)
	wantTime, err := r.log.segmentList()[0].LargestTimestamp()
	require.NoError(t, err)
	gotTime, err := l.segmentList()[0].LargestTimestamp()
	require.NoError(t, err)
	require.Equal(t, wantTime, gotTime)
}

// fewBytes is more than a start reads below a resume point, and a twentieth of the rig's log.
const fewBytes = 110 << 10

func TestRecoveryReadsOnlyWhatFollowsTheResumePoint(t *testing.T) {
	for _, batches := range []int{0, 1800} {
		r := newResumeRig(t)
		r.write(batches)
		r.wait()
		point := r.log.EndPosition()
		r.write(3)
		m, l, read := r.start(r.killed())
		require.Equal(t, r.log.Size()-point.SegmentPos, l.recoveredBytes)
		require.Less(t, read, l.recoveredBytes+fewBytes)
		r.requireSame(l)

		// The last five batches of a producer lie on both sides of the point.
		retry := batchSpec{size: 10_000, ts: r.env.nowMs(), pid: idempotentProducer, seq: r.next[idempotentProducer] - 5}
		require.True(t, produce(t, l, retry).Duplicate)
		require.NoError(t, m.Close())
		problems, err := Verify(m.cfg.FS, l.Dir())
		require.NoError(t, err)
		require.Empty(t, problems)
		require.Zero(t, m.env.damage.Rebuilt.Load())
	}
}

func TestACleanShutdownLeavesAResumePointThatOutlastsCrashes(t *testing.T) {
	r := newResumeRig(t)
	require.NoError(t, r.Close())
	disk := r.killed()
	for _, a := range vfstest.Adversaries {
		m, l, read := r.start(disk)
		require.Less(t, read, int64(fewBytes), "%s", a)
		require.Equal(t, r.log.ProducerStates(), l.ProducerStates())
		require.Zero(t, l.bytesAfterResumePoint(), "an idle log needs no new point")
		m.checkpointRecoveryPoints()
		disk = disk.Image(disk.Ops(), a, 1)
	}
}

func TestRecoveryResumesInASegmentThatWasJustRolled(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	r.write(1)
	require.NoError(t, r.log.Roll())
	r.write(1)
	_, l, _ := r.start(r.killed())
	require.Less(t, l.recoveredBytes, int64(25_000))
	r.requireSame(l)
}

// Recovery skips a segment at whose end the recovery point is, and takes its indexes as they are.
func TestARollAtTheResumePointFindsTheIndexesComplete(t *testing.T) {
	r := newResumeRig(t)
	produce(t, r.log, batchSpec{})
	produce(t, r.log, batchSpec{ts: r.env.nowMs() + 2*time.Hour.Milliseconds()}) // gets no index entry
	r.wait()
	require.NoError(t, r.log.Roll())
	m, l, _ := r.start(r.disk.Image(r.disk.Ops(), vfstest.NamesOnly, 1))
	require.Equal(t, 2, l.Segments())
	r.requireSame(l)
	require.Zero(t, m.env.damage.Rebuilt.Load())
}

func TestATruncationBelowTheResumePointRemovesIt(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	point := r.log.EndOffset()
	require.NoError(t, r.log.TruncateTo(point-10))
	r.next[idempotentProducer] -= 10
	r.write(20) // other batches get the old point's offset
	require.NoError(t, r.log.Flush())
	r.checkpointRecoveryPoints()
	_, l, _ := r.start(r.killed())
	require.Equal(t, l.Size(), l.recoveredBytes)
	r.requireSame(l)

	r.wait()
	_, l, _ = r.start(r.killed())
	require.Zero(t, l.recoveredBytes)
	r.requireSame(l)
}

func TestRecoveryReadsTheWholeSegmentIfItsResumePointIsInDoubt(t *testing.T) {
	r := newResumeRig(t)
	for range 10 { // the time index ends near the point
		r.clock.advance(time.Hour)
		r.send(idempotentProducer, 10_000)
	}
	r.wait()
	point := r.log.EndOffset()
	r.write(1)
	path := func(suffix string) string { return r.log.segmentPath(0, suffix) }
	shorten := func(disk vfs.FS, name string, by int64) {
		f, err := disk.OpenFile(name, os.O_RDWR, 0)
		require.NoError(t, err)
		require.NoError(t, f.Truncate(f.Size()-by))
		require.NoError(t, f.Close())
	}
	remove := func(name string) func(vfs.FS) {
		return func(disk vfs.FS) { require.NoError(t, disk.Remove(name)) }
	}
	sizeOf := func(name string) int64 {
		info, err := r.disk.Stat(name)
		require.NoError(t, err)
		return info.Size()
	}
	for name, change := range map[string]func(vfs.FS){
		"Kafka has loaded the log":     remove(r.log.files.PathOf(".ledger.deleted")),
		"release 1.1.0 has loaded it":  remove(r.log.files.PathOf(".ledger.tmp")),
		"the checkpoint is gone":       remove("/data/" + fileformat.RecoveryPointFile),
		"the offset index is gone":     remove(path(fileformat.IndexSuffix)),
		"the time index is gone":       remove(path(fileformat.TimeIndexSuffix)),
		"the snapshot is damaged":      func(d vfs.FS) { corruptByte(t, d, r.log.segmentPath(point, fileformat.SnapshotSuffix), 12) },
		"the time index has lost some": func(d vfs.FS) { shorten(d, path(fileformat.TimeIndexSuffix), 36) },
		"its last timestamp is wrong": func(d vfs.FS) {
			corruptByte(t, d, path(fileformat.TimeIndexSuffix), sizeOf(path(fileformat.TimeIndexSuffix))-6)
		},
		"the last position is wrong": func(d vfs.FS) {
			corruptByte(t, d, path(fileformat.IndexSuffix), sizeOf(path(fileformat.IndexSuffix))-1)
		},
		"the transaction index is short": func(d vfs.FS) { shorten(d, path(fileformat.TxnIndexSuffix), 5) },
	} {
		t.Run(name, func(t *testing.T) {
			disk := r.killed()
			change(disk)
			_, l, _ := r.start(disk)
			require.Equal(t, l.Size(), l.recoveredBytes)
			r.requireSame(l)
		})
	}
	t.Run("the log has lost its end", func(t *testing.T) {
		disk := r.killed()
		shorten(disk, path(fileformat.LogSuffix), 50_000)
		_, l, _ := r.start(disk)
		require.Less(t, l.EndOffset(), point)
		require.True(t, l.LacksCommitted())
		require.Less(t, l.LastProducerOffset(), l.EndOffset())
	})
}

// A snapshot that Kafka left becomes a resume point once the log has a ledger again.
func TestIndexesThatRecoveryRebuildsBelowASnapshotAreSynced(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	disk := r.killed()
	require.NoError(t, disk.Remove(r.log.files.PathOf(".ledger.deleted")))
	_, l, _ := r.start(disk)
	r.requireSame(l)
	require.NoError(t, l.ledger.Sync())
	for seed := range uint64(8) {
		image := disk.Image(disk.Ops(), vfstest.Pages, seed)
		problems, err := Verify(image, l.Dir())
		require.NoError(t, err)
		require.Empty(t, problems)
		_, again, _ := r.start(image)
		require.Zero(t, again.recoveredBytes)
		r.requireSame(again)
	}
}

func TestDamageBelowTheResumePointIsFoundByReadsAndTheScrubber(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	r.write(1)
	disk := r.killed()
	corruptByte(t, disk, r.log.segmentPath(0, fileformat.LogSuffix), 505_000)
	_, l, _ := r.start(disk)
	require.Equal(t, r.log.EndOffset(), l.EndOffset(), "nothing is truncated")
	_, _, err := l.Scrub(0, nil, nil)
	require.NoError(t, err)
	ranges := l.damage.List().Ranges
	require.Len(t, ranges, 1)
	require.Equal(t, ranges[0].From+1, ranges[0].To)

	disk = r.killed()
	corruptByte(t, disk, r.log.segmentPath(0, fileformat.LogSuffix), 505_000)
	_, l, _ = r.start(disk)
	_, err = l.Read(ranges[0].From, ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: l.EndOffset()})
	require.ErrorContains(t, err, "CRC")
	require.True(t, l.NeedsRepair())
}

// A gap before the last batch counts as a damaged base offset only in a segment without other gaps.
func TestAGapBelowTheResumePointExplainsOneBeforeTheLastBatch(t *testing.T) {
	r := newResumeRig(t)
	fetchAfterGap := func() {
		b := record.Batch(batchSpec{ts: r.env.nowMs()}.build(t))
		b.SetBaseOffset(r.log.EndOffset() + 5)
		b.SetPartitionLeaderEpoch(0)
		_, err := r.log.AppendAsFollower(b)
		require.NoError(t, err)
	}
	fetchAfterGap()
	r.write(1)
	r.wait()
	fetchAfterGap()
	_, l, _ := r.start(r.killed())
	r.requireSame(l)
}

func countSyncs(disk *vfstest.CrashFS, from int) (n int) {
	for _, o := range disk.History(from) {
		if o.Kind == vfstest.OpSync || o.Kind == vfstest.OpSyncDir {
			n++
		}
	}
	return n
}

func TestARoundSyncsFewLogsAndTheLargestFirst(t *testing.T) {
	r := newIdleRig(t, DefaultConfig())
	var logs []*Log
	for p := range 2*resumeRoundLogs + 1 {
		l, err := r.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: int32(p)}, topicref.TopicID{1}, false)
		require.NoError(t, err)
		produce(t, l, batchSpec{size: defaultResumeBytes - 1000 + 1000*p, ts: r.env.nowMs()})
		logs = append(logs, l)
	}
	r.advanceAndRunJobs(0)
	round := func(after time.Duration) (syncs int) {
		r.clock.advance(after)
		before := r.disk.Ops()
		r.resumeRound(r.dirs[0])
		return countSyncs(r.disk, before)
	}
	require.Zero(t, round(29*time.Second))
	require.Equal(t, 5*resumeRoundLogs+2, round(time.Second), "five for each log, and two for the checkpoint")
	for p, l := range logs {
		require.Equal(t, p > resumeRoundLogs, l.RecoveryPoint() > 0, "partition %d", p)
	}
	require.Positive(t, round(time.Second))
	require.Zero(t, round(time.Hour))
	require.Zero(t, logs[0].RecoveryPoint(), "it is too small to be worth a sync")
}

func TestALogThatRollsOftenGetsNoResumePoint(t *testing.T) {
	r := newResumeRig(t)
	for range 4 {
		r.advanceAndRunJobs(0)
		r.advanceAndRunJobs(20 * time.Second)
		require.Nil(t, r.log.resumePoint.Load())
		require.NoError(t, r.log.Roll())
		r.write(50)
	}
}

func snapshotsOf(t *testing.T, l *Log) (names []string) {
	all, err := l.fileNames()
	require.NoError(t, err)
	for _, name := range all {
		if strings.Contains(name, fileformat.SnapshotSuffix) {
			names = append(names, name)
		}
	}
	return names
}

// At each step of making a new point, a crash finds the old one or the new one.
func TestAResumePointIsReplacedWithoutAMomentWithNone(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	r.write(30)
	before, unsafe := r.disk.Ops(), r.log.bytesAfterResumePoint()
	r.wait()
	require.Len(t, snapshotsOf(t, r.log), 1)
	for cut := before; cut <= r.disk.Ops(); cut++ {
		for _, a := range []vfstest.Adversary{vfstest.Everything, vfstest.Synced} {
			m, l, _ := r.start(r.disk.Image(cut, a, 1))
			require.LessOrEqual(t, l.recoveredBytes, unsafe, "%s after operation %d", a, cut)
			require.Zero(t, m.env.damage.Rebuilt.Load())
		}
	}
}

func TestAFullDiskPostponesAResumePointAndAFailedSyncTakesTheDirectoryOffline(t *testing.T) {
	r := newResumeRig(t)
	r.advanceAndRunJobs(0)
	r.disk.Inject(func(o vfstest.Op) error {
		if o.Kind == vfstest.OpWrite && strings.Contains(o.Name, fileformat.SnapshotSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	r.wait()
	require.NoError(t, r.log.Err())
	require.Empty(t, snapshotsOf(t, r.log))

	r.disk.Inject(func(o vfstest.Op) error {
		if o.Kind == vfstest.OpSync && strings.HasSuffix(o.Name, fileformat.TimeIndexSuffix) {
			return syscall.EIO
		}
		return nil
	})
	r.wait()
	require.Error(t, r.log.Err())
	_, l, _ := r.start(r.killed())
	require.Equal(t, l.Size(), l.recoveredBytes)
}

// watchedFS calls opened for each segment file that is opened.
type watchedFS struct {
	vfs.FS
	opened func(name string)
}

func (w watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.HasSuffix(name, fileformat.LogSuffix) {
		w.opened(name)
	}
	return w.FS.OpenFile(name, flag, perm)
}

func TestAKilledRecoveryKeepsItsProgress(t *testing.T) {
	const logs = 4
	r := newIdleRig(t, DefaultConfig())
	for p := range int32(logs) {
		l, err := r.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: p}, topicref.TopicID{1}, false)
		require.NoError(t, err)
		produce(t, l, batchSpec{ts: r.env.nowMs(), pid: 1})
		require.NoError(t, l.Flush())
		produce(t, l, batchSpec{size: 5000, ts: r.env.nowMs(), pid: 1, seq: 1})
		produce(t, l, batchSpec{ts: r.env.nowMs(), pid: 1, seq: 2})
	}
	require.NoError(t, r.Get(topicref.TopicPartition{Topic: "topic", Partition: logs - 1}).Flush())
	r.checkpointRecoveryPoints()

	disk := r.disk.Image(r.disk.Ops(), vfstest.Everything, 1)
	var progress RecoveryProgress
	var shown []string
	var lastLogBegins int
	slow := watchedFS{disk, func(string) {
		d := progress.Dirs()[0]
		shown = append(shown, fmt.Sprintf("%s: %d logs, %d segments", d.Path, d.RemainingLogs(), d.Threads[0].RemainingSegments()))
		lastLogBegins = disk.Ops()
		r.clock.advance(progressSaveInterval)
	}}
	cfg := withoutPeriodicJobs(ManagerConfig{Dirs: []string{"/data"}, FS: slow, Default: DefaultConfig(), ResumeBytes: 100, Progress: &progress}, r.clock)
	_, err := load(cfg)
	require.NoError(t, err)
	require.Equal(t, []string{"/data: 4 logs, 1 segments", "/data: 3 logs, 1 segments", "/data: 2 logs, 1 segments", "/data: 1 logs, 1 segments"}, shown)
	require.Empty(t, progress.Dirs())

	for cut := range disk.Ops() + 1 {
		for _, a := range vfstest.Adversaries {
			m, _ := openWithoutGoroutines(t, disk.Image(cut, a, 1), DefaultConfig(), r.clock)
			require.Zero(t, m.env.damage.Rebuilt.Load()+m.env.damage.Found.Load(), "%s after operation %d", a, cut)
			for _, l := range m.All() {
				require.Equal(t, r.Get(l.tp).ProducerStates(), l.ProducerStates())
				if last := l.tp.Partition == logs-1; last {
					require.GreaterOrEqual(t, l.recoveredPoint, int64(2), "the line of a log that was not loaded yet stays")
				} else if cut >= lastLogBegins {
					require.Zero(t, l.recoveredBytes, "%s, %s after operation %d", l.tp, a, cut)
				}
			}
		}
	}
}

func TestPowerFailuresAtEveryStepOfALogWithResumePoints(t *testing.T) {
	first, last := uint64(1), uint64(4)
	if s := os.Getenv("BARNABAS_SEED"); s != "" {
		_, err := fmt.Sscanf(s+"-"+s, "%d-%d", &first, &last)
		require.NoError(t, err)
	} else if !lane.FullSize() {
		last = 2
	}
	resumed := 0
	for seed := first; seed <= last; seed++ {
		s := &crashScript{t: t, rng: rand.New(rand.NewPCG(seed, 9)), fs: vfstest.NewCrashFS(), clock: newClock(), next: map[int64]int32{}, capHighWatermark: seed%2 == 0}
		s.boot()
		s.recordState("create")
		for range 60 {
			s.step()
			if s.rng.IntN(5) == 0 {
				makeResumePoint(t, s.m, s.log)
				s.now.flushed = max(s.now.flushed, s.log.RecoveryPoint())
				s.recordState("resume point")
			}
		}
		for _, cut := range powerFailurePoints(s.fs) {
			for k, a := range vfstest.Adversaries {
				if (cut+k)%2 == 0 {
					c := &crashCase{script: s, seed: seed, cut: cut, adversary: a}
					c.run(seed<<32|uint64(cut), true, (cut+k)%6 == 0)
				}
			}
		}
		resumed += s.resumed
	}
	require.Greater(t, resumed, 20, "too few recoveries began at a resume point")
}

func TestRecoveryDropsZerosBetweenTheIndexEntriesAfterTheResumePoint(t *testing.T) {
	r := newResumeRig(t)
	r.wait()
	index := r.log.segmentPath(0, fileformat.IndexSuffix)
	synced, err := r.disk.Stat(index)
	require.NoError(t, err)
	r.write(250)
	require.NoError(t, r.log.active().WritePendingIndexEntries())
	disk := r.killed()
	f, err := disk.OpenFile(index, os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(bytes.Repeat([]byte{0}, 1024), synced.Size()+8)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	_, l, _ := r.start(disk)
	require.Less(t, l.recoveredBytes, l.Size())
	r.requireSame(l)
	problems, err := Verify(disk, l.Dir())
	require.NoError(t, err)
	require.Empty(t, problems)
}
