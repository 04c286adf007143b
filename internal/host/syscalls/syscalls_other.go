//go:build !linux

package syscalls

// Filtered returns nothing: no optional system calls are used on this system.
func Filtered() []string { return nil }
