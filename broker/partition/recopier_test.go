package partition_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/diskspace"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// returned is a follower whose logs each have missed a tombstone. The test is its fetcher and its leader.
type returned struct {
	t        *testing.T
	disk     *sizedDisk
	space    *diskspace.Guard
	logs     *commitlog.Driven
	m        partition.Driven
	now      time.Time
	epoch    int32
	n        int32 // partitions
	batches  int64 // in each old log; the leader has one more
	value    []byte
	report   *cleanup.Purges
	isr      map[int32][]int32 // where it is not the two other replicas
	stalled  map[int32]bool    // the leader does not respond for these
	finished []int32           // in the order of their replacement
	peak     int64             // of the used bytes
}

const returnedDir = "/data"

// sizedDisk has a capacity, of which its files take their sizes.
type sizedDisk struct {
	*vfstest.CrashFS
	capacity int64
}

func (d *sizedDisk) Space(dir string) (total, usable int64, err error) {
	return d.capacity, max(d.capacity-bytesIn(d, dir), 0), nil
}

func bytesIn(disk vfs.FS, dir string) (sum int64) {
	entries, _ := disk.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			sum += bytesIn(disk, filepath.Join(dir, e.Name()))
		} else if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

const returnedMinFree = 64 << 10

// newReturned fills the old logs. With a capacity of 0, the disk has no known size.
func newReturned(t *testing.T, partitions int32, batches int64, valueBytes int, capacity int64) *returned {
	f := &returned{t: t, disk: &sizedDisk{vfstest.NewCrashFS(), capacity}, now: time.Unix(1_700_000_000, 0), n: partitions, batches: batches,
		value: make([]byte, valueBytes), isr: map[int32][]int32{}, stalled: map[int32]bool{}}
	config := commitlog.DefaultConfig()
	config.CleanupCompact, config.CleanupDelete, config.MinInsync = true, false, 2
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	now, log := func() time.Time { return f.now }, logrus.NewEntry(logger)
	var err error
	f.logs, err = commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{returnedDir}, FS: f.disk, Default: config, Now: now, Log: log}, f.now)
	require.NoError(t, err)
	if capacity > 0 {
		f.space = diskspace.New(diskspace.Config{Limits: diskspace.Limits{MinFree: returnedMinFree}, FS: f.disk, Dirs: []string{returnedDir}, Log: log})
	}
	f.m = partition.NewDriven(partition.Config{BrokerID: 2, ReplicaLagTimeMax: maxLag, FS: f.disk, Log: log, Now: now, Space: f.space,
		ISRInMetadata: func(tp topicref.TopicPartition) []int32 { return f.isr[tp.Partition] }}, f.logs.Manager, nil, &trio{})
	t.Cleanup(f.m.Close)
	f.m.SetAliveBrokers(map[int32]partition.BrokerInfo{0: {}, 1: {}, 2: {}})
	f.follow(0)
	for id := range f.n {
		for offset := range batches {
			_, err := f.replica(id).AppendFetched(partition.Fetched{LeaderEpoch: f.epoch, Offset: offset, Records: f.batch(offset), HighWatermark: offset + 1})
			require.NoError(t, err)
		}
	}
	f.report = &cleanup.Purges{Below: batches + 1, TombstonesBelow: batches + 1, Clean: batches + 1, Compacted: batches + 1, Version: 7, JoinOffset: batches + 1}
	return f
}

func (f *returned) follow(leader int32) {
	f.epoch++
	req := partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: partition.None}
	for id := range f.n {
		req.Partitions = append(req.Partitions, partition.LeaderAndISRPartition{Topic: "table", Partition: id, TopicID: topicref.TopicID{1}, Leader: leader,
			LeaderEpoch: f.epoch, ISR: []int32{0, 1}, PartitionEpoch: f.epoch, ControllerEpoch: 1, Replicas: []int32{0, 1, 2}})
	}
	all, each := f.m.ApplyLeaderAndISR(req)
	require.NoError(f.t, errors.Join(all, each[0].Err))
}

func (f *returned) replica(id int32) *partition.Partition { return f.m.Partition("table", id) }

func (f *returned) batch(offset int64) []byte {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: new(int32(1))})
	b.Append(f.now.UnixMilli(), []byte("key"), f.value)
	batch, err := b.Build()
	require.NoError(f.t, err)
	return batch
}

// fetch appends one batch to each replica that may fetch, and requires that this waits for no sync unless an
// old log was given up.
func (f *returned) fetch() {
	for id := range f.n {
		p, before := f.replica(id), f.disk.Ops()
		s, err := p.FollowerState(f.epoch)
		if errors.Is(err, partition.ErrPaused) || f.stalled[id] || s.End > f.batches {
			continue
		}
		require.NoError(f.t, err)
		refills := f.state(id) == extension.RecopyRefilling
		_, err = p.AppendFetched(partition.Fetched{LeaderEpoch: f.epoch, Offset: s.End, Records: f.batch(s.End), HighWatermark: f.batches + 1, Purges: f.report})
		if !errors.Is(err, partition.ErrPaused) {
			require.NoError(f.t, err)
		}
		require.True(f.t, refills || !slices.ContainsFunc(f.disk.History(before), isSync), "%v", f.disk.History(before))
	}
}

func isSync(op vfstest.Op) bool { return op.Kind == vfstest.OpSync || op.Kind == vfstest.OpSyncDir }

func (f *returned) state(id int32) extension.RecopyState {
	if r := f.replica(id).Recopy(); r != nil {
		return r.State
	}
	return ""
}

// round is one response of the leader, and one step of the recopier.
func (f *returned) round() {
	f.fetch()
	if f.space != nil {
		f.peak = max(f.peak, bytesIn(f.disk, returnedDir))
		f.space.Dir(returnedDir).Check()
	}
	f.now = f.now.Add(100 * time.Millisecond)
	f.m.AdvanceRecopies()
	for id := range f.n {
		if f.state(id) == "" && f.replica(id).Log().EndOffset() > f.batches && !slices.Contains(f.finished, id) {
			f.finished = append(f.finished, id)
		}
	}
}

func (f *returned) runUntil(done func() bool) {
	f.t.Helper()
	for rounds := 0; !done(); rounds++ {
		require.Less(f.t, rounds, 5000)
		f.round()
	}
}

func (f *returned) finish() { f.runUntil(func() bool { return len(f.finished) == int(f.n) }) }

func (f *returned) reach(id int32, state extension.RecopyState) {
	f.runUntil(func() bool { return f.state(id) == state })
}

// leaveSpare lets another program take the disk, but for what a recopy may write.
func (f *returned) leaveSpare(bytes int64) {
	f.disk.capacity = bytesIn(f.disk, returnedDir) + returnedMinFree/2*3 + bytes
}

func (f *returned) copyDirs() (dirs []string) {
	entries, err := f.disk.ReadDir(returnedDir)
	require.NoError(f.t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), "-delete") {
			dirs = append(dirs, filepath.Join(returnedDir, e.Name()))
		}
	}
	return dirs
}

func TestRecopiesShareTheirCheckpointsAndTheFetcherWaitsForNoSync(t *testing.T) {
	cost := func(partitions int32) (bytes, syncs int) {
		f := newReturned(t, partitions, 1, 10, 0)
		before := f.disk.Ops()
		f.finish()
		for _, op := range f.disk.History(before) {
			if bytes += op.Length; isSync(op) {
				syncs++
			}
		}
		f.batches++
		f.fetch() // nor does the next append wait
		assert.Equal(t, f.batches+1, f.replica(0).Log().EndOffset())
		return bytes, syncs
	}
	few, _ := cost(200)
	many, syncs := cost(2000)
	t.Logf("200 recopies write %d bytes; 2,000 write %d bytes, with %d syncs", few, many, syncs)
	assert.Less(t, many, 13*few)
	assert.Less(t, syncs, 13*2000)
}

func TestACompleteCopyFetchesNothingUntilItsCheckpointsAreDurable(t *testing.T) {
	f := newReturned(t, 1, 3, 10, 0)
	old := f.replica(0).Log()
	f.runUntil(func() bool { return f.replica(0).Log() != old })
	_, err := f.replica(0).FollowerState(f.epoch)
	require.ErrorIs(t, err, partition.ErrPaused)

	// An election does not wait for the recopier, and so writes the checkpoints itself.
	before := f.disk.Ops()
	f.follow(1)
	assert.True(t, slices.ContainsFunc(f.disk.History(before), func(op vfstest.Op) bool { return strings.HasSuffix(op.To, "/recovery-point-offset-checkpoint") }))
	s, err := f.replica(0).FollowerState(f.epoch)
	require.NoError(t, err)
	assert.Equal(t, int64(4), s.End)
}

func TestRecopiesOfHalfOfTheDataFitOnADiskThatIsNearlyFull(t *testing.T) {
	f := newReturned(t, 20, 20, 10_000, 1<<30)
	other, err := f.disk.OpenFile(returnedDir+"/other", os.O_RDWR|os.O_CREATE, 0o644)
	require.NoError(t, err)
	require.NoError(t, errors.Join(other.Append(make([]byte, bytesIn(f.disk, returnedDir))), other.Close()))
	f.disk.capacity = bytesIn(f.disk, returnedDir) * 100 / 85
	f.isr[17] = []int32{0}
	f.runUntil(func() bool {
		for id := range f.n {
			require.NotContains(t, []extension.RecopyState{extension.RecopyRefilling, extension.RecopyBlocked}, f.state(id))
		}
		return len(f.finished) == 20
	})
	assert.Zero(t, f.space.Fills())
	assert.Less(t, f.peak, f.disk.capacity*95/100)
	assert.Contains(t, f.finished[:2], int32(17), "it is below min.insync.replicas")
}

func TestAStalledCopyKeepsNoOtherWaiting(t *testing.T) {
	f := newReturned(t, 2, 20, 10_000, 1<<30)
	f.leaveSpare(300_000)
	f.reach(0, extension.RecopyCopying)
	require.Equal(t, extension.RecopyWaiting, f.state(1))
	f.stalled[0] = true
	f.runUntil(func() bool { return len(f.finished) == 1 })
	f.stalled[0] = false
	f.finish()
	assert.Equal(t, []int32{1, 0}, f.finished)
}

func TestAllCopiesButOneGiveWayWhenSpaceGetsShort(t *testing.T) {
	f := newReturned(t, 4, 20, 10_000, 1<<30)
	f.reach(0, extension.RecopyCopying)
	for range 10 {
		f.round()
	}
	require.Len(t, f.copyDirs(), 4)
	assert.Greater(t, f.m.RecopyBytes(returnedDir), int64(400_000))
	f.leaveSpare(-1)
	f.reach(3, extension.RecopyWaiting)
	f.round()
	assert.Len(t, f.copyDirs(), 1)
	f.runUntil(func() bool {
		for id := range f.n {
			require.GreaterOrEqual(t, f.replica(id).Log().EndOffset(), f.batches, "no old log is given up")
		}
		return len(f.finished) == 4
	})
	assert.Zero(t, f.space.Fills())
}

func TestSmallLogsAreRecopiedOnADiskThatStillAcceptsWrites(t *testing.T) {
	f := newReturned(t, 2, 5, 100, 1<<30)
	f.leaveSpare(-returnedMinFree / 8)
	f.finish()
	assert.Zero(t, f.space.Fills())
}

func TestTheOldLogIsGivenUpOnlyForALeaderThatReportsNoDamage(t *testing.T) {
	begin := func(t *testing.T) *returned {
		f := newReturned(t, 1, 20, 10_000, 1<<30)
		f.leaveSpare(100_000)
		f.reach(0, extension.RecopyCopying)
		return f
	}
	t.Run("intact", func(t *testing.T) {
		f := begin(t)
		f.reach(0, extension.RecopyRefilling)
		assert.Zero(t, f.replica(0).Log().EndOffset())
		f.finish()
		assert.Zero(t, f.space.Fills())
		assert.Equal(t, f.replica(0).Log().Size(), f.space.Dir(returnedDir).Refilled())
	})
	leaders := map[string]func(*returned){
		"damaged":         func(f *returned) { f.report.Damaged = true },
		"does not report": func(f *returned) { f.report = nil },
	}
	changes := map[string]func(*returned){
		"space":  func(f *returned) { f.disk.capacity *= 2 },
		"leader": func(f *returned) { f.follow(1) },
	}
	for leader, spoil := range leaders {
		for change, apply := range changes {
			t.Run(leader+" until another "+change, func(t *testing.T) {
				f := begin(t)
				intact := *f.report
				spoil(f)
				f.reach(0, extension.RecopyBlocked)
				for range 100 {
					f.round()
				}
				described := f.m.LogDirs()[0].Partitions[0].Recopy
				require.Equal(t, extension.RecopyBlocked, described.State)
				assert.Contains(t, described.Detail, leader)
				assert.Equal(t, f.batches, f.replica(0).Log().EndOffset())
				assert.Empty(t, f.copyDirs())

				f.report = &intact
				apply(f)
				f.round()
				f.round()
				require.Equal(t, extension.RecopyCopying, f.state(0))
				f.finish()
				assert.Zero(t, f.space.Fills())
			})
		}
	}
}

func TestARecopyWhoseFilesFailOrGoBeginsAgain(t *testing.T) {
	faults := map[string]func(*returned, string){
		"directory removed": func(f *returned, dir string) { require.NoError(f.t, f.disk.RemoveAll(dir)) },
		"segment removed":   func(f *returned, dir string) { require.NoError(f.t, f.disk.Remove(dir+"/00000000000000000000.log")) },
		"errors": func(f *returned, dir string) {
			f.disk.Inject(func(op vfstest.Op) error {
				if strings.HasPrefix(op.Name, dir) && op.Kind != vfstest.OpRemove && op.Kind != vfstest.OpRename {
					return syscall.EIO
				}
				return nil
			})
		},
	}
	for name, fault := range faults {
		for _, state := range []extension.RecopyState{extension.RecopyCopying, extension.RecopyReplacing} {
			t.Run(name+" while "+string(state), func(t *testing.T) {
				f := newReturned(t, 1, 3, 10, 0)
				f.reach(0, extension.RecopyCopying)
				for f.fetch(); f.state(0) != state; {
					f.fetch()
				}
				fault(f, f.copyDirs()[0])
				f.reach(0, extension.RecopyWaiting)
				assert.Contains(t, f.replica(0).Recopy().Detail, "begins again")
				f.finish()
				log := f.replica(0).Log()
				require.NoError(t, log.Err())
				assert.Equal(t, int64(4*len(f.batch(0))), log.Size())
				assert.Zero(t, f.logs.DamageCounts())
			})
		}
	}
}
