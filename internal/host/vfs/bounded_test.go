package vfs

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func awaitWaiters(t *testing.T, p *Permits, n int64) {
	t.Helper()
	require.Eventually(t, func() bool { return p.free.Load() == -n }, time.Minute, time.Millisecond, "%d waiters", n)
}

// Opening a FIFO blocks in the kernel until it has a writer, as a call to a stalled disk does.
func TestAStalledDirectoryBlocksOnlyItsOwnThreads(t *testing.T) {
	const limit, callers = 4, 500
	stalled := filepath.Join(t.TempDir(), "logs")
	others := []string{stalled + "2", filepath.Join(stalled, "mounted")}
	disks := NewBounded(append(others, stalled), limit, nil)
	require.NoError(t, disks.MkdirAll(stalled, 0o755))
	fifo := filepath.Join(stalled, "fifo")
	require.NoError(t, unix.Mkfifo(fifo, 0o600))

	var opening sync.WaitGroup
	for range callers {
		opening.Go(func() {
			if f, err := disks.OpenFile(fifo, os.O_RDONLY, 0); assert.NoError(t, err) {
				assert.NoError(t, f.Close())
			}
		})
	}
	permits := disks.dirOf(stalled).io
	awaitWaiters(t, permits, callers-limit)
	disks.Resize(2 * limit)
	awaitWaiters(t, permits, callers-2*limit)

	for _, dir := range others {
		require.NoError(t, disks.MkdirAll(dir, 0o755))
		f, err := disks.OpenFile(filepath.Join(dir, "log"), os.O_RDWR|os.O_CREATE, 0o644)
		require.NoError(t, err)
		require.NoError(t, f.Append([]byte("record")))
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
	}
	_, _, err := disks.Space(stalled)
	require.NoError(t, err)

	writer, err := os.OpenFile(fifo, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer writer.Close()
	opening.Wait()
	awaitWaiters(t, permits, -2*limit) // every permit is free again
}

func TestEveryCallTakesAPermit(t *testing.T) {
	dir := t.TempDir()
	disks := NewBounded([]string{dir}, 1, nil)
	d, path := disks.dirOf(dir), func(name string) string { return filepath.Join(dir, name) }
	f, err := disks.OpenFile(path("log"), os.O_RDWR|os.O_CREATE, 0o644)
	require.NoError(t, err)
	require.Same(t, d.reads, NewRange(f, 0, 1, nil).Permits())
	for _, c := range []struct {
		name    string
		permits *Permits
		call    func() error
	}{
		{"Append", d.io, func() error { return f.Append([]byte("a"), []byte("b")) }},
		{"WriteAt", d.io, func() error { _, err := f.WriteAt([]byte("c"), 0); return err }},
		{"ReadAt", d.reads, func() error { _, err := f.ReadAt(make([]byte, 1), 0); return err }},
		{"WhileReading", d.reads, func() error { NewRange(f, 0, 1, nil).WhileReading(func() {}); return nil }},
		{"Truncate", d.io, func() error { return f.Truncate(1) }},
		{"Reserve", d.io, func() error { f.Reserve(10); return nil }},
		{"Sync", d.syncs, f.Sync},
		{"Stat", d.io, func() error { _, err := disks.Stat(path("log")); return err }},
		{"SetModified", d.io, func() error { return disks.SetModified(path("log"), time.Now()) }},
		{"Rename", d.io, func() error { return disks.Rename(path("log"), path("old")) }},
		{"MkdirAll", d.io, func() error { return disks.MkdirAll(path("t-0"), 0o755) }},
		{"ReadDir", d.io, func() error { _, err := disks.ReadDir(dir); return err }},
		{"SyncDir", d.syncs, func() error { return disks.SyncDir(dir) }},
		{"Remove", d.syncs, func() error { return disks.Remove(path("old")) }},
		{"RemoveAll", d.syncs, func() error { return disks.RemoveAll(path("t-0")) }},
		{"Space", d.space, func() error { _, _, err := disks.Space(dir); return err }},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.permits.Acquire()
			done := make(chan error)
			go func() { done <- c.call() }()
			awaitWaiters(t, c.permits, 1)
			c.permits.Release()
			require.NoError(t, <-done)
		})
	}

	d.io.Acquire()
	require.NoError(t, f.Close(), "Close returns without a permit")
	awaitWaiters(t, d.io, 1)
	d.io.Release()
	awaitWaiters(t, d.io, -1)
	_, err = f.ReadAt(make([]byte, 1), 0)
	require.ErrorIs(t, err, os.ErrClosed)
}

func TestALowerLimitRetiresPermitsAsTheyReturn(t *testing.T) {
	p := newPermits(4, nil)
	for range 3 {
		p.Acquire()
	}
	p.resize(1)
	for range 3 {
		require.False(t, p.tryAcquire())
		p.Release()
	}
	require.True(t, p.tryAcquire())
	require.False(t, p.tryAcquire())
}

func TestPermitsKeepTheirCountUnderResizes(t *testing.T) {
	const most = 4
	p := newPermits(most, nil)
	var holders atomic.Int64
	var all sync.WaitGroup
	for worker := range 32 {
		all.Go(func() {
			for i := range 1000 {
				p.Acquire()
				assert.LessOrEqual(t, holders.Add(1), int64(most))
				if worker == 0 {
					p.resize(1 + i%most)
				}
				holders.Add(-1)
				p.Release()
			}
		})
	}
	all.Wait()
	assert.EqualValues(t, most, p.free.Load()-p.surplus.Load())
}

func TestAStallAndItsEndAreReported(t *testing.T) {
	reports := make(chan bool, 2)
	p := newPermits(1, &stallReporter{after: time.Millisecond, report: func(_ time.Duration, over bool) { reports <- over }})
	p.Acquire()
	go p.Acquire()
	require.False(t, <-reports)
	p.Release()
	require.True(t, <-reports)
}

func BenchmarkUncontendedPermit(b *testing.B) {
	p := newPermits(8, nil)
	for b.Loop() {
		p.Acquire()
		p.Release()
	}
}
