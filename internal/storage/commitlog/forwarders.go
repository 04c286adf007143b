package commitlog

import (
	"path/filepath"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/refill"
)

// Released names whose code is in another package, and deprecated ones.

// ErrBadCopy is wrapped by the errors of Refill.Add that blame the other replica's batches.
var ErrBadCopy = refill.ErrBadCopy

// Wanted returns the offsets to fetch next, or false if none are left.
func (r *Refill) Wanted() (from, to int64, ok bool) { return r.ranges.Wanted() }

// NeedsReplacement reports whether records need Replace instead of Add, since the log is compacted.
func (r *Refill) NeedsReplacement(records []byte) bool { return r.ranges.NeedsReplacement(records) }

// SameGap accepts a gap up to upTo that all replicas have, unless this log had records there.
func (r *Refill) SameGap(upTo int64) bool { return r.ranges.SameGap(upTo) }

// Leave gives up on the Wanted offsets below upTo. noCopy means that all replicas have responded.
func (r *Refill) Leave(upTo int64, noCopy bool) { r.ranges.Leave(upTo, noCopy) }

// AwaitCopy is Leave for known damage that another replica stores above its high watermark.
func (r *Refill) AwaitCopy(upTo int64) bool { return r.ranges.AwaitCopy(upTo) }

// Postpone leaves the Wanted range to a later repair, unless it has been reported as damage.
func (r *Refill) Postpone() bool { return r.ranges.Postpone() }

// Problem is something that Verify found wrong: File, Position and Cause.
type Problem = inspect.Problem

// NoIndex is the Cause of a segment whose index files are missing. Its records are not affected.
const NoIndex = inspect.NoIndex

// Checkpoints are the offset checkpoints of one log directory, with their own Problems.
type Checkpoints = inspect.Checkpoints

// Verify checks one partition's directory (segments, indexes, leader epochs, producer snapshots)
// and returns the problems. It changes nothing. The error is for a directory that cannot be read.
//
// The last segment of a log that is open, or was not closed cleanly, may have a torn tail, and
// indexes that end early or in zeros. Those are reported too.
func Verify(f vfs.FS, dir string) ([]Problem, error) { return inspect.Verify(f, dir) }

// ReadCheckpoints reads the checkpoints of a log directory, to verify many of its replicas.
func ReadCheckpoints(f vfs.FS, dir string) (*Checkpoints, error) {
	return inspect.ReadCheckpoints(f, dir)
}

// VerifyReplica is Verify, and also reports lost segments, the ranges that wait for repair, and a
// log start offset that the leader epochs contradict.
func VerifyReplica(f vfs.FS, dir string) ([]Problem, error) {
	c, err := ReadCheckpoints(f, filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	return c.VerifyReplica(f, dir)
}

// ErrNoRoom is the former name of ErrNoSpace.
//
// Deprecated: Use ErrNoSpace.
var ErrNoRoom = ErrNoSpace

// SetAside is the former name of MarkStray.
//
// Deprecated: Use MarkStray.
func (m *Manager) SetAside(tp topicref.TopicPartition) error { return m.MarkStray(tp) }

// CorrectedLastEpoch returns false.
//
// Deprecated: The leader epochs are corrected when the log is opened. Use LatestEpoch.
func (l *Log) CorrectedLastEpoch() (epoch int32, from int64, corrected bool) {
	return leaderepoch.Undefined, 0, false
}

// DoubtEpochsAbove does nothing.
//
// Deprecated: The last batch is compared with the ledger when the log is opened.
func (l *Log) DoubtEpochsAbove(epoch int32) {}

// StartInDoubt returns false.
//
// Deprecated: The log start offset is decided when the log is opened. Use StartOffset.
func (l *Log) StartInDoubt() (checkpointed int64, withheld, doubt bool) { return 0, false, false }

// SettleStart does nothing.
//
// Deprecated: See StartInDoubt.
func (l *Log) SettleStart(highest int64, responded, replicas int) error { return nil }
