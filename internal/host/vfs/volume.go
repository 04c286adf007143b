package vfs

import (
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file measures a volume of the operating system, and what a directory takes of it.

// Space is a quantity of the two things that a volume can run out of.
type Space struct{ Bytes, Inodes int64 }

// Plus returns the sum of two amounts.
func (a Space) Plus(b Space) Space { return Space{a.Bytes + b.Bytes, a.Inodes + b.Inodes} }

// Within reports whether a exceeds neither part of limit.
func (a Space) Within(limit Space) bool { return a.Bytes <= limit.Bytes && a.Inodes <= limit.Inodes }

// VolumeMeter measures volumes and directories.
type VolumeMeter interface {
	// Stat returns the size of a directory's volume, and what is free for an ordinary user. A total
	// is 0 if the file system has no such limit, or does not tell.
	Stat(dir string) (total, free Space, err error)
	// Usage returns what a directory takes, without the files whose names end in except. It leaves
	// out what cannot be read.
	Usage(dir, except string) Space
}

// OSVolumes is the VolumeMeter of the operating system.
type OSVolumes struct{}

// Stat implements VolumeMeter.
func (OSVolumes) Stat(dir string) (total, free Space, err error) {
	var st unix.Statfs_t
	if err = unix.Statfs(dir, &st); err == nil {
		total, free = amounts(&st)
	}
	return total, free, err
}

func amounts(st *unix.Statfs_t) (total, free Space) {
	total.Bytes, free.Bytes = int64(st.Blocks)*BlockSize(st), int64(st.Bavail)*BlockSize(st)
	// CephFS and some FUSE file systems report more free inodes than they have, or -1.
	if all, left := int64(st.Files), int64(st.Ffree); 0 <= left && left <= all {
		total.Inodes, free.Inodes = all, left
	}
	return total, free
}

// Usage implements VolumeMeter. It counts allocated blocks, also those beyond the end of a file.
func (OSVolumes) Usage(dir, except string) (used Space) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || strings.HasSuffix(path, except) {
			return nil
		}
		if info, err := e.Info(); err == nil {
			used = used.Plus(Space{info.Sys().(*syscall.Stat_t).Blocks * 512, 1})
		}
		return nil
	})
	return used
}
