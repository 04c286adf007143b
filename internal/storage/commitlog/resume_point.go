package commitlog

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/millis"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// A resume point is an offset inside a segment at which recovery can begin. It is what a clean
// shutdown leaves at the log end: a producer snapshot at that offset, complete and synced indexes
// below it, and a checkpointed recovery point that has reached it. This file makes them while the
// broker runs, and recover_resume.go uses them.
//
// The rule that all code keeps: the checkpointed recovery point reaches a snapshot inside a segment
// only after the segment's indexes are synced up to that snapshot.

const (
	// Less than this is not worth a sync: recovery reads it in one call.
	defaultResumeBytes = segment.WalkWindow

	// Each resume point writes all producers. It waits for so many times the snapshot's size in new
	// batches, which bounds the extra writes to a quarter.
	resumeSnapshotFactor = 4

	// A round comes every second. Each log costs five syncs, so both limits matter: the first on a
	// fast disk with thousands of busy logs, the second on a slow or busy one.
	resumeRoundInterval = time.Second
	resumeRoundLogs     = 20
	resumeRoundTime     = resumeRoundInterval / 4
)

// resumeWait is since when a log has needed a resume point. Only the rounds use it.
type resumeWait struct {
	sinceMs int64 // 0 if it needs none
	base    int64 // of the active segment
}

// due returns when the log gets its resume point. By then the kernel has written most of the
// bytes, so the sync adds little I/O. A roll ends the wait, so a log that rolls more often than
// that gets no extra syncs at all.
func (w *resumeWait) due(base, nowMs, delayMs int64) int64 {
	if w.sinceMs == 0 || w.base != base || nowMs < w.sinceMs {
		*w = resumeWait{sinceMs: nowMs, base: base}
	}
	return millis.After(w.sinceMs, delayMs)
}

// bytesAfterResumePoint returns how much of the active segment a recovery would have to read.
func (l *Log) bytesAfterResumePoint() int64 {
	end := l.EndPosition()
	if p := l.resumePoint.Load(); p != nil && p.SegmentBase == end.SegmentBase {
		return end.SegmentPos - p.SegmentPos
	}
	return end.SegmentPos
}

// outweighsSnapshot reports whether so many bytes of batches justify writing a producer snapshot.
func (l *Log) outweighsSnapshot(batchBytes int64) bool {
	return batchBytes >= resumeSnapshotFactor*producerstate.SnapshotBytes(l.ProducerIDs().Count)
}

// dropResumePointAbove is called when the batches or the snapshots above offset are removed.
func (l *Log) dropResumePointAbove(offset int64) {
	if p := l.resumePoint.Load(); p != nil && p.Offset > offset {
		l.resumePoint.CompareAndSwap(p, nil)
		l.queueForAllTasks()
	}
}

// runResumeRounds is a goroutine of its own, so that a long sync delays neither the checkpoints nor
// the flush of a rolled segment. Its rounds take at most a quarter of the time.
func (m *Manager) runResumeRounds(d *managedDir) {
	timer := time.NewTimer(resumeRoundInterval)
	defer timer.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-timer.C:
		}
		began := time.Now()
		m.resumeRound(d)
		timer.Reset(max(resumeRoundInterval, 3*time.Since(began)))
	}
}

// resumeRound gives resume points to the due logs of a directory that have most to recover.
func (m *Manager) resumeRound(d *managedDir) {
	began := m.env.now()
	var advanced []*Log
	for _, l := range m.dueForResumePoint(d, began.UnixMilli()) {
		if m.env.stopping.Load() || m.env.now().Sub(began) > resumeRoundTime {
			break
		}
		l.resumeWait = resumeWait{}
		if l.advanceResumePoint() {
			advanced = append(advanced, l)
		}
	}
	if len(advanced) > 0 {
		m.updateOffsets(d, recoveryPoints)
	}
	for _, l := range advanced {
		l.removeOldResumePoints()
	}
}

func (m *Manager) dueForResumePoint(d *managedDir, nowMs int64) []*Log {
	var due []*Log
	bytes := map[*Log]int64{}
	dirSet{m, []*managedDir{d}}.runTask(resumeTask, nowMs, func(l *Log) int64 {
		n := l.bytesAfterResumePoint()
		if n < m.cfg.ResumeBytes || !l.outweighsSnapshot(n) {
			l.resumeWait = resumeWait{}
			return never
		}
		at := l.resumeWait.due(l.active().Base, nowMs, m.cfg.ResumeDelay.Milliseconds())
		if at > nowMs {
			return at
		}
		due = append(due, l)
		bytes[l] = n
		return dueAtNextRun
	})
	slices.SortStableFunc(due, func(a, b *Log) int { return cmp.Compare(bytes[b], bytes[a]) })
	return due[:min(len(due), resumeRoundLogs)]
}

// advanceResumePoint flushes the log and makes its end the resume point, while appends continue. The
// point counts once the recovery point is checkpointed. It reports whether it has made one. That is
// optional work, so a lack of disk space is no error; any other has been reported when it returns.
func (l *Log) advanceResumePoint() bool {
	// flushMu keeps other flushes from moving the recovery point past the new snapshot.
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.Err() != nil || l.env.isFull(l.parent) || !l.mayResume() || l.NeedsRepair() {
		return false
	}
	point, err := l.writeResumePoint()
	if err == errLogChanged {
		return false
	}
	if err == nil {
		// An imported log may have no ledger yet, and recovery resumes in no log without one.
		err = l.ledger.Write()
	}
	if err == nil {
		l.dirNeedsSync.Store(true) // also makes the flush sync the indexes if the batches are synced
		err = l.flushLocked(func() int64 { return point.Offset }, (*segment.Segment).SyncWritten)
	} else if !logdir.IsResourceShortage(err) {
		err = l.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.removeInnerSnapshotsLocked(func(o int64) bool { return o == point.Offset })
		return false
	}
	l.resumePoint.Store(&point)
	l.queueForAllTasks()
	return true
}

// mayResume reports whether the producer state and the transaction index were derived from all
// batches. While some are missing, only a scan of the whole segment tells which part is stale.
func (l *Log) mayResume() bool {
	d := l.damage.List()
	return len(d.Ranges) == 0 && !d.Stale
}

// writeResumePoint writes the index entries and the producer snapshot for the log end, unsynced.
// Appends continue while the snapshot is written. The caller holds flushMu.
func (l *Log) writeResumePoint() (Position, error) {
	truncations := l.truncations.Load()
	point, producers, err := l.beginResumePoint()
	if err != nil || producers == nil {
		return point, err
	}
	// A roll may write a snapshot at the same offset meanwhile, so this one has another name at first.
	path := l.segmentPath(point.Offset, fileformat.SnapshotSuffix)
	temporary := path + fileformat.TemporarySuffix
	if err := segment.WriteSnapshot(l.env.fs, temporary, *producers); err != nil {
		return point, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// A follower empties its log without flushMu.
	if l.truncations.Load() != truncations {
		return point, cmp.Or(logdir.RemoveIfExists(l.env.fs, temporary), errLogChanged)
	}
	if l.hasSnapshotLocked(point.Offset) {
		return point, logdir.RemoveIfExists(l.env.fs, temporary)
	}
	if err := l.env.fs.Rename(temporary, path); err != nil {
		_ = l.env.fs.Remove(temporary)
		return point, err
	}
	l.addSnapshotLocked(point.Offset)
	return point, nil
}

// beginResumePoint completes the indexes at the log end. It returns that position, and the producers
// there unless they need no snapshot.
func (l *Log) beginResumePoint() (Position, *producerstate.View, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	end, s := l.EndPosition(), l.active()
	if err := s.LoadForAppend(); err != nil {
		return end, nil, err
	}
	if err := s.CompleteIndexes(); err != nil || !l.needsSnapshotLocked() {
		return end, nil, err
	}
	return end, new(l.mu.producers.View()), nil
}

// removeOldResumePoints removes the snapshots of earlier resume points, once the checkpoint has the
// new one.
func (l *Log) removeOldResumePoints() {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.resumePoint.Load(); p != nil {
		l.removeInnerSnapshotsLocked(func(o int64) bool { return o < p.Offset })
	}
}

// removeInnerSnapshotsLocked removes the chosen snapshots, except those at a segment's base. An
// error takes the log directory offline.
func (l *Log) removeInnerSnapshotsLocked(chosen func(offset int64) bool) {
	if l.Err() != nil {
		return
	}
	list := l.segmentList()
	var failed error
	l.mu.snapshots = slices.DeleteFunc(slices.Clone(l.mu.snapshots), func(o int64) bool {
		if !chosen(o) || list[segment.Floor(list, o)].Base == o {
			return false
		}
		failed = errors.Join(failed, logdir.RemoveIfExists(l.env.fs, l.segmentPath(o, fileformat.SnapshotSuffix)))
		return true
	})
	_ = l.parent.Fail(failed)
}
