package logdirs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestALogDirThatFillsUpAgainWaitsLongerBeforeReopening(t *testing.T) {
	var r fullDirBackoff
	now := time.Unix(1_700_000_000, 0)
	require.Equal(t, spaceCheckInterval, r.recordFull("/a", now))
	var pauses []time.Duration
	for range 12 {
		now = now.Add(time.Second)
		r.reopened("/a", now)
		now = now.Add(time.Second)
		pauses = append(pauses, r.recordFull("/a", now))
	}
	require.Equal(t, []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second}, pauses[:3])
	require.Equal(t, maxReopenPause, pauses[11])
	require.Equal(t, spaceCheckInterval, r.recordFull("/b", now), "each directory by itself")
	r.reopened("/a", now)
	require.Equal(t, spaceCheckInterval, r.recordFull("/a", now.Add(refillWindowFactor*maxReopenPause)), "it was good for a while")
}

// Tools that move replicas compare the directories they were given with those that the broker
// describes.
func TestLogDirectoriesHaveAbsolutePaths(t *testing.T) {
	t.Chdir(t.TempDir())
	here, err := filepath.Abs(".")
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(here, "data", "a"), "/b"}, Absolute([]string{"data/a/", "/b"}))
}

func TestOnlyANewLogDirectoryIsClosedToOthers(t *testing.T) {
	existing := t.TempDir()
	require.NoError(t, os.Chmod(existing, 0o755))
	created := filepath.Join(existing, "new")
	require.NoError(t, Prepare([]string{existing, created}))
	for dir, others := range map[string]os.FileMode{existing: 0o005, created: 0} {
		info, err := os.Stat(dir)
		require.NoError(t, err)
		assert.Equal(t, others, info.Mode()&0o007, dir)
	}
}
