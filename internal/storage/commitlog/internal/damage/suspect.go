package damage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/millis"
)

// Distinguishing damage in one log from a failure of its disk, by the error of a read or write.

// damageError is a storage error that affects only one log, and that a repair can fix.
type damageError struct{ error }

func (e damageError) Unwrap() error { return e.error }

// Retriable wraps err as a storage error that a repair can fix.
func (dt *Tracker) Retriable(err error) error {
	return damageError{fmt.Errorf("%w: %s: %w", kerr.KafkaStorageError, dt.l.Name(), err)}
}

// Is reports whether err comes from Retriable.
func Is(err error) bool {
	_, is := errors.AsType[damageError](err)
	return is
}

// ReadFailure is the error for a file that is shorter than it was written, or that the disk cannot
// read.
type ReadFailure struct {
	File string
	Pos  int64
	Err  error
}

func (e *ReadFailure) Error() string { return fmt.Sprintf("%s at byte %d: %v", e.File, e.Pos, e.Err) }

func (e *ReadFailure) Unwrap() error { return e.Err }

// FileOf returns the damaged or missing file of this log that caused an error.
func (dt *Tracker) FileOf(err error) (string, bool) {
	if err == nil {
		return "", false
	}
	var corrupt *fileformat.CorruptionError
	var read *ReadFailure
	var path *fs.PathError
	switch {
	case errors.As(err, &corrupt):
		return corrupt.File, true
	case errors.As(err, &read):
		return read.File, logdir.IsUnreadable(read.Err)
	case errors.As(err, &path) && errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(path.Path, dt.l.Dir()):
		// If the lock file is missing too, the whole log directory is gone, which is a disk
		// failure.
		_, err := dt.l.FS().Stat(filepath.Join(dt.l.ParentDir(), fileformat.LockFile))
		return path.Path, err == nil
	}
	return "", false
}

// ScheduleScan schedules the segment that caused err for examination. It returns false if err
// is not damage.
func (dt *Tracker) ScheduleScan(err error) bool {
	file, ok := dt.FileOf(err)
	if !ok || dt.l.Err() != nil {
		return ok
	}
	base, _, named := fileformat.ParseFileName(filepath.Base(file))
	if !named {
		base = dt.l.SegmentBase(millis.Never)
	}
	dt.Suspect(base)
	return true
}

// Suspect schedules a segment for examination.
func (dt *Tracker) Suspect(base int64) {
	dt.with(func(d *damageState) { d.suspects[base] = true })
}

// IsSuspected reports whether a segment waits for its examination.
func (dt *Tracker) IsSuspected(base int64) bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.suspects[base]
}

// reexamineAfterMs is the minimum time between two examinations of a suspected segment that was
// found intact or could not be read. Without this pause, each failed read would cause an
// examination.
const reexamineAfterMs = 2000

// DueSuspects returns the base offsets of the segments to examine now.
func (dt *Tracker) DueSuspects() []int64 {
	d, now := dt.state.Load(), dt.l.Now().UnixMilli()
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.foundIntactMs, func(_, ms int64) bool { return uint64(now-ms) > reexamineAfterMs })
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.suspects)), func(base int64) bool { return d.foundIntactMs[base] != 0 })
}

// Examined takes the result for a suspected segment: whether it could be read, and had a finding.
func (dt *Tracker) Examined(base int64, settled, found bool) {
	d, now := dt.state.Load(), dt.l.Now().UnixMilli()
	d.mu.Lock()
	defer d.mu.Unlock()
	if settled {
		delete(d.suspects, base)
	}
	if !settled || !found {
		d.foundIntactMs[base] = now
	}
}
