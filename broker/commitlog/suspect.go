package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
)

// Distinguishing damage in one log from a failure of its disk, by the error of a read or write.

// damageError is a storage error that affects only one log, and that a repair can fix.
type damageError struct{ error }

func (e damageError) Unwrap() error { return e.error }

func (dt *damageTracker) retriable(err error) error {
	return damageError{fmt.Errorf("%w: %s: %w", kerr.KafkaStorageError, dt.l.tp, err)}
}

// IsDamage reports whether an error came from a damaged file and not from a failed log directory.
// The operation can be retried.
func IsDamage(err error) bool {
	_, is := errors.AsType[damageError](err)
	return is
}

// readFailure is the error for a file that is shorter than it was written, or that the disk cannot
// read.
type readFailure struct {
	file string
	pos  int64
	err  error
}

func (e *readFailure) Error() string { return fmt.Sprintf("%s at byte %d: %v", e.file, e.pos, e.err) }

func (e *readFailure) Unwrap() error { return e.err }

// fileOf returns the damaged or missing file of this log that caused an error.
func (dt *damageTracker) fileOf(err error) (string, bool) {
	if err == nil {
		return "", false
	}
	var corrupt *CorruptionError
	var read *readFailure
	var path *fs.PathError
	switch {
	case errors.As(err, &corrupt):
		return corrupt.File, true
	case errors.As(err, &read):
		return read.file, logdir.IsUnreadable(read.err)
	case errors.As(err, &path) && errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(path.Path, dt.l.Dir()):
		// If the lock file is missing too, the whole log directory is gone, which is a disk
		// failure.
		_, err := dt.l.env.fs.Stat(filepath.Join(dt.l.parent.Path, fileformat.LockFile))
		return path.Path, err == nil
	}
	return "", false
}

// scheduleScan schedules the segment that caused err for examination. It returns false if err
// is not damage.
func (dt *damageTracker) scheduleScan(err error) bool {
	file, ok := dt.fileOf(err)
	if !ok || dt.l.Err() != nil {
		return ok
	}
	base, _, named := fileformat.ParseFileName(filepath.Base(file))
	if !named {
		base = dt.l.active().base
	}
	dt.suspect(base)
	return true
}

func (dt *damageTracker) suspect(base int64) {
	dt.with(func(d *damageState) { d.suspects[base] = true })
}

func (dt *damageTracker) isSuspected(base int64) bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.suspects[base]
}

// fail takes the log directory offline, unless err is damage in this log. The caller must have
// changed nothing that would break a retry.
func (l *Log) fail(err error) error {
	if err != nil && l.damage.scheduleScan(err) {
		return l.damage.retriable(err)
	}
	return l.parent.Fail(err)
}
