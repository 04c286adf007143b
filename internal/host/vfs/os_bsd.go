//go:build unix && !linux

package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// writeVector writes the pieces one after the other: there is no pwritev to rely on.
func writeVector(f *os.File, p [][]byte, off int64) (int64, error) { return writeEach(f, p, off) }

func lockFile(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == unix.EWOULDBLOCK {
		return ErrLocked
	}
	return err
}

// held takes the lock briefly: this system cannot test a lock without taking it.
func held(f *os.File) (bool, error) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if err == unix.EWOULDBLOCK {
		return true, nil
	}
	return false, err
}

// reserve does nothing: this system cannot preallocate space without changing the file's size.
func reserve(*os.File, int64) {}

func adviseSequential(*os.File) {}
