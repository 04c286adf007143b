package commitlog

import (
	"errors"
	"io/fs"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/replica"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Replacing segments with their cleaned copies. After a power failure at any point, the next start
// (arrangeFiles) ends up with either the old segments or the new ones:
//
//  1. The new files are complete and durable as .cleaned: a start removes them. The old
//     segments are taken out of the ledger.
//  2. They are renamed to .swap, durably. From here on a start finishes the swap: it removes every
//     segment whose base is within the offsets of the .swap files, then renames those.
//  3. The new segments replace the old ones in memory. Readers of an old segment continue with its
//     open file.
//  4. The old files are renamed to .deleted, durably, beginning with those that a start would
//     remove. A segment without surviving records may be beyond the last offset of the .swap files,
//     and a start would keep it. Such segments are renamed one by one, oldest first; otherwise a
//     record could reappear after its tombstone is gone. Then they are removed.
//  5. The new .log is renamed to its final name, durably, and only then its indexes: while a
//     .log.swap exists, a start removes all files with final names in its range.
//
// flushMu is held throughout, which excludes truncation, deletion and renaming of the log. Appends
// do not wait for the disk. Only a follower that restarts its log empty can intervene, and it
// removes every file.

var errLogChanged = replica.ErrChanged

// swapIn replaces the consecutive segments old with those that out has written. truncations is the
// value of Log.truncations from before the old segments were read.
func (rw *rewriter) swapIn(old []*segment.Segment, out *segment.Output, truncations int64) error {
	rw.l.flushMu.Lock()
	defer rw.l.flushMu.Unlock()
	if !rw.stillHasSegments(old, truncations) {
		return errLogChanged
	}
	sw := swap{l: rw.l, old: old, out: out, truncations: truncations}
	return sw.run()
}

// run performs steps 2 to 5 of the swap, as listed at the top of this file. The caller holds
// flushMu.
func (sw *swap) run() error {
	l := sw.l
	if err := l.ledger.Forget(sw.out.Done[0].Base, sw.bound()); err != nil {
		return l.parent.Fail(err)
	}
	if err := sw.renameToSwap(); err != nil {
		return l.parent.Fail(err)
	}
	err := sw.complete()
	if errors.Is(err, errLogChanged) {
		return err // the log was emptied meanwhile, which removed the swap's files
	}
	return l.parent.Fail(err)
}

// bound returns the base offset of the segment after the old ones.
func (sw *swap) bound() int64 {
	list := sw.l.segmentList()
	if i := indexOfRun(list, sw.old) + len(sw.old); i < len(list) {
		return list[i].Base
	}
	return never // the last segment is replaced while the log is loaded
}

// stillHasSegments reports whether the log still has these sealed segments and has not been
// truncated since.
func (rw *rewriter) stillHasSegments(old []*segment.Segment, truncations int64) bool {
	list := rw.l.segmentList()
	return rw.l.Err() == nil && rw.l.truncations.Load() == truncations && indexOfRun(list[:len(list)-1], old) >= 0
}

// indexOfRun returns the index at which list contains the consecutive segments run, or -1.
func indexOfRun(list, run []*segment.Segment) int {
	i := segment.Floor(list, run[0].Base)
	if len(list)-i < len(run) || !slices.Equal(list[i:i+len(run)], run) {
		return -1
	}
	return i
}

type swap struct {
	l           *Log
	old         []*segment.Segment
	out         *segment.Output
	truncations int64
	quarantine  string // the directory that gets the old .log files; if "", they are deleted
	deleted     []string
}

func (sw *swap) syncDir() error { return sw.l.env.fs.SyncDir(sw.l.Dir()) }

// renameToSwap renames the .cleaned files to .swap (step 2). It renames the last segment first:
// startup ignores .swap files after a .cleaned file.
func (sw *swap) renameToSwap() error {
	if err := sw.syncDir(); err != nil {
		return err
	}
	for _, s := range segment.NewestFirst(sw.out.Done) {
		for _, suffix := range fileformat.SegmentSuffixes {
			if err := segment.RenameFile(&sw.l.files, s.Base, suffix, fileformat.CleanedSuffix, fileformat.SwapSuffix); err != nil {
				return err
			}
		}
		if err := sw.syncDir(); err != nil {
			return err
		}
	}
	return nil
}

// locked runs one step under the log's lock, unless the log was truncated.
func (sw *swap) locked(step func() error) error {
	sw.l.mu.Lock()
	defer sw.l.mu.Unlock()
	if sw.l.truncations.Load() != sw.truncations {
		return errLogChanged
	}
	return step()
}

// complete replaces the old segments with the new ones, in memory and on disk (steps 3 to 5).
func (sw *swap) complete() error {
	covered := 0 // the number of old segments that startup would remove after a crash
	for covered < len(sw.old) && sw.old[covered].Base < sw.out.Next {
		covered++
	}
	err := sw.locked(func() error {
		sw.publishLocked()
		return sw.discardLocked(sw.old[:covered])
	})
	if err = sw.thenSync(err); err != nil {
		return err
	}
	for i := covered; i < len(sw.old); i++ {
		err := sw.locked(func() error { return sw.discardLocked(sw.old[i : i+1]) })
		if err = sw.thenSync(err); err != nil {
			return err
		}
	}
	// A start takes a .deleted file as proof that its offsets were deleted on purpose, and would
	// overlook the loss of the new segment. So these do not wait for file.delete.delay.ms.
	left := slices.DeleteFunc(sw.deleted, func(name string) bool { return logdir.RemoveIfExists(sw.l.env.fs, sw.l.files.PathOf(name)) == nil })
	sw.l.env.removeLater(sw.l, 0, left)
	rename := func(segments []*segment.Segment, suffixes []string) error {
		return sw.thenSync(sw.locked(func() error {
			for _, s := range segments {
				for _, suffix := range suffixes {
					if err := segment.RenameFile(&sw.l.files, s.Base, suffix, fileformat.SwapSuffix, ""); err != nil {
						return err
					}
				}
			}
			return nil
		}))
	}
	// One by one, oldest first: a start would remove a segment between two remaining .swap files.
	for i := range sw.out.Done {
		if err := rename(sw.out.Done[i:i+1], fileformat.SegmentSuffixes[:1]); err != nil {
			return err
		}
	}
	return rename(sw.out.Done, fileformat.SegmentSuffixes[1:])
}

func (sw *swap) thenSync(err error) error {
	if err != nil {
		return err
	}
	return sw.syncDir()
}

// publishLocked puts the new segments into the log. It drops cached positions in the old segments,
// since the same offsets have other positions now.
func (sw *swap) publishLocked() {
	l := sw.l
	list := l.segmentList()
	i := indexOfRun(list, sw.old)
	next := slices.Concat(list[:i], sw.out.Done, list[i+len(sw.old):])
	l.mu.producers.ForgetPositions(sw.old[0].Base, sw.bound())
	l.setSegments(next)
	l.rewriter.swaps.Add(1)
	l.offsetsMu.Lock()
	if h := l.highWatermarkPos.Load(); sw.replaces(h) {
		l.highWatermarkPos.CompareAndSwap(h, &Position{h.Offset, noOffset, 0})
	}
	l.offsetsMu.Unlock()
	if u := l.firstUnstable.Load(); u != nil && sw.replaces(u) {
		l.firstUnstable.CompareAndSwap(u, &Position{u.Offset, noOffset, 0})
	}
	l.readCursors.clear()
	for _, s := range sw.old {
		s.CloseWhenIdle()
	}
}

func (sw *swap) replaces(p *Position) bool {
	return slices.ContainsFunc(sw.old, func(s *segment.Segment) bool { return s.Base == p.SegmentBase })
}

// discardLocked renames the files of old segments to .deleted. That includes their snapshots,
// except those at the base of a new segment.
func (sw *swap) discardLocked(gone []*segment.Segment) error {
	l := sw.l
	if err := l.quarantine.Move(gone, sw.quarantine); err != nil {
		return err
	}
	for _, s := range gone {
		names := []string{fileformat.LogSuffix, fileformat.IndexSuffix, fileformat.TimeIndexSuffix, fileformat.TxnIndexSuffix}
		if !slices.ContainsFunc(sw.out.Done, func(n *segment.Segment) bool { return n.Base == s.Base }) {
			names = append(names, fileformat.SnapshotSuffix)
			l.mu.snapshots = slices.DeleteFunc(l.mu.snapshots, func(o int64) bool { return o == s.Base })
		}
		for _, suffix := range names {
			from := l.files.PathOf(fileformat.FileName(s.Base, suffix))
			if _, err := l.env.fs.Stat(from); errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err := l.env.fs.Rename(from, from+fileformat.DeletedSuffix); err != nil {
				return err
			}
			sw.deleted = append(sw.deleted, fileformat.FileName(s.Base, suffix)+fileformat.DeletedSuffix)
		}
	}
	return nil
}
