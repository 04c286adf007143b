package logdir

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/internal/host/vfs"
)

// DeferredSyncs is a file system for one new directory whose content nothing needs after a crash. It
// skips all syncs, and remembers the files, so that Sync can make each of them durable once.
type DeferredSyncs struct {
	vfs.FS

	mu    sync.Mutex
	files map[string]bool // the files that were created, and still should exist

	truncated atomic.Bool // an empty file may have content on disk
}

// DeferSyncs returns a DeferredSyncs that writes to disk.
func DeferSyncs(disk vfs.FS) *DeferredSyncs {
	return &DeferredSyncs{FS: disk, files: map[string]bool{}}
}

type unsyncedFile struct {
	vfs.File
	d *DeferredSyncs
}

func (f unsyncedFile) Truncate(size int64) error {
	if size == 0 && f.Size() > 0 {
		f.d.truncated.Store(true)
	}
	return f.File.Truncate(size)
}

func (unsyncedFile) Sync() error { return nil }

// SyncDir does nothing.
func (d *DeferredSyncs) SyncDir(string) error { return nil }

// OpenFile implements vfs.FS. It does not create a file again that another program has removed, since
// that would hide the loss.
func (d *DeferredSyncs) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.files[name] {
		flag &^= os.O_CREATE
	}
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	d.files[name] = true
	return unsyncedFile{f, d}, nil
}

// Rename implements vfs.FS.
func (d *DeferredSyncs) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.FS.Rename(from, to)
	if err == nil {
		delete(d.files, from)
		d.files[to] = true
	}
	return err
}

// Remove implements vfs.FS.
func (d *DeferredSyncs) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.files, name)
	return d.FS.Remove(name)
}

func (d *DeferredSyncs) names() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.files))
}

// Check returns an error if a file is missing.
func (d *DeferredSyncs) Check() error {
	for _, name := range d.names() {
		if _, err := d.FS.Stat(name); err != nil {
			return err
		}
	}
	return nil
}

// Sync makes the files durable, and then their directory. It fails if a file is missing.
func (d *DeferredSyncs) Sync(dir string) error {
	for _, name := range d.names() {
		f, err := d.FS.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		if f.Size() > 0 || d.truncated.Load() {
			err = f.Sync()
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return d.FS.SyncDir(dir)
}
