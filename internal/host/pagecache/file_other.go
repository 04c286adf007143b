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

// Init does nothing.
func Init() {}

// Watch implements Observer.
func (*File) Watch() bool { return false }

// Unwatch does nothing.
func (*File) Unwatch() {}

// Opened implements Observer.
func (*File) Opened() bool { return true }

// Truncated implements Observer.
func (*File) Truncated() bool { return true }

// Modified implements Observer.
func (*File) Modified() bool { return true }

// Append runs a call that appends to the file.
func (*File) Append(call func()) { call() }

// Cached implements Observer.
func (*File) Cached(_, _ int64) bool { return false }

func readsFromDisk(call func()) bool {
	call()
	return true
}
