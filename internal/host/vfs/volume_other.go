//go:build !linux

package vfs

import "golang.org/x/sys/unix"

// BlockSize returns the unit of the block counts.
func BlockSize(st *unix.Statfs_t) int64 { return int64(st.Bsize) }
