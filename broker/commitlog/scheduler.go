package commitlog

import (
	"errors"
	"io/fs"
	"sync"
	"time"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/millis"
)

// deletions are the files and directories that are scheduled for deletion.
type deletions struct {
	mu       sync.Mutex
	waiting  []deletion
	earliest int64 // no deletion is due before this time, in ms
}

type deletion struct {
	dueMs int64
	dir   *logDir
	log   *Log // if set, path is a name in its directory, which may be renamed meanwhile
	path  string
}

func (d deletion) currentPath() string {
	if d.log != nil {
		return d.log.files.PathOf(d.path)
	}
	return d.path
}

// removeLater deletes directories that belong to no log, after a delay.
func (m *Manager) removeLater(d *logDir, delayMs int64, paths []string) {
	m.deletions.add(deletion{dueMs: millis.After(m.env.nowMs(), delayMs), dir: d}, paths)
}

func (m *Manager) removeFilesLater(l *Log, delayMs int64, names []string) {
	m.deletions.add(deletion{dueMs: millis.After(m.env.nowMs(), delayMs), dir: l.parent, log: l}, names)
}

func (ds *deletions) add(d deletion, paths []string) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, d.path = range paths {
		ds.waiting = append(ds.waiting, d)
	}
	ds.earliest = min(ds.earliest, d.dueMs)
}

// removeDue deletes the files that are due, and all in a full directory. A failure is only logged: it
// is no reason to take a log directory offline (H45), and the next start retries.
func (m *Manager) removeDue(now time.Time) {
	m.deletions.mu.Lock()
	if now.UnixMilli() < m.deletions.earliest && !m.anyFull() {
		m.deletions.mu.Unlock()
		return
	}
	m.deletions.earliest = never
	var due, later []deletion
	for _, d := range m.deletions.waiting {
		if d.dueMs <= now.UnixMilli() || m.env.isFull(d.dir) {
			due = append(due, d)
		} else {
			later = append(later, d)
			m.deletions.earliest = min(m.deletions.earliest, d.dueMs)
		}
	}
	m.deletions.waiting = later
	m.deletions.mu.Unlock()
	// Checkpoint the log start offsets before removing files. Until that checkpoint is written,
	// only the .deleted files show that the segments were deleted on purpose and not lost.
	m.checkpointMovedStarts()
	for _, d := range due {
		if d.dir.Err() != nil && !d.dir.Full() {
			continue // deletions continue in a full directory, to free space
		}
		path := d.currentPath()
		if err := m.cfg.FS.RemoveAll(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.log.Warnf("Cannot delete %s: %v", path, err)
		}
		if d.log != nil && (d.log.files.renaming.Load() || d.currentPath() != path) {
			m.deletions.add(d, []string{d.path}) // the file may have been missed
		}
	}
}

// job is a periodic job.
type job struct {
	every time.Duration
	next  time.Time
	run   func(now time.Time)
}

const (
	fileSweepInterval   = 30 * time.Second
	fileRemovalInterval = time.Second
	// The first retention check is delayed until the leaders are known (log.initial.task.delay.ms).
	initialTaskDelay   = 30 * time.Second
	epochFlushInterval = 10 * time.Second
	// A log start offset that moved is checkpointed within this time, so that deleted records do
	// not reappear after a crash. Kafka can take a minute (BR-034).
	startCheckpointInterval = time.Second
)

func (m *Manager) jobs(now time.Time) []*job {
	jobs := []*job{
		{every: startCheckpointInterval, run: func(time.Time) { m.checkpointMovedStarts() }},
		{every: startCheckpointInterval, run: func(time.Time) { m.CheckpointRemovals() }},
		{every: fileRemovalInterval, run: m.sweepKept},
		{every: fileRemovalInterval, run: m.removeDue},
		{every: quarantineSweepInterval, run: m.sweepQuarantines},
		{every: fileRemovalInterval, run: m.freeSpace},
		// Checkpoint the recovery point soon after a roll: above the checkpointed one, recovery may
		// mistake damage for a torn write.
		{every: max(m.cfg.CheckpointInterval/60, startCheckpointInterval), run: func(time.Time) { m.checkpointAfterRolls() }},
		{every: m.cfg.HighWatermarkInterval, run: func(time.Time) { m.CheckpointHighWatermarks() }},
		{every: epochFlushInterval, run: func(time.Time) { m.flushEpochs() }},
		{every: fileSweepInterval, run: func(time.Time) { m.sweepIdleFilesAndIndexes() }},
		{every: m.cfg.FlushCheck, run: m.flushOverdue},
		{every: m.cfg.CheckpointInterval, run: func(time.Time) { m.checkpointRecoveryPoints() }},
		{every: m.cfg.StartOffsetCheckpointInterval, run: func(time.Time) { m.checkpointStartOffsets() }},
		{every: m.cfg.ProducerIDCheck, run: m.expireProducers},
		{every: m.cfg.RetentionCheck, run: m.applyRetention, next: now.Add(min(initialTaskDelay, m.cfg.RetentionCheck))},
	}
	for _, j := range jobs {
		if j.next.IsZero() {
			j.next = now.Add(j.every)
		}
	}
	return jobs
}

func (m *Manager) start() {
	for _, d := range m.dirs {
		m.running.Go(d.flusher.run)
	}
	m.running.Go(m.runScheduler)
	m.ConfigureCleaner(m.cfg.Cleaner)
}

// runScheduler is the goroutine that runs the periodic jobs, one at a time.
func (m *Manager) runScheduler() {
	jobs := m.jobs(time.Now())
	timer := time.NewTimer(fileRemovalInterval)
	defer timer.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-timer.C:
		}
		next := time.Now().Add(fileRemovalInterval)
		for _, j := range jobs {
			if now := time.Now(); !now.Before(j.next) {
				j.run(m.cfg.Now())
				j.next = time.Now().Add(j.every)
			}
			if j.next.Before(next) {
				next = j.next
			}
		}
		timer.Reset(time.Until(next))
	}
}

func (m *Manager) eachLog(do func(l *Log)) {
	for _, d := range m.dirs {
		if d.err() != nil {
			continue
		}
		for _, l := range m.logsIn(d.instance.Load()) {
			if l.Err() == nil {
				do(l)
			}
		}
	}
}

// applyRetention deletes the segments that are past retention or below the log start offset.
func (m *Manager) applyRetention(now time.Time) {
	report := func(l *Log, err error) {
		if err != nil {
			m.log.WithField("partition", l.tp.String()).Errorf("Cannot apply retention: %v", err)
		}
	}
	var deletions []func()
	m.runTask(retentionTask, now.UnixMilli(), func(l *Log) int64 {
		e, err := l.expire(now.UnixMilli())
		if e.below > 0 {
			deletions = append(deletions, func() { report(l, l.deleteExpired(e)) })
		}
		if report(l, err); err != nil || e.below > 0 {
			return dueAtNextRun
		}
		return l.retentionDue()
	})
	if len(deletions) > 0 {
		m.checkpointStartOffsets() // once for all logs
	}
	for _, deleteSegments := range deletions {
		deleteSegments()
	}
}

func (m *Manager) flushOverdue(now time.Time) {
	m.runTask(flushTask, now.UnixMilli(), func(l *Log) int64 {
		due := l.flushDue()
		if due <= now.UnixMilli() {
			_ = l.Flush() // an error has taken the directory offline
		}
		return due
	})
}

// flushEpochs writes the changed leader epoch checkpoints. It skips logs without appends, whose
// epochs describe no records.
func (m *Manager) flushEpochs() {
	m.runTask(epochTask, 0, func(l *Log) int64 {
		l.flushChangedEpochs()
		return never
	})
}

// flushChangedEpochs writes the leader epoch checkpoint, unless the log's directory is not durable
// yet. It waits for a write in progress. An error takes the log directory offline.
func (l *Log) flushChangedEpochs() {
	if !l.epochs.unsaved() || l.creationUnsynced.Load() {
		return
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if !l.creationUnsynced.Load() && l.Err() == nil {
		_ = l.flushEpochs()
	}
}

func (m *Manager) expireProducers(now time.Time) {
	m.runTask(producerTask, now.UnixMilli(), func(l *Log) int64 { return l.expireProducers(now.UnixMilli()) })
}

// sweepIdleFilesAndIndexes closes idle files, and writes the pending index entries of idle logs.
func (m *Manager) sweepIdleFilesAndIndexes() {
	now := m.env.nowMs()
	m.runTask(indexWriteTask, now, func(l *Log) int64 { return l.writeIndexesIfIdle(now) })
	for _, d := range m.dirs {
		d.instance.Load().taskQueues.dropClosed()
	}
	m.env.files.Sweep()
}

// writeIndexesIfIdle writes the pending index entries to their files if nothing was appended for a
// while.
func (l *Log) writeIndexesIfIdle(nowMs int64) (dueMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	offsets, times := s.offsets.View.Load(), s.times.View.Load()
	if l.closed.Load() || offsets == nil || times == nil || len(offsets.Tail)+len(times.Tail) == 0 {
		return never
	}
	if due := s.modified + fileSweepInterval.Milliseconds(); due > nowMs {
		return due
	}
	_ = l.fail(s.writePendingIndexEntries())
	return never
}

// checkpointLowered rewrites each checkpoint that has a higher offset for the log than the log has
// now.
func (m *Manager) checkpointLowered(l *Log) error {
	for _, d := range m.dirs {
		if d.instance.Load() != l.parent {
			continue
		}
		if d.writtenAbove(fileformat.RecoveryPointFile, l.tp, l.recoveryPointToCheckpoint()) {
			if err := m.writeOffsets(d, recoveryPoints); err != nil {
				return err
			}
		}
		l.clearCommittedBeforeLoss()
		if d.writtenAbove(fileformat.HighWatermarkFile, l.tp, l.HighWatermark()) {
			// Lower the checkpointed high watermark: recovery treats it as proof of what was
			// committed.
			if err := m.writeOffsets(d, highWatermarks); err != nil {
				return err
			}
		}
		if d.writtenAbove(fileformat.StartOffsetFile, l.tp, l.StartOffset()) {
			if err := m.writeOffsets(d, startOffsets); err != nil {
				return err
			}
		}
		if d.writtenAbove(fileformat.CleanerOffsetFile, l.tp, max(l.cleanerCheckpoint.Load(), 0)) {
			return m.writeOffsets(d, cleanedOffsets)
		}
	}
	return nil
}

func (m *Manager) checkpointFlushed(l *Log) error {
	return m.ensureRecoveryPoint(m.dirOf(l), l, max(l.active().base, l.recoveryPointToCheckpoint()))
}

// ensureCheckpointed writes the recovery point checkpoint if it has no line for the log yet
// (gaps.go).
func (m *Manager) ensureCheckpointed(l *Log) error {
	d := m.dirOf(l)
	if _, listed, _ := d.writtenOffset(fileformat.RecoveryPointFile, l.tp); listed {
		return nil
	}
	return m.writeOffsets(d, recoveryPoints)
}
