package commitlog

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

func verifyAll(t *testing.T, dir string) (problems []Problem) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "*-[0-9]"))
	require.NoError(t, err)
	require.NotEmpty(t, logs)
	for _, log := range logs {
		found, err := VerifyReplica(vfs.OS, log)
		require.NoError(t, err)
		problems = append(problems, found...)
	}
	return problems
}

// The fixtures named *-varied are excerpts of the data directories that those Kafka releases wrote
// during the tests in integration/kafka/migration.
func TestVerifyPassesTheDirectoriesOfEachRelease(t *testing.T) {
	for _, name := range []string{"0.10.2.2-varied", "1.1.1-varied", "2.8.2-clean", "3.9.1-clean"} {
		assert.Empty(t, verifyAll(t, unpack(t, name)), name)
	}
}

func TestTheScrubberAcceptsOldKafkaIndexesThatHoldBaseOffsets(t *testing.T) {
	for _, name := range []string{"0.10.2.2-varied", "1.1.1-varied"} {
		// Without background work, which would count the indexes that it builds for other logs.
		dir := unpack(t, name)
		m, err := load(withoutPeriodicJobs(ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, Default: fixtureConfig(), TopicConfig: topicConfig}, fixtureClock(t, dir)))
		require.NoError(t, err)
		defer m.Close()
		for _, l := range m.All() {
			if l.TP().Topic == "format-v0" {
				// Skip this topic: its time index has timestamps that its v0 messages lack, so the
				// scrubber does rebuild it.
				continue
			}
			before := l.env.damage.Rebuilt.Load()
			_, _, err := l.Scrub(0, nil, func(int) error { return nil })
			require.NoError(t, err)
			assert.Empty(t, l.Damage(), "%s %s", name, l.TP())
			assert.Equal(t, before, l.env.damage.Rebuilt.Load(), "%s %s", name, l.TP())
		}
	}
}

func TestOnlySegmentsOfOldFormatsMayLackATimeIndex(t *testing.T) {
	dir := unpack(t, "1.1.1-varied")
	first := func(log string) string {
		return filepath.Join(dir, log, fileformat.FileName(0, fileformat.TimeIndexSuffix))
	}
	require.NoError(t, os.Remove(first("format-v0-0")))
	require.NoError(t, os.Truncate(first("format-v1-0"), 0))
	assert.Empty(t, verifyAll(t, dir))
	require.NoError(t, os.Truncate(first("plain-0"), 0))
	assert.Len(t, verifyAll(t, dir), 1)
}

// A Kafka follower leaves its leader epoch checkpoint empty until it gets its first record.
func TestVerifyAcceptsAnEmptyEpochCheckpoint(t *testing.T) {
	dir := unpack(t, "1.1.1-varied")
	path := filepath.Join(dir, "unused-0", fileformat.EpochFile)
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	assert.Empty(t, verifyAll(t, dir))
	require.NoError(t, os.WriteFile(path, []byte("0\n"), 0o644))
	assert.Len(t, verifyAll(t, dir), 1)
}
