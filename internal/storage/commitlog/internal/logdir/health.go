// Package logdir operates on a log directory as a whole: it locks it, marks a clean shutdown,
// replaces small files atomically, classifies disk errors and records a failure. It knows nothing
// of the logs in the directory.
package logdir

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Health records the failure of a log directory. The first failure is final.
type Health struct {
	Path      string
	OnFailure func(dir string, err error) // called once, at the first failure; may be nil

	failed atomic.Pointer[error]
	broken atomic.Bool // the directory failed for a reason other than a resource shortage
	once   sync.Once
}

// Err is why the directory is offline, nil while it works.
func (d *Health) Err() error {
	if p := d.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// Full reports whether the directory is offline only for lack of disk space or file descriptors.
func (d *Health) Full() bool { return d.Err() != nil && !d.broken.Load() }

// Fail takes the directory offline and returns the error for the caller to return. It does nothing
// if cause is nil.
func (d *Health) Fail(cause error) error {
	if cause == nil {
		return nil
	}
	what := "a disk error"
	if IsFull(cause) {
		what = "a full disk"
	} else if LacksDescriptors(cause) {
		what = "a lack of file descriptors"
	}
	if !IsResourceShortage(cause) {
		d.broken.Store(true)
	}
	// %.0w leaves out the code's description, which calls every cause a disk error.
	err := fmt.Errorf("KAFKA_STORAGE_ERROR%.0w: log directory %s is offline because of %s: %w", kerr.KafkaStorageError, d.Path, what, cause)
	d.failed.CompareAndSwap(nil, &err)
	d.once.Do(func() {
		if d.OnFailure != nil {
			d.OnFailure(d.Path, err)
		}
	})
	return d.Err()
}

// ReopenFailed records that reopening the directory failed, and returns the error for the caller.
// Any cause but a resource shortage makes the failure permanent.
func (d *Health) ReopenFailed(err error) error {
	if errors.Is(err, ErrNoSpace) {
		return err
	}
	if IsResourceShortage(err) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	d.broken.Store(true)
	return fmt.Errorf("%w: log directory %s was full and cannot be opened again: %w", kerr.KafkaStorageError, d.Path, err)
}
