//go:build !linux

package cluster

// awaitStopped does not wait, since Go has waitid only on Linux.
func awaitStopped(int) error { return nil }
