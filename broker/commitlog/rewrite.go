package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"

	"barnabas/broker/commitlog/internal/compaction"
	"barnabas/broker/commitlog/internal/eviction"
	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/invariants"
	"barnabas/broker/commitlog/internal/logdir"
)

// Rewriting one segment for a repair, with the cleaner's output and swap code.

// rewriter replaces sealed segments of a log with new copies, for the cleaner and for repairs.
type rewriter struct {
	l     *Log
	mu    invariants.Mutex[invariants.Rewriter] // held while segments are rewritten
	swaps atomic.Int64                          // counts the replacements, so that a concurrent read notices one

	// The failed examinations of segments with read errors, by base offset; guarded by mu.
	readErrors map[int64]failures
}

type rewriteOptions struct {
	empty  bool   // the new segment has no batches, and so needs no space
	keep   bool   // move the old file to the quarantine directory instead of deleting it
	keepIn string // the name of its directory there; "" for a new one
	below  int64  // how many offsets below the segment's base the first batch may start
	roll   int64  // the size at which a new segment is started; 0 for no limit
}

// rewrite replaces a segment by the entries that source gives. The caller holds rewriter.mu.
func (rw *rewriter) rewrite(s segmentState, o rewriteOptions, source func(take func(fileformat.Entry, []byte) error) error) error {
	l := rw.l
	if err := rw.requireFreeSpace(s.size); err != nil && !o.empty {
		return err
	}
	aborted, _ := s.abortedList() // a corrupt .txnindex is rebuilt later, by txncheck.go
	out := &cleanOutput{
		files: &l.files, oldest: s.segment, modified: s.modified, interval: int64(l.Config().IndexInterval),
		buffer: walkWindow, pace: func(n int64) error { return rw.stopIfClosed(int(n)) }, next: s.base + 1,
	}
	// Records below the log start offset are dropped: no replica could repair them, and a replay
	// must not see some of them without their markers.
	start := l.StartOffset()
	aborted = slices.DeleteFunc(slices.Clone(aborted), func(a fileformat.AbortedTxn) bool { return a.Last < start })
	keepAborted := func(below int64) {
		for ; len(aborted) > 0 && aborted[0].Last < below; aborted = aborted[1:] {
			out.aborted = append(out.aborted, aborted[0])
		}
	}
	if s.base < start && !s.loading {
		// Checkpoint the log start offset first, so that a crash cannot bring back an older start
		// offset whose records the rewrite has dropped.
		if err := l.env.checkpointStart(l); err != nil {
			return err
		}
	}
	err := out.begin(s.base - o.below)
	if err == nil {
		err = source(func(e fileformat.Entry, whole []byte) error {
			if e.Last < start {
				return nil
			}
			keepAborted(e.Base)
			if size := out.pos + int64(len(out.buf)); o.roll > 0 && size > 0 && size+e.Size > o.roll && e.Header != nil &&
				e.Base == out.next {
				if err := errors.Join(out.finish(), out.begin(e.Base)); err != nil {
					return err
				}
			}
			return out.add(whole, e)
		})
	}
	if err == nil {
		keepAborted(never)
		err = out.finish()
		out.next = max(out.next, s.base+1)
		if s.loading {
			out.s.end.Store(noOffset)
		}
	}
	if err == nil {
		err = rw.swapRepaired(s, out, o, start)
	}
	if err != nil {
		out.discard()
		if rw.segmentChanged(s) {
			return errLogChanged
		}
		return rw.fail(err)
	}
	out.release()
	if s.loading {
		return nil
	}
	// The rewrite may have left an offset gap. Move the recovery point above it, or the next
	// recovery would mistake the gap for a torn write.
	l.unflushedGaps.Store(true)
	if l.checkpointAboveGaps() != nil {
		l.unflushedGaps.Store(true) // retry later: another damaged segment blocks the flush
	}
	l.env.flushSoon(l) // lists the new segment
	return l.Err()
}

// requireFreeSpace returns an error unless the disk has enough free space to write bytes more. A
// repair must not fill the disk, which would stop its appends.
func (rw *rewriter) requireFreeSpace(bytes int64) error {
	total, usable, err := rw.l.env.fs.Space(rw.l.parent.Path)
	need := bytes + min(total/50, 1<<30) - usable
	if err == nil && need > 0 && rw.l.parent.quarantines.trim(eviction.Repaired, need) < need {
		return fmt.Errorf("a repair needs %d bytes and a reserve in %s: %w", bytes, rw.l.parent.Path, syscall.ENOSPC)
	}
	return rw.l.env.requireSpace(rw.l.parent, bytes)
}

func (rw *rewriter) swapRepaired(s segmentState, out *cleanOutput, o rewriteOptions, start int64) error {
	l := rw.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if rw.segmentChanged(s) {
		return errLogChanged
	}
	if s.base < start {
		if err := rw.dropBefore(s.base); err != nil {
			return err
		}
	}
	sw := swap{l: l, old: []*segment{s.segment}, out: out, truncations: s.truncations}
	if _, err := l.env.fs.Stat(l.segmentPath(s.base, fileformat.LogSuffix)); o.keep && err == nil {
		if sw.quarantine, err = l.quarantine.newDir(eviction.Damaged, o.keepIn); err != nil {
			return err
		}
	}
	return sw.run()
}

// dropBefore deletes the segments before offset base, which are below the log start offset. It also
// deletes the producer snapshot at base, which was derived from them.
func (rw *rewriter) dropBefore(base int64) error {
	l := rw.l
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.segmentList()
	if n := floorSegmentIndex(list, base); n > 0 {
		l.setSegments(slices.Clone(list[n:]))
		if err := l.discardLocked(list[:n]); err != nil {
			return err
		}
	}
	l.mu.snapshots = slices.DeleteFunc(slices.Clone(l.mu.snapshots), func(o int64) bool { return o == base })
	return logdir.RemoveIfExists(l.env.fs, l.segmentPath(base, fileformat.SnapshotSuffix))
}

// segmentState is a snapshot of a segment's size and its bound, which is the next segment's base
// offset or the log end offset.
type segmentState struct {
	*segment
	size, bound int64
	active      bool
	loading     bool  // the log is still loading, so the end offset of its last segment is unknown
	committed   int64 // the checkpointed high watermark; set only while loading
	truncations int64
	unreadable  bool // its read errors have lasted, and count as damage
}

// segmentStateAt returns a snapshot of the segment that contains offset.
func (rw *rewriter) segmentStateAt(offset int64) segmentState {
	rw.l.mu.Lock()
	defer rw.l.mu.Unlock()
	list := rw.l.segmentList()
	i := floorSegmentIndex(list, offset)
	return segmentState{
		segment: list[i], size: list[i].size.Load(), bound: boundOfSegment(list, i, rw.l.EndPosition()),
		active: i == len(list)-1, truncations: rw.l.truncations.Load(),
	}
}

// segmentChanged reports whether the segment was truncated, replaced or deleted since s was taken.
// The result of examining it is then obsolete.
func (rw *rewriter) segmentChanged(s segmentState) bool {
	rw.l.mu.Lock()
	defer rw.l.mu.Unlock()
	return rw.l.Err() != nil || rw.l.truncations.Load() != s.truncations || !slices.Contains(rw.l.segmentList(), s.segment)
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
func (rw *rewriter) rollForRepair(s segmentState) error {
	l := rw.l
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil || l.active() != s.segment || l.EndOffset() == s.base {
		return err
	}
	// Keep the roll from releasing preallocated space, for which it would have to open the damaged
	// file.
	s.reserved = false
	return l.rollLocked(l.EndOffset())
}
