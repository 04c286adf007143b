package extension

import "barnabas/internal/protocol/cleanup"

// CleanupQuery asks why the oldest data of the replicas in LogDirsQuery.Scope is still there.
type CleanupQuery struct {
	OnlyOverdue bool `json:"only_overdue,omitempty"`
}

// Cleanup is the response to a CleanupQuery.
type Cleanup struct {
	Waits []cleanup.Wait `json:"cleanup_waits"` // by topic and partition; not nil
}
