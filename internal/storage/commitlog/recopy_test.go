package commitlog

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
)

// finishRecopy lets a complete copy take over.
func finishRecopy(t testing.TB, r *Recopy) {
	dir := r.old.ParentDir()
	require.NoError(t, r.Sync())
	require.NoError(t, r.m.PrepareReplacements(dir))
	replaced, err := r.Replace()
	require.NoError(t, err)
	require.True(t, replaced)
	require.NoError(t, r.m.CheckpointReplacements(dir))
}

// Just after the renames, the checkpoints still have the old log's offsets.
func TestACrashAtAnyStepOfARecopyLeavesOneOfTheLogsWhole(t *testing.T) {
	for _, copied := range [][]int64{{10}, {0, 1, 10}} {
		disk := vfstest.NewCrashFS()
		d, _ := openWithoutGoroutines(t, disk, compactedConfig(), newClock())
		fill := func(l *Log, offsets ...int64) {
			for _, offset := range offsets {
				_, err := l.AppendAsFollower(batchAt(t, offset, 10))
				require.NoError(t, err)
			}
			l.SetHighWatermark(l.EndOffset())
		}
		old, err := d.GetOrCreate(tp0, topicref.TopicID{1}, false)
		require.NoError(t, err)
		fill(old, 0, 1, 2, 3)
		require.NoError(t, errors.Join(old.Roll(), old.Flush()))
		old.cleanerCheckpoint.Store(4)
		require.NoError(t, errors.Join(d.checkpointLoweredCleaned(old), old.Flush(), d.checkpointDir(d.dirOf(old))))
		before := disk.Ops()
		r, err := d.BeginRecopy(old, 0)
		require.NoError(t, err)
		fill(r.Log(), copied...)
		finishRecopy(t, r)
		finished := disk.Ops()
		d.RemoveRecopyLeftovers(old.ParentDir())
		require.Zero(t, d.RecopyLeftovers(old.ParentDir()))
		for ops := before; ops <= disk.Ops(); ops++ {
			for _, how := range vfstest.Adversaries {
				image := disk.Image(ops, how, uint64(ops))
				restarted, l := openWithoutGoroutines(t, image, compactedConfig(), newClock())
				if l == nil { // between the renames
					entries, err := image.ReadDir(old.ParentDir())
					require.NoError(t, err)
					require.True(t, slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-stray") }))
					require.Less(t, ops, finished)
					continue
				}
				require.Zero(t, restarted.DamageCounts(), "%v after %d operations", how, ops)
				require.False(t, l.LacksCommitted())
				require.Equal(t, topicref.TopicID{1}, l.TopicID())
				if _, got := survivingRecords(t, l); ops >= finished || !slices.Equal(got, []int64{0, 1, 2, 3}) {
					require.Equal(t, copied, got, "%v after %d operations", how, ops)
					require.Equal(t, int64(noOffset), l.cleanerCheckpoint.Load(), "the copy was never compacted")
				}
			}
		}
	}
}

func TestALogSyncsAgainOnceItHasReplacedTheOldOne(t *testing.T) {
	disk := vfstest.NewCrashFS()
	d, _ := openWithoutGoroutines(t, disk, compactedConfig(), newClock())
	old, err := d.GetOrCreate(tp0, topicref.TopicID{1}, false)
	require.NoError(t, err)
	r, err := d.BeginRecopy(old, 5)
	require.NoError(t, err)
	finishRecopy(t, r)
	_, err = r.Log().AppendAsFollower(batchAt(t, 5, 10))
	require.NoError(t, errors.Join(err, r.Log().Flush()))
	_, l := openWithoutGoroutines(t, disk.Image(disk.Ops(), vfstest.Synced, 0), compactedConfig(), newClock())
	_, got := survivingRecords(t, l)
	assert.Equal(t, []int64{5}, got)
}

// modeRecorder notes the mode with which each directory is created.
type modeRecorder struct {
	vfs.FS
	modes map[string]fs.FileMode
}

func (r modeRecorder) MkdirAll(path string, mode fs.FileMode) error {
	r.modes[path] = mode
	return r.FS.MkdirAll(path, mode)
}

func TestANewCopyIsClosedToOtherUsers(t *testing.T) {
	disk := modeRecorder{vfstest.NewCrashFS(), map[string]fs.FileMode{}}
	m := openManager(t, disk, compactedConfig(), newClock(), "/data")
	r, err := m.BeginRecopy(m.log(), 0)
	require.NoError(t, err)
	require.Contains(t, disk.modes, r.Log().Dir())
	for dir, mode := range disk.modes {
		assert.Zero(t, mode&0o007, dir)
	}
}
