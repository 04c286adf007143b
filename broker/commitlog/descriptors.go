package commitlog

import (
	"errors"
	"io/fs"
	"syscall"

	"barnabas/broker/vfs"
)

// lacksDescriptors tells that the process or the machine may open no more files. That passes, and says nothing of a disk.
func lacksDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// thriftyFS closes the idle files and tries once more when descriptors have run out.
type thriftyFS struct {
	vfs.FS
	files *openFiles
}

func (t thriftyFS) try(open func() error) error {
	if err := open(); !lacksDescriptors(err) {
		return err
	}
	t.files.closeIdle()
	return open()
}

func (t thriftyFS) OpenFile(name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	err = t.try(func() error { f, err = t.FS.OpenFile(name, flag, perm); return err })
	return f, err
}

func (t thriftyFS) ReadDir(name string) (list []fs.DirEntry, err error) {
	err = t.try(func() error { list, err = t.FS.ReadDir(name); return err })
	return list, err
}

func (t thriftyFS) SyncDir(dir string) error {
	return t.try(func() error { return t.FS.SyncDir(dir) })
}
