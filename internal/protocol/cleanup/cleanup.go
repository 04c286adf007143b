// Package cleanup has the reasons why retention or compaction has not removed a log's oldest data.
// A log computes them on request, and brokers send them to the tools.
package cleanup

// Policy is a part of cleanup.policy.
type Policy string

// The policies.
const (
	Delete  Policy = "delete"
	Compact Policy = "compact"
)

// Reason is why a log's oldest data is still there.
type Reason string

// Reasons that follow from the configs.
const (
	Empty            Reason = "empty"
	Unlimited        Reason = "unlimited"
	WithinRetention  Reason = "within_retention"
	ActiveSegment    Reason = "active_segment"
	Compacted        Reason = "compacted"
	DirtyRatio       Reason = "dirty_ratio"
	CompactionLag    Reason = "compaction_lag"
	UploadsDisabled  Reason = "uploads_disabled"
	Due              Reason = "due"               // nothing is in the way of the next check
	CleanerThrottled Reason = "cleaner_throttled" // due, and the cleaner's rate is limited
	FileDeleteDelay  Reason = "file_delete_delay" // segments have left the log, but not the disk
)

// Holds, with which a broker keeps records on purpose.
const (
	Drill  Reason = "drill"
	Mirror Reason = "mirror"
	Damage Reason = "damage"
	Clock  Reason = "clock" // the other brokers have not confirmed this broker's time
)

// Obstacles, which keep segments that the configs would remove.
const (
	FutureTimestamp  Reason = "future_timestamp"
	OpenTransaction  Reason = "open_transaction"
	Uncommitted      Reason = "uncommitted"
	Upload           Reason = "upload"
	CleanerOff       Reason = "cleaner_off"
	CleanerFailed    Reason = "cleaner_failed"
	CleanerPostponed Reason = "cleaner_postponed"
)

// Unknown stands for a log that could not be read, or a broker that reports no reason.
const Unknown Reason = "unknown"

// Obstacles are the only reasons with which a Wait can be overdue.
var Obstacles = []Reason{FutureTimestamp, OpenTransaction, Uncommitted, Upload, CleanerOff, CleanerFailed, CleanerPostponed}

// Wait says what one policy of one replica waits for. Times are milliseconds since 1970.
type Wait struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Policy    Policy `json:"policy"`
	Reason    Reason `json:"reason"`
	// Local is set for a tiered log, of which only the local segments are explained.
	Local bool `json:"local,omitempty"`
	// OnlyCompacted is set if cleanup.policy lacks delete, so that retention does not apply.
	OnlyCompacted bool `json:"only_compacted,omitempty"`

	// Bytes is the size of the closed segments that the configs would remove or compact now. Overdue
	// is set if an obstacle has kept some of them through several checks.
	Bytes   int64 `json:"bytes,omitempty"`
	Overdue bool  `json:"overdue,omitempty"`

	// Offset is the end of the batch with the future timestamp, the open transaction's first offset,
	// the high watermark, or the first offset without a remote copy.
	Offset    int64   `json:"offset,omitempty"`
	Timestamp int64   `json:"timestamp,omitempty"` // from the future; in ActiveSegment, that of the first batch
	Until     int64   `json:"until,omitempty"`     // when time alone ends the wait; 0 if it does not
	Ratio     float64 `json:"dirty_ratio,omitempty"`
	Error     string  `json:"error,omitempty"`
}
