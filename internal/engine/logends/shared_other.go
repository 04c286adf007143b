//go:build !linux

package logends

import "errors"

// Open fails: only Linux has a boot id and a tmpfs at a known path.
func Open(string) (t *Table, release func(keep bool), err error) {
	return nil, nil, errors.ErrUnsupported
}
