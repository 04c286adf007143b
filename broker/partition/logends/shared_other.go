//go:build !linux

package logends

import "errors"

// Open fails: only Linux has a boot id and a tmpfs at a known path.
func Open(string) (t *Table, release func(keep bool), err error) {
	return nil, nil, errors.ErrUnsupported
}

// OpenCopy fails: only Linux shows whether a file system has stayed mounted.
func OpenCopy(string, []string) (Copy, error) { return nil, errors.ErrUnsupported }

// WrittenInThisBoot returns false, which stands for unknown.
func WrittenInThisBoot([]string) bool { return false }
