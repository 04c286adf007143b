package commitlog

import (
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// Close stops the background work, flushes every log, writes checkpoints and the clean shutdown
// marker, and unlocks the directories. A directory that has failed gets no marker.
func (m *Manager) Close() error {
	m.mu.Lock()
	if m.mu.closed {
		m.mu.Unlock()
		return nil
	}
	m.mu.closed = true
	m.mu.Unlock()
	m.InterruptRepair()
	m.reopening.Lock() // waits for a Reopen in progress, whose directory is then closed too
	defer m.reopening.Unlock()
	m.ConfigureCleaner(CleanerConfig{})
	close(m.stop)
	for _, d := range m.dirs {
		d.flusher.stop()
	}
	m.running.Wait()
	var errs []error
	for _, d := range m.dirs {
		errs = append(errs, m.closeDir(d))
	}
	m.env.files.CloseAll()
	m.unlock()
	return errors.Join(errs...)
}

func (m *Manager) isClosed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.closed
}

// closeWorkers is how many logs of a directory are closed in parallel. Most of the time is spent in
// fsync.
const closeWorkers = 8

func (m *Manager) closeDir(d *managedDir) error {
	if d.err() != nil {
		return nil // the failure has already been reported
	}
	logs := m.logsIn(d.instance.Load())
	var unclean atomic.Bool
	workers := closeWorkers
	if m.cfg.driven {
		workers = 1
	}
	err := inParallel(workers, len(logs), func(i int) error {
		if logs[i].corrupt.Load() != nil {
			return nil
		}
		err := logs[i].close()
		if _, damaged := logs[i].damage.FileOf(err); damaged && d.err() == nil {
			m.log.WithField("partition", logs[i].tp.String()).Errorf("Cannot close the log cleanly: %v", err)
			unclean.Store(true)
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := m.checkpointDir(d); err != nil || unclean.Load() {
		return err
	}
	// The clean shutdown marker is written last: it asserts that the logs and checkpoints are on
	// disk (H44).
	return d.fail(logdir.WriteCleanShutdown(m.cfg.FS, d.path, m.cfg.BrokerEpoch()))
}

// inParallel calls work for 0..n-1 on a few goroutines and waits for all; the errors are joined.
func inParallel(workers, n int, work func(i int) error) error {
	var running errgroup.Group
	running.SetLimit(max(workers, 1))
	errs := make([]error, n)
	for i := range n {
		running.Go(func() error {
			errs[i] = work(i)
			return nil
		})
	}
	_ = running.Wait() // it would return only the first error
	return errors.Join(errs...)
}

// close flushes the log, leaves its files as Kafka's clean shutdown does, and marks it closed.
func (l *Log) close() error {
	if err := l.Err(); err != nil {
		return err
	}
	if l.creationUnsynced.Load() && l.EndOffset() == 0 {
		// Close without a flush: the log never had records, so a power failure cannot lose any.
		l.markClosed()
		return nil
	}
	l.mu.Lock()
	err := l.active().Seal()
	if err == nil {
		err = l.takeSnapshotLocked()
	}
	l.mu.Unlock()
	if err != nil {
		return l.fail(err)
	}
	if err := l.saveDamage(); err != nil {
		return err
	}
	if err := l.flushTo(l.EndOffset, (*segment.Segment).SyncAll); err != nil {
		return err
	}
	// Sync the active segment's indexes, which are trusted after a clean shutdown. A truncation
	// leaves them unsynced, and the flush above may have had nothing to do.
	if err := l.active().SyncAll(); err != nil {
		return l.fail(err)
	}
	if err := l.listSegments(); err != nil {
		return err
	}
	l.markClosed()
	return nil
}

// markClosed makes the log unusable, and closes its files once they are idle.
func (l *Log) markClosed() {
	l.closed.Store(true)
	l.queueForAllTasks()
	l.parent.taskQueues.anyClosed.Store(true)
	for _, s := range l.segmentList() {
		s.CloseWhenIdle()
	}
}

const noBrokerEpoch = -1
