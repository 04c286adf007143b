package localcluster

import (
	"errors"
	"io/fs"
	"sync"
	"time"

	"barnabas/internal/host/vfs"
)

var errCrashed = errors.New("the broker was crashed on purpose")

// disk lets one run of a broker change its files until it is cut off. They then stay as a killed
// process leaves them, whatever the broker's goroutines try while they end.
type disk struct {
	temporary bool // nothing is synced or preallocated

	mu  sync.RWMutex
	off bool
}

// cutOff waits for the changes in progress, and makes all later ones fail.
func (d *disk) cutOff() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.off = true
}

func (d *disk) change(do func() error) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.off {
		return errCrashed
	}
	return do()
}

func (d *disk) persist(do func() error) error {
	if d.temporary {
		do = func() error { return nil }
	}
	return d.change(do)
}

// diskFS passes all changes of a file system through a disk.
type diskFS struct {
	vfs.FS
	*disk
}

func (d diskFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f := &diskFile{disk: d.disk}
	err := d.change(func() (err error) {
		f.File, err = d.FS.OpenFile(name, flag, perm)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d diskFS) Rename(from, to string) error {
	return d.change(func() error { return d.FS.Rename(from, to) })
}

func (d diskFS) Remove(name string) error {
	return d.change(func() error { return d.FS.Remove(name) })
}

func (d diskFS) RemoveAll(name string) error {
	return d.change(func() error { return d.FS.RemoveAll(name) })
}

func (d diskFS) MkdirAll(name string, perm fs.FileMode) error {
	return d.change(func() error { return d.FS.MkdirAll(name, perm) })
}

func (d diskFS) SetModified(name string, at time.Time) error {
	return d.change(func() error { return d.FS.SetModified(name, at) })
}

func (d diskFS) SyncDir(dir string) error {
	return d.persist(func() error { return d.FS.SyncDir(dir) })
}

// diskFile also hides the operating system's file, which keeps the broker from opening the
// process's inotify descriptor and from taking leases, which raise signals.
type diskFile struct {
	vfs.File
	*disk
}

func (f *diskFile) Append(p ...[]byte) error {
	return f.change(func() error { return f.File.Append(p...) })
}

func (f *diskFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.change(func() error {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

func (f *diskFile) Truncate(size int64) error {
	return f.change(func() error { return f.File.Truncate(size) })
}

func (f *diskFile) Reserve(size int64) {
	_ = f.persist(func() error {
		f.File.Reserve(size)
		return nil
	})
}

func (f *diskFile) Sync() error { return f.persist(f.File.Sync) }
