// Package freeze has the marks with which a replica keeps its log from deleting records: during a
// mirror's drill, while it is a copy, and while a finding reports a loss. A log embeds a Flag, which
// adds nothing to its exported methods.
package freeze

import (
	"sync/atomic"
	"time"
)

// FirstEpoch is the lowest leader epoch that a drill can have.
const FirstEpoch = 100_000

// Flag has the marks of one log. A nil pointer means that the controller has yet to send its state.
type Flag struct {
	frozen        atomic.Pointer[bool]
	reportedSince atomic.Pointer[time.Time]
	reportedUntil atomic.Pointer[time.Time]
	isCopy        atomic.Bool
	sourceDeleted atomic.Bool
}

func (f *Flag) freezeFlag() *Flag { return f } //lint:ignore U1000 logs implement Log with it

// Log is a log that embeds a Flag.
type Log interface {
	freezeFlag() *Flag
	LatestEpoch() (int32, bool)
}

// Set freezes or unfreezes a log. The last records of a frozen log will be discarded, so they must
// not make compaction or retention delete earlier ones, or reach remote storage.
func Set(l Log, frozen bool) { l.freezeFlag().frozen.Store(&frozen) }

// Copy gives a log the marks of the one that it replaces.
func Copy(to, from Log) {
	next, old := to.freezeFlag(), from.freezeFlag()
	next.frozen.Store(old.frozen.Load())
	next.reportedSince.Store(old.reportedSince.Load())
	next.reportedUntil.Store(old.reportedUntil.Load())
	next.isCopy.Store(old.isCopy.Load())
	next.sourceDeleted.Store(old.sourceDeleted.Load())
}

// Has reports whether a log is frozen. After a restart, one that may have a drill's records is
// frozen until the controller has sent its state.
func Has(l Log) bool {
	if frozen := l.freezeFlag().frozen.Load(); frozen != nil {
		return *frozen
	}
	epoch, _ := l.LatestEpoch()
	return epoch >= FirstEpoch
}

// SetIsCopy marks the log of a mirrored topic. It takes back SetSourceDeleted.
func SetIsCopy(l Log, isCopy bool) {
	l.freezeFlag().isCopy.Store(isCopy)
	l.freezeFlag().sourceDeleted.Store(false)
}

// SetSourceDeleted notes whether the source of a copy has responded that it has no such topic.
func SetSourceDeleted(l Log, deleted bool) { l.freezeFlag().sourceDeleted.Store(deleted) }

// FollowsSource reports whether only a source may raise the log start offset. Retention must not,
// since the configs here can differ from the source's. Without a source it applies again, or the copy
// of a deleted topic would never expire.
func FollowsSource(l Log) bool {
	return l.freezeFlag().isCopy.Load() && !l.freezeFlag().sourceDeleted.Load()
}

// Forever is the end of a finding that only an operator ends.
var Forever = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// SetReportedUntil notes until when a finding reports a loss of the log's records. Without a finding
// that is the zero time.
func SetReportedUntil(l Log, until time.Time) { l.freezeFlag().reportedUntil.Store(&until) }

// ReportedUntil returns that time. While it is unknown, a finding may be open.
func ReportedUntil(l Log) time.Time {
	if until := l.freezeFlag().reportedUntil.Load(); until != nil {
		return *until
	}
	return Forever
}

// SetReportedSince notes the time of the earliest loss that a finding reports, or the zero time if
// that is unknown.
func SetReportedSince(l Log, since time.Time) { l.freezeFlag().reportedSince.Store(&since) }

// ReportedSince returns that time.
func ReportedSince(l Log) time.Time {
	if since := l.freezeFlag().reportedSince.Load(); since != nil {
		return *since
	}
	return time.Time{}
}
