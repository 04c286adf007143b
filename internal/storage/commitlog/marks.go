package commitlog

import (
	"sync/atomic"
	"time"
)

// FirstDrillEpoch is the lowest leader epoch that a drill can have.
const FirstDrillEpoch = 100_000

// marks keep a log from deleting records: during a mirror's drill, while it is a copy, and while a
// finding reports a loss. A nil pointer means that the controller has yet to send its state.
type marks struct {
	frozen        atomic.Pointer[bool]
	reportedSince atomic.Pointer[time.Time]
	reportedUntil atomic.Pointer[time.Time]
	isCopy        atomic.Bool
	sourceDeleted atomic.Bool
}

// SetFrozen freezes or unfreezes a log. The last records of a frozen log will be discarded, so they must
// not make compaction or retention delete earlier ones, or reach remote storage.
func (l *Log) SetFrozen(frozen bool) { l.marks.frozen.Store(&frozen) }

// copyMarks gives a log the marks of the one that it replaces.
func (l *Log) copyMarks(old *Log) {
	l.marks.frozen.Store(old.marks.frozen.Load())
	l.marks.reportedSince.Store(old.marks.reportedSince.Load())
	l.marks.reportedUntil.Store(old.marks.reportedUntil.Load())
	l.marks.isCopy.Store(old.marks.isCopy.Load())
	l.marks.sourceDeleted.Store(old.marks.sourceDeleted.Load())
}

// IsFrozen reports whether a log is frozen. After a restart, one that may have a drill's records is
// frozen until the controller has sent its state.
func (l *Log) IsFrozen() bool {
	if frozen := l.marks.frozen.Load(); frozen != nil {
		return *frozen
	}
	epoch, _ := l.LatestEpoch()
	return epoch >= FirstDrillEpoch
}

// SetIsCopy marks the log of a mirrored topic. It takes back SetSourceDeleted.
func (l *Log) SetIsCopy(isCopy bool) {
	l.marks.isCopy.Store(isCopy)
	l.marks.sourceDeleted.Store(false)
}

// SetSourceDeleted notes whether the source of a copy has responded that it has no such topic.
func (l *Log) SetSourceDeleted(deleted bool) { l.marks.sourceDeleted.Store(deleted) }

// FollowsSource reports whether only a source may raise the log start offset. Retention must not,
// since the configs here can differ from the source's. Without a source it applies again, or the copy
// of a deleted topic would never expire.
func (l *Log) FollowsSource() bool {
	return l.marks.isCopy.Load() && !l.marks.sourceDeleted.Load()
}

// Forever is the end of a finding that only an operator ends.
var Forever = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// SetReportedUntil notes until when a finding reports a loss of the log's records. Without a finding
// that is the zero time.
func (l *Log) SetReportedUntil(until time.Time) { l.marks.reportedUntil.Store(&until) }

// ReportedUntil returns that time. While it is unknown, a finding may be open.
func (l *Log) ReportedUntil() time.Time {
	if until := l.marks.reportedUntil.Load(); until != nil {
		return *until
	}
	return Forever
}

// SetReportedSince notes the time of the earliest loss that a finding reports, or the zero time if
// that is unknown.
func (l *Log) SetReportedSince(since time.Time) { l.marks.reportedSince.Store(&since) }

// ReportedSince returns that time.
func (l *Log) ReportedSince() time.Time {
	if since := l.marks.reportedSince.Load(); since != nil {
		return *since
	}
	return time.Time{}
}
