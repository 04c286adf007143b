package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// WritableDir checks that this user can write a directory, or create it, and can write those of the
// named files in it that exist.
func WritableDir(dir string, files ...string) (exists bool, err error) {
	existing := dir
	info, err := os.Stat(existing)
	for ; errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing); info, err = os.Stat(existing) {
		existing = filepath.Dir(existing)
	}
	if err != nil {
		return false, err
	}
	if !info.IsDir() {
		return false, fmt.Errorf("%s is not a directory", existing)
	}
	paths := []string{existing}
	for _, name := range files {
		paths = append(paths, filepath.Join(dir, name))
	}
	for _, path := range paths {
		if err := unix.Access(path, unix.W_OK); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("user %d cannot write %s: %w", os.Getuid(), path, err)
		}
	}
	return existing == dir, nil
}
