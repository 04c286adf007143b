package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// loadAll loads the logs of all log directories in parallel.
func (m *Manager) loadAll() error {
	defer m.cfg.Progress.End()
	return inParallel(len(m.dirs), len(m.dirs), func(i int) error {
		d := m.dirs[i]
		if d.err() != nil {
			return nil
		}
		return m.loadDir(d)
	})
}

// loadDir loads one log directory. It returns an error, which fails Open, only if a partition has
// two logs. A disk error takes the directory offline instead.
func (m *Manager) loadDir(d *managedDir) error {
	instance := d.instance.Load()
	found, err := m.scanLogDir(d, instance)
	if err != nil {
		_ = instance.Fail(err)
		return nil
	}
	d.recordStateAtStart(&found)
	saver := progressSaver{m: m, d: d, savedAt: m.env.now()}
	err = m.forEachFoundLog(instance, found, m.cfg.Progress, func(f foundLog) error {
		l := m.loadLog(instance, f, &found)
		if l == nil {
			return nil
		}
		if err := m.adopt(l); err != nil {
			return err
		}
		if !m.cfg.driven { // tools that only simulate a start have no progress to keep
			saver.recovered(l)
		}
		return nil
	})
	// Kafka would believe an offset that the load has rejected. A disk error takes the directory offline.
	logs := m.logsIn(instance)
	if err == nil && slices.ContainsFunc(logs, func(l *Log) bool { return found.starts[l.tp] > l.StartOffset() }) {
		_ = m.writeOffsets(d, startOffsets)
	}
	if err == nil && slices.ContainsFunc(logs, func(l *Log) bool { return found.cleaned[l.tp] > max(l.CleanedOffset(), 0) }) {
		_ = m.writeOffsets(d, cleanedOffsets)
	}
	return err
}

// forEachFoundLog calls load for each log of a directory, several in parallel.
func (m *Manager) forEachFoundLog(d *logDir, found foundDir, all *RecoveryProgress, load func(foundLog) error) error {
	workers := m.cfg.RecoveryThreadsPerDir
	if found.clean && !m.cfg.driven {
		// After a clean shutdown, loading a log mostly waits for a few small reads, so use more
		// workers than recovery would.
		workers = max(workers, min(runtime.GOMAXPROCS(0)*2, 8))
	}
	progress := all.Begin(d.Path, len(found.logs), workers)
	if n := len(found.logs); n > 0 && !found.clean {
		m.log.WithField("dir", d.Path).Infof("Recovering from an unclean shutdown; logs to recover: %d", n)
		if !m.cfg.driven {
			defer m.logProgress(d, progress)()
		}
	}
	return inParallel(workers, len(found.logs), func(i int) error {
		return progress.Load(func(t *ThreadProgress) error {
			f := found.logs[i]
			f.progress = t
			return load(f)
		})
	})
}

// foundDir is what a log directory holds.
type foundDir struct {
	clean           bool // the clean shutdown marker was there
	logs            []foundLog
	recoveryPoints  map[topicref.TopicPartition]int64
	starts          map[topicref.TopicPartition]int64
	checkpointedHWs map[topicref.TopicPartition]int64
	cleaned         map[topicref.TopicPartition]int64
}

type foundLog struct {
	tp       topicref.TopicPartition
	name     string
	future   bool
	progress *ThreadProgress // of the thread that loads it; may be nil
}

// scanLogDir removes the clean shutdown marker, reads the checkpoints and lists the logs. It
// ignores other names, such as lost+found, hidden files and an operator's copies.
func (m *Manager) scanLogDir(d *managedDir, instance *logDir) (foundDir, error) {
	var found foundDir
	var err error
	if found.clean, err = logdir.TakeCleanShutdown(m.cfg.FS, d.path); err != nil {
		return found, err
	}
	read := func(name string) map[topicref.TopicPartition]int64 {
		offsets, e := readOffsetCheckpoint(m.cfg.FS, d.path, name)
		if corrupt := (*CorruptionError)(nil); errors.As(e, &corrupt) {
			m.env.damage.Rebuilt.Add(1)
			m.log.WithField("dir", d.path).Warnf("Rebuilding an invalid checkpoint file: %v", e)
			return offsets
		}
		err = errors.Join(err, e)
		return offsets
	}
	found.recoveryPoints = read(fileformat.RecoveryPointFile)
	found.starts = read(fileformat.StartOffsetFile)
	found.checkpointedHWs = read(fileformat.HighWatermarkFile)
	found.cleaned = read(fileformat.CleanerOffsetFile)
	if err != nil {
		return found, err
	}
	d.written[fileformat.RecoveryPointFile] = writtenFile{lines: linesOf(found.recoveryPoints)}
	d.written[fileformat.StartOffsetFile] = writtenFile{lines: linesOf(found.starts)}
	d.written[fileformat.HighWatermarkFile] = writtenFile{lines: linesOf(found.checkpointedHWs)}
	d.written[fileformat.CleanerOffsetFile] = writtenFile{lines: linesOf(found.cleaned)}
	entries, err := m.cfg.FS.ReadDir(d.path)
	if err != nil {
		return found, err
	}
	var deleted []string
	defer func() { m.foundDeleted(instance, deleted) }()
	for _, e := range entries {
		name := e.Name()
		dangling := e.Type() == fs.ModeSymlink
		if !e.IsDir() && !dangling || strings.HasPrefix(name, ".") || name == "lost+found" {
			continue
		}
		tp, state, ok := parseDirName(name)
		switch {
		case !ok:
			m.log.WithField("dir", d.path).Warnf("Ignoring %s, which is not a partition directory", name)
		case state == fileformat.DeletedDir:
			deleted = append(deleted, name)
		case state == fileformat.StrayDir:
			m.log.WithField("dir", d.path).Warnf("Keeping the stray log %s; if its records are not needed, remove it with 'barnabas unreferenced delete'", name)
		case dangling: // a dangling symlink: the volume may be unmounted, so create no empty log
			return found, fmt.Errorf("%s is a broken symbolic link", filepath.Join(d.path, name))
		default:
			found.logs = append(found.logs, foundLog{tp: tp, name: name, future: state == fileformat.FutureDir})
		}
	}
	return found, nil
}

// loadLog loads one log. It returns nil if the log directory is or goes offline.
func (m *Manager) loadLog(d *logDir, f foundLog, found *foundDir) *Log {
	if d.Err() != nil {
		return nil
	}
	config := m.cfg.TopicConfig(f.tp.Topic)
	fresh := func() *Log {
		l := newLog(m.env, d, f.tp, filepath.Join(d.Path, f.name), config)
		l.future.Store(f.future)
		return l
	}
	cleaned, ok := found.cleaned[f.tp]
	if !ok || f.future {
		// A future log is never cleaned, so a line for its partition in the cleaner's checkpoint
		// belongs to an earlier log in this directory.
		cleaned = noOffset
	}
	point, listed := found.recoveryPoints[f.tp]
	c := checkpoints{
		clean: found.clean, listed: listed, recoveryPoint: point, start: found.starts[f.tp], highWatermark: found.checkpointedHWs[f.tp],
		cleaned: cleaned,
	}
	_, c.startListed = found.starts[f.tp]
	l, err := loadOrSalvage(fresh, c, f.progress)
	if err == nil {
		err = (&loader{l: l, c: c}).checkpointAboveLoadedGaps()
	}
	if corrupt := (*CorruptionError)(nil); errors.As(err, &corrupt) {
		m.log.WithField("partition", f.tp.String()).Errorf("Cannot load the log; the partition is offline: %v", err)
		l.corrupt.Store(corrupt)
	} else if err != nil {
		_ = d.Fail(fmt.Errorf("load %s: %w", l.Dir(), err))
		return nil
	}
	return l
}

// adopt registers a log that was loaded.
func (m *Manager) adopt(l *Log) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	logs := m.logs(l.IsFuture())
	if other := logs[l.tp]; other != nil {
		newer, older, err := newerOfTwo(other, l)
		if err != nil {
			return err
		}
		m.mu.replaced = append(m.mu.replaced, older)
		if newer == other {
			return nil
		}
		other.parent.logs--
	}
	m.adoptLocked(l)
	return nil
}

func (m *Manager) adoptLocked(l *Log) {
	m.logs(l.IsFuture())[l.tp] = l
	m.logsChangedLocked()
	l.startTasks()
	if l.Err() == nil && l.hasUnlisted() {
		m.dirOf(l).flusher.addUnlisted(l)
	}
	l.parent.logs++
}
