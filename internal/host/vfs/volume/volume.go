// Package volume measures a volume of the operating system, and what a directory takes of it.
package volume

import (
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Amount is a quantity of the two things that a volume can run out of.
type Amount struct{ Bytes, Inodes int64 }

// Plus returns the sum of two amounts.
func (a Amount) Plus(b Amount) Amount { return Amount{a.Bytes + b.Bytes, a.Inodes + b.Inodes} }

// Within reports whether a exceeds neither part of limit.
func (a Amount) Within(limit Amount) bool { return a.Bytes <= limit.Bytes && a.Inodes <= limit.Inodes }

// Meter measures volumes and directories.
type Meter interface {
	// Stat returns the size of a directory's volume, and what is free for an ordinary user. A total
	// is 0 if the file system has no such limit, or does not tell.
	Stat(dir string) (total, free Amount, err error)
	// Usage returns what a directory takes, without the files whose names end in except. It leaves
	// out what cannot be read.
	Usage(dir, except string) Amount
}

// OS is the Meter of the operating system.
type OS struct{}

// Stat implements Meter.
func (OS) Stat(dir string) (total, free Amount, err error) {
	var st unix.Statfs_t
	if err = unix.Statfs(dir, &st); err == nil {
		total, free = amounts(&st)
	}
	return total, free, err
}

func amounts(st *unix.Statfs_t) (total, free Amount) {
	total.Bytes, free.Bytes = int64(st.Blocks)*BlockSize(st), int64(st.Bavail)*BlockSize(st)
	// CephFS and some FUSE file systems report more free inodes than they have, or -1.
	if all, left := int64(st.Files), int64(st.Ffree); 0 <= left && left <= all {
		total.Inodes, free.Inodes = all, left
	}
	return total, free
}

// Usage implements Meter. It counts allocated blocks, also those beyond the end of a file.
func (OS) Usage(dir, except string) (used Amount) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || strings.HasSuffix(path, except) {
			return nil
		}
		if info, err := e.Info(); err == nil {
			used = used.Plus(Amount{info.Sys().(*syscall.Stat_t).Blocks * 512, 1})
		}
		return nil
	})
	return used
}
