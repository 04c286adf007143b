package commitlog

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
)

// Just after the renames, the checkpoints still have the old log's offsets.
func TestAKillWhileANewCopyTakesOverLeavesOneOfTheLogsWhole(t *testing.T) {
	for _, copied := range [][]int64{{10}, {0, 1, 10}} {
		disk := vfstest.NewCrashFS()
		d, _ := openWithoutGoroutines(t, disk, compactedConfig(), newClock())
		fill := func(l *Log, offsets ...int64) {
			for _, offset := range offsets {
				_, err := l.AppendAsFollower(batchAt(t, offset, 10))
				require.NoError(t, err)
			}
			l.SetHighWatermark(l.EndOffset())
			require.NoError(t, l.Flush())
		}
		old, err := d.GetOrCreate(tp0, topicref.TopicID{1}, false)
		require.NoError(t, err)
		fill(old, 0, 1, 2, 3)
		require.NoError(t, d.checkpointDir(d.dirOf(old)))
		next, err := d.BeginRecopy(old, 0)
		require.NoError(t, err)
		fill(next, copied...)
		before := disk.Ops()
		require.NoError(t, d.FinishRecopy(old, next))
		for ops := before; ops <= disk.Ops(); ops++ {
			restarted, l := openWithoutGoroutines(t, disk.Image(ops, vfstest.Everything, 0), compactedConfig(), newClock())
			if l == nil {
				continue // between the renames
			}
			require.Zero(t, restarted.DamageCounts())
			require.False(t, l.LacksCommitted())
			_, got := survivingRecords(t, l)
			require.Contains(t, [][]int64{{0, 1, 2, 3}, copied}, got)
		}
	}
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
	next, err := m.BeginRecopy(m.log(), 0)
	require.NoError(t, err)
	require.Contains(t, disk.modes, next.Dir())
	for dir, mode := range disk.modes {
		assert.Zero(t, mode&0o007, dir)
	}
}
