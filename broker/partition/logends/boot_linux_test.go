package logends

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyAnOriginalCheckpointShowsTheSameBoot(t *testing.T) {
	dirs := []string{t.TempDir()}
	path := filepath.Join(dirs[0], checkpointName)
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	assert.True(t, WrittenInThisBoot(dirs))
	assert.True(t, WrittenInThisBoot(append(dirs, t.TempDir())), "beside an unused directory")
	assert.False(t, WrittenInThisBoot([]string{t.TempDir()}), "no checkpoint")
	assert.False(t, writtenSince(time.Now().Add(time.Second), dirs), "a later boot")
	for name, shift := range map[string]time.Duration{"restored": -time.Minute, "the clock was set back": time.Hour} {
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(shift)))
		assert.False(t, writtenSince(time.Now().Add(-time.Hour), dirs), name)
	}
}

func TestAFailedDirectoryEndsTheEvidenceOfTheSameBoot(t *testing.T) {
	table := New(&Heap{})
	table.NoteSameBoot()
	assert.True(t, table.SameBoot())
	table.Invalidate()
	assert.False(t, table.SameBoot())
}
