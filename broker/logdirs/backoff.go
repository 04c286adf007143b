package logdirs

import (
	"sync"
	"time"
)

const (
	// If a reopened directory fills up again within refillWindowFactor times its last pause, the
	// pause before it is reopened doubles.
	refillWindowFactor = 10
	maxReopenPause     = 5 * time.Minute
)

// fullDirBackoff spaces out the reopening of log directories that keep filling up.
type fullDirBackoff struct {
	mu   sync.Mutex
	dirs map[string]*dirBackoff
}

type dirBackoff struct {
	pause      time.Duration
	reopenedAt time.Time
}

// recordFull records that a directory is full, and returns how long to wait before reopening it.
func (r *fullDirBackoff) recordFull(dir string, now time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.dirLocked(dir)
	if p.reopenedAt.IsZero() || now.Sub(p.reopenedAt) >= refillWindowFactor*p.pause {
		p.pause = spaceCheckInterval
	} else {
		p.pause = min(2*p.pause, maxReopenPause)
	}
	return p.pause
}

// reopened records that a directory is online again.
func (r *fullDirBackoff) reopened(dir string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dirLocked(dir).reopenedAt = now
}

func (r *fullDirBackoff) dirLocked(dir string) *dirBackoff {
	if r.dirs == nil {
		r.dirs = map[string]*dirBackoff{}
	}
	p := r.dirs[dir]
	if p == nil {
		p = &dirBackoff{}
		r.dirs[dir] = p
	}
	return p
}
