package commitlog

import (
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
)

// Choosing the log directory for a new log.

// reserveDir picks the directory for a new log and counts the log in it: the preferred directory,
// or else the one with the fewest logs, a full one last. A future log never shares the current log's
// directory.
func (m *Manager) reserveDir(tp topicref.TopicPartition, isFuture bool) (*logDir, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return nil, fmt.Errorf("%w: the log manager is closed", kerr.KafkaStorageError)
	}
	d, err := m.chooseDirLocked(tp, isFuture)
	if err == nil {
		d.logs++
	}
	return d, err
}

func (m *Manager) releaseDir(d *logDir) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d.logs--
}

func (m *Manager) chooseDirLocked(tp topicref.TopicPartition, isFuture bool) (*logDir, error) {
	prefer := m.mu.prefer[tp]
	var best *logDir
	for _, managed := range m.dirs {
		d := managed.instance.Load()
		if d.Err() != nil || isFuture && m.mu.current[tp] != nil && m.mu.current[tp].parent == d {
			continue
		}
		if d.Path == prefer {
			return d, nil
		}
		if isFuture && prefer != "" {
			continue
		}
		if best == nil || m.isBetterDir(d, best) {
			best = d
		}
	}
	if best == nil {
		return nil, fmt.Errorf("%w: no log directory is online for %s", kerr.KafkaStorageError, tp)
	}
	return best, nil
}

func (m *Manager) isBetterDir(d, than *logDir) bool {
	if full := m.env.isFull(d); full != m.env.isFull(than) {
		return !full
	}
	return d.logs < than.logs
}

// PreferDir sets the directory in which the next log of tp is created. It returns the errors of
// CheckDir, and does nothing if that directory already has a log of tp.
func (m *Manager) PreferDir(tp topicref.TopicPartition, dir string) error {
	d, err := m.dirNamed(dir)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range []*Log{m.mu.current[tp], m.mu.future[tp]} {
		if l != nil && l.parent == d.instance.Load() {
			return nil
		}
	}
	m.mu.prefer[tp] = d.path
	return nil
}

// CheckDir returns LOG_DIR_NOT_FOUND if dir is not a configured log directory, and
// KAFKA_STORAGE_ERROR if it is offline.
func (m *Manager) CheckDir(dir string) error {
	_, err := m.dirNamed(dir)
	return err
}

func (m *Manager) dirNamed(dir string) (*managedDir, error) {
	for _, d := range m.dirs {
		if d.path == filepath.Clean(dir) {
			return d, d.err()
		}
	}
	return nil, fmt.Errorf("%w: %s is not a log directory of this broker", kerr.LogDirNotFound, dir)
}
