package logdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"barnabas/internal/host/vfs"
)

// ErrNoSpace means that a directory cannot be reopened yet, because its disk is still nearly full.
var ErrNoSpace = errors.New("not enough free disk space yet")

// To be reopened, a log directory needs free space for one segment, or 1/volumeFraction of its
// volume if that is less. With less space the disk would be full again as soon as its replicas
// catch up. Only a write reveals an exceeded disk quota, so a probe file is written too.
const (
	volumeFraction = 20
	probeBytes     = 256 << 10
	probeFile      = ".room"
)

// CheckFreeSpace returns an error that wraps ErrNoSpace unless dir has enough free space to be
// reopened. It checks both the file system's statistics and a test write.
func CheckFreeSpace(f vfs.FS, dir string, segmentBytes int64) error {
	total, usable, err := f.Space(dir)
	if err != nil {
		return err
	}
	if need := min(segmentBytes, total/volumeFraction); usable < need {
		return fmt.Errorf("%w: %d of %d bytes are free in %s, and %d are needed", ErrNoSpace, usable, total, dir, need)
	}
	return probeWrite(f, dir)
}

// probeWrite writes, syncs and removes a test file.
func probeWrite(f vfs.FS, dir string) error {
	path := filepath.Join(dir, probeFile)
	file, err := f.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	err = file.Append(make([]byte, probeBytes))
	full := err != nil && IsResourceShortage(err)
	if err == nil {
		err = file.Sync()
		if IsFull(err) {
			full = true // a failed sync of the probe file loses no records, so it only means a full disk
		}
	}
	err = errors.Join(err, file.Close())
	if gone := RemoveIfExists(f, path); gone != nil {
		return errors.Join(err, gone)
	}
	if full {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	if err != nil {
		return err
	}
	return f.SyncDir(dir)
}
