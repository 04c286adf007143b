package vfs

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// BlockSize returns the unit of the block counts. Bsize is the preferred size of a transfer, which is
// far larger on virtiofs.
func BlockSize(st *unix.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }
