package commitlog

import "time"

// Policy is what a log is told about its partition, beyond its config. It keeps the log from deleting
// records that are still needed. A log starts with the zero Policy, which means that the controller has
// yet to send its state. Whatever is unknown then protects.
type Policy struct {
	Freeze Freeze
	// IsMirrored means that the log follows a mirror's source, now or after a drill. SourceDeleted means that
	// the source has responded that it has no such topic.
	IsMirrored, SourceDeleted bool
	Loss                      LossReport
	Owner                     Owner // may be nil
}

// Freeze says whether a log is frozen. The last records of a frozen log will be discarded, so they must
// not make compaction or retention delete earlier ones, or reach remote storage.
type Freeze int8

// The values of Freeze.
const (
	FreezeUnknown Freeze = iota // the log is frozen if it may have a drill's records
	Frozen
	Unfrozen
)

// FirstDrillEpoch is the lowest leader epoch that a drill can have.
const FirstDrillEpoch = 100_000

// LossReport is the time during which findings report a loss of the log's records. The quarantine keeps
// the files that may belong to that loss.
type LossReport struct {
	Known bool
	Since time.Time // zero if any file may belong to the loss
	Until time.Time // zero without a finding
}

// Forever is the end of a finding that only an operator ends.
var Forever = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// period returns Since and Until. While they are unknown, a finding may be open.
func (r LossReport) period() (since, until time.Time) {
	if !r.Known {
		return time.Time{}, Forever
	}
	return r.Since, r.Until
}

// Owner is the replica that a log belongs to.
type Owner interface {
	// StartMoved is called after each change of the log start offset, under the log's locks.
	StartMoved()
	// HoldsPurges is called at the start of each cleaning, without the log's locks. If it returns true,
	// the cleaning keeps all tombstones and markers.
	HoldsPurges() bool
}

// Policy returns the log's policy.
func (l *Log) Policy() Policy {
	if p := l.policy.Load(); p != nil {
		return *p
	}
	return Policy{}
}

// ChangePolicy replaces the policy with a copy that change has edited. It calls change again if the
// policy was replaced meanwhile.
func (l *Log) ChangePolicy(change func(*Policy)) {
	for {
		old, next := l.policy.Load(), new(Policy)
		if old != nil {
			*next = *old
		}
		change(next)
		if l.policy.CompareAndSwap(old, next) {
			return
		}
	}
}

// inheritPolicy gives a log the policy of the one that it replaces.
func (l *Log) inheritPolicy(old *Log) { l.policy.Store(old.policy.Load()) }

// IsFrozen reports whether a log is frozen.
func (l *Log) IsFrozen() bool {
	if freeze := l.Policy().Freeze; freeze != FreezeUnknown {
		return freeze == Frozen
	}
	epoch, _ := l.LatestEpoch()
	return epoch >= FirstDrillEpoch
}

// FollowsSource reports whether only a mirror's source may raise the log start offset. Retention must
// not, since the configs here can differ from the source's. Without a source it applies again, or a
// topic that was deleted there would never expire here.
func (l *Log) FollowsSource() bool {
	p := l.Policy()
	return p.IsMirrored && !p.SourceDeleted
}
