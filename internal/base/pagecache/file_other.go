//go:build !linux

package pagecache

import (
	"os"
	"sync/atomic"
)

// File is an Observer that never watches: this system does not tell enough.
type File struct {
	File *os.File
	Size *atomic.Int64
}

// Watch implements Observer.
func (*File) Watch(int64) bool { return false }

// Unwatch does nothing.
func (*File) Unwatch() {}

// Undisturbed implements Observer.
func (*File) Undisturbed() bool { return false }

// Cached implements Observer.
func (*File) Cached(_, _ int64) bool { return false }

// Read runs a system call that reads the file.
func (*Checked) Read(_ int64, call func()) { call() }
