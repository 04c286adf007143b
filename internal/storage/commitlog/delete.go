package commitlog

import (
	"path/filepath"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// Delete unregisters the partition's log and renames its directory to NAME.UUID-delete. The files
// are deleted after file.delete.delay.ms.
func (m *Manager) Delete(tp topicref.TopicPartition) error {
	return m.remove(tp, fileformat.DeletedDir, false)
}

// DeleteMoved is Delete for a replica that was reassigned. The records in its quarantine were not
// copied, so those that an operator may need stay as a stray log.
func (m *Manager) DeleteMoved(tp topicref.TopicPartition) error {
	l := m.Get(tp)
	if l == nil {
		return nil
	}
	return m.remove(tp, m.spareLastCopies(l), false)
}

// spareLastCopies moves the quarantine of a log that is about to be deleted into a stray directory, if
// it must outlast the log. It returns what becomes of the log: if that move fails, all of it is kept.
func (m *Manager) spareLastCopies(l *Log) fileformat.DirState {
	if l.parent.Err() != nil || !l.quarantine.OutlastsLog() {
		return fileformat.DeletedDir
	}
	entry := m.log.WithField("partition", l.tp.String())
	name, err := fileformat.DirName(l.tp.Topic, l.tp.Partition, fileformat.StrayDir)
	dir := filepath.Join(l.parent.Path, name)
	if err == nil {
		err = l.quarantine.MoveInto(dir)
	}
	if err != nil {
		entry.WithError(err).Warn("Cannot move the quarantine out of the log, so the whole log is kept as stray")
		return fileformat.StrayDir
	}
	entry.Warnf("Keeping %s, whose records may exist nowhere else; remove it with 'barnabas unreferenced delete'", filepath.Join(dir, QuarantineDir))
	return fileformat.DeletedDir
}

// DeleteFuture deletes the partition's future log.
func (m *Manager) DeleteFuture(tp topicref.TopicPartition) error {
	return m.remove(tp, fileformat.DeletedDir, true)
}

// MarkStray unregisters the partition's log and renames its directory to NAME.UUID-stray. The files
// are kept.
func (m *Manager) MarkStray(tp topicref.TopicPartition) error {
	return m.remove(tp, fileformat.StrayDir, false)
}

// MarkFutureStray is MarkStray for the partition's future log.
func (m *Manager) MarkFutureStray(tp topicref.TopicPartition) error {
	return m.remove(tp, fileformat.StrayDir, true)
}

// StrayLog reports whether path is the directory of a stray log. The topic's name may be shortened,
// and its id is zero if it cannot be read.
func StrayLog(f vfs.FS, path string) (tp topicref.TopicPartition, id topicref.TopicID, ok bool) {
	tp, state, ok := parseDirName(filepath.Base(path))
	if !ok || state != fileformat.StrayDir {
		return tp, id, false
	}
	id, _ = logdir.ReadTopicID(f, path)
	return tp, id, true
}

func (m *Manager) remove(tp topicref.TopicPartition, state fileformat.DirState, isFuture bool) error {
	l := m.forget(tp, isFuture)
	if l == nil {
		return nil
	}
	if err := l.parent.Err(); err != nil {
		return err
	}
	return m.closeAndRename(l, state)
}

// forget unregisters the partition's current or future log and returns it.
func (m *Manager) forget(tp topicref.TopicPartition, isFuture bool) *Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.forgetLocked(tp, isFuture)
}

func (m *Manager) forgetLocked(tp topicref.TopicPartition, isFuture bool) *Log {
	logs := m.logs(isFuture)
	l := logs[tp]
	if l == nil {
		return nil
	}
	delete(logs, tp)
	m.logsChangedLocked()
	l.parent.logs--
	return l
}

// closeAndRename closes an unregistered log and renames its directory as deleted or stray.
func (m *Manager) closeAndRename(l *Log, state fileformat.DirState) error {
	name, err := fileformat.DirName(l.tp.Topic, l.tp.Partition, state)
	if err != nil {
		return err
	}
	path, err := m.retire(l, name)
	if err == nil && state == fileformat.DeletedDir {
		m.removeLater(l.parent, l.Config().FileDeleteDelayMs, []string{path})
	}
	return err
}

// retire closes an unregistered log, renames its directory and returns the new path.
func (m *Manager) retire(l *Log, name string) (string, error) {
	if l.cleanerCheckpoint.Load() >= 0 {
		// Rewrite the cleaner's checkpoint without this log's line, so that a recreated topic of
		// the same name does not inherit it.
		if err := m.writeOffsets(m.dirOf(l), cleanedOffsets); err != nil {
			return "", err
		}
	}
	path, err := l.rename(name, true)
	if err == nil {
		l.parent.logRemoved.Store(true)
	}
	return path, err
}

// rename durably renames the log's directory. If retire is set, it also closes the log.
func (l *Log) rename(name string, retire bool) (string, error) {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.parent.Err(); err != nil {
		return "", err
	}
	to := filepath.Join(l.parent.Path, name)
	if retire {
		l.markClosed()
	}
	l.files.Renaming.Store(true)
	defer l.files.Renaming.Store(false)
	if err := l.env.fs.Rename(l.Dir(), to); err != nil {
		return "", l.parent.Fail(err)
	}
	l.files.Path.Store(&to)
	return to, l.parent.Fail(l.env.fs.SyncDir(l.parent.Path))
}
