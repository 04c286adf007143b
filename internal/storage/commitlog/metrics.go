package commitlog

import (
	"sync/atomic"
	"time"
)

// logMetrics is what the logs of a manager record for metrics only.
type logMetrics struct {
	onFlush          atomic.Pointer[func(time.Duration)]
	converted        atomic.Int64 // number of records converted to their log's format
	cleanerLastRunMs atomic.Int64 // ms; when the cleaner last looked for a log
	dirtiest         atomic.Int64 // the highest dirty ratio, in percent
	cleanTime        atomic.Int64 // duration of the last cleaning, in nanoseconds
}

func (a *logMetrics) flushedSince(began time.Time) {
	if observe := a.onFlush.Load(); observe != nil {
		(*observe)(time.Since(began))
	}
}

// OnFlush registers observe to be called with the duration of each flush of a log.
func (m *Manager) OnFlush(observe func(time.Duration)) { m.env.metrics.onFlush.Store(&observe) }

// ConvertedRecords is the number of produced records that were converted to their log's format.
func (m *Manager) ConvertedRecords() int64 { return m.env.metrics.converted.Load() }

// CleanerHealth is the state of the log cleaner, for metrics.
type CleanerHealth struct {
	SinceLastRun    time.Duration // time since the cleaner last looked for a log to compact
	MaxDirtyPercent int64         // the highest dirty ratio that the cleaner saw when it last looked
	LastCleanTime   time.Duration // duration of the last completed compaction
}

// CleanerHealth returns the state of the log cleaner, or false if the cleaner has never run.
func (m *Manager) CleanerHealth() (CleanerHealth, bool) {
	a := &m.env.metrics
	ran := a.cleanerLastRunMs.Load()
	return CleanerHealth{
		SinceLastRun:    time.Duration(max(0, m.env.nowMs()-ran)) * time.Millisecond,
		MaxDirtyPercent: a.dirtiest.Load(), LastCleanTime: time.Duration(a.cleanTime.Load()),
	}, ran != 0
}

// DirtyBytes is the size of the sealed segments that are not compacted yet.
func (l *Log) DirtyBytes() (n int64) {
	list, cleaned := l.segmentList(), l.cleanerCheckpoint.Load()
	for i, s := range list[:len(list)-1] {
		if list[i+1].Base > cleaned {
			n += s.Size.Load()
		}
	}
	return n
}
