package vfs

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestBlocksAreCountedInFragments(t *testing.T) {
	total, free := amounts(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bavail: 2, Files: 7, Ffree: 3})
	assert.Equal(t, []Space{{40960, 7}, {8192, 3}}, []Space{total, free})
	total, free = amounts(&unix.Statfs_t{Bsize: 512, Blocks: 10, Bavail: 2, Files: 7, Ffree: math.MaxUint64})
	assert.Equal(t, []Space{{5120, 0}, {1024, 0}}, []Space{total, free})
}

func TestUsageCountsFilesAndDirectories(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "sub"), 0o755))
	for _, name := range []string{"a", "sub/b", "c.deleted"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), make([]byte, 300), 0o644))
	}
	used := OSVolumes{}.Usage(dir, ".deleted")
	assert.EqualValues(t, 4, used.Inodes)
	assert.GreaterOrEqual(t, used.Bytes, int64(2*512))
}
