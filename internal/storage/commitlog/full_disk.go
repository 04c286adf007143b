package commitlog

import (
	"fmt"
	"slices"
	"syscall"
	"time"
)

// A directory whose disk is nearly full stays online, since its owner stops appending in time
// (ManagerConfig.DiskSpace). The manager then frees space without the usual delays.

// DiskSpace is the owner's account of the log directories' free space.
type DiskSpace interface {
	// Full reports whether the owner refuses appends to a directory. It must not block.
	Full(dir string) bool
	// Shortfall returns how many bytes must be freed before the owner appends again.
	Shortfall(dir string) int64
	// Filling reports whether a directory is expected to be full soon. It must not block.
	Filling(dir string) bool
	// Fits reports whether a compaction or repair may write size bytes more.
	Fits(dir string, size int64) bool
}

// isFull reports whether a directory refuses appends, or is offline, for lack of disk space.
func (e *environment) isFull(d *logDir) bool {
	return d.Full() || e.space != nil && e.space.Full(d.Path)
}

// lacksSpace reports whether a directory is full, or is expected to be full soon.
func (e *environment) lacksSpace(d *logDir) bool {
	return e.isFull(d) || e.space != nil && e.space.Filling(d.Path)
}

// freeSpace applies retention if a directory lacks space, and trims its quarantine if nothing else is
// left to delete. removeDue deletes the segments in its next run, which leaves reads time to end.
func (s dirSet) freeSpace(now time.Time) {
	var full []*logDir
	anyLacksSpace := false
	for _, managed := range s.dirs {
		d := managed.instance.Load()
		was, lacked, onlyTimestamps := d.freeing, d.lackedSpace, d.onlyTimestamps.Load()
		d.onlyTimestamps.Store(d.shortage.Observe(now, s.m.env.diskOf(d)))
		d.lackedSpace = s.m.env.lacksSpace(d)
		anyLacksSpace = anyLacksSpace || d.lackedSpace
		if d.freeing = s.m.env.isFull(d); d.freeing {
			full = append(full, d)
		}
		if d.freeing && !was || d.lackedSpace && !lacked || d.onlyTimestamps.Load() && !onlyTimestamps {
			for _, l := range s.m.logsIn(d) {
				l.queueForAllTasks() // their active segments and late records may be deletable now
			}
		}
	}
	if len(full) > 0 {
		s.applyRetention(now)
		s.m.env.files.Sweep() // an open file that was deleted by hand still takes its space
	} else if anyLacksSpace {
		s.applyRetention(now) // a lowered retention must not wait for the next check
	}
	for _, d := range full {
		if s.m.env.space != nil && !s.m.dirAt(d.Path).deletions.waitIn(d) {
			s.m.trimQuarantine(d, s.m.env.space.Shortfall(d.Path))
		}
	}
}

func (ds *deletions) waitIn(d *logDir) bool {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return slices.ContainsFunc(ds.waiting, func(w deletion) bool { return w.dir == d })
}

// requireSpace returns ENOSPC if a compaction or repair that writes size bytes more would make the
// directory refuse appends.
func (e *environment) requireSpace(d *logDir, size int64) error {
	if e.space != nil && !e.space.Fits(d.Path, size) {
		return fmt.Errorf("%d bytes more would fill %s: %w", size, d.Path, syscall.ENOSPC)
	}
	return nil
}
