package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestProgressCountsWritesSyncsAndReadsApart(t *testing.T) {
	dir := t.TempDir()
	b := NewBounded([]string{dir}, 1, nil)
	f, err := b.OpenFile(filepath.Join(dir, "a"), os.O_RDWR|os.O_CREATE, 0o644)
	require.NoError(t, err)
	defer f.Close()

	io := acquirePermit(b.dirOf(dir).io)
	appended := make(chan error)
	go func() { appended <- f.Append([]byte("x")) }()
	require.Eventually(t, func() bool {
		writes, _ := b.Progress(dir)
		return writes.Pending == 1 && writes.Finished == 1
	}, time.Minute, time.Millisecond)
	io.Release()
	require.NoError(t, <-appended)

	require.NoError(t, f.Sync())
	_, err = f.ReadAt(make([]byte, 1), 0)
	require.NoError(t, err)
	writes, syncs := b.Progress(dir)
	assert.Equal(t, Progress{Finished: 2, Round: writes.Round}, writes)
	assert.Equal(t, Progress{Finished: 1, Round: syncs.Round}, syncs)
	assert.EqualValues(t, 1, b.ReadProgress(dir).Finished)
}

func TestAHungReadIsPendingAndDelaysNoAppend(t *testing.T) {
	dir := t.TempDir()
	b := NewBounded([]string{dir}, 1, nil)
	f, err := b.OpenFile(filepath.Join(dir, "a"), os.O_RDWR|os.O_CREATE, 0o644)
	require.NoError(t, err)
	defer f.Close()

	queued := make(chan error)
	NewRange(f, 0, 0, nil).WhileReading(func() {
		go func() { _, err := f.ReadAt(make([]byte, 1), 0); queued <- err }()
		awaitWaiters(t, b.dirOf(dir).reads, 1)
		assert.Equal(t, 1, b.ReadProgress(dir).Pending, "the queued read is not pending")
		require.NoError(t, f.Append([]byte("x")))
	})
	require.NoError(t, <-queued)
	assert.Zero(t, b.ReadProgress(dir).Pending)
}

func TestOneHungCallStopsTheProgressRoundCounter(t *testing.T) {
	var p callProgress
	hanging := p.begin()
	p.load()
	stuck := p.load().Round
	for range 3 {
		p.begin().end()
		assert.Equal(t, stuck, p.load().Round)
	}
	hanging.end()
	p.load()
	assert.Greater(t, p.load().Round, stuck)
}
