package commitlog

import "barnabas/broker/commitlog/internal/leaderepoch"

// ErrNoRoom is the former name of ErrNoSpace.
//
// Deprecated: Use ErrNoSpace.
var ErrNoRoom = ErrNoSpace

// SetAside is the former name of MarkStray.
//
// Deprecated: Use MarkStray.
func (m *Manager) SetAside(tp TopicPartition) error { return m.MarkStray(tp) }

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
