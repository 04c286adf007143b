package vfs

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// RetryReads makes reads that fail with an I/O error wait and try again, until stop is called. It
// is for a start, which would otherwise take a short outage for damage and truncate or rebuild
// files. The reads of a directory wait together, so that a dead disk costs patience once and not
// for each file. onWait is called when a wait begins.
func (b *Bounded) RetryReads(patience time.Duration, onWait func(error)) (stop func()) {
	set := func(patience time.Duration) {
		for _, d := range b.dirs {
			d.retry.mu.Lock()
			d.retry.patience, d.retry.onWait = patience, onWait
			d.retry.mu.Unlock()
		}
	}
	set(patience)
	return func() { set(0) }
}

// readRetry is the wait of one directory for read errors to end.
type readRetry struct {
	mu       sync.Mutex
	patience time.Duration // 0: reads are not retried
	onWait   func(error)
	until    time.Time // the end of the current or last wait; zero if the errors ended before it
}

const (
	retriesPerWait = 20
	// After a wait in vain, errors are returned at once for so many times its length.
	restPerWait = 6
)

// do calls read until it succeeds or the wait is over. r may be nil.
func (r *readRetry) do(read func() (int, error)) (int, error) {
	n, err := read()
	for r != nil && (errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)) && r.pause(err) {
		if n, err = read(); err == nil {
			r.mu.Lock()
			r.until = time.Time{}
			r.mu.Unlock()
		}
	}
	return n, err
}

func (r *readRetry) pause(cause error) bool {
	r.mu.Lock()
	now, patience, onWait := time.Now(), r.patience, r.onWait
	begins := patience > 0 && now.After(r.until.Add(restPerWait*patience))
	if begins {
		r.until = now.Add(patience)
	}
	waits := patience > 0 && now.Before(r.until)
	r.mu.Unlock()
	if begins {
		onWait(cause)
	}
	if waits {
		time.Sleep(patience / retriesPerWait)
	}
	return waits
}
