package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// Copying a log again, if it cannot go on from where it ends (purges.go).
//
// The new copy is a Log beside the old one, which stays the partition's log until the copy is complete.
// So elections and repairs still find the old records. The manager does not list the copy, and its
// directory has the name of a deleted log, so that any broker deletes it after a restart.

// BeginRecopy returns an empty log that starts at an offset. The caller fills it, and then passes it to
// FinishRecopy or AbandonRecopy.
func (m *Manager) BeginRecopy(old *Log, start int64) (*Log, error) {
	name, err := fileformat.DirName(old.tp.Topic, old.tp.Partition, fileformat.DeletedDir)
	if err != nil {
		return nil, err
	}
	next := newLog(m.env, old.parent, old.tp, filepath.Join(old.parent.Path, name), *old.Config())
	if err := m.cfg.FS.MkdirAll(next.Dir(), 0o750); err != nil {
		return nil, old.parent.Fail(err)
	}
	if err := next.create(old.TopicID(), false); err != nil {
		return nil, old.parent.Fail(err)
	}
	if start > 0 {
		err = next.TruncateFullyAndStartAt(start, noOffset)
	}
	if err != nil {
		m.AbandonRecopy(next)
		return nil, err
	}
	return next, nil
}

// AbandonRecopy deletes an unfinished copy. In a log directory that has failed, the next start does that.
func (m *Manager) AbandonRecopy(next *Log) {
	if next.parent.Err() != nil {
		next.markClosed()
		return
	}
	next.flushMu.Lock() // a flush that found its files gone would fail the log directory
	defer next.flushMu.Unlock()
	next.markClosed()
	m.removeLater(next.parent, 0, []string{next.Dir()})
}

// FinishRecopy makes a copy the partition's log, and deletes the old one. The caller prevents appends and
// truncations until it returns. A crash between the renames leaves the old log as a stray one.
func (m *Manager) FinishRecopy(old, next *Log) error {
	if err := m.prepareRecopied(old, next); err != nil {
		return err
	}
	stray, err := fileformat.DirName(old.tp.Topic, old.tp.Partition, fileformat.StrayDir)
	if err != nil {
		return err
	}
	if _, err := old.rename(stray, true); err != nil {
		return err
	}
	if _, err := next.rename(old.tp.String(), false); err != nil {
		return err
	}
	next.inheritPolicy(old)
	m.mu.Lock()
	next.setConfig(old.Config())
	m.mu.current[old.tp] = next
	m.logsChangedLocked()
	next.startTasks()
	m.mu.Unlock()
	if err := moveQuarantine(old, next); err != nil {
		return old.parent.Fail(err)
	}
	return errors.Join(m.closeAndRename(old, fileformat.DeletedDir), m.checkpointDir(m.dirOf(next)))
}

// prepareRecopied makes the copy durable, and the lines of the checkpoints true for both logs.
func (m *Manager) prepareRecopied(old, next *Log) error {
	if err := errors.Join(old.Err(), next.Err()); err != nil {
		return err
	}
	if future := m.GetFuture(old.tp); future != nil { // it has the old log's records
		if err := (logMove{future, next}).restart(); err != nil {
			return err
		}
	}
	if old.IsIncomplete() { // records were lost, and the leader may have changed again since the truncation
		shared := old.epochList().AgreeUntil(next.epochList(), max(old.StartOffset(), next.StartOffset()), min(old.EndOffset(), next.EndOffset()))
		if _, err := old.TruncateAndKeep(shared); err != nil {
			return err
		}
	}
	if id := old.TopicID(); id != next.TopicID() {
		if err := next.SetTopicID(id); err != nil {
			return err
		}
	}
	moves, err := readMoveCount(old)
	if err == nil && moves > 0 {
		err = logdir.ReplaceFile(m.cfg.FS, next.Dir(), moveCountFile, fmt.Appendf(nil, "%d\n", moves))
	}
	if err != nil {
		return old.parent.Fail(err)
	}
	// After a crash that follows the renames, recovery has the old log's checkpoints. It would take a
	// compaction gap above them for damage, unless the gap is in or after a listed segment.
	if err := errors.Join(next.syncCreation(), next.Roll(), next.Flush(), next.listSegments()); err != nil {
		return err
	}
	next.syncLedger()
	old.offsetsMu.Lock()
	old.cleanerCheckpoint.Store(noOffset)
	old.offsetsMu.Unlock()
	return m.checkpointLoweredCleaned(old)
}

func moveQuarantine(old, next *Log) error {
	_, err := old.env.fs.Stat(old.files.PathOf(QuarantineDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	defer next.quarantine.NoteChange()
	return old.quarantine.MoveInto(next.Dir())
}
