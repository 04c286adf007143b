package filecache

import (
	"io/fs"

	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// RetryFS is a file system that closes the idle files and retries once when file descriptors run
// out.
type RetryFS struct {
	vfs.FS
	Cache *Cache
}

func (t RetryFS) try(open func() error) error {
	if err := open(); !logdir.LacksDescriptors(err) {
		return err
	}
	t.Cache.closeIdle()
	return open()
}

// OpenFile implements vfs.FS.
func (t RetryFS) OpenFile(name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	err = t.try(func() error { f, err = t.FS.OpenFile(name, flag, perm); return err })
	return f, err
}

// ReadDir implements vfs.FS.
func (t RetryFS) ReadDir(name string) (list []fs.DirEntry, err error) {
	err = t.try(func() error { list, err = t.FS.ReadDir(name); return err })
	return list, err
}

// SyncDir implements vfs.FS.
func (t RetryFS) SyncDir(dir string) error {
	return t.try(func() error { return t.FS.SyncDir(dir) })
}
