//go:build !linux

package lane

import "testing"

// Disk is a file system for one test that can fail like a real one.
type Disk struct{ Dir string }

// NewDisk skips the test, because it needs Linux.
func NewDisk(t testing.TB, _ int64) *Disk {
	Unsupported(t, "needs Linux")
	return nil
}

// NewXFSDisk skips the test, because it needs Linux.
func NewXFSDisk(t testing.TB, bytes int64) *Disk { return NewDisk(t, bytes) }

func (*Disk) Sync()         {}
func (*Disk) CutPower()     {}
func (*Disk) TurnReadOnly() {}
func (*Disk) Restore()      {}
