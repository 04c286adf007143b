package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/eviction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/invariants"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/refill"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// rewriter replaces sealed segments of a log with new copies, for the cleaner and for repairs.
type rewriter struct {
	l     *Log
	mu    invariants.Mutex[invariants.Rewriter] // held while segments are rewritten
	swaps atomic.Int64                          // counts the replacements, so that a concurrent read notices one

	// The failed examinations of segments with read errors, by base offset; guarded by mu.
	readErrors  map[int64]failures
	quarantined *refill.Quarantined // guarded by mu
	noSpace     failures            // of keepTruncated; guarded by flushMu
}

// requireFreeSpace returns an error unless the disk has enough free space to write bytes more. A
// repair must not fill the disk, which would stop its appends.
func (rw *rewriter) requireFreeSpace(bytes int64) error {
	total, usable, err := rw.l.env.fs.Space(rw.l.parent.Path)
	need := bytes + min(total/50, 1<<30) - usable
	if err == nil && need > 0 && rw.l.parent.quarantines.Trim(eviction.Repaired, need) < need {
		return fmt.Errorf("a repair needs %d bytes and a reserve in %s: %w", bytes, rw.l.parent.Path, syscall.ENOSPC)
	}
	return rw.l.env.requireSpace(rw.l.parent, bytes)
}

// dropBefore deletes the segments before offset base, which are below the log start offset. It also
// deletes the producer snapshot at base, which was derived from them.
func (rw *rewriter) dropBefore(base int64) error {
	l := rw.l
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.segmentList()
	if n := segment.Floor(list, base); n > 0 {
		l.setSegments(slices.Clone(list[n:]))
		if err := l.discardLocked(list[:n]); err != nil {
			return err
		}
	}
	l.mu.snapshots = slices.DeleteFunc(slices.Clone(l.mu.snapshots), func(o int64) bool { return o == base })
	return logdir.RemoveIfExists(l.env.fs, l.segmentPath(base, fileformat.SnapshotSuffix))
}

// segmentStateAt returns a snapshot of the segment that contains offset.
func (rw *rewriter) segmentStateAt(offset int64) segment.State {
	rw.l.mu.Lock()
	defer rw.l.mu.Unlock()
	list := rw.l.segmentList()
	i := segment.Floor(list, offset)
	return segment.State{
		Segment: list[i], Size: list[i].Size.Load(), Bound: boundOfSegment(list, i, rw.l.EndPosition()),
		Active: i == len(list)-1, Truncations: rw.l.truncations.Load(),
	}
}

// segmentChanged reports whether the segment was truncated, replaced or deleted since s was taken.
// The result of examining it is then obsolete.
func (rw *rewriter) segmentChanged(s segment.State) bool {
	rw.l.mu.Lock()
	defer rw.l.mu.Unlock()
	return rw.l.Err() != nil || rw.l.truncations.Load() != s.Truncations || !rw.l.hasSegment(s.Segment)
}

func (rw *rewriter) stopIfClosed(int) error {
	if rw.l.env.stopping.Load() {
		return compaction.ErrStopping
	}
	return rw.l.Err()
}

// fail handles an error of a rewrite. The log directory stays online if a retry may
// succeed.
func (rw *rewriter) fail(err error) error {
	if err == nil || rw.l.Err() != nil || errors.Is(err, errLogChanged) || errors.Is(err, compaction.ErrStopping) ||
		logdir.IsResourceShortage(err) {
		return err
	}
	return rw.l.fail(err)
}

// rollForRepair rolls the log if s is the active segment, since only sealed segments can be
// replaced.
func (rw *rewriter) rollForRepair(s segment.State) error {
	l := rw.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil || l.active() != s.Segment || l.EndOffset() == s.Base {
		return err
	}
	// Keep the roll from releasing preallocated space, for which it would have to open the damaged
	// file.
	s.Reserved = false
	return l.rollLocked(l.EndOffset())
}

// A read error says nothing about the bytes on the disk: a cable, a controller or a network volume
// can fail for a moment. So it counts as damage only once it has lasted. Until then the segment
// stays as it is, and reads that fail get a retriable error.

// readErrorPatience is how long the read errors of a segment last before it is rewritten.
const readErrorPatience = 5 * time.Second

// failures is a series of failed tries.
type failures struct {
	sinceMs int64
	tries   int
}

func (f *failures) add(now time.Time) {
	if f.tries == 0 || now.UnixMilli() < f.sinceMs {
		f.sinceMs = now.UnixMilli()
	}
	f.tries++
}

// lasted reports whether a try at this time is the last. It is at least the third, so that neither a
// pause of the process nor a jump of the clock is enough.
func (f failures) lasted(now time.Time, patience time.Duration) bool {
	return f.tries >= 2 && now.UnixMilli()-f.sinceMs >= patience.Milliseconds()
}

// unreadableError ends a strict examination at its first read error.
type unreadableError struct{ *damage.ReadFailure }

func (e unreadableError) Unwrap() error { return e.ReadFailure }

// noteReadError records a failed examination of the segment at base. The caller holds rewriter.mu.
func (rw *rewriter) noteReadError(base int64, cause unreadableError) {
	f := rw.readErrors[base]
	if f.tries == 0 {
		rw.l.warnf("Cannot read segment %d %v; retrying for %s before it counts as damaged", base, cause.Err, readErrorPatience)
	}
	f.add(rw.l.env.now())
	if rw.readErrors == nil {
		rw.readErrors = map[int64]failures{}
	}
	rw.readErrors[base] = f
}
