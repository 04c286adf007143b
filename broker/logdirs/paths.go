package logdirs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// Absolute makes the paths absolute, which is how AlterReplicaLogDirs requests name them.
func Absolute(dirs []string) []string {
	out := slices.Clone(dirs)
	for i, dir := range dirs {
		if path, err := filepath.Abs(dir); err == nil {
			out[i] = path
		}
	}
	return out
}

// Prepare creates missing log directories, and returns a readable error if it cannot.
func Prepare(dirs []string) error {
	var failed error
	usable := 0
	for _, dir := range dirs {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			failed = fmt.Errorf("cannot create log directory %s: %w", dir, err)
			continue
		}
		usable++
	}
	if usable == 0 {
		return failed
	}
	return nil
}
