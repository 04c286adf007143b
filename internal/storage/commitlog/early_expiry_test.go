package commitlog

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// replayedLog returns a log whose offset 0 is past retention by its timestamp, but not by its arrival.
func replayedLog(t *testing.T) *timedLog {
	x := newTimedLog(t, deletingConfig(), newClock())
	x.write(month, 0)
	require.NoError(t, x.Roll())
	x.write(0, 0)
	return x
}

// addSpareLog creates a directory with the name of an unfinished recopy, and returns its path.
func (x *timedLog) addSpareLog() string {
	name, err := fileformat.DirName("other", 0, fileformat.DeletedDir)
	require.NoError(x.t, err)
	path := filepath.Join(x.ParentDir(), name)
	require.NoError(x.t, x.disk.MkdirAll(path, 0o750))
	return path
}

func TestAForecastDeletesReplayedRecordsOnlyOnANearlyFullDisk(t *testing.T) {
	for _, c := range []struct {
		filling            bool
		usedPercent, start int64
	}{{true, 25, 0}, {true, 95, 0}, {false, 99, 0}, {true, 96, 1}} {
		x := replayedLog(t)
		x.filling, x.usedPercent = c.filling, c.usedPercent
		assert.Equal(t, c.start, x.startAfter(time.Minute), "%+v", c)
		assert.Len(t, x.m.EarlyExpiries(), int(c.start), "%+v", c)
	}
}

func TestARecopyDeletesNoReplayedRecords(t *testing.T) {
	x := replayedLog(t)
	recopy := x.addSpareLog()
	x.filling, x.usedPercent = true, 98
	assert.Zero(t, x.startAfter(time.Hour), "its growth is no forecast")
	x.fullDirs = fullDirs{x.ParentDir(): true}
	assert.Zero(t, x.startAfter(time.Second), "it gives way first")
	require.NoError(t, x.disk.RemoveAll(recopy))
	x.fullDirs, x.usedPercent = nil, 96
	assert.Zero(t, x.startAfter(10*time.Second), "the forecast still has its growth")
	assert.Empty(t, x.m.EarlyExpiries())
	assert.EqualValues(t, 1, x.startAfter(time.Minute), "something else fills the disk")
}

func TestALogThatDoesNotGiveWayKeepsNoDiskFull(t *testing.T) {
	x := replayedLog(t)
	x.addSpareLog()
	x.fullDirs = fullDirs{x.ParentDir(): true}
	assert.Zero(t, x.startAfter(time.Second))
	assert.EqualValues(t, 1, x.startAfter(time.Minute))
}

func TestAnEarlyExpiryIsReportedForADay(t *testing.T) {
	x := replayedLog(t)
	x.fullDirs = fullDirs{x.ParentDir(): true}
	require.EqualValues(t, 1, x.startAfter(time.Second))
	want := []EarlyExpiry{{Dir: x.ParentDir(), TP: tp0, Offsets: 1, Last: x.right.now()}}
	x.fullDirs = nil
	x.startAfter(day)
	assert.Equal(t, want, x.m.EarlyExpiries())
	x.startAfter(time.Second)
	assert.Empty(t, x.m.EarlyExpiries())
}

func TestWhatWouldBeDeletedAnywayIsNoEarlyExpiry(t *testing.T) {
	for name, cause := range map[string]func(*timedLog){
		"the config":   func(x *timedLog) { x.m.CountFromArrival(false) },
		"retention.ms": func(x *timedLog) { x.right.advance(day) },
		"retention.bytes": func(x *timedLog) {
			c := *x.Config()
			c.RetentionBytes = 1
			x.SetConfig(c)
		},
		"DeleteRecords": func(x *timedLog) {
			_, err := x.AdvanceStartOffset(1, "a test")
			require.NoError(t, err)
		},
	} {
		x := replayedLog(t)
		cause(x)
		x.fullDirs = fullDirs{x.ParentDir(): true}
		assert.Positive(t, x.startAfter(time.Second), name)
		assert.Empty(t, x.m.EarlyExpiries(), name)
	}
}
