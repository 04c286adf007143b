package measure

import (
	"context"
	"sync"
	"time"
)

const (
	slowReadingWait    = 500 * time.Millisecond // how long a scrape waits for a reading that it has begun
	slowReadingTimeout = 30 * time.Second
	slowReadingPause   = 2 * time.Second
	// slowReadingRest is the pause after a reading, as a multiple of its duration. It limits what
	// the scrapes of many brokers can cost ZooKeeper.
	slowReadingRest = 50
	longestPause    = time.Minute
)

// slowReading keeps the last result of a reading that needs ZooKeeper or a disk. Scrapes start the readings, one
// at a time. A reading that fails or is late leaves the last result, so that an outage of ZooKeeper
// neither delays the scrapes nor resolves an alert.
type slowReading[T any] struct {
	mu      sync.Mutex
	last    *T
	running bool
	due     time.Time
}

// get returns nil until a reading has succeeded.
func (r *slowReading[T]) get(ctx context.Context, read func(context.Context) (T, error)) *T {
	if r.begin() {
		done := make(chan struct{})
		go func() {
			defer close(done)
			r.run(ctx, read)
		}()
		select {
		case <-done:
		case <-time.After(slowReadingWait):
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

func (r *slowReading[T]) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running || time.Now().Before(r.due) {
		return false
	}
	r.running = true
	return true
}

func (r *slowReading[T]) run(ctx context.Context, read func(context.Context) (T, error)) {
	ctx, cancel := context.WithTimeout(ctx, slowReadingTimeout)
	defer cancel()
	began := time.Now()
	result, err := read(ctx)
	pause := slowReadingPause
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.last = &result
		pause = min(max(pause, slowReadingRest*time.Since(began)), longestPause)
	}
	r.running = false
	r.due = time.Now().Add(pause)
}

// forget drops the last result.
func (r *slowReading[T]) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = nil
}
