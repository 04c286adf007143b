package commitlog

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/record"
)

// leakProducers appends one batch for each of count new producer ids, as a follower does.
func (r *resumeRig) leakProducers(count int) {
	var data []byte
	for i := range int64(count) {
		offset := r.log.EndOffset() + i
		b := record.Batch(batchSpec{ts: r.env.nowMs(), pid: 1000 + offset}.build(r.t))
		b.SetBaseOffset(offset)
		b.SetPartitionLeaderEpoch(0)
		data = append(data, b...)
	}
	_, err := r.log.AppendAsFollower(data)
	require.NoError(r.t, err)
}

func TestAResumePointWaitsForSeveralTimesTheSizeOfItsSnapshot(t *testing.T) {
	const producers = 5000
	r := newEmptyResumeRig(t)
	r.leakProducers(producers)
	enough := resumeSnapshotFactor * producerstate.SnapshotBytes(producers)
	for r.log.Size()+100_000 < enough {
		r.wait()
		require.Empty(t, snapshotsOf(t, r.log))
		produce(t, r.log, batchSpec{size: 100_000, ts: r.env.nowMs()})
	}
	produce(t, r.log, batchSpec{size: 100_000, ts: r.env.nowMs()})
	before := r.disk.Ops()
	r.wait()
	require.Zero(t, r.log.bytesAfterResumePoint())

	// The snapshot is written in two pieces.
	for cut := before; cut <= r.disk.Ops(); cut++ {
		for _, a := range []vfstest.Adversary{vfstest.Everything, vfstest.NamesOnly} {
			m, l, _ := r.start(r.disk.Image(cut, a, 1))
			require.Equal(t, min(producers, int(l.EndOffset())), l.ProducerIDs().Count, "%s after operation %d", a, cut)
			require.Zero(t, m.env.damage.Rebuilt.Load())
			names, err := l.fileNames()
			require.NoError(t, err)
			require.NotContains(t, names, snapshotName(r.log.EndOffset())+fileformat.TemporarySuffix)
		}
	}
}

func TestALogGetsItsResumePointOnceItsProducersHaveExpired(t *testing.T) {
	r := newEmptyResumeRig(t)
	r.leakProducers(5000)
	r.wait()
	require.Empty(t, snapshotsOf(t, r.log))
	r.ExpireProducerIDs(time.Hour)
	r.advanceAndRunJobs(0)
	r.advanceAndRunJobs(time.Hour)
	r.wait()
	require.Zero(t, r.log.bytesAfterResumePoint())
}

// snapshotHookFS calls during once, when the snapshot of a resume point is about to be written.
type snapshotHookFS struct {
	vfs.FS
	during func()
}

func (h *snapshotHookFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if during := h.during; during != nil && strings.HasSuffix(name, fileformat.SnapshotSuffix+fileformat.TemporarySuffix) {
		h.during = nil
		during()
	}
	return h.FS.OpenFile(name, flag, perm)
}

func TestALogChangesWhileTheSnapshotOfAResumePointIsWritten(t *testing.T) {
	appendMore := func(l *Log) {
		produce(t, l, batchSpec{ts: 1000, pid: 1, seq: 2})
		produce(t, l, batchSpec{ts: 1000, pid: 2})
	}
	for name, during := range map[string]func(l *Log){
		"appends":             appendMore,
		"a roll at the point": func(l *Log) { require.NoError(t, l.Roll()); appendMore(l) },
		"a later roll":        func(l *Log) { appendMore(l); require.NoError(t, l.Roll()) },
		"emptied": func(l *Log) {
			l.mu.Lock()
			defer l.mu.Unlock()
			require.NoError(t, l.truncateFullyLocked(0, 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk, clk := vfstest.NewCrashFS(), newClock()
			hook := &snapshotHookFS{FS: disk}
			m, _ := openWithoutGoroutines(t, hook, DefaultConfig(), clk)
			l, err := m.GetOrCreate(tp0, topicref.TopicID{1}, false)
			require.NoError(t, err)
			produce(t, l, batchSpec{ts: 1000, pid: 1})
			produce(t, l, batchSpec{ts: 1000, pid: 1, seq: 1})
			var changed int
			hook.during = func() {
				require.True(t, l.mu.TryLock(), "the snapshot is written under the append lock")
				l.mu.Unlock()
				during(l)
				changed = disk.Ops()
			}
			makeResumePoint(t, m.Manager, l)
			require.NotZero(t, changed)
			require.IsIncreasing(t, l.mu.snapshots)

			for cut := changed; cut <= disk.Ops(); cut++ {
				for _, a := range vfstest.Adversaries {
					image := disk.Image(cut, a, 1)
					again, recovered := openWithoutGoroutines(t, image, DefaultConfig(), clk)
					if a == vfstest.Everything {
						require.Equal(t, l.ProducerStates(), recovered.ProducerStates(), "after operation %d", cut)
					}
					require.NoError(t, again.Close())
					if recovered != nil {
						problems, err := Verify(image, recovered.Dir())
						require.NoError(t, err)
						require.Empty(t, problems, "%s after operation %d", a, cut)
					}
				}
			}
		})
	}
}

func TestALoweredExpirationAppliesWithinASecond(t *testing.T) {
	r := newEmptyResumeRig(t)
	r.leakProducers(100)
	r.send(openProducer, 10)
	r.clock.advance(time.Hour)
	r.send(idempotentProducer, 10)
	r.Work(r.clock.now())
	require.Equal(t, 102, r.ProducerIDs().Count)

	r.ExpireProducerIDs(10 * time.Minute)
	r.clock.advance(time.Second)
	r.Work(r.clock.now())
	require.Equal(t, 2, r.ProducerIDs().Count)
	require.Len(t, r.log.OpenTransactions(), 1)
}

// A broker that ran out of memory has no snapshot of its latest producers.
func TestARecoveryDoesNotCollectExpiredProducers(t *testing.T) {
	r := newEmptyResumeRig(t)
	r.send(openProducer, 10)
	r.leakProducers(producerstate.ManyProducers + 10)
	r.clock.advance(time.Hour)
	r.send(idempotentProducer, 10)

	cfg := ManagerConfig{Dirs: []string{"/data"}, FS: r.killed(), Default: DefaultConfig(), ProducerIDExpiration: time.Minute}
	l := openWith(t, cfg, r.clock).log()
	require.Less(t, l.ProducerIDs().Count, 20)
	require.Equal(t, r.log.OpenTransactions(), l.OpenTransactions())
	require.True(t, produce(t, l, batchSpec{size: 10, ts: r.env.nowMs(), pid: idempotentProducer}).Duplicate)
}
