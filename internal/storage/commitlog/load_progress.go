package commitlog

import (
	"slices"
	"sync"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// Logging the progress of a log directory's recovery, and keeping it if the broker is killed again.

const (
	progressLogInterval = 5 * time.Second
	// A recovery that ends sooner syncs nothing, and leaves its resume points to the running broker.
	progressSaveInterval = 2 * time.Second
	// A log's progress is saved from this many times ManagerConfig.ResumeBytes on: 8 MiB. Less is read
	// again in about the time that the syncs would take.
	progressSaveFactor = 32
)

// logProgress logs what is left of a recovery until stop is called, also while a single log takes long.
func (m *Manager) logProgress(d *logDir, progress *DirProgress) (stop func()) {
	log, began := m.log.WithField("dir", d.Path), time.Now()
	done := make(chan struct{})
	var logging sync.WaitGroup
	logging.Go(func() {
		ticker := time.NewTicker(progressLogInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				log.Infof("Log recovery in progress: %s in %s", progress, time.Since(began).Round(time.Second))
			case <-done:
				return
			}
		}
	})
	return func() {
		close(done)
		logging.Wait()
		if d.Err() == nil {
			log.Infof("Log recovery completed: %s in %s", progress, time.Since(began).Round(time.Millisecond))
		}
	}
}

// progressSaver gives resume points to the logs that a start has recovered.
type progressSaver struct {
	m *Manager
	d *managedDir

	mu      sync.Mutex
	savedAt time.Time
	unsaved []*Log
}

// recovered takes a log that was loaded after a crash, and saves the progress if that is due.
func (p *progressSaver) recovered(l *Log) {
	logs := p.takeDue(l)
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return !l.advanceResumePoint() })
	if len(logs) == 0 {
		return
	}
	p.checkpoint(logs)
	for _, l := range logs {
		l.removeOldResumePoints()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.savedAt = p.m.env.now() // the syncs do not count as time spent on recovery
}

func (p *progressSaver) takeDue(l *Log) (due []*Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	worthSaving := l.recoveredBytes >= progressSaveFactor*p.m.cfg.ResumeBytes && l.outweighsSnapshot(l.recoveredBytes)
	// The checkpoints of a log that has lost records are the evidence of that, until the broker has
	// stored its doubt.
	if worthSaving && !l.recovered.LostCommitted() {
		p.unsaved = append(p.unsaved, l)
	}
	now := p.m.env.now()
	if now.Sub(p.savedAt) < progressSaveInterval {
		return nil
	}
	due = p.unsaved
	p.unsaved = nil
	p.savedAt = now
	return due
}

// checkpoint writes the recovery points of logs. Unlike writeOffsets, it keeps the lines of the logs
// that are not loaded yet. An error takes the directory offline.
func (p *progressSaver) checkpoint(logs []*Log) {
	d := p.d
	d.checkpoint.Lock()
	defer d.checkpoint.Unlock()
	if d.err() != nil {
		return
	}
	offsets := map[topicref.TopicPartition]int64{}
	for _, line := range d.written[fileformat.RecoveryPointFile].lines {
		offsets[line.tp] = line.offset
	}
	for _, l := range logs {
		offsets[l.tp] = l.recoveryPointToCheckpoint()
	}
	lines := linesOf(offsets)
	if err := logdir.ReplaceFile(p.m.cfg.FS, d.path, fileformat.RecoveryPointFile, lines.encode()); err != nil {
		_ = d.fail(err)
		return
	}
	d.written[fileformat.RecoveryPointFile] = writtenFile{lines: lines}
}
