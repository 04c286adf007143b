package compaction

import (
	"errors"
	"math"
	"sync"
	"time"
)

// ErrStopping aborts a cleaning because the manager is closing or the cleaner is being
// reconfigured.
var ErrStopping = errors.New("the log cleaner is stopping")

// Throttle limits the combined bytes per second of the cleaner threads.
type Throttle struct {
	mu             sync.Mutex
	rate           float64   // bytes per second; 0: without limit
	throttledUntil time.Time // callers have to wait until this time for the bytes counted so far
}

// SetRate sets the limit. 0 and Double.MAX_VALUE mean no limit.
func (t *Throttle) SetRate(bytesPerSecond float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rate, t.throttledUntil = bytesPerSecond, time.Time{}
	if !Limits(bytesPerSecond) {
		t.rate = 0
	}
}

// Limits reports whether a rate is a limit. The config's default is the largest float.
func Limits(bytesPerSecond float64) bool { return 0 < bytesPerSecond && bytesPerSecond < math.MaxInt64 }

// wait accounts for n bytes and returns how long to wait.
func (t *Throttle) wait(n int64, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rate <= 0 || n <= 0 {
		return 0
	}
	if t.throttledUntil.Before(now) {
		t.throttledUntil = now
	}
	t.throttledUntil = t.throttledUntil.Add(time.Duration(float64(n) / t.rate * float64(time.Second)))
	return t.throttledUntil.Sub(now)
}

// Pace waits until n more bytes are within the rate. It returns ErrStopping when stop is closed.
func (t *Throttle) Pace(n int64, stop <-chan struct{}) error {
	pause := t.wait(n, time.Now())
	if pause <= 0 {
		select {
		case <-stop:
			return ErrStopping
		default:
			return nil
		}
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-stop:
		return ErrStopping
	case <-timer.C:
		return nil
	}
}
