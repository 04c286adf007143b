package commitlog

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/internal/base/phrase"
)

// This file counts what is left to do while a broker loads its logs. The metrics listener
// reads it before the broker exists.

// RecoveryProgress is the log directories that are being loaded. The zero value has none.
type RecoveryProgress struct {
	mu   sync.Mutex
	dirs []*DirProgress
}

// Begin adds a directory with that many logs, which that many threads load.
func (p *RecoveryProgress) Begin(path string, logs, threads int) *DirProgress {
	d := &DirProgress{Path: path, Threads: make([]ThreadProgress, threads), logs: logs, idle: make(chan *ThreadProgress, threads)}
	for i := range d.Threads {
		d.Threads[i].dir = d
		d.idle <- &d.Threads[i]
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dirs = append(p.dirs, d)
	return d
}

// End removes all directories.
func (p *RecoveryProgress) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dirs = nil
}

// Dirs returns the directories. One that is done stays until End.
func (p *RecoveryProgress) Dirs() []*DirProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.dirs)
}

// DirProgress is the progress of one log directory.
type DirProgress struct {
	Path    string
	Threads []ThreadProgress

	logs   int
	loaded atomic.Int64
	bytes  atomic.Int64
	idle   chan *ThreadProgress
}

// Load calls load, which loads one log, with an idle thread.
func (d *DirProgress) Load(load func(*ThreadProgress) error) error {
	t := <-d.idle
	err := load(t)
	t.SetRemainingSegments(0)
	d.loaded.Add(1)
	d.idle <- t
	return err
}

// RemainingLogs returns how many logs are not loaded yet.
func (d *DirProgress) RemainingLogs() int { return d.logs - int(d.loaded.Load()) }

// String describes the progress for the broker's log.
func (d *DirProgress) String() string {
	return fmt.Sprintf("%d of %s loaded, %.1f MiB of segments checked", d.loaded.Load(), phrase.Count(d.logs, "log"), float64(d.bytes.Load())/(1<<20))
}

// ThreadProgress is the progress in the log that one thread loads. A nil ThreadProgress counts nothing.
type ThreadProgress struct {
	dir      *DirProgress
	segments atomic.Int64
}

// SetRemainingSegments sets how many segments of the log are left to recover.
func (t *ThreadProgress) SetRemainingSegments(n int) {
	if t != nil {
		t.segments.Store(int64(n))
	}
}

// RemainingSegments returns how many segments of the log are left to recover.
func (t *ThreadProgress) RemainingSegments() int { return int(t.segments.Load()) }

// AddChecked counts bytes of batches that were checked.
func (t *ThreadProgress) AddChecked(bytes int64) {
	if t != nil {
		t.dir.bytes.Add(bytes)
	}
}
