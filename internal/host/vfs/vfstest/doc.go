// Package vfstest has CrashFS, a file system in memory that forgets what was never synced. It
// returns the operating system's error numbers, so that a caller's errors.Is works over both.
package vfstest
