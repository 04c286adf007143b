package commitlog

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// renameFS is a file system that calls a hook, the field before, ahead of each rename.
type renameFS struct {
	vfs.FS
	before func(from string)
}

func (r *renameFS) Rename(from, to string) error {
	if r.before != nil {
		r.before(from)
	}
	return r.FS.Rename(from, to)
}

// Small files are written under a temporary name and renamed. If the log's directory is renamed for
// deletion in between, that must not count as a disk failure: deleting one replica would take all
// replicas on the disk offline.
func TestALogThatIsDeletedWhileAFileOfItIsWrittenTakesNoDirectoryOffline(t *testing.T) {
	for name, write := range map[string]func(o *testManager, l *Log){
		"the epochs by the housekeeper": func(o *testManager, _ *Log) { o.syncLedgers() },
		"the id of its topic":           func(_ *testManager, l *Log) { _ = l.SetTopicID(topicref.TopicID{1}) },
	} {
		t.Run(name, func(t *testing.T) {
			disk, clock := &renameFS{FS: vfstest.NewCrashFS()}, newClock()
			o := openManager(t, disk, smallConfig(), clock, "/data")
			l := o.log()
			produce(t, l, batchSpec{count: 1, size: 10})
			require.NoError(t, l.Flush())
			appendInEpochs(t, l, 7)

			deleted := make(chan error, 1)
			disk.before = func(from string) {
				if filepath.Ext(from) != fileformat.TemporarySuffix {
					return
				}
				disk.before = nil
				go func() { deleted <- o.Delete(tp0) }()
				select {
				case err := <-deleted: // the deletion did not wait for the write
					deleted <- err
				case <-time.After(50 * time.Millisecond): // the deletion is waiting for the write
				}
			}
			write(o, l)
			require.NoError(t, <-deleted)
			for _, d := range o.Dirs() {
				require.NoError(t, d.Err)
			}
			require.NoError(t, o.log().Err(), "a log with the same name can be created again")
		})
	}
}

// The periodic jobs run while logs are created, appended to, truncated, moved and deleted. None of
// that may take a log directory offline.
func TestLogsAreCreatedAndDeletedWhilePeriodicJobsRun(t *testing.T) {
	const works = 4
	c := smallConfig()
	c.SegmentBytes, c.FileDeleteDelayMs, c.CleanupCompact, c.MinCleanableDirtyRatio = 4096, 0, true, 0.01
	clk := newClock()
	m, err := load(withoutPeriodicJobs(ManagerConfig{Dirs: []string{t.TempDir(), t.TempDir()}, FS: vfs.OS, Default: c}, clk))
	require.NoError(t, err)
	o := &testManager{m, t, clk}
	t.Cleanup(func() { _ = o.Close() })
	// The loop below takes the scheduler's place, since jobs run one at a time.
	for _, d := range m.dirs {
		m.running.Go(d.flusher.run)
	}
	m.ConfigureCleaner(CleanerConfig{Threads: 1, DedupeBytes: 1 << 20, Backoff: time.Millisecond})
	done := make(chan struct{})
	var others, owners sync.WaitGroup
	jobs := o.jobs(time.Now())
	others.Go(func() {
		for {
			for _, j := range jobs {
				j.run(o.clock.now().Add(time.Hour))
			}
			select {
			case <-done:
				return
			default:
			}
		}
	})
	for owner := range works {
		owners.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(owner)))
			tp := topicref.TopicPartition{Topic: "topic", Partition: int32(owner)}
			for instance := range 40 {
				if !createUseAndDelete(t, o, tp, rng) {
					t.Errorf("in instance %d of %s", instance, tp)
					return
				}
			}
		})
	}
	owners.Wait()
	close(done)
	others.Wait()
	for _, d := range o.Dirs() {
		assert.NoError(t, d.Err)
	}
}

// createUseAndDelete creates a log, runs random operations on it and deletes it.
func createUseAndDelete(t *testing.T, o *testManager, tp topicref.TopicPartition, rng *rand.Rand) bool {
	l, err := o.GetOrCreate(tp, topicref.TopicID{}, false)
	for epoch := int32(0); err == nil && rng.IntN(8) != 0; epoch++ {
		switch rng.IntN(6) {
		case 0:
			err = l.TruncateTo(rng.Int64N(l.EndOffset() + 1))
		case 1:
			l.SetHighWatermark(l.EndOffset())
			_, err = l.AdvanceStartOffset(rng.Int64N(l.EndOffset()+1), "asked for")
			if errors.Is(err, kerr.OffsetOutOfRange) {
				err = nil
			}
		case 2:
			err = errors.Join(l.AssignEpochStart(epoch, l.EndOffset()), l.Flush())
		case 3:
			if _, err = o.GetOrCreate(tp, topicref.TopicID{}, true); err == nil {
				err = o.DeleteFuture(tp)
			}
		default:
			_, err = l.AppendAsLeader(batchSpec{count: 3, size: 500, ts: 1, keys: true}.build(t), epoch, AppendOptions{})
			l.SetHighWatermark(l.EndOffset())
		}
	}
	if err == nil {
		err = o.Delete(tp)
	}
	return assert.NoError(t, err)
}
